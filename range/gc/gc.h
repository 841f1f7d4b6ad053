/* Giving up old history. */
#ifndef FLOTILLA_RANGE_GC_H
#define FLOTILLA_RANGE_GC_H

#include "range/core/core.h"

/* ---- forget.c ---- */

/* Commands were applied, with so many deletions. */
void range_forget_written(struct range_replica *replica, uint64_t deletions);
/* Its role or its state may have changed. */
void range_forget_follow(struct range_replica *replica);
/* It has keys that it had no commands for, of another range or from a snapshot: what was known of
 * its own is not all. */
void range_forget_gained(struct range_replica *replica);
void range_forget_attach(struct range_replica *replica);
/* It goes to another worker. */
void range_forget_move(struct range_replica *replica, struct range_worker *to);
void range_forget_detach(struct range_replica *replica);
/* Everything that was written before the last sync is durable. */
void range_forget_synced(struct range_worker *worker);
void range_forget_tick(struct range_worker *worker);

/* ---- tidy.c ---- */

/* One step of an erasure of the keys with this prefix. Not during an apply round. */
void range_tidy(struct range_worker *worker, struct slice prefix);
/* As in struct range_erasure_node. Any thread. */
uint64_t range_tidied_us(const struct range_store *store);

/* ---- expiry.c ---- */

/* struct range_entry_type */
enum status range_expiry_check(struct slice body, struct buf *why) MUST_CHECK;
void range_expiry_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body);

/* ---- safe_point.c ---- */

/* While an entry is applied: the range has no history up to `ts`, and so no deleted keys. */
void range_safe_point_start_at(struct range_replica *replica, uint64_t ts);
/* While an entry is applied: a new history begins at `ts` (formats/state.h). The safe point stays,
 * since locks may lie below `ts`. */
void range_history_begin(struct range_replica *replica, uint64_t ts);

/* struct range_entry_type */
enum status range_safe_point_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_safe_point_alone(struct slice body);
void range_safe_point_apply(struct range_replica *replica, const struct raft_entry *entry,
                            struct slice body);

#endif
