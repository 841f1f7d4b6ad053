/* Streams between equals: dialling, taking, and which of two counts. */
#include "rpc/link/peers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "rpc/link/frame.h"
#include "rpc/metrics.h"

#define DROP_REPORT_INTERVAL_US 100000u
/* Nodes that share ranges beat to each other far more often. */
#define UNUSED_US 30000000u

/* It may still be posted when the peers are gone, and then frees itself. */
struct rpc_peer_demand {
    struct rpc_task task;
    struct rpc_peers *peers; /* NULL: gone */
};

static uint64_t peer_id(const struct rpc_peer *peer) {
    return peer->map_node.id;
}

static void lock_for_writing(struct rpc_peers *peers) {
    int error = pthread_rwlock_wrlock(&peers->lock);
    ASSERT_CMP(error, ==, 0);
}

static void lock_for_reading(struct rpc_peers *peers) {
    int error = pthread_rwlock_rdlock(&peers->lock);
    ASSERT_CMP(error, ==, 0);
}

static void unlock(struct rpc_peers *peers) {
    int error = pthread_rwlock_unlock(&peers->lock);
    ASSERT_CMP(error, ==, 0);
}

static struct rpc_peer *find_peer(struct rpc_peers *peers, uint64_t id) {
    struct idmap_node *found = idmap_get(&peers->map, id);
    return found ? CONTAINER_OF(found, struct rpc_peer, map_node) : NULL;
}

static struct rpc_peer *find_or_add_peer(struct rpc_peers *peers, uint64_t id) {
    struct rpc_peer *peer = find_peer(peers, id);
    if (peer) return peer;
    peer = MEMORY_NEW(struct rpc_peer);
    peer->peers = peers;
    for (int kind = 0; kind < RPC_CHANNEL_KINDS; kind++) {
        peer->channels[kind].peer = peer;
        peer->channels[kind].kind = (enum rpc_channel_kind)kind;
    }
    lock_for_writing(peers);
    idmap_put(&peers->map, &peer->map_node, id);
    unlock(peers);
    return peer;
}

/* Many threads pass here, so the flag is written only when it changes. */
static void note_use(struct rpc_peer *peer) {
    if (!atomic_load_explicit(&peer->used, memory_order_relaxed)) atomic_store(&peer->used, true);
}

/* ---- incarnations ---- */

static void close_old_streams(struct rpc_peer *peer) {
    for (int kind = 0; kind < RPC_CHANNEL_KINDS; kind++) {
        struct rpc_peer_channel *channel = &peer->channels[kind];
        struct rpc_inbound *inbound = channel->inbound;
        if (channel->link && rpc_link_up(channel->link) &&
            rpc_link_peer_incarnation(channel->link) < peer->incarnation)
            rpc_link_reset(channel->link, "a newer process of the peer has registered");
        if (inbound && rpc_stream_peer_incarnation(inbound->stream) < peer->incarnation)
            rpc_stream_close(inbound->stream, RPC_FAILED_PRECONDITION,
                             "a newer process of %s %" PRIu64 " has registered",
                             peer->peers->config.noun, peer_id(peer));
    }
}

/* False: an older process than one that was heard of before. */
static bool is_newest(struct rpc_peer *peer, uint64_t incarnation) {
    if (incarnation < peer->incarnation) return false;
    if (incarnation == peer->incarnation) return true;
    peer->incarnation = incarnation;
    close_old_streams(peer);
    return true;
}

/* ---- what comes in ---- */

/* Hands over the frames of a message. CORRUPTION: the peer breaks protocol. */
static enum status deliver(struct rpc_peer *peer, enum rpc_channel_kind kind,
                           struct slice message) {
    const struct rpc_peers_config *config = &peer->peers->config;
    struct decoder in;
    struct slice frame;
    if (!peer->peers->started) return STATUS_OK; /* Stopped; what still comes in is nobody's. */
    if (!rpc_frame_open(message, &in)) return STATUS_CORRUPTION;
    note_use(peer);
    while (rpc_frame_next(&in, &frame)) {
        enum status status = config->frame(config->ctx, peer_id(peer), kind, frame);
        /* Anything else means that the frame was dropped, which it may be. */
        if (status == STATUS_CORRUPTION) return status;
    }
    return STATUS_OK;
}

static void report_unreachable(struct rpc_peer *peer) {
    const struct rpc_peers_config *config = &peer->peers->config;
    config->unreachable(config->ctx, peer_id(peer));
}

static const char *method_of(const struct rpc_peer *peer, enum rpc_channel_kind kind) {
    return peer->peers->config.methods[kind];
}

static void log_protocol_error(const struct rpc_peer *peer, enum rpc_channel_kind kind) {
    log_error("rpc_node_protocol_error",
              "peer=%" PRIu64 " method=%s action=\"the stream is closed\" hint=\"does the peer run "
              "another version?\"",
              peer_id(peer), method_of(peer, kind));
}

/* ---- streams that we dial ---- */

/* Nothing waits for it: senders try whenever they have something. */
static void link_up(void *ctx) {
    struct rpc_peer_channel *channel = ctx;
    if (!is_newest(channel->peer, rpc_link_peer_incarnation(channel->link)))
        rpc_link_reset(channel->link, "an older process of the peer has answered");
}

static void link_down(void *ctx, const struct rpc_status *reason) {
    struct rpc_peer_channel *channel = ctx;
    report_unreachable(channel->peer);
}

static void link_message(void *ctx, struct slice message) {
    struct rpc_peer_channel *channel = ctx;
    if (rpc_link_peer_incarnation(channel->link) < channel->peer->incarnation) return;
    if (deliver(channel->peer, channel->kind, message) == STATUS_OK) return;
    log_protocol_error(channel->peer, channel->kind);
    rpc_link_reset(channel->link, "the peer violates the protocol");
}

static const struct rpc_link_events link_events = {
    .on_up = link_up, .on_down = link_down, .on_message = link_message};

static enum rpc_dialling dialling_of(const struct rpc_peers *peers) {
    return peers->config.dialling ? peers->config.dialling(peers->config.ctx) : RPC_DIAL_ALL;
}

static bool is_dialled_for_good(const struct rpc_peer *peer) {
    enum rpc_dialling dialling = dialling_of(peer->peers);
    bool higher = peer_id(peer) > peer->peers->identity.node_id;
    return dialling == RPC_DIAL_ALL || (dialling == RPC_DIAL_HIGHER_NEEDED && higher);
}

/* Dials, where dialling is ours to do and possible. All kinds are dialled together, so that a
 * snapshot finds its stream ready. */
static void dial(struct rpc_peer *peer, bool needed) {
    struct rpc_peers *peers = peer->peers;
    const struct rpc_peers_config *config = &peers->config;
    if (!peers->started || !peer->address) return;
    for (int kind = 0; kind < RPC_CHANNEL_KINDS; kind++) {
        struct rpc_peer_channel *channel = &peer->channels[kind];
        if (!config->methods[kind]) continue;
        if (channel->link) {
            rpc_link_set_address(channel->link, peer->address);
            continue;
        }
        if (!is_dialled_for_good(peer) && (!needed || channel->inbound)) continue;
        struct rpc_link_config link_config = {.address = peer->address,
                                              .method = config->methods[kind],
                                              .identity = peers->identity,
                                              .to_node = peer_id(peer),
                                              .stream = {.merge = true}};
        struct rpc_link *link = rpc_link_new(config->loop, &link_config, &link_events, channel);
        lock_for_writing(peers);
        channel->link = link;
        unlock(peers);
    }
}

void rpc_peers_set(struct rpc_peers *peers, uint64_t id, const char *address,
                   uint64_t incarnation) {
    if (id == peers->identity.node_id) return;
    struct rpc_peer *peer = find_or_add_peer(peers, id);
    peer->listed = true;
    (void)is_newest(peer, incarnation); /* what was told before this may be newer */
    if (peer->address && strcmp(peer->address, address) == 0) return;
    memory_free(peer->address);
    peer->address = memory_copy_text(address);
    dial(peer, false);
}

const char *rpc_peers_address(const struct rpc_peers *peers, uint64_t id) {
    ASSERT(rpc_loop_on_thread(peers->config.loop));
    const struct rpc_peer *peer = find_peer((struct rpc_peers *)peers, id); /* Only looks. */
    return peer ? peer->address : NULL;
}

uint64_t rpc_peers_incarnation(struct rpc_peers *peers, uint64_t id) {
    const struct rpc_peer *peer = find_peer(peers, id);
    return peer ? peer->incarnation : 0;
}

static void dial_needed(struct rpc_task *task) {
    struct rpc_peer_demand *demand = CONTAINER_OF(task, struct rpc_peer_demand, task);
    struct rpc_peers *peers = demand->peers;
    if (!peers) {
        memory_free(demand);
        return;
    }
    for (struct idmap_node *at = NULL; (at = idmap_next(&peers->map, at)) != NULL;) {
        struct rpc_peer *peer = CONTAINER_OF(at, struct rpc_peer, map_node);
        if (atomic_exchange(&peer->needed, false) && peers->started) dial(peer, true);
    }
}

static void close_link(struct rpc_peer_channel *channel) {
    struct rpc_link *link = channel->link;
    lock_for_writing(channel->peer->peers);
    channel->link = NULL;
    unlock(channel->peer->peers);
    rpc_link_free(link);
}

void rpc_peers_close_unused(struct rpc_peers *peers) {
    for (struct idmap_node *at = NULL; (at = idmap_next(&peers->map, at)) != NULL;) {
        struct rpc_peer *peer = CONTAINER_OF(at, struct rpc_peer, map_node);
        if (atomic_exchange(&peer->used, false) || is_dialled_for_good(peer)) continue;
        for (int kind = 0; kind < RPC_CHANNEL_KINDS; kind++) {
            struct rpc_peer_channel *channel = &peer->channels[kind];
            if (!channel->link) continue;
            log_info("rpc_node_peer_unused", "peer=%" PRIu64 " method=%s", at->id,
                     method_of(peer, channel->kind));
            if (rpc_link_up(channel->link)) metric_add(&metric_rpc_link_down_total, 1);
            close_link(channel);
        }
    }
}

static void start_unused_timer(struct rpc_peers *peers) {
    struct rpc_loop *loop = peers->config.loop;
    rpc_timer_start(loop, &peers->unused_timer, rpc_loop_now_us(loop) + UNUSED_US);
}

static void on_unused_timer(struct rpc_timer *timer) {
    struct rpc_peers *peers = CONTAINER_OF(timer, struct rpc_peers, unused_timer);
    rpc_peers_close_unused(peers);
    start_unused_timer(peers);
}

void rpc_peers_start(struct rpc_peers *peers, const struct rpc_identity *identity) {
    struct idmap_node *at = NULL;
    peers->identity = *identity;
    peers->started = true;
    while ((at = idmap_next(&peers->map, at)))
        dial(CONTAINER_OF(at, struct rpc_peer, map_node), false);
    if (peers->config.dialling) start_unused_timer(peers);
}

/* ---- streams that a peer dials ---- */

static struct rpc_peer_channel *channel_of(struct rpc_inbound *inbound) {
    return &inbound->peer->channels[inbound->kind];
}

static void set_inbound(struct rpc_peer_channel *channel, struct rpc_inbound *inbound) {
    lock_for_writing(channel->peer->peers);
    channel->inbound = inbound;
    unlock(channel->peer->peers);
}

static void inbound_message(void *ctx, struct rpc_stream *stream, struct slice message) {
    struct rpc_inbound *inbound = ctx;
    if (rpc_stream_peer_incarnation(stream) < inbound->peer->incarnation) return;
    if (deliver(inbound->peer, inbound->kind, message) == STATUS_OK) return;
    log_protocol_error(inbound->peer, inbound->kind);
    rpc_stream_close(stream, RPC_INVALID_ARGUMENT, "%s %" PRIu64 " cannot read that frame",
                     inbound->peer->peers->config.noun, inbound->peer->peers->identity.node_id);
}

static void inbound_closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct rpc_inbound *inbound = ctx;
    struct rpc_peer_channel *channel = channel_of(inbound);
    if (channel->inbound == inbound) {
        set_inbound(channel, NULL);
        log_info("rpc_node_peer_lost", "peer=%" PRIu64 " method=%s reason=\"%.*s\"",
                 peer_id(inbound->peer), method_of(inbound->peer, inbound->kind),
                 (int)status->text.len, (const char *)status->text.data);
        report_unreachable(inbound->peer);
    }
    if (inbound->predecessor)
        rpc_stream_close(inbound->predecessor, RPC_ABORTED, "its successor has ended");
    rpc_stream_unref(inbound->predecessor);
    rpc_stream_unref(inbound->stream);
    memory_free(inbound);
}

static const struct rpc_stream_events inbound_events = {.on_message = inbound_message,
                                                        .on_close = inbound_closed};

void rpc_peers_open(struct rpc_peers *peers, enum rpc_channel_kind kind,
                    struct rpc_stream *stream) {
    uint64_t from = rpc_stream_peer_node(stream);
    const char *noun = peers->config.noun;
    if (from == 0) {
        rpc_stream_refuse(stream, RPC_FAILED_PRECONDITION,
                          "the caller is not a %s, and only those may open this stream", noun);
        return;
    }
    if (peers->has_book && !rpc_peers_address(peers, from)) {
        rpc_stream_refuse(stream, RPC_UNAVAILABLE,
                          "placement does not list %s %" PRIu64
                          ": it was forgotten, or has yet to register",
                          noun, from);
        return;
    }
    struct rpc_peer *peer = find_or_add_peer(peers, from);
    if (!is_newest(peer, rpc_stream_peer_incarnation(stream))) {
        rpc_stream_refuse(stream, RPC_FAILED_PRECONDITION,
                          "another process has registered as %s %" PRIu64 " after this one; two "
                          "processes run with copies of one data directory",
                          noun, from);
        return;
    }
    struct rpc_peer_channel *channel = &peer->channels[kind];
    struct rpc_inbound *older = channel->inbound;
    struct rpc_inbound *inbound = MEMORY_NEW(struct rpc_inbound);
    *inbound = (struct rpc_inbound){.peer = peer, .kind = kind, .stream = rpc_stream_ref(stream)};
    rpc_stream_accept(stream, &inbound_events, inbound);
    set_inbound(channel, inbound);
    log_info("rpc_node_peer_dialled", "peer=%" PRIu64 " method=%s", from, method_of(peer, kind));
    if (older && rpc_stream_is_successor(stream)) {
        inbound->predecessor = rpc_stream_ref(older->stream);
        return;
    }
    if (older) rpc_stream_close(older->stream, RPC_ABORTED, "the same %s has dialled again", noun);
}

/* ---- what goes out ---- */

static void dropped(struct rpc_peers *peers, struct rpc_peer_channel *channel) {
    uint64_t now_us = rpc_loop_now_us(peers->config.loop);
    uint64_t last_us = atomic_load(&channel->drop_reported_us);
    if (now_us - last_us < DROP_REPORT_INTERVAL_US) return;
    /* One of several senders reports. */
    if (atomic_compare_exchange_strong(&channel->drop_reported_us, &last_us, now_us))
        report_unreachable(channel->peer);
}

/* Under the lock. Members of placement each prefer their own link. */
static enum status send_on(const struct rpc_peer_channel *channel, struct slice frame) {
    const struct rpc_peers *peers = channel->peer->peers;
    enum status status = STATUS_UNAVAILABLE;
    bool inbound_first = channel->inbound && peers->config.dialling &&
                         peer_id(channel->peer) < peers->identity.node_id;
    if (inbound_first) status = rpc_frame_send(channel->inbound->stream, frame);
    if (status == STATUS_UNAVAILABLE && channel->link)
        status = rpc_frame_send_link(channel->link, frame);
    if (status == STATUS_UNAVAILABLE && channel->inbound && !inbound_first)
        status = rpc_frame_send(channel->inbound->stream, frame);
    return status;
}

void rpc_peers_send(struct rpc_peers *peers, uint64_t to, enum rpc_channel_kind kind,
                    struct slice frame) {
    lock_for_reading(peers);
    struct rpc_peer *peer = find_peer(peers, to);
    struct rpc_peer_channel *channel = peer ? &peer->channels[kind] : NULL;
    enum status status = channel ? send_on(channel, frame) : STATUS_UNAVAILABLE;
    bool needed = channel && !channel->link && !channel->inbound;
    unlock(peers);
    if (peer) note_use(peer);
    if (needed && !atomic_exchange(&peer->needed, true))
        rpc_loop_post(peers->config.loop, &peers->demand->task);
    if (status == STATUS_OK) return;
    metric_add(peers->config.dropped[kind], 1);
    if (status == STATUS_TOO_LARGE)
        log_error("rpc_node_frame_too_large", "peer=%" PRIu64 " method=%s bytes=%zu", to,
                  peers->config.methods[kind], frame.len);
    /* Peers are kept until nobody sends any more, so the channel outlives the lock. */
    if (channel) dropped(peers, channel);
}

/* ---- what was found wrong ---- */

/* Frames are walked when they arrive; what is in them may be looked at on another thread. */
void rpc_peers_refuse(struct rpc_peers *peers, uint64_t from) {
    lock_for_reading(peers);
    const struct rpc_peer *peer = find_peer(peers, from);
    const struct rpc_peer_channel *channel = peer ? &peer->channels[RPC_CHANNEL_RAFT] : NULL;
    if (channel && channel->link) rpc_link_drop(channel->link, "the peer violates the protocol");
    if (channel && channel->inbound)
        rpc_stream_close(channel->inbound->stream, RPC_INVALID_ARGUMENT,
                         "%s %" PRIu64 " received an invalid message", peers->config.noun,
                         peers->identity.node_id);
    unlock(peers);
}

/* ---- the end ---- */

static void stop_peer(struct rpc_peer *peer, const char *why) {
    for (int kind = 0; kind < RPC_CHANNEL_KINDS; kind++) {
        struct rpc_peer_channel *channel = &peer->channels[kind];
        struct rpc_inbound *inbound = channel->inbound;
        set_inbound(channel, NULL);
        close_link(channel);
        if (inbound) rpc_stream_close(inbound->stream, RPC_UNAVAILABLE, "%s", why);
    }
}

void rpc_peers_remove(struct rpc_peers *peers, uint64_t id) {
    struct rpc_peer *peer = find_peer(peers, id);
    if (!peer || !peer->address) return;
    memory_free(peer->address);
    peer->address = NULL;
    stop_peer(peer, "the peer has been removed");
}

void rpc_peers_end_book(struct rpc_peers *peers) {
    peers->has_book = true;
    for (struct idmap_node *at = NULL; (at = idmap_next(&peers->map, at)) != NULL;) {
        struct rpc_peer *peer = CONTAINER_OF(at, struct rpc_peer, map_node);
        bool listed = peer->listed;
        peer->listed = false;
        if (listed) continue;
        if (peer->address) log_info("rpc_node_peer_unlisted", "peer=%" PRIu64, at->id);
        memory_free(peer->address);
        peer->address = NULL;
        stop_peer(peer, "placement does not list the peer");
    }
}

void rpc_peers_stop(struct rpc_peers *peers) {
    struct idmap_node *at = NULL;
    peers->started = false;
    rpc_timer_stop(peers->config.loop, &peers->unused_timer);
    while ((at = idmap_next(&peers->map, at)))
        stop_peer(CONTAINER_OF(at, struct rpc_peer, map_node), "the process is shutting down");
}

void rpc_peers_init(struct rpc_peers *peers, const struct rpc_peers_config *config) {
    *peers = (struct rpc_peers){.config = *config, .unused_timer.fire = on_unused_timer};
    peers->demand = MEMORY_NEW(struct rpc_peer_demand);
    peers->demand->task.run = dial_needed;
    peers->demand->peers = peers;
    (void)pthread_rwlock_init(&peers->lock, NULL); /* Cannot fail with default attributes. */
}

void rpc_peers_done(struct rpc_peers *peers) {
    struct idmap_node *at;
    while ((at = idmap_next(&peers->map, NULL))) {
        struct rpc_peer *peer = CONTAINER_OF(at, struct rpc_peer, map_node);
        (void)idmap_remove(&peers->map, at->id); /* It is `at`. */
        memory_free(peer->address);
        memory_free(peer);
    }
    idmap_done(&peers->map);
    peers->demand->peers = NULL;
    if (!atomic_load(&peers->demand->task.queued)) memory_free(peers->demand);
    (void)pthread_rwlock_destroy(&peers->lock); /* Nobody sends any more: cannot fail. */
}
