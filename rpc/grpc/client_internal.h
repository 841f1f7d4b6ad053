/* What the client's files share: client.c (channels and unary calls), client_stream.c, link.c,
 * failover.c. */
#ifndef FLOTILLA_RPC_CLIENT_INTERNAL_H
#define FLOTILLA_RPC_CLIENT_INTERNAL_H

#include "rpc/grpc/channel.h"
#include "rpc/grpc/client.h"
#include "rpc/grpc/core.h"
#include "rpc/grpc/cork.h"
#include "rpc/grpc/stream_internal.h"
#include "rpc/limits.h"

struct rpc_client {
    struct rpc_loop *loop;
    char *address;                  /* owned */
    const char *server;             /* who is expected there; static */
    struct rpc_channel *channel;    /* of the last call; counted; NULL before the first */
    uint32_t connect_timeout_ms;    /* of a channel, unless the one before was too slow */
    struct rpc_timer stuck_timer;   /* with TLS */
    uint64_t announced_certificate; /* the last that a server announced without having shown it */
    bool answered;                  /* a unary call has succeeded */
    struct rpc_cork cork;           /* of unary calls */
    struct list_node calls;         /* unary, not answered yet */
    struct list_node streams;       /* open */
};

/* A reference to the channel for a new call of `method`. */
struct rpc_channel *rpc_client_channel(struct rpc_client *client, const char *method);
/* Appends the name of client_name.h, if there is one. Not after an identity, which leaves no room.
 */
void rpc_client_write_name(const struct rpc_client *client,
                           struct rpc_handshake_metadata *metadata);
/* Tries to connect now, whatever the channel's own back-off says. */
void rpc_client_hurry(struct rpc_client *client);
/* If it is still connecting, its calls and streams end as if their time were over: true. Their
 * callbacks come later. The channel goes on connecting. */
bool rpc_client_stop_waiting(struct rpc_client *client);

#endif
