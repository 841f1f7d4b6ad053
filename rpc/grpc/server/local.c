/* The arrival of a local call. */
#include "rpc/grpc/server/local.h"

#include <stdio.h>

#include "base/assert.h"
#include "rpc/grpc/server/server_internal.h"

static void take(struct rpc_server *server, struct rpc_accept *accept, struct slice message) {
    grpc_slice bytes = rpc_slice_join(&message, 1, message.len);
    rpc_local_offer_take(accept->call.local, grpc_raw_byte_buffer_create(&bytes, 1));
    grpc_slice_unref(bytes);
    if (accept->method->method->open)
        rpc_server_take_stream(server, accept);
    else
        rpc_server_await_request(server, accept);
}

void rpc_server_set_adds_local(struct rpc_server *server, bool local) {
    ASSERT(!server->started);
    server->adds_local = local;
}

struct account *rpc_server_take_local(struct rpc_server *server, struct rpc_local *local,
                                      const struct rpc_local_request *request) {
    ASSERT(server->started && !server->freed);
    grpc_metadata token = {
        .key = grpc_slice_from_static_string("authorization"),
        .value = grpc_slice_from_static_buffer(request->token.data, request->token.len)};
    struct rpc_accept accept = {.method = rpc_server_find_method(server, request->method),
                                .call.local = local,
                                .deadline = gpr_inf_future(GPR_CLOCK_MONOTONIC),
                                .metadata = {.count = request->token.len > 0, .metadata = &token},
                                .credentials.certificate = *request->certificate};
    if (request->timeout_us > 0) accept.deadline = rpc_deadline_from_timeout(request->timeout_us);
    if (!rpc_server_admit(server, &accept)) return NULL;
    struct account *account = rpc_server_open_account(server, &accept);
    if (request->message)
        take(server, &accept, *request->message);
    else
        rpc_carrier_unref(accept.call);
    return account;
}

/* Turns the caller's certificate into that of the user whom it names, if it may name one. */
static bool vouch(struct certificate *certificate, const char *user) {
    struct principal *principal = &certificate->principal;
    if (principal->kind == PRINCIPAL_INSECURE) return strcmp(user, ACCESS_ROOT) == 0;
    if (principal->kind != PRINCIPAL_PLACEMENT || !access_name_valid(slice_from_text(user)))
        return false;
    *principal = (struct principal){.kind = PRINCIPAL_USER};
    (void)snprintf(principal->name, sizeof(principal->name), "%s", user); /* A valid name fits. */
    return true;
}

struct rpc_local *rpc_call_delegate(const struct rpc_call *call,
                                    const struct rpc_delegation *delegation,
                                    const struct rpc_local_events *events, void *ctx) {
    struct certificate certificate = rpc_call_certificate_of_placement(call);
    struct rpc_server *server = rpc_call_server(call);
    if (!vouch(&certificate, delegation->user)) return NULL;
    const struct rpc_local_request request = {.method = delegation->method,
                                              .certificate = &certificate,
                                              .message = &delegation->message,
                                              .timeout_us = delegation->timeout_us};
    struct rpc_local *local = rpc_local_new(server->loop, delegation->address, events, ctx);
    account_unref(rpc_server_take_local(server, local, &request));
    return local;
}
