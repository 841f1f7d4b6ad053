/* recvmsg() for the gRPC core. It paces all connections (pacing.h), and bounds those on which no
 * call has shown valid credentials yet, like sshd's MaxStartups.
 *
 * They get half of the descriptors for connections, RPC_UNAUTHENTICATED_CONNECTIONS_MAX at most;
 * then the host that has most loses its oldest. Only RPC_UNAUTHENTICATED_BYTES_MAX are read from
 * each. Unless those hold a call that authenticates, it is closed. Beyond
 * RPC_UNAUTHENTICATED_CALLS_MAX, so are those that have begun more than an equal share of them.
 *
 * Threads: add and count_calls from any; the others from the server's loop thread. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_RECVMSG_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_RECVMSG_H

#include <stdint.h>

struct rpc_unauthenticated;

/* For the connections that this process accepts at `port` from now on. */
struct rpc_unauthenticated *rpc_unauthenticated_new(uint16_t port);
void rpc_unauthenticated_free(struct rpc_unauthenticated *set); /* NULL is fine */

/* A socket that was just accepted, at whatever port. It stays the caller's. */
void rpc_unauthenticated_add(int fd);
/* Calls begin on the socket that this thread has read last: the core decrypts right after it reads.
 * Returns how many it has begun in all; 0 once it has authenticated. */
uint32_t rpc_unauthenticated_count_calls(uint32_t calls);
/* It has authenticated. `peer` as the core writes it: "ipv4:127.0.0.1:41234". */
void rpc_unauthenticated_remove(struct rpc_unauthenticated *set, const char *peer);
/* Closes those that had sent too much at the last sweep already, and forgets closed ones. */
void rpc_unauthenticated_sweep(struct rpc_unauthenticated *set);

#endif
