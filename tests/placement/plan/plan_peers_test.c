/* Nodes share ranges with few others. tests/placement_sim judges how few, and at what cost. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/prng.h"
#include "plan_fixture.h"

#define NODES 24U
#define RANGES 480U
#define CALM_S 600U

static struct cluster cluster;

/* A ring, in which a node has four peers. */
static void setup(void) {
    cluster_begin(&cluster, NODES, RANGES, 3);
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_peers, .init = setup, .fini = teardown);

static void run_for(uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
}

static uint32_t peers_of(uint32_t node) {
    uint64_t seen = 0;
    for (uint32_t i = 0; i < cluster.view.range_count; i++) {
        uint64_t nodes = 0;
        for (uint32_t j = 0; j < cluster.ranges[i].replica_count; j++)
            nodes |= UINT64_C(1) << cluster.ranges[i].replicas[j].node;
        if (nodes >> node & 1) seen |= nodes;
    }
    return (uint32_t)__builtin_popcountll(seen & ~(UINT64_C(1) << node));
}

static uint32_t most_peers(void) {
    uint32_t most = 0;
    for (uint32_t node = 0; node < NODES; node++)
        if (peers_of(node) > most) most = peers_of(node);
    return most;
}

/* Swaps followers at random, so every node keeps its number of replicas. */
static void scatter(void) {
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t i = 0; i < 10 * RANGES; i++) {
        uint64_t a = 1 + prng_below(&prng, RANGES);
        uint64_t b = 1 + prng_below(&prng, RANGES);
        uint32_t *left = &cluster_range(&cluster, a)->replicas[1 + i % 2].node;
        uint32_t *right = &cluster_range(&cluster, b)->replicas[1 + i % 2].node;
        uint32_t node = *left;
        if (cluster_has(&cluster, a, *right + 1) || cluster_has(&cluster, b, node + 1)) continue;
        *left = *right;
        *right = node;
    }
    cr_assert_geq(most_peers(), 20);
}

Test(plan_peers, few_peers_are_left_alone) {
    run_for(2 * CALM_S);
    cr_assert_eq(cluster.moves, 0);
}

Test(plan_peers, scattered_replicas_are_gathered_once_the_cluster_is_calm) {
    scatter();
    run_for(CALM_S - 1);
    cr_assert_eq(cluster.moves, 0);
    run_for(2 * CALM_S);
    uint64_t moves = cluster.moves;
    cr_assert_leq(most_peers(), 12);
    cr_assert_leq(moves, 2 * RANGES);
    for (uint32_t node = 0; node < NODES; node++) {
        cr_assert_geq(peers_of(node), 4);
        cr_assert_leq(abs((int)cluster_replicas_on(&cluster, node + 1) - 60), 2);
    }
    run_for(7200);
    cr_assert_eq(cluster.moves, moves, "it has ended");
}

Test(plan_peers, pausing_either_scheduler_stops_it) {
    scatter();
    cluster.view.settings.paused = 1U << PLAN_PEERS;
    run_for(CALM_S + 60);
    cluster.view.settings.paused = 1U << PLAN_BALANCE_REPLICAS;
    run_for(60);
    cr_assert_eq(cluster.moves, 0);
}

/* Each node has peers at distances of 1, 2, 5, 8 and 10. The first range lacks a replica. Its
 * others are on nodes 16 and 17, and only 15 and 18 are peers of both. Node 18 is drained, and 15
 * has no more room than the rest. */
Test(plan_peers, a_repair_prefers_a_peer) {
    const uint32_t strides[] = {1, 5, 8};
    for (uint32_t i = 0; i < RANGES; i++)
        for (uint32_t j = 0; j < 3; j++)
            cluster.ranges[i].replicas[j].node = (15 + i + j * strides[i / NODES % 3]) % NODES;
    for (uint32_t i = 0; i < RANGES; i++)
        cluster.ranges[i].leader = cluster.ranges[i].replicas[0].node;
    cluster.ranges[0].replica_count = 2;
    cluster_node(&cluster, 18)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    cr_assert_eq(planner_operator(cluster.planner, 1)->steps[0].to, 15);
}
