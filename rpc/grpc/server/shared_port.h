/* HTTP/1 beside gRPC on one port. The core listens, and our accept4 shows each connection here
 * before the core gets it. Its first bytes are only peeked at (first_bytes.h), so the server that
 * gets the socket makes the handshake itself, with all of its guards.
 *
 * A connection that has not sent enough waits here, on a thread of the port's, for as long as a
 * handshake may take. When too many wait, the host that has most loses its oldest.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_SHARED_PORT_H
#define FLOTILLA_RPC_GRPC_SERVER_SHARED_PORT_H

#include "rpc/grpc/server/listen_addresses.h"

struct rpc_shared_port;

struct rpc_shared_port_config {
    const char *listen; /* HOST:PORT of a started server, with the port that it has bound */
    /* Offers a connection of HTTP/1. True: `fd` is taken; otherwise the core gets it. It is called
     * on any thread, under a lock, and must not wait. */
    bool (*offer)(void *ctx, int fd, bool tls);
    void *ctx;
};

/* INVALID or IO, with a sentence. */
enum status rpc_shared_port_new(const struct rpc_shared_port_config *config, struct buf *error,
                                struct rpc_shared_port **ret_port) MUST_CHECK;
/* Closes the connections that wait. Nothing is offered afterwards. NULL is fine. */
void rpc_shared_port_free(struct rpc_shared_port *port);

/* ---- for accept4 ---- */
struct rpc_accepted {
    int listener;
    int fd;
};

/* For every connection that was just accepted. True: it goes to HTTP, or waits to be sorted. */
bool rpc_shared_port_divert(struct rpc_accepted accepted);
/* As accept(2), for a connection that has waited here and turned out to be the core's. -1: none. */
int rpc_shared_port_accept(int listener, struct sockaddr *address, socklen_t *address_len);

#endif
