/* flotilla.v1.Node/TakeActivity: the leading member of placement asks each node what it has done
 * since it was last asked. A method of its own, not more fields in the heartbeat: a server refuses
 * fields that it does not know, and no figure for people is worth a refused heartbeat.
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_NODE_ACTIVITY_H
#define FLOTILLA_RPC_NODE_ACTIVITY_H

#include "base/telemetry/metrics.h"
#include "range/activity.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/node/lock_waits.h"
#include "rpc/node/node_service.h"

struct rpc_node_activity {
    enum rpc_node_state state;
    bool insecure;         /* it accepts plaintext */
    uint64_t memory_bytes; /* resident now; 0: not known */
    uint64_t interval_us;  /* that all below is of; positive */
    uint64_t processor_us;
    uint64_t
        write_latency[METRIC_HISTOGRAM_BUCKETS]; /* writes by their time at the leader, in us */
    struct range_activity store;                 /* its times are on the asker's clock */
    struct rpc_lock_waits waits;                 /* at this moment; not redacted */
    struct rpc_client_writes client_writes;
};

/* Before the server starts. */
void rpc_node_serve_activity(struct rpc_node *node);

/* `activity` is NULL unless the code is OK, and borrowed. */
typedef void rpc_node_activity_fn(void *ctx, const struct rpc_status *status,
                                  const struct rpc_node_activity *activity);
/* Another node than `whom` refuses. The callback comes exactly once, never before this returns;
 * before rpc_client_free returns at the latest. */
void rpc_node_take_activity(struct rpc_client *client, const struct rpc_identity *whom,
                            uint64_t timeout_us, rpc_node_activity_fn *done, void *ctx);

#endif
