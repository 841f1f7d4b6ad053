/* Recognizing, remembering and naming peers of another internal protocol. */
#include "rpc/link/other_protocol.h"

#include <stdio.h>

#include "base/mutex.h"
#include "rpc/link/handshake.h"

/* A link that is refused dials again every two seconds, so a peer that stays is met again. */
#define RECENT_US 10000000u

/* Over the meetings of all loops, which are rare. */
static pthread_mutex_t meetings_lock = PTHREAD_MUTEX_INITIALIZER;

/* A refusal has no metadata, but every release words it as rpc/link/handshake.c does. */
uint32_t rpc_protocol_of_refusal(const struct rpc_status *status) {
    if (status->code != RPC_FAILED_PRECONDITION) return 0;
    return reason_protocol_of_released_text(status->text);
}

void rpc_protocol_note(struct rpc_loop *loop, struct rpc_protocol_meeting *meeting,
                       uint32_t protocol, const char *address) {
    if (protocol == 0 || protocol == RPC_PROTOCOL_VERSION) return;
    mutex_lock(&meetings_lock);
    meeting->protocol = protocol;
    meeting->at_us = rpc_loop_now_us(loop);
    (void)snprintf(meeting->address, sizeof(meeting->address), "%s", address); /* may be cut */
    mutex_unlock(&meetings_lock);
}

void rpc_protocol_print(uint32_t protocol, struct buf *out) {
    buf_printf(out, " speaks internal protocol version %u%s, and this binary version %u", protocol,
               protocol == RPC_PROTOCOL_FIRST ? " (release d9f6cc8c)" : "", RPC_PROTOCOL_VERSION);
}

static bool explain(struct rpc_loop *loop, const struct rpc_protocol_meeting *meeting,
                    const char *who, struct buf *out) {
    mutex_lock(&meetings_lock);
    const struct rpc_protocol_meeting last = *meeting;
    mutex_unlock(&meetings_lock);
    if (!last.protocol || rpc_loop_now_us(loop) - last.at_us > RECENT_US) return false;
    buf_printf(out, "%s%s %s", out->len ? "; " : "", who, last.address);
    rpc_protocol_print(last.protocol, out);
    return true;
}

bool rpc_protocol_explain_server(struct rpc_loop *loop, struct buf *out) {
    return explain(loop, &rpc_loop_other_protocols(loop)->server, "the server at", out);
}

bool rpc_protocol_explain_caller(struct rpc_loop *loop, struct buf *out) {
    return explain(loop, &rpc_loop_other_protocols(loop)->caller, "the router or node calling from",
                   out);
}
