/* Talking to placement: its members, and who of them leads. */
#include "rpc/placement/placement_client.h"

#include "base/address.h"
#include "base/memory.h"
#include "placement/forgotten.h"
#include "rpc/grpc/unreachable.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/security/tls/tls.h"

#define TIMEOUT_MS_DEFAULT 1000u
#define BACKOFF_MS_MAX_DEFAULT 500u

/* ---- members ---- */

static enum status add_member(struct placement_client *client, struct slice address,
                              struct buf *error) {
    const char *problem = address_parse(address, ADDRESS_TO_DIAL, NULL);
    if (problem) {
        buf_printf(error, "placement address '%.*s' %s", (int)address.len,
                   (const char *)address.data, problem);
        return STATUS_INVALID;
    }
    if (client->member_count == PLACEMENT_MEMBERS_MAX) {
        buf_printf(error, "placement has at most %u members; more addresses are given",
                   PLACEMENT_MEMBERS_MAX);
        return STATUS_INVALID;
    }
    placement_client_add(client, address);
    client->roster.given_count++;
    return STATUS_OK;
}

static enum status add_members(struct placement_client *client, const char *addresses,
                               struct buf *error) {
    enum status status = STATUS_OK;
    while (!status) {
        size_t len = strcspn(addresses, ",");
        status = add_member(client, slice_make(addresses, len), error);
        if (!addresses[len]) break;
        addresses += len + 1;
    }
    return status;
}

enum status placement_client_new_for_queries(const struct placement_client_config *config,
                                             struct buf *error,
                                             struct placement_client **ret_client) {
    struct placement_client *client = MEMORY_NEW(struct placement_client);
    client->loop = config->loop;
    client->timeout_ms = config->timeout_ms ? config->timeout_ms : TIMEOUT_MS_DEFAULT;
    client->backoff_ms_max =
        config->backoff_ms_max ? config->backoff_ms_max : BACKOFF_MS_MAX_DEFAULT;
    prng_init(&client->prng, prng_seed_from_system());
    placement_joining_init(client);
    client->cursor.named = PLACEMENT_CLIENT_MEMBERS_MAX;
    enum status status = add_members(client, config->addresses ? config->addresses : "", error);
    if (status)
        placement_client_free(client);
    else
        *ret_client = client;
    return status;
}

void placement_client_free(struct placement_client *client) {
    if (!client) return;
    client->closing = true;
    placement_joining_done(client);
    for (uint32_t i = 0; i < client->member_count; i++)
        rpc_client_free(client->members[i]);
    if (client->node_done) client->node_done(client);
    memory_free(client);
}

uint64_t placement_client_answers(const struct placement_client *client) {
    return client->answers;
}

/* ---- calls that find the leader ---- */

struct placement_call {
    uint32_t timeout_ms; /* of one attempt */
    struct placement_client *client;
    const char *method;
    struct buf request;
    uint32_t tried;  /* members */
    uint32_t asked;  /* the last of them */
    struct buf told; /* by a member that was not the one to ask: better than no answer at the end */
    struct buf failure; /* of a member that may be alive: tells more than a refused connection */
    bool probing;       /* that member was only asked for its cluster so far */
    placement_answer_fn *answer;
    void (*freed)(void *ctx);
    void *ctx;
};

static void call_member(struct placement_call *call);
static void send_call(struct placement_call *call);

static void call_done(struct placement_call *call) {
    buf_done(&call->request);
    buf_done(&call->told);
    buf_done(&call->failure);
    memory_free(call);
}

/* For a user or a removed node a refusal is final. Any other server asks again: its certificate may
 * be renewed meanwhile. */
static enum status status_of(const struct placement_client *client,
                             const struct rpc_status *status) {
    const enum rpc_code code = status->code;
    if (code == RPC_UNAUTHENTICATED && placement_says_forgotten(status->text))
        return STATUS_MISMATCH;
    const struct rpc_tls *tls = rpc_loop_tls(client->loop);
    const struct certificate *own = tls ? rpc_tls_certificate(tls) : NULL;
    bool user = tls && (!own || own->principal.kind == PRINCIPAL_USER);
    bool refused = code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED;
    return user && refused ? STATUS_MISMATCH : rpc_code_to_status(code);
}

static enum placement_verdict hear(struct placement_call *call, const struct rpc_status *status,
                                   struct slice response, bool last) {
    enum status outcome = status_of(call->client, status);
    if (outcome != STATUS_OK && outcome != STATUS_MISMATCH && last && call->told.len > 0)
        return call->answer(call->ctx, STATUS_OK, SLICE_EMPTY, slice_from_buf(&call->told), true);
    return call->answer(call->ctx, outcome, status->text, response, last);
}

static void on_response(void *ctx, const struct rpc_status *outcome, struct slice response) {
    struct placement_call *call = ctx;
    struct placement_client *client = call->client;
    if (client->closing) {
        if (call->freed) call->freed(call->ctx);
        call_done(call);
        return;
    }
    struct rpc_status status = *outcome;
    if (status.code == RPC_OK && !placement_client_hear_response(client, call->asked, response)) {
        status.code = RPC_UNAVAILABLE;
        buf_clear(&call->failure);
        placement_client_explain_foreign(client, call->asked, &call->failure);
    } else if (status.code == RPC_OK && call->probing) {
        call->probing = false;
        send_call(call);
        return;
    } else if (status.code != RPC_OK && !rpc_connect_was_refused(status.text)) {
        buf_assign(&call->failure, status.text);
    }
    if (status.reason == REASON_WRONG_PORT && placement_client_choices(client) > 1)
        status.code = RPC_UNAVAILABLE; /* one mistyped address must not hide the others */
    client->roster.calls[call->asked]--;
    bool answered = status.code == RPC_OK;
    if (answered) client->cursor.failed_us[call->asked] = 0;
    bool last = call->tried >= placement_client_choices(client);
    if (!answered && call->failure.len > 0) status.text = slice_from_buf(&call->failure);
    if (hear(call, &status, response, last) == PLACEMENT_DONE) {
        call_done(call);
        return;
    }
    if (answered) buf_assign(&call->told, response);
    placement_client_move_on(client, &client->cursor, call->asked, !answered);
    if (last)
        call_done(call);
    else
        call_member(call);
}

static void send_call(struct placement_call *call) {
    struct placement_client *client = call->client;
    bool nobody_else = call->tried >= placement_client_choices(client) && call->told.len == 0;
    const struct rpc_call_options options = {.timeout_us = (uint64_t)call->timeout_ms * 1000,
                                             .retry_slow_connect = nobody_else,
                                             .tells_release = true};
    rpc_client_call(
        client->members[call->asked], call->probing ? PLACEMENT_LIST_METHOD : call->method,
        call->probing ? SLICE_EMPTY : slice_from_buf(&call->request), &options, on_response, call);
}

/* Most requests name no cluster, so another cluster's member would carry them out. */
static void call_member(struct placement_call *call) {
    struct placement_client *client = call->client;
    call->tried++;
    call->asked = client->cursor.at;
    call->probing = placement_client_is_unproven(client, call->asked);
    client->roster.calls[call->asked]++;
    send_call(call);
}

void placement_client_call_packed(struct placement_client *client, const char *method,
                                  struct slice request, placement_answer_fn *answer,
                                  void (*freed)(void *ctx), void *ctx) {
    placement_client_call_within(client, method, request, client->timeout_ms, answer, freed, ctx);
}

void placement_client_call_within(struct placement_client *client, const char *method,
                                  struct slice request, uint32_t timeout_ms,
                                  placement_answer_fn *answer, void (*freed)(void *ctx),
                                  void *ctx) {
    struct placement_call *call = MEMORY_NEW(struct placement_call);
    *call = (struct placement_call){
        .client = client, .method = method, .answer = answer, .freed = freed, .ctx = ctx};
    call->timeout_ms = timeout_ms;
    buf_append(&call->request, request);
    call_member(call);
}

void placement_client_call(struct placement_client *client, const char *method,
                           const ProtobufCMessage *request, placement_answer_fn *answer,
                           void (*freed)(void *ctx), void *ctx) {
    struct buf packed = {0};
    placement_client_pack(&packed, request);
    placement_client_call_packed(client, method, slice_from_buf(&packed), answer, freed, ctx);
    buf_done(&packed);
}

void placement_client_pack(struct buf *out, const ProtobufCMessage *message) {
    buf_reserve(out, protobuf_c_message_get_packed_size(message) + 1);
    out->len = protobuf_c_message_pack(message, out->data);
}

enum status placement_client_read(struct arena *arena, const ProtobufCMessageDescriptor *type,
                                  struct slice bytes, ProtobufCMessage **ret_message,
                                  struct slice *ret_text) {
    struct buf error = {0};
    enum status status = rpc_message_unpack_response(arena, type, bytes, &error, ret_message);
    if (status) {
        *ret_text = arena_copy(arena, slice_from_buf(&error));
        buf_done(&error);
        return STATUS_CORRUPTION;
    }
    size_t offset = protobuf_c_message_descriptor_get_field_by_name(type, "outcome")->offset;
    const Flotilla__V1__PlacementOutcome *outcome = *(
        Flotilla__V1__PlacementOutcome *const *)(const void *)((const char *)*ret_message + offset);
    *ret_text = outcome ? slice_from_text(outcome->text) : SLICE_EMPTY;
    return outcome ? placement_status_from_code(outcome->code) : STATUS_OK;
}

bool placement_ask_elsewhere(enum status status) {
    switch (status) {
    case STATUS_NOT_LEADER:
    case STATUS_UNAVAILABLE:
    case STATUS_TIMEOUT:
    case STATUS_BUSY:
    case STATUS_SHUTDOWN:
    case STATUS_IO:
        return true;
    default:
        return false;
    }
}

uint64_t placement_backoff_us(struct placement_client *client, struct placement_backoff *backoff) {
    if (backoff->next_ms < PLACEMENT_CLIENT_BACKOFF_MIN_MS)
        backoff->next_ms = PLACEMENT_CLIENT_BACKOFF_MIN_MS;
    if (backoff->next_ms > client->backoff_ms_max) backoff->next_ms = client->backoff_ms_max;
    uint64_t pause_us = (uint64_t)backoff->next_ms * 1000;
    backoff->next_ms *= 2;
    return pause_us / 2 + prng_below(&client->prng, pause_us / 2 + 1);
}
