/* Sends the concurrent attempts of a unary caller through pipes (rpc/grpc/piped.h).
 *
 * A pipe to a server is opened when two attempts meet there. An attempt takes it only if it is
 * open, and its server has listed the method. Any other attempt remains a gRPC call of its own.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_CLIENT_JOINER_H
#define FLOTILLA_RPC_KV_CLIENT_JOINER_H

#include "rpc/link/unary_caller.h"

struct kv_joiner;

/* `addresses` are the caller's, and are copied. Free it before the caller is moved or freed. */
struct kv_joiner *kv_joiner_new(struct rpc_loop *loop, struct rpc_unary_caller *caller,
                                const char *addresses);
/* Its attempts fail. Not within a callback. NULL is fine. */
void kv_joiner_free(struct kv_joiner *joiner);

#endif
