/* What an operator's repair commands do on a node, unsafe recovery included. */
#ifndef FLOTILLA_RANGE_REPAIR_H
#define FLOTILLA_RANGE_REPAIR_H

#include "range/core/core.h"

/* ---- maintenance.c ---- */

/* The part of range_store_maintain that the range's worker does, in its turn. */
void range_maintenance_take(struct range_worker *worker, struct slice bytes);

/* ---- raise_epoch.c ---- */

/* struct range_entry_type */
enum status range_raise_epoch_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_raise_epoch_alone(struct slice body);
void range_raise_epoch_apply(struct range_replica *replica, const struct raft_entry *entry,
                             struct slice body);

#endif
