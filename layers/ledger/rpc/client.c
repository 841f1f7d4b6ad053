#include "layers/ledger/rpc/client.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/prng.h"
#include "layers/ledger/rpc/client_messages.h"
#include "layers/ledger/rpc/message_limits.h"
#include "rpc/grpc/message.h"
#include "rpc/kv/client/joiner.h"
#include "rpc/limits.h"
#include "rpc/link/unary_caller.h"

struct ledger_client {
    struct rpc_loop *loop;
    struct rpc_unary_caller *caller;
    struct kv_joiner *joiner; /* NULL: every attempt is a gRPC call */
    struct arena request_arena, reply_arena;
    struct ledger_reply reply;
};

struct call {
    struct ledger_client *client;
    const struct ledger_method *method;
    uint32_t transfer_count;
    bool changes;       /* see ledger_request_changes */
    struct buf problem; /* why it cannot be sent; empty: it can */
    uint64_t deadline_us;
    ledger_done_fn *done;
    void *ctx;
};

bool ledger_request_changes(const struct ledger_request *request) {
    const enum ledger_op op = request->op;
    return op == LEDGER_OPEN_ACCOUNT || op == LEDGER_UPDATE_ACCOUNT || op == LEDGER_MAKE_TRANSFER ||
           op == LEDGER_VOID_TRANSFER || op == LEDGER_ARCHIVE || op == LEDGER_REDACT ||
           (op == LEDGER_IMPORT && !request->dry_run);
}

static bool takes_change_id(const struct ledger_request *request) {
    const enum ledger_op op = request->op;
    if (request->is_probe) return false;
    return op == LEDGER_OPEN_ACCOUNT || op == LEDGER_UPDATE_ACCOUNT || op == LEDGER_VOID_TRANSFER ||
           op == LEDGER_REDACT || (op == LEDGER_IMPORT && !request->dry_run);
}

struct slice ledger_random_change_id(struct arena *arena) {
    struct buf text = {0};
    buf_printf(&text, "%016" PRIx64 "%016" PRIx64, prng_seed_from_system(),
               prng_seed_from_system());
    const struct slice id = arena_copy(arena, slice_from_buf(&text));
    buf_done(&text);
    return id;
}

/* ---- the end of a call ---- */

static void fail(struct ledger_client *client, enum ledger_result result,
                 const struct rpc_status *status, bool in_doubt) {
    client->reply =
        (struct ledger_reply){.result = in_doubt ? LEDGER_FAILED : result,
                              .text = arena_copy(&client->reply_arena, status->text),
                              .failure = {.code = in_doubt ? ROUTER_UNKNOWN : ROUTER_UNAVAILABLE,
                                          .reason = status->reason}};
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

static void take_response(const struct call *call, const struct rpc_unary_outcome *outcome) {
    const struct rpc_status unreadable = {
        .text = SLICE_LITERAL(
            "the server's answer cannot be read; use a client of the server's release")};
    struct ledger_client *client = call->client;
    struct arena *arena = &client->reply_arena;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response_within(arena, ledger_message_limits_of(call->method->response),
                                           arena_copy(arena, outcome->response), &error,
                                           &message) != STATUS_OK ||
        !ledger_reply_from_proto(arena, message, call->transfer_count, &client->reply))
        fail(client, LEDGER_FAILED, &unreadable, call->changes);
    else if (client->reply.outcomes && outcome->in_doubt)
        doubt_outcomes(client, call->transfer_count);
    buf_done(&error);
}

/* Every server would find the same damage, and every server of a standby would refuse. */
static bool is_final(void *ctx, const struct rpc_unary_outcome *outcome) {
    return outcome->is_final || outcome->status.code == RPC_FAILED_PRECONDITION ||
           outcome->status.reason == REASON_STANDBY;
}

static enum ledger_result result_of(const struct rpc_unary_outcome *failure) {
    const enum rpc_code code = failure->status.code;
    if (!failure->is_final) return LEDGER_FAILED;
    if (code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED) return LEDGER_DENIED;
    return code == RPC_FAILED_PRECONDITION ? LEDGER_DAMAGED : LEDGER_INVALID;
}

static void on_done(void *ctx, const struct rpc_unary_outcome *outcome) {
    struct call *call = ctx;
    struct ledger_client *client = call->client;
    const struct rpc_status unfit = {.text = slice_from_buf(&call->problem)};
    arena_reset(&client->reply_arena);
    if (outcome->status.code == RPC_OK)
        take_response(call, outcome);
    else if (unfit.text.len > 0 && outcome->status.code != RPC_CANCELLED)
        fail(client, LEDGER_INVALID, &unfit, false);
    else
        fail(client, result_of(outcome), &outcome->status, outcome->in_doubt);
    call->done(call->ctx, &client->reply);
    buf_done(&call->problem);
    memory_free(call);
}

/* ---- the beginning of a call ---- */

static struct slice pack(struct arena *arena, const ProtobufCMessage *message,
                         struct buf *problem) {
    if (!message) {
        buf_printf(problem, "a name, an id or a cursor has a zero byte");
        return SLICE_EMPTY;
    }
    const size_t len = protobuf_c_message_get_packed_size(message);
    if (len > RPC_MESSAGE_BYTES_MAX) {
        buf_printf(problem, "the request has %zu bytes; at most %u are allowed", len,
                   RPC_MESSAGE_BYTES_MAX);
        return SLICE_EMPTY;
    }
    uint8_t *bytes = arena_alloc(arena, len + 1);
    return slice_make(bytes, protobuf_c_message_pack(message, bytes));
}

static void send_request(struct call *call, struct slice packed) {
    struct ledger_client *client = call->client;
    const uint64_t now_us = rpc_loop_now_us(client->loop);
    const bool is_sent = call->problem.len == 0 && now_us < call->deadline_us;
    const struct rpc_unary_call unary = {.method = call->method->path,
                                         .request = packed,
                                         .timeout_us = is_sent ? call->deadline_us - now_us : 0,
                                         .writes = call->changes,
                                         .is_final = is_final,
                                         .done = on_done,
                                         .ctx = call};
    rpc_unary_caller_submit(client->caller, &unary);
}

static void submit(struct ledger_client *client, const struct ledger_request *request,
                   bool is_batch, ledger_done_fn *done, void *ctx) {
    struct arena *arena = &client->request_arena;
    struct call *call = MEMORY_NEW(struct call);
    *call = (struct call){.client = client,
                          .method = ledger_method_of(request->op, is_batch),
                          .transfer_count = request->transfer_count,
                          .changes = ledger_request_changes(request),
                          .deadline_us = request->deadline_us,
                          .done = done,
                          .ctx = ctx};
    arena_reset(arena);
    struct ledger_request sent = *request;
    if (takes_change_id(request) && request->change_id.len == 0)
        sent.change_id = ledger_random_change_id(arena);
    ProtobufCMessage *message = ledger_request_to_proto(arena, &sent, is_batch);
    if (is_batch && message) ((Flotilla__V1__TransferBatchRequest *)message)->with_unknown = true;
    send_request(call, pack(arena, message, &call->problem));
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

struct ledger_client *ledger_client_new_unary(struct rpc_loop *loop, const char *addresses) {
    struct ledger_client *client = MEMORY_NEW(struct ledger_client);
    client->loop = loop;
    client->caller = rpc_unary_caller_new(loop, addresses);
    arena_init(&client->request_arena, 0);
    arena_init(&client->reply_arena, 0);
    return client;
}

struct ledger_client *ledger_client_new(struct rpc_loop *loop, const char *addresses) {
    struct ledger_client *client = ledger_client_new_unary(loop, addresses);
    client->joiner = kv_joiner_new(loop, client->caller, addresses);
    return client;
}

void ledger_client_move(struct ledger_client *client, const char *addresses) {
    const bool joins = client->joiner != NULL;
    kv_joiner_free(client->joiner);
    rpc_unary_caller_move(client->caller, addresses);
    if (joins) client->joiner = kv_joiner_new(client->loop, client->caller, addresses);
}

void ledger_client_cancel(struct ledger_client *client) {
    rpc_unary_caller_cancel(client->caller);
}

void ledger_client_free(struct ledger_client *client) {
    if (!client) return;
    kv_joiner_free(client->joiner);
    rpc_unary_caller_free(client->caller);
    arena_done(&client->request_arena);
    arena_done(&client->reply_arena);
    memory_free(client);
}
