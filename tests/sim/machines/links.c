#include "tests/sim/machines/links.h"

#include "base/numbers.h"
#include "range/lanes/lanes.h"
#include "tests/sim/faults/laggard.h"

struct way {
    struct sim_node *from;
    const struct sim_node *to;
    struct range_lanes *lanes; /* NULL: this process has not needed them yet */
};

struct sim_links {
    uint64_t bytes_per_s, bytes_sent;
    uint64_t busy_until_us[SIM_HOSTS_MAX];
    struct way ways[SIM_NODES_MAX][SIM_NODES_MAX];
};

/* By the seed, and not by chance: seeds that found something stay what they were. */
void sim_links_new(struct sim *sim) {
    uint64_t seed = sim->options.seed;
    sim->links = MEMORY_NEW(struct sim_links);
    if (!sim->config.faultless && seed % 11 < 3)
        sim_links_set_speed(sim, UINT64_C(2000000) << seed % 11);
}

void sim_links_free(struct sim *sim) {
    memory_free(sim->links);
}

void sim_links_set_speed(struct sim *sim, uint64_t bytes_per_s) {
    sim->links->bytes_per_s = bytes_per_s;
}

uint64_t sim_links_depart_us(struct sim *sim, const struct sim_message *message) {
    struct sim_links *links = sim->links;
    links->bytes_sent += message->frame.len;
    if (links->bytes_per_s == 0) return sim->now_us;
    uint64_t *busy_us = &links->busy_until_us[message->from];
    *busy_us =
        max_u64(*busy_us, sim->now_us) + message->frame.len * SIM_SECOND_US / links->bytes_per_s;
    return *busy_us;
}

uint64_t sim_links_bytes_sent(const struct sim *sim) {
    return sim->links->bytes_sent;
}

/* ---- lanes ---- */

static void emit(void *ctx, struct slice frame) {
    const struct way *way = ctx;
    if (!sim_nodes_connected(way->from, way->to)) return;
    sim_send(way->from->host.sim, SIM_RAFT, way->from->host.index, way->to->host.index, frame, NULL,
             0);
}

/* So small in some seeds that ordinary entries wait, and are cut. Pieces need an ordered stream. */
static uint32_t unit_bytes(const struct sim *sim) {
    uint64_t seed = sim->options.seed;
    bool tiny = sim->config.raft_in_order && !sim->config.faultless && seed % 3 != 0;
    return tiny ? 32U << seed % 4 : 0;
}

static struct way *way_of(const struct sim_node *from, const struct sim_node *to) {
    return &from->host.sim->links->ways[from->host.number - 1][to->host.number - 1];
}

static struct range_lanes *lanes_of(struct sim_node *from, const struct sim_node *to) {
    struct way *way = way_of(from, to);
    if (way->lanes) return way->lanes;
    const struct range_lanes_config config = {.emit = emit,
                                              .ctx = way,
                                              .seed = from->host.incarnation << 32,
                                              .unit_bytes = unit_bytes(from->host.sim)};
    *way = (struct way){.from = from, .to = to, .lanes = range_lanes_new(&config)};
    return way->lanes;
}

/* A node of the last release sends whole frames until placement has answered it. */
void sim_lanes_send(struct sim_node *node, const struct sim_node *to, struct slice frame) {
    struct sim *sim = node->host.sim;
    if (!node->store || !range_store_is_informed(node->store))
        sim_send(sim, SIM_RAFT, node->host.index, to->host.index, frame, NULL, 0);
    else if (range_lanes_send(lanes_of(node, to), frame, sim->now_us) > 0)
        sim_broken(sim, "no queue grows without bound", "node %u drops appends", node->host.number);
}

enum status sim_lanes_receive(struct sim_node *node, const struct sim_node *from,
                              struct slice frame) {
    struct buf storage = {0};
    enum status status = STATUS_OK;
    if (range_lanes_take(frame))
        status = range_lanes_receive(lanes_of(node, from), frame, node->host.sim->now_us, &storage,
                                     &frame);
    struct buf kept = {0};
    if (status == STATUS_OK && frame.len > 0)
        status = range_store_raft_frame(node->store, from->node_id,
                                        sim_laggard_filter(node, frame, &kept));
    buf_done(&kept);
    buf_done(&storage);
    return status;
}

void sim_lanes_unreachable(struct sim_node *node, uint64_t node_id) {
    const struct sim_node *to = sim_node_by_id(node->host.sim, node_id);
    if (to && way_of(node, to)->lanes) range_lanes_reset(way_of(node, to)->lanes);
    range_store_unreachable(node->store, node_id);
}

void sim_lanes_stop(struct sim_node *node) {
    struct way *ways = node->host.sim->links->ways[node->host.number - 1];
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        range_lanes_free(ways[i].lanes);
        ways[i].lanes = NULL;
    }
}
