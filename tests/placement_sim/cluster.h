/* A virtual cluster that does what the planner orders, in virtual time. One thread. */
#ifndef FLOTILLA_TESTS_PLACEMENT_SIM_CLUSTER_H
#define FLOTILLA_TESTS_PLACEMENT_SIM_CLUSTER_H

#include "base/prng.h"
#include "placement/plan/plan.h"

#define CLUSTER_NODES_MAX 1000u
#define CLUSTER_RANGES_PER_NODE 100u
#define CLUSTER_ZONES 3u /* each has one replica of every range */
#define CLUSTER_RACKS 5u /* in each zone */
#define CLUSTER_MINUTE_MS UINT64_C(60000)

enum cluster_measure {
    CLUSTER_REPLICAS,
    CLUSTER_BYTES,
    CLUSTER_LEADERS,
    CLUSTER_LOAD,
    CLUSTER_MEASURES
};

struct cluster_peers {
    uint32_t fewest, most;
    double mean;
};

struct cluster_figures {
    uint64_t operators, moves, flaps, isolation_losses;
    uint64_t splits, merges; /* of a cluster that follows the size */
    double moved_bytes, lower_bound_bytes;
    double gathered_bytes;      /* moved for fewer peers; not among moved_bytes */
    struct cluster_peers peers; /* at the last time of rest */
    uint64_t repair_ms;         /* the longest for which a node's replicas were being replaced */
    double spread[CLUSTER_MEASURES]; /* the largest at any time of rest; 0.05 is 5% */
    uint64_t balance_ms;             /* the longest from an event to the last operator */
    double round_ms_max;             /* processor time of the planner */
    const char *failure;             /* the first expectation that was not met; NULL: none */
};

struct cluster {
    uint32_t size; /* nodes, when it is largest */
    struct prng prng;
    struct planner *planner;
    struct plan_view view;
    struct plan_rule rule;
    struct plan_node nodes[CLUSTER_NODES_MAX]; /* the id is the index plus one */
    struct plan_range *ranges;
    struct buf *departures; /* by range id: when replicas left which nodes */
    uint64_t last_operator_id, busy_ms;
    bool follows_size; /* ranges split and merge; the scenario judges the outcome (sizes.c) */
    uint64_t last_range_id;
    struct cluster_figures figures;
};

/* ---- cluster.c ---- */

struct cluster *cluster_new(uint32_t size, uint64_t seed);
void cluster_free(struct cluster *cluster);
void cluster_add_nodes(struct cluster *cluster, uint32_t count);
/* Deals out ranges at random. */
void cluster_scatter(struct cluster *cluster, uint32_t range_count);
/* Deals them out among few peers, lets the planner come to rest, and clears the figures. */
void cluster_fill(struct cluster *cluster, uint32_t range_count);
void cluster_draw_range(struct cluster *cluster, struct plan_range *range); /* size and load */
void cluster_set_alive(struct cluster *cluster, uint32_t node, bool alive);
void cluster_run(struct cluster *cluster, uint64_t ms);
/* Runs until the planner has rested for longer than any of its timers, and notes the spread. */
void cluster_settle(struct cluster *cluster);
void cluster_expect(struct cluster *cluster, bool holds, const char *failure);

/* ---- shares.c ---- */

struct cluster_shares {
    double has[CLUSTER_NODES_MAX][CLUSTER_MEASURES], due[CLUSTER_NODES_MAX][CLUSTER_MEASURES];
};

void cluster_shares(const struct cluster *cluster, struct cluster_shares *ret_shares);
void cluster_note_spread(struct cluster *cluster);
/* What nodes have above their shares: that has to be copied for all to be even. */
double cluster_surplus_bytes(const struct cluster *cluster);
double cluster_stored_bytes(const struct cluster *cluster); /* of all replicas */

/* ---- peers.c ---- */

/* Of the nodes that have replicas. */
struct cluster_peers cluster_count_peers(const struct cluster *cluster);

/* ---- sizes.c ---- */

/* Splits the ranges that are too large or too busy, and chooses the size anew. */
void cluster_follow_size(struct cluster *cluster);
void cluster_merge(struct cluster *cluster, struct plan_range *left);

void cluster_play_fill(struct cluster *cluster);
void cluster_play_append(struct cluster *cluster);
void cluster_play_aged(struct cluster *cluster);
void cluster_play_few_ranges(struct cluster *cluster);
void cluster_play_nightly_load(struct cluster *cluster);

/* ---- scenarios.c ---- */

struct cluster_scenario {
    const char *name; /* NULL: the end of the table */
    void (*play)(struct cluster *cluster);
};
extern const struct cluster_scenario cluster_scenarios[];

#endif
