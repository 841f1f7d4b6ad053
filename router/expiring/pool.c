/* A key may end later than its ttl by a second, or by a hundredth of the ttl if that is more. Its
 * *step* is at most a quarter of that allowance. Its lease lasts up to two steps longer than the
 * key, and so serves new keys for as long. One more step is for the grant, and the last is left for
 * the deletion.
 *
 * Only keys of about the same ttl share a lease. An election or a restore gives a lease up to its
 * whole time again, which would be too much for a shorter key.
 *
 * 1. A reaper counts from the grant's commit, so no lease ends before `sent_us` plus its ttl.
 * 2. A lease is in `current` exactly while it is in `by_age`. It is freed once it is in neither,
 *    and its grant is answered. */
#include "router/expiring/pool.h"

#include "base/numbers.h"
#include "router/coordinator/coordinator.h"
#include "router/core/core.h"
#include "router/expiring/rows.h"

#define STEP_MS_MIN 250U
#define STEPS_PER_TTL 400U
#define GRANT_US UINT64_C(2000000) /* its writes then begin another, if they have time */
#define POOL_LEASES_MAX 16384U     /* beyond that, the oldest serves no more keys */

struct pooled {
    struct bytesmap_node by_class;
    struct list_node by_age;
    struct router *router;
    struct buf name; /* of its class: ttl_ms u64 ‖ user */
    int64_t id;
    uint64_t ttl_ms, step_ms;
    uint64_t sent_us, deadline_us; /* of its grant */
    bool is_granted, is_current;
    struct list_node waiting; /* struct router_lease_use */
};

struct router_expiring {
    struct bytesmap current; /* the newest lease of each class */
    struct list_node by_age;
    struct buf name; /* scratch */
};

static uint64_t step_ms_of(uint64_t key_ttl_ms) {
    uint64_t step_ms = STEP_MS_MIN;
    while (2 * step_ms * STEPS_PER_TTL <= key_ttl_ms)
        step_ms *= 2;
    return step_ms;
}

uint64_t router_pool_lease_ttl_ms(uint64_t key_ttl_ms) {
    const uint64_t step_ms = step_ms_of(key_ttl_ms);
    return min_u64((key_ttl_ms / step_ms + 2) * step_ms, TXN_TTL_MS_MAX);
}

static void free_lease(struct pooled *lease) {
    ASSERT(!lease->is_current && list_empty(&lease->waiting)); /* invariant 2 */
    buf_done(&lease->name);
    memory_free(lease);
}

static void retire(struct router_expiring *pool, struct pooled *lease) {
    (void)bytesmap_remove(&pool->current, lease->by_class.key); /* it is `lease` */
    list_remove(&lease->by_age);
    lease->is_current = false;
    if (lease->is_granted) free_lease(lease);
}

static struct pooled *oldest(const struct router_expiring *pool) {
    return CONTAINER_OF(pool->by_age.next, struct pooled, by_age);
}

/* Leaves the name of the wish's class in `pool->name`. */
static struct pooled *find(struct router_expiring *pool, const struct router_lease_wish *wish) {
    buf_clear(&pool->name);
    encode_u64(&pool->name, router_pool_lease_ttl_ms(wish->ttl_ms));
    buf_append(&pool->name, wish->user);
    struct bytesmap_node *node = bytesmap_get(&pool->current, slice_from_buf(&pool->name));
    return node ? CONTAINER_OF(node, struct pooled, by_class) : NULL;
}

/* ---- grants ---- */

/* A slow grant may have begun the lease's time late. It still serves the writes that have waited,
 * because they commit later yet. */
static void on_granted(void *ctx, const struct router_reply *reply) {
    static const struct router_reply taken = {.code = ROUTER_UNKNOWN};
    struct pooled *lease = ctx;
    struct router *router = lease->router;
    const struct router_reply *failure = reply;
    if (reply->code == ROUTER_OK) failure = reply->outcome->result == TXN_DONE ? NULL : &taken;
    const bool was_slow = router->now_us - lease->sent_us > lease->step_ms * 1000;
    if (lease->is_current && (failure || was_slow)) retire(router->expiring, lease);
    while (!list_empty(&lease->waiting)) {
        struct router_lease_use *use =
            CONTAINER_OF(lease->waiting.next, struct router_lease_use, link);
        list_remove(&use->link);
        use->granted(use, failure);
    }
    lease->is_granted = true;
    if (!lease->is_current) free_lease(lease);
}

static void send_grant(struct pooled *lease, struct slice user) {
    struct router *router = lease->router;
    struct arena arena = {0};
    uint64_t request_id[2];
    request_id[0] = prng_next(&router->prng);
    request_id[1] = prng_next(&router->prng);
    struct txn_command command =
        router_shared_grant(&arena, &(struct router_shared_lease){lease->id, lease->ttl_ms, user});
    command.request_id = slice_make(request_id, sizeof(request_id));
    command.short_lived = true;
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .command = &command,
                                           .deadline_us = lease->deadline_us,
                                           .is_admitted = true};
    router_coordinator_submit(router->coordinator, &request, on_granted, lease);
    arena_done(&arena);
}

/* It becomes the current one of the class that `pool->name` has. */
static struct pooled *add_lease(struct router *router, const struct router_lease_wish *wish) {
    struct router_expiring *pool = router->expiring;
    struct pooled *lease = MEMORY_NEW(struct pooled);
    *lease = (struct pooled){.router = router,
                             .name = buf_from_slice(slice_from_buf(&pool->name)),
                             .id = (int64_t)(prng_next(&router->prng) >> 1 | 1),
                             .ttl_ms = router_pool_lease_ttl_ms(wish->ttl_ms),
                             .step_ms = step_ms_of(wish->ttl_ms),
                             .sent_us = router->now_us,
                             .deadline_us = min_u64(wish->deadline_us, router->now_us + GRANT_US),
                             .is_current = true};
    list_init(&lease->waiting);
    list_init(&lease->by_age);
    if (pool->current.count == POOL_LEASES_MAX) retire(pool, oldest(pool));
    bytesmap_put(&pool->current, &lease->by_class, slice_from_buf(&lease->name));
    list_push_back(&pool->by_age, &lease->by_age);
    return lease;
}

/* ---- uses ---- */

static bool serves(const struct pooled *lease, const struct router_lease_wish *wish) {
    const uint64_t age_us = lease->router->now_us - lease->sent_us;
    return age_us <= (lease->ttl_ms - wish->ttl_ms) * 1000 && /* invariant 1 */
           (lease->is_granted || lease->deadline_us <= wish->deadline_us);
}

void router_pool_take(struct router *router, const struct router_lease_wish *wish,
                      struct router_lease_use *use) {
    struct pooled *lease = find(router->expiring, wish);
    const bool is_new = !lease || !serves(lease, wish);
    if (is_new && lease) retire(router->expiring, lease);
    if (is_new) lease = add_lease(router, wish);
    use->id = lease->id;
    if (lease->is_granted) {
        use->granted(use, NULL);
        return;
    }
    list_init(&use->link);
    list_push_back(&lease->waiting, &use->link);
    if (is_new) send_grant(lease, wish->user);
}

void router_pool_forget(struct router *router, const struct router_lease_wish *wish, int64_t id) {
    struct pooled *lease = find(router->expiring, wish);
    if (lease && lease->id == id) retire(router->expiring, lease);
}

/* ---- life ---- */

struct router_expiring *router_expiring_new(void) {
    struct router_expiring *pool = MEMORY_NEW(struct router_expiring);
    list_init(&pool->by_age);
    return pool;
}

void router_expiring_free(struct router_expiring *expiring) {
    while (!list_empty(&expiring->by_age)) {
        ASSERT(oldest(expiring)->is_granted); /* the router has answered all its calls */
        retire(expiring, oldest(expiring));
    }
    bytesmap_done(&expiring->current);
    buf_done(&expiring->name);
    memory_free(expiring);
}
