#include "layers/console/reading/reading.h"

#include "base/assert.h"
#include "base/memory.h"
#include "layers/ledger/rpc/client_messages.h"
#include "layers/ledger/rpc/message_limits.h"
#include "rpc/grpc/server/local.h"

#define ARENA_BLOCK_BYTES 4096U
/* A call ends so long before placement's, so that the viewer hears why it has failed. */
#define ANSWER_MARGIN_US 300000U

static void end(struct console_reading *reading, const struct rpc_status *status) {
    struct buf json = {0};
    ASSERT(!reading->local);
    if (status->code == RPC_OK)
        json_print_take(&json, reading->json);
    else
        cJSON_Delete(reading->json);
    reading->done(reading->ctx, status, slice_from_buf(&json));
    buf_done(&json);
    buf_done(&reading->response);
    arena_done(&reading->arena);
    memory_free(reading);
}

static void fail(struct console_reading *reading, enum rpc_code code, const char *why) {
    end(reading, &(struct rpc_status){.code = code, .text = slice_from_text(why)});
}

void console_reading_finish(struct console_reading *reading) {
    end(reading, &(struct rpc_status){.code = RPC_OK});
}

void console_reading_refuse(struct console_reading *reading, const char *why) {
    fail(reading, RPC_INVALID_ARGUMENT, why);
}

bool console_reading_has_found(struct console_reading *reading, Flotilla__V1__LedgerResult result) {
    const bool found = result != FLOTILLA__V1__LEDGER_RESULT__LEDGER_RESULT_NOT_FOUND;
    json_add_bool(reading->json, "found", found);
    if (!found) console_reading_finish(reading);
    return found;
}

bool console_reading_ledger_reply(struct console_reading *reading, const void *response,
                                  struct ledger_reply *ret_reply) {
    struct ledger_reply reply;
    if (!ledger_reply_from_proto(&reading->arena, response, 0, &reply) ||
        reply.result != LEDGER_DONE) {
        fail(reading, RPC_INTERNAL,
             "the ledger's answer cannot be read; run `flotilla ledger check`");
        return false;
    }
    *ret_reply = reply;
    return true;
}

/* ---- calls ---- */

static void on_message(void *ctx, struct slice message) {
    struct console_reading *reading = ctx;
    buf_assign(&reading->response, message);
    rpc_local_next(reading->local);
}

static void take_response(struct console_reading *reading, struct arena *arena) {
    struct buf error = {0};
    ProtobufCMessage *response = NULL;
    if (rpc_message_unpack_response_within(arena, ledger_message_limits_of(reading->expected),
                                           slice_from_buf(&reading->response), &error,
                                           &response) == STATUS_OK)
        reading->then(reading, response);
    else
        fail(reading, RPC_INTERNAL, buf_text(&error));
    buf_done(&error);
}

static void on_end(void *ctx, enum rpc_code code, struct slice text) {
    struct console_reading *reading = ctx;
    struct arena arena = {0};
    const struct rpc_status status = {.code = code, .text = arena_copy(&arena, text)};
    rpc_local_free(reading->local);
    reading->local = NULL;
    if (code == RPC_OK)
        take_response(reading, &arena);
    else
        end(reading, &status);
    arena_done(&arena);
}

void console_reading_call(struct console_reading *reading, const char *method,
                          const ProtobufCMessage *request,
                          const ProtobufCMessageDescriptor *response,
                          console_reading_step_fn *then) {
    static const struct rpc_local_events events = {.on_message = on_message, .on_end = on_end};
    ASSERT(!reading->local);
    if (rpc_call_is_cut_off(reading->call)) {
        fail(reading, RPC_UNAVAILABLE, "the node has ended the call; ask again");
        return;
    }
    const uint64_t left_us = rpc_call_timeout_us(reading->call);
    if (left_us <= ANSWER_MARGIN_US) {
        fail(reading, RPC_DEADLINE_EXCEEDED, "the reads took too long; ask again, or for less");
        return;
    }
    struct buf packed = {0};
    buf_reserve(&packed, protobuf_c_message_get_packed_size(request) + 1);
    packed.len = protobuf_c_message_pack(request, packed.data);
    const struct rpc_delegation delegation = {
        .user = reading->user,
        .address = reading->address,
        .method = method,
        .message = slice_from_buf(&packed),
        .timeout_us = left_us == UINT64_MAX ? 0 : left_us - ANSWER_MARGIN_US};
    reading->expected = response;
    reading->then = then;
    buf_clear(&reading->response);
    reading->local = rpc_call_delegate(reading->call, &delegation, &events, reading);
    buf_done(&packed);
    if (!reading->local)
        fail(reading, RPC_PERMISSION_DENIED,
             "a node reads in a user's name only if placement calls it with TLS; finish the move "
             "to TLS, or use the command line");
}

/* ---- the start ---- */

static struct slice keep(struct console_reading *reading, struct slice bytes) {
    return slice_make(arena_copy_text(&reading->arena, bytes), bytes.len);
}

void console_reading_begin(console_reading_fn *view, const struct rpc_console_query *query,
                           const struct console_reading_parameters *parameters,
                           rpc_console_answer_fn *done, void *ctx) {
    ASSERT(query->call && parameters->limit > 0 && parameters->limit <= CONSOLE_READING_PAGE_MAX);
    struct console_reading *reading = MEMORY_NEW(struct console_reading);
    arena_init(&reading->arena, ARENA_BLOCK_BYTES);
    reading->parameters = *parameters;
    reading->parameters.key = keep(reading, parameters->key);
    reading->parameters.prefix = keep(reading, parameters->prefix);
    reading->parameters.ledger = keep(reading, parameters->ledger);
    reading->parameters.id = keep(reading, parameters->id);
    reading->parameters.cursor = keep(reading, parameters->cursor);
    reading->parameters.prefixes = keep(reading, parameters->prefixes);
    reading->json = json_object();
    reading->call = query->call;
    reading->user = arena_copy_text(&reading->arena, slice_from_text(query->user));
    reading->address = arena_copy_text(&reading->arena, slice_from_text(query->address));
    reading->done = done;
    reading->ctx = ctx;
    view(reading);
}
