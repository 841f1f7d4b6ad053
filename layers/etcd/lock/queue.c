#include "layers/etcd/lock/queue.h"

#include <inttypes.h>

#include "base/memory.h"
#include "leases/leases.h"

/* A contender reads so many keys itself. They show whether it has to wait at all. */
#define GLANCE_ROWS 4U

typedef void reply_fn(struct etcd_lock_call *call, const struct router_reply *reply);

static uint64_t now_us(const struct etcd_lock_call *call) {
    return call->caller.io->now_us(call->caller.ctx);
}

static void fail(struct etcd_lock_call *call, enum router_code code, struct slice text) {
    ASSERT(call->state == QUEUE_RUNNING);
    call->state = QUEUE_ENDED;
    call->caller.io->fail_router(call->caller.ctx, code, text);
}

void queue_end(struct etcd_lock_call *call, enum etcd_code code, const char *text) {
    ASSERT(call->state == QUEUE_RUNNING);
    call->state = QUEUE_ENDED;
    call->caller.io->end(call->caller.ctx, code, text);
}

/* ---- the end of a call ---- */

static void withdrawn(void *ctx, const struct router_reply *reply) {
    /* Nobody is left to hear of a failure. The key then ends with its lease. */
}

/* Deletes the key of a contender that has given up. Another call with the same lease, such as the
 * client's retry at another gateway, may have been told that it holds the lock. So the key is
 * deleted only while an entry before it stands, or if no other call has put it. */
static void withdraw(struct etcd_lock_call *call) {
    ASSERT_CMP(call->role, ==, QUEUE_CONTENDER);
    struct slice key = slice_from_buf(&call->own.key);
    struct txn_guard guards[] = {
        {.kind = TXN_GUARD_VERSION, .key = key, .version = call->entered_ts},
        {.kind = TXN_GUARD_COMPARE,
         .key = key,
         .target = TXN_COMPARE_COUNT,
         .relation = TXN_EQUAL,
         .number = 1}};
    if (call->found.version && call->own.meta.count > 1)
        guards[1] = (struct txn_guard){.kind = TXN_GUARD_COMPARE,
                                       .key = slice_from_buf(&call->found.key),
                                       .target = TXN_COMPARE_CREATE,
                                       .relation = TXN_EQUAL,
                                       .number = (int64_t)call->found.meta.create_ts};
    struct txn_op op = {.kind = TXN_OP_DELETE, .key = key};
    const struct txn_command command = {
        .guard_count = 2, .guards = guards, .op_count = 1, .ops = &op};
    const struct router_request request = {
        .op = ROUTER_WRITE, .is_admitted = true, .command = &command};
    router_submit_narrowed(call->caller.router, &request, call->closed_us, withdrawn, NULL);
}

static void call_free(struct etcd_lock_call *call) {
    ASSERT(call->state == QUEUE_CLOSED && !call->on_reply && !call->watch);
    if (call->entered_ts) withdraw(call);
    buf_done(&call->own.key);
    buf_done(&call->own.value);
    buf_done(&call->found.key);
    buf_done(&call->found.value);
    buf_done(&call->waiter.text);
    arena_done(&call->arena);
    memory_free(call);
}

/* ---- requests to the router ---- */

static void replied(void *ctx, const struct router_reply *reply) {
    struct etcd_lock_call *call = ctx;
    reply_fn *on_reply = call->on_reply;
    call->on_reply = NULL;
    call->is_admitted = true;
    /* A contender's only write is its entry. */
    if (call->role == QUEUE_CONTENDER && reply->code == ROUTER_OK && reply->outcome &&
        reply->outcome->result == TXN_DONE)
        call->entered_ts = reply->outcome->commit_ts;
    if (call->state == QUEUE_CLOSED)
        call_free(call);
    else if (reply->code != ROUTER_OK)
        fail(call, reply->code, etcd_failure_text(reply));
    else
        on_reply(call, reply);
}

static void submit(struct etcd_lock_call *call, struct router_request request, reply_fn *on_reply) {
    ASSERT(call->state == QUEUE_RUNNING && !call->on_reply && !call->watch);
    request.deadline_us = now_us(call) + LINE_REQUEST_US;
    request.is_admitted = call->is_admitted;
    call->on_reply = on_reply;
    call->caller.io->submit(call->caller.ctx, &request, replied, call);
}

static void submit_write(struct etcd_lock_call *call, struct txn_guard *guard, struct txn_op op,
                         reply_fn *on_reply) {
    uint64_t id[2];
    id[0] = prng_next(call->caller.prng);
    id[1] = prng_next(call->caller.prng);
    struct txn_command command = {.request_id = slice_make(id, sizeof(id)),
                                  .short_lived = true,
                                  .guard_count = guard != NULL,
                                  .guards = guard,
                                  .op_count = 1,
                                  .ops = &op};
    struct buf error = {0};
    if (txn_command_check(&command, &error) == STATUS_OK) {
        lease_attach(&command, &call->arena);
        submit(call, (struct router_request){.op = ROUTER_WRITE, .command = &command}, on_reply);
    } else {
        fail(call, ROUTER_INVALID, slice_from_buf(&error));
    }
    buf_done(&error);
}

static void written(struct etcd_lock_call *call, const struct router_reply *reply) {
    call->ts = reply->outcome->commit_ts;
    call->refused = reply->outcome->result != TXN_DONE;
    call->then(call);
}

void queue_write(struct etcd_lock_call *call, struct txn_guard *guard, struct txn_op op,
                 queue_step_fn *then) {
    call->then = then;
    submit_write(call, guard, op, written);
}

/* ---- looking at the queue, at one timestamp ---- */

static struct line_place place_of(const struct queue_entry *entry) {
    return (struct line_place){entry->meta.create_ts, slice_from_buf(&entry->key)};
}

static bool is_before(const struct range_row *row, const struct queue_entry *entry) {
    const struct line_place place = {row->meta.create_ts, row->key};
    return line_place_compare(place, place_of(entry)) < 0;
}

/* An observer looks for the first row, and a contender for the last one before its own. */
static bool is_better_find(const struct etcd_lock_call *call, const struct range_row *row) {
    const bool is_first_find = call->found.version == 0;
    if (call->role == QUEUE_OBSERVER) return is_first_find || is_before(row, &call->found);
    if (!is_before(row, &call->own)) return false;
    return is_first_find || !is_before(row, &call->found);
}

static void consider(struct etcd_lock_call *call, const struct range_row *row) {
    if (!is_better_find(call, row)) return;
    buf_assign(&call->found.key, row->key);
    buf_assign(&call->found.value, row->value);
    call->found.version = row->version;
    call->found.meta = row->meta;
}

static void scan(struct etcd_lock_call *call, struct slice start);

static void reach_head(struct etcd_lock_call *call) {
    call->entered_ts = 0;
    call->then(call);
}

static void scanned(struct etcd_lock_call *call, const struct router_reply *reply) {
    if (call->ts == RANGE_AT_NOW) call->ts = reply->as_of;
    for (uint32_t i = 0; i < reply->row_count; i++)
        consider(call, &reply->rows[i]);
    if (call->role == QUEUE_CONTENDER && (call->found.version || reply->row_count >= GLANCE_ROWS)) {
        call->waiter.caller = &call->caller;
        call->waiter.place = place_of(&call->own);
        line_join(call->lines, call->span, &call->waiter);
    } else if (reply->more) {
        scan(call, reply->resume);
    } else {
        reach_head(call);
    }
}

static void scan(struct etcd_lock_call *call, struct slice start) {
    const bool contends = call->role == QUEUE_CONTENDER;
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .read_mode = RANGE_READ_AT,
                                           .at = call->ts,
                                           .start = start,
                                           .end = call->span.end,
                                           .with_meta = true,
                                           .keys_only = contends,
                                           .row_limit = contends ? GLANCE_ROWS : LINE_PAGE_ROWS};
    submit(call, request, scanned);
}

static void lose_key(struct etcd_lock_call *call) {
    queue_end(call, ETCD_UNKNOWN, "mutex: session is expired");
}

static void own_read(struct etcd_lock_call *call, const struct router_reply *reply) {
    call->ts = reply->as_of;
    call->own.version = reply->rows[0].version;
    call->own.meta = reply->rows[0].meta;
    /* A key that was created after this call's put is another call's, which may withdraw it. */
    if (!call->own.version || call->own.meta.create_ts > call->entered_ts)
        lose_key(call);
    else if (call->waiter.verdict == LINE_FIRST)
        reach_head(call);
    else
        scan(call, call->span.start);
}

static void look(struct etcd_lock_call *call) {
    const struct slice key = slice_from_buf(&call->own.key);
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .key_count = 1,
                                       .keys = &key,
                                       .with_meta = true};
    call->found.version = 0;
    /* An observer steps from change to change, so that it misses no proclamation. */
    call->ts = call->changed_ts ? call->changed_ts : RANGE_AT_NOW;
    if (call->role == QUEUE_CONTENDER)
        submit(call, get, own_read);
    else
        scan(call, call->span.start);
}

static struct slice followed_by(struct arena *arena, struct slice head, uint8_t last) {
    uint8_t *bytes = arena_alloc(arena, head.len + 1);
    if (head.len > 0) memcpy(bytes, head.data, head.len);
    bytes[head.len] = last;
    return slice_make(bytes, head.len + 1);
}

static void take_role(struct etcd_lock_call *call, enum queue_role role, struct slice name) {
    ASSERT_CMP(call->role, ==, QUEUE_WRITER);
    call->role = role;
    call->span.start = followed_by(&call->arena, name, '/');
    call->span.end = followed_by(&call->arena, name, '/' + 1);
}

void queue_find_head(struct etcd_lock_call *call, struct slice name, queue_step_fn *then) {
    take_role(call, QUEUE_OBSERVER, name);
    call->then = then;
    look(call);
}

static void entered(struct etcd_lock_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        look(call);
    else
        queue_end(call, ETCD_NOT_FOUND, "etcdserver: requested lease not found");
}

/* A repeated put keeps the key's creation, and so its place. */
void queue_contend(struct etcd_lock_call *call, struct slice name, int64_t lease,
                   struct slice value, queue_step_fn *then) {
    if (lease == 0) {
        queue_end(call, ETCD_INVALID_ARGUMENT,
                  "a lock or a campaign needs a lease; grant one first");
        return;
    }
    take_role(call, QUEUE_CONTENDER, name);
    call->then = then;
    buf_assign(&call->own.key, call->span.start);
    buf_printf(&call->own.key, "%s%" PRIx64, lease < 0 ? "-" : "",
               lease < 0 ? -(uint64_t)lease : (uint64_t)lease);
    const struct txn_op put = {.kind = TXN_OP_PUT,
                               .tracked = true,
                               .key = slice_from_buf(&call->own.key),
                               .value = value,
                               .lease = lease};
    submit_write(call, NULL, put, entered);
}

/* ---- a contender's wait ---- */

/* The entry before its own is kept for the withdrawal. */
static void leave_line(struct etcd_lock_call *call) {
    const struct line_place *before = line_place_before(&call->waiter);
    if (before) {
        buf_assign(&call->found.key, before->key);
        call->found.version = call->found.meta.create_ts = before->create_ts;
    }
    line_leave(&call->waiter);
}

static void turn_in_line(struct etcd_lock_call *call) {
    const struct line_waiter *waiter = &call->waiter;
    ASSERT_CMP(call->role, ==, QUEUE_CONTENDER);
    if (waiter->verdict == LINE_WAITING) {
        line_turn(waiter->line);
        return;
    }
    leave_line(call);
    if (waiter->verdict == LINE_FIRST)
        look(call);
    else if (waiter->verdict == LINE_LOST)
        lose_key(call);
    else
        fail(call, waiter->code, slice_from_buf(&waiter->text));
}

/* ---- an observer's wait: the watch only says when to look again, so it needs no permission ----
 */

static void wake_at(void *ctx, uint64_t at_us) {
    struct etcd_lock_call *call = ctx;
    call->caller.io->wake_at(call->caller.ctx, call->changed_ts ? now_us(call) : at_us);
}

static void end_wait(struct etcd_lock_call *call, uint64_t ts) {
    if (!call->changed_ts || ts < call->changed_ts) call->changed_ts = ts;
    wake_at(call, 0);
}

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct etcd_lock_call *call = ctx;
    for (uint32_t i = 0; i < count; i++)
        if (!call->found.version || slice_equal(events[i].key, slice_from_buf(&call->found.key)))
            end_wait(call, events[i].version);
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    /* The next look has a timestamp of its own. */
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    const struct etcd_lock_call *call = ctx;
    if (compacted)
        end_wait(ctx, RANGE_AT_NOW);
    else if (call->state == QUEUE_RUNNING)
        fail(ctx, ROUTER_UNAVAILABLE, why);
}

static void stop_watching(struct etcd_lock_call *call) {
    if (call->watch) router_watch_free(call->watch);
    call->watch = NULL;
}

void etcd_lock_turn(struct etcd_lock_call *call) {
    if (call->state != QUEUE_RUNNING) return;
    if (call->waiter.line) {
        turn_in_line(call);
    } else if (call->watch && call->changed_ts) {
        stop_watching(call);
        look(call);
    } else if (call->watch) {
        router_watch_turn(call->watch, now_us(call));
    }
}

void queue_wait(struct etcd_lock_call *call) {
    static const struct router_watch_events events = {
        .changed = on_changed, .progress = on_progress, .over = on_over, .wake_at = wake_at};
    ASSERT(call->state == QUEUE_RUNNING && !call->on_reply && !call->watch);
    ASSERT_CMP(call->role, ==, QUEUE_OBSERVER);
    const char *problem = router_interval_problem(&call->span);
    if (problem) {
        fail(call, ROUTER_INVALID, slice_from_text(problem));
        return;
    }
    call->changed_ts = 0;
    call->watch =
        router_watch_new(call->caller.router, &call->span, 1, call->ts, false, &events, call);
    router_watch_narrow(call->watch, SLICE_EMPTY);
    wake_at(call, now_us(call));
}

struct etcd_lock_keys etcd_lock_keys(const struct etcd_lock_call *call) {
    return (struct etcd_lock_keys){call->span, slice_from_buf(&call->own.key)};
}

void etcd_lock_close(struct etcd_lock_call *call) {
    if (!call) return;
    call->state = QUEUE_CLOSED;
    call->closed_us = now_us(call);
    if (call->waiter.line) leave_line(call);
    stop_watching(call);
    if (!call->on_reply) call_free(call);
}
