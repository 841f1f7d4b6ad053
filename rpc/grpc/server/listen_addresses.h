/* The sockets that HOST:PORT stands for. A server listens on all of them or on none: otherwise two
 * servers share one name and port, and each client reaches one of them by chance.
 *
 * Threads: any. Resolving a name blocks. */
#ifndef FLOTILLA_RPC_LISTEN_ADDRESSES_H
#define FLOTILLA_RPC_LISTEN_ADDRESSES_H

#include <netinet/in.h>

#include "base/slice.h"
#include "base/status.h"

#define RPC_LISTEN_ADDRESSES_MAX 16u

union rpc_socket_address {
    struct sockaddr_in6 v6; /* the largest comes first, so that {0} clears all bytes */
    struct sockaddr_in v4;
    struct sockaddr any;
};

struct rpc_listen_addresses {
    uint32_t count; /* at least 1; no two are the same */
    union rpc_socket_address items[RPC_LISTEN_ADDRESSES_MAX];
};

/* Leaves out the addresses of a family that this machine lacks, if others remain. Fails with a
 * sentence: UNAVAILABLE if the name does not resolve now, else INVALID. */
enum status rpc_listen_resolve(const char *listen, struct buf *error,
                               struct rpc_listen_addresses *ret_addresses) MUST_CHECK;
/* Gives all of them this port: the one that the first got for port 0. */
void rpc_listen_set_port(struct rpc_listen_addresses *addresses, uint16_t port);
/* A bound socket that does not block or listen, or a negative errno. [::] includes IPv4. */
int rpc_listen_bind(const union rpc_socket_address *address);
/* Says that `address` of `listen` could not be bound because of the errno `cause`, and what to do.
 * Returns LOCKED if the port is taken, INVALID if it can never be bound, and else UNAVAILABLE, as
 * for an address that is not assigned yet. */
enum status rpc_listen_explain(const char *listen, const union rpc_socket_address *address,
                               int cause, struct buf *error) MUST_CHECK;

/* Whether the loopback address of AF_INET or AF_INET6 is there. The gRPC core decides likewise. */
bool rpc_listen_has_family(sa_family_t family);
bool rpc_listen_is_wildcard(const union rpc_socket_address *address);
/* Appends "127.0.0.1:7001" or "[::1]:7001". An IPv6 zone is written as in a URI, behind "%25". */
void rpc_listen_format(const union rpc_socket_address *address, struct buf *out);

#endif
