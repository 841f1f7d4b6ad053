/* Which resolver the gRPC core uses for names. */
#ifndef FLOTILLA_RPC_RESOLVER_H
#define FLOTILLA_RPC_RESOLVER_H

/* Chooses the C library's, unless GRPC_DNS_RESOLVER is set. The core's driver for c-ares can use a
 * descriptor after its close, when another thread has the number (fixed in gRPC 1.58).
 *
 * It sets that variable: call it before rpc_core_prepare_program. */
void rpc_resolver_use_system(void);

#endif
