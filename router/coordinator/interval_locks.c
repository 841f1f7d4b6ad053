/* The intervals that transactions have locked through this router. A SCAN with a claim reads
 * nothing, but says what becomes of the fence (router/bulk.h) around its interval:
 *
 *   ACQUIRE   raises it, and is answered when it stands
 *   RENEW     keeps it for RANGE_CLAIM_TTL_US more, and raises one that this router lacks
 *   RELEASE   lowers all fences of the claim, whatever the bounds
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
#include "txn/reserved.h"

#define ARENA_BLOCK_BYTES 512U
/* A new holder lets the writes go first that wait for earlier ones, for so long at most. */
#define YIELD_US 1000000U

/* It lives until its fence is down. */
struct interval_lock {
    struct list_node link; /* coordinator.interval_locks */
    struct router_coordinator *coordinator;
    struct router_fence fence;
    struct arena arena;
    struct slice user, request_id;
    uint64_t age;
    struct txn_guard interval;
    struct router_callback acquirer; /* zeroed: no ACQUIRE awaits its answer */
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

/* A fence changes nothing, so its outcome is never unknown. */
static void on_down(void *ctx, const struct router_reply *reply) {
    struct interval_lock *lock = ctx;
    const struct router_callback acquirer = lock->acquirer;
    list_remove(&lock->link);
    lock->coordinator->interval_lock_count--;
    arena_done(&lock->arena);
    memory_free(lock);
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
static void make_anchor(struct interval_lock *lock, const struct router_request *scan,
                        struct buf *anchor) {
    const struct range_claim_id holder = range_claim_id_of(scan->claim);
    const struct range_fence_label label = {
        .start = lock->interval.key,
        .client = range_client_name_encode(account_caller(scan->account), &lock->arena),
        .holder = slice_make(&holder, sizeof(holder))};
    range_fence_label_encode(anchor, &label);
    if (anchor->len > TXN_KEY_BYTES_MAX ||
        slice_compare(slice_from_buf(anchor), lock->interval.end) >= 0)
        buf_assign(anchor, lock->interval.key);
}

static struct interval_lock *lock_new(struct router_coordinator *coordinator,
                                      const struct router_request *scan) {
    struct interval_lock *lock = MEMORY_NEW(struct interval_lock);
    struct arena *arena = &lock->arena;
    arena_init(arena, ARENA_BLOCK_BYTES);
    lock->coordinator = coordinator;
    lock->fence = (struct router_fence){.settled = on_standing, .fell = on_down, .ctx = lock};
    lock->user = arena_copy(arena, scan->user);
    lock->request_id = arena_copy(arena, scan->claim->request_id);
    lock->age = scan->claim->age;
    lock->interval = interval_of(scan);
    lock->interval.key = arena_copy(arena, lock->interval.key);
    lock->interval.end = arena_copy(arena, lock->interval.end);
    list_init(&lock->link);
    list_push_back(&coordinator->interval_locks, &lock->link);
    coordinator->interval_lock_count++;
    return lock;
}

/* Those writes may be waiting for a transaction that holds locks already. 0: it does not yield. */
static uint64_t yields_until_us(const struct router *router, const struct router_request *scan) {
    if (scan->claim->action != RANGE_CLAIM_ACQUIRE || scan->claim->holds_others) return 0;
    const uint64_t left_us = scan->deadline_us == 0
                                 ? router->config.default_timeout_us
                                 : scan->deadline_us - min_u64(scan->deadline_us, router->now_us);
    return router->now_us + min_u64(left_us / 2, YIELD_US);
}

static void raise_fence(struct router_coordinator *coordinator, const struct router_request *scan,
                        struct router_callback acquirer) {
    struct interval_lock *lock = lock_new(coordinator, scan);
    struct buf anchor = {0};
    lock->acquirer = acquirer;
    lock->fence.yields_until_us = yields_until_us(coordinator->router, scan);
    make_anchor(lock, scan, &anchor);
    struct txn_guard guards[] = {{.kind = TXN_GUARD_UNCHANGED, .key = slice_from_buf(&anchor)},
                                 lock->interval};
    const struct txn_command command = {.guard_count = 2, .guards = guards};
    const uint64_t lapse_us = coordinator->router->now_us + RANGE_CLAIM_TTL_US;
    const struct router_request request = {
        .op = ROUTER_WRITE,
        .user = scan->user,
        .command = &command,
        .narrowed = true,
        .is_admitted = scan->claim->holds_others || !acquirer.done,
        .deadline_us = acquirer.done ? scan->deadline_us : lapse_us};
    router_coordinator_submit_fence(coordinator, &request, &lock->fence);
    buf_done(&anchor);
}

/* ---- claims ---- */

static bool is_of(const struct interval_lock *lock, const struct router_request *scan) {
    return lock->age == scan->claim->age &&
           slice_equal(lock->request_id, scan->claim->request_id) &&
           slice_equal(lock->user, scan->user);
}

/* `interval` NULL: any. */
static struct interval_lock *find(const struct router_coordinator *coordinator,
                                  const struct router_request *scan,
                                  const struct txn_guard *interval) {
    LIST_FOR_EACH (link, &coordinator->interval_locks) {
        struct interval_lock *lock = lock_at(link);
        if (is_of(lock, scan) && (!interval || (slice_equal(lock->interval.key, interval->key) &&
                                                slice_equal(lock->interval.end, interval->end))))
            return lock;
    }
    return NULL;
}

static enum router_code check_room(const struct router_coordinator *coordinator,
                                   const struct router_request *scan, struct buf *error) {
    uint32_t own_count = 0;
    LIST_FOR_EACH (link, &coordinator->interval_locks)
        own_count += is_of(lock_at(link), scan);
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

/* While the cluster's version is not known, the nodes judge it. */
static enum router_code check(const struct router *router, const struct router_request *scan,
                              struct buf *error) {
    const enum range_claim_action action = scan->claim->action;
    if (!range_claim_is_sound(scan->claim) ||
        (action != RANGE_CLAIM_ACQUIRE && action != RANGE_CLAIM_RENEW &&
         action != RANGE_CLAIM_RELEASE)) {
        buf_printf(error, "the claim of a scan must be ACQUIRE, RENEW or RELEASE");
        return ROUTER_INVALID;
    }
    if (action == RANGE_CLAIM_RELEASE) return ROUTER_OK;
    if (router->cluster_version != CLUSTER_VERSION_UNKNOWN &&
        router_check_feature(router, FEATURE_LOCKED_SCANS, error) != ROUTER_OK)
        return ROUTER_INVALID;
    return check_bounds(scan, error);
}

/* A second ACQUIRE takes the place of one that is still under way. True: it is answered later. */
static bool keep(struct router_coordinator *coordinator, const struct router_request *scan,
                 struct router_callback client, enum router_code *ret_code, struct buf *error) {
    const bool acquires = scan->claim->action == RANGE_CLAIM_ACQUIRE;
    const struct txn_guard interval = interval_of(scan);
    if (slice_compare(interval.key, interval.end) >= 0) return false; /* no guard can name it */
    struct interval_lock *lock = find(coordinator, scan, &interval);
    if (lock && !lock->acquirer.done) coordinator_fence_keep(&lock->fence, RANGE_CLAIM_TTL_US);
    if (lock && (lock->fence.standing || !acquires)) return false;
    if (lock) router_coordinator_lower_fence(&lock->fence);
    *ret_code = check_room(coordinator, scan, error);
    if (*ret_code != ROUTER_OK) return false;
    raise_fence(coordinator, scan, acquires ? client : (struct router_callback){0});
    return acquires;
}

static void release(const struct router_coordinator *coordinator,
                    const struct router_request *scan) {
    for (struct interval_lock *lock; (lock = find(coordinator, scan, NULL));)
        router_coordinator_lower_fence(&lock->fence);
}

void coordinator_submit_interval_claim(struct router_coordinator *coordinator,
                                       const struct router_request *scan,
                                       struct router_callback client) {
    struct buf error = {0};
    enum router_code code = check(coordinator->router, scan, &error);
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
