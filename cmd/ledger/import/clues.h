/* Watches the columns that are not imported, for values that would change which rows count, or
 * their sign, amount or account. Such a value stops the import until a flag decides. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_CLUES_H
#define FLOTILLA_CMD_LEDGER_IMPORT_CLUES_H

#include "cmd/ledger/import/job.h"

struct import_clues;

struct import_clues *import_clues_new(struct import_job *job);
void import_clues_free(struct import_clues *clues);
/* The reader's current row. */
void import_clues_take(struct import_clues *clues, const struct import_row *row);
/* Its amount, if that is not 0. */
void import_clues_take_amount(struct import_clues *clues, const struct import_row *row,
                              const struct import_number *amount);
/* Once the order of the rows is known. False: it has said which flags are needed. Doubts about
 * which rows count become the job's choices instead (choices.h). */
bool import_clues_judge(const struct import_clues *clues);
/* Likewise. Whether types show that unmarked amounts are credits, or the balances will tell. */
bool import_clues_explain_unmarked(const struct import_clues *clues);

#endif
