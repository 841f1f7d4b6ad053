#include "rpc/kv/ledger/client.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "rpc/grpc/message.h"
#include "rpc/kv/ledger/client_messages.h"
#include "rpc/limits.h"
#include "rpc/security/login/login.h"

#define PAUSE_US_MIN 20000U
#define PAUSE_US_MAX 500000U

struct server {
    char *address;
    struct rpc_client *connection; /* NULL: it has not been asked yet */
    uint32_t open;                 /* attempts */
    uint64_t heard_us;             /* its last answer */
    bool has_failed;               /* its last attempt has */
};

struct ledger_client {
    struct rpc_loop *loop;
    struct server *servers;
    uint32_t server_count, current;
    struct list_node calls; /* those that have not been answered */
    struct prng prng;
    struct arena request_arena, reply_arena;
    struct ledger_reply reply;
};

/* It lives until it has been answered and all its attempts have ended. */
struct call {
    struct ledger_client *client;
    struct list_node link;
    struct rpc_timer timer; /* for the next attempt, or for the end */
    const struct ledger_method *method;
    struct buf packed;
    uint32_t transfer_count;
    ledger_done_fn *done; /* NULL: it has been answered */
    void *ctx;
    uint64_t deadline_us, share_us, pause_us;
    const struct server *server; /* of the newest attempt, unless it is paused */
    uint32_t open;               /* attempts */
    bool changes;                /* see ledger_request_changes */
    bool is_unfit;               /* it cannot be sent, and `text` says why */
    bool in_doubt;               /* an attempt that has ended may have changed something */
    bool is_paused;              /* the timer ends a pause, not the share of an attempt */
    /* Of the last failure. */
    struct buf text;
    enum reason reason;
};

struct attempt {
    struct call *call;
    struct server *server;
    uint64_t login; /* the generation of its token */
};

bool ledger_request_changes(const struct ledger_request *request) {
    const enum ledger_op op = request->op;
    return op == LEDGER_OPEN_ACCOUNT || op == LEDGER_UPDATE_ACCOUNT || op == LEDGER_MAKE_TRANSFER ||
           op == LEDGER_VOID_TRANSFER || op == LEDGER_ARCHIVE ||
           (op == LEDGER_IMPORT && !request->dry_run);
}

/* ---- servers ---- */

static void list_servers(struct ledger_client *client, const char *addresses) {
    client->current = 0;
    client->server_count = 1;
    for (const char *at = addresses; *at; at++)
        client->server_count += *at == ',';
    client->servers = memory_zalloc(client->server_count * sizeof(struct server));
    for (uint32_t i = 0; i < client->server_count; i++) {
        const size_t len = strcspn(addresses, ",");
        client->servers[i].address =
            memory_copy_text(arena_copy_text(&client->request_arena, slice_make(addresses, len)));
        addresses += len + 1;
    }
}

/* Their attempts end CANCELLED. */
static void drop_servers(struct ledger_client *client) {
    for (uint32_t i = 0; i < client->server_count; i++) {
        rpc_client_free(client->servers[i].connection);
        memory_free(client->servers[i].address);
    }
    memory_free(client->servers);
}

static void leave(struct ledger_client *client, const struct server *server) {
    if (server == &client->servers[client->current])
        client->current = (client->current + 1) % client->server_count;
}

/* A new connection is dialled at once, whereas one that has failed would back off. */
static struct server *connect_to_current(struct ledger_client *client) {
    struct server *server = &client->servers[client->current];
    if (!server->connection || (server->has_failed && server->open == 0)) {
        rpc_client_free(server->connection);
        server->connection = rpc_client_new(client->loop, server->address);
        rpc_client_expect(server->connection, "a router or a node");
        server->has_failed = false;
    }
    return server;
}

/* ---- the end of a call ---- */

static void free_if_over(struct call *call) {
    if (call->done || call->open > 0) return;
    buf_done(&call->packed);
    buf_done(&call->text);
    memory_free(call);
}

/* With the client's `reply`. */
static void answer(struct call *call) {
    struct ledger_client *client = call->client;
    ledger_done_fn *done = call->done;
    void *ctx = call->ctx;
    call->done = NULL;
    rpc_timer_stop(client->loop, &call->timer);
    list_remove(&call->link);
    free_if_over(call);
    done(ctx, &client->reply);
}

static bool is_in_doubt(const struct call *call) {
    return call->in_doubt || (call->changes && call->open > 0);
}

static void give_up(struct call *call, enum ledger_result result) {
    struct ledger_client *client = call->client;
    const bool in_doubt = is_in_doubt(call);
    arena_reset(&client->reply_arena);
    client->reply =
        (struct ledger_reply){.result = in_doubt ? LEDGER_FAILED : result,
                              .text = arena_copy(&client->reply_arena, slice_from_buf(&call->text)),
                              .failure = {.code = in_doubt ? ROUTER_UNKNOWN : ROUTER_UNAVAILABLE,
                                          .reason = call->reason}};
    answer(call);
}

/* A denial or damage speaks only for its own attempt, and another one may have been done. */
static void doubt_outcomes(struct ledger_client *client, uint32_t count) {
    struct ledger_reply *outcomes =
        ARENA_NEW_ARRAY(&client->reply_arena, struct ledger_reply, count + 1);
    for (uint32_t i = 0; i < count; i++) {
        outcomes[i] = client->reply.outcomes[i];
        if (outcomes[i].result != LEDGER_DENIED && outcomes[i].result != LEDGER_DAMAGED) continue;
        outcomes[i].result = LEDGER_FAILED;
        outcomes[i].failure = (struct router_reply){.code = ROUTER_UNKNOWN};
    }
    client->reply.outcomes = outcomes;
}

static void take_response(struct call *call, struct slice bytes) {
    struct ledger_client *client = call->client;
    struct arena *arena = &client->reply_arena;
    ProtobufCMessage *message = NULL;
    arena_reset(arena);
    if (rpc_message_unpack_response(arena, call->method->response, arena_copy(arena, bytes),
                                    &call->text, &message) == STATUS_OK &&
        ledger_reply_from_proto(arena, message, call->transfer_count, &client->reply)) {
        if (client->reply.outcomes && is_in_doubt(call))
            doubt_outcomes(client, call->transfer_count);
        answer(call);
        return;
    }
    buf_assign(&call->text, SLICE_LITERAL("the server's answer cannot be read; use a client of "
                                          "the server's release"));
    call->reason = REASON_NONE;
    call->in_doubt |= call->changes;
    give_up(call, LEDGER_FAILED);
}

/* ---- attempts ---- */

static bool gets_new_token(const struct ledger_client *client, uint64_t generation) {
    struct rpc_login *login = rpc_loop_login(client->loop);
    rpc_login_rejected(login, generation);
    return rpc_login_overdue(login) || rpc_login_generation(login) != generation;
}

/* FAILED: another attempt may be answered. */
static enum ledger_result result_of(const struct attempt *attempt, enum rpc_code code) {
    if (code == RPC_INVALID_ARGUMENT || code == RPC_UNIMPLEMENTED) return LEDGER_INVALID;
    if (code == RPC_FAILED_PRECONDITION) return LEDGER_DAMAGED;
    if (code == RPC_PERMISSION_DENIED) return LEDGER_DENIED;
    if (code == RPC_UNAUTHENTICATED && !gets_new_token(attempt->call->client, attempt->login))
        return LEDGER_DENIED;
    return LEDGER_FAILED;
}

static void back_off(struct call *call, uint64_t retry_after_us) {
    struct ledger_client *client = call->client;
    const uint64_t pause_us =
        max_u64(prng_between(&client->prng, call->pause_us / 2, call->pause_us), retry_after_us);
    call->pause_us = min_u64(2 * call->pause_us, PAUSE_US_MAX);
    call->is_paused = true;
    rpc_timer_start(client->loop, &call->timer,
                    min_u64(rpc_loop_now_us(client->loop) + pause_us, call->deadline_us));
}

static void take_failure(const struct attempt *attempt, const struct rpc_status *status) {
    struct call *call = attempt->call;
    const enum ledger_result result = result_of(attempt, status->code);
    /* The last attempt may have had hardly any time. */
    if (status->code != RPC_DEADLINE_EXCEEDED || call->text.len == 0)
        buf_assign(&call->text, status->text);
    call->reason = status->reason;
    if (status->code == RPC_UNIMPLEMENTED && status->reason != REASON_WRONG_PORT)
        buf_printf(&call->text, "; upgrade the cluster to use this call");
    if (result != LEDGER_FAILED) {
        give_up(call, result);
        return;
    }
    call->in_doubt |= call->changes && status->code != RPC_UNAUTHENTICATED &&
                      status->reason != REASON_NOT_WRITTEN;
    leave(call->client, attempt->server);
    if (call->open == 0 || attempt->server == call->server) back_off(call, status->retry_after_us);
}

static void on_attempt_ended(void *ctx, const struct rpc_status *status, struct slice bytes) {
    const struct attempt attempt = *(struct attempt *)ctx;
    struct call *call = attempt.call;
    memory_free(ctx);
    call->open--;
    attempt.server->open--;
    attempt.server->has_failed = status->code == RPC_UNAVAILABLE;
    if (status->code == RPC_OK) attempt.server->heard_us = rpc_loop_now_us(call->client->loop);
    if (!call->done)
        free_if_over(call);
    else if (status->code == RPC_OK)
        take_response(call, bytes);
    else
        take_failure(&attempt, status);
}

/* An attempt has all the time that is left, and its own deadline ends the call. */
static void begin_attempt(struct call *call, uint64_t now_us) {
    struct ledger_client *client = call->client;
    const struct rpc_call_options options = {.timeout_us = call->deadline_us - now_us};
    struct attempt *attempt = MEMORY_NEW(struct attempt);
    *attempt = (struct attempt){call, connect_to_current(client),
                                rpc_login_generation(rpc_loop_login(client->loop))};
    call->open++;
    attempt->server->open++;
    call->server = attempt->server;
    call->is_paused = false;
    rpc_client_call(attempt->server->connection, call->method->path, slice_from_buf(&call->packed),
                    &options, on_attempt_ended, attempt);
    if (call->open < client->server_count && call->share_us < options.timeout_us)
        rpc_timer_start(client->loop, &call->timer, now_us + call->share_us);
}

/* While a server answers other calls it is only slow, and a second attempt would add work. */
static void on_share_over(struct call *call, uint64_t now_us) {
    struct ledger_client *client = call->client;
    const struct server *server = call->server;
    if (server->heard_us + call->share_us > now_us) {
        rpc_timer_start(client->loop, &call->timer,
                        min_u64(server->heard_us + call->share_us, call->deadline_us));
        return;
    }
    leave(client, server);
    begin_attempt(call, now_us);
}

static void on_timer(struct rpc_timer *timer) {
    struct call *call = CONTAINER_OF(timer, struct call, timer);
    const uint64_t now_us = rpc_loop_now_us(call->client->loop);
    if (call->is_unfit) {
        give_up(call, LEDGER_INVALID);
    } else if (now_us >= call->deadline_us) {
        if (call->text.len == 0) buf_printf(&call->text, "no server has answered in time");
        give_up(call, LEDGER_FAILED);
    } else if (call->is_paused) {
        begin_attempt(call, now_us);
    } else {
        on_share_over(call, now_us);
    }
}

/* ---- the beginning of a call ---- */

static bool pack(struct call *call, const ProtobufCMessage *message) {
    if (!message) {
        buf_printf(&call->text, "a name, an id or a cursor has a zero byte");
        return false;
    }
    const size_t len = protobuf_c_message_get_packed_size(message);
    if (len > RPC_MESSAGE_BYTES_MAX) {
        buf_printf(&call->text, "the request has %zu bytes; at most %u are allowed", len,
                   RPC_MESSAGE_BYTES_MAX);
        return false;
    }
    buf_reserve(&call->packed, len + 1);
    call->packed.len = protobuf_c_message_pack(message, call->packed.data);
    return true;
}

static void submit(struct ledger_client *client, const struct ledger_request *request,
                   bool is_batch, ledger_done_fn *done, void *ctx) {
    const uint64_t now_us = rpc_loop_now_us(client->loop);
    struct call *call = MEMORY_NEW(struct call);
    *call = (struct call){.client = client,
                          .timer.fire = on_timer,
                          .method = ledger_method_of(request->op, is_batch),
                          .transfer_count = request->transfer_count,
                          .done = done,
                          .ctx = ctx,
                          .deadline_us = request->deadline_us,
                          .pause_us = PAUSE_US_MIN,
                          .changes = ledger_request_changes(request)};
    list_push_back(&client->calls, &call->link);
    arena_reset(&client->request_arena);
    call->is_unfit =
        !pack(call, ledger_request_to_proto(&client->request_arena, request, is_batch));
    if (call->is_unfit || now_us >= call->deadline_us) {
        rpc_timer_start(client->loop, &call->timer, now_us);
        return;
    }
    call->share_us = (call->deadline_us - now_us) / client->server_count + 1;
    begin_attempt(call, now_us);
}

void ledger_client_submit(struct ledger_client *client, const struct ledger_request *request,
                          ledger_done_fn *done, void *ctx) {
    submit(client, request, false, done, ctx);
}

void ledger_client_submit_batch(struct ledger_client *client, const struct ledger_request *request,
                                ledger_done_fn *done, void *ctx) {
    submit(client, request, true, done, ctx);
}

/* ---- the client ---- */

struct ledger_client *ledger_client_new(struct rpc_loop *loop, const char *addresses) {
    struct ledger_client *client = MEMORY_NEW(struct ledger_client);
    client->loop = loop;
    list_init(&client->calls);
    prng_init(&client->prng, prng_seed_from_system());
    arena_init(&client->request_arena, 0);
    arena_init(&client->reply_arena, 0);
    list_servers(client, addresses);
    return client;
}

void ledger_client_move(struct ledger_client *client, const char *addresses) {
    drop_servers(client);
    list_servers(client, addresses);
}

void ledger_client_cancel(struct ledger_client *client) {
    LIST_FOR_EACH_SAFE (link, &client->calls) {
        struct call *call = CONTAINER_OF(link, struct call, link);
        buf_assign(&call->text, SLICE_LITERAL("interrupted"));
        give_up(call, LEDGER_FAILED);
    }
    ASSERT(list_empty(&client->calls));
}

void ledger_client_free(struct ledger_client *client) {
    if (!client) return;
    ledger_client_cancel(client);
    drop_servers(client);
    arena_done(&client->request_arena);
    arena_done(&client->reply_arena);
    memory_free(client);
}
