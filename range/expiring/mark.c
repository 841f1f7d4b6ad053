/* A range is *marked* (`has_deadlines`) while any of its keys may have a deadline. A new leader
 * searches only such a range, and only its commands look for overdue keys.
 *
 * The first such row marks it, on every replica alike. An entry without a body removes the mark.
 * Its leader has applied the whole log before that entry, and knows that no deadline is left. */
#include "range/expiring/internal.h"

#include "range/requests/requests.h"

void range_expiring_mark(struct range_replica *replica) {
    if (replica->range_state.has_deadlines) return;
    replica->range_state.has_deadlines = true;
    replica->apply.record_changed = true;
}

void range_expiring_unmark(struct range_replica *replica) {
    struct raft_log_id id;
    if (!range_replica_may_propose(replica) ||
        raft_last_id(replica->raft).index != replica->applied.applied.index)
        return;
    const enum status status =
        range_admin_propose(replica, RANGE_ENTRY_NO_DEADLINES, SLICE_EMPTY, false, &id);
    ASSERT(status == STATUS_OK ||
           status == STATUS_BUSY); /* it is tried again while the mark stays */
}

enum status range_no_deadlines_check(struct slice body, struct buf *why) {
    if (body.len == 0) return STATUS_OK;
    buf_printf(why, "its end of deadlines is malformed");
    return STATUS_CORRUPTION;
}

void range_no_deadlines_apply(struct range_replica *replica, const struct raft_entry *entry,
                              struct slice body) {
    replica->range_state.has_deadlines = false;
    replica->apply.record_changed = true;
}
