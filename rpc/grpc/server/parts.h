/* Answering a unary call with bytes that are not copied. Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SERVER_PARTS_H
#define FLOTILLA_RPC_SERVER_PARTS_H

#include "base/containers/arena.h"
#include "base/resources/answer_room.h"
#include "rpc/grpc/server/server.h"

/* Consumes the call. The message is the parts in a row, at most the server's answer_bytes_max.
 * They lie in `arena`, which is taken, and which any thread must be able to free. `ticket` is taken
 * too, and pays for them until they are sent; with NULL the pool of answers does. */
void rpc_call_reply_parts_take(struct rpc_call *call, const struct slice *parts, size_t count,
                               struct arena *arena, struct answer_ticket *ticket);
/* Whether it has come by rpc_server_take_local. Its caller gets a copy of the parts. */
bool rpc_call_is_local(const struct rpc_call *call);

#endif
