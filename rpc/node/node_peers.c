/* The streams to the other nodes: Raft, and snapshots on a connection of their own, so that a
 * snapshot never delays an append (rpc/link/peers.h). Frames go to the range store. */
#include "rpc/metrics.h"
#include "rpc/node/node_internal.h"

static enum status take_frame(void *ctx, uint64_t from, enum rpc_channel_kind kind,
                              struct slice frame) {
    struct rpc_node *node = ctx;
    struct range_store *store = atomic_load(&node->store);
    if (!store) return STATUS_OK;
    return kind == RPC_CHANNEL_RAFT ? rpc_node_lanes_receive(node->lanes, store, from, frame)
                                    : range_store_snapshot_frame(store, from, frame);
}

static void unreachable(void *ctx, uint64_t peer) {
    struct rpc_node *node = ctx;
    struct range_store *store = atomic_load(&node->store);
    rpc_node_lanes_lost(node->lanes, peer);
    if (store) range_store_unreachable(store, peer);
}

static enum rpc_dialling dialling(void *ctx) {
    struct rpc_node *node = ctx;
    return node->keeps_streams || node->awaits_birth ? RPC_DIAL_HIGHER_NEEDED : RPC_DIAL_NEEDED;
}

void rpc_node_keep_streams(struct rpc_node *node) {
    node->keeps_streams = true;
}

void rpc_node_set_born(struct rpc_node *node, bool born) {
    node->awaits_birth = !born;
}

void rpc_node_peers_init(struct rpc_node *node) {
    const struct rpc_peers_config config = {
        .loop = node->loop,
        .noun = "node",
        .methods = {"/flotilla.v1.Node/Raft", "/flotilla.v1.Node/Snapshot"},
        .dropped = {&metric_rpc_node_raft_frames_dropped_total,
                    &metric_rpc_node_snapshot_frames_dropped_total},
        .dialling = dialling,
        .frame = take_frame,
        .unreachable = unreachable,
        .ctx = node,
    };
    rpc_peers_init(&node->peers, &config);
    node->lanes = rpc_node_lanes_new(&node->peers);
}

void rpc_node_open_raft(void *ctx, struct rpc_stream *stream) {
    struct rpc_node *node = ctx;
    if (rpc_node_serving(node, stream)) rpc_peers_open(&node->peers, RPC_CHANNEL_RAFT, stream);
}

void rpc_node_open_snapshot(void *ctx, struct rpc_stream *stream) {
    struct rpc_node *node = ctx;
    if (rpc_node_serving(node, stream)) rpc_peers_open(&node->peers, RPC_CHANNEL_SNAPSHOT, stream);
}

void rpc_node_end_book(struct rpc_node *node) {
    rpc_peers_end_book(&node->peers);
}

void rpc_node_list_peers(const struct rpc_node *node, struct buf *out) {
    for (const struct idmap_node *at = NULL; (at = idmap_next(&node->peers.map, at));) {
        const char *address = CONTAINER_OF(at, struct rpc_peer, map_node)->address;
        if (address) buf_printf(out, "%s,", address);
    }
}
