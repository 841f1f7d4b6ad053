/* Sorts any number of records by their bytes. Each time its memory is full, it writes a sorted run
 * to a temporary file. Reading merges the runs, with 64 KiB for each. IO has a sentence. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_SORTER_H
#define FLOTILLA_CMD_LEDGER_IMPORT_SORTER_H

#include "base/slice.h"
#include "base/status.h"

#define IMPORT_SORTER_RECORD_BYTES_MAX 32768U

struct import_sorter;

struct import_sorter *import_sorter_new(size_t memory_bytes);
void import_sorter_free(struct import_sorter *sorter); /* NULL is fine */
/* Only before the first rewind. */
enum status import_sorter_add(struct import_sorter *sorter, struct slice record,
                              struct buf *error) MUST_CHECK;
/* Goes to the least record. It may be called again. */
enum status import_sorter_rewind(struct import_sorter *sorter, struct buf *error) MUST_CHECK;
/* The record is valid until the next call. NOT_FOUND: there are no more. */
enum status import_sorter_next(struct import_sorter *sorter, struct buf *error,
                               struct slice *ret_record) MUST_CHECK;

#endif
