/* Calls that get no outcome yet, because the ledger may lack a part of its history. The id may have
 * been paid in that part, so a decline could be untrue, and its record would keep the true one out.
 * Such a call fails, stores nothing, and is repeated. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_UNDECIDED_H
#define FLOTILLA_LEDGER_CALLS_UNDECIDED_H

#include "layers/ledger/calls/call.h"

/* Fails the call, since the account is importing. */
void ledger_call_await_seal(struct ledger_call *call, struct slice account);

/* For a call that has found none of the rows that it names. Goes on if the ledger was live at the
 * call's last read: one of its first accounts exists, and is not importing. If the name was
 * *unused*, with neither rows nor a catalog entry, `if_unused` answers and stores nothing.
 * Otherwise the call fails. */
void ledger_call_if_live(struct ledger_call *call, ledger_step_fn *then, ledger_step_fn *if_unused);
/* Likewise, but an importing account will do: an import brings no changes of accounts. */
void ledger_call_if_any_account(struct ledger_call *call, ledger_step_fn *then,
                                ledger_step_fn *if_unused);

/* A discard leaves a *trace* of each account: a decision under a change id of its own. It counts
 * only while the account is missing. */
struct txn_op ledger_trace_put(struct arena *arena, struct slice ledger, struct slice account);
/* For accounts that the call's last read has not found. Fails the call if one has a trace. */
void ledger_call_unless_discarded(struct ledger_call *call, const struct slice *accounts,
                                  uint32_t count, ledger_step_fn *then);

#endif
