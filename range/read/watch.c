/* Watches of a range: requests that wait until something happens to their keys (watch_message.h).
 * Served by the leader, from what is applied.
 *
 * A watch that waits is asleep, and costs nothing until one of its keys changes (watch_index.c).
 * Then the versions that it has not seen are found in the worker's effects, and read from the
 * engine. Nothing above the closed timestamp of its keys is told, because a lock may still become a
 * version below it. What is not in the effects any more (a slow client, a restart) is scanned for
 * in the versions themselves, key by key, up to a fixed timestamp, in as many answers as it takes.
 *
 * A watch that arrives has to learn whether anything happened since its last answer. All that
 * arrive together are sifted in one pass over the effects. A pass for each would make a crowd of
 * idle watches wait for one another, and so fall ever further behind a busy range.
 *
 * Commit timestamps grow along a range's log, also over changes of leadership, splits and merges.
 * So "everything up to `after`" means the same to every replica that has applied so much, and one
 * that has not makes the watch wait until it has. */
#include "range/read/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/locks/locks.h"
#include "range/requests/requests.h"
#include "txn/reserved.h"

/* Effects of its own keys that one look sorts; more of them are cheaper to scan for. */
#define EFFECTS_MAX 16384u
/* Passing so many effects is a step. */
#define EFFECTS_PER_STEP 32u

/* One watch that is looked at. */
struct look {
    struct range_replica *replica;
    struct range_pending *pending;
    struct range_request request;
    struct range_watch_position at; /* where it goes on */
    uint64_t closed;                /* the closed timestamp of its keys */
    uint64_t steps;
};

static void make_ahead_due(struct range_replica_watches *watches) {
    struct list_node *link;
    while ((link = list_pop_front(&watches->ahead)) != NULL)
        list_push_back(&watches->due, link);
}

static void enlist(struct range_replica *replica) {
    struct range_replica_watches *watches = replica->watches;
    bool has_work = !list_empty(&watches->arrived) || !list_empty(&watches->due);
    if (has_work && list_empty(&watches->in_changed))
        list_push_back(&replica->worker->watches->changed, &watches->in_changed);
}

void range_watch_changed(struct range_replica *replica) {
    make_ahead_due(replica->watches);
    enlist(replica);
}

void range_watch_enqueue(struct range_pending *pending) {
    range_pending_begin_watch(pending);
    list_push_back(&pending->replica->watches->arrived, &pending->link);
    enlist(pending->replica);
}

/* ---- answers ---- */

/* An answer without events. */
static void answer(const struct look *look, struct range_watch_answer watch) {
    watch.exports = look->request.watch->exports;
    struct range_reply reply = {.call_id = look->pending->call_id,
                                .code = RANGE_REPLY_OK,
                                .kind = RANGE_WATCH,
                                .watch = &watch};
    range_client_reply(look->replica->worker, look->pending->client, &reply);
    range_pending_free(look->pending);
}

/* Answers with what happened up to `until`: by these effects, or by a scan if there are none. */
static void tell(struct look *look, uint64_t until, const struct range_effect *effects,
                 uint32_t count) {
    struct range_watch_task task = {.start = look->request.start,
                                    .end = look->request.end,
                                    .previous_values = look->request.watch->previous_values,
                                    .with_meta = look->request.watch->with_meta,
                                    .at = look->at,
                                    .until = until,
                                    .safe_point = look->replica->range_state.safe_point,
                                    .effects = effects,
                                    .effect_count = count};
    if (task.at.after < task.safe_point) {
        const struct range_forgotten *summary = &look->replica->range_state.forgotten;
        const struct range_forgotten_keys left = {task.at.until > 0 ? task.at.key : task.start,
                                                  task.end};
        task.floor = summary->kept ? summary->floor : task.safe_point;
        task.removed_ts = range_forgotten_newest(summary, left);
    }
    look->steps += range_watch_tell(look->pending, &task);
}

/* ---- looking ---- */

/* False: there is nothing for it, and pending->seen has reached the closed timestamp. */
static bool look_in_order(struct look *look) {
    const struct range_replica *replica = look->replica;
    struct range_pending *pending = look->pending;
    if (pending->seen >= look->closed) return false;
    struct range_effects_search search = {.start = look->request.start,
                                          .end = look->request.end,
                                          .after = pending->seen,
                                          .until = look->closed,
                                          .most = EFFECTS_MAX};
    bool known = range_effects_find(replica, &replica->worker->arena, &search);
    look->steps += 1 + search.count + search.passed / EFFECTS_PER_STEP;
    if (known && search.count == 0) {
        pending->seen = look->closed;
        return false;
    }
    look->at.after = pending->seen;
    if (known && search.found[0].commit_ts > replica->range_state.safe_point)
        tell(look, look->closed, search.found, search.count);
    else
        tell(look, look->closed, NULL, 0);
    return true;
}

/* In the worker's arena, and without the keys that it may not see. */
static struct range_request request_of(const struct range_pending *pending) {
    struct range_request request;
    enum status status =
        range_request_decode(pending->bytes, &pending->replica->worker->arena, &request);
    ASSERT(status == STATUS_OK); /* it was decoded when it was admitted */
    if (request.reserved || request.watch->exports) return request;
    request.end = txn_users_end(request.end);
    if (txn_key_is_reserved(request.start)) request.start = request.end;
    return request;
}

/* It resets the worker's arena, where the request is decoded. */
static struct look begin_look(struct range_pending *pending) {
    arena_reset(&pending->replica->worker->arena);
    struct look look = {
        .replica = pending->replica, .pending = pending, .request = request_of(pending)};
    look.at = look.request.watch->position;
    look.closed = range_closed_ts_of(look.replica, &look.request);
    return look;
}

/* Even a position below all lost writes counts, since events are told ahead of the progress from
 * which a watch resumes. A watch of all that is remembered has heard nothing before its first scan.
 */
static bool is_of_earlier_history(const struct look *look) {
    uint64_t history_ts = look->replica->range_state.history_ts;
    if (look->at.after != RANGE_WATCH_FROM_OLDEST) return look->at.after < history_ts;
    return look->at.until > 0 && look->at.until < history_ts;
}

/* A watch goes on at the new primary after its last progress. So that must not pass the demotion,
 * which a node hears with every later timestamp. Only the backup follows beyond it. */
bool range_watch_ends_by_demotion(struct range_pending *pending) {
    const struct range_store *store = pending->replica->worker->store;
    if (range_store_role(store) != CLUSTER_DEMOTED || request_of(pending).watch->exports)
        return false;
    if (pending->sleeper) range_watch_wake(pending, 0);
    range_pending_refuse_text(pending, RANGE_REPLY_UNAVAILABLE,
                              slice_from_text(range_phase_closed_text(store).text));
    return true;
}

/* False: there is nothing for it yet. A watch may wait for minutes, so each look asks anew whether
 * its user may read. */
static bool look_at(struct look *look) {
    struct range_pending *pending = look->pending;
    if (!range_authorize(look->replica->worker, pending->client, &look->request)) {
        range_pending_free(pending);
        return true;
    }
    if (range_watch_ends_by_demotion(pending)) return true;
    if (look->at.after == RANGE_WATCH_FROM_NOW) {
        answer(look, (struct range_watch_answer){.position.after = look->closed});
        return true;
    }
    if (is_of_earlier_history(look)) {
        uint64_t oldest_ts = range_state_oldest_ts(&look->replica->range_state);
        answer(look, (struct range_watch_answer){
                         .position.after = oldest_ts, .compacted = true, .broken = true});
        return true;
    }
    pending->seen = max_u64(pending->seen, look->at.after);
    if (look->request.watch->exports)
        return range_export_tell(pending, &look->request, look->closed, &look->steps);
    if (look->at.until == 0) return look_in_order(look);
    if (look->at.until > look->closed) return false;
    tell(look, look->at.until, NULL, 0);
    return true;
}

/* Tells it that nothing has happened up to what it has seen, and up to `closed`. */
static void answer_seen(const struct look *look, uint64_t closed) {
    struct range_watch_position position = look->at;
    if (position.until == 0)
        position.after = max_u64(position.after, max_u64(look->pending->seen, closed));
    answer(look, (struct range_watch_answer){.position = position});
}

/* Whether the watch begins at a timestamp that the oracle is known to have given out. Any other
 * must not come back as progress. */
static bool begins_in_past(const struct look *look) {
    const struct range_replica *replica = look->replica;
    return look->at.after <=
           max_u64(replica->applied.last_commit_ts, replica->worker->oracle.newest_ts);
}

/* Behind a lock it has the patience of a read: the lock's router may be dead. */
static void go_on_waiting(const struct look *look) {
    struct range_pending *pending = look->pending;
    struct range_replica *replica = look->replica;
    bool behind_lock = look->closed < replica->applied.last_commit_ts;
    uint64_t until_us = replica->worker->now_us + RANGE_LOCK_PATIENCE_US;
    if (behind_lock && pending->deadline.key > until_us)
        range_pending_set_deadline(pending, until_us);
    if (look->at.until == 0) {
        range_watch_sleep(pending, &look->request, behind_lock);
        return;
    }
    list_remove(&pending->link);
    list_push_back(&replica->watches->ahead, &pending->link);
}

/* A watch that has no time to wait is answered by its first look. `unchanged`: its keys are known
 * to have no version above its position; they may have request records. */
static void look_at_due(struct range_pending *pending, bool unchanged) {
    struct range_worker *worker = pending->replica->worker;
    struct look look = begin_look(pending);
    if (unchanged && !look.request.watch->exports)
        pending->seen = max_u64(pending->seen, look.closed);
    if (!look_at(&look)) {
        if (pending->deadline.key <= worker->now_us && begins_in_past(&look))
            answer_seen(&look, 0);
        else
            go_on_waiting(&look);
    }
    worker->watches->steps += 1 + look.steps;
}

/* ---- arrivals ---- */

struct arrival {
    struct range_pending *pending;
    struct range_effects_suspect suspect;
};

/* Its bounds last until the worker's arena is reset. */
static struct range_effects_suspect suspect_of(const struct range_pending *pending) {
    struct range_request request = request_of(pending);
    return (struct range_effects_suspect){.keys = {.start = request.start, .end = request.end},
                                          .after = request.watch->position.after};
}

static uint32_t count_arrived(const struct range_replica *replica, uint64_t most) {
    uint32_t count = 0;
    LIST_FOR_EACH (link, &replica->watches->arrived)
        if (++count >= most) break;
    return count;
}

/* The first `count` of them. Those without news are looked at in this turn, while that is known to
 * be so; the others become due. */
static void sift_arrived(struct range_replica *replica, uint32_t count) {
    struct range_worker *worker = replica->worker;
    struct arrival *arrivals = memory_alloc(count * sizeof(*arrivals));
    arena_reset(&worker->arena);
    struct range_effects_suspect **suspects =
        ARENA_NEW_ARRAY(&worker->arena, struct range_effects_suspect *, count);
    for (uint32_t i = 0; i < count; i++) {
        struct range_pending *pending =
            range_pending_of(list_pop_front(&replica->watches->arrived));
        list_push_back(&replica->watches->due, &pending->link);
        arrivals[i] = (struct arrival){pending, suspect_of(pending)};
        suspects[i] = &arrivals[i].suspect;
    }
    worker->watches->steps += range_effects_sift(replica, suspects, count) / EFFECTS_PER_STEP;
    for (uint32_t i = 0; i < count; i++)
        if (!arrivals[i].suspect.suspected) look_at_due(arrivals[i].pending, true);
    memory_free(arrivals);
}

/* ---- a turn ---- */

/* False: some are left for another turn. */
static bool look_at_all_due(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    if (replica->life == RANGE_INSTALLING) return true; /* looked at when the snapshot is in */
    uint64_t steps_max = range_read_steps_max(worker);
    uint32_t arrived = count_arrived(replica, steps_max - worker->watches->steps);
    if (arrived > 0) sift_arrived(replica, arrived);
    while (!list_empty(&replica->watches->due)) {
        if (worker->watches->steps >= steps_max) return false;
        look_at_due(range_pending_of(replica->watches->due.next), false);
    }
    return list_empty(&replica->watches->arrived);
}

/* The next turn begins with the range behind the one that this turn ended with. */
void range_watch_serve(struct range_worker *worker) {
    struct list_node *node;
    worker->watches->steps = 0;
    while (worker->watches->steps < range_read_steps_max(worker) &&
           (node = list_pop_front(&worker->watches->changed)) != NULL) {
        struct range_replica *replica = RANGE_REPLICA_OF(node, range_replica_watches, in_changed);
        if (!look_at_all_due(replica)) enlist(replica);
    }
}

/* ---- closing ---- */

/* From here on it is a read at a timestamp of now: when that is served, nothing below it is to come
 * (read_at.c). That wakes the range, so it is spared a watch whose router has a better way. */
void range_watch_expire(struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    if (range_watch_ends_by_demotion(pending)) return;
    bool by_rounds = pending->sleeper && range_watch_is_closed_by_rounds(pending);
    if (pending->sleeper) range_watch_wake(pending, replica->applied.last_commit_ts);
    if (by_rounds || !range_replica_may_propose(replica)) {
        struct look look = begin_look(pending);
        if (begins_in_past(&look))
            answer_seen(&look, 0);
        else
            range_pending_refuse(pending, RANGE_REPLY_BUSY);
        return;
    }
    range_pending_end_watch(pending);
    range_pending_set_deadline(pending, replica->worker->now_us + RANGE_WATCH_CLOSING_US_MAX);
    list_remove(&pending->link);
    range_read_at_enqueue(pending, RANGE_AT_NOW);
}

/* Names the lowest lock on the watched keys, so that the router settles its transaction: perhaps
 * nobody else ever meets it. False: there is none. */
static bool refuse_locked(const struct look *look) {
    struct txn_lock lock;
    struct buf detail = {0};
    if (!range_closed_ts_obstacle(look->replica, &look->request, &lock)) return false;
    txn_lock_encode(&detail, &lock);
    range_lock_refuse(look->pending, slice_from_buf(&detail));
    buf_done(&detail);
    return true;
}

static void refuse_future(const struct look *look) {
    struct buf text = {0};
    buf_printf(&text,
               "the watch begins after %" PRIu64 ", which has not been issued yet; the newest "
               "version is %" PRIu64 ": use one that a write, a read or a watch has returned",
               look->at.after, look->pending->at);
    range_pending_refuse_invalid(look->pending, REASON_FUTURE, slice_from_buf(&text));
    buf_done(&text);
}

/* What has happened meanwhile is told first. */
void range_watch_closed(struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    struct look look = begin_look(pending);
    if (!look_at(&look)) {
        bool held_back = look.closed < pending->replica->applied.last_commit_ts;
        if (look.at.after > pending->at && !begins_in_past(&look))
            refuse_future(&look);
        else if (!refuse_locked(&look))
            answer_seen(&look, held_back ? 0 : pending->at);
    }
    /* Like any read, it may pass its steps by the last row, and is charged for no more. */
    worker->reads->steps += min_u64(1 + look.steps, range_read_steps_max(worker));
}

void range_watch_refuse_all(struct range_replica *replica, enum range_reply_code code) {
    struct range_replica_watches *watches = replica->watches;
    while (!list_empty(&watches->asleep))
        range_watch_wake(range_pending_of(watches->asleep.next), 0);
    make_ahead_due(watches);
    range_pending_refuse_all(&watches->due, code);
    range_pending_refuse_all(&watches->arrived, code);
}

/* ---- with the life and the role of the replica ---- */

void range_watch_attach(struct range_replica *replica) {
    list_init(&replica->watches->arrived);
    list_init(&replica->watches->due);
    list_init(&replica->watches->ahead);
    list_init(&replica->watches->in_changed);
    range_watch_index_init(replica->watches);
}

void range_watch_detach(struct range_replica *replica) {
    range_watch_refuse_all(replica, RANGE_REPLY_NOT_LEADER);
    list_remove(&replica->watches->in_changed);
    idmap_done(&replica->watches->by_call);
}
