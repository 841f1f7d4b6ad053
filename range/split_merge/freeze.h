/* The right one of two ranges that are merged (merge.h) stands still, and goes on when the merge is
 * rolled back.
 *
 *   body := left range id varint ‖ merge id varint ‖ span_version varint ‖ conf_version varint
 *
 * The versions are those of the right range when the merge began. A FREEZE counts for them alone,
 * and raises the span_version: so each merge freezes once, whatever is proposed again or late. A
 * THAW that finds nothing frozen raises it as well: then a FREEZE that is still on its way is void.
 */
#ifndef FLOTILLA_RANGE_FREEZE_H
#define FLOTILLA_RANGE_FREEZE_H

#include "base/slice.h"
#include "base/status.h"

struct raft_entry;
struct range_merge;
struct range_replica;

/* The right range's leader: for a merge that the left one has begun, or rolled back. */
enum status range_freeze_propose(struct range_replica *right, uint64_t left_id,
                                 const struct range_merge *merge) MUST_CHECK;
enum status range_thaw_propose(struct range_replica *right, uint64_t left_id,
                               const struct range_merge *merge) MUST_CHECK;
/* struct range_entry_type */
enum status range_freeze_check(struct slice body, struct buf *why) MUST_CHECK;
void range_freeze_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body);
void range_thaw_apply(struct range_replica *replica, const struct raft_entry *entry,
                      struct slice body);

#endif
