/* Watches of a range: requests that wait until something happens to their keys (watch_message.h).
 * Served by the leader, from what is applied.
 *
 * A watch that waits costs nothing until something is applied. Then the keys that changed since it
 * looked last are found in the worker's effects, and their versions read from the engine. What is
 * not in the effects any more (a slow client, a new leader, a restart) is scanned for in the
 * versions themselves, key by key, up to a fixed timestamp, in as many answers as it takes.
 *
 * Commit timestamps grow along a range's log, also over changes of leadership, splits and merges.
 * So "everything up to `after`" means the same to every replica that has applied so much, and one
 * that has not makes the watch wait until it has. */
#include "range/read/internal.h"

#include "base/assert.h"
#include "range/locks/locks.h"
#include "range/metrics.h"
#include "range/requests/requests.h"
#include "storage/mvcc.h"

/* Effects that one look passes; more of them are cheaper to scan for. */
#define EFFECTS_MAX 16384u

/* One watch that is looked at. */
struct look {
    struct range_replica *replica;
    struct range_pending *pending;
    struct range_request request;
    struct range_watch_position at; /* where it goes on */
    struct range_event *events;
    uint32_t count, cap;
    size_t bytes;
    uint64_t steps;
};

void range_watch_changed(struct range_replica *replica) {
    if (!list_empty(&replica->watches->waiting) && list_empty(&replica->watches->in_changed))
        list_push_back(&replica->worker->watches->changed, &replica->watches->in_changed);
}

void range_watch_enqueue(struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    range_pending_begin_watch(pending);
    list_push_back(&replica->watches->waiting, &pending->link);
    range_watch_changed(replica);
}

/* ---- answers ---- */

static void answer(const struct look *look, const struct range_watch_position *position,
                   bool compacted) {
    struct range_watch_answer watch = {.position = *position,
                                       .compacted = compacted,
                                       .event_count = look->count,
                                       .events = look->events};
    struct range_reply reply = {.call_id = look->pending->call_id,
                                .code = RANGE_REPLY_OK,
                                .kind = RANGE_WATCH,
                                .watch = &watch};
    range_client_reply(look->replica->worker, look->pending->client, &reply);
    metric_add(&metric_range_watch_events_total, look->count);
    range_pending_free(look->pending);
}

static void answer_compacted(struct look *look) {
    struct range_watch_position position = {.after = look->replica->range_state.safe_point};
    look->count = 0;
    answer(look, &position, true);
}

/* False: the answer has no room for it. */
static bool add_event(struct look *look, const struct mvcc_change *change) {
    struct arena *arena = &look->replica->worker->arena;
    struct range_event event = {.key = change->key,
                                .version = change->version.commit_ts,
                                .deleted = change->version.kind == MVCC_DELETE,
                                .value = change->version.value,
                                .previous_version = change->before.commit_ts};
    if (look->request.watch->previous_values) event.previous_value = change->before.value;
    size_t bytes = range_event_bytes(&event);
    uint64_t events_max =
        range_limit(look->replica->worker->store->config.read_steps_max, RANGE_EVENTS_MAX);
    if (look->count == events_max || look->bytes + bytes > RANGE_REPLY_BYTES_MAX) return false;
    if (look->count == look->cap) {
        look->cap = look->cap ? look->cap * 2 : 16;
        struct range_event *grown = ARENA_NEW_ARRAY(arena, struct range_event, look->cap);
        if (look->count > 0) memcpy(grown, look->events, look->count * sizeof(*grown));
        look->events = grown;
    }
    event.key = arena_copy(arena, event.key);
    event.value = arena_copy(arena, event.value);
    event.previous_value = arena_copy(arena, event.previous_value);
    look->events[look->count++] = event;
    look->bytes += bytes;
    return true;
}

/* ---- key by key ---- */

static bool take_change(void *ctx, const struct mvcc_change *change) {
    return add_event(ctx, change);
}

/* The next part of what happened above position.after and up to `until`. */
static void scan(struct look *look, uint64_t until) {
    const struct range_worker *worker = look->replica->worker;
    const struct range_watch_position *at = &look->at;
    struct mvcc_reader reader = {.engine = worker->store->engine};
    uint64_t steps_max = range_read_steps_max(worker);
    struct mvcc_pace pace = {.steps_left = steps_max};
    struct mvcc_history history = {.start = at->until > 0 ? at->key : look->request.start,
                                   .end = look->request.end,
                                   .after = at->after,
                                   .until = until,
                                   .start_after = at->until > 0 ? at->key_after : 0};
    if (at->after < look->replica->range_state.safe_point) {
        answer_compacted(look);
        return;
    }
    look->count = 0;
    look->bytes = 0;
    enum status status = mvcc_each_change(&reader, &history, take_change, look, &pace);
    if (status != STATUS_OK)
        range_worker_fatal(worker, "scan for a watch", range_replica_id(look->replica), status);
    look->steps += steps_max - pace.steps_left;
    struct range_watch_position next = {.after = until};
    if (pace.resume.len > 0)
        next = (struct range_watch_position){.after = at->after,
                                             .until = until,
                                             .key = slice_from_buf(&pace.resume),
                                             .key_after = history.start_after};
    answer(look, &next, false);
    buf_done(&pace.resume);
}

/* ---- in order of time ---- */

/* The version that the key got then, if it did. False: the answer is full. */
static bool add_effect(struct look *look, const struct range_effect *effect) {
    const struct range_worker *worker = look->replica->worker;
    struct mvcc_reader reader = {.engine = worker->store->engine};
    struct buf value = {0}, before = {0};
    struct mvcc_change change = {.key = effect->key};
    enum status status = mvcc_get(&reader, effect->key, effect->commit_ts, &value, &change.version);
    bool changed = status == STATUS_OK && change.version.commit_ts == effect->commit_ts;
    if (changed)
        status = mvcc_get(&reader, effect->key, effect->commit_ts - 1, &before, &change.before);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        range_worker_fatal(worker, "read for a watch", range_replica_id(look->replica), status);
    look->steps += 2 * RANGE_GET_STEPS + (value.len + before.len) / MVCC_STEP_BYTES;
    bool taken = !changed || add_event(look, &change);
    buf_done(&value);
    buf_done(&before);
    return taken;
}

static void drop_events_of(struct look *look, uint64_t version) {
    while (look->count > 0 && look->events[look->count - 1].version == version)
        look->count--;
}

/* Answers with whole commands; one that is too large for that is told key by key. False: nothing of
 * what was looked at, up to pending->seen, is an event. (An absent key was deleted, for example.)
 */
static bool tell(struct look *look, const struct range_effect *effects, uint32_t count) {
    uint64_t steps_most = look->steps + range_read_steps_max(look->replica->worker);
    struct range_watch_position next = {.after = look->replica->applied.last_commit_ts};
    uint64_t last_ts = look->pending->seen; /* the last command that is in the answer */
    for (uint32_t i = 0; i < count; i++) {
        bool begins = i == 0 || effects[i].commit_ts != effects[i - 1].commit_ts;
        if (begins && i > 0) last_ts = effects[i - 1].commit_ts;
        if (begins && i > 0 && look->steps >= steps_most) {
            next.after = last_ts;
            break;
        }
        if (add_effect(look, &effects[i])) continue;
        drop_events_of(look, effects[i].commit_ts);
        if (look->count == 0) {
            look->at.after = last_ts;
            scan(look, effects[i].commit_ts);
            return true;
        }
        next.after = last_ts;
        break;
    }
    if (look->count == 0) {
        look->pending->seen = next.after;
        return false;
    }
    answer(look, &next, false);
    return true;
}

static void answer_seen(struct range_pending *pending, uint64_t closed);

/* ---- looking ---- */

/* False: it has to go on waiting. What it was told of before it came, or has looked at since, is
 * pending->seen. */
static bool look_in_order(struct look *look) {
    const struct range_replica *replica = look->replica;
    uint64_t last = range_closed_ts_of(replica, &look->request);
    struct range_effect *effects;
    uint32_t count;
    if (look->pending->seen >= last) return false;
    /* What is not closed is not told; so the effects are not asked, which are not in that order. */
    if (last < replica->applied.last_commit_ts ||
        !range_effects_since(replica, look->pending->seen, look->request.start, look->request.end,
                             EFFECTS_MAX, &replica->worker->arena, &effects, &count)) {
        look->at.after = look->pending->seen;
        scan(look, last);
        return true;
    }
    look->steps += 1 + count;
    if (count > 0 && effects[0].commit_ts <= replica->range_state.safe_point) {
        answer_compacted(look);
        return true;
    }
    if (count > 0) return tell(look, effects, count);
    look->pending->seen = last;
    return false;
}

/* False: there is nothing for it yet, up to pending->seen. That is below what is applied when the
 * effects were more than a turn has steps for. A watch may wait for minutes, so each look asks anew
 * whether its user may read. */
static bool look_at(struct look *look) {
    const struct range_replica *replica = look->replica;
    struct range_pending *pending = look->pending;
    arena_reset(&replica->worker->arena);
    enum status status =
        range_request_decode(pending->bytes, &replica->worker->arena, &look->request);
    ASSERT(status == STATUS_OK); /* it was decoded when it was admitted */
    if (!range_authorize(replica->worker, pending->client, &look->request)) {
        range_pending_free(pending);
        return true;
    }
    const struct range_watch_position *position = &look->request.watch->position;
    look->at = *position;
    uint64_t last = range_closed_ts_of(replica, &look->request);
    if (position->after == RANGE_WATCH_FROM_NOW) {
        struct range_watch_position now = {.after = last};
        answer(look, &now, false);
        return true;
    }
    if (pending->seen < position->after) pending->seen = position->after;
    pending->looked = true;
    if (position->until == 0) return look_in_order(look);
    if (position->until > last) {
        pending->seen = last;
        return false;
    }
    scan(look, position->until);
    return true;
}

/* Of the watched keys. It may reset the worker's arena. */
static uint64_t closed_ts(const struct range_pending *pending) {
    const struct range_replica *replica = pending->replica;
    struct range_worker *worker = replica->worker;
    struct range_request request;
    if (txn_locks_count(worker->store->locks) == 0) return replica->applied.last_commit_ts;
    arena_reset(&worker->arena);
    enum status status = range_request_decode(pending->bytes, &worker->arena, &request);
    ASSERT(status == STATUS_OK); /* it was decoded when it was admitted */
    return range_closed_ts_of(replica, &request);
}

static bool has_seen_all(const struct range_pending *pending) {
    return pending->seen >= closed_ts(pending);
}

/* Behind a lock it has the patience of a read: the lock's router may be dead. */
static void limit_wait_for_lock(struct range_pending *pending) {
    const struct range_replica *replica = pending->replica;
    uint64_t until_us = replica->worker->now_us + RANGE_LOCK_PATIENCE_US;
    if (pending->deadline.key <= until_us || closed_ts(pending) == replica->applied.last_commit_ts)
        return;
    range_pending_set_deadline(pending, until_us);
}

/* Who has no time to wait is answered by the first look. False: it is to be gone on with. */
static bool look_at_waiting(struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    struct look look = {.replica = pending->replica, .pending = pending};
    bool waits = pending->deadline.key > worker->now_us, answered = look_at(&look);
    bool done = answered || !waits || has_seen_all(pending);
    if (!answered && !waits) answer_seen(pending, 0);
    if (!answered && waits) limit_wait_for_lock(pending);
    worker->watches->steps += 1 + look.steps;
    return done;
}

/* False: there is no time left in this turn. */
static bool look_at_all(struct range_replica *replica) {
    if (replica->life == RANGE_INSTALLING) return true; /* looked at when the snapshot is in */
    bool all = true;
    LIST_FOR_EACH_SAFE (link, &replica->watches->waiting) {
        struct range_pending *pending = range_pending_of(link);
        if (pending->looked && has_seen_all(pending)) {
            limit_wait_for_lock(pending); /* one may have come right behind what it has seen */
            continue;
        }
        if (replica->worker->watches->steps >= range_read_steps_max(replica->worker)) return false;
        if (!look_at_waiting(pending)) all = false;
    }
    return all;
}

void range_watch_serve(struct range_worker *worker) {
    worker->watches->steps = 0;
    while (!list_empty(&worker->watches->changed)) {
        struct range_replica *replica =
            RANGE_REPLICA_OF(worker->watches->changed.next, range_replica_watches, in_changed);
        if (!look_at_all(replica)) return;
        list_remove(&replica->watches->in_changed);
    }
}

/* ---- closing ---- */

static void answer_seen(struct range_pending *pending, uint64_t closed) {
    struct look look = {.replica = pending->replica, .pending = pending};
    arena_reset(&pending->replica->worker->arena);
    enum status status =
        range_request_decode(pending->bytes, &pending->replica->worker->arena, &look.request);
    ASSERT(status == STATUS_OK);
    struct range_watch_position position = look.request.watch->position;
    if (position.until == 0 && pending->seen > position.after) position.after = pending->seen;
    if (position.until == 0 && closed > position.after) position.after = closed;
    answer(&look, &position, false);
}

/* From here on it is a read at a timestamp of now: when that is served, nothing below it is to come
 * (read_at.c). */
void range_watch_expire(struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    if (!range_replica_may_propose(pending->replica)) {
        answer_seen(pending, 0);
        return;
    }
    range_pending_end_watch(pending);
    range_pending_set_deadline(pending, worker->now_us + RANGE_WATCH_CLOSING_US_MAX);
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

/* What has happened meanwhile is told first. */
void range_watch_closed(struct range_pending *pending) {
    struct look look = {.replica = pending->replica, .pending = pending};
    if (look_at(&look)) return;
    bool seen_all = pending->seen >= range_closed_ts_of(look.replica, &look.request);
    if (seen_all && refuse_locked(&look)) return;
    answer_seen(pending, seen_all ? pending->at : 0);
}

void range_watch_refuse_all(struct range_replica *replica, enum range_reply_code code) {
    range_pending_refuse_all(&replica->watches->waiting, code);
}

/* ---- with the life and the role of the replica ---- */

void range_watch_attach(struct range_replica *replica) {
    list_init(&replica->watches->waiting);
    list_init(&replica->watches->in_changed);
}

void range_watch_detach(struct range_replica *replica) {
    range_watch_refuse_all(replica, RANGE_REPLY_NOT_LEADER);
    list_remove(&replica->watches->in_changed);
}
