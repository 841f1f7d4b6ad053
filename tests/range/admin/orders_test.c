/* Orders of placement: the range's leader carries them out step by step, for as long as they are
 * repeated, or says why not. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_orders, .init = quiet, .timeout = 60);

static struct cluster *cluster_of(struct cluster_config config) {
    struct cluster *cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, SECOND / 10); /* it has applied an entry of its term */
    return cluster;
}

static struct cluster *five_nodes(uint64_t seed) {
    struct cluster_config config = cluster_config_default(seed);
    config.nodes = 5;
    config.replicas = 3;
    return cluster_of(config);
}

/* As the answer to a heartbeat of the node that leads. */
static void tell(struct cluster *cluster, const struct range_order *order) {
    uint64_t leader = cluster_wait_leader(cluster, order->range_id);
    cr_assert_neq(leader, 0);
    range_store_order(cluster_store(cluster, leader), order);
}

/* Placement repeats itself, so often. */
static void insist(struct cluster *cluster, const struct range_order *order, uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++) {
        tell(cluster, order);
        cluster_run_us(cluster, SECOND);
    }
}

static uint32_t take_refusals(struct cluster *cluster, struct range_refusal *refusals) {
    uint32_t count = 0;
    for (uint64_t node = 1; node <= cluster_config_of(cluster)->nodes && count == 0; node++)
        if (cluster_store(cluster, node))
            count = range_store_take_refusals(cluster_store(cluster, node), refusals);
    return count;
}

static bool votes(struct cluster *cluster, uint64_t range_id, uint64_t node) {
    struct range_descriptor newest = {0};
    cr_assert(cluster_newest(cluster, range_id, &newest));
    const struct range_replica_ref *replica = range_descriptor_on_node(&newest, node);
    bool voter = replica && replica->role == RANGE_VOTER;
    range_descriptor_done(&newest);
    return voter;
}

static uint64_t span_version(struct cluster *cluster, uint64_t range_id) {
    struct range_descriptor newest = {0};
    cr_assert(cluster_newest(cluster, range_id, &newest));
    uint64_t version = newest.epoch.span_version;
    range_descriptor_done(&newest);
    return version;
}

/* One order is enough for all the steps, also when the leader itself has to go. */
Test(range_orders, replica_moves_and_the_leader_too) {
    struct cluster *cluster = five_nodes(1);
    uint64_t leader = cluster_leader(cluster, 1);
    const struct range_order order = {.operator_id = 1,
                                      .range_id = 1,
                                      .kind = RANGE_ORDER_MOVE,
                                      .to_node = 4,
                                      .from_node = leader % 3 + 1};
    uint64_t ended = range_store_orders_ended(cluster_store(cluster, leader));
    tell(cluster, &order);
    cluster_run_us(cluster, 2 * SECOND);
    cr_assert(votes(cluster, 1, 4) && !votes(cluster, 1, order.from_node));
    cr_assert_eq(range_store_orders_ended(cluster_store(cluster, leader)), ended + 1);
    const struct range_order away = {.operator_id = 2,
                                     .range_id = 1,
                                     .kind = RANGE_ORDER_MOVE,
                                     .to_node = 5,
                                     .from_node = cluster_leader(cluster, 1)};
    insist(cluster, &away, 4);
    cr_assert(votes(cluster, 1, 5) && !votes(cluster, 1, away.from_node));
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cluster_free(cluster);
}

/* What does not answer is no reason to wait for ever, nor to interrupt the service. */
Test(range_orders, leadership_goes_to_who_answers) {
    struct cluster *cluster = cluster_of(cluster_config_default(2));
    uint64_t leader = cluster_leader(cluster, 1);
    struct range_order order = {
        .operator_id = 1, .range_id = 1, .kind = RANGE_ORDER_LEAD, .to_node = leader % 3 + 1};
    struct range_refusal refusals[RANGE_REFUSALS_MAX];
    insist(cluster, &order, 1);
    cr_assert_eq(cluster_leader(cluster, 1), order.to_node);
    cluster_crash(cluster, leader);
    order.operator_id = 2;
    order.to_node = leader;
    struct range_status before, after;
    cluster_run_us(cluster, SECOND);
    uint64_t leads = cluster_leader(cluster, 1);
    cr_assert(cluster_status(cluster, leads, 1, &before));
    insist(cluster, &order, 5);
    cr_assert(cluster_status(cluster, leads, 1, &after));
    cr_assert(after.leads && after.term == before.term);
    cr_assert_eq(take_refusals(cluster, refusals), 1);
    cr_assert_eq(refusals[0].operator_id, 2);
    cr_assert(strstr(refusals[0].text, "does not answer"), "%s", refusals[0].text);
    cluster_free(cluster);
}

/* A heartbeat that is lost takes the refusal with it: the next repetition brings it again. */
Test(range_orders, refusal_is_told_as_often_as_the_order) {
    struct cluster *cluster = five_nodes(3);
    const struct range_order order = {
        .operator_id = 7, .range_id = 1, .kind = RANGE_ORDER_LEAD, .to_node = 5};
    struct range_refusal refusals[RANGE_REFUSALS_MAX];
    for (uint32_t i = 0; i < 3; i++) {
        insist(cluster, &order, 1);
        cr_assert_eq(take_refusals(cluster, refusals), 1);
        cr_assert(strstr(refusals[0].text, "no voting replica"), "%s", refusals[0].text);
        cr_assert_eq(take_refusals(cluster, refusals), 0);
    }
    cluster_free(cluster);
}

/* Placement changes its mind, or somebody cancels: nothing says so but silence. */
Test(range_orders, what_is_not_repeated_is_forgotten) {
    struct cluster *cluster = five_nodes(4);
    const struct range_order order = {
        .operator_id = 1, .range_id = 1, .kind = RANGE_ORDER_MOVE, .to_node = 4};
    cluster_crash(cluster, 4);
    insist(cluster, &order, 2);
    cluster_run_us(cluster, 6 * SECOND);
    cluster_start(cluster, 4);
    cluster_run_us(cluster, 5 * SECOND);
    cr_assert_not(votes(cluster, 1, 4)); /* a learner is left, for placement to see */
    insist(cluster, &order, 2);
    cr_assert(votes(cluster, 1, 4));
    cluster_free(cluster);
}

/* An answer that comes late does not undo what was decided since. */
Test(range_orders, newer_operator_takes_the_place_of_an_older_one) {
    struct cluster *cluster = five_nodes(5);
    struct range_order older = {
        .operator_id = 1, .range_id = 1, .kind = RANGE_ORDER_MOVE, .to_node = 4};
    struct range_order newer = {
        .operator_id = 2, .range_id = 1, .kind = RANGE_ORDER_MOVE, .to_node = 5};
    tell(cluster, &older);
    tell(cluster, &newer);
    tell(cluster, &older);
    cluster_run_us(cluster, 3 * SECOND);
    cr_assert(votes(cluster, 1, 5) && !votes(cluster, 1, 4));
    cluster_free(cluster);
}

/* Who leads next is told what placement wants by then. */
Test(range_orders, lost_leadership_drops_them) {
    struct cluster *cluster = five_nodes(6);
    uint64_t leader = cluster_leader(cluster, 1);
    const struct range_order order = {
        .operator_id = 1, .range_id = 1, .kind = RANGE_ORDER_MOVE, .to_node = 4};
    cluster_crash(cluster, 4);
    tell(cluster, &order);
    cluster_run_us(cluster, SECOND / 2);
    range_store_transfer(cluster_store(cluster, leader), 1, leader % 3 + 1);
    cluster_run_us(cluster, SECOND / 2);
    cr_assert_eq(cluster_leader(cluster, 1), leader % 3 + 1);
    range_store_transfer(cluster_store(cluster, leader % 3 + 1), 1, leader);
    cluster_run_us(cluster, SECOND / 2);
    cr_assert_eq(cluster_leader(cluster, 1), leader);
    cluster_start(cluster, 4);
    cluster_run_us(cluster, 3 * SECOND);
    cr_assert_not(votes(cluster, 1, 4));
    cluster_free(cluster);
}

static void add(struct cluster *cluster, const char *name) {
    struct buf command = cluster_add(cluster_key(1, name), 1, SLICE_EMPTY);
    cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

/* The order is repeated until placement has seen what came of it: it is done once all the same. */
Test(range_orders, range_is_split_once_and_merged_again) {
    struct cluster *cluster = cluster_of(cluster_config_default(7));
    static const char *const names[] = {"a/1/x", "b/1/x", "c/1/x", "d/1/x"};
    for (uint32_t i = 0; i < 4; i++)
        add(cluster, names[i]);
    struct range_order order = {.operator_id = 1,
                                .range_id = 1,
                                .kind = RANGE_ORDER_SPLIT,
                                .span_version = span_version(cluster, 1)};
    insist(cluster, &order, 4);
    cr_assert_eq(span_version(cluster, 1), order.span_version + 1);
    order.operator_id = 2;
    order.kind = RANGE_ORDER_MERGE;
    order.span_version++;
    insist(cluster, &order, 4);
    cr_assert_gt(span_version(cluster, 1), order.span_version);
    struct range_refusal refusals[RANGE_REFUSALS_MAX];
    cr_assert_eq(take_refusals(cluster, refusals), 0, "%s", refusals[0].text);
    order.span_version = span_version(cluster, 1);
    insist(cluster, &order, 2);
    cr_assert_eq(take_refusals(cluster, refusals), 1);
    cr_assert(strstr(refusals[0].text, "last range"), "%s", refusals[0].text);
    cluster_free(cluster);
}

struct load {
    uint32_t writes, reads;
};

static struct load load_of(struct cluster *cluster) {
    struct load load = {0};
    uint64_t leader = cluster_wait_leader(cluster, 1);
    struct range_status status;
    cr_assert(cluster_status(cluster, leader, 1, &status));
    load.writes = status.writes_per_s;
    load.reads = status.reads_per_s;
    return load;
}

static void work(struct cluster *cluster, uint32_t seconds) {
    for (uint32_t i = 0; i < 10 * seconds; i++) {
        add(cluster, "x");
        (void)cluster_read_number(cluster, 1, cluster_key(1, "x"));
        (void)cluster_read_number(cluster, 1, cluster_key(1, "x"));
        cluster_run_us(cluster, SECOND / 10);
    }
}

/* The load of a range is that of the last minute, and of its present leader. */
Test(range_orders, load_is_an_average_of_the_last_minute) {
    struct cluster_config config = cluster_config_default(8);
    config.quiesce_ticks = 15;
    struct cluster *cluster = cluster_of(config);
    work(cluster, 10);
    struct load busy = load_of(cluster);
    cr_assert(busy.writes >= 8 && busy.writes <= 10, "%u", busy.writes);
    cr_assert(busy.reads >= 16 && busy.reads <= 20, "%u", busy.reads);
    cluster_run_us(cluster, 30 * SECOND);
    struct load later = load_of(cluster);
    cr_assert(later.writes > 1 && later.writes < busy.writes, "%u", later.writes);
    cluster_run_us(cluster, 60 * SECOND);
    cr_assert_eq(load_of(cluster).writes + load_of(cluster).reads, 0);
    cluster_free(cluster);
}

/* Its term can have no lease any more, and every read would cost a quorum round. */
Test(range_orders, a_leader_whose_transfer_fails_begins_a_new_term) {
    struct cluster *cluster = cluster_of(cluster_config_default(4));
    uint64_t leader = cluster_leader(cluster, 1), target = leader % 3 + 1;
    struct range_status before, after;
    cr_assert(cluster_status(cluster, leader, 1, &before));
    cluster_crash(cluster, target);
    range_store_transfer(cluster_store(cluster, leader), 1, target);
    cluster_run_us(cluster, 2 * SECOND);
    cr_assert(cluster_status(cluster, leader, 1, &after));
    cr_assert(after.leads && after.term == before.term + 1);
    cluster_free(cluster);
}
