/* Asking a node what it knows (flotilla.v1.Node/Status), placement or not.
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_NODE_STATUS_H
#define FLOTILLA_RPC_NODE_STATUS_H

#include "base/resources/reached.h"
#include "base/resources/tenants.h"
#include "range/contention.h"
#include "range/drain.h"
#include "range/store.h"
#include "rpc/grpc/client.h"
#include "rpc/node/node_service.h"

struct rpc_node_replica {
    uint64_t range_id, replica_id, term;
    bool leads;
    uint64_t leader_node; /* 0: it knows none */
    uint64_t commit_index, applied_index;
    uint64_t followers_behind; /* leads: entries */
    uint64_t data_bytes;
};

struct rpc_node_peer {
    uint64_t node_id;
    struct slice address;
    enum range_hearing hearing;
};

struct rpc_node_status {
    uint64_t cluster_id, node_id;
    enum rpc_node_state state;
    bool serves_clients;
    struct slice advertise_client;        /* empty: none */
    uint64_t placement_answered_ms;       /* ago; UINT64_MAX: never */
    uint64_t disk_bytes, disk_free_bytes; /* disk_bytes 0: not known */
    bool disk_at_reserve;
    uint32_t lag_count; /* of the ranges that it leads */
    const struct range_lag *lags;
    uint32_t peer_count, replica_count; /* 0 when brief */
    const struct rpc_node_peer *peers;
    const struct rpc_node_replica *replicas;
    uint32_t lock_wait_count;
    const struct range_contention *lock_waits;
    struct budget budget;       /* without rest_bytes */
    uint64_t client_used_bytes; /* of the budget's client_bytes */
    uint32_t limit_count;       /* of those that it has reached */
    const struct limit_report *limits;
    uint32_t client_count;
    const struct tenant_load *clients; /* the busiest */
};

/* A static text that completes "it is ...". */
const char *rpc_node_state_name(enum rpc_node_state state);

/* Everything is valid during the callback; `node` is NULL unless the code is OK. */
typedef void rpc_node_status_fn(void *ctx, const struct rpc_status *status,
                                const struct rpc_node_status *node);
/* `brief`: neither peers nor replicas, however many there are. The callback comes exactly once,
 * never before this returns; before rpc_client_free returns at the latest. */
void rpc_node_status_ask(struct rpc_client *client, bool brief, uint64_t timeout_us,
                         rpc_node_status_fn *done, void *ctx);

#endif
