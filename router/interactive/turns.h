/* Turns: after a conflict on a key that it also writes, a transaction's next attempt waits in that
 * key's queue of locks for update, before it reads. Private to this folder.
 *
 * 1. A turn only spares conflicts. Its key is guarded as ever, and no failure to get or keep one
 *    ends the transaction.
 * 2. Turns are taken in the order of their keys. Apart from that, whoever has one waits for no
 * lock: it gives its turns up first.
 * 3. A leader ends a turn that has lasted RANGE_CLAIM_TURN_US, if anybody waits. That breaks the
 *    cycles that are left. */
#ifndef FLOTILLA_ROUTER_INTERACTIVE_TURNS_H
#define FLOTILLA_ROUTER_INTERACTIVE_TURNS_H

#include "router/interactive/state.h"

/* Adds a copy of the key to those of the next attempt. When they are full, the oldest goes. */
void router_txn_note_contended(struct router_txn *txn, struct slice key);
/* Before each read, of which only the first waits. */
void router_txn_take_turns(struct router_txn *txn, router_txn_step_fn *then);
/* Releases those that have not become locks for update. */
void router_txn_end_turns(struct router_txn *txn);

#endif
