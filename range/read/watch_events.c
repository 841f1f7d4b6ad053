/* The events of one answer to a watch, read from the versions: by the effects that name them, or by
 * a scan of its keys. What is not cached is read by the disk pool (slow_read.c).
 *
 * A watch from below the safe point goes on if none of its keys changed between its position and
 * the safe point. The range's summary rules that out for the keys that were removed. Every other
 * key still has its newest version at or below the safe point, on every replica. If the scan meets
 * one above the position, others or its previous value may be gone, and the answer is "compacted".
 * Otherwise each event lies above the safe point, and so has its previous value. */
#include "range/read/slow_read.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/metrics.h"
#include "range/requests/requests.h"

/* However many watches are due, an answer may grow to this. */
#define SHARE_BYTES_MIN (64U << 10)

/* An answer that is being made, on any thread. */
struct telling {
    struct range_watch_task task;
    struct mvcc_reader reader;
    struct arena *arena;
    uint64_t steps_max;
    uint32_t events_max;
    size_t share_bytes;

    struct range_watch_answer answer;
    struct range_event *events; /* those of the answer */
    uint32_t cap;
    size_t bytes;
    uint64_t doubtful_ts; /* a scan that meets a change up to here answers "compacted" */
    uint64_t steps;
};

static struct mvcc_meta meta_of(const struct mvcc_version *version) {
    if (version->kind != MVCC_PUT) return (struct mvcc_meta){0};
    return mvcc_meta_resolve(version->meta, version->commit_ts);
}

/* False: the answer has no room for it. The first event always fits, although two values of the
 * greatest size pass the limit. */
static bool add_event(void *ctx, const struct mvcc_change *change) {
    struct telling *telling = ctx;
    struct range_watch_answer *answer = &telling->answer;
    struct range_event event = {.key = change->key,
                                .version = change->version.commit_ts,
                                .deleted = change->version.kind == MVCC_DELETE,
                                .value = change->version.value,
                                .previous_version = change->before.commit_ts,
                                .deadline_ms = change->version.meta.deadline_ms};
    if (telling->task.previous_values) event.previous_value = change->before.value;
    if (telling->task.with_meta) {
        event.meta = meta_of(&change->version);
        event.previous_meta = meta_of(&change->before);
    }
    size_t bytes = range_event_bytes(&event);
    if (answer->event_count == telling->events_max ||
        (answer->event_count > 0 && telling->bytes + bytes > RANGE_REPLY_BYTES_MAX))
        return false;
    if (answer->event_count == telling->cap) {
        telling->cap = telling->cap ? telling->cap * 2 : 16;
        struct range_event *grown =
            ARENA_NEW_ARRAY(telling->arena, struct range_event, telling->cap);
        if (answer->event_count > 0)
            memcpy(grown, answer->events, answer->event_count * sizeof(*grown));
        answer->events = telling->events = grown;
    }
    event.key = arena_copy(telling->arena, event.key);
    event.value = arena_copy(telling->arena, event.value);
    event.previous_value = arena_copy(telling->arena, event.previous_value);
    telling->events[answer->event_count++] = event;
    telling->bytes += bytes;
    return true;
}

/* ---- key by key ---- */

static bool has_its_share(const struct telling *telling) {
    return telling->bytes >= telling->share_bytes;
}

static bool take_change(void *ctx, const struct mvcc_change *change) {
    struct telling *telling = ctx;
    telling->answer.compacted = change->version.commit_ts <= telling->doubtful_ts;
    return !telling->answer.compacted && !has_its_share(telling) && add_event(telling, change);
}

/* COMPACTED: the key has no version up to `ts`. */
static enum status check_key_is_left(const struct telling *telling, struct slice key, uint64_t ts) {
    struct mvcc_version version;
    struct buf value = {0};
    enum status status = mvcc_get(&telling->reader, key, ts, &value, &version);
    buf_done(&value);
    return status == STATUS_NOT_FOUND ? STATUS_COMPACTED : status;
}

static bool is_of_one_key(const struct range_watch_task *task) {
    return task->end.len == task->start.len + 1 && task->end.data[task->start.len] == 0 &&
           slice_has_prefix(task->end, task->start);
}

/* COMPACTED: a key may have been deleted after `after`, and removed. A removal takes all versions
 * of a key, so one that has an older version was not removed, however coarse the summary is. */
static enum status check_removals(const struct telling *telling, uint64_t after) {
    const struct range_watch_task *task = &telling->task;
    if (after < task->floor) return STATUS_COMPACTED;
    if (after >= task->removed_ts) return STATUS_OK;
    return is_of_one_key(task) ? check_key_is_left(telling, task->start, after) : STATUS_COMPACTED;
}

/* COMPACTED: what the watch needs is forgotten. One of all that is remembered misses nothing,
 * unless it has heard an old value of the key that it is at, and that key's deletion has been
 * forgotten since. */
static enum status check_history(const struct telling *telling,
                                 const struct range_watch_position *at) {
    uint64_t safe_point = telling->task.safe_point;
    if (at->after != RANGE_WATCH_FROM_OLDEST)
        return at->after < safe_point ? check_removals(telling, at->after) : STATUS_OK;
    if (at->until == 0 || at->key_after <= at->after || at->key_after >= safe_point)
        return STATUS_OK;
    return check_key_is_left(telling, at->key, safe_point);
}

static enum status answer_compacted(struct telling *telling) {
    telling->answer =
        (struct range_watch_answer){.position.after = telling->task.safe_point, .compacted = true};
    return STATUS_OK;
}

/* The next part of what happened behind the position and up to `until`. */
static enum status scan(struct telling *telling, struct range_watch_position at, uint64_t until) {
    const struct range_watch_task *task = &telling->task;
    struct range_watch_answer *answer = &telling->answer;
    struct mvcc_pace pace = {.steps_left = telling->steps_max};
    telling->doubtful_ts = at.after == RANGE_WATCH_FROM_OLDEST ? 0 : task->safe_point;
    /* A version above `until` may have superseded one below it. */
    struct mvcc_history history = {.start = at.until > 0 ? at.key : task->start,
                                   .end = task->end,
                                   .after = at.after,
                                   .until = max_u64(until, telling->doubtful_ts),
                                   .start_after = at.until > 0 ? at.key_after : 0};
    telling->bytes = 0;
    enum status status = check_history(telling, &at);
    if (status == STATUS_COMPACTED) return answer_compacted(telling);
    if (status != STATUS_OK) return status;
    status = mvcc_each_change(&telling->reader, &history, take_change, telling, &pace);
    telling->steps += telling->steps_max - pace.steps_left;
    answer->position.after = until;
    if (pace.resume.len > 0)
        answer->position = (struct range_watch_position){
            .after = at.after,
            .until = until,
            .key = arena_copy(telling->arena, slice_from_buf(&pace.resume)),
            .key_after = history.start_after};
    buf_done(&pace.resume);
    return status == STATUS_OK && answer->compacted ? answer_compacted(telling) : status;
}

/* ---- in order of time ---- */

/* The effect lies above the safe point, so its version is there. TOO_LARGE: the answer is full. */
static enum status add_effect(struct telling *telling, const struct range_effect *effect) {
    struct buf value = {0};
    struct buf before = {0};
    struct buf whole_key = {0};
    struct mvcc_change change = {.key = txn_key_whole(effect->key, &whole_key)};
    enum status status =
        mvcc_get(&telling->reader, change.key, effect->commit_ts, &value, &change.version);
    if (status == STATUS_NOT_FOUND ||
        (status == STATUS_OK && change.version.commit_ts != effect->commit_ts))
        status = STATUS_CORRUPTION;
    if (status == STATUS_OK)
        status =
            mvcc_get(&telling->reader, change.key, effect->commit_ts - 1, &before, &change.before);
    if (status == STATUS_OK || status == STATUS_NOT_FOUND)
        status = add_event(telling, &change) ? STATUS_OK : STATUS_TOO_LARGE;
    telling->steps += (uint64_t)2 * RANGE_GET_STEPS + (value.len + before.len) / MVCC_STEP_BYTES;
    buf_done(&value);
    buf_done(&before);
    buf_done(&whole_key);
    return status;
}

static void drop_events_of(struct range_watch_answer *answer, uint64_t version) {
    while (answer->event_count > 0 && answer->events[answer->event_count - 1].version == version)
        answer->event_count--;
}

/* Answers with whole commits; one that is too large for that is told key by key. */
static enum status tell_effects(struct telling *telling) {
    const struct range_effect *effects = telling->task.effects;
    struct range_watch_answer *answer = &telling->answer;
    struct range_watch_position *told = &answer->position; /* the last commit in the answer */
    told->after = telling->task.at.after;
    for (uint32_t i = 0; i < telling->task.effect_count; i++) {
        bool begins = i > 0 && effects[i].commit_ts != effects[i - 1].commit_ts;
        if (begins) told->after = effects[i - 1].commit_ts;
        if (begins && (telling->steps >= telling->steps_max || has_its_share(telling)))
            return STATUS_OK;
        enum status status = add_effect(telling, &effects[i]);
        if (status == STATUS_OK) continue;
        if (status != STATUS_TOO_LARGE) return status;
        drop_events_of(answer, effects[i].commit_ts);
        return answer->event_count > 0 ? STATUS_OK : scan(telling, *told, effects[i].commit_ts);
    }
    told->after = telling->task.until;
    return STATUS_OK;
}

static enum status tell(struct telling *telling) {
    const struct range_watch_task *task = &telling->task;
    if (task->effect_count > 0) return tell_effects(telling);
    return scan(telling, task->at, task->until);
}

static const char *operation_of(const struct range_watch_task *task) {
    return task->effect_count > 0 ? "read for a watch" : "scan for a watch";
}

/* ---- in the disk pool ---- */

struct slow_telling {
    struct range_slow_read read;
    struct telling telling;
};

static void run(struct range_disk_read *base, uint32_t part) {
    struct slow_telling *slow = CONTAINER_OF(base, struct slow_telling, read.base);
    slow->telling.reader = slow->read.reader;
    range_slow_read_require(&slow->read, operation_of(&slow->telling.task), tell(&slow->telling));
    metric_add(&metric_range_watch_events_total, slow->telling.answer.event_count);
    atomic_store(&base->bytes, slow->read.arena.used_bytes);
}

static void free_telling(struct range_disk_read *base) {
    struct slow_telling *slow = CONTAINER_OF(base, struct slow_telling, read.base);
    range_slow_read_done(&slow->read);
    memory_free(slow);
}

static void copy_task(struct range_watch_task *task, struct arena *arena) {
    struct range_effect *effects = ARENA_NEW_ARRAY(arena, struct range_effect, task->effect_count);
    for (uint32_t i = 0; i < task->effect_count; i++) {
        effects[i] = task->effects[i];
        effects[i].key.rest = arena_copy(arena, effects[i].key.rest);
    }
    task->effects = effects;
    task->start = arena_copy(arena, task->start);
    task->end = arena_copy(arena, task->end);
    task->at.key = arena_copy(arena, task->at.key);
}

static void tell_from_disk(const struct range_pending *pending, const struct range_reply *reply,
                           const struct telling *fresh) {
    static const struct range_disk_read_type type = {run, range_slow_read_reply, free_telling};
    if (!range_slow_read_admit(pending->replica->worker, pending->client, pending->call_id)) return;
    struct slow_telling *slow = MEMORY_NEW(struct slow_telling);
    arena_init(&slow->read.arena, RANGE_SLOW_READ_BLOCK_BYTES);
    slow->read.base.type = &type;
    slow->read.base.parts = 1;
    slow->read.reply = *reply;
    slow->read.reply.watch = &slow->telling.answer;
    slow->telling = *fresh;
    slow->telling.arena = &slow->read.arena;
    copy_task(&slow->telling.task, &slow->read.arena);
    range_slow_read_submit(&slow->read, pending->replica, pending->client);
}

/* ---- on the worker ---- */

/* The watches that are due together share the size of one answer. So a crowd that catches up takes
 * little memory at its routers, where some of it may wait for clients that have stopped reading. */
static size_t share_bytes(const struct range_replica *replica) {
    size_t due = 0;
    LIST_FOR_EACH (link, &replica->watches->due)
        if (++due * SHARE_BYTES_MIN >= RANGE_REPLY_BYTES_MAX) return SHARE_BYTES_MIN;
    return due > 0 ? (RANGE_REPLY_BYTES_MAX + due - 1) / due : SIZE_MAX;
}

uint64_t range_watch_tell(struct range_pending *pending, const struct range_watch_task *task) {
    struct range_worker *worker = pending->replica->worker;
    const struct telling fresh = {
        .task = *task,
        .reader = {.engine = worker->store->cached},
        .arena = &worker->arena,
        .steps_max = range_read_steps_max(worker),
        .events_max = range_limit(worker->store->config.read_steps_max, RANGE_EVENTS_MAX),
        .share_bytes = share_bytes(pending->replica),
    };
    struct telling telling = fresh;
    struct range_reply reply = {.call_id = pending->call_id,
                                .code = RANGE_REPLY_OK,
                                .kind = RANGE_WATCH,
                                .watch = &telling.answer};
    enum status status = tell(&telling);
    if (status == STATUS_BUSY) {
        tell_from_disk(pending, &reply, &fresh);
    } else if (status == STATUS_OK) {
        range_client_reply(worker, pending->client, &reply);
        metric_add(&metric_range_watch_events_total, telling.answer.event_count);
    } else {
        range_worker_fatal(worker, operation_of(task), range_replica_id(pending->replica), status);
    }
    range_pending_free(pending);
    return telling.steps;
}
