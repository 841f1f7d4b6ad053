/* Unary calls that travel in a stream, a *pipe*, which saves the cost of a gRPC call for each.
 *
 * The method's handler gets an rpc_call like any other, with the credentials of the pipe. It counts
 * against the server's bounds, has an account of its own, and is timed and audited under its own
 * path. The pipe's service only frames requests and answers.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_GRPC_PIPED_H
#define FLOTILLA_RPC_GRPC_PIPED_H

#include "rpc/grpc/client.h"

/* The server's header: the paths of the methods that the pipe takes, with commas. */
#define RPC_PIPED_METHODS_KEY "flotilla-methods"
/* Its header that says that the pipe takes the steps of transactions. */
#define RPC_PIPED_TRANSACTIONS_KEY "flotilla-transactions"

bool rpc_methods_include(struct slice methods, const char *path);

/* ---- at the client ---- */

/* That header; empty if the server sent none. It is borrowed, between on_open and on_close. */
struct slice rpc_stream_piped_methods(const struct rpc_stream *pipe);

/* ---- at the server ---- */

struct rpc_piped_call {
    const char *method; /* a unary one of the pipe's server, with the pipe's role */
    struct slice request;
    uint64_t timeout_us; /* 0: none */
    uint64_t arrived_us;
    /* Comes exactly once: possibly at once, and even after the pipe or its server is gone. */
    rpc_response_fn *done;
    void *ctx;
};

/* As rpc_stream_accept, and announces the methods, which are static text. NULL: none. */
void rpc_stream_accept_pipe(struct rpc_stream *stream, const char *methods,
                            const struct rpc_stream_events *events, void *ctx);
/* Only before the pipe's on_close. The call is borrowed until this returns. */
void rpc_server_take_piped(struct rpc_stream *pipe, const struct rpc_piped_call *piped);

#endif
