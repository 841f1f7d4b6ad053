/* The console's views over gRPC (flotilla.v1.Placement/Console): for `flotilla top`, and for a
 * member that forwards a question to the leading one. docs/console/README.md has views and
 * parameters. Threads: the loop thread. */
#ifndef FLOTILLA_RPC_CONSOLE_SERVICE_H
#define FLOTILLA_RPC_CONSOLE_SERVICE_H

#include "rpc/grpc/client.h"
#include "rpc/grpc/server/server.h"

#define RPC_CONSOLE_PARAMETERS_MAX 16u

/* All of it is borrowed. */
struct rpc_console_query {
    const char *view; /* "nodes" */
    uint32_t count;
    struct rpc_console_parameter {
        const char *name, *value;
    } parameters[RPC_CONSOLE_PARAMETERS_MAX];
    bool forwarded;   /* by a member, which has checked the caller: it goes no further */
    const char *user; /* who asks (rpc/security/viewer.h); a client leaves it NULL */
    /* Where the user is, for the audit log: "ipv4:127.0.0.1:41234". NULL: it is not sent on. */
    const char *address;
    bool in_plaintext;           /* it has come to this server without TLS */
    const struct rpc_call *call; /* that it has come with, until the answer; NULL: by HTTP */
};

/* `json` is empty unless the code is OK. Both are valid during the callback. */
typedef void rpc_console_answer_fn(void *ctx, const struct rpc_status *status, struct slice json);

struct rpc_console_service {
    /* Calls `done` exactly once, now or later. */
    void (*ask)(void *ctx, const struct rpc_console_query *query, rpc_console_answer_fn *done,
                void *done_ctx);
    void *ctx;
};

/* To a server that has not started yet; `service` must outlive it. */
void rpc_console_serve(struct rpc_server *server, struct rpc_console_service *service);
/* Likewise for a node, which answers the views that placement's leader forwards to it. */
void rpc_console_serve_node(struct rpc_server *server, struct rpc_console_service *service);
/* Likewise for the views of data. */
void rpc_console_serve_data(struct rpc_server *server, struct rpc_console_service *service);

/* The callback comes exactly once, never before this returns; before rpc_client_free returns at
 * the latest. */
void rpc_console_ask(struct rpc_client *client, const struct rpc_console_query *query,
                     uint64_t timeout_us, rpc_console_answer_fn *done, void *ctx);
/* Likewise, for a forwarded query to a node. */
void rpc_console_ask_node(struct rpc_client *client, const struct rpc_console_query *query,
                          uint64_t timeout_us, rpc_console_answer_fn *done, void *ctx);
void rpc_console_ask_data(struct rpc_client *client, const struct rpc_console_query *query,
                          uint64_t timeout_us, rpc_console_answer_fn *done, void *ctx);

#endif
