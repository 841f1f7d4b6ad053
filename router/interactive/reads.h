/* What the commit needs of reads.c. Private to this folder. */
#ifndef FLOTILLA_ROUTER_INTERACTIVE_READS_H
#define FLOTILLA_ROUTER_INTERACTIVE_READS_H

#include "router/interactive/state.h"

/* A key that is invalid, or one too many, ends the transaction. */
void router_txn_want_lock(struct router_txn *txn, struct slice key);
/* Goes on with `after_locks` when all that are wanted are held, or the transaction has ended. */
void router_txn_acquire(struct router_txn *txn);

#endif
