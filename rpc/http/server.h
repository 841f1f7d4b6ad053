/* The HTTP side of a server process: metrics, health, and the console of placement.
 *
 * libmicrohttpd reads and writes on a thread of its own, so a slow or hostile client never holds
 * the loop. Only GET and HEAD are served. The port follows the process's gRPC port: it speaks TLS
 * with the same certificates, knows the same users, and checks a route's role in the same place
 * (rpc/security/authorize.h).
 *
 * Threads: the loop thread. Handlers run there too, so they read its state without locks. */
#ifndef FLOTILLA_RPC_HTTP_SERVER_H
#define FLOTILLA_RPC_HTTP_SERVER_H

#include "base/json.h"
#include "rpc/server.h"

struct http_server;
struct http_request; /* valid until it is answered */

struct http_route {
    const char *path;   /* "/api/v1/nodes"; static */
    enum rpc_role role; /* checked before the handler is called */
    /* Answers exactly once: now, or later on the loop thread, before http_server_free. */
    void (*handle)(void *ctx, struct http_request *request);
};

/* `rpc` lends its certificates, users and audit log, and must outlive the result. */
struct http_server *http_server_new(struct rpc_loop *loop, struct rpc_server *rpc);
/* Before http_server_start. The routes are borrowed for the server's life. */
void http_server_add(struct http_server *server, const struct http_route *routes, size_t count,
                     void *ctx);
/* `listen` is HOST:PORT; port 0 takes a free one. LOCKED: the port is taken; IO, INVALID. Each with
 * a sentence. */
enum status http_server_start(struct http_server *server, const char *listen,
                              struct buf *error) MUST_CHECK;
uint16_t http_server_port(const struct http_server *server);
void http_server_free(struct http_server *server); /* NULL is fine */

const char *http_request_path(const struct http_request *request);
/* A parameter of the query, decoded. NULL: there is none. */
const char *http_request_parameter(const struct http_request *request, const char *name);

/* `code`: 200 and the like. `content_type` is static; `body` is copied. */
void http_answer(struct http_request *request, unsigned code, const char *content_type,
                 struct slice body);
void http_answer_json_take(struct http_request *request, unsigned code, cJSON *body);

#endif
