/* Leaves it to the user which rows count. A word cannot tell: a wallet's "pending" hold has lowered
 * its balance, and a card's has not. So the refusal shows the closing balance under each choice. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_CHOICES_H
#define FLOTILLA_CMD_LEDGER_IMPORT_CHOICES_H

#include "cmd/ledger/import/job.h"

/* In the survey: the clue's column needs a choice. `why` is static, and follows the value. */
void import_choices_add(struct import_job *job, struct import_clue clue, const char *why);
/* The reader's current row. Returns an exit code. */
int import_choices_take(struct import_job *job, const struct import_movement *movement);
/* Ends a job that has choices, after the step that has returned `exit_code`. It shows balances only
 * if all transfers are made, and none is refused. */
int import_choices_refuse(struct import_job *job, int exit_code);

#endif
