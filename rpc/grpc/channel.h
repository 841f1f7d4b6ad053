/* A channel of the core with its credentials. Those never change, so a client replaces its channel
 * when the certificates do, or to give a connection more time. Each call holds a reference: the old
 * connection ends with its last.
 *
 * Threads: the loop's. */
#ifndef FLOTILLA_RPC_CHANNEL_H
#define FLOTILLA_RPC_CHANNEL_H

#include "rpc/grpc/core.h"

struct rpc_channel {
    uint32_t refs;
    grpc_channel *core;
    struct tls_client *tls; /* NULL: plaintext */
    bool server_renewed;    /* a stream has heard that the server has another certificate by now */
    uint32_t connect_timeout_ms;
    bool too_slow;    /* that was not enough, and a successor may have more */
    bool passed_over; /* its server did not serve, and the next connection may reach another */
    bool connected;   /* ever: a call was answered, or a stream opened */
};

/* With TLS, it connects only to a server whose certificate entitles it to serve `method`. */
struct rpc_channel *rpc_channel_new(struct rpc_loop *loop, const char *address, const char *method,
                                    uint32_t connect_timeout_ms);
struct rpc_channel *rpc_channel_ref(struct rpc_channel *channel);
void rpc_channel_unref(struct rpc_channel *channel); /* NULL is fine */
/* A call on it has ended with that text. */
void rpc_channel_note_end(struct rpc_channel *channel, struct slice status_text);
/* A new call of `method` may use it. */
bool rpc_channel_usable(const struct rpc_channel *channel, const char *method);
/* An attempt to connect is under way, and none has failed since its last connection. */
bool rpc_channel_connecting(const struct rpc_channel *channel);
/* An attempt to connect has failed, and none has succeeded since. */
bool rpc_channel_failed(const struct rpc_channel *channel);
/* It was connected, and is not. */
bool rpc_channel_lost(const struct rpc_channel *channel);
/* Either side has replaced the certificate of its connection. */
bool rpc_channel_outdated(const struct rpc_channel *channel);
/* It tries to connect with outdated certificates, perhaps for ever. */
bool rpc_channel_stuck(const struct rpc_channel *channel);

#endif
