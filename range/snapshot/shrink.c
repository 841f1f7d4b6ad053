/* Snapshots that give a full node room.
 *
 * A full follower takes no entry with new data, so it never gets to the deletions behind one. Once
 * those have shrunk the range, the leader cuts its log, and the follower is offered a snapshot. It
 * takes one that is clearly smaller than its own rows, and fits its disk beside them.
 *
 * A header does not tell the size. So the follower stages up to its bound, one snapshot at a time,
 * and rests after an attempt in vain. Its own rows stay until a snapshot is whole. */
#include "range/snapshot/internal.h"

#include "base/numbers.h"

#define GAIN_BYTES_MIN (256U << 10)
#define STUCK_US 5000000U
#define SPARE_DIVISOR 2U /* the rest is for compactions */
#define WASTED_BYTES_PER_US 4U
#define REPLICA_REST_FACTOR 8U /* so that other ranges get their turn */

/* The size below which replacing so many bytes is worth a snapshot. */
static uint64_t shrunk_bytes(uint64_t bytes) {
    return bytes - min_u64(bytes, max_u64(bytes / 4, GAIN_BYTES_MIN));
}

/* ---- the leader ---- */

/* The first entry that the follower lacks, if none is further behind; else UINT64_MAX. A new leader
 * knows that only from where its probes have stopped. */
static uint64_t first_lacking(const struct range_replica *replica, uint64_t replica_id) {
    struct raft_view view;
    raft_view(replica->raft, &view);
    for (uint32_t i = 0; i < view.progress_count; i++) {
        const struct raft_progress_view *progress = &view.progress[i];
        if (progress->id == replica_id && progress->match == raft_min_match(replica->raft) &&
            progress->state != RAFT_SNAPSHOT)
            return progress->match > 0 ? progress->match + 1 : progress->next;
    }
    return UINT64_MAX;
}

/* Followers note the size too, since one of them may lead by the time that it has shrunk. After a
 * restart, only a log that is larger than its range shows that. */
static bool has_shrunk(struct range_replica *replica) {
    struct range_shrinking *shrinking = &replica->snapshots->shrinking;
    const uint64_t now_us = replica->worker->now_us;
    const uint64_t bytes = replica->figures.approximate_bytes;
    if (now_us >= shrinking->looked_us + STUCK_US)
        *shrinking = (struct range_shrinking){.moved_us = now_us};
    shrinking->looked_us = now_us;
    shrinking->peak_bytes = max_u64(shrinking->peak_bytes, bytes);
    return bytes < shrunk_bytes(max_u64(shrinking->peak_bytes, replica->log_bytes));
}

uint64_t range_shrink_look(struct range_replica *replica, uint64_t full_replica_id) {
    struct range_shrinking *shrinking = &replica->snapshots->shrinking;
    const uint64_t now_us = replica->worker->now_us;
    const bool shrunk = has_shrunk(replica);
    if (!replica->leads) {
        shrinking->moved_us = now_us;
        return 0;
    }
    range_snapshot_withdraw(replica, full_replica_id);
    const uint64_t match = raft_min_match(replica->raft);
    if (match != shrinking->match || match >= replica->applied.applied.index)
        shrinking->moved_us = now_us;
    if (shrinking->match > 0 && match > shrinking->match) shrinking->peak_bytes = 0;
    shrinking->match = match;
    if (!shrunk || now_us < shrinking->moved_us + STUCK_US) return 0;
    const uint64_t target = first_lacking(replica, full_replica_id);
    if (target > replica->applied.applied.index) return 0;
    return range_compact_to(replica, min_u64(target, range_snapshot_lowest_index(replica)));
}

/* ---- the follower ---- */

uint64_t range_shrink_bytes_max(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    const struct range_store *store = worker->store;
    if (worker->snapshots->receive_count > 0 ||
        worker->now_us < max_u64(worker->snapshots->rested_us, replica->snapshots->rested_us))
        return 0;
    return min_u64(shrunk_bytes(replica->figures.approximate_bytes),
                   store->room.spare_bytes / SPARE_DIVISOR / store->worker_count);
}

bool range_shrink_is_in_vain(struct range_snapshot_receive *receive) {
    struct range_worker *worker = receive->worker;
    if (worker->room.room == RANGE_ROOM_ROOMY) receive->bytes_max = 0;
    if (receive->bytes_max == 0) return false;
    if (receive->writer.row_bytes <= receive->bytes_max && worker->store->room.spare_bytes > 0)
        return false;
    const uint64_t rest_us = receive->writer.row_bytes / WASTED_BYTES_PER_US;
    worker->snapshots->rested_us = worker->now_us + rest_us;
    receive->replica->snapshots->rested_us =
        worker->now_us + max_u64(REPLICA_REST_FACTOR * rest_us, RANGE_SNAPSHOT_ABANDON_US);
    return true;
}
