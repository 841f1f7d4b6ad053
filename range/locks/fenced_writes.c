/* Writes that wait at a fence get their turn before the next one. Fences share their keys, so
 * otherwise they could follow each other for ever.
 *
 * The prewrite of a fence that *yields* (txn/locks/fence.h) is refused while a write waits at
 * another fence for one of its keys. Writes that sleep at their router need time to come back, so
 * it is refused for a moment after they were woken, too. Its router backs off and tries again. */
#include "range/locks/internal.h"

#include "range/requests/requests.h"
#include "txn/locks/fence.h"

/* For a router to hear of it, and to send its writes again. */
#define RETURN_US (RANGE_LOCK_PATIENCE_US / 4)
/* Of the requests that have waited longest. */
#define LOOKS_MAX 64U

static bool would_fence(const struct txn_command *fence, struct slice key) {
    for (uint32_t i = 0; i < fence->guard_count; i++)
        if (slice_compare(fence->guards[i].key, key) <= 0 &&
            slice_compare(key, fence->guards[i].end) < 0)
            return true;
    return false;
}

/* Empty: there is none. */
static struct slice find_awaited_key(const struct range_replica *replica,
                                     const struct txn_command *fence) {
    const struct range_replica_lock_waits *waits = replica->lock_waits;
    const struct slice woken = slice_from_buf(&waits->unfenced_key);
    uint32_t looked = 0;
    if (replica->worker->now_us < waits->unfenced_until_us && would_fence(fence, woken))
        return woken;
    LIST_FOR_EACH (link, &waits->behind_locks.requests) {
        const struct txn_lock lock = range_pending_awaited(range_pending_of(link));
        if (looked++ == LOOKS_MAX) break;
        if (txn_id_is_fence(&lock.id) && would_fence(fence, lock.key)) return lock.key;
    }
    return SLICE_EMPTY;
}

bool range_fenced_writes_bar(const struct range_replica *replica, const struct txn_command *fence,
                             struct slice *ret_detail) {
    const struct slice key =
        txn_fence_yields(fence) ? find_awaited_key(replica, fence) : SLICE_EMPTY;
    if (key.len == 0) return false;
    *ret_detail = range_reservation_refusal(replica, key);
    return true;
}

void range_fenced_writes_expect(struct range_replica *replica, struct slice key) {
    buf_assign(&replica->lock_waits->unfenced_key, key);
    replica->lock_waits->unfenced_until_us = replica->worker->now_us + RETURN_US;
}
