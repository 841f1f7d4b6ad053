/* The intervals that transactions have locked through this router. A SCAN with a claim reads
 * nothing, but says what becomes of the lock on its interval. That lock is a claim, which keeps out
 * other locked scans (interval_claims.h), and then a fence, which keeps out writes (router/bulk.h).
 *
 *   ACQUIRE   takes both, and is answered without a row when the fence stands. Before that it may
 *             get one row, whose version is WAITING or DEADLOCK (enum range_claim_answer).
 *   RENEW     keeps both for RANGE_CLAIM_TTL_US more, and takes what this router lacks at once
 *   RELEASE   ends all locks of the transaction, whatever the bounds
 *
 * A library of release 0.7.0 takes any answer for the lock, and renews it. It so gets its fence,
 * and waits for another locked scan only for a while.
 *
 * So a holder may turn to another router, and its fences fall soon after it has gone. */
#include "base/log.h"
#include "base/numbers.h"
#include "range/protocol/claim_id.h"
#include "range/protocol/client_name.h"
#include "range/protocol/fence_label.h"
#include "router/bulk.h"
#include "router/claims/interval_set.h"
#include "router/coordinator/internal.h"
#include "router/coordinator/interval_claims.h"
#include "txn/reserved.h"

#define ARENA_BLOCK_BYTES 512U
/* A new holder lets the writes go first that wait for earlier ones, for so long at most. */
#define YIELD_US 1000000U

/* A waiter keeps its place between an answer and its next ACQUIRE, for so long at most. */
#define RETURN_US (2 * (uint64_t)RANGE_CLAIM_RENEW_US)

/* Its claim is being acquired, or else it has a fence. It lives until that is down. */
struct interval_lock {
    struct list_node link; /* coordinator.interval_locks */
    struct router_coordinator *coordinator;
    struct interval_claim claim;
    struct router_fence fence;
    struct arena arena;
    struct txn_guard interval;
    struct router_callback acquirer; /* zeroed: no ACQUIRE awaits its answer */
    uint64_t asked_us, deadline_us;  /* of that ACQUIRE */
    bool is_released;
};

static struct interval_lock *lock_at(const struct list_node *link) {
    return CONTAINER_OF(link, struct interval_lock, link);
}

static void answer(struct router_callback client, enum router_code code, struct slice text) {
    const uint32_t retry_after_us = code == ROUTER_BUSY ? ROUTER_RETRY_AFTER_US : 0;
    client.done(client.ctx, &(struct router_reply){
                                .code = code, .text = text, .retry_after_us = retry_after_us});
}

/* ---- fences ---- */

static void on_standing(void *ctx) {
    struct interval_lock *lock = ctx;
    const struct router_callback acquirer = lock->acquirer;
    lock->acquirer = (struct router_callback){0};
    if (!acquirer.done) return;
    coordinator_fence_keep(&lock->fence, RANGE_CLAIM_TTL_US);
    answer(acquirer, ROUTER_OK, SLICE_EMPTY);
}

/* Of a lock without a fence. Returns the acquirer, for the caller to answer. */
static struct router_callback lock_free(struct interval_lock *lock, bool releases) {
    const struct router_callback acquirer = lock->acquirer;
    list_remove(&lock->link);
    lock->coordinator->interval_lock_count--;
    interval_claim_end(&lock->claim, releases);
    arena_done(&lock->arena);
    memory_free(lock);
    return acquirer;
}

/* The claim of a lock that lapses is not released: its holder may have turned to another router. A
 * fence changes nothing, so its outcome is never unknown. */
static void on_down(void *ctx, const struct router_reply *reply) {
    struct interval_lock *lock = ctx;
    const bool has_failed = lock->acquirer.done && reply->code != ROUTER_OK;
    const struct router_callback acquirer = lock_free(lock, has_failed || lock->is_released);
    if (!acquirer.done) return;
    if (reply->code == ROUTER_OK)
        answer(acquirer, ROUTER_UNAVAILABLE, SLICE_LITERAL("the lock was withdrawn"));
    else if (reply->code == ROUTER_UNKNOWN)
        answer(acquirer, ROUTER_UNAVAILABLE,
               SLICE_LITERAL("a range did not answer in time (see `flotilla admin status`)"));
    else
        acquirer.done(acquirer.ctx, reply);
}

/* The bounds of a guard are users' keys. Those of a scan may be missing, or a byte longer. */
static struct txn_guard interval_of(const struct router_request *scan) {
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED, .key = scan->start, .end = scan->end};
    if (guard.key.len == 0) guard.key = SLICE_LITERAL("\0");
    if (guard.end.len == 0) guard.end = txn_reserved_prefix();
    if (guard.key.len > TXN_KEY_BYTES_MAX) guard.key.len = TXN_KEY_BYTES_MAX;
    if (guard.end.len > TXN_KEY_BYTES_MAX) guard.end.len = TXN_KEY_BYTES_MAX;
    return guard;
}

/* The anchor lies in the interval, so the label needs no further permission. An interval that has
 * no room for it is anchored at its start. */
static void make_anchor(const struct interval_lock *lock, struct buf *anchor) {
    const struct range_claim_id holder = range_claim_id_of(&lock->claim.pieces.claim);
    const struct range_fence_label label = {.start = lock->interval.key,
                                            .client = lock->claim.pieces.claim.client,
                                            .holder = slice_make(&holder, sizeof(holder))};
    range_fence_label_encode(anchor, &label);
    if (anchor->len > TXN_KEY_BYTES_MAX ||
        slice_compare(slice_from_buf(anchor), lock->interval.end) >= 0)
        buf_assign(anchor, lock->interval.key);
}

/* Those writes may be waiting for a transaction that holds locks already. 0: it does not yield. */
static uint64_t yields_until_us(const struct interval_lock *lock) {
    const uint64_t now_us = lock->coordinator->router->now_us;
    if (!lock->acquirer.done || lock->claim.holds_others) return 0;
    const uint64_t left_us = lock->deadline_us - min_u64(lock->deadline_us, now_us);
    return now_us + min_u64(left_us / 2, YIELD_US);
}

static void raise_fence(struct interval_lock *lock) {
    struct buf anchor = {0};
    lock->fence.yields_until_us = yields_until_us(lock);
    make_anchor(lock, &anchor);
    struct txn_guard guards[] = {{.kind = TXN_GUARD_UNCHANGED, .key = slice_from_buf(&anchor)},
                                 lock->interval};
    const struct txn_command command = {.guard_count = 2, .guards = guards};
    const uint64_t lapse_us = lock->coordinator->router->now_us + RANGE_CLAIM_TTL_US;
    const struct router_request request = {
        .op = ROUTER_WRITE,
        .user = lock->claim.user,
        .command = &command,
        .narrowed = true,
        .is_admitted = lock->claim.holds_others || !lock->acquirer.done,
        .deadline_us = lock->acquirer.done ? lock->deadline_us : lapse_us};
    router_coordinator_submit_fence(lock->coordinator, &request, &lock->fence);
    buf_done(&anchor);
}

/* ---- waiting for other locked scans ---- */

static bool is_of(const struct interval_lock *lock, const struct range_claim *claim,
                  struct slice user) {
    const struct range_claim *own = &lock->claim.pieces.claim;
    return own->age == claim->age && slice_equal(own->request_id, claim->request_id) &&
           slice_equal(lock->claim.user, user);
}

/* Leaders find deadlocks by knowing which holders are blocked. */
static void notify_other_locks(const struct interval_lock *lock, enum range_claim_action action) {
    if (!lock->claim.holds_others) return;
    LIST_FOR_EACH (link, &lock->coordinator->interval_locks) {
        struct interval_lock *other = lock_at(link);
        if (other->fence.call && is_of(other, &lock->claim.pieces.claim, lock->claim.user))
            interval_claim_notify(&other->claim, action);
    }
}

static void answer_with_row(struct router_callback acquirer, enum range_claim_answer said) {
    const struct range_row row = {.version = said};
    acquirer.done(acquirer.ctx, &(struct router_reply){.row_count = 1, .rows = &row});
}

/* The acquirer asks again, which shows that it lives, and begins its time anew. */
static void send_back_in_time(struct interval_lock *lock, uint64_t patience_us_max) {
    const uint64_t now_us = lock->coordinator->router->now_us;
    const struct router_callback acquirer = lock->acquirer;
    const uint64_t time_us = lock->deadline_us - min_u64(lock->deadline_us, lock->asked_us);
    if (!acquirer.done || now_us < lock->asked_us + min_u64(time_us / 2, patience_us_max)) return;
    lock->acquirer = (struct router_callback){0};
    interval_claim_set_deadline(&lock->claim, now_us + RETURN_US);
    answer_with_row(acquirer, RANGE_CLAIM_WAITING);
}

static void on_claim(struct interval_claim *claim, enum interval_claim_news news,
                     const struct router_reply *failure) {
    struct interval_lock *lock = CONTAINER_OF(claim, struct interval_lock, claim);
    if (news == INTERVAL_CLAIM_ADVANCED) {
        send_back_in_time(lock, UINT64_MAX);
    } else if (news == INTERVAL_CLAIM_WAITING) {
        notify_other_locks(lock, RANGE_CLAIM_BLOCKED);
        send_back_in_time(lock, RANGE_CLAIM_RENEW_US);
    } else if (!lock->acquirer.done) {
        (void)lock_free(lock, false); /* its next ACQUIRE hears the same from the leaders */
    } else if (news == INTERVAL_CLAIM_HELD) {
        notify_other_locks(lock, RANGE_CLAIM_UNBLOCKED);
        raise_fence(lock);
    } else if (news == INTERVAL_CLAIM_DEADLOCK) {
        answer_with_row(lock_free(lock, true), RANGE_CLAIM_DEADLOCK);
    } else {
        const struct router_callback acquirer = lock_free(lock, true);
        acquirer.done(acquirer.ctx, failure);
    }
}

/* ---- the requests of transactions ---- */

static struct interval_lock *lock_new(struct router_coordinator *coordinator,
                                      const struct router_request *scan) {
    struct interval_lock *lock = MEMORY_NEW(struct interval_lock);
    struct arena *arena = &lock->arena;
    arena_init(arena, ARENA_BLOCK_BYTES);
    lock->coordinator = coordinator;
    lock->fence = (struct router_fence){.settled = on_standing, .fell = on_down, .ctx = lock};
    lock->interval = interval_of(scan);
    lock->interval.key = arena_copy(arena, lock->interval.key);
    lock->interval.end = arena_copy(arena, lock->interval.end);
    lock->claim = (struct interval_claim){
        .router = coordinator->router,
        .arena = arena,
        .user = arena_copy(arena, scan->user),
        .start = lock->interval.key,
        .holds_others = scan->claim->holds_others,
        .tell = on_claim,
        .renewed_us = coordinator->router->now_us,
        .pieces.claim = {.priority = scan->claim->priority,
                         .age = scan->claim->age,
                         .request_id = arena_copy(arena, scan->claim->request_id),
                         .end = lock->interval.end,
                         .client = range_client_name_encode(account_caller(scan->account), arena)}};
    list_init(&lock->link);
    list_push_back(&coordinator->interval_locks, &lock->link);
    coordinator->interval_lock_count++;
    return lock;
}

static void withdraw(struct interval_lock *lock) {
    if (lock->fence.call)
        router_coordinator_lower_fence(&lock->fence);
    else
        on_down(lock, &(struct router_reply){.code = ROUTER_OK});
}

/* `interval` NULL: any. */
static struct interval_lock *find(const struct router_coordinator *coordinator,
                                  const struct router_request *scan,
                                  const struct txn_guard *interval) {
    LIST_FOR_EACH (link, &coordinator->interval_locks) {
        struct interval_lock *lock = lock_at(link);
        if (is_of(lock, scan->claim, scan->user) &&
            (!interval || (slice_equal(lock->interval.key, interval->key) &&
                           slice_equal(lock->interval.end, interval->end))))
            return lock;
    }
    return NULL;
}

static enum router_code check_room(const struct router_coordinator *coordinator,
                                   const struct router_request *scan, struct buf *error) {
    uint32_t own_count = 0;
    LIST_FOR_EACH (link, &coordinator->interval_locks)
        own_count += is_of(lock_at(link), scan->claim, scan->user);
    if (own_count >= ROUTER_LOCKED_INTERVALS_MAX) {
        buf_printf(error, "a transaction can lock at most %u intervals; lock fewer, wider ones",
                   ROUTER_LOCKED_INTERVALS_MAX);
        return ROUTER_INVALID;
    }
    if (coordinator->interval_lock_count < ROUTER_INTERVAL_LOCKS_MAX) return ROUTER_OK;
    buf_printf(error,
               "transactions have locked %u intervals through this router, which is its limit; "
               "retry after a pause, or see `flotilla admin activity`",
               ROUTER_INTERVAL_LOCKS_MAX);
    return ROUTER_BUSY;
}

static enum router_code check_bounds(const struct router_request *scan, struct buf *error) {
    if (!txn_bound_fits(scan->start, false) || !txn_bound_fits(scan->end, false))
        buf_printf(error, "a bound of the scan has more than %u bytes", TXN_BOUND_BYTES_MAX);
    else if (scan->end.len > 0 && slice_compare(scan->start, scan->end) >= 0)
        buf_printf(error, "the scan's end \"%s\" must come after its start", log_bytes(scan->end));
    return error->len > 0 ? ROUTER_INVALID : ROUTER_OK;
}

static enum router_code check(const struct router_request *scan, struct buf *error) {
    const enum range_claim_action action = scan->claim->action;
    if (!range_claim_is_sound(scan->claim) ||
        (action != RANGE_CLAIM_ACQUIRE && action != RANGE_CLAIM_RENEW &&
         action != RANGE_CLAIM_RELEASE)) {
        buf_printf(error, "the claim of a scan must be ACQUIRE, RENEW or RELEASE");
        return ROUTER_INVALID;
    }
    if (action == RANGE_CLAIM_RELEASE) return ROUTER_OK;
    return check_bounds(scan, error);
}

static void await_lock(struct interval_lock *lock, const struct router_request *scan,
                       struct router_callback client) {
    const struct router *router = lock->coordinator->router;
    lock->acquirer = client;
    lock->asked_us = router->now_us;
    lock->deadline_us = scan->deadline_us > 0 ? scan->deadline_us
                                              : router->now_us + router->config.default_timeout_us;
    if (lock->claim.question)
        interval_claim_set_deadline(&lock->claim, lock->deadline_us);
    else
        interval_claim_acquire(&lock->claim, lock->deadline_us);
}

/* A second ACQUIRE takes the place of one that is still under way. True: it is answered later. */
static bool keep(struct router_coordinator *coordinator, const struct router_request *scan,
                 struct router_callback client, enum router_code *ret_code, struct buf *error) {
    const bool acquires = scan->claim->action == RANGE_CLAIM_ACQUIRE;
    const struct txn_guard interval = interval_of(scan);
    if (slice_compare(interval.key, interval.end) >= 0) return false; /* no guard can name it */
    struct interval_lock *lock = find(coordinator, scan, &interval);
    if (lock && lock->fence.call) {
        if (!lock->acquirer.done) coordinator_fence_keep(&lock->fence, RANGE_CLAIM_TTL_US);
        interval_claim_notify(&lock->claim, RANGE_CLAIM_RENEW);
        if (lock->fence.standing || !acquires) return false;
    } else if (lock && acquires && !lock->acquirer.done) {
        await_lock(lock, scan, client);
        return true;
    } else if (lock && !acquires && lock->acquirer.done) {
        return false;
    }
    if (lock) withdraw(lock);
    *ret_code = check_room(coordinator, scan, error);
    if (*ret_code != ROUTER_OK) return false;
    if (acquires)
        await_lock(lock_new(coordinator, scan), scan, client);
    else
        raise_fence(lock_new(coordinator, scan));
    return acquires;
}

static void release(const struct router_coordinator *coordinator,
                    const struct router_request *scan) {
    for (struct interval_lock *lock; (lock = find(coordinator, scan, NULL));) {
        lock->is_released = true;
        withdraw(lock);
    }
}

void coordinator_submit_interval_claim(struct router_coordinator *coordinator,
                                       const struct router_request *scan,
                                       struct router_callback client) {
    struct buf error = {0};
    enum router_code code = check(scan, &error);
    bool is_under_way = false;
    if (code == ROUTER_OK && scan->claim->action == RANGE_CLAIM_RELEASE)
        release(coordinator, scan);
    else if (code == ROUTER_OK)
        is_under_way = keep(coordinator, scan, client, &code, &error);
    if (!is_under_way) answer(client, code, slice_from_buf(&error));
    buf_done(&error);
}

/* ---- reports ---- */

size_t coordinator_standing_interval_locks(const struct router_coordinator *coordinator) {
    size_t count = 0;
    LIST_FOR_EACH (link, &coordinator->interval_locks)
        count += lock_at(link)->fence.standing != NULL;
    return count;
}

bool router_coordinator_keeps_lock(const struct router_call *call) {
    const struct coordinator_client *client = coordinator_client_of(call);
    return client && client->fence && client->fence->fell == on_down && client->fence->standing;
}
