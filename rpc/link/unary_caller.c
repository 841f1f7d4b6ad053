#include "rpc/link/unary_caller.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "rpc/grpc/client.h"
#include "rpc/link/address_list.h"
#include "rpc/link/backoff.h"
#include "rpc/security/login/login.h"

struct server {
    struct rpc_client *connection; /* NULL: the next attempt dials */
    uint32_t awaited;              /* open attempts whose calls have not ended */
    uint64_t heard_us;             /* its last answer; 0: none */
};

struct rpc_unary_caller {
    struct rpc_loop *loop;
    struct rpc_address_list addresses;
    struct server *servers; /* one for each address */
    struct server *current; /* is asked next */
    struct list_node calls;
    uint64_t last_us, usual_us; /* the time of the last answer; the shorter of the last two */
    rpc_unary_join_fn *join;    /* or NULL */
    void *join_ctx;
};

struct call {
    struct rpc_unary_caller *caller;
    struct list_node link;
    struct rpc_unary_call given; /* without its bytes */
    struct buf request;
    bool is_long_poll;
    struct list_node attempts;    /* those that are open */
    const struct attempt *newest; /* NULL: it has failed, and the call backs off */
    struct rpc_timer timer;       /* for the next attempt, or for the end */
    struct rpc_backoff backoff;
    uint64_t share_us; /* after so long, an attempt is overdue */
    bool in_doubt;     /* an attempt that has ended may have been done */
    /* Of the attempt that ended last. */
    enum rpc_code code;
    enum reason reason;
    struct buf text;
};

struct attempt {
    struct call *call; /* NULL: that has ended */
    struct list_node link;
    struct server *server;
    uint64_t began_us;
    uint64_t login; /* the generation of its token */
};

/* ---- servers ---- */

static void list_servers(struct rpc_unary_caller *caller, const char *addresses) {
    rpc_address_list_init(&caller->addresses, addresses);
    caller->servers = memory_zalloc(caller->addresses.count * sizeof(struct server));
    caller->current = caller->servers;
}

/* Its attempts end CANCELLED before this returns. */
static void disconnect(struct server *server) {
    struct rpc_client *connection = server->connection;
    server->connection = NULL;
    rpc_client_free(connection);
}

static void drop_servers(struct rpc_unary_caller *caller) {
    for (uint32_t i = 0; i < caller->addresses.count; i++)
        disconnect(&caller->servers[i]);
    memory_free(caller->servers);
    rpc_address_list_done(&caller->addresses);
}

static void release(struct server *server, bool should_close) {
    ASSERT_CMP(server->awaited, >, 0);
    server->awaited--;
    if (should_close && server->awaited == 0) disconnect(server);
}

static void leave(struct rpc_unary_caller *caller, const struct server *server) {
    if (server != caller->current) return;
    caller->current++;
    if (caller->current == caller->servers + caller->addresses.count)
        caller->current = caller->servers;
}

static bool is_asking(const struct call *call, const struct server *server) {
    LIST_FOR_EACH (link, &call->attempts)
        if (CONTAINER_OF(link, struct attempt, link)->server == server) return true;
    return false;
}

static bool is_asking_all(const struct call *call) {
    uint32_t count = 0;
    LIST_FOR_EACH (link, &call->attempts)
        count++;
    return count == call->caller->addresses.count;
}

static struct server *acquire_server(const struct call *call) {
    struct rpc_unary_caller *caller = call->caller;
    ASSERT(!is_asking_all(call));
    while (is_asking(call, caller->current))
        leave(caller, caller->current);
    struct server *server = caller->current;
    if (!server->connection) {
        server->connection =
            rpc_client_new(caller->loop, caller->addresses.items[server - caller->servers]);
        rpc_client_expect(server->connection, "a router or a node");
    }
    server->awaited++;
    return server;
}

/* ---- the end of a call ---- */

static bool is_too_old(const struct call *call) {
    return call->code == RPC_UNIMPLEMENTED && call->reason != REASON_WRONG_PORT;
}

static struct rpc_unary_outcome outcome_of(const struct call *call) {
    return (struct rpc_unary_outcome){
        .status = {call->code, slice_from_buf(&call->text), call->reason},
        .in_doubt = call->given.writes && (call->in_doubt || !list_empty(&call->attempts))};
}

static void finish(struct call *call, struct rpc_unary_outcome outcome) {
    rpc_timer_stop(call->caller->loop, &call->timer);
    list_remove(&call->link);
    while (!list_empty(&call->attempts)) {
        struct attempt *attempt =
            CONTAINER_OF(list_pop_front(&call->attempts), struct attempt, link);
        attempt->call = NULL;
        release(attempt->server, true);
    }
    call->given.done(call->given.ctx, &outcome);
    buf_done(&call->request);
    buf_done(&call->text);
    memory_free(call);
}

/* ---- the end of an attempt ---- */

static bool is_final(const struct attempt *attempt, enum rpc_code code) {
    if (code == RPC_UNAUTHENTICATED)
        return rpc_login_rejected(rpc_loop_login(attempt->call->caller->loop), attempt->login) ==
               RPC_TOKEN_REFUSED;
    return code == RPC_OK || code == RPC_INVALID_ARGUMENT || code == RPC_UNIMPLEMENTED ||
           code == RPC_PERMISSION_DENIED;
}

/* A token is checked on arrival, but it can also expire during a long poll. */
static bool may_have_been_done(const struct call *call, const struct rpc_status *status) {
    if (status->reason == REASON_NOT_WRITTEN) return false;
    return status->code != RPC_UNAUTHENTICATED || call->is_long_poll;
}

static void note_status(struct call *call, const struct rpc_status *status) {
    call->code = status->code;
    call->reason = status->reason;
    /* The earlier failure says more than a retry that may have had hardly any time. */
    if (status->code == RPC_DEADLINE_EXCEEDED && call->text.len > 0 && !call->given.is_urgent)
        return;
    buf_assign(&call->text, status->text);
    if (is_too_old(call)) buf_printf(&call->text, "; upgrade the cluster to use this call");
}

static void note_pace(const struct attempt *attempt) {
    struct rpc_unary_caller *caller = attempt->call->caller;
    const uint64_t now_us = rpc_loop_now_us(caller->loop);
    attempt->server->heard_us = now_us;
    if (attempt->call->is_long_poll) return;
    const uint64_t took_us = now_us - attempt->began_us;
    caller->usual_us = caller->last_us > 0 ? min_u64(took_us, caller->last_us) : took_us;
    caller->last_us = took_us;
}

static void take_answer(const struct attempt *attempt, const struct rpc_unary_outcome *outcome) {
    struct call *call = attempt->call;
    if (outcome->status.code == RPC_OK) note_pace(attempt);
    if (attempt != call->newest) call->caller->current = attempt->server;
    release(attempt->server, false);
    finish(call, *outcome);
}

/* Only the timer gives up, so that no call ends in the middle of a move. */
static void take_failure(const struct attempt *attempt, const struct rpc_status *status) {
    struct call *call = attempt->call;
    struct rpc_backoff *backoff = &call->backoff;
    const uint64_t now_us = rpc_loop_now_us(call->caller->loop);
    call->in_doubt |= may_have_been_done(call, status);
    leave(call->caller, attempt->server);
    /* A new connection is dialled at once, whereas one that has failed would back off. */
    release(attempt->server, status->code == RPC_UNAVAILABLE || call->given.is_urgent);
    if (attempt == call->newest) {
        call->newest = NULL;
        rpc_backoff_pause(backoff, now_us, status->retry_after_us);
    }
    if (call->newest) return;
    const bool gives_up = call->given.is_urgent && !rpc_backoff_has_time(backoff, now_us);
    rpc_timer_start(call->caller->loop, &call->timer,
                    gives_up ? now_us : min_u64(backoff->until_us, backoff->deadline_us));
}

static void on_attempt_ended(void *ctx, const struct rpc_status *status, struct slice response) {
    struct attempt *attempt = ctx;
    struct call *call = attempt->call;
    if (call) {
        list_remove(&attempt->link);
        note_status(call, status);
        struct rpc_unary_outcome outcome = outcome_of(call);
        outcome.response = response;
        outcome.is_final = is_final(attempt, status->code);
        if (call->given.is_final)
            outcome.is_final = call->given.is_final(call->given.ctx, &outcome);
        if (outcome.is_final)
            take_answer(attempt, &outcome);
        else
            take_failure(attempt, status);
    }
    memory_free(attempt);
}

/* ---- the beginning of an attempt ---- */

static void begin_attempt(struct call *call, struct slice request, uint64_t now_us) {
    const struct rpc_unary_caller *caller = call->caller;
    const struct rpc_call_options options = {.timeout_us = call->backoff.deadline_us - now_us};
    struct attempt *attempt = MEMORY_NEW(struct attempt);
    *attempt = (struct attempt){.call = call,
                                .server = acquire_server(call),
                                .began_us = now_us,
                                .login = rpc_login_generation(rpc_loop_login(caller->loop))};
    list_push_back(&call->attempts, &attempt->link);
    call->newest = attempt;
    const struct rpc_unary_attempt offered = {.server =
                                                  (uint32_t)(attempt->server - caller->servers),
                                              .is_alone = attempt->server->awaited == 1,
                                              .method = call->given.method,
                                              .request = request,
                                              .timeout_us = options.timeout_us,
                                              .done = on_attempt_ended,
                                              .ctx = attempt};
    if (caller->join && caller->join(caller->join_ctx, &offered)) return;
    rpc_client_call(attempt->server->connection, call->given.method, request, &options,
                    on_attempt_ended, attempt);
}

/* Makes the newest attempt overdue one share after `from_us`, if that leaves a server to ask. */
static void start_share(struct call *call, uint64_t from_us) {
    if (!is_asking_all(call))
        rpc_timer_start(call->caller->loop, &call->timer, from_us + call->share_us);
}

static void on_timer(struct rpc_timer *timer) {
    struct call *call = CONTAINER_OF(timer, struct call, timer);
    const uint64_t now_us = rpc_loop_now_us(call->caller->loop);
    if (!rpc_backoff_has_time(&call->backoff, now_us)) {
        if (!list_empty(&call->attempts)) return; /* they have until the deadline */
        if (call->text.len == 0) buf_printf(&call->text, "no server has answered in time");
        finish(call, outcome_of(call));
    } else if (call->newest && call->newest->server->heard_us + call->share_us > now_us) {
        start_share(call, call->newest->server->heard_us);
    } else {
        begin_attempt(call, slice_from_buf(&call->request), now_us);
        start_share(call, now_us);
    }
}

void rpc_unary_caller_submit(struct rpc_unary_caller *caller, const struct rpc_unary_call *given) {
    const uint64_t now_us = rpc_loop_now_us(caller->loop);
    ASSERT(given->wait_us == 0 || (given->long_poll.len > 0 && given->timeout_us > 0));
    struct call *call = MEMORY_NEW(struct call);
    *call = (struct call){
        .caller = caller,
        .given = *given,
        .request = buf_from_slice(given->request),
        .is_long_poll = given->long_poll.len > 0,
        .timer.fire = on_timer,
        .backoff = {now_us + given->wait_us + given->timeout_us, given->is_urgent},
        .share_us = max_u64(given->timeout_us / caller->addresses.count + 1, 2 * caller->usual_us),
        .code = RPC_DEADLINE_EXCEEDED};
    call->given.request = call->given.long_poll = SLICE_EMPTY;
    list_init(&call->attempts);
    list_push_back(&caller->calls, &call->link);
    if (given->timeout_us == 0) {
        rpc_timer_start(caller->loop, &call->timer, now_us);
        return;
    }
    begin_attempt(call, call->is_long_poll ? given->long_poll : given->request, now_us);
    start_share(call, now_us + given->wait_us);
}

/* ---- the caller ---- */

struct rpc_unary_caller *rpc_unary_caller_new(struct rpc_loop *loop, const char *addresses) {
    struct rpc_unary_caller *caller = MEMORY_NEW(struct rpc_unary_caller);
    caller->loop = loop;
    list_init(&caller->calls);
    list_servers(caller, addresses);
    return caller;
}

void rpc_unary_caller_set_join(struct rpc_unary_caller *caller, rpc_unary_join_fn *join,
                               void *ctx) {
    caller->join = join;
    caller->join_ctx = ctx;
}

void rpc_unary_caller_move(struct rpc_unary_caller *caller, const char *addresses) {
    drop_servers(caller);
    list_servers(caller, addresses);
}

void rpc_unary_caller_cancel(struct rpc_unary_caller *caller) {
    LIST_FOR_EACH_SAFE (link, &caller->calls) {
        struct call *call = CONTAINER_OF(link, struct call, link);
        call->code = RPC_CANCELLED;
        buf_assign(&call->text, SLICE_LITERAL("interrupted"));
        finish(call, outcome_of(call));
    }
    ASSERT(list_empty(&caller->calls));
}

void rpc_unary_caller_free(struct rpc_unary_caller *caller) {
    if (!caller) return;
    rpc_unary_caller_cancel(caller);
    drop_servers(caller);
    memory_free(caller);
}
