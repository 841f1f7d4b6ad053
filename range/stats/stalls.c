/* Finds the writes that do not go through, whatever the cause (range/activity.h).
 *
 * A range is stalled while writes wait there or are turned away, and none is applied. That test
 * needs no cause. The cause is read from the leader's state afterwards, so an unforeseen one is
 * still reported. A replica keeps count in every role, or a range whose leader changes every few
 * seconds would never be stalled for long. Only the leader reports.
 *
 * A lock stops some keys while others are written, so each holder that turns writes away is
 * followed by itself. Writes that go through cost nothing here. */
#include "range/activity.h"

#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "range/node/node.h"
#include "range/requests/requests.h"
#include "range/stats/internal.h"

#define LOOK_US UINT64_C(1000000)
/* Routers ask again much sooner. After so long nobody is trying any more. */
#define LAPSE_US UINT64_C(3000000)
/* Most of them end in a moment. One that lasts is met again when there is room. */
#define HOLDERS_MAX 1024U

struct suspect {
    struct idmap_node by_id; /* the range's id, or a hash of it and the holder's */
    uint64_t range_id;
    uint64_t first_us, last_us; /* when a write was held up */
    uint64_t writes_total;      /* of the range at first_us */
    enum stall_cause cause;     /* as noted last */
};

static struct suspect *suspect_of(struct idmap_node *node) {
    return node ? CONTAINER_OF(node, struct suspect, by_id) : NULL;
}

static struct suspect *add_suspect(struct idmap *map, uint64_t id,
                                   const struct range_replica *replica) {
    struct suspect *suspect = MEMORY_NEW(struct suspect);
    suspect->range_id = range_replica_id(replica);
    suspect->first_us = replica->worker->now_us;
    suspect->writes_total = replica->figures.writes_total;
    idmap_put(map, &suspect->by_id, id);
    return suspect;
}

static void forget(struct idmap *map, struct suspect *suspect) {
    idmap_remove(map, suspect->by_id.id);
    memory_free(suspect);
}

/* ---- what is noted ---- */

void range_stalls_note(const struct range_replica *replica, enum stall_cause cause) {
    struct idmap *ranges = &replica->worker->report->stalls.ranges;
    struct suspect *suspect = suspect_of(idmap_get(ranges, range_replica_id(replica)));
    if (!suspect) suspect = add_suspect(ranges, range_replica_id(replica), replica);
    suspect->last_us = max_u64(suspect->last_us, replica->worker->now_us);
    if (cause != STALL_OTHER) suspect->cause = cause;
    if (suspect->writes_total == replica->figures.writes_total) return;
    suspect->writes_total = replica->figures.writes_total;
    suspect->first_us = suspect->last_us;
    suspect->cause = cause;
}

void range_stalls_note_lock(const struct range_replica *replica, struct slice encoded,
                            enum stall_cause cause) {
    struct idmap *holders = &replica->worker->report->stalls.holders;
    struct txn_lock lock;
    if (txn_lock_decode(encoded, &lock) != STATUS_OK) return;
    uint64_t id = checksum64_seeded(slice_make(lock.id.bytes, sizeof(lock.id.bytes)),
                                    range_replica_id(replica));
    struct suspect *suspect = suspect_of(idmap_get(holders, id));
    if (!suspect && holders->count >= HOLDERS_MAX) return;
    if (!suspect) suspect = add_suspect(holders, id, replica);
    suspect->last_us = max_u64(suspect->last_us, replica->worker->now_us);
    suspect->cause = cause;
}

static bool is_frozen(const struct range_replica *replica) {
    return replica->range_state.freeze.left_id != 0;
}

/* A command in the log counts also after its client has given up. */
static void note_waiting(struct range_worker *worker) {
    LIST_FOR_EACH (node, &worker->awake) {
        const struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_awake);
        if (replica->leads && (range_overload_replica_has_commands(replica) || is_frozen(replica)))
            range_stalls_note(replica, STALL_OTHER);
    }
}

/* ---- the judgement ---- */

/* A full queue is mostly the effect of another cause, so what was noted comes last. */
static enum stall_cause diagnose(const struct range_replica *leader, enum stall_cause noted) {
    uint64_t commit_index = raft_commit_index(leader->raft);
    if (is_frozen(leader)) return STALL_FROZEN;
    if (range_unsafe_recovery_pending(leader)) return STALL_RECOVERY;
    if (range_propose_oracle_wait_us(leader->worker) >= LOOK_US) return STALL_TIMESTAMPS;
    if (commit_index > leader->applied.applied.index) return STALL_APPLY;
    if (raft_last_id(leader->raft).index > commit_index) return STALL_QUORUM;
    return noted == STALL_FROZEN || noted == STALL_RECOVERY ? STALL_OTHER : noted;
}

static void judge(struct range_worker *worker, struct idmap *map, struct stalls *found) {
    bool of_locks = map == &worker->report->stalls.holders;
    for (struct idmap_node *node = idmap_next(map, NULL); node;) {
        struct suspect *suspect = suspect_of(node);
        const struct range_replica *replica = range_worker_find(worker, suspect->range_id);
        node = idmap_next(map, node);
        if (!replica || worker->now_us >= suspect->last_us + LAPSE_US ||
            (!of_locks && suspect->writes_total != replica->figures.writes_total)) {
            forget(map, suspect);
            continue;
        }
        uint64_t ms = (suspect->last_us - suspect->first_us) / 1000;
        if (!replica->leads || ms < (of_locks ? RANGE_STALL_LOCK_MS : RANGE_STALL_MS)) continue;
        stalls_add(found, of_locks ? suspect->cause : diagnose(replica, suspect->cause),
                   (struct stall){.ms = ms, .range_id = suspect->range_id, .count = 1});
    }
}

static void add_if_long(struct stalls *found, enum stall_cause cause, uint64_t us) {
    if (us >= RANGE_STALL_MS * 1000) stalls_add(found, cause, (struct stall){.ms = us / 1000});
}

/* These two stop all ranges of the worker, whether anybody is trying to write or not. */
static void judge_worker(struct range_worker *worker, struct stalls *found) {
    struct range_worker_stalls *stalls = &worker->report->stalls;
    if (worker->room.room == RANGE_ROOM_ROOMY || stalls->roomy_us == 0)
        stalls->roomy_us = worker->now_us;
    if (atomic_load(&worker->leader_count) == 0) return;
    add_if_long(found, STALL_NO_ROOM, worker->now_us - stalls->roomy_us);
    add_if_long(found, STALL_TIMESTAMPS, range_propose_oracle_wait_us(worker));
}

void range_stalls_tick(struct range_worker *worker) {
    struct range_worker_stalls *stalls = &worker->report->stalls;
    if (stalls->looked_us > 0 && worker->now_us < stalls->looked_us + LOOK_US) return;
    struct stalls found = {0};
    note_waiting(worker);
    judge(worker, &stalls->ranges, &found);
    judge(worker, &stalls->holders, &found);
    judge_worker(worker, &found);
    mutex_lock(&worker->published_lock);
    stalls->published = found;
    stalls->looked_us = worker->now_us;
    mutex_unlock(&worker->published_lock);
}

static void move_suspect(struct idmap *from, struct suspect *suspect, struct idmap *to) {
    uint64_t id = suspect->by_id.id;
    if (idmap_get(to, id)) return; /* two hashes are equal; this one lapses */
    idmap_remove(from, id);
    idmap_put(to, &suspect->by_id, id);
}

void range_stalls_move(const struct range_replica *replica, struct range_worker *to) {
    struct range_worker_stalls *from = &replica->worker->report->stalls;
    struct suspect *suspect = suspect_of(idmap_get(&from->ranges, range_replica_id(replica)));
    if (suspect) move_suspect(&from->ranges, suspect, &to->report->stalls.ranges);
    for (struct idmap_node *node = idmap_next(&from->holders, NULL); node;) {
        suspect = suspect_of(node);
        node = idmap_next(&from->holders, node);
        if (suspect->range_id == range_replica_id(replica))
            move_suspect(&from->holders, suspect, &to->report->stalls.holders);
    }
}

static void forget_all(struct idmap *map) {
    for (struct idmap_node *node = idmap_next(map, NULL); node;) {
        struct suspect *suspect = suspect_of(node);
        node = idmap_next(map, node);
        forget(map, suspect);
    }
    idmap_done(map);
}

void range_stalls_done(struct range_worker *worker) {
    forget_all(&worker->report->stalls.ranges);
    forget_all(&worker->report->stalls.holders);
}

/* ---- other threads ---- */

/* Under the worker's published_lock. What a worker found before it stood still is out of date. */
static void add_published(const struct range_worker_stalls *stalls, uint64_t now_us,
                          struct stalls *all) {
    uint64_t due_us = stalls->looked_us + LOOK_US;
    if (stalls->looked_us > 0 && now_us >= due_us + RANGE_STALL_MS * 1000) {
        add_if_long(all, STALL_WORKER, now_us - due_us);
    } else {
        for (uint32_t cause = 0; cause < STALL_CAUSES; cause++)
            stalls_add(all, (enum stall_cause)cause, stalls->published.by_cause[cause]);
    }
    if (stalls->overdue.expiry_ms >= RANGE_STALL_EXPIRY_MS)
        stalls_add(all, STALL_EXPIRY, (struct stall){.ms = stalls->overdue.expiry_ms});
    if (stalls->overdue.refused_holds_ms >= RANGE_STALL_EXPIRY_MS)
        stalls_add(all, STALL_REFUSED_HOLDS,
                   (struct stall){.ms = stalls->overdue.refused_holds_ms});
}

struct stalls range_store_stalls(struct range_store *store) {
    uint64_t now_us = clock_monotonic_us(store->clock);
    struct stalls all = {0};
    for (uint32_t i = 0; i < store->worker_count; i++) {
        mutex_lock(&store->workers[i]->published_lock);
        add_published(&store->workers[i]->report->stalls, now_us, &all);
        mutex_unlock(&store->workers[i]->published_lock);
    }
    return all;
}

void range_store_set_overdue(struct range_store *store, struct range_overdue overdue) {
    mutex_lock(&store->workers[0]->published_lock);
    store->workers[0]->report->stalls.overdue = overdue;
    mutex_unlock(&store->workers[0]->published_lock);
}
