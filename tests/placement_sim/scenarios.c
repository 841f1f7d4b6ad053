/* What happens to the cluster. docs/internals/placement.md explains the lower bounds. */
#include "tests/placement_sim/cluster.h"

#include "base/memory.h"
#include "placement/plan/fitness.h"

#define ALL_RACKS (CLUSTER_ZONES * CLUSTER_RACKS) /* nodes so far apart share a rack */

static void begin(struct cluster *cluster, uint32_t nodes) {
    cluster_add_nodes(cluster, nodes);
    cluster_fill(cluster, cluster->size * CLUSTER_RANGES_PER_NODE);
}

static void rebalance(struct cluster *cluster) {
    cluster->figures.lower_bound_bytes = cluster_surplus_bytes(cluster);
    cluster_settle(cluster);
}

static void set_every(struct cluster *cluster, uint32_t first, uint32_t stride, bool alive) {
    for (uint32_t i = first; i < cluster->size; i += stride)
        cluster_set_alive(cluster, i, alive);
}

static void scale_out(struct cluster *cluster) {
    begin(cluster, cluster->size - cluster->size / 10);
    cluster_add_nodes(cluster, cluster->size / 10);
    rebalance(cluster);
}

static void scale_in(struct cluster *cluster) {
    begin(cluster, cluster->size);
    for (uint32_t i = 0; i < cluster->size / 10; i++)
        cluster->nodes[i].state = PLAN_NODE_REMOVING;
    rebalance(cluster);
}

static void rack_loss(struct cluster *cluster) {
    struct cluster_shares shares;
    begin(cluster, cluster->size);
    cluster_shares(cluster, &shares);
    for (uint32_t i = 0; i < cluster->size; i += ALL_RACKS)
        cluster->figures.lower_bound_bytes += shares.has[i][CLUSTER_BYTES];
    set_every(cluster, 0, ALL_RACKS, false);
    cluster_settle(cluster);
}

static void zone_loss(struct cluster *cluster) {
    uint32_t count, total;
    begin(cluster, cluster->size);
    set_every(cluster, 0, CLUSTER_ZONES, false);
    cluster_run(cluster, 30 * CLUSTER_MINUTE_MS);
    const struct plan_problem *problems = planner_problems(cluster->planner, &count, &total);
    cluster_expect(cluster, count > 0 && strstr(problems[0].text, "lost at once"),
                   "the loss is not reported");
    set_every(cluster, 0, CLUSTER_ZONES, true);
    cluster_settle(cluster);
}

static void hot_spots(struct cluster *cluster) {
    begin(cluster, cluster->size);
    uint32_t width = cluster->view.range_count / 50;
    for (uint32_t first = 0; first < 3 * width; first += width) {
        for (uint32_t i = first; i < first + width; i++) {
            cluster->ranges[i].reads_per_s *= 10;
            cluster->ranges[i].writes_per_s *= 10;
        }
        cluster_settle(cluster);
        for (uint32_t i = first; i < first + width; i++) {
            cluster->ranges[i].reads_per_s /= 10;
            cluster->ranges[i].writes_per_s /= 10;
        }
    }
}

static void unequal_disks(struct cluster *cluster) {
    begin(cluster, cluster->size);
    for (uint32_t i = 0; i < cluster->size / 5; i++) {
        struct plan_node *node = &cluster->nodes[i];
        node->capacity_bytes = (node->capacity_bytes - node->available_bytes) * 100 / 97;
    }
    rebalance(cluster);
}

static void slow_node(struct cluster *cluster) {
    begin(cluster, cluster->size);
    cluster->nodes[0].ailment = PLAN_SLOW_DISK;
    cluster_settle(cluster);
    cluster->nodes[0].ailment = PLAN_FIT;
    cluster_settle(cluster);
}

/* What the judgement has made of the nodes' symptoms, second by second. */
struct clinic {
    struct plan_fitness fitness[CLUSTER_NODES_MAX], *rows[CLUSTER_NODES_MAX];
    uint64_t judged_s;
    uint32_t verdicts, returns; /* changes for the first node; how often it got leaders back */
    bool leads;
};

/* Each disk stalls for two seconds in every minute. The first node's link is bad for twenty in
 * every two minutes, unless all links are bad all the time. */
static void judge_second(struct cluster *cluster, struct clinic *clinic, bool all_bad) {
    uint64_t second = ++clinic->judged_s;
    enum plan_ailment before = cluster->nodes[0].ailment;
    for (uint32_t i = 0; i < cluster->size; i++) {
        uint32_t *symptoms = clinic->fitness[i].symptoms;
        clinic->rows[i] = &clinic->fitness[i];
        symptoms[PLAN_SLOW_DISK] = (second + i) % 60 < 2 ? 200000 : 1000;
        symptoms[PLAN_BAD_LINK] = (uint32_t)prng_below(&cluster->prng, 2);
        if (all_bad || (i == 0 && second % 120 < 20)) symptoms[PLAN_BAD_LINK] += 8;
    }
    plan_fitness_judge(cluster->nodes, clinic->rows, cluster->size, 1000);
    clinic->verdicts += cluster->nodes[0].ailment != before;
    for (uint32_t i = all_bad ? 0 : 1; i < cluster->size; i++)
        cluster_expect(cluster, !cluster->nodes[i].ailment, "a node like the others is unfit");
}

static void run_judged(struct cluster *cluster, struct clinic *clinic, uint64_t ms, bool all_bad) {
    for (uint64_t end_ms = cluster->view.now_ms + ms; cluster->view.now_ms < end_ms;) {
        bool led = clinic->leads;
        cluster_run(cluster, 1);
        while (clinic->judged_s < cluster->view.now_ms / 1000)
            judge_second(cluster, clinic, all_bad);
        clinic->leads = false;
        for (uint32_t i = 0; i < cluster->view.range_count; i++)
            if (cluster->ranges[i].leader == 0) clinic->leads = true;
        clinic->returns += clinic->leads && !led;
    }
}

static void fickle_link(struct cluster *cluster) {
    begin(cluster, cluster->size);
    struct clinic *clinic = MEMORY_NEW(struct clinic);
    clinic->judged_s = cluster->view.now_ms / 1000;
    clinic->leads = true;
    run_judged(cluster, clinic, 10 * CLUSTER_MINUTE_MS, true);
    cluster_expect(cluster, cluster->figures.operators == 0, "leaders move though all are alike");
    run_judged(cluster, clinic, 60 * CLUSTER_MINUTE_MS, false);
    cluster_expect(cluster, clinic->verdicts <= 7, "the verdict flaps");
    cluster_expect(cluster, !clinic->leads && clinic->returns <= 1, "leaders keep coming back");
    memory_free(clinic);
    cluster->nodes[0].ailment = PLAN_FIT;
    cluster_settle(cluster);
}

/* An import: each of the last ranges grows to 21, which stay where it is. */
static void mass_split(struct cluster *cluster) {
    const uint32_t pieces = 21, parents = cluster->size / 2;
    const uint32_t total = cluster->size * CLUSTER_RANGES_PER_NODE,
                   first = total - parents * pieces;
    uint64_t last_id = first + parents;
    cluster_add_nodes(cluster, cluster->size);
    cluster_fill(cluster, first + parents);
    for (uint32_t i = parents * pieces; i-- > 0;) {
        struct plan_range *range = &cluster->ranges[first + i];
        *range = cluster->ranges[first + i / pieces];
        if (i % pieces == 0) continue;
        range->range_id = ++last_id;
        cluster_draw_range(cluster, range);
    }
    cluster->view.range_count = total;
    rebalance(cluster);
}

static bool rack_leads(const struct cluster *cluster, uint32_t rack) {
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        if (cluster->ranges[i].leader % ALL_RACKS == rack) return true;
    return false;
}

static void flapping_node(struct cluster *cluster) {
    struct cluster_shares shares;
    begin(cluster, cluster->size);
    for (uint32_t i = 0; i < 10; i++) {
        cluster_set_alive(cluster, 0, false);
        cluster_run(cluster, 2 * CLUSTER_MINUTE_MS);
        cluster_set_alive(cluster, 0, true);
        cluster_run(cluster, 2 * CLUSTER_MINUTE_MS);
        cluster_shares(cluster, &shares);
        cluster_expect(cluster, i == 0 || shares.has[0][CLUSTER_LEADERS] == 0,
                       "a node that keeps failing is given leaders");
    }
    cluster_settle(cluster);
}

static void rolling_restart(struct cluster *cluster) {
    begin(cluster, cluster->size);
    for (uint32_t rack = 0; rack < ALL_RACKS; rack++) {
        for (uint32_t i = rack; i < cluster->size; i += ALL_RACKS)
            cluster->nodes[i].state = PLAN_NODE_DRAINING;
        cluster_run(cluster, CLUSTER_MINUTE_MS);
        cluster_expect(cluster, !rack_leads(cluster, rack), "a drain takes more than a minute");
        set_every(cluster, rack, ALL_RACKS, false);
        cluster_run(cluster, CLUSTER_MINUTE_MS);
        set_every(cluster, rack, ALL_RACKS, true);
        for (uint32_t i = rack; i < cluster->size; i += ALL_RACKS)
            cluster->nodes[i].state = PLAN_NODE_UP;
    }
    cluster_settle(cluster);
}

static void scattered(struct cluster *cluster) {
    cluster_add_nodes(cluster, cluster->size);
    cluster_scatter(cluster, cluster->size * CLUSTER_RANGES_PER_NODE);
    rebalance(cluster);
}

/* Each range splits in two, and both halves stay where it is, until there are so many. */
static void split_into(struct cluster *cluster, uint32_t total) {
    uint32_t parents = cluster->view.range_count, splits = total - parents;
    for (uint32_t i = total; i-- > 0;) {
        struct plan_range *range = &cluster->ranges[i];
        *range = cluster->ranges[i < 2 * splits ? i / 2 : i - splits];
        if (i >= 2 * splits || i % 2 == 0) continue;
        range->range_id = parents + 1 + i / 2;
        cluster_draw_range(cluster, range);
    }
    cluster->view.range_count = total;
}

/* From three nodes on, the data and the nodes double again and again. */
static void growth(struct cluster *cluster) {
    cluster_add_nodes(cluster, CLUSTER_ZONES);
    cluster_fill(cluster, CLUSTER_ZONES * CLUSTER_RANGES_PER_NODE);
    for (uint32_t nodes = CLUSTER_ZONES; nodes < cluster->size; nodes = cluster->view.node_count) {
        cluster_add_nodes(cluster, 2 * nodes < cluster->size ? nodes : cluster->size - nodes);
        split_into(cluster, cluster->view.node_count * CLUSTER_RANGES_PER_NODE);
        cluster->figures.lower_bound_bytes += cluster_surplus_bytes(cluster);
        cluster_settle(cluster);
    }
}

static uint32_t count_replicas(const struct cluster *cluster, uint32_t node) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        for (uint32_t j = 0; j < cluster->ranges[i].replica_count; j++)
            count += cluster->ranges[i].replicas[j].node == node;
    return count;
}

/* Five nodes are lost for good, one after the other. */
static void repairs(struct cluster *cluster) {
    struct cluster_shares shares;
    begin(cluster, cluster->size);
    for (uint32_t node = 0; node < 5; node++) {
        cluster_shares(cluster, &shares);
        cluster->figures.lower_bound_bytes += shares.has[node][CLUSTER_BYTES];
        cluster_set_alive(cluster, node, false);
        cluster_run(cluster, cluster->view.settings.replace_after_ms);
        uint64_t began_ms = cluster->view.now_ms, took_ms = 0;
        for (; count_replicas(cluster, node) > 0 && took_ms < 60 * CLUSTER_MINUTE_MS;
             took_ms = cluster->view.now_ms - began_ms)
            cluster_run(cluster, 1);
        if (took_ms > cluster->figures.repair_ms) cluster->figures.repair_ms = took_ms;
        cluster_settle(cluster);
    }
}

const struct cluster_scenario cluster_scenarios[] = {
    {"scale-out", scale_out},
    {"scale-in", scale_in},
    {"rack-loss", rack_loss},
    {"zone-loss", zone_loss},
    {"hot-spots", hot_spots},
    {"unequal-disks", unequal_disks},
    {"slow-node", slow_node},
    {"fickle-link", fickle_link},
    {"mass-split", mass_split},
    {"flapping-node", flapping_node},
    {"rolling-restart", rolling_restart},
    {"scattered", scattered},
    {"growth", growth},
    {"repairs", repairs},
    {"fill", cluster_play_fill},
    {"append", cluster_play_append},
    {"aged", cluster_play_aged},
    {"few-ranges", cluster_play_few_ranges},
    {"nightly-load", cluster_play_nightly_load},
    {NULL, NULL},
};
