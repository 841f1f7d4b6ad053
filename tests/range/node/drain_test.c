/* When a node that is told to stop may leave: what an operator's SIGTERM waits for. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/drain.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u
#define RANGES 6u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_drain, .init = quiet, .timeout = 120);

static struct cluster *new_cluster(uint64_t seed) {
    struct cluster_config config = cluster_config_default(seed);
    config.ranges = RANGES;
    struct cluster *cluster = cluster_new(&config);
    for (uint32_t range = 1; range <= RANGES; range++)
        cr_assert_neq(cluster_wait_leader(cluster, range), 0);
    return cluster;
}

/* Steps until the node may leave, `us` at most. */
static bool drain(struct cluster *cluster, struct range_drain *drain, uint64_t us) {
    uint64_t until_us = cluster_now_us(cluster) + us;
    while (!range_drain_step(drain, cluster_now_us(cluster))) {
        if (cluster_now_us(cluster) >= until_us) return false;
        cluster_run_us(cluster, RANGE_DRAIN_POLL_US);
    }
    return true;
}

/* Nothing is led by who leaves, also when another node hands its leaderships over at that moment:
 * whoever may leave has said before that nothing more may come. */
Test(range_drain, who_may_leave_is_handed_nothing_more) {
    struct cluster *cluster = new_cluster(21);
    uint64_t leader = cluster_leader(cluster, 1), leaving = leader % 3 + 1;
    struct range_store *store = cluster_store(cluster, leaving);
    struct range_drain state;
    range_drain_begin(&state, store, cluster_now_us(cluster) + 10 * SECOND);
    cr_assert(drain(cluster, &state, 10 * SECOND));
    cr_expect(state.left == 0 && state.kept == 0);
    cr_expect(range_store_declines(store));
    range_store_transfer(cluster_store(cluster, leader), 1, leaving);
    cluster_run_us(cluster, SECOND);
    cr_expect_eq(range_store_leader_count(store), 0);
    cluster_free(cluster);
}
