/* What holds for every write of a ledger, whatever was asked and whatever the rows say. It is
 * asserted on the very command that goes to the router. Each function takes one pass over the
 * command, and allocates nothing. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_INVARIANTS_H
#define FLOTILLA_LEDGER_CALLS_INVARIANTS_H

#include "layers/ledger/ledger.h"

/* Its own operations lie in the ledger, and the caller's outside all ledgers. */
bool ledger_write_is_confined(const struct txn_command *write, struct slice ledger);
/* It begins by inserting a row that decides, or by replacing it under a guard on its version. Or it
 * has a guard, and adds to no journal. */
bool ledger_write_is_conditional(const struct txn_command *write);
/* Its entries sum to zero in each currency, by the terms that the write itself guards or puts. An
 * account without such terms neither gains nor loses. The write must be confined. */
bool ledger_write_balances(const struct txn_command *write);

#endif
