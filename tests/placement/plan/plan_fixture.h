/* A small cluster for tests of the planner: a view that can be changed freely, and somebody who
 * does what the planner orders. Nodes have the ids 1 to N, ranges the ids 1 to M in key order. */
#ifndef FLOTILLA_TESTS_PLACEMENT_PLAN_FIXTURE_H
#define FLOTILLA_TESTS_PLACEMENT_PLAN_FIXTURE_H

#include "placement/plan/plan.h"

#define CLUSTER_NODES_MAX 64u
#define CLUSTER_RANGES_MAX 2048u
#define CLUSTER_MIB (UINT64_C(1) << 20)

struct cluster {
    struct plan_node nodes[CLUSTER_NODES_MAX];
    struct plan_range ranges[CLUSTER_RANGES_MAX];
    struct plan_rule rules[4];
    struct plan_view view;
    struct planner *planner;
    uint64_t moved_bytes, moves, transfers, merges;
};

/* Range i has its replicas on the nodes i, i + 1 … in turn, and is led by the first. */
void cluster_begin(struct cluster *cluster, uint32_t nodes, uint32_t ranges, uint32_t replicas);
void cluster_end(struct cluster *cluster);

struct plan_node *cluster_node(struct cluster *cluster, uint64_t node_id);
struct plan_range *cluster_range(struct cluster *cluster,
                                 uint64_t range_id); /* NULL: merged away */
/* Node i is in place (i - 1) modulo `places` + 1 of the level, which counts from 0. */
void cluster_spread(struct cluster *cluster, uint32_t level, uint32_t places);
void cluster_kill(struct cluster *cluster, uint64_t node_id); /* others lead its ranges */

void cluster_round(struct cluster *cluster); /* a second later */
/* The steps that are ordered now are reached. */
void cluster_obey(struct cluster *cluster);
/* Rounds and obedience until nothing is ordered; at most so many rounds. Returns how many. */
uint32_t cluster_settle(struct cluster *cluster, uint32_t rounds_max);

bool cluster_has(const struct cluster *cluster, uint64_t range_id, uint64_t node_id);
uint32_t cluster_replicas_on(const struct cluster *cluster, uint64_t node_id);
uint32_t cluster_leaders_on(const struct cluster *cluster, uint64_t node_id);
bool cluster_says(const struct cluster *cluster, const char *text); /* in a problem */

#endif
