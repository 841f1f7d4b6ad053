/* Peers that speak another internal protocol (rpc/link/handshake.h). Nothing can be done with them,
 * so a loop remembers the last one that it has met, for clients and for status to be told.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_OTHER_PROTOCOL_H
#define FLOTILLA_RPC_OTHER_PROTOCOL_H

#include "rpc/grpc/loop.h"
#include "rpc/grpc/status.h"

#define RPC_PROTOCOL_FIRST 1u /* of release d9f6cc8c */
#define RPC_PROTOCOL_WAY_OUT \
    "stop every process, then start all with the new binary (docs/upgrading.md)"

/* The protocol of a server that ended a handshake with this status; 0: that was not the reason. */
uint32_t rpc_protocol_of_refusal(const struct rpc_status *status);
/* Appends " speaks internal protocol ...", to follow the name of a peer. */
void rpc_protocol_print(uint32_t protocol, struct buf *out);

#endif
