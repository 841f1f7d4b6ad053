/* The loop's side of the port: the routes, and one request per turn, so that however many wait,
 * Raft's messages get their turns in between. */
#include "rpc/http/server.h"

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/http/admission.h"
#include "rpc/http/thread.h"
#include "rpc/security/tls/loopback.h"

struct bound_route {
    const struct http_route *route;
    void *ctx;
};

struct http_server {
    struct rpc_loop *loop;
    struct http_admission admission;
    struct bound_route *routes;
    size_t route_count;
    const struct http_api *api;    /* NULL: it serves the routes */
    struct rpc_task task;          /* serves the next request */
    struct http_thread *thread;    /* NULL: not started, or stopped */
    struct http_exchange exchange; /* while there is a thread */
};

static void answer_not_found(void *ctx, struct http_request *request) {
    const struct http_server *server = ctx;
    struct buf text = {0};
    buf_printf(&text, "no such path; this process serves:\n");
    for (size_t i = 0; i < server->route_count; i++)
        buf_printf(&text, "%s\n", server->routes[i].route->path);
    http_answer(request, 404, HTTP_TEXT, slice_from_buf(&text));
    buf_done(&text);
}

static struct bound_route find_route(struct http_server *server, const char *path) {
    static const struct http_route unknown = {"(unknown path)", RPC_ROLE_MONITOR, answer_not_found};
    for (size_t i = 0; i < server->route_count; i++)
        if (strcmp(server->routes[i].route->path, path) == 0) return server->routes[i];
    return (struct bound_route){&unknown, server};
}

static void serve_call(struct http_server *server, struct http_request *request) {
    struct http_call *call = CONTAINER_OF(request, struct http_call, request);
    if (!request->abandoned) {
        call->api->steps[call->step](call);
        return;
    }
    http_exchange_remove(&server->exchange, request);
    call->api->closed(call);
    account_unref(call->account);
    buf_done(&call->upload);
    http_request_free(request);
}

static void serve_next(struct rpc_task *task) {
    struct http_server *server = CONTAINER_OF(task, struct http_server, task);
    struct http_request *request = server->thread ? http_exchange_take(&server->exchange) : NULL;
    if (!request) return;
    if (server->api) {
        serve_call(server, request);
        return;
    }
    struct bound_route found = find_route(server, http_request_path(request));
    if (http_admit(&server->admission, found.route, request))
        found.route->handle(found.ctx, request);
}

struct http_server *http_server_new(struct rpc_loop *loop, struct rpc_server *rpc) {
    struct http_server *server = MEMORY_NEW(struct http_server);
    server->loop = loop;
    server->admission.authorizer = rpc_server_authorizer(rpc);
    server->task.run = serve_next;
    return server;
}

void http_server_add(struct http_server *server, const struct http_route *routes, size_t count,
                     void *ctx) {
    ASSERT(!server->thread);
    server->routes =
        memory_realloc(server->routes, (server->route_count + count) * sizeof(*server->routes));
    for (size_t i = 0; i < count; i++) {
        /* A connection that was admitted counts as no stranger's (connections.h). */
        ASSERT(routes[i].role > RPC_ROLE_ANYONE && routes[i].role < RPC_ROLE_END);
        server->routes[server->route_count++] = (struct bound_route){&routes[i], ctx};
    }
}

void http_server_allow_hosts(struct http_server *server, const char *list) {
    ASSERT(!server->thread);
    buf_printf(&server->admission.hosts, "%s,", list);
}

void http_server_set_api(struct http_server *server, const struct http_api *api) {
    ASSERT(!server->thread && server->route_count == 0);
    server->api = api;
}

enum status http_server_start(struct http_server *server, const char *listen, struct buf *error) {
    ASSERT(!server->thread && rpc_loop_on_thread(server->loop));
    ASSERT(listen || server->api);
    server->admission.loopback_hosts_only = listen && rpc_all_loopback(listen);
    http_exchange_init(&server->exchange, server->loop, &server->task);
    enum status status =
        http_thread_start(&server->exchange, server->api, listen, error, &server->thread);
    if (status != STATUS_OK) http_exchange_done(&server->exchange);
    return status;
}

void http_server_adopt(const struct http_server *server, int fd) {
    ASSERT(server->api && server->thread);
    http_thread_adopt(server->thread, fd);
}

uint16_t http_server_port(const struct http_server *server) {
    return server->thread ? http_thread_port(server->thread) : 0;
}

void http_server_free(struct http_server *server) {
    if (!server) return;
    if (server->thread) {
        http_thread_stop(server->thread);
        while (server->api && !list_empty(&server->exchange.waiting)) /* All are abandoned. */
            serve_next(&server->task);
        http_exchange_done(&server->exchange);
        server->thread = NULL;
    }
    memory_free(server->routes);
    buf_done(&server->admission.hosts);
    /* The task may be queued, and tasks run in order. */
    rpc_loop_call(server->loop, memory_free, server);
}
