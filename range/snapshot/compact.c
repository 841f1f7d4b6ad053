/* Log compaction: a local decision of every replica, taken while it applies.
 *
 * Never above what is applied. A leader whose followers all have everything keeps only a short
 * tail. Otherwise up to log_entries_kept entries or log_bytes_kept bytes stay for those who are
 * behind, and more while that is cheaper than a snapshot (long_log.c). Then the log is cut anyway,
 * and who needs what is gone gets a snapshot. Followers, one of which may have to lead next, keep
 * what their leader keeps: its appends say where its log begins. So entries of a range whose
 * replicas keep up leave every node soon, most of them before a memtable is written out. While a
 * snapshot is on its way, and until its receiver has caught up, what follows it is worth more:
 * without that part the receiver would need another one at once, and never catch up where writing
 * goes on. RANGE_LOG_SNAPSHOT_* bound it. All these limits count once for each LIMITS_RANGE_BYTES
 * of a large range, whose snapshot takes and costs that much more.
 *
 * Entries in a shared log are cut sooner, down to the last one that all followers have: keeping
 * them would take a row for each (storage/shared_log.h). So are large entries, and any log of
 * many bytes: a tail could be as large as the range, and would be compacted along with the rows.
 *
 * During a restore there is no tail, and a follower keeps nothing that it has applied. An import
 * that outlives its memtable is written once more, and then by every compaction of the logs. The
 * price is a snapshot for a replica that is behind when the leader changes. */
#include "range/snapshot/internal.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "range/apply/apply.h"
#include "range/metrics.h"
#include "range/stats/stats.h"
#include "storage/engine_impl.h"
#include "storage/shared_log.h"

#define LARGE_ENTRY_BYTES (64u << 10) /* on average */
#define LARGE_LOG_BYTES (1U << 20)
#define LIMITS_RANGE_BYTES (UINT64_C(512) << 20)

static uint64_t compact_step(const struct range_replica *replica) {
    const struct range_store_config *config = &replica->worker->store->config;
    return config->log_compact_step ? config->log_compact_step : RANGE_COMPACT_STEP;
}

/* Applied entries that stay when the limits cut, whoever needs more. */
static uint64_t entries_within_limits(const struct range_replica *replica, uint64_t held,
                                      bool protects) {
    const struct range_store_config *config = &replica->worker->store->config;
    uint64_t entries = config->log_entries_kept, bytes = config->log_bytes_kept;
    uint64_t entry_bytes = held > 0 ? replica->log_bytes / held + 1 : 1;
    if (protects) {
        entries = max_u64(entries, config->log_snapshot_entries ? config->log_snapshot_entries
                                                                : RANGE_LOG_SNAPSHOT_ENTRIES_MAX);
        bytes = max_u64(bytes, RANGE_LOG_SNAPSHOT_BYTES_MAX);
    }
    uint64_t factor = max_u64(replica->figures.approximate_bytes / LIMITS_RANGE_BYTES, 1);
    return min_u64(factor * bytes / entry_bytes, factor * entries);
}

static uint64_t index_above(const struct range_replica *replica, uint64_t kept) {
    uint64_t applied = replica->apply.state.applied.index;
    return applied > kept ? applied - kept : 0;
}

static bool is_restoring(const struct range_replica *replica) {
    return range_store_restoring(replica->worker->store);
}

/* A follower keeps what its leader keeps; the limits are the leader's business, but for the last.
 */
static uint64_t target_of_follower(const struct range_replica *replica, uint64_t held) {
    uint64_t applied = replica->apply.state.applied.index;
    uint64_t dropped = raft_leader_truncated(replica->raft);
    if (dropped > applied || is_restoring(replica)) dropped = applied;
    bool has_room = !range_long_log_lacks_room(replica->worker->store);
    uint64_t kept = max_u64(entries_within_limits(replica, held, has_room),
                            range_long_log_entries_max(replica));
    return max_u64(dropped, index_above(replica, kept));
}

/* The index up to which the log may go. Those who are behind are served as far as the limits allow;
 * who gets a snapshot, or what follows one, within limits of its own, from where it stands. */
static uint64_t compaction_target(struct range_replica *replica, uint64_t held, bool pressed) {
    if (!replica->leads) return target_of_follower(replica, held);
    uint64_t free = raft_min_match(replica->raft);
    uint64_t snapshot_index = range_snapshot_lowest_index(replica);
    uint64_t shortest_tail = is_restoring(replica) ? 0 : 1;
    uint64_t tail = index_above(replica, pressed ? shortest_tail : range_compact_tail(replica));
    if (snapshot_index < free) free = snapshot_index;
    if (tail < free) free = tail;
    uint64_t forced = index_above(replica, entries_within_limits(replica, held, false));
    if (free < forced) forced = min_u64(forced, range_long_log_needed_index(replica));
    if (snapshot_index < forced) {
        uint64_t last = index_above(replica, entries_within_limits(replica, held, true));
        if (last > snapshot_index) range_snapshot_outrun(replica, last);
        forced = max_u64(snapshot_index, last);
    }
    return free > forced ? free : forced;
}

/* A round may apply nothing, for instance while the replica waits for the disk. Release 747247ff
 * cannot tell which of two states is newer if only their truncation differs (P1 of positions.c). */
static bool has_advanced(const struct range_replica *replica) {
    const struct range_apply_state *state = &replica->apply.state;
    return state->applied.index > replica->applied.applied.index ||
           state->last_commit_ts > replica->applied.last_commit_ts;
}

static bool is_pressed(const struct range_replica *replica, uint64_t held) {
    if (is_restoring(replica)) return held > 0;
    return held > 1 &&
           (replica->log_bytes / held >= LARGE_ENTRY_BYTES ||
            replica->log_bytes >= LARGE_LOG_BYTES || shared_log_wants_cut(&replica->host.log));
}

/* Changes `apply.state`. */
static void cut(struct range_replica *replica, struct storage_batch *batch, uint64_t target) {
    struct range_apply_state *state = &replica->apply.state;
    uint64_t held = state->applied.index - state->truncated.index;
    ASSERT_CMP(target, <=, state->applied.index);
    if (target > state->truncated.index + RANGE_COMPACT_TURN_MAX)
        target = state->truncated.index + RANGE_COMPACT_TURN_MAX;
    uint64_t gone = target - state->truncated.index;
    enum status status = raft_host_compact(&replica->host, batch, target, &state->truncated);
    if (status != STATUS_OK)
        range_worker_fatal(replica->worker, "log read", range_replica_id(replica), status);
    uint64_t gone_bytes = replica->log_bytes / held * gone;
    replica->log_bytes -= gone_bytes;
    range_long_log_count(replica);
    metric_add(&metric_range_log_entries_compacted_total, (int64_t)gone);
}

void range_compact(struct range_replica *replica, struct storage_batch *batch) {
    struct range_apply_state *state = &replica->apply.state;
    uint64_t held = state->applied.index - state->truncated.index;
    bool pressed = is_pressed(replica, held);
    if (!pressed && held < compact_step(replica) + range_compact_tail(replica)) return;
    range_long_log_count(replica);
    if (!has_advanced(replica)) return;
    if (replica->life == RANGE_INSTALLING)
        return; /* the log restarts behind the snapshot in a moment */
    uint64_t target = compaction_target(replica, held, pressed);
    if (target < state->truncated.index + (pressed ? 1 : compact_step(replica))) return;
    cut(replica, batch, target);
}

/* ---- between apply rounds ---- */

static uint64_t cut_applied(struct range_replica *replica, struct storage_batch *batch,
                            uint64_t target) {
    const uint64_t truncated = replica->applied.truncated.index;
    if (target <= truncated) return 0;
    replica->apply.state = replica->applied;
    cut(replica, batch, target);
    replica->applied = replica->apply.state;
    range_replica_put_apply_state(replica, batch, &replica->applied);
    range_positions_forget(replica);
    return replica->applied.truncated.index - truncated;
}

uint64_t range_compact_applied(struct range_replica *replica, struct storage_batch *batch) {
    uint64_t target = replica->applied.applied.index;
    if (replica->leads)
        target = min_u64(
            target, min_u64(raft_min_match(replica->raft), range_snapshot_lowest_index(replica)));
    return cut_applied(replica, batch, target);
}

uint64_t range_compact_to(struct range_replica *replica, uint64_t target) {
    struct range_store *store = replica->worker->store;
    if (target <= replica->applied.truncated.index) return 0;
    struct storage_batch *batch = storage_batch_new(store->engine);
    const uint64_t count = cut_applied(replica, batch, target);
    enum status status = storage_write(store->engine, batch, STORAGE_BUFFERED);
    if (status != STATUS_OK)
        range_worker_fatal(replica->worker, "cut of the log", range_replica_id(replica), status);
    storage_batch_free(batch);
    range_status_stale(replica);
    return count;
}

static uint64_t count_applied(const struct range_replica *replica) {
    return replica->applied.applied.index - replica->applied.truncated.index;
}

static uint64_t target_between_rounds(struct range_replica *replica) {
    const uint64_t held = count_applied(replica);
    replica->apply.state = replica->applied;
    return compaction_target(replica, held, is_pressed(replica, held));
}

void range_compact_look(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    const uint64_t held = count_applied(replica);
    range_long_log_reclaim(replica);
    if (worker->snapshots->trimmed_range_id != 0 || replica->life != RANGE_ACTIVE ||
        !range_long_log_is_on(worker->store) || held <= entries_within_limits(replica, held, false))
        return;
    if (target_between_rounds(replica) > replica->applied.truncated.index)
        worker->snapshots->trimmed_range_id = range_replica_id(replica);
}

void range_compact_tick(struct range_worker *worker) {
    const uint64_t range_id = worker->snapshots->trimmed_range_id;
    struct range_replica *replica = range_id ? range_worker_find(worker, range_id) : NULL;
    worker->snapshots->trimmed_range_id = 0;
    if (!replica || replica->life != RANGE_ACTIVE) return;
    if (range_compact_to(replica, target_between_rounds(replica)) == RANGE_COMPACT_TURN_MAX) {
        worker->snapshots->trimmed_range_id = range_id;
    } else if (replica->leads) { /* only an append tells the followers of the cut */
        range_replica_touch(replica);
        raft_wake(replica->raft);
        raft_tell_commit(replica->raft);
    }
}
