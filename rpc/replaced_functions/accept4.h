/* Connections are let in while there is room for them, and refused while there is none: accept.c.
 * Threads: any. */
#ifndef FLOTILLA_RPC_ACCEPT_H
#define FLOTILLA_RPC_ACCEPT_H

#include <stdint.h>

/* Holds a descriptor back, to be able to refuse when there is no other. Idempotent. */
void rpc_accept_prepare(void);

/* Shuts down the connections that this process has accepted at `port`; their descriptors stay the
 * core's. Without /proc it does nothing. Any thread. */
void rpc_accept_disconnect_all(uint16_t port);

#endif
