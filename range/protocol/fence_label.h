/* Whose interval lock a fence is (txn/locks/fence.h). The label ends the fence's anchor, which each
 * of its locks names. So every leader can tell, also after an election or a split.
 *
 *   anchor   start of the interval ‖ 0 ‖ client ‖ client's length u32 ‖ claim's id ‖ "\xf1LOCK"
 *
 * It is only shown to operators. Nothing is decided by it. */
#ifndef FLOTILLA_RANGE_PROTOCOL_FENCE_LABEL_H
#define FLOTILLA_RANGE_PROTOCOL_FENCE_LABEL_H

#include "base/slice.h"
#include "txn/locks/locks.h"

/* Borrowed. */
struct range_fence_label {
    struct slice start;
    struct slice client; /* as in client_name.h */
    struct slice holder; /* the bytes of a struct range_claim_id */
};

void range_fence_label_encode(struct buf *anchor, const struct range_fence_label *label);
/* False: the lock is no fence, or has no label. */
bool range_fence_label_of(const struct txn_lock *lock, struct range_fence_label *ret_label);

#endif
