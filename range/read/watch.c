/* Watches of a range: requests that wait until something happens to their keys (watch_message.h).
 * Served by the leader, from what is applied.
 *
 * A watch that waits is asleep, and costs nothing until one of its keys changes (watch_index.c).
 * Then the versions that it has not seen are found in the worker's effects, and read from the
 * engine. Nothing above the closed timestamp of its keys is told, because a lock may still become a
 * version below it. What is not in the effects any more (a slow client, a restart) is scanned for
 * in the versions themselves, key by key, up to a fixed timestamp, in as many answers as it takes.
 *
 * Commit timestamps grow along a range's log, also over changes of leadership, splits and merges.
 * So "everything up to `after`" means the same to every replica that has applied so much, and one
 * that has not makes the watch wait until it has. */
#include "range/read/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "range/locks/locks.h"
#include "range/metrics.h"
#include "range/requests/requests.h"
#include "storage/mvcc.h"

/* Effects of its own keys that one look sorts; more of them are cheaper to scan for. */
#define EFFECTS_MAX 16384u
/* Passing so many effects is a step. */
#define EFFECTS_PER_STEP 32u

/* However many watches are due, an answer may grow to this. */
#define SHARE_BYTES_MIN (64u << 10)

/* One watch that is looked at. */
struct look {
    struct range_replica *replica;
    struct range_pending *pending;
    struct range_request request;
    struct range_watch_position at; /* where it goes on */
    uint64_t closed;                /* the closed timestamp of its keys */
    struct range_event *events;
    uint32_t count, cap;
    size_t bytes;
    uint64_t steps;
};

static void make_ahead_due(struct range_replica_watches *watches) {
    struct list_node *link;
    while ((link = list_pop_front(&watches->ahead)) != NULL)
        list_push_back(&watches->due, link);
}

static void enlist(struct range_replica *replica) {
    if (!list_empty(&replica->watches->due) && list_empty(&replica->watches->in_changed))
        list_push_back(&replica->worker->watches->changed, &replica->watches->in_changed);
}

void range_watch_changed(struct range_replica *replica) {
    make_ahead_due(replica->watches);
    enlist(replica);
}

void range_watch_enqueue(struct range_pending *pending) {
    range_pending_begin_watch(pending);
    list_push_back(&pending->replica->watches->due, &pending->link);
    enlist(pending->replica);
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

/* The watches that are due together share the size of one answer. So a crowd that catches up takes
 * little memory at its routers, where some of it may wait for clients that have stopped reading. */
static bool has_its_share(const struct look *look) {
    size_t together_bytes = 0;
    if (look->bytes < SHARE_BYTES_MIN) return false;
    LIST_FOR_EACH (link, &look->replica->watches->due) {
        together_bytes += look->bytes;
        if (together_bytes >= RANGE_REPLY_BYTES_MAX) return true;
    }
    return false;
}

/* ---- key by key ---- */

static bool take_change(void *ctx, const struct mvcc_change *change) {
    return !has_its_share(ctx) && add_event(ctx, change);
}

/* A watch of all that is remembered misses nothing that it needs, unless it has heard an old value
 * of the key that it is at, and that key's deletion has been forgotten since. */
static bool is_compacted(const struct look *look) {
    struct range_worker *worker = look->replica->worker;
    const struct range_watch_position *at = &look->at;
    uint64_t safe_point = look->replica->range_state.safe_point;
    if (at->after != RANGE_WATCH_FROM_OLDEST) return at->after < safe_point;
    if (at->until == 0 || at->key_after <= at->after || at->key_after >= safe_point) return false;
    struct mvcc_reader reader = {.engine = worker->store->engine};
    struct mvcc_version version;
    enum status status = mvcc_get(&reader, at->key, safe_point, &worker->scratch, &version);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        range_worker_fatal(worker, "read for a watch", range_replica_id(look->replica), status);
    return status == STATUS_NOT_FOUND;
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
    if (is_compacted(look)) {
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

/* The effect lies above the safe point, so its version is there. False: the answer is full. */
static bool add_effect(struct look *look, const struct range_effect *effect) {
    const struct range_worker *worker = look->replica->worker;
    struct mvcc_reader reader = {.engine = worker->store->engine};
    struct buf value = {0}, before = {0};
    struct mvcc_change change = {.key = effect->key};
    enum status status = mvcc_get(&reader, effect->key, effect->commit_ts, &value, &change.version);
    if (status == STATUS_NOT_FOUND ||
        (status == STATUS_OK && change.version.commit_ts != effect->commit_ts))
        status = STATUS_CORRUPTION;
    if (status == STATUS_OK)
        status = mvcc_get(&reader, effect->key, effect->commit_ts - 1, &before, &change.before);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        range_worker_fatal(worker, "read for a watch", range_replica_id(look->replica), status);
    look->steps += 2 * RANGE_GET_STEPS + (value.len + before.len) / MVCC_STEP_BYTES;
    bool taken = add_event(look, &change);
    buf_done(&value);
    buf_done(&before);
    return taken;
}

static void drop_events_of(struct look *look, uint64_t version) {
    while (look->count > 0 && look->events[look->count - 1].version == version)
        look->count--;
}

/* Answers with whole commits; one that is too large for that is told key by key. */
static void tell(struct look *look, const struct range_effect *effects, uint32_t count) {
    uint64_t steps_most = look->steps + range_read_steps_max(look->replica->worker);
    struct range_watch_position next = {.after = look->closed};
    uint64_t last_ts = look->pending->seen; /* the last commit that is in the answer */
    for (uint32_t i = 0; i < count; i++) {
        bool begins = i > 0 && effects[i].commit_ts != effects[i - 1].commit_ts;
        if (begins) last_ts = effects[i - 1].commit_ts;
        if (begins && (look->steps >= steps_most || has_its_share(look))) {
            next.after = last_ts;
            break;
        }
        if (add_effect(look, &effects[i])) continue;
        drop_events_of(look, effects[i].commit_ts);
        if (look->count == 0) {
            look->at.after = last_ts;
            scan(look, effects[i].commit_ts);
            return;
        }
        next.after = last_ts;
        break;
    }
    answer(look, &next, false);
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
        tell(look, search.found, search.count);
    else
        scan(look, look->closed);
    return true;
}

/* It resets the worker's arena, where the request is decoded. */
static struct look begin_look(struct range_pending *pending) {
    struct look look = {.replica = pending->replica, .pending = pending};
    struct arena *arena = &pending->replica->worker->arena;
    arena_reset(arena);
    enum status status = range_request_decode(pending->bytes, arena, &look.request);
    ASSERT(status == STATUS_OK); /* it was decoded when it was admitted */
    look.at = look.request.watch->position;
    look.closed = range_closed_ts_of(look.replica, &look.request);
    return look;
}

/* False: there is nothing for it yet. A watch may wait for minutes, so each look asks anew whether
 * its user may read. */
static bool look_at(struct look *look) {
    struct range_pending *pending = look->pending;
    if (!range_authorize(look->replica->worker, pending->client, &look->request)) {
        range_pending_free(pending);
        return true;
    }
    if (look->at.after == RANGE_WATCH_FROM_NOW) {
        struct range_watch_position now = {.after = look->closed};
        answer(look, &now, false);
        return true;
    }
    pending->seen = max_u64(pending->seen, look->at.after);
    if (look->at.until == 0) return look_in_order(look);
    if (look->at.until > look->closed) return false;
    scan(look, look->at.until);
    return true;
}

/* Tells it that nothing has happened up to what it has seen, and up to `closed`. */
static void answer_seen(const struct look *look, uint64_t closed) {
    struct range_watch_position position = look->at;
    if (position.until == 0)
        position.after = max_u64(position.after, max_u64(look->pending->seen, closed));
    answer(look, &position, false);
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

/* A watch that has no time to wait is answered by its first look. */
static void look_at_due(struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    struct look look = begin_look(pending);
    if (!look_at(&look)) {
        if (pending->deadline.key <= worker->now_us && begins_in_past(&look))
            answer_seen(&look, 0);
        else
            go_on_waiting(&look);
    }
    worker->watches->steps += 1 + look.steps;
}

/* False: the turn has no steps left. */
static bool look_at_all_due(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    if (replica->life == RANGE_INSTALLING) return true; /* looked at when the snapshot is in */
    while (!list_empty(&replica->watches->due)) {
        if (worker->watches->steps >= range_read_steps_max(worker)) return false;
        look_at_due(range_pending_of(replica->watches->due.next));
    }
    return true;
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
    range_pending_refuse_text(look->pending, RANGE_REPLY_INVALID, slice_from_buf(&text));
    buf_done(&text);
}

/* What has happened meanwhile is told first. */
void range_watch_closed(struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    struct look look = begin_look(pending);
    if (!look_at(&look)) {
        if (look.at.after > pending->at && !begins_in_past(&look))
            refuse_future(&look);
        else if (!refuse_locked(&look))
            answer_seen(&look, pending->at);
    }
    worker->reads->steps += 1 + look.steps;
}

void range_watch_refuse_all(struct range_replica *replica, enum range_reply_code code) {
    struct range_replica_watches *watches = replica->watches;
    while (!list_empty(&watches->asleep))
        range_watch_wake(range_pending_of(watches->asleep.next), 0);
    make_ahead_due(watches);
    range_pending_refuse_all(&watches->due, code);
}

/* ---- with the life and the role of the replica ---- */

void range_watch_attach(struct range_replica *replica) {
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
