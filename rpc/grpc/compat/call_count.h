/* gRPC 1.51 stops counting a call when either side resets it, but keeps its memory until a loop has
 * taken and ended it. Current cores count a call until it is freed. This makes 1.51 do so too, and
 * does nothing with other cores. Only for servers: it takes the place of functions of the core. */
#ifndef FLOTILLA_RPC_GRPC_COMPAT_CALL_COUNT_H
#define FLOTILLA_RPC_GRPC_COMPAT_CALL_COUNT_H

#include <stdint.h>

/* Before any port opens. The core may hold the established streams, further calls by the size of
 * the clients' share, and the spare ones of server/call_bound.h. Others get HTTP/2's
 * REFUSED_STREAM, which tells their client that nothing was done. */
void rpc_core_bound_calls(uint64_t share_bytes);
/* 1: a stream is established, which means that the server's headers were sent before any reset.
 * -1: such a stream is over. Any thread. */
void rpc_core_count_established(int change);

#endif
