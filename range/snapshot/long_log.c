/* Logs beyond the configured limits, for followers that would otherwise need a snapshot.
 *
 * A log is worth keeping while replaying it costs less than copying the range. Any range may keep
 * that much while the node's logs fit their room (range/disk_room.h). Beyond that, ranges share the
 * room by their sizes. Such a log takes no memory: its entries have left the shared log and the
 * core's cache, and the disk pool reads them. */
#include "range/snapshot/internal.h"

#include "base/numbers.h"

#define SUMMED_BYTES_STEP (64U << 10)   /* workers seldom write the node's sum */
#define RECLAIMED_BYTES_MIN (32U << 20) /* less is left to the engine's tidying */
/* How far a follower that catches up may be ahead of what it has applied. That much keeps it busy
 * until its leader sends again. */
#define UNAPPLIED_WORK_MAX (4U << 20)
#define UNAPPLIED_ENTRIES_MIN 256U

static uint64_t count_entries(const struct range_replica *replica) {
    return replica->host.log.last_index + 1 - replica->host.log.first_index;
}

/* Of replaying an average entry, in bytes of a snapshot. */
static uint64_t entry_work(const struct range_replica *replica) {
    return (replica->log_bytes / max_u64(count_entries(replica), 1)) + RANGE_WORK_PER_COMMAND;
}

bool range_long_log_is_on(const struct range_store *store) {
    return store->room.long_logs && !range_store_restoring(store);
}

bool range_long_log_lacks_room(const struct range_store *store) {
    return range_long_log_is_on(store) && store->room.held_log_bytes >= store->room.log_bytes;
}

uint64_t range_long_log_entries_max(const struct range_replica *replica) {
    const struct range_store *store = replica->worker->store;
    if (!range_long_log_is_on(store)) return 0;
    uint64_t bytes = replica->figures.approximate_bytes;
    if (range_long_log_lacks_room(store)) {
        const double share = (double)bytes / (double)(max_u64(store->data_bytes, bytes) + 1);
        bytes = min_u64(bytes, (uint64_t)(share * (double)store->room.log_bytes));
    }
    return bytes / entry_work(replica);
}

/* A new leader does not know where an absent follower stands. It assumes the start of its log,
 * which the last leader has kept for that follower, until the log has outgrown its worth once. */
uint64_t range_long_log_needed_index(struct range_replica *replica) {
    const struct range_apply_state *state = &replica->apply.state;
    const uint64_t entries_max = range_long_log_entries_max(replica);
    if (entries_max == 0) return UINT64_MAX;
    uint64_t lowest = UINT64_MAX;
    struct raft_view view;
    raft_view(replica->raft, &view);
    if (state->applied.index - state->truncated.index > entries_max)
        replica->snapshots->outgrown_term = view.term;
    for (uint32_t i = 0; i < view.progress_count; i++) {
        uint64_t match = view.progress[i].match;
        if (view.progress[i].log_lost) continue;
        if (match == 0 && replica->snapshots->outgrown_term != view.term)
            match = state->truncated.index;
        if (match >= state->truncated.index && match + entries_max >= state->applied.index)
            lowest = min_u64(lowest, match);
    }
    return lowest;
}

bool range_long_log_is_replaying(const struct range_replica *replica) {
    const uint64_t commit = raft_commit_index(replica->raft);
    const uint64_t unapplied = commit - min_u64(commit, replica->applied.applied.index);
    if (unapplied <= UNAPPLIED_ENTRIES_MIN) return false;
    const struct range_replica_ref *own =
        range_descriptor_replica(&replica->descriptor, replica->replica_id);
    /* A learner may be promoted and handed the range in the moment that it has the log. */
    return !own || own->role == RANGE_LEARNER ||
           unapplied * entry_work(replica) > UNAPPLIED_WORK_MAX;
}

/* ---- the room that logs take ---- */

static void sum_up(struct range_replica *replica, uint64_t bytes) {
    uint64_t *summed_bytes = &replica->snapshots->summed_log_bytes;
    bytes -= bytes % SUMMED_BYTES_STEP;
    if (bytes == *summed_bytes) return;
    atomic_fetch_add(&replica->worker->store->room.held_log_bytes, bytes - *summed_bytes);
    *summed_bytes = bytes;
}

void range_long_log_count(struct range_replica *replica) {
    uint64_t *peak_bytes = &replica->snapshots->peak_log_bytes;
    sum_up(replica, replica->log_bytes);
    *peak_bytes = max_u64(*peak_bytes, replica->log_bytes);
}

void range_long_log_reclaim(struct range_replica *replica) {
    uint64_t *peak_bytes = &replica->snapshots->peak_log_bytes;
    range_long_log_count(replica);
    if (*peak_bytes - replica->log_bytes < max_u64(RECLAIMED_BYTES_MIN, *peak_bytes / 2)) return;
    if (raft_log_reclaim(&replica->host.log) == STATUS_OK) *peak_bytes = replica->log_bytes;
}

void range_long_log_recall(struct range_replica *replica) {
    if (count_entries(replica) <= RANGE_LOG_TAIL + RANGE_COMPACT_STEP) return;
    replica->log_bytes = raft_log_disk_bytes(&replica->host.log);
    range_long_log_count(replica);
}

void range_long_log_detach(struct range_replica *replica) {
    sum_up(replica, 0);
}
