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

struct rpc_protocol_meeting {
    uint32_t protocol; /* 0: there was none */
    uint64_t at_us;
    char address[128]; /* cut off */
};

struct rpc_other_protocols {
    struct rpc_protocol_meeting server,
        caller; /* one that this loop dialled, one that it refused */
};

struct rpc_other_protocols *rpc_loop_other_protocols(struct rpc_loop *loop);

/* The protocol of a server that ended a handshake with this status; 0: that was not the reason. */
uint32_t rpc_protocol_of_refusal(const struct rpc_status *status);
/* Does nothing for protocol 0, or this program's own. */
void rpc_protocol_note(struct rpc_loop *loop, struct rpc_protocol_meeting *meeting,
                       uint32_t protocol, const char *address);
/* Appends " speaks internal protocol ...", to follow the name of a peer. */
void rpc_protocol_print(uint32_t protocol, struct buf *out);
/* Each appends a sentence about a peer that was met in the last seconds. False: there was none. */
bool rpc_protocol_explain_server(struct rpc_loop *loop, struct buf *out);
bool rpc_protocol_explain_caller(struct rpc_loop *loop, struct buf *out);

#endif
