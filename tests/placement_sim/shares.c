/* What each node has, and what it would have in a cluster that is exactly even. */
#include <math.h>

#include "tests/placement_sim/cluster.h"

#define DISK_FRACTION 0.8

struct totals {
    double bytes, writes_per_s, reads_per_s;
};

static bool holds(const struct plan_node *node) {
    return node->alive && node->state != PLAN_NODE_REMOVING;
}

static bool leads(const struct plan_node *node) {
    return holds(node) && !node->ailment;
}

static struct totals count(const struct cluster *cluster, struct cluster_shares *shares) {
    struct totals totals = {0};
    for (uint32_t i = 0; i < cluster->view.range_count; i++) {
        const struct plan_range *range = &cluster->ranges[i];
        totals.bytes += (double)range->bytes;
        totals.writes_per_s += range->writes_per_s;
        totals.reads_per_s += range->reads_per_s;
        shares->has[range->leader][CLUSTER_LEADERS]++;
        shares->has[range->leader][CLUSTER_LOAD] += range->writes_per_s + range->reads_per_s;
        for (uint32_t j = 0; j < range->replica_count; j++) {
            double *has = shares->has[range->replicas[j].node];
            has[CLUSTER_REPLICAS]++;
            has[CLUSTER_BYTES] += (double)range->bytes;
            has[CLUSTER_LOAD] += range->writes_per_s;
        }
    }
    return totals;
}

/* What small disks have no room for is dealt out again, until nothing is left. */
static void share_zone(const struct cluster *cluster, uint32_t zone, double bytes,
                       struct cluster_shares *shares) {
    while (bytes > 1) {
        double part = bytes / cluster->view.node_count;
        for (uint32_t i = zone; i < cluster->view.node_count; i += CLUSTER_ZONES) {
            double *due = &shares->due[i][CLUSTER_BYTES];
            double room = DISK_FRACTION * (double)cluster->nodes[i].capacity_bytes - *due;
            if (!holds(&cluster->nodes[i])) continue;
            *due += fmin(part, room);
            bytes -= fmin(part, room);
        }
    }
}

void cluster_shares(const struct cluster *cluster, struct cluster_shares *ret_shares) {
    memset(ret_shares, 0, sizeof(*ret_shares));
    struct totals totals = count(cluster, ret_shares);
    double leaders = 0;
    for (uint32_t zone = 0; zone < CLUSTER_ZONES; zone++)
        share_zone(cluster, zone, totals.bytes, ret_shares);
    for (uint32_t i = 0; i < cluster->view.node_count; i++)
        leaders += leads(&cluster->nodes[i]);
    for (uint32_t i = 0; i < cluster->view.node_count; i++) {
        double *due = ret_shares->due[i];
        double held = due[CLUSTER_BYTES] / totals.bytes, led = leads(&cluster->nodes[i]) / leaders;
        due[CLUSTER_REPLICAS] = held * cluster->view.range_count;
        due[CLUSTER_LEADERS] = led * cluster->view.range_count;
        due[CLUSTER_LOAD] = (held + led) * totals.writes_per_s + led * totals.reads_per_s;
    }
}

void cluster_note_spread(struct cluster *cluster) {
    struct cluster_shares shares;
    cluster_shares(cluster, &shares);
    for (uint32_t i = 0; i < cluster->view.node_count; i++)
        for (uint32_t measure = 0; measure < CLUSTER_MEASURES; measure++) {
            double has = shares.has[i][measure], due = shares.due[i][measure];
            double *spread = &cluster->figures.spread[measure];
            if (due > 0)
                *spread = fmax(*spread, fabs(has - due) / due);
            else
                cluster_expect(cluster, has == 0, "a node keeps what it has no share of");
        }
}

double cluster_surplus_bytes(const struct cluster *cluster) {
    struct cluster_shares shares;
    double sum = 0;
    cluster_shares(cluster, &shares);
    for (uint32_t i = 0; i < cluster->view.node_count; i++)
        sum += fmax(shares.has[i][CLUSTER_BYTES] - shares.due[i][CLUSTER_BYTES], 0);
    return sum;
}

double cluster_stored_bytes(const struct cluster *cluster) {
    double sum = 0;
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        sum += (double)cluster->ranges[i].bytes * CLUSTER_ZONES;
    return sum;
}
