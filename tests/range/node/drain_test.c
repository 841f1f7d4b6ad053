/* When a node that is told to stop may leave: what an operator's SIGTERM waits for. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/drain.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u
#define RANGES 6u
#define DRAIN_US (UINT64_C(60) * SECOND)

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_drain, .init = quiet, .timeout = 120);

static struct cluster *new_cluster(struct cluster_config config) {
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
    struct cluster *cluster = new_cluster(cluster_config_default(21));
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

/* Nodes 1 and 2 are told to stop, the second `gap_us` later. Each ends as soon as it may. */
static void stop_two(struct cluster *cluster, uint64_t gap_us) {
    const uint64_t start_us = cluster_now_us(cluster);
    struct range_drain drains[2] = {0};
    while (cluster_is_up(cluster, 1) || cluster_is_up(cluster, 2)) {
        const uint64_t now_us = cluster_now_us(cluster);
        for (uint64_t node = 1; node <= 2; node++) {
            struct range_drain *state = &drains[node - 1];
            if (!cluster_is_up(cluster, node)) continue;
            if (node == 2 && now_us < start_us + gap_us) continue;
            if (!state->store)
                range_drain_begin(state, cluster_store(cluster, node), now_us + DRAIN_US);
            if (range_drain_step(state, now_us)) cluster_kill(cluster, node);
        }
        cluster_run_us(cluster, RANGE_DRAIN_POLL_US);
    }
}

/* At some gaps a successor deposes the leader, and then withdraws because it stops too. The next
 * election begins only after a timeout, and needs the vote of the former leader. */
Test(range_drain, two_that_stop_leave_all_to_the_third_at_any_election_timeout) {
    for (uint32_t ticks = 15; ticks <= 240; ticks *= 4) {
        for (uint64_t gap_us = 0; gap_us <= SECOND / 10; gap_us += RANGE_DRAIN_POLL_US) {
            struct cluster_config config = cluster_config_default(38);
            config.election_ticks = ticks;
            config.sync_us = 10000;
            struct cluster *cluster = new_cluster(config);
            cluster_run_us(cluster, SECOND);
            stop_two(cluster, gap_us);
            cr_expect_eq(range_store_leader_count(cluster_store(cluster, 3)), RANGES,
                         "%u ticks, a gap of %u us", ticks, (unsigned)gap_us);
            cluster_free(cluster);
        }
    }
}

/* The node is cut off as soon as it is deposed, so it never learns of a successor. */
static uint64_t time_to_leave_when_cut_off(uint64_t drain_us) {
    struct cluster_config config = cluster_config_default(22);
    config.election_ticks = 100;
    struct cluster *cluster = new_cluster(config);
    const uint64_t leaving = cluster_leader(cluster, 1), start_us = cluster_now_us(cluster);
    struct range_store *store = cluster_store(cluster, leaving);
    struct range_drain state;
    range_drain_begin(&state, store, start_us + drain_us);
    while (range_store_leader_count(store) > 0) {
        cr_assert_lt(cluster_now_us(cluster), start_us + SECOND);
        cluster_run_us(cluster, 10);
    }
    cluster_isolate(cluster, leaving, true);
    cr_assert(drain(cluster, &state, DRAIN_US));
    const uint64_t took_us = cluster_now_us(cluster) - start_us;
    cluster_free(cluster);
    return took_us;
}

Test(range_drain, the_wait_for_a_successor_is_bounded_by_elections_and_by_the_deadline) {
    cr_expect_eq(time_to_leave_when_cut_off(DRAIN_US) / SECOND, 3);
    cr_expect_eq(time_to_leave_when_cut_off(SECOND) / SECOND, 1);
}
