/* The HTTP side of a server process: metrics, health, and the console of placement.
 *
 * libmicrohttpd reads and writes on a thread of its own, so a slow or hostile client never holds
 * the loop. Routes serve GET and HEAD; api.h has more. Like the gRPC port, this one speaks TLS
 * with the same certificates, knows the same users, and checks a route's role in the same place
 * (rpc/security/authorize.h).
 *
 * Threads: the loop thread. Handlers run there too, so they read its state without locks. */
#ifndef FLOTILLA_RPC_HTTP_SERVER_H
#define FLOTILLA_RPC_HTTP_SERVER_H

#include "base/json.h"
#include "rpc/grpc/server/server.h"

struct http_server;
struct http_request; /* valid until it is answered */

struct http_route {
    const char *path;   /* "/api/v1/nodes"; static */
    enum rpc_role role; /* checked before the handler is called */
    /* Answers exactly once: now, or later on the loop thread. */
    void (*handle)(void *ctx, struct http_request *request);
    bool shows_data; /* users' data: without TLS, a foreign host name gets none (hosts.h) */
};

/* `rpc` lends its certificates, users and audit log, and must outlive the result. */
struct http_server *http_server_new(struct rpc_loop *loop, struct rpc_server *rpc);
/* Before http_server_start. The routes are borrowed for the server's life. */
void http_server_add(struct http_server *server, const struct http_route *routes, size_t count,
                     void *ctx);
/* Before http_server_start: further names of a console's port, as a list of hosts.h. Copies it. */
void http_server_allow_hosts(struct http_server *server, const char *list);
/* `listen` is HOST:PORT; port 0 takes a free one. LOCKED: the port is taken; IO, INVALID. Each with
 * a sentence. */
enum status http_server_start(struct http_server *server, const char *listen,
                              struct buf *error) MUST_CHECK;
uint16_t http_server_port(const struct http_server *server); /* 0: not started */
/* Before rpc_server_free. No handler is called afterwards. Requests that are still to be answered
 * stay valid until they are; their clients get 503. NULL is fine. */
void http_server_free(struct http_server *server);

const char *http_request_path(const struct http_request *request);
const struct principal *http_request_principal(const struct http_request *request);
/* Appends where it came from, as rpc_call_address does. */
void http_request_address(const struct http_request *request, struct buf *out);
/* A parameter of the query, decoded. NULL: there is none. */
const char *http_request_parameter(const struct http_request *request, const char *name);

/* `code`: 200 and the like. `content_type` is static; `body` is copied. */
void http_answer(struct http_request *request, unsigned code, const char *content_type,
                 struct slice body);
void http_answer_json_take(struct http_request *request, unsigned code, cJSON *body);
/* One line of plain text. */
void http_answer_text(struct http_request *request, unsigned code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* 200, with `head` (copied) and then what the HTTP thread renders: for a body that takes long and
 * needs nothing of the loop. `ctx` must outlive the server. */
typedef void http_render_fn(const void *ctx, struct buf *out);
void http_answer_rendered(struct http_request *request, const char *content_type, struct slice head,
                          http_render_fn *render, const void *ctx);

#endif
