#include "tests/sim/machines/gatherer.h"

#include "router/proxy.h"

/* The stream from one process of a router to one node. */
struct sim_peer {
    struct router_peer base;
    struct sim_router *gatherer;
    uint32_t from; /* host */
    uint64_t from_incarnation, node_id;
    uint32_t refs;
};

static struct sim_body *naming(uint64_t node_id) {
    struct sim_body *body = sim_body_new();
    body->number = node_id;
    return body;
}

void sim_gatherer_send(const struct sim_router *from, uint64_t node_id, struct slice frame) {
    struct sim *sim = from->host.sim;
    const struct sim_host *to = &sim->routers[from->host.number % SIM_ROUTERS].host;
    sim_send(sim, SIM_FORWARDS, from->host.index, to->index, frame, naming(node_id),
             to->incarnation);
}

static void send_replies(struct router_peer *base, struct slice frame) {
    const struct sim_peer *peer = CONTAINER_OF(base, struct sim_peer, base);
    const struct sim_host *host = &peer->gatherer->host;
    sim_send(host->sim, SIM_FORWARD_REPLIES, host->index, peer->from, frame, naming(peer->node_id),
             peer->from_incarnation);
}

static void retain(struct router_peer *base) {
    CONTAINER_OF(base, struct sim_peer, base)->refs++;
}

static void release(struct router_peer *base) {
    struct sim_peer *peer = CONTAINER_OF(base, struct sim_peer, base);
    if (--peer->refs > 0) return;
    if (peer->gatherer->peer == peer) peer->gatherer->peer = NULL;
    memory_free(peer);
}

static struct sim_peer *peer_of(struct sim_router *router, const struct sim_message *message) {
    struct sim_peer *peer = router->peer;
    if (peer && peer->from_incarnation == message->from_incarnation &&
        peer->node_id == message->body->number)
        return peer;
    peer = router->peer = MEMORY_NEW(struct sim_peer);
    *peer = (struct sim_peer){.base = {send_replies, retain, release},
                              .gatherer = router,
                              .from = message->from,
                              .from_incarnation = message->from_incarnation,
                              .node_id = message->body->number};
    return peer;
}

static void count(struct sim *sim, struct slice frame) {
    struct arena arena = {0};
    struct decoder in = range_forward_open(frame);
    struct range_forward_message message;
    while (range_forward_next(&in, &arena, &message)) {
        sim->life.forwarded_writes += message.kind == RANGE_FORWARD_WRITE;
        sim->life.gathered_writes += message.kind == RANGE_FORWARD_DECIDED;
        sim->life.returned_writes += message.kind == RANGE_FORWARD_RETURNED;
    }
    arena_done(&arena);
}

void sim_gatherer_receive(struct sim_router *router, const struct sim_message *message) {
    const struct slice frame = slice_from_buf(&message->frame);
    const uint64_t host_us = sim_host_now_us(&router->host);
    enum status status;
    count(router->host.sim, frame);
    if (message->kind == SIM_FORWARDS) {
        struct router_peer *peer = &peer_of(router, message)->base;
        retain(peer);
        status = router_proxy_receive(router->router, peer, frame, host_us);
        release(peer);
    } else {
        status = router_replies(router->router, message->body->number, frame, host_us);
    }
    if (status != STATUS_OK)
        sim_broken(router->host.sim, "routers understand each other", "router %u: %s",
                   router->host.number, status_name(status));
}
