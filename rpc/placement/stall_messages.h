/* A node's stalls (base/control/stall.h) in its heartbeat. Private to rpc/placement/. */
#ifndef FLOTILLA_RPC_PLACEMENT_STALL_MESSAGES_H
#define FLOTILLA_RPC_PLACEMENT_STALL_MESSAGES_H

#include "base/control/stall.h"
#include "rpc/placement/placement_messages.h"

void placement_stalls_to_proto(struct arena *arena, const struct stalls *stalls,
                               Flotilla__V1__HeartbeatRequest *request);
/* A cause of a later release counts as STALL_OTHER. */
struct stalls placement_stalls_from_proto(const Flotilla__V1__HeartbeatRequest *request);

#endif
