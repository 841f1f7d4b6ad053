/* One JSON request as a gRPC call, with its answers as lines of JSON. Threads: the loop's. */
#ifndef FLOTILLA_ETCD_JSON_CALL_H
#define FLOTILLA_ETCD_JSON_CALL_H

#include "etcd/json/server.h"
#include "rpc/grpc/client.h"

struct etcd_json_route;

/* Zeroed is ready for use. */
struct etcd_json_call {
    const struct etcd_json_route *route;
    struct rpc_stream *stream; /* NULL: the call is over */
    struct buf lines;          /* answers that the owner has not taken yet */
    enum rpc_code code;
    bool accepted; /* the gateway has answered without an error */
    bool answered; /* the last line has been added */
    bool changed;  /* set by each new line and by the end; the owner clears it */
};

struct etcd_json_request {
    const struct etcd_json_config *config;
    struct rpc_client *client;     /* of the gateway */
    const struct rpc_proxy *proxy; /* NULL: plaintext */
    const char *host;              /* under which the client reached this port; may be NULL */
    const char *path;
    struct slice body;
};

/* A bad path or body is answered at once, and so is what clients ask before they log in. */
void etcd_json_call_start(struct etcd_json_call *call, const struct etcd_json_request *request);
/* Answers with an error, unless the call has been answered. */
void etcd_json_call_fail(struct etcd_json_call *call, enum rpc_code code, struct slice text);
/* Cancels the call, runs the loop until it is over, and zeroes it. */
void etcd_json_call_done(struct etcd_json_call *call, struct rpc_loop *loop);

#endif
