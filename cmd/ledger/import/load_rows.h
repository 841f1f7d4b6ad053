/* All rows of a new ledger that has a job's transfers, sorted for the copier. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_LOAD_ROWS_H
#define FLOTILLA_CMD_LEDGER_IMPORT_LOAD_ROWS_H

#include "cmd/ledger/import/job.h"
#include "layers/ledger/copier/copier.h"

/* A zeroed one is valid. */
struct import_rows {
    struct import_sorter *sorter;
    uint64_t count;
    bool must_rewind;
};

/* The cluster has reached `as_of`. INVALID: a call would refuse an account or a transfer.
 * SHUTDOWN: a signal has come. IO has a sentence. */
enum status import_rows_make(struct import_rows *rows, struct import_job *job, uint64_t as_of,
                             struct buf *error) MUST_CHECK;
struct ledger_source import_rows_source(struct import_rows *rows);

#endif
