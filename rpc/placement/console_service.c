#include "rpc/placement/console_service.h"

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/limits.h"
#include "rpc/placement/placement_messages.h"
#include "rpc/security/viewer.h"

#define NODE_METHOD "/flotilla.v1.NodeConsole/Forward"
#define DATA_METHOD "/flotilla.v1.NodeConsole/Read"

/* ---- answering ---- */

static void reply(void *ctx, const struct rpc_status *status, struct slice json) {
    struct rpc_call *call = ctx;
    Flotilla__V1__ConsoleResponse response = FLOTILLA__V1__CONSOLE_RESPONSE__INIT;
    response.json = rpc_bytes_from_slice(json);
    if (status->code == RPC_OK)
        rpc_call_reply_message(call, &response.base);
    else
        rpc_call_fail(call, status->code, "%.*s", (int)status->text.len,
                      (const char *)status->text.data);
}

static struct rpc_console_query query_from_proto(const Flotilla__V1__ConsoleRequest *request) {
    struct rpc_console_query query = {
        .view = request->view, .user = request->user, .address = request->address};
    ASSERT_CMP(request->n_parameters, <=, RPC_CONSOLE_PARAMETERS_MAX); /* message_limits.c */
    for (size_t i = 0; i < request->n_parameters; i++)
        query.parameters[query.count++] = (struct rpc_console_parameter){
            request->parameters[i]->name, request->parameters[i]->value};
    return query;
}

static void serve(const struct rpc_console_service *service, struct rpc_call *call,
                  struct slice bytes, bool forwarded) {
    struct arena arena;
    arena_init(&arena, 1024);
    const Flotilla__V1__ConsoleRequest *request =
        rpc_call_unpack(call, &arena, &flotilla__v1__console_request__descriptor, bytes);
    if (request) {
        struct rpc_console_query query = query_from_proto(request);
        struct buf address = {0};
        query.forwarded = forwarded;
        query.in_plaintext = rpc_call_principal(call)->kind == PRINCIPAL_INSECURE;
        query.call = call;
        if (!forwarded) {
            rpc_call_address(call, &address);
            query.user = rpc_viewer_user(rpc_call_principal(call));
            query.address = buf_text(&address);
        }
        service->ask(service->ctx, &query, reply, call);
        buf_done(&address);
    }
    arena_done(&arena);
}

static void serve_user(void *ctx, struct rpc_call *call, struct slice bytes) {
    serve(ctx, call, bytes, false);
}

static void serve_member(void *ctx, struct rpc_call *call, struct slice bytes) {
    serve(ctx, call, bytes, true);
}

void rpc_console_serve(struct rpc_server *server, struct rpc_console_service *service) {
    static const struct rpc_method methods[] = {
        {RPC_METHOD(PLACEMENT_METHOD("Console"), RPC_ROLE_MONITOR), .unary = serve_user,
         .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
        {RPC_METHOD(PLACEMENT_METHOD("ForwardConsole"), RPC_ROLE_PLACEMENT), .unary = serve_member,
         .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
    };
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), service);
}

void rpc_console_serve_node(struct rpc_server *server, struct rpc_console_service *service) {
    static const struct rpc_method method = {RPC_METHOD(NODE_METHOD, RPC_ROLE_PLACEMENT),
                                             .unary = serve_member,
                                             .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX};
    rpc_server_add(server, &method, 1, service);
}

void rpc_console_serve_data(struct rpc_server *server, struct rpc_console_service *service) {
    static const struct rpc_method method = {RPC_METHOD(DATA_METHOD, RPC_ROLE_PLACEMENT),
                                             .unary = serve_member,
                                             .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX};
    rpc_server_add(server, &method, 1, service);
}

/* ---- asking ---- */

struct question {
    rpc_console_answer_fn *done;
    void *ctx;
};

static void answered(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct question *question = ctx;
    struct rpc_status seen = *status;
    struct arena arena;
    arena_init(&arena, 0);
    const Flotilla__V1__ConsoleResponse *response =
        rpc_response_unpack(&seen, &arena, &flotilla__v1__console_response__descriptor, bytes);
    question->done(question->ctx, &seen,
                   response ? rpc_slice_from_bytes(response->json) : SLICE_EMPTY);
    arena_done(&arena);
    memory_free(question);
}

static void ask(struct rpc_client *client, const char *method,
                const struct rpc_console_query *query, uint64_t timeout_us,
                rpc_console_answer_fn *done, void *ctx) {
    Flotilla__V1__ConsoleRequest request = FLOTILLA__V1__CONSOLE_REQUEST__INIT;
    Flotilla__V1__ConsoleParameter parameters[RPC_CONSOLE_PARAMETERS_MAX];
    Flotilla__V1__ConsoleParameter *pointers[RPC_CONSOLE_PARAMETERS_MAX];
    for (uint32_t i = 0; i < query->count; i++) {
        pointers[i] = &parameters[i];
        flotilla__v1__console_parameter__init(pointers[i]);
        pointers[i]->name = (char *)query->parameters[i].name; /* only read when packed */
        pointers[i]->value = (char *)query->parameters[i].value;
    }
    request.view = (char *)query->view;
    if (query->forwarded) request.user = (char *)query->user;
    if (query->forwarded && query->address) request.address = (char *)query->address;
    request.n_parameters = query->count;
    request.parameters = pointers;
    struct question *question = MEMORY_NEW(struct question);
    *question = (struct question){done, ctx};
    rpc_client_call_message(client, method, &request.base,
                            &(struct rpc_call_options){.timeout_us = timeout_us}, answered,
                            question);
}

void rpc_console_ask(struct rpc_client *client, const struct rpc_console_query *query,
                     uint64_t timeout_us, rpc_console_answer_fn *done, void *ctx) {
    ask(client, query->forwarded ? PLACEMENT_METHOD("ForwardConsole") : PLACEMENT_METHOD("Console"),
        query, timeout_us, done, ctx);
}

void rpc_console_ask_node(struct rpc_client *client, const struct rpc_console_query *query,
                          uint64_t timeout_us, rpc_console_answer_fn *done, void *ctx) {
    ASSERT(query->forwarded);
    ask(client, NODE_METHOD, query, timeout_us, done, ctx);
}

void rpc_console_ask_data(struct rpc_client *client, const struct rpc_console_query *query,
                          uint64_t timeout_us, rpc_console_answer_fn *done, void *ctx) {
    ASSERT(query->forwarded && query->address);
    ask(client, DATA_METHOD, query, timeout_us, done, ctx);
}
