/* What the loop, its channels and its listeners need of TLS. Threads: the loop's, unless said. */
#ifndef FLOTILLA_RPC_SECURITY_TLS_INTERNAL_H
#define FLOTILLA_RPC_SECURITY_TLS_INTERNAL_H

#include "rpc/security/tls/tls.h"
#include "rpc/security/tls/tls_files.h"

/* From now until rpc_tls_free, the loop reloads the files and warns of their expiry. */
void rpc_tls_watch(struct rpc_tls *tls, struct rpc_loop *loop);
/* Reloads the files now if that is overdue, as after a library's loop has stood still between two
 * calls. Only from a timer, or while the loop does not run. NULL is fine. */
void rpc_tls_catch_up(struct rpc_tls *tls);
/* A reference to the files in use. Any thread. */
struct tls_files *rpc_tls_files(struct rpc_tls *tls);
bool rpc_tls_uses(const struct rpc_tls *tls, const struct tls_files *files);
uint32_t rpc_tls_connection_age_ms_max(const struct rpc_tls *tls);

struct rpc_tls_observer {
    struct list_node node; /* removing it ends the reports */
    void (*on_files)(struct rpc_tls_observer *observer, const struct tls_files *files);
};

/* Reports the files in use at once, and again after each reload that changes them. */
void rpc_tls_observe(struct rpc_tls *tls, struct rpc_tls_observer *observer);

/* tls_failures.c: a server counts and logs the TLS handshakes that fail, accepted or dialled. The
 * gRPC core does not tell the peer's address.
 *
 * Threads: any. */

void tls_failures_enable(void); /* a mere client learns of them from its calls */

#endif
