/* Runs the product's archiver beside the clients, kills it at any step, and judges its commits. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_ARCHIVING_H
#define FLOTILLA_TESTS_SIM_LEDGER_ARCHIVING_H

#include "tests/sim/ledger/history.h"

/* In a third of the seeds. It counts as an open call until the clients stop, and then until a run
 * has completed, unless they give up. Its files outlive the cluster. */
void archiving_start(struct books *books, struct site *site);
void archiving_free(struct archiving *archiving); /* NULL is fine */
/* False: the commit is none of an archiver's. */
bool archiving_replay(struct history *history, const struct history_row *rows, size_t count);
/* The version of the account's opening entry as of `ts`; 0: it has none. */
uint64_t archiving_opening_at(const struct history_account *account, uint64_t ts);

#endif
