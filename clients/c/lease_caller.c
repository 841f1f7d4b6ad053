#include "clients/c/lease_caller.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "rpc/grpc/client.h"
#include "rpc/kv/lock/client.h"

#include "rpc/security/login/login.h"

#define LOOK_US 20000U /* for an interruption */
#define RETRY_PAUSE_US 50000U

#define ATTEMPTS_MAX 8U /* at once */

struct attempt {
    struct library_lease_caller *caller;
    struct race *race;
    struct rpc_client *connection; /* once it is overdue; until then it has the caller's */
    uint32_t turn;                 /* of that connection */
    uint64_t began_us;
    bool ended;
    uint64_t login; /* the generation of its token */
    enum router_code code;
    bool not_written; /* for certain */
    uint32_t retry_after_us;
};

/* An attempt that is overdue goes on, while the next one asks the next router. */
struct race {
    struct attempt attempts[ATTEMPTS_MAX]; /* those that were overdue, and then the newest */
    uint32_t overdue;
    bool has_news;                /* an attempt has ended */
    const struct attempt *winner; /* has an answer or a final failure, which `caller` tells */
    bool is_over;                 /* the rest are being cancelled */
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
    attempt->ended = attempt->race->has_news = true;
    attempt->not_written = status->reason == REASON_NOT_WRITTEN;
    if (attempt->race->winner || attempt->race->is_over) return;
    attempt->code = code_of(attempt, status->code);
    attempt->retry_after_us = status->retry_after_us;
    buf_assign(&caller->text, status->text);
    caller->met_standby = status->reason == REASON_STANDBY;
    caller->was_ended = status->reason == REASON_ENDED;
    caller->is_too_old = status->code == RPC_UNIMPLEMENTED && status->reason != REASON_WRONG_PORT;
    if (caller->is_too_old) buf_printf(&caller->text, "; upgrade the cluster to use this call");
    if (status->code == RPC_OK) {
        caller->answer = kv_lease_unpack(&caller->arena, bytes, &caller->text);
        if (!caller->answer) attempt->code = ROUTER_UNAVAILABLE;
    }
    if (attempt->code != ROUTER_UNAVAILABLE) attempt->race->winner = attempt;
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

/* Until *ended, an attempt has won, it is `until_us`, or the call is interrupted. */
static void await_race(struct library_lease_caller *caller, struct race *race,
                       const struct library_lease_call *call, const bool *ended,
                       uint64_t until_us) {
    while (!*ended && !race->winner && !is_interrupted(caller, call)) {
        uint64_t at_us = rpc_loop_now_us(caller->loop);
        if (at_us >= until_us) return;
        race->has_news = false;
        (void)rpc_loop_run_until(caller->loop, &race->has_news,
                                 min_u64(LOOK_US, until_us - at_us)); /* the loop looks again */
    }
}

/* It returns without an end if the attempt is overdue at `overdue_at_us`. */
static void try_router(struct attempt *attempt, const struct library_lease_call *call,
                       uint64_t timeout_us, uint64_t overdue_at_us) {
    struct library_lease_caller *caller = attempt->caller;
    const struct rpc_call_options options = {.timeout_us = timeout_us};
    if (!caller->connection) connect_in_turn(caller);
    attempt->turn = caller->turn;
    attempt->login = rpc_login_generation(rpc_loop_login(caller->loop));
    if (call->lock)
        rpc_client_call(caller->connection, KV_LOCK_METHOD,
                        kv_lock_pack(&caller->arena, call->lock), &options, on_answer, attempt);
    else
        rpc_client_call(caller->connection, kv_lease_method(call->request.op),
                        kv_lease_pack(&caller->arena, &call->request), &options, on_answer,
                        attempt);
    await_race(caller, attempt->race, call, &attempt->ended, overdue_at_us);
    if (call->lock && caller->is_too_old && (call->resumes || caller->in_doubt)) {
        attempt->code = ROUTER_UNAVAILABLE;
        attempt->race->winner = NULL;
    }
    if (!attempt->ended) {
        attempt->connection = caller->connection;
        caller->connection = NULL;
        attempt->race->overdue++;
    }
    if (attempt != attempt->race->winner) library_lease_caller_disconnect(caller);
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

/* A lease that was granted in vain just expires, and a renewal harms nobody. */
static bool may_have_changed(const struct attempt *attempt, const struct library_lease_call *call) {
    enum lease_op op = call->request.op;
    bool changes = call->lock || op == LEASE_REVOKE || op == LEASE_HOLD_RELEASE ||
                   op == LEASE_HOLD_EXTEND || lease_op_takes_command(op);
    return changes && !attempt->not_written;
}

/* After so long, an attempt is overdue. A silent router must not take all the time, but while all
 * answers are slow, a second attempt would only add work. */
static uint64_t share_of_us(const struct library_lease_caller *caller,
                            const struct library_lease_call *call) {
    return max_u64(call->timeout_us / router_count(caller) + 1, 2 * caller->usual_us);
}

static const struct attempt *try_once(struct library_lease_caller *caller, struct race *race,
                                      const struct library_lease_call *call, uint64_t left_us) {
    struct attempt *attempt = &race->attempts[race->overdue];
    struct library_route *route = library_client_route(caller->client);
    const bool has_own_router = route && library_route_router(route);
    const uint64_t wait_us = call->lock ? call->lock->wait_ms * UINT64_C(1000) : 0;
    const uint64_t share_us = share_of_us(caller, call);
    const bool may_be_overdue = share_us + RETRY_PAUSE_US < left_us &&
                                race->overdue + 1 < min_u64(router_count(caller), ATTEMPTS_MAX);
    *attempt = (struct attempt){.caller = caller,
                                .race = race,
                                .began_us = now_us(caller->client),
                                .code = ROUTER_UNAVAILABLE};
    arena_reset(&caller->arena);
    caller->is_too_old = caller->met_standby = caller->was_ended = false;
    if (has_own_router && call->lock)
        lock_itself(attempt, call->lock);
    else if (has_own_router)
        try_itself(attempt, call->request, left_us);
    else
        try_router(attempt, call, wait_us + left_us,
                   may_be_overdue ? attempt->began_us + wait_us + share_us : UINT64_MAX);
    if (has_own_router && attempt->code != ROUTER_UNAVAILABLE) race->winner = attempt;
    return attempt;
}

/* The overdue attempts have until the deadline, unless one has won. Later calls take the winner's
 * connection. */
static void end_race(struct library_lease_caller *caller, struct race *race,
                     const struct library_lease_call *call) {
    for (uint32_t i = 0; i < race->overdue; i++)
        await_race(caller, race, call, &race->attempts[i].ended, UINT64_MAX);
    race->is_over = true;
    for (struct attempt *attempt = race->attempts; attempt < race->attempts + race->overdue;
         attempt++) {
        if (attempt == race->winner) {
            ASSERT(!caller->connection);
            caller->connection = attempt->connection;
            caller->turn = attempt->turn;
        } else {
            rpc_client_free(attempt->connection);
            caller->in_doubt |= may_have_changed(attempt, call);
        }
    }
    if (!race->winner || race->winner->code != ROUTER_OK || call->lock) return;
    uint64_t took_us = now_us(caller->client) - race->winner->began_us;
    caller->usual_us = caller->last_us > 0 ? min_u64(took_us, caller->last_us) : took_us;
    caller->last_us = took_us;
}

/* False: an overdue attempt has won meanwhile, or no time is left for another. */
static bool back_off(struct library_lease_caller *caller, struct race *race,
                     const struct library_lease_call *call, uint64_t retry_after_us,
                     uint64_t deadline_us) {
    const bool never = false;
    uint64_t at_us = now_us(caller->client);
    if (at_us + retry_after_us >= deadline_us) return false;
    await_race(caller, race, call, &never, at_us + max_u64(RETRY_PAUSE_US, retry_after_us));
    return !race->winner && now_us(caller->client) + RETRY_PAUSE_US < deadline_us;
}

enum router_code library_lease_call(struct library_lease_caller *caller,
                                    const struct library_lease_call *call) {
    struct race race = {0};
    uint64_t left_us = call->timeout_us;
    struct lease_lock_request lock = call->lock ? *call->lock : (struct lease_lock_request){0};
    struct library_lease_call own = *call;
    if (call->lock) own.lock = &lock;
    uint64_t deadline_us = now_us(caller->client) + left_us + lock.wait_ms * UINT64_C(1000);
    caller->in_doubt = false;
    buf_assign(&caller->text, SLICE_LITERAL("interrupted"));
    while (!is_interrupted(caller, call)) {
        const struct attempt *attempt = try_once(caller, &race, &own, left_us);
        const bool goes_on = attempt->connection != NULL;
        lock.wait_ms = 0;
        if (!goes_on && attempt != race.winner) caller->in_doubt |= may_have_changed(attempt, call);
        if (race.winner) break;
        if (!goes_on && !back_off(caller, &race, call, attempt->retry_after_us, deadline_us)) break;
        uint64_t at_us = now_us(caller->client);
        if (at_us >= deadline_us) break;
        left_us = deadline_us - at_us;
    }
    end_race(caller, &race, call);
    return race.winner ? race.winner->code : ROUTER_UNAVAILABLE;
}

void library_lease_caller_done(struct library_lease_caller *caller) {
    library_lease_caller_disconnect(caller);
    buf_done(&caller->text);
    arena_done(&caller->arena);
}
