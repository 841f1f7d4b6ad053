/* What the node service's files share: node_service.c (life, transport), node_status.c (what it
 * knows), node_peers.c (the streams to other nodes), node_sessions.c (the streams of routers),
 * node_relays.c (those that go on to another node). */
#ifndef FLOTILLA_RPC_NODE_INTERNAL_H
#define FLOTILLA_RPC_NODE_INTERNAL_H

#include "base/containers/list.h"
#include "base/telemetry/metrics.h"
#include "rpc/link/peers.h"
#include "rpc/node/node_lanes.h"
#include "rpc/node/node_service.h"

/* Totals as of the last TakeActivity (node_activity.c). */
struct rpc_node_told {
    uint64_t at_us, processor_us;
    uint64_t write_latency[METRIC_HISTOGRAM_BUCKETS];
};

struct rpc_node {
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct range_transport transport;
    /* NULL before start and after stop. Senders on worker threads may use it: they stop before the
     * store is freed. */
    _Atomic(struct range_store *) store;
    struct rpc_identity identity;
    struct rpc_turn_hook hook; /* the loop thread takes turns of the store, from start to stop */
    struct rpc_turn_hook policy_hook;   /* from start to stop */
    const struct access_policy *policy; /* that the store has a reference to */
    bool stopped;
    bool awaits_birth;        /* rpc_node_set_born */
    bool keeps_streams;       /* rpc_node_keep_streams */
    rpc_node_facts_fn *facts; /* NULL: none */
    void *facts_ctx;
    struct rpc_peers peers;
    struct rpc_node_lanes *lanes;
    struct list_node doors;  /* struct node_door (node_sessions.c), one for each loop */
    struct list_node relays; /* struct node_relay; loop thread */
    uint32_t relay_count;
    struct rpc_node_told told;
};

void rpc_node_peers_init(struct rpc_node *node);
void rpc_node_answer_status(void *ctx, struct rpc_call *call, struct slice request);
rpc_open_fn rpc_node_open_raft, rpc_node_open_snapshot, rpc_node_open_relay;
/* Tells every loop of `store`, `identity` and `stopped`; a stop closes its sessions. */
void rpc_node_sessions_follow(struct rpc_node *node);
void rpc_node_sessions_done(struct rpc_node *node);
void rpc_node_relays_stop(struct rpc_node *node);

static inline void rpc_node_refuse(struct rpc_stream *stream, uint64_t node_id, bool stopped) {
    rpc_stream_refuse(stream, RPC_UNAVAILABLE,
                      stopped ? "node %lu is shutting down" : "node %lu is starting up",
                      (unsigned long)node_id);
}

/* False (and the stream refused): not started yet, or stopped. */
static inline bool rpc_node_serving(struct rpc_node *node, struct rpc_stream *stream) {
    if (atomic_load(&node->store)) return true;
    rpc_node_refuse(stream, node->identity.node_id, node->stopped);
    return false;
}

/* node_lag.c */
struct Flotilla__V1__StatusResponse;
void rpc_node_add_lags(struct rpc_node *node, struct arena *arena,
                       struct Flotilla__V1__StatusResponse *response);
void rpc_node_answer_lag(void *ctx, struct rpc_call *call, struct slice request);

#endif
