/* A peer's lock is held while its frames go to the stream, which keeps them in order. */
#include "rpc/node/node_lanes.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/prng.h"
#include "range/lanes/lanes.h"
#include "rpc/metrics.h"

/* Kept until nobody sends any more. */
struct peer_lanes {
    struct idmap_node by_node;
    struct rpc_peers *peers;
    _Atomic bool lost; /* the lanes are to be reset; set without the lock, which a sender holds */
    pthread_mutex_t lock;
    struct range_lanes *lanes; /* under the lock */
    size_t counted_bytes;      /* under the lock: its part of the gauge */
};

struct rpc_node_lanes {
    struct rpc_peers *peers;
    pthread_mutex_t lock; /* of the map; nothing else is locked under it */
    struct idmap map;     /* struct peer_lanes */
};

struct rpc_node_lanes *rpc_node_lanes_new(struct rpc_peers *peers) {
    struct rpc_node_lanes *all = MEMORY_NEW(struct rpc_node_lanes);
    all->peers = peers;
    ASSERT(pthread_mutex_init(&all->lock, NULL) == 0);
    return all;
}

void rpc_node_lanes_free(struct rpc_node_lanes *all) {
    for (struct idmap_node *at; (at = idmap_next(&all->map, NULL)) != NULL;) {
        struct peer_lanes *peer = CONTAINER_OF(at, struct peer_lanes, by_node);
        ASSERT(idmap_remove(&all->map, at->id) == at);
        metric_add(&metric_rpc_node_raft_queued_bytes, -(int64_t)peer->counted_bytes);
        range_lanes_free(peer->lanes);
        ASSERT(pthread_mutex_destroy(&peer->lock) == 0);
        memory_free(peer);
    }
    idmap_done(&all->map);
    ASSERT(pthread_mutex_destroy(&all->lock) == 0);
    memory_free(all);
}

static void emit(void *ctx, struct slice frame) {
    struct peer_lanes *peer = ctx;
    rpc_peers_send(peer->peers, peer->by_node.id, RPC_CHANNEL_RAFT, frame);
}

static struct peer_lanes *add_peer(struct rpc_node_lanes *all, uint64_t node_id) {
    struct peer_lanes *peer = MEMORY_NEW(struct peer_lanes);
    peer->peers = all->peers;
    ASSERT(pthread_mutex_init(&peer->lock, NULL) == 0);
    peer->lanes = range_lanes_new(
        &(struct range_lanes_config){.emit = emit, .ctx = peer, .seed = prng_seed_from_system()});
    idmap_put(&all->map, &peer->by_node, node_id);
    return peer;
}

static struct peer_lanes *peer_of(struct rpc_node_lanes *all, uint64_t node_id) {
    mutex_lock(&all->lock);
    struct idmap_node *known = idmap_get(&all->map, node_id);
    struct peer_lanes *peer =
        known ? CONTAINER_OF(known, struct peer_lanes, by_node) : add_peer(all, node_id);
    mutex_unlock(&all->lock);
    return peer;
}

/* Returns the time, which is read under the lock so that it never goes back. */
static uint64_t enter(struct peer_lanes *peer) {
    mutex_lock(&peer->lock);
    if (atomic_exchange(&peer->lost, false)) range_lanes_reset(peer->lanes);
    return rpc_loop_now_us(peer->peers->config.loop);
}

static void leave(struct peer_lanes *peer) {
    size_t bytes = range_lanes_queued_bytes(peer->lanes);
    if (bytes != peer->counted_bytes)
        metric_add(&metric_rpc_node_raft_queued_bytes,
                   (int64_t)bytes - (int64_t)peer->counted_bytes);
    peer->counted_bytes = bytes;
    mutex_unlock(&peer->lock);
}

void rpc_node_lanes_send(struct rpc_node_lanes *all, uint64_t to_node, struct slice frame) {
    struct peer_lanes *peer = peer_of(all, to_node);
    uint64_t now_us = enter(peer);
    uint32_t dropped = range_lanes_send(peer->lanes, frame, now_us);
    leave(peer);
    if (dropped > 0) metric_add(&metric_rpc_stream_queue_full_total, dropped);
}

enum status rpc_node_lanes_receive(struct rpc_node_lanes *all, struct range_store *store,
                                   uint64_t from_node, struct slice frame) {
    if (!range_lanes_take(frame)) return range_store_raft_frame(store, from_node, frame);
    struct peer_lanes *peer = peer_of(all, from_node);
    struct buf storage = {0};
    struct slice whole = SLICE_EMPTY;
    uint64_t now_us = enter(peer);
    enum status status = range_lanes_receive(peer->lanes, frame, now_us, &storage, &whole);
    leave(peer);
    if (whole.len > 0) status = range_store_raft_frame(store, from_node, whole);
    buf_done(&storage);
    return status;
}

void rpc_node_lanes_lost(struct rpc_node_lanes *all, uint64_t node_id) {
    atomic_store(&peer_of(all, node_id)->lost, true);
}
