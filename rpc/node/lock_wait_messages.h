/* Waits for locks as messages of node.proto. A message lives wholly in the arena. */
#ifndef FLOTILLA_RPC_NODE_LOCK_WAIT_MESSAGES_H
#define FLOTILLA_RPC_NODE_LOCK_WAIT_MESSAGES_H

#include "flotilla/v1/node.pb-c.h"
#include "rpc/grpc/message.h"
#include "rpc/node/lock_waits.h"

Flotilla__V1__LockWait *rpc_lock_wait_to_proto(struct arena *arena,
                                               const struct range_contention *from);
/* The result borrows from the message. */
struct range_contention rpc_lock_wait_from_proto(const Flotilla__V1__LockWait *from);

/* The longest waits in the store now. `store` may be NULL. */
Flotilla__V1__LockWaits *rpc_lock_waits_to_proto(struct arena *arena, struct range_store *store);
/* `into` is zeroed, and needs rpc_lock_waits_done. */
void rpc_lock_waits_from_proto(const Flotilla__V1__LockWaits *from, struct rpc_lock_waits *into);

#endif
