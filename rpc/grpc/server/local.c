/* The arrival of a local call. */
#include "rpc/grpc/server/local.h"

#include "base/assert.h"
#include "rpc/grpc/server/server_internal.h"

static struct rpc_server_method *find_method(struct rpc_server *server, const char *path) {
    for (size_t i = 0; i < server->method_count; i++)
        if (strcmp(rpc_method_path(server->methods[i].method), path) == 0)
            return &server->methods[i];
    fatal("the server has no method %s", path);
}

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
    struct rpc_accept accept = {.method = find_method(server, request->method),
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
