/* The sender of a request to flotilla.v1.KeyValue, and the router that serves it. */
#ifndef FLOTILLA_RPC_KV_KV_CALLER_H
#define FLOTILLA_RPC_KV_KV_CALLER_H

#include "range/router/router.h"
#include "rpc/grpc/server/server.h"

/* What the parts of the service work with. */
struct kv_backend {
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct router *router;
};

/* Valid until the call is answered, or the stream's on_close has returned. */
struct kv_caller {
    const struct kv_backend *backend;
    struct rpc_call *call;     /* either this */
    struct rpc_stream *stream; /* or this */
    struct slice user;         /* empty: root or insecure, who may do everything */
    /* Of a call, which may outlive its server: the policy at its arrival. Who keeps the caller
     * beyond the handler takes a reference. Streams follow the server's policy. */
    struct access_policy *policy;
};

#endif
