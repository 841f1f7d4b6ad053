/* One face for all versions of the gRPC core (README.md). Threads: any. */
#ifndef FLOTILLA_RPC_GRPC_COMPAT_COMPAT_H
#define FLOTILLA_RPC_GRPC_COMPAT_COMPAT_H

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#include "base/slice.h"

/* grpc_init(), after the set-up that this version needs. grpc_shutdown() undoes it. */
void rpc_core_init(void);

/* Whether the core may pass what it reads during a TLS handshake to another thread. */
bool rpc_core_moves_handshakes(void);

/* Each appends up to RPC_CORE_ARGS_MAX arguments that only some versions have. `calls_max` is the
 * number of calls that may wait in a server's core until a loop takes them. */
#define RPC_CORE_ARGS_MAX 6
void rpc_core_add_channel_args(grpc_arg *args, size_t *count);
void rpc_core_add_server_args(grpc_arg *args, size_t *count, uint32_t calls_max);

/* Gives a client the authorities in `ca_pem`, and its own certificate unless `identity` is NULL. */
void rpc_core_set_certificates_take(grpc_tls_credentials_options *options, const char *ca_pem,
                                    grpc_tls_identity_pairs *identity);

/* From now on, `note` hears OpenSSL's reason for each TLS handshake that fails, on any thread. Only
 * for servers: it may replace a function of OpenSSL. */
typedef void rpc_handshake_failure_fn(const char *reason);
void rpc_core_report_failed_handshakes(rpc_handshake_failure_fn *note);

/* The core tells some causes only in words, which differ by version. Appends what 1.51 would have
 * said in place of `text`. False: it would have said the same, or nobody reads those words. */
bool rpc_core_reword(struct slice text, struct buf *out);

#endif
