/* A first attempt takes no timestamp for its gets. It reads the newest rows of all ranges at once
 * (core/get_parts.c), and its snapshot *floats*. Private to this folder.
 *
 * 1. While it floats, all rows that were shown hold from `start_ts` on, and at least until the
 *    transaction began. So they are of one state, and none is stale.
 * 2. `start_ts` itself may be older than that. So it serves for guards, but nothing is read there,
 *    and it is told to nobody.
 * 3. Whatever needs a timestamp first *fixes* the snapshot: at now if those rows still hold, and
 *    else just before one of them changed. That change came after the transaction began. */
#ifndef FLOTILLA_ROUTER_INTERACTIVE_FLOATING_H
#define FLOTILLA_ROUTER_INTERACTIVE_FLOATING_H

#include "router/interactive/state.h"

/* Whether `txn->read` is to be a dated get. */
bool router_txn_may_float(const struct router_txn *txn);
/* Takes the rows of a dated get. False: they do not fit the earlier ones. */
bool router_txn_float(struct router_txn *txn, const struct router_reply *reply) MUST_CHECK;
/* `then` gets NULL if the snapshot is fixed, or else the failure. */
void router_txn_fix_snapshot(struct router_txn *txn, router_txn_fixed_fn *then);

#endif
