/* The safe point of a range: history below it may be gone, on some replicas sooner than on others.
 * An entry of the log raises it, and removes deleted keys.
 *
 *   body := safe point u64 ‖ swept u64 ‖ first key ‖ last key (length-prefixed; both empty: none)
 *
 * Deleted keys from the first to the last one are removed (txn/sweep.h), as far as they are the
 * range's and its safe point allows. `swept`: the leader found no others up to there. */
#ifndef FLOTILLA_RANGE_SAFE_POINT_H
#define FLOTILLA_RANGE_SAFE_POINT_H

#include "base/slice.h"
#include "base/status.h"
#include "range/formats/state.h"

struct raft_entry;
struct raft_log_id;
struct range_replica;

struct range_safe_point {
    uint64_t safe_point, swept; /* 0: as they are */
    struct slice first, last;
};

/* BUSY: not now. */
enum status range_safe_point_propose(struct range_replica *replica,
                                     const struct range_safe_point *change,
                                     struct raft_log_id *ret_id) MUST_CHECK;
/* struct range_entry_type */
enum status range_safe_point_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_safe_point_alone(struct slice body);
void range_safe_point_apply(struct range_replica *replica, const struct raft_entry *entry,
                            struct slice body);

#endif
