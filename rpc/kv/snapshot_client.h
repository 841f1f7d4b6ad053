/* A client of KeyValue.HoldSnapshot that goes on over lost connections.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_SNAPSHOT_CLIENT_H
#define FLOTILLA_RPC_KV_SNAPSHOT_CLIENT_H

#include "rpc/link/failover.h"

struct snapshot_client;

struct snapshot_client_events {
    /* A server has confirmed the hold. It does so every few seconds. */
    void (*held)(void *ctx, uint64_t version);
    /* No server holds it at present, and it dials again. */
    void (*lost)(void *ctx, enum rpc_failover_verdict verdict, struct slice why);
    /* Nothing more comes. The code is INVALID_ARGUMENT or PERMISSION_DENIED. */
    void (*over)(void *ctx, const struct rpc_status *status);
};

/* A `version` of 0 is the present one. The address as kv_client_config's. It borrows `events`. */
struct snapshot_client *snapshot_client_new(struct rpc_loop *loop, const char *address,
                                            uint64_t version,
                                            const struct snapshot_client_events *events, void *ctx);
void snapshot_client_free(struct snapshot_client *client); /* not within its events */

#endif
