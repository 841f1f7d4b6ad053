/* Refuses the rows of a statement that have a date and an amount, but state a balance or a total.
 * An opening balance is a transfer only if it begins its account's history. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_SUMMARIES_H
#define FLOTILLA_CMD_LEDGER_IMPORT_SUMMARIES_H

#include "cmd/ledger/import/job.h"

/* It begins as zeros, except for the job. */
struct import_summaries {
    struct import_job *job;
    uint64_t row_count;
    txn_amount sum;    /* of the rows so far; it may wrap */
    uint64_t top_line; /* of the first row, if that may be the total of the rest */
    txn_amount top_amount;
};

/* What the reader's current row says. Sets its `is_opening`. */
void import_summaries_take(struct import_summaries *summaries, struct import_movement *movement);
void import_summaries_end(const struct import_summaries *summaries);

#endif
