#include "tests/placement_sim/cluster.h"

#include <math.h>
#include <time.h>

#include "base/assert.h"
#include "base/memory.h"

#define MIB (UINT64_C(1) << 20)
#define DISK_BYTES (100000 * MIB)
#define COPY_BYTES_PER_S (32 * MIB)
#define ROUND_MS 2000u       /* as the driver's, with many ranges */
#define IDLE_ROUND_MS 30000u /* while no operator is under way; saves the simulation time */
#define REST_MS (35 * CLUSTER_MINUTE_MS)
#define HOUR_MS (60 * CLUSTER_MINUTE_MS)
#define SETTLE_MS_MAX (4 * HOUR_MS)
#define PARTS 3u

struct departure {
    uint64_t node_id, at_ms;
};

struct cluster *cluster_new(uint32_t size, uint64_t seed) {
    struct cluster *cluster = MEMORY_NEW(struct cluster);
    size_t range_count = (size_t)size * CLUSTER_RANGES_PER_NODE;
    cluster->size = size;
    prng_init(&cluster->prng, seed);
    cluster->planner = planner_new(1);
    cluster->ranges = memory_zalloc(range_count * sizeof(cluster->ranges[0]));
    cluster->departures = memory_zalloc((range_count + 1) * sizeof(cluster->departures[0]));
    cluster->rule = (struct plan_rule){.replicas = CLUSTER_ZONES, .spread_over = 2};
    cluster->view = (struct plan_view){.complete = true,
                                       .nodes = cluster->nodes,
                                       .ranges = cluster->ranges,
                                       .rule_count = 1,
                                       .rules = &cluster->rule};
    struct cluster_settings *settings = &cluster->view.settings;
    *settings = settings_defaults();
    settings->levels = 2;
    if (size > settings->moves_max) settings->moves_max = settings->transfers_max = size;
    return cluster;
}

void cluster_free(struct cluster *cluster) {
    for (uint32_t id = 1; id <= cluster->size * CLUSTER_RANGES_PER_NODE; id++)
        buf_done(&cluster->departures[id]);
    planner_free(cluster->planner);
    memory_free(cluster->departures);
    memory_free(cluster->ranges);
    memory_free(cluster);
}

void cluster_expect(struct cluster *cluster, bool holds, const char *failure) {
    if (!holds && !cluster->figures.failure) cluster->figures.failure = failure;
}

void cluster_add_nodes(struct cluster *cluster, uint32_t count) {
    for (; count > 0; count--) {
        uint32_t i = cluster->view.node_count++;
        cluster->nodes[i] = (struct plan_node){
            .node_id = i + 1,
            .alive = true,
            .capacity_bytes = DISK_BYTES,
            .places = {i % CLUSTER_ZONES + 1, i / CLUSTER_ZONES % CLUSTER_RACKS + 1},
        };
    }
}

void cluster_draw_range(struct cluster *cluster, struct plan_range *range) {
    range->bytes = prng_between(&cluster->prng, 32 * MIB, 96 * MIB);
    range->writes_per_s = (uint32_t)prng_between(&cluster->prng, 5, 15);
    range->reads_per_s = (uint32_t)prng_between(&cluster->prng, 10, 90);
}

/* In turn, and shuffled: equal counts, and every node shares ranges with many others. */
static void deal(struct cluster *cluster, uint32_t zone) {
    uint32_t count = (cluster->view.node_count - zone + CLUSTER_ZONES - 1) / CLUSTER_ZONES;
    for (uint32_t i = 0; i < cluster->view.range_count; i++) {
        struct plan_range *other = &cluster->ranges[prng_below(&cluster->prng, i + 1)];
        cluster->ranges[i].replicas[zone] = other->replicas[zone];
        other->replicas[zone] = (struct plan_replica){i % count * CLUSTER_ZONES + zone, PLAN_VOTER};
    }
}

/* The ranges are in three parts. In each, the zone's nodes take runs of them in a random order, so
 * a node meets one or two of each other zone there. */
static void deal_in_runs(struct cluster *cluster, uint32_t zone) {
    uint32_t count = (cluster->view.node_count - zone + CLUSTER_ZONES - 1) / CLUSTER_ZONES;
    uint32_t order[CLUSTER_NODES_MAX] = {0}, last_run = UINT32_MAX;
    for (uint32_t i = 0; i < cluster->view.range_count; i++) {
        uint32_t run = (uint32_t)((uint64_t)i * PARTS * count / cluster->view.range_count);
        for (uint32_t j = 0; run != last_run && run % count == 0 && j < count; j++) {
            uint32_t other = (uint32_t)prng_below(&cluster->prng, j + 1);
            order[j] = order[other];
            order[other] = j;
        }
        last_run = run;
        cluster->ranges[i].replicas[zone] =
            (struct plan_replica){order[run % count] * CLUSTER_ZONES + zone, PLAN_VOTER};
    }
}

static void make_ranges(struct cluster *cluster, uint32_t range_count,
                        void (*deal_zone)(struct cluster *cluster, uint32_t zone)) {
    cluster->view.range_count = range_count;
    for (uint32_t zone = 0; zone < CLUSTER_ZONES; zone++)
        deal_zone(cluster, zone);
    for (uint32_t i = 0; i < range_count; i++) {
        struct plan_range range = cluster->ranges[i];
        struct plan_range *other = &cluster->ranges[prng_below(&cluster->prng, i + 1)];
        range.replica_count = CLUSTER_ZONES;
        range.leader = range.replicas[i % CLUSTER_ZONES].node;
        cluster_draw_range(cluster, &range);
        cluster->ranges[i] = *other;
        *other = range;
    }
    for (uint32_t i = 0; i < range_count; i++)
        cluster->ranges[i].range_id = i + 1;
}

void cluster_scatter(struct cluster *cluster, uint32_t range_count) {
    make_ranges(cluster, range_count, deal);
}

void cluster_fill(struct cluster *cluster, uint32_t range_count) {
    make_ranges(cluster, range_count, deal_in_runs);
    cluster_settle(cluster);
    cluster_run(cluster, HOUR_MS - REST_MS); /* the planner forgets where replicas have left */
    cluster->figures = (struct cluster_figures){.failure = cluster->figures.failure};
}

void cluster_set_alive(struct cluster *cluster, uint32_t node, bool alive) {
    cluster->nodes[node].alive = alive;
    cluster->nodes[node].silent_ms = 0;
    if (alive) cluster->nodes[node].started_ms_ago = 0;
}

/* ---- steps ---- */

static struct plan_replica *replica_on(struct plan_range *range, uint64_t node_id) {
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (range->replicas[i].node + 1 == node_id) return &range->replicas[i];
    return NULL;
}

static int count_zones(const struct cluster *cluster, const struct plan_range *range) {
    uint32_t zones = 0;
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (range->replicas[i].role == PLAN_VOTER)
            zones |= 1u << cluster->nodes[range->replicas[i].node].places[0];
    return __builtin_popcount(zones);
}

static void add_learner(struct cluster *cluster, struct plan_range *range, uint64_t node_id) {
    const struct buf *departures = &cluster->departures[range->range_id];
    struct departure left;
    for (size_t at = 0; at < departures->len; at += sizeof(left)) {
        memcpy(&left, departures->data + at, sizeof(left));
        cluster->figures.flaps +=
            left.node_id == node_id && cluster->view.now_ms - left.at_ms < HOUR_MS;
    }
    ASSERT_CMP(range->replica_count, <, PLAN_REPLICAS_MAX);
    range->replicas[range->replica_count++] =
        (struct plan_replica){(uint32_t)node_id - 1, PLAN_LEARNER};
    cluster->figures.moves++;
}

static void move(struct cluster *cluster, struct plan_range *range,
                 const struct plan_operator *operator_) {
    const struct plan_step *step = &operator_->steps[operator_->at];
    uint64_t now_ms = cluster->view.now_ms;
    if (step->to && !replica_on(range, step->to)) {
        struct cluster_figures *figures = &cluster->figures;
        add_learner(cluster, range, step->to);
        *(operator_->scheduler == PLAN_PEERS ? &figures->gathered_bytes : &figures->moved_bytes) +=
            (double)range->bytes;
    }
    if (now_ms - operator_->step_began_ms < range->bytes * 1000 / COPY_BYTES_PER_S) return;
    struct plan_replica *comes = replica_on(range, step->to),
                        *leaves = replica_on(range, step->from);
    int zones = count_zones(cluster, range);
    if (comes) comes->role = PLAN_VOTER;
    if (leaves) {
        struct departure left = {step->from, now_ms};
        if (range->leader == leaves->node) range->leader = comes ? comes->node : PLAN_NOWHERE;
        *leaves = range->replicas[--range->replica_count];
        buf_append(&cluster->departures[range->range_id], slice_make(&left, sizeof(left)));
    }
    cluster->figures.isolation_losses += count_zones(cluster, range) < zones;
}

static void obey(struct cluster *cluster, struct plan_range *range) {
    const struct plan_operator *operator_ = planner_operator(cluster->planner, range->range_id);
    if (!operator_) return;
    const struct plan_step *step = &operator_->steps[operator_->at];
    if (step->kind == PLAN_STEP_MOVE) {
        move(cluster, range, operator_);
    } else if (step->kind == PLAN_STEP_MERGE) {
        if (range->span_version == operator_->span_version) cluster_merge(cluster, range);
    } else {
        ASSERT(step->kind == PLAN_STEP_LEAD && replica_on(range, step->to));
        range->leader = (uint32_t)step->to - 1;
    }
}

/* No scenario takes a majority away. */
static void elect(struct cluster *cluster, struct plan_range *range) {
    while (range->leader == PLAN_NOWHERE || !cluster->nodes[range->leader].alive) {
        struct plan_replica replica =
            range->replicas[prng_below(&cluster->prng, range->replica_count)];
        if (replica.role == PLAN_VOTER) range->leader = replica.node;
    }
}

/* ---- time ---- */

static void advance(struct cluster *cluster, uint64_t ms) {
    cluster->view.now_ms += ms;
    for (uint32_t i = 0; i < cluster->view.node_count; i++) {
        struct plan_node *node = &cluster->nodes[i];
        node->silent_ms += node->alive ? 0 : ms;
        node->started_ms_ago += ms;
        node->available_bytes = node->capacity_bytes;
    }
    for (uint32_t i = 0; i < cluster->view.range_count; i++) {
        struct plan_range *range = &cluster->ranges[i];
        obey(cluster, range);
        elect(cluster, range);
        for (uint32_t j = 0; j < range->replica_count; j++) {
            struct plan_node *node = &cluster->nodes[range->replicas[j].node];
            ASSERT_CMP(node->available_bytes, >=, range->bytes);
            node->available_bytes -= range->bytes;
        }
    }
}

static double thread_ms(void) {
    struct timespec now;
    ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void run_round(struct cluster *cluster) {
    bool busy = planner_operator_count(cluster->planner) > 0;
    advance(cluster, busy ? ROUND_MS : IDLE_ROUND_MS);
    if (cluster->follows_size) cluster_follow_size(cluster);
    if (busy) cluster->busy_ms = cluster->view.now_ms;
    double began_ms = thread_ms();
    planner_round(cluster->planner, &cluster->view);
    cluster->figures.round_ms_max = fmax(cluster->figures.round_ms_max, thread_ms() - began_ms);
    planner_check(cluster->planner);
    while (planner_next(cluster->planner, &cluster->last_operator_id))
        cluster->figures.operators++;
}

void cluster_run(struct cluster *cluster, uint64_t ms) {
    uint64_t end_ms = cluster->view.now_ms + ms;
    while (cluster->view.now_ms < end_ms)
        run_round(cluster);
}

void cluster_settle(struct cluster *cluster) {
    uint64_t began_ms = cluster->busy_ms = cluster->view.now_ms;
    while (cluster->view.now_ms - cluster->busy_ms < REST_MS &&
           cluster->busy_ms - began_ms < SETTLE_MS_MAX)
        run_round(cluster);
    uint64_t took_ms = cluster->busy_ms - began_ms;
    cluster_expect(cluster, took_ms < SETTLE_MS_MAX, "operators do not stop");
    if (took_ms > cluster->figures.balance_ms) cluster->figures.balance_ms = took_ms;
    cluster_note_spread(cluster);
    cluster->figures.peers = cluster_count_peers(cluster);
}
