/* A call looks at one snapshot, decides, and then answers, writes or watches. After a write that
 * does not end it, and after an event, it looks again.
 *
 * The first in line is the nearest to its deadline. In a crowd, each waiter's time would be over
 * before it sees that the one before it has left, and nobody would take the key. So a waiter that
 * finds the key free at its deadline gets *overtime*, which ends as soon as anybody takes the key.
 *
 * Invariants:
 *  L1  The key is put only while it is absent. That alone excludes other holders.
 *  L2  A waiter has at most one entry, and none while it has the key.
 *  L3  No entry lies before the front, and the key is taken from the line only by its first entry.
 *  L4  A call that has seen its waiter in line never enters again: another call may have left.
 *  L5  A call has one request or one watch under way at most. */
#include "leases/lock/queue.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "leases/call.h"
#include "leases/lock/rows.h"
#include "router/watch.h"

#define SCRATCH_BLOCK_BYTES 16384U

typedef void reply_fn(struct lease_lock *lock, const struct router_reply *reply);

/* Lives until it is freed and its request has ended. */
struct lease_lock {
    struct lease_env env;
    const struct lease_lock_events *events;
    void *ctx;
    enum { LOCK_NEW, LOCK_RUNNING, LOCK_ANSWERED, LOCK_FREED } state; /* only ever rises */
    struct buf user, key, value;
    struct lock_waiter waiter;
    uint32_t wait_ms;
    uint64_t until_us, overtime_until_us; /* when the wait is over, and its overtime */
    /* It only ever rises. DUE: the call looks whether it gets overtime. */
    enum { WAIT_REGULAR, WAIT_DUE, WAIT_OVERTIME, WAIT_OVER } wait;
    struct lock_ticket overtime_front; /* the front when its overtime began */
    bool keeps_place;
    bool leaves; /* once it is freed */
    struct lock_view view;
    struct lock_ticket ticket; /* the last one that it has seen, or tried to enter with */
    bool was_in_line;
    bool reads_in_overtime; /* a failure of its request only ends the wait */
    bool was_outrun;        /* it has tried for the key in vain */
    reply_fn *on_reply;     /* NULL: no request is under way */
    struct router_watch *watch;
    bool is_woken;    /* the watch has seen a deletion, or the end of its overtime */
    bool is_admitted; /* the router has answered a request of it */
};

static void look(struct lease_lock *lock);
static void end_wait(struct lease_lock *lock);

static uint64_t now_us(const struct lease_lock *lock) {
    return lock->env.now_us(lock->env.ctx);
}

static bool is_in_line(const struct lease_lock *lock) {
    return lock_ticket_is_set(&lock->view.seat);
}

static uint64_t wait_end_us(const struct lease_lock *lock) {
    return lock->wait == WAIT_OVERTIME ? lock->overtime_until_us : lock->until_us;
}

/* ---- answers ---- */

static void answer(struct lease_lock *lock, struct lease_reply reply) {
    ASSERT(lock->state == LOCK_RUNNING);
    lock->state = LOCK_ANSWERED;
    reply.lease.id = lock->waiter.lease;
    lock->events->done(lock->ctx, &reply);
}

static void answer_taken(struct lease_lock *lock, uint64_t token) {
    const struct txn_outcome outcome = {.result = TXN_DONE, .commit_ts = token};
    answer(lock, (struct lease_reply){.result = LEASE_DONE, .outcome = &outcome});
}

static void answer_refused(struct lease_lock *lock) {
    const struct txn_outcome outcome = {.result = TXN_REFUSED_GUARD};
    answer(lock, (struct lease_reply){.result = LEASE_REFUSED, .outcome = &outcome});
}

static void fail(struct lease_lock *lock, enum router_code code, struct slice text) {
    answer(lock, (struct lease_reply){.code = code, .text = text});
}

static void fail_unreadable(struct lease_lock *lock) {
    fail(lock, ROUTER_UNAVAILABLE,
         SLICE_LITERAL("the wait queue of this lock has an unknown format; upgrade this program"));
}

/* ---- requests ---- */

/* With a request id, the router sees a write through an election. */
static void name_write(const struct lease_lock *lock, struct txn_command *command,
                       struct arena *arena) {
    uint64_t *id = ARENA_NEW_ARRAY(arena, uint64_t, 2);
    id[0] = lock->env.random(lock->env.ctx);
    id[1] = lock->env.random(lock->env.ctx);
    command->request_id = slice_make(id, 2 * sizeof(*id));
    command->short_lived = true;
}

static void left_unheard(void *ctx, const struct router_reply *reply) {
    /* Nobody is left to hear of a failure. The entry then ends with its lease. */
}

static void leave_unheard(const struct lease_lock *lock) {
    if (!lock_ticket_is_set(&lock->ticket)) return;
    struct arena arena = {.block_bytes = SCRATCH_BLOCK_BYTES};
    struct txn_command command = lock_write_leave(&arena, &lock->waiter, &lock->ticket);
    name_write(lock, &command, &arena);
    const struct router_request request = {
        .op = ROUTER_WRITE, .is_admitted = true, .command = &command};
    router_submit(lock->env.router, &request, now_us(lock), left_unheard, NULL);
    arena_done(&arena);
}

static void release(struct lease_lock *lock) {
    ASSERT(lock->state == LOCK_FREED && !lock->on_reply && !lock->watch);
    if (lock->leaves) leave_unheard(lock);
    buf_done(&lock->user);
    buf_done(&lock->key);
    buf_done(&lock->value);
    memory_free(lock);
}

static void replied(void *ctx, const struct router_reply *reply) {
    struct lease_lock *lock = ctx;
    reply_fn *on_reply = lock->on_reply;
    lock->on_reply = NULL;
    lock->is_admitted = true;
    if (lock->state == LOCK_FREED) {
        release(lock);
    } else if (reply->code == ROUTER_OK) {
        on_reply(lock, reply);
    } else if (lock->reads_in_overtime) {
        end_wait(lock);
    } else if (reply->code == ROUTER_INVALID && reply->reason == REASON_COMPACTED) {
        look(lock); /* It has stalled until its snapshot was gone. */
    } else {
        /* No repetition would get further, so the waiter must not hold up the others. */
        if (reply->code == ROUTER_DENIED || reply->code == ROUTER_INVALID) leave_unheard(lock);
        answer(lock, (struct lease_reply){.code = reply->code,
                                          .text = reply->text,
                                          .retry_after_us = reply->retry_after_us});
    }
}

/* The arena is that of the request. A waiting call keeps none, since its keys are long. */
static void send_take(struct lease_lock *lock, struct arena *arena, struct router_request request,
                      reply_fn *on_reply) {
    ASSERT(lock->state == LOCK_RUNNING && !lock->on_reply && !lock->watch);
    lock->on_reply = on_reply;
    lock->reads_in_overtime =
        request.op != ROUTER_WRITE && (lock->wait == WAIT_DUE || lock->wait == WAIT_OVERTIME);
    request.is_admitted = lock->is_admitted;
    request.deadline_us = lock->reads_in_overtime
                              ? lock->overtime_until_us
                              : min_u64(now_us(lock), lock->until_us) + LEASE_TIMEOUT_US;
    router_submit(lock->env.router, &request, now_us(lock), replied, lock);
    arena_done(arena);
}

static void write_take(struct lease_lock *lock, struct arena *arena, struct txn_command command,
                       struct slice user, reply_fn *on_reply) {
    name_write(lock, &command, arena);
    send_take(lock, arena,
              (struct router_request){.op = ROUTER_WRITE, .user = user, .command = &command},
              on_reply);
}

/* ---- writes ---- */

static void entered(struct lease_lock *lock, const struct router_reply *reply) {
    lock->was_in_line = reply->outcome->result == TXN_DONE;
    look(lock);
}

static void enter(struct lease_lock *lock) {
    ASSERT(!lock->was_in_line);
    struct arena arena = {.block_bytes = SCRATCH_BLOCK_BYTES};
    lock->ticket = lock_ticket_make(&lock->waiter, &lock->view);
    write_take(lock, &arena, lock_write_enter(&arena, &lock->waiter, &lock->view), SLICE_EMPTY,
               entered);
}

static void taken(struct lease_lock *lock, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE) {
        answer_taken(lock, reply->outcome->commit_ts);
        return;
    }
    lock->was_outrun = true;
    look(lock);
}

static void take(struct lease_lock *lock) {
    struct arena arena = {.block_bytes = SCRATCH_BLOCK_BYTES};
    write_take(lock, &arena, lock_write_take(&arena, &lock->waiter, &lock->view),
               slice_from_buf(&lock->user), taken);
}

/* If the seat was gone, another call of the waiter may have taken the key. */
static void left(struct lease_lock *lock, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        answer_refused(lock);
    else
        look(lock);
}

static void end_wait(struct lease_lock *lock) {
    lock->wait = WAIT_OVER;
    if (lock->keeps_place || !is_in_line(lock)) {
        answer_refused(lock);
        return;
    }
    struct arena arena = {.block_bytes = SCRATCH_BLOCK_BYTES};
    write_take(lock, &arena, lock_write_leave(&arena, &lock->waiter, &lock->view.seat), SLICE_EMPTY,
               left);
}

/* ---- watching ---- */

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct lease_lock *lock = ctx;
    lock->events->wake_at(lock->ctx, lock->is_woken ? 0 : min_u64(at_us, wait_end_us(lock)));
}

static void wake(struct lease_lock *lock) {
    lock->is_woken = true;
    on_wake_at(lock, 0);
}

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct lease_lock *lock = ctx;
    for (const struct range_event *event = events; event < events + count; event++) {
        bool ends_overtime = lock->wait == WAIT_OVERTIME && !event->deleted &&
                             slice_equal(event->key, lock->waiter.key);
        if (ends_overtime) lock->wait = WAIT_OVER;
        if (ends_overtime || event->deleted) wake(lock);
    }
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    /* The next look has a timestamp of its own. */
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct lease_lock *lock = ctx;
    if (compacted)
        wake(lock);
    else if (lock->state == LOCK_RUNNING)
        fail(lock, ROUTER_UNAVAILABLE, why);
}

static struct slice key_behind(struct arena *arena, struct slice key) {
    return slice_make(arena_copy_text(arena, key), key.len + 1);
}

/* It watches the entries from `first` to its own. If that is its own, and in overtime, it watches
 * the key too. */
static void watch(struct lease_lock *lock, const struct lock_ticket *first) {
    static const struct router_watch_events events = {
        .changed = on_changed, .progress = on_progress, .over = on_over, .wake_at = on_wake_at};
    ASSERT(is_in_line(lock) && !lock->on_reply && !lock->watch);
    struct arena arena = {.block_bytes = SCRATCH_BLOCK_BYTES};
    const struct router_interval intervals[] = {
        {lock_entry_key(&arena, &lock->waiter, first),
         key_behind(&arena, lock_entry_key(&arena, &lock->waiter, &lock->view.seat))},
        {lock->waiter.key, key_behind(&arena, lock->waiter.key)}};
    bool is_first = memcmp(first, &lock->view.seat, sizeof(*first)) == 0;
    uint32_t count = is_first || lock->wait == WAIT_OVERTIME ? 2 : 1;
    lock->is_woken = false;
    lock->watch =
        router_watch_new(lock->env.router, intervals, count, lock->view.ts, false, &events, lock);
    arena_done(&arena);
    on_wake_at(lock, 0);
}

static void stop_watching(struct lease_lock *lock) {
    router_watch_free(lock->watch);
    lock->watch = NULL;
}

/* ---- looking ---- */

/* For a waiter in line whose time is over. A front that has moved shows that the key was taken,
 * even if it is free again. */
static bool stays_in_overtime(struct lease_lock *lock) {
    const struct lock_view *view = &lock->view;
    if (lock->wait < WAIT_OVERTIME) {
        lock->wait = WAIT_OVERTIME;
        lock->overtime_front = view->front;
    }
    return lock->wait == WAIT_OVERTIME && now_us(lock) < lock->overtime_until_us &&
           view->key_version == 0 &&
           memcmp(&view->front, &lock->overtime_front, sizeof(view->front)) == 0;
}

/* `first` is as for the watch. */
static void wait_for_turn(struct lease_lock *lock, const struct lock_ticket *first) {
    bool has_time = now_us(lock) < lock->until_us;
    if (is_in_line(lock) && (has_time || stays_in_overtime(lock)))
        watch(lock, first);
    else if (!is_in_line(lock) && (has_time || lock->keeps_place))
        enter(lock);
    else
        end_wait(lock);
}

static void scan(struct lease_lock *lock, struct slice end);

static void scanned(struct lease_lock *lock, const struct router_reply *reply) {
    struct lock_ticket first = lock->view.seat;
    if (reply->row_count > 0 && !lock_entry_parse(reply->rows[0].key, &first))
        fail_unreadable(lock);
    else if (reply->row_count == 0 && reply->more)
        scan(lock, reply->resume);
    else if (reply->row_count == 0 && lock->view.key_version == 0)
        take(lock);
    else
        wait_for_turn(lock, &first);
}

/* `end` is where the last page has ended, if there was one. */
static void scan(struct lease_lock *lock, struct slice end) {
    struct arena arena = {.block_bytes = SCRATCH_BLOCK_BYTES};
    struct router_request request = lock_read_predecessor(&arena, &lock->waiter, &lock->view);
    if (end.len > 0) request.end = end;
    send_take(lock, &arena, request, scanned);
}

static void looked(struct lease_lock *lock, const struct router_reply *reply) {
    const struct lock_view *view = &lock->view;
    if (!lock_view_parse(&lock->waiter, reply, &lock->view)) {
        fail_unreadable(lock);
        return;
    }
    /* The rows of a lease that has ended are deleted in no particular order. */
    if (view->has_lease && is_in_line(lock)) {
        ASSERT(!view->has_key && memcmp(&view->front, &view->seat, sizeof(view->seat)) < 0);
        lock->ticket = view->seat;
        lock->was_in_line = true;
    }
    /* A crowd that finds the key absent tries for it only once each. */
    bool is_contended = view->key_version > 0 || (lock->was_outrun && lock->wait_ms > 0);
    if (!view->has_lease)
        answer(lock, (struct lease_reply){.result = LEASE_NOT_FOUND});
    else if (view->has_key)
        answer_taken(lock, view->key_version);
    else if (!is_in_line(lock) && lock->was_in_line)
        answer_refused(lock);
    else if (!is_in_line(lock) && is_contended)
        wait_for_turn(lock, &view->seat);
    else if (view->key_version > 0 && now_us(lock) >= lock->until_us)
        end_wait(lock);
    else
        scan(lock, SLICE_EMPTY);
}

static void look(struct lease_lock *lock) {
    struct arena arena = {.block_bytes = SCRATCH_BLOCK_BYTES};
    send_take(lock, &arena, lock_read_view(&arena, &lock->waiter), looked);
}

/* ---- the call ---- */

/* The user's key is checked by itself, before any command may name reserved ones. */
static void begin(struct lease_lock *lock) {
    struct txn_op put = lease_op_put(lock->waiter.key, lock->waiter.value);
    const struct txn_command command = {.op_count = 1, .ops = &put};
    struct buf error = {0};
    lock->state = LOCK_RUNNING;
    if (lock->waiter.lease == 0)
        fail(lock, ROUTER_INVALID, SLICE_LITERAL("a lock needs a lease; grant one first"));
    else if (lock->wait_ms > LEASE_LOCK_WAIT_MS_MAX)
        fail(lock, ROUTER_INVALID,
             SLICE_LITERAL("a call waits for a lock for at most 600,000 ms; to wait longer, keep "
                           "the place and call again"));
    else if (txn_command_check(&command, &error) != STATUS_OK)
        fail(lock, ROUTER_INVALID, slice_from_buf(&error));
    else
        look(lock);
    buf_done(&error);
}

/* A client may renew its lease only between two calls, and wait for a third of the time to live in
 * each. Overtime takes another third at most, and half of the client's remaining patience. */
static uint64_t overtime_us(const struct lease_lock_request *request) {
    uint64_t wait_us = request->wait_ms * UINT64_C(1000);
    if (wait_us == 0) return 0;
    uint64_t third_us = max_u64(wait_us, LEASE_TTL_MS_MIN * UINT64_C(1000) / 3);
    uint64_t most_us = min_u64(third_us, LEASE_LOCK_OVERTIME_US);
    if (request->timeout_us == 0) return most_us;
    return min_u64((max_u64(request->timeout_us, wait_us) - wait_us) / 2, most_us);
}

struct lease_lock *lease_lock_new(const struct lease_env *env,
                                  const struct lease_lock_request *request,
                                  const struct lease_lock_events *events, void *ctx) {
    struct lease_lock *lock = MEMORY_NEW(struct lease_lock);
    *lock = (struct lease_lock){.env = *env,
                                .events = events,
                                .ctx = ctx,
                                .user = buf_from_slice(request->user),
                                .key = buf_from_slice(request->key),
                                .value = buf_from_slice(request->value),
                                .wait_ms = request->wait_ms,
                                .keeps_place = request->keeps_place};
    struct lease_lock_request kept = *request;
    kept.key = slice_from_buf(&lock->key);
    kept.value = slice_from_buf(&lock->value);
    lock->waiter = lock_waiter_make(&kept);
    lock->until_us = now_us(lock) + request->wait_ms * UINT64_C(1000);
    lock->overtime_until_us = lock->until_us + overtime_us(request);
    return lock;
}

void lease_lock_turn(struct lease_lock *lock) {
    if (lock->state == LOCK_NEW) {
        begin(lock);
    } else if (lock->state != LOCK_RUNNING || !lock->watch) {
        return;
    } else if (lock->is_woken && lock->wait != WAIT_OVER) {
        stop_watching(lock);
        look(lock);
    } else if (lock->wait == WAIT_OVER || now_us(lock) >= lock->overtime_until_us) {
        stop_watching(lock);
        end_wait(lock);
    } else if (now_us(lock) >= wait_end_us(lock)) {
        stop_watching(lock);
        lock->wait = WAIT_DUE;
        look(lock);
    } else {
        lock->events->wake_at(lock->ctx, wait_end_us(lock)); /* unless the watch wants it sooner */
        router_watch_turn(lock->watch, now_us(lock));
    }
}

void lease_lock_free(struct lease_lock *lock, bool leaves) {
    if (!lock) return;
    lock->leaves = leaves && lock->state == LOCK_RUNNING;
    lock->state = LOCK_FREED;
    stop_watching(lock);
    if (!lock->on_reply) release(lock);
}
