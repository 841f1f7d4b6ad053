#include "clients/c/lease_caller.h"

#include "base/numbers.h"
#include "base/prng.h"
#include "rpc/grpc/client.h"
#include "rpc/kv/lock/client.h"

#include "rpc/security/login/login.h"

#define LOOK_US 20000U /* for an interruption */
#define RETRY_PAUSE_US 50000U

struct attempt {
    struct library_lease_caller *caller;
    bool ended;
    uint64_t login; /* the generation of its token */
    enum router_code code;
    bool not_written; /* for certain */
    uint32_t retry_after_us;
};

static bool is_interrupted(const struct library_lease_caller *caller,
                           const struct library_lease_call *call) {
    return !call->despite_interruption && library_client_interrupted(caller->client);
}

/* ---- at a router ---- */

static bool gets_new_token(const struct attempt *attempt) {
    struct rpc_login *login = rpc_loop_login(attempt->caller->loop);
    rpc_login_rejected(login, attempt->login);
    return rpc_login_overdue(login) || rpc_login_generation(login) != attempt->login;
}

static enum router_code code_of(const struct attempt *attempt, enum rpc_code code) {
    if (code == RPC_UNAUTHENTICATED && gets_new_token(attempt)) return ROUTER_UNAVAILABLE;
    if (code == RPC_OK) return ROUTER_OK;
    if (code == RPC_INVALID_ARGUMENT || code == RPC_UNIMPLEMENTED) return ROUTER_INVALID;
    if (code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED) return ROUTER_DENIED;
    return ROUTER_UNAVAILABLE;
}

static void on_answer(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct attempt *attempt = ctx;
    struct library_lease_caller *caller = attempt->caller;
    attempt->ended = true;
    attempt->code = code_of(attempt, status->code);
    attempt->not_written = status->reason == REASON_NOT_WRITTEN;
    attempt->retry_after_us = status->retry_after_us;
    buf_assign(&caller->text, status->text);
    caller->met_standby = status->reason == REASON_STANDBY;
    caller->is_too_old = status->code == RPC_UNIMPLEMENTED && status->reason != REASON_WRONG_PORT;
    if (caller->is_too_old) buf_printf(&caller->text, "; upgrade the cluster to use this call");
    if (status->code != RPC_OK) return;
    caller->answer = kv_lease_unpack(&caller->arena, bytes, &caller->text);
    if (!caller->answer) attempt->code = ROUTER_UNAVAILABLE;
}

static uint32_t router_count(const struct library_lease_caller *caller) {
    uint32_t count = 1;
    for (const char *at = caller->addresses; *at; at++)
        count += *at == ',';
    return count;
}

static void connect_in_turn(struct library_lease_caller *caller) {
    const char *at = caller->addresses;
    for (uint32_t skip = caller->turn % router_count(caller); skip > 0; skip--)
        at += strcspn(at, ",") + 1;
    caller->connection = rpc_client_new(
        caller->loop, arena_copy_text(&caller->arena, slice_make(at, strcspn(at, ","))));
    rpc_client_expect(caller->connection, "a router or a node");
}

void library_lease_caller_disconnect(struct library_lease_caller *caller) {
    if (caller->connection) rpc_client_free(caller->connection);
    caller->connection = NULL;
    caller->turn++;
}

static void try_router(struct attempt *attempt, const struct library_lease_call *call,
                       uint64_t timeout_us) {
    struct library_lease_caller *caller = attempt->caller;
    const struct rpc_call_options options = {.timeout_us = timeout_us};
    if (!caller->connection) connect_in_turn(caller);
    attempt->login = rpc_login_generation(rpc_loop_login(caller->loop));
    if (call->lock)
        rpc_client_call(caller->connection, KV_LOCK_METHOD,
                        kv_lock_pack(&caller->arena, call->lock), &options, on_answer, attempt);
    else
        rpc_client_call(caller->connection, kv_lease_method(call->request.op),
                        kv_lease_pack(&caller->arena, &call->request), &options, on_answer,
                        attempt);
    while (!attempt->ended && !is_interrupted(caller, call))
        (void)rpc_loop_run_until(caller->loop, &attempt->ended, LOOK_US); /* `ended` tells */
    if (call->lock && caller->is_too_old && (call->resumes || caller->in_doubt))
        attempt->code = ROUTER_UNAVAILABLE;
    if (!attempt->ended || attempt->code == ROUTER_UNAVAILABLE)
        library_lease_caller_disconnect(caller);
}

/* ---- with a router of its own, which only flotilla.h has; it asks for no lists ---- */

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
    answer->once =
        (struct router_once_reply){.result = arena_copy(&caller->arena, reply->once.result),
                                   .steps_differed = reply->once.steps_differed};
    caller->answer = answer;
}

static void try_itself(struct attempt *attempt, struct lease_request request, uint64_t timeout_us) {
    struct library_client *client = attempt->caller->client;
    struct library_route *route = library_client_route(client);
    const struct lease_env env = {library_route_router(route), client, now_us, draw};
    request.deadline_us = now_us(client) + timeout_us;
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
    attempt->code = router_check_feature(router, FEATURE_LOCK_LINES, &caller->text);
    caller->is_too_old = attempt->code == ROUTER_INVALID;
    if (attempt->code != ROUTER_OK) return;
    attempt->code = ROUTER_UNAVAILABLE;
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

/* ---- the call ---- */

static struct attempt try_once(struct library_lease_caller *caller,
                               const struct library_lease_call *call, uint64_t timeout_us) {
    struct attempt attempt = {.caller = caller};
    struct library_route *route = library_client_route(caller->client);
    arena_reset(&caller->arena);
    caller->is_too_old = caller->met_standby = false;
    if (route && library_route_router(route) && call->lock)
        lock_itself(&attempt, call->lock);
    else if (route && library_route_router(route))
        try_itself(&attempt, call->request, timeout_us);
    else
        try_router(&attempt, call, timeout_us);
    return attempt;
}

/* A lease that was granted in vain just expires, and a renewal harms nobody. */
static bool changes(enum lease_op op) {
    return op == LEASE_REVOKE || op == LEASE_HOLD_RELEASE || op == LEASE_HOLD_EXTEND ||
           lease_op_takes_command(op);
}

enum router_code library_lease_call(struct library_lease_caller *caller,
                                    const struct library_lease_call *call) {
    const bool never = false;
    uint64_t left_us = call->timeout_us;
    struct lease_lock_request lock = call->lock ? *call->lock : (struct lease_lock_request){0};
    struct library_lease_call own = *call;
    if (call->lock) own.lock = &lock;
    uint64_t deadline_us = now_us(caller->client) + left_us + lock.wait_ms * UINT64_C(1000);
    uint64_t share_us = left_us / router_count(caller) + 1; /* a silent router must not take all */
    caller->in_doubt = false;
    buf_assign(&caller->text, SLICE_LITERAL("interrupted"));
    while (!is_interrupted(caller, call)) {
        const struct attempt attempt =
            try_once(caller, &own, min_u64(share_us, left_us) + lock.wait_ms * UINT64_C(1000));
        lock.wait_ms = 0;
        if (attempt.code != ROUTER_UNAVAILABLE) return attempt.code;
        caller->in_doubt |= (call->lock || changes(call->request.op)) && !attempt.not_written;
        uint64_t pause_us = max_u64(RETRY_PAUSE_US, attempt.retry_after_us);
        if (now_us(caller->client) + attempt.retry_after_us >= deadline_us) break;
        (void)rpc_loop_run_until(caller->loop, &never, pause_us); /* the time passes */
        uint64_t at_us = now_us(caller->client);
        if (at_us + RETRY_PAUSE_US >= deadline_us) break;
        left_us = deadline_us - at_us;
    }
    return ROUTER_UNAVAILABLE;
}

void library_lease_caller_done(struct library_lease_caller *caller) {
    library_lease_caller_disconnect(caller);
    buf_done(&caller->text);
    arena_done(&caller->arena);
}
