/* Clusters whose ranges split at the size that placement chooses. Their nodes have few ranges, so
 * evenness is judged in whole replicas and leaders. */
#include <math.h>

#include "base/assert.h"
#include "placement/plan/sizes.h"
#include "tests/placement_sim/cluster.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)
#define HOUR_MS (60 * CLUSTER_MINUTE_MS)
#define SPLIT_OPERATIONS_PER_S 20000U

/* ---- what nodes and placement's driver do ---- */

static void split(struct cluster *cluster, uint32_t idx) {
    struct plan_range *range = &cluster->ranges[idx];
    ASSERT_CMP(cluster->last_range_id, <, (uint64_t)cluster->size * CLUSTER_RANGES_PER_NODE);
    range->bytes /= 2;
    range->writes_per_s /= 2;
    range->span_version++;
    memmove(range + 1, range, (cluster->view.range_count++ - idx) * sizeof(*range));
    range[1].range_id = ++cluster->last_range_id;
    cluster->figures.splits++;
}

void cluster_merge(struct cluster *cluster, struct plan_range *left) {
    const struct plan_range *right = left + 1;
    size_t behind = (size_t)(cluster->ranges + cluster->view.range_count - right) - 1;
    ASSERT_CMP(left->leader, ==, right->leader);
    left->bytes += right->bytes;
    left->writes_per_s += right->writes_per_s;
    left->span_version++;
    memmove(left + 1, left + 2, behind * sizeof(*left));
    cluster->view.range_count--;
    cluster->figures.merges++;
}

void cluster_follow_size(struct cluster *cluster) {
    uint64_t *bytes = &cluster->view.settings.range_bytes;
    for (uint32_t i = cluster->view.range_count; i-- > 0;) {
        cluster->ranges[i].merge_bytes_max = *bytes / 2;
        if (cluster->ranges[i].bytes >= *bytes ||
            cluster->ranges[i].writes_per_s >= SPLIT_OPERATIONS_PER_S)
            split(cluster, i);
    }
    *bytes = plan_choose_range_bytes(&cluster->view, *bytes);
}

/* ---- parts of scenarios ---- */

static void add_nodes(struct cluster *cluster, uint32_t count, uint32_t workers) {
    cluster_add_nodes(cluster, count);
    for (uint32_t i = cluster->view.node_count - count; i < cluster->view.node_count; i++) {
        cluster->nodes[i].workers = workers;
        cluster->nodes[i].split_operations_per_s = SPLIT_OPERATIONS_PER_S;
        cluster->nodes[i].capacity_bytes = 1000 * GIB;
    }
}

static void begin(struct cluster *cluster, uint32_t range_count, uint64_t range_bytes) {
    cluster->follows_size = true;
    cluster->last_range_id = range_count;
    cluster_scatter(cluster, range_count);
    for (uint32_t i = 0; i < range_count; i++) {
        cluster->ranges[i].span_version = 2;
        cluster->ranges[i].bytes = range_bytes;
        cluster->ranges[i].writes_per_s = 30; /* too busy for a merge of cold ranges */
        cluster->ranges[i].reads_per_s = 0;
    }
}

static uint64_t data_bytes(const struct cluster *cluster) {
    return (uint64_t)cluster_stored_bytes(cluster) / CLUSTER_ZONES;
}

/* Each round adds a fiftieth: in the last range, or in all of them by their sizes. */
static void fill(struct cluster *cluster, uint64_t bytes, bool at_end) {
    while (data_bytes(cluster) < bytes) {
        uint32_t count = cluster->view.range_count;
        if (at_end) cluster->ranges[count - 1].bytes += data_bytes(cluster) / 50;
        for (uint32_t i = 0; i < count && !at_end; i++)
            cluster->ranges[i].bytes += cluster->ranges[i].bytes / 50;
        cluster_run(cluster, 1);
    }
}

static void expect_shares(struct cluster *cluster) {
    struct cluster_shares shares;
    cluster_settle(cluster);
    cluster_shares(cluster, &shares);
    for (uint32_t i = 0; i < cluster->view.node_count; i++) {
        const double *has = shares.has[i];
        const double *due = shares.due[i];
        cluster_expect(cluster, fabs(has[CLUSTER_LEADERS] - due[CLUSTER_LEADERS]) < 1,
                       "a node is a whole leader from its share");
        cluster_expect(cluster,
                       fabs(has[CLUSTER_BYTES] - due[CLUSTER_BYTES]) <
                           (double)cluster->view.settings.range_bytes,
                       "a node is a whole range from its share of the bytes");
    }
}

static void expect_ranges_per_worker(struct cluster *cluster, uint32_t most) {
    uint32_t workers = 0;
    for (uint32_t i = 0; i < cluster->view.node_count; i++)
        workers += cluster->nodes[i].workers;
    cluster_expect(cluster, cluster->view.range_count >= workers, "a worker has no range");
    cluster_expect(cluster, cluster->view.range_count <= most * workers, "too many ranges");
}

/* ---- scenarios ---- */

void cluster_play_fill(struct cluster *cluster) {
    add_nodes(cluster, 3, 2);
    begin(cluster, 1, 10 * MIB);
    for (uint64_t gib = 1; gib <= 32; gib++) {
        fill(cluster, gib * GIB, false);
        expect_ranges_per_worker(cluster, 3);
    }
    expect_shares(cluster);
    cluster_expect(cluster, cluster->figures.merges == 0, "it made ranges only to merge them");
    fill(cluster, 500 * GIB, false);
    cluster_expect(cluster, cluster->view.settings.range_bytes == 4 * GIB, "the size is not 4 GiB");
}

/* What was split off at a smaller size is left behind, and merges later. */
void cluster_play_append(struct cluster *cluster) {
    add_nodes(cluster, 3, 2);
    begin(cluster, 1, 10 * MIB);
    for (uint64_t gib = 1; gib <= 32; gib *= 2) {
        fill(cluster, gib * GIB, true);
        expect_shares(cluster);
        expect_ranges_per_worker(cluster, 4);
    }
}

/* A cluster that an earlier release has filled. */
void cluster_play_aged(struct cluster *cluster) {
    add_nodes(cluster, 9, 2);
    begin(cluster, 600, 0);
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        cluster->ranges[i].bytes = prng_between(&cluster->prng, 64 * MIB, 127 * MIB);
    cluster_run(cluster, 6 * HOUR_MS);
    expect_shares(cluster);
    expect_ranges_per_worker(cluster, 3);
    cluster_expect(cluster, cluster->figures.splits == 0, "a merge was undone");
    cluster_expect(cluster, cluster->figures.moved_bytes <= 2 * cluster_stored_bytes(cluster),
                   "too many bytes moved");
}

void cluster_play_few_ranges(struct cluster *cluster) {
    add_nodes(cluster, 3, 1);
    begin(cluster, 1, 10 * MIB);
    fill(cluster, 16 * GIB, false);
    while (cluster->view.node_count < 30) {
        cluster_run(cluster, HOUR_MS);
        add_nodes(cluster, 3, 1);
        expect_shares(cluster);
        expect_ranges_per_worker(cluster, 3);
    }
    cluster_expect(cluster, cluster->figures.merges == 0, "a split was undone");
}

/* For ten minutes of each night, the ranges have far more to do than one can. */
void cluster_play_nightly_load(struct cluster *cluster) {
    add_nodes(cluster, 3, 1);
    begin(cluster, 1, 10 * MIB);
    fill(cluster, 4 * GIB, false);
    uint32_t busy_count = 0;
    for (uint32_t night = 0; night < 4; night++) {
        for (uint32_t i = 0; i < cluster->view.range_count; i++)
            cluster->ranges[i].writes_per_s = 500000 / cluster->view.range_count;
        cluster_run(cluster, 10 * CLUSTER_MINUTE_MS);
        busy_count = cluster->view.range_count;
        for (uint32_t i = 0; i < cluster->view.range_count; i++)
            cluster->ranges[i].writes_per_s = 10;
        cluster_run(cluster, (24 * HOUR_MS) - (10 * CLUSTER_MINUTE_MS));
    }
    cluster_expect(cluster, busy_count >= 25, "load has not split the ranges");
    cluster_expect(cluster, cluster->figures.merges == 0, "a split by load was undone");
    cluster_run(cluster, 72 * HOUR_MS);
    expect_ranges_per_worker(cluster, 3);
}
