#include "clients/c/lease_caller.h"

#include "base/assert.h"
#include "base/prng.h"
#include "rpc/kv/lock/client.h"
#include "rpc/link/backoff.h"
#include "rpc/link/unary_caller.h"

/* A lease that was granted in vain just expires, and a renewal harms nobody. */
static bool writes(const struct library_lease_call *call) {
    enum lease_op op = call->request.op;
    return call->lock || op == LEASE_REVOKE || op == LEASE_HOLD_RELEASE ||
           op == LEASE_HOLD_EXTEND || lease_op_takes_command(op);
}

static uint64_t wait_us(const struct library_lease_call *call) {
    return call->lock ? call->lock->wait_ms * UINT64_C(1000) : 0;
}

/* ---- at routers ---- */

struct waiter {
    struct library_lease_caller *caller;
    bool ended;
    enum router_code code;
};

/* Reads the answer. If that fails, another router may still give a sound one. */
static bool judge(void *ctx, const struct rpc_unary_outcome *outcome) {
    const struct waiter *waiter = ctx;
    struct library_lease_caller *caller = waiter->caller;
    if (outcome->status.code == RPC_OK) {
        arena_reset(&caller->arena);
        buf_clear(&caller->text);
        caller->answer = kv_lease_unpack(&caller->arena, outcome->response, &caller->text);
        return caller->answer != NULL;
    }
    return outcome->is_final;
}

static enum router_code code_of(const struct rpc_unary_outcome *outcome) {
    const enum rpc_code code = outcome->status.code;
    if (!outcome->is_final) return ROUTER_UNAVAILABLE;
    if (code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED) return ROUTER_DENIED;
    return code == RPC_OK ? ROUTER_OK : ROUTER_INVALID;
}

static void on_done(void *ctx, const struct rpc_unary_outcome *outcome) {
    struct waiter *waiter = ctx;
    struct library_lease_caller *caller = waiter->caller;
    waiter->ended = true;
    waiter->code = code_of(outcome);
    if (outcome->status.code != RPC_OK) buf_assign(&caller->text, outcome->status.text);
    caller->in_doubt = outcome->in_doubt;
    caller->met_standby = outcome->status.reason == REASON_STANDBY;
    caller->was_ended = outcome->status.reason == REASON_ENDED;
}

static void pack(struct arena *arena, const struct library_lease_call *call,
                 struct rpc_unary_call *unary) {
    if (!call->lock) {
        unary->method = kv_lease_method(call->request.op);
        unary->request = kv_lease_pack(arena, &call->request);
        return;
    }
    struct lease_lock_request retry = *call->lock;
    retry.wait_ms = 0;
    unary->method = KV_LOCK_METHOD;
    unary->long_poll = kv_lock_pack(arena, call->lock);
    unary->request = kv_lock_pack(arena, &retry);
}

static enum router_code call_routers(struct library_lease_caller *caller,
                                     const struct library_lease_call *call) {
    struct waiter waiter = {caller};
    struct rpc_unary_call unary = {.timeout_us = call->timeout_us,
                                   .writes = writes(call),
                                   .is_urgent = true,
                                   .wait_us = wait_us(call),
                                   .is_final = judge,
                                   .done = on_done,
                                   .ctx = &waiter};
    arena_reset(&caller->arena);
    pack(&caller->arena, call, &unary);
    if (!caller->routers) caller->routers = rpc_unary_caller_new(caller->loop, caller->addresses);
    rpc_unary_caller_submit(caller->routers, &unary);
    if (call->despite_interruption)
        rpc_loop_wait(caller->loop, &waiter.ended);
    else if (!library_client_wait(caller->client, &waiter.ended, LIBRARY_FOR_EVER_US))
        rpc_unary_caller_cancel(caller->routers);
    ASSERT(waiter.ended);
    return waiter.code;
}

/* ---- with a router of its own, which only flotilla.h has; it asks for no lists ---- */

struct attempt {
    struct library_lease_caller *caller;
    bool ended;
    enum router_code code;
    bool not_written; /* for certain */
    uint32_t retry_after_us;
};

static uint64_t now_us(void *client) {
    return library_client_now_us(client);
}

static uint64_t draw(void *client) {
    return prng_seed_from_system();
}

static void keep_outcome(struct kv_lease_answer *answer, const struct txn_outcome *outcome,
                         struct arena *arena) {
    struct txn_outcome *kept = ARENA_NEW_ARRAY(arena, struct txn_outcome, 1);
    *kept = *outcome;
    kept->detail = SLICE_EMPTY;
    kept->numbers = ARENA_NEW_ARRAY(arena, txn_amount, outcome->number_count);
    for (uint32_t i = 0; i < outcome->number_count; i++)
        kept->numbers[i] = outcome->numbers[i];
    answer->outcome = kept;
    answer->refusal = txn_result_text(outcome->result);
}

static void on_reply(void *ctx, const struct lease_reply *reply) {
    struct attempt *attempt = ctx;
    struct library_lease_caller *caller = attempt->caller;
    bool is_final =
        reply->code == ROUTER_OK || reply->code == ROUTER_INVALID || reply->code == ROUTER_DENIED;
    attempt->ended = true;
    attempt->code = is_final ? reply->code : ROUTER_UNAVAILABLE;
    if (reply->code != ROUTER_OK) {
        attempt->not_written = reply->code != ROUTER_UNKNOWN;
        attempt->retry_after_us = reply->retry_after_us;
        caller->met_standby = reply->met_standby;
        buf_assign(&caller->text, reply->text);
        return;
    }
    struct kv_lease_answer *answer = ARENA_NEW_ARRAY(&caller->arena, struct kv_lease_answer, 1);
    *answer = (struct kv_lease_answer){
        .result = reply->result,
        .lease = {reply->lease.id, reply->lease.ttl_ms, reply->lease.left_ms, ""},
        .state = reply->state,
        .steps_skipped = reply->steps_skipped,
        .refused_key = arena_copy(&caller->arena, reply->refused_key)};
    if (reply->outcome) keep_outcome(answer, reply->outcome, &caller->arena);
    if (reply->outcome && reply->outcome->result == TXN_REFUSED_MISMATCH)
        answer->refusal = arena_copy_text(&caller->arena, reply->text);
    answer->once =
        (struct router_once_reply){.result = arena_copy(&caller->arena, reply->once.result),
                                   .steps_differed = reply->once.steps_differed};
    caller->answer = answer;
}

static void try_itself(struct attempt *attempt, struct lease_request request,
                       uint64_t deadline_us) {
    struct library_client *client = attempt->caller->client;
    struct library_route *route = library_client_route(client);
    const struct lease_env env = {library_route_router(route), client, now_us, draw};
    request.deadline_us = deadline_us;
    lease_submit(&env, &request, on_reply, attempt);
    (void)library_route_drain(route); /* it sends the request */
    library_client_await(client, &attempt->ended);
    library_client_drain(client);
}

struct own_lock {
    struct attempt *attempt;
    struct lease_lock *lock;
    struct rpc_timer timer;
};

static void on_lock_reply(void *ctx, const struct lease_reply *reply) {
    const struct own_lock *own = ctx;
    on_reply(own->attempt, reply);
    own->attempt->not_written = false; /* it may have entered the line before it failed */
}

static void on_lock_wake_at(void *ctx, uint64_t at_us) {
    struct own_lock *own = ctx;
    rpc_timer_start(own->attempt->caller->loop, &own->timer, at_us);
}

static void on_lock_timer(struct rpc_timer *timer) {
    lease_lock_turn(CONTAINER_OF(timer, struct own_lock, timer)->lock);
}

static void lock_itself(struct attempt *attempt, const struct lease_lock_request *request) {
    static const struct lease_lock_events events = {on_lock_reply, on_lock_wake_at};
    struct library_lease_caller *caller = attempt->caller;
    struct router *router = library_route_router(library_client_route(caller->client));
    buf_clear(&caller->text);
    const struct lease_env env = {router, caller->client, now_us, draw};
    struct own_lock own = {.attempt = attempt, .timer.fire = on_lock_timer};
    own.lock = lease_lock_new(&env, request, &events, &own);
    on_lock_wake_at(&own, 0);
    /* Its own deadlines end it. If it is interrupted first, it leaves the line. */
    (void)library_client_wait(caller->client, &attempt->ended, LIBRARY_FOR_EVER_US);
    lease_lock_free(own.lock, true);
    rpc_timer_stop(caller->loop, &own.timer);
    library_client_drain(caller->client);
}

static enum router_code call_itself(struct library_lease_caller *caller,
                                    const struct library_lease_call *call) {
    struct library_client *client = caller->client;
    struct lease_lock_request lock = call->lock ? *call->lock : (struct lease_lock_request){0};
    struct rpc_backoff backoff = {.deadline_us = now_us(client) + wait_us(call) + call->timeout_us,
                                  .is_urgent = true};
    do {
        struct attempt attempt = {.caller = caller, .code = ROUTER_UNAVAILABLE};
        arena_reset(&caller->arena);
        caller->met_standby = false;
        if (call->lock)
            lock_itself(&attempt, &lock);
        else
            try_itself(&attempt, call->request, backoff.deadline_us);
        if (attempt.code != ROUTER_UNAVAILABLE) return attempt.code;
        caller->in_doubt |= writes(call) && !attempt.not_written;
        lock.wait_ms = 0;
        const uint64_t at_us = now_us(client);
        rpc_backoff_pause(&backoff, at_us, attempt.retry_after_us);
        if (!rpc_backoff_has_time(&backoff, at_us)) break;
        if (!library_client_pause(client, backoff.until_us - at_us)) break;
    } while (rpc_backoff_has_time(&backoff, now_us(client)));
    return ROUTER_UNAVAILABLE;
}

/* ---- the call ---- */

enum router_code library_lease_call(struct library_lease_caller *caller,
                                    const struct library_lease_call *call) {
    struct library_route *route = library_client_route(caller->client);
    caller->in_doubt = caller->met_standby = caller->was_ended = false;
    buf_assign(&caller->text, SLICE_LITERAL("interrupted"));
    if (!call->despite_interruption && library_client_interrupted(caller->client))
        return ROUTER_UNAVAILABLE;
    return route && library_route_router(route) ? call_itself(caller, call)
                                                : call_routers(caller, call);
}

void library_lease_caller_move(struct library_lease_caller *caller, const char *addresses) {
    caller->addresses = addresses;
    if (caller->routers) rpc_unary_caller_move(caller->routers, addresses);
}

void library_lease_caller_done(struct library_lease_caller *caller) {
    rpc_unary_caller_free(caller->routers);
    caller->routers = NULL;
    buf_done(&caller->text);
    arena_done(&caller->arena);
}
