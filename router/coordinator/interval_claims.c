#include "router/coordinator/interval_claims.h"

#include "base/assert.h"
#include "range/limits.h"
#include "router/core/core.h"

/* After it has given way, for the other to go ahead. */
#define STEP_BACK_US (2 * (uint64_t)RANGE_CLAIM_PATIENCE_US)

/* It only queues the request. Their number is bounded by that of the locked intervals. */
static struct router_call *start(const struct interval_claim *claim, struct router_request request,
                                 uint64_t pause_us, router_done_fn *done, void *ctx) {
    request.user = claim->user;
    return router_call_start(claim->router, &request, CALL_STEP, pause_us, done, ctx);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    (void)start(ctx, *request, 0, done, done_ctx); /* `done` tells */
}

static uint64_t now_us(void *ctx) {
    return ((const struct interval_claim *)ctx)->router->now_us;
}

static struct router_port port_of(struct interval_claim *claim) {
    return (struct router_port){.ctx = claim, .submit = submit, .now_us = now_us};
}

/* ---- pieces ---- */

/* Where the next piece begins, as far as the router knows. Empty: there is none. */
static struct slice next_piece(const struct interval_claim *claim, struct slice key) {
    const struct route *route = route_cache_find(&claim->router->cache, key);
    const struct slice next = route ? slice_from_buf(&route->descriptor.end) : SLICE_EMPTY;
    return slice_compare(next, claim->pieces.claim.end) < 0 ? next : SLICE_EMPTY;
}

/* False: there is no such piece, or it has more of them than a fence may have. */
static bool want(struct interval_claim *claim, struct slice key) {
    return key.len > 0 && router_lock_set_want(&claim->pieces, claim->arena, key);
}

/* Ranges may have split since, or another router may have acquired the pieces. */
static void assume_all_pieces(struct interval_claim *claim) {
    const struct router_port port = port_of(claim);
    for (struct slice key = claim->start; want(claim, key);)
        key = next_piece(claim, key);
    router_lock_set_take_all(&claim->pieces, &port);
}

void interval_claim_notify(struct interval_claim *claim, enum range_claim_action action) {
    ASSERT(action != RANGE_CLAIM_ACQUIRE);
    const struct router_port port = port_of(claim);
    if (!router_has(claim->router, FEATURE_INTERVAL_CLAIMS)) return;
    if (action == RANGE_CLAIM_RENEW) {
        /* A renewal that came behind the release would claim again, so none is sent early. */
        if (claim->router->now_us < claim->renewed_us + RANGE_CLAIM_RENEW_US / 2) return;
        claim->renewed_us = claim->router->now_us;
    }
    if (!claim->question) assume_all_pieces(claim);
    router_txn_notify(&port, router_lock_set_request(&claim->pieces, action));
}

/* ---- acquiring ---- */

static void on_answer(void *ctx, const struct router_reply *reply);

/* False: it was refused at once, so `tell` has come. */
static bool send_question(struct interval_claim *claim, struct router_request request,
                          uint64_t pause_us, router_done_fn *done) {
    request.deadline_us = claim->deadline_us;
    struct router_call *question = start(claim, request, pause_us, done, claim);
    if (question) claim->question = question;
    return question != NULL;
}

static bool ask(struct interval_claim *claim, uint64_t pause_us) {
    const struct router_request request =
        router_lock_set_request(&claim->pieces, RANGE_CLAIM_ACQUIRE);
    claim->pieces.claim.holds_others |= claim->holds_others;
    return send_question(claim, request, pause_us, on_answer);
}

/* False: there is nothing more to do with the answer. */
static bool take_answer(struct interval_claim *claim, const struct router_reply *reply) {
    claim->question = NULL;
    if (claim->is_ending) return false;
    if (reply->code == ROUTER_OK) return true;
    claim->tell(claim, INTERVAL_CLAIM_FAILED, reply);
    return false;
}

/* A transaction that holds nothing else has done nothing under a lock, and need not run again. */
static void give_way(struct interval_claim *claim) {
    const struct router_port port = port_of(claim);
    if (claim->holds_others) {
        claim->tell(claim, INTERVAL_CLAIM_DEADLOCK, NULL);
        return;
    }
    router_txn_notify(&port, router_lock_set_request(&claim->pieces, RANGE_CLAIM_RELEASE));
    claim->pieces.held = 0;
    claim->pieces.blocked = false;
    if (ask(claim, STEP_BACK_US)) claim->tell(claim, INTERVAL_CLAIM_WAITING, NULL);
}

/* A leader has just confirmed its range's bounds, so the next piece is looked up only now. */
static void on_answer(void *ctx, const struct router_reply *reply) {
    struct interval_claim *claim = ctx;
    struct router_lock_set *pieces = &claim->pieces;
    const struct router_port port = port_of(claim);
    const uint32_t held_before = pieces->held;
    if (!take_answer(claim, reply)) return;
    if (!router_lock_set_take(pieces, &port, reply)) {
        give_way(claim);
        return;
    }
    if (pieces->held == pieces->count &&
        !want(claim, next_piece(claim, pieces->keys[pieces->held - 1]))) {
        claim->renewed_us = claim->router->now_us;
        claim->tell(claim, INTERVAL_CLAIM_HELD, NULL);
        return;
    }
    ASSERT_CMP(pieces->held, <, pieces->count); /* they ascend, so the next one is new */
    const bool has_advanced = pieces->held > held_before;
    if (ask(claim, 0))
        claim->tell(claim, has_advanced ? INTERVAL_CLAIM_ADVANCED : INTERVAL_CLAIM_WAITING, NULL);
}

static void begin(struct interval_claim *claim) {
    if (router_has(claim->router, FEATURE_INTERVAL_CLAIMS) && want(claim, claim->start))
        (void)ask(claim, 0); /* `tell` says how it goes on */
    else
        claim->tell(claim, INTERVAL_CLAIM_HELD, NULL);
}

static void on_version(void *ctx, const struct router_reply *reply) {
    if (take_answer(ctx, reply)) begin(ctx);
}

/* A new router, as in a program that has just started, hears the cluster's version with its first
 * map. So it sends a request that every version knows, and that changes nothing. */
static void learn_version(struct interval_claim *claim) {
    const struct range_claim none = {.action = RANGE_CLAIM_UNBLOCKED,
                                     .request_id = claim->pieces.claim.request_id};
    const struct router_request request = {
        .op = ROUTER_GET, .claim = &none, .key_count = 1, .keys = &claim->start};
    (void)send_question(claim, request, 0, on_version); /* `tell` says how it goes on */
}

void interval_claim_acquire(struct interval_claim *claim, uint64_t deadline_us) {
    ASSERT(!claim->question && claim->pieces.count == 0);
    claim->deadline_us = deadline_us;
    if (router_cluster_version(claim->router) == CLUSTER_VERSION_UNKNOWN)
        learn_version(claim);
    else
        begin(claim);
}

void interval_claim_set_deadline(struct interval_claim *claim, uint64_t deadline_us) {
    claim->deadline_us = deadline_us;
    router_timer_set(claim->router, &claim->question->deadline, deadline_us);
}

void interval_claim_end(struct interval_claim *claim, bool releases) {
    claim->is_ending = true;
    if (releases) interval_claim_notify(claim, RANGE_CLAIM_RELEASE);
    if (claim->question) router_call_expire(claim->question, NULL);
    ASSERT(!claim->question);
    router_lock_set_clear(&claim->pieces);
}
