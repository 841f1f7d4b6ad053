/* What leaders tell of followers that are not caught up (range/drain.h). */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/drain.h"
#include "tests/range/harness/cluster.h"

#define SECOND UINT64_C(1000000)

static struct cluster *cluster;

static void start(uint32_t nodes) {
    struct cluster_config config = cluster_config_default(7);
    config.nodes = nodes;
    config.quiesce_ticks = 20;
    config.log_entries_kept = 4;
    config.log_compact_step = 1;
    log_set_level(LOG_NONE);
    cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
}

static void stop(void) {
    cluster_free(cluster);
}

TestSuite(range_lag, .fini = stop, .timeout = 60);

static void write_many(void) {
    struct buf command = cluster_put(SLICE_LITERAL("key"), SLICE_LITERAL("value"));
    for (int i = 0; i < 30; i++)
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

static struct range_lag lag_of(uint64_t node) {
    struct range_lags lags = range_store_lags(cluster_store(cluster, cluster_leader(cluster, 1)));
    struct range_lag found = {0};
    for (uint32_t i = 0; i < lags.count; i++)
        if (lags.items[i].node_id == node) found = lags.items[i];
    range_lags_done(&lags);
    return found;
}

/* A follower is back, and its snapshot does not arrive. */
static uint64_t leave_one_behind(void) {
    uint64_t node = cluster_leader(cluster, 1) % 3 + 1;
    cluster_kill(cluster, node);
    write_many();
    cluster_drop_snapshots(cluster, true);
    cluster_start(cluster, node);
    cluster_run_us(cluster, SECOND);
    return node;
}

Test(range_lag, the_others_are_needed_until_a_snapshot_is_in) {
    start(3);
    write_many();
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(lag_of(node).node_id, 0);
    uint64_t behind = leave_one_behind();
    for (int round = 0; round < 2; round++) { /* also under a leader that never knew its log */
        for (uint64_t node = 1; node <= 3; node++) {
            cr_assert_eq(lag_of(node).lagging, node == behind);
            cr_assert_eq(lag_of(node).needed, node != behind);
        }
        uint64_t leader = cluster_leader(cluster, 1);
        range_store_transfer(cluster_store(cluster, leader), 1, 6 - leader - behind);
        cluster_run_us(cluster, SECOND);
        cr_assert_neq(cluster_leader(cluster, 1), leader);
    }
    cluster_drop_snapshots(cluster, false);
    cr_assert(cluster_converge(cluster, 30 * SECOND));
    cluster_run_us(cluster, SECOND);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(lag_of(node).node_id, 0);
}

/* The log still has what the node missed, so its acknowledgement from before the restart does not
 * look far behind. Its disk is slow: it is heard long before it has the entries. */
Test(range_lag, a_restarted_follower_counts_only_once_it_has_what_it_missed) {
    struct cluster_config config = cluster_config_default(7);
    config.quiesce_ticks = 20;
    config.catch_up_bytes = 64;
    log_set_level(LOG_NONE);
    cluster = cluster_new(&config);
    uint64_t leader = cluster_wait_leader(cluster, 1), node = leader % 3 + 1;
    write_many();
    cluster_kill(cluster, node);
    write_many();
    cluster_run_us(cluster, SECOND);
    struct range_status ahead, behind = {0};
    cr_assert(cluster_status(cluster, leader, 1, &ahead));
    cluster_start(cluster, node);
    cluster_slow(cluster, node, 20000);
    uint32_t heard_ms = 0;
    for (int ms = 0; behind.last.index < ahead.commit_index; ms++) {
        cr_assert_lt(ms, 10000);
        cr_assert(lag_of(node).unconfirmed == 1 && lag_of(leader).needed == 1, "at %d ms", ms);
        heard_ms += range_store_hears(cluster_store(cluster, leader), node) == RANGE_HEARS;
        cluster_run_us(cluster, 1000);
        cr_assert(cluster_status(cluster, node, 1, &behind));
    }
    cr_assert_gt(heard_ms, 0);
    cluster_run_us(cluster, SECOND);
    write_many(); /* entries that are merely on their way are no backlog */
    cr_assert(lag_of(node).unconfirmed == 0 && lag_of(leader).needed == 0);
}

/* Placement does not know of the snapshot when it chooses the heir of a drained node. */
Test(range_lag, an_order_to_lead_waits_for_the_snapshot) {
    struct range_refusal refusals[RANGE_REFUSALS_MAX];
    start(3);
    const struct range_order order = {
        .operator_id = 1, .range_id = 1, .kind = RANGE_ORDER_LEAD, .to_node = leave_one_behind()};
    struct range_store *leader = cluster_store(cluster, cluster_leader(cluster, 1));
    for (int second = 0; second < 40 && cluster_leader(cluster, 1) != order.to_node; second++) {
        cluster_drop_snapshots(cluster, second < 6);
        range_store_order(leader, &order);
        cluster_run_us(cluster, SECOND);
        cr_assert_eq(range_store_take_refusals(leader, refusals), 0, "%s", refusals[0].text);
    }
    cr_assert_eq(cluster_leader(cluster, 1), order.to_node);
}

Test(range_lag, five_voters_spare_one_more_unless_another_is_silent) {
    start(5);
    uint64_t behind = leave_one_behind(), leader = cluster_leader(cluster, 1);
    cr_assert(lag_of(behind).lagging == 1 && lag_of(leader).needed == 0);
    uint64_t silent = leader == 5 ? 4 : 5;
    cluster_kill(cluster, silent);
    cluster_run_us(cluster, SECOND);
    cr_assert(lag_of(silent).lagging == 0 && lag_of(silent).unconfirmed == 1);
    cr_assert_eq(lag_of(leader).needed, 1);
}
