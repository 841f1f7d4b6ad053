/* Forgetting.
 *
 * The leader of a range that was written to raises its safe point, in steps, so that the range's
 * history is a retention long, and a step more. "Now" is what the oracle said: no clock of a node
 * decides what may be forgotten. When all that was written is older than that, and no deleted key
 * is left, the range rests: it is in no list.
 *
 *   due        nothing is old enough yet
 *   busy       in turn: an entry that raises the safe point; entries that sweep the clears below
 *              it; then a search for deleted keys there, some keys per tick, one range at a time;
 *              what is found is removed by an entry
 *
 * Every replica tells its own engine, which drops superseded versions when it likes:
 *
 *   unsynced   the safe point was applied, but a power cut may undo that, not what engines dropped
 *   synced     it is durable; but an open snapshot of the engine may still read below it */
#include "range/gc/internal.h"

#include "base/numbers.h"
#include "range/compare/compare.h"
#include "range/disk/disk.h"
#include "range/limits.h"
#include "range/locks/locks.h"
#include "range/size/size.h"
#include "range/snapshot/snapshot.h"
#include "storage/clears/clears.h"
#include "storage/mvcc.h"
#include "txn/sweep.h"

/* A safe point is raised so many times in a retention, but not more often than ticks come. */
#define STEPS_PER_RETENTION 8u
#define RETRY_US 100000u
#define SYNC_PATIENCE_US 1000000u
/* Ranges that are looked after in one tick, until one is searched. */
#define LOOKS_PER_TICK 8u

static uint64_t retention_ts(const struct range_worker *worker) {
    return worker->forgetting->retention_ms << MVCC_TS_COUNTER_BITS;
}

static uint64_t step_us(const struct range_worker *worker) {
    return worker->forgetting->retention_ms * 1000 / STEPS_PER_RETENTION;
}

/* ---- what the engine knows ---- */

static void wait_for_sync(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    struct txn_expiry known = replica->forgetting->engine_expiry;
    if (replica->range_state.safe_point <= replica->forgetting->engine_safe_point &&
        !txn_expiry_raise(&known, replica->range_state.expiry))
        return;
    replica->forgetting->disk_ticket = range_disk_ticket(worker->store->disk);
    /* It may have been durable with an older one. */
    list_remove(&replica->forgetting->in_publishing);
    if (list_empty(&worker->forgetting->unsynced))
        worker->forgetting->unsynced_since_us = worker->now_us;
    list_push_back(&worker->forgetting->unsynced, &replica->forgetting->in_publishing);
}

void range_forget_synced(struct range_worker *worker) {
    struct list_node *node;
    while ((node = list_pop_front(&worker->forgetting->unsynced)) != NULL)
        list_push_back(&worker->forgetting->synced, node);
}

static void tell_engine(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->forgetting->synced) {
        struct range_replica *replica =
            RANGE_REPLICA_OF(node, range_replica_forgetting, in_publishing);
        const struct range_descriptor *descriptor = &replica->descriptor;
        if (replica->life == RANGE_INSTALLING) continue; /* every row has to read back */
        if (range_snapshot_reads(worker, descriptor)) continue;
        if (!range_disk_done_before(worker->store->disk, replica->forgetting->disk_ticket))
            continue;
        if (range_checksums_read(worker->store->checksums, descriptor)) continue;
        uint64_t safe_point = replica->range_state.safe_point;
        storage_set_safe_point(worker->store->engine, slice_from_buf(&descriptor->start),
                               slice_from_buf(&descriptor->end),
                               range_state_forgettable(&replica->range_state));
        replica->forgetting->engine_safe_point = safe_point;
        replica->forgetting->engine_expiry = replica->range_state.expiry;
        range_size_may_forget(replica, range_state_forgettable(&replica->range_state));
        list_remove(node);
    }
}

/* ---- who has something to forget ---- */

/* They all wait equally long, so the first one is due first. */
static void enter_due(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    list_remove(&replica->forgetting->in_due);
    replica->forgetting->due_us =
        retention_ts(worker) ? worker->now_us + step_us(worker) : UINT64_MAX;
    list_push_back(&worker->forgetting->due, &replica->forgetting->in_due);
}

/* In turn, tick by tick. */
static void enter_busy(struct range_replica *replica, uint64_t wait_us) {
    struct range_worker *worker = replica->worker;
    list_remove(&replica->forgetting->in_due);
    replica->forgetting->due_us = worker->now_us + wait_us;
    list_push_back(&worker->forgetting->busy, &replica->forgetting->in_due);
}

static bool has_deleted_keys(const struct range_replica *replica) {
    const struct range_state *state = &replica->range_state;
    return state->safe_point > state->swept && replica->last_deletion_ts > state->swept;
}

static bool has_old_clears(const struct range_replica *replica) {
    return storage_has_clears(
        replica->worker->store->engine, slice_from_buf(&replica->descriptor.start),
        slice_from_buf(&replica->descriptor.end), replica->range_state.safe_point);
}

static bool has_history(const struct range_replica *replica) {
    return replica->applied.last_commit_ts > replica->range_state.safe_point ||
           has_deleted_keys(replica) || has_old_clears(replica);
}

void range_forget_written(struct range_replica *replica, uint64_t deletions) {
    struct range_replica_forgetting *forgetting = replica->forgetting;
    if (deletions > 0) range_size_deleted(replica);
    if (!replica->leads || !list_empty(&forgetting->in_due)) return;
    forgetting->since_ts = replica->apply.state.last_commit_ts;
    enter_due(replica);
}

void range_forget_follow(struct range_replica *replica) {
    struct range_replica_forgetting *forgetting = replica->forgetting;
    if (replica->last_deletion_ts == UINT64_MAX)
        replica->last_deletion_ts =
            max_u64(replica->applied.last_commit_ts, replica->apply.state.last_commit_ts);
    wait_for_sync(replica);
    if (!replica->leads) {
        list_remove(&forgetting->in_due);
        forgetting->sweep_safe_point = 0;
        forgetting->proposed_index = 0;
        return;
    }
    if (!list_empty(&forgetting->in_due) || !has_history(replica)) return;
    forgetting->since_ts = replica->range_state.safe_point;
    /* Among full disks a leadership may be passed on again before a whole step is over. */
    if (replica->worker->room.room == RANGE_ROOM_ROOMY)
        enter_due(replica);
    else
        enter_busy(replica, 0);
}

void range_forget_gained(struct range_replica *replica) {
    replica->last_deletion_ts = UINT64_MAX;
    replica->forgetting->sweep_safe_point = 0;
    replica->forgetting->engine_safe_point = 0; /* to the engine, for the keys that came */
    replica->forgetting->engine_expiry = (struct txn_expiry){0};
}

void range_forget_attach(struct range_replica *replica) {
    *replica->forgetting = (struct range_replica_forgetting){.replica = replica};
    replica->last_deletion_ts = UINT64_MAX;
    list_init(&replica->forgetting->in_due);
    list_init(&replica->forgetting->in_publishing);
}

/* In turn there, since only those who wait equally long may be among the due. Whether its safe
 * point is durable is that worker's to find out again. */
void range_forget_move(struct range_replica *replica, struct range_worker *to) {
    struct range_replica_forgetting *forgetting = replica->forgetting;
    if (!list_empty(&forgetting->in_due)) {
        list_remove(&forgetting->in_due);
        list_push_back(&to->forgetting->busy, &forgetting->in_due);
        if (retention_ts(to) != retention_ts(replica->worker)) forgetting->due_us = 0;
    }
    if (list_empty(&forgetting->in_publishing)) return;
    list_remove(&forgetting->in_publishing);
    if (list_empty(&to->forgetting->unsynced)) to->forgetting->unsynced_since_us = to->now_us;
    list_push_back(&to->forgetting->unsynced, &forgetting->in_publishing);
}

void range_forget_detach(struct range_replica *replica) {
    list_remove(&replica->forgetting->in_due);
    list_remove(&replica->forgetting->in_publishing);
    buf_done(&replica->forgetting->sweep_next);
    range_forget_attach(replica);
}

/* ---- raising and searching ---- */

/* False: the range takes nothing now; it hands its leadership over, or stands still for a merge. */
static bool propose(struct range_replica *replica, const struct range_safe_point *change) {
    struct raft_log_id id;
    if (range_safe_point_propose(replica, change, &id) != STATUS_OK) return false;
    replica->forgetting->proposed_index = id.index;
    return true;
}

/* The safe point that the range may have by now; 0: the time has to be asked for first. */
static uint64_t target_of(const struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    uint64_t retention = retention_ts(worker), now_ts = range_worker_present_ts(worker);
    uint64_t age_us = worker->now_us - worker->oracle.newest_us;
    /* An answer that was asked for here is still good when the range has its turn again. */
    if (now_ts == 0 || age_us > step_us(worker) + 2 * RETRY_US) {
        worker->oracle.time_wanted = true;
        return 0;
    }
    uint64_t target = now_ts > retention ? now_ts - retention : 0;
    uint64_t held = atomic_load(&worker->store->history_held);
    if (target > held) target = held;
    /* An open transaction may commit as early as at its lowest lock. */
    uint64_t closed = range_closed_ts(replica);
    bool locked = closed < replica->applied.last_commit_ts;
    return locked && target > closed ? closed : target;
}

/* Worth an entry: a step further, or the last one. */
static bool is_worth_it(const struct range_replica *replica, uint64_t target) {
    const struct range_replica_forgetting *forgetting = replica->forgetting;
    if (target <= forgetting->since_ts || target <= replica->range_state.safe_point) return false;
    return target >= replica->applied.last_commit_ts ||
           target - forgetting->since_ts >= retention_ts(replica->worker) / STEPS_PER_RETENTION;
}

/* Later than now: the oracle's answer may be old, and the oracle may have jumped ahead since. */
static uint64_t beyond_now(const struct range_worker *worker) {
    uint64_t age_ms = (worker->now_us - worker->oracle.newest_us) / 1000;
    return worker->oracle.newest_ts + (age_ms << MVCC_TS_COUNTER_BITS) + retention_ts(worker);
}

static bool raise(struct range_replica *replica) {
    if (replica->applied.last_commit_ts <= replica->range_state.safe_point) return false;
    uint64_t target = target_of(replica);
    if (!is_worth_it(replica, target)) return false;
    bool none_deleted = replica->last_deletion_ts <= replica->range_state.swept;
    struct range_safe_point change = {.safe_point = target, .swept = none_deleted ? target : 0};
    if (replica->range_state.forgotten.floor == UINT64_MAX)
        change.floor = beyond_now(replica->worker);
    if (!propose(replica, &change)) return false;
    replica->forgetting->since_ts = target;
    return true;
}

/* A result from the disk may come when the search is over, or when the range takes nothing. */
static void take_found(struct range_replica *replica, const struct txn_sweep *found) {
    struct range_replica_forgetting *forgetting = replica->forgetting;
    if (forgetting->sweep_safe_point == 0 || !range_replica_may_propose(replica)) return;
    buf_assign(&forgetting->sweep_next, slice_from_buf(&found->next));
    struct range_safe_point change = {.swept =
                                          found->next.len == 0 ? forgetting->sweep_safe_point : 0};
    if (found->found > 0) {
        change.first = slice_from_buf(&found->first);
        change.last = slice_from_buf(&found->last);
    }
    if (found->next.len == 0) forgetting->sweep_safe_point = 0;
    /* Refused: what was found is still there, so the search begins anew. */
    if ((found->found > 0 || change.swept > 0) && !propose(replica, &change))
        forgetting->sweep_safe_point = 0;
}

/* A part of the range, from where the search stands. */
static void search(struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    struct txn_span span = {.start = slice_from_buf(&replica->forgetting->sweep_next),
                            .end = slice_from_buf(&descriptor->end),
                            .safe_point = replica->forgetting->sweep_safe_point};
    if (slice_compare(span.start, slice_from_buf(&descriptor->start)) < 0)
        span.start = slice_from_buf(&descriptor->start);
    range_search_deleted(replica, &span, take_found);
}

static bool begin_search(struct range_replica *replica) {
    struct range_replica_forgetting *forgetting = replica->forgetting;
    if (!has_deleted_keys(replica)) return false;
    forgetting->sweep_safe_point = replica->range_state.safe_point;
    buf_clear(&forgetting->sweep_next);
    return true;
}

/* Does the next thing for the range, and says when to look again. True: it took its time. */
static bool look_after(struct range_replica *replica) {
    struct range_replica_forgetting *forgetting = replica->forgetting;
    struct range_worker *worker = replica->worker;
    if (retention_ts(worker) == 0) {
        enter_due(replica);
    } else if (!range_replica_may_propose(replica)) {
        enter_busy(replica, RETRY_US);
    } else if (forgetting->proposed_index > replica->applied.applied.index ||
               replica->disk_reads[RANGE_DISK_SWEEP]) {
        enter_busy(replica, 0);
    } else if (has_old_clears(replica)) {
        const bool is_proposed =
            propose(replica, &(struct range_safe_point){.sweeps_clears = true});
        enter_busy(replica, is_proposed ? 0 : RETRY_US);
        return true;
    } else if (forgetting->sweep_safe_point > 0 || begin_search(replica)) {
        search(replica);
        enter_busy(replica, 0);
        return true;
    } else if (raise(replica)) {
        enter_busy(replica, 0);
    } else if (worker->oracle.time_wanted) {
        enter_busy(replica, RETRY_US);
    } else if (has_history(replica)) {
        enter_due(replica);
    } else {
        list_remove(&forgetting->in_due);
    }
    return false;
}

/* NULL: the list is empty. */
static struct range_replica *first_of(struct list_node *list) {
    return list_empty(list) ? NULL : RANGE_REPLICA_OF(list->next, range_replica_forgetting, in_due);
}

/* Those who are due queue behind the busy ones, so that none of these keeps them out. */
static void look_after_some(struct range_worker *worker) {
    for (uint32_t i = 0; i < LOOKS_PER_TICK; i++) {
        struct range_replica *replica = first_of(&worker->forgetting->due);
        if (replica && replica->forgetting->due_us <= worker->now_us) enter_busy(replica, 0);
        replica = first_of(&worker->forgetting->busy);
        if (!replica) return;
        if (replica->forgetting->due_us > worker->now_us) /* to the end */
            enter_busy(replica, replica->forgetting->due_us - worker->now_us);
        else if (look_after(replica))
            return;
    }
}

/* Every wait was a step of the old retention, so each range has its turn at once. */
static void follow_retention(struct range_worker *worker) {
    struct range_worker_forgetting *forgetting = worker->forgetting;
    uint64_t retention_ms = worker->store->settings.retention_ms;
    if (retention_ms == forgetting->retention_ms) return;
    forgetting->retention_ms = retention_ms;
    LIST_FOR_EACH (node, &forgetting->busy)
        CONTAINER_OF(node, struct range_replica_forgetting, in_due)->due_us = 0;
    while (!list_empty(&forgetting->due))
        enter_busy(first_of(&forgetting->due), 0);
}

void range_forget_tick(struct range_worker *worker) {
    struct range_worker_forgetting *forgetting = worker->forgetting;
    if (!list_empty(&forgetting->synced)) tell_engine(worker);
    if (!list_empty(&forgetting->unsynced) &&
        worker->now_us >= forgetting->unsynced_since_us + SYNC_PATIENCE_US)
        range_worker_require_sync(worker);            /* nothing else has come that is */
    if (range_store_restoring(worker->store)) return; /* rows with old versions are coming in */
    if (!range_store_is_informed(worker->store)) return;
    follow_retention(worker);
    look_after_some(worker);
    range_expiry_tick(worker);
}
