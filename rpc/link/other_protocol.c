/* Recognizing, remembering and naming peers of another internal protocol. */
#include "rpc/link/other_protocol.h"

#include "rpc/link/handshake.h"

/* A refusal has no metadata, but every release words it as rpc/link/handshake.c does. */
uint32_t rpc_protocol_of_refusal(const struct rpc_status *status) {
    if (status->code != RPC_FAILED_PRECONDITION) return 0;
    return reason_protocol_of_released_text(status->text);
}

void rpc_protocol_print(uint32_t protocol, struct buf *out) {
    buf_printf(out, " speaks internal protocol version %u%s, and this binary version %u", protocol,
               protocol == RPC_PROTOCOL_FIRST ? " (release d9f6cc8c)" : "", RPC_PROTOCOL_VERSION);
}
