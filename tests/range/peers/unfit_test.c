/* What nodes report of their links, and how they obey placement's verdict (range/fitness.h). */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/fitness.h"
#include "range/formats/raft_frame.h"
#include "tests/range/harness/cluster.h"

#define SECOND UINT64_C(1000000)

static struct cluster *cluster;
static uint64_t first, second, third; /* `first` leads at the start */

static void setup(void) {
    log_set_level(LOG_NONE);
    struct cluster_config config = cluster_config_default(21);
    config.quiesce_ticks = 15;
    cluster = cluster_new(&config);
    first = cluster_wait_leader(cluster, 1);
    second = first % 3 + 1;
    third = second % 3 + 1;
    cluster_run_us(cluster, SECOND);
}

static void teardown(void) {
    cluster_free(cluster);
}

TestSuite(range_unfit, .init = setup, .fini = teardown, .timeout = 60);

static void tell_all(struct range_unfit_nodes verdict) {
    for (uint64_t node = 1; node <= 3; node++)
        range_store_set_verdict(cluster_store(cluster, node), &verdict);
    cluster_run_us(cluster, SECOND);
}

static uint64_t leader_after_transfer(uint64_t to) {
    range_store_transfer(cluster_store(cluster, cluster_leader(cluster, 1)), 1, to);
    cluster_run_us(cluster, SECOND);
    return cluster_leader(cluster, 1);
}

static uint64_t term(void) {
    struct range_status status;
    cr_assert(cluster_status(cluster, first, 1, &status));
    return status.term;
}

static uint32_t late_s(uint64_t from, uint64_t to) {
    struct range_symptoms symptoms;
    range_store_symptoms(cluster_store(cluster, to), &symptoms);
    cr_assert_eq(symptoms.link_count, 2);
    return symptoms.links[symptoms.links[0].node_id == from ? 0 : 1].late_s;
}

Test(range_unfit, a_long_pause_counts_for_two_seconds_and_a_restart_for_none) {
    cluster_isolate(cluster, third, true);
    cluster_run_us(cluster, 5 * SECOND);
    cluster_heal(cluster);
    cluster_run_us(cluster, SECOND);
    cr_assert(late_s(third, first) == 2 && late_s(first, third) == 2 && late_s(second, first) == 0);
    cluster_run_us(cluster, RANGE_LINK_WINDOW_S * SECOND);
    cr_assert_eq(late_s(third, first), 0);
    cluster_kill(cluster, third);
    cluster_run_us(cluster, SECOND);
    cluster_start(cluster, third);
    cluster_run_us(cluster, SECOND);
    cr_assert_eq(late_s(third, first), 0);
}

/* A new run of `third` beats to `first`, after each of these pauses. A negative one ends them. */
static uint32_t late_s_after(const int *pauses_ms) {
    const struct range_beat beat = {.incarnation = cluster_now_us(cluster)};
    struct buf frame = {0};
    range_raft_frame_begin(&frame);
    range_raft_frame_add_beat(&frame, &beat);
    cluster_isolate(cluster, third, true);
    for (const int *pause_ms = pauses_ms; *pause_ms >= 0; pause_ms++) {
        cluster_run_us(cluster, (uint64_t)*pause_ms * 1000);
        cr_assert_eq(
            range_store_raft_frame(cluster_store(cluster, first), third, slice_from_buf(&frame)),
            STATUS_OK);
    }
    buf_done(&frame);
    return late_s(third, first);
}

/* Beats leave every 50 ms. None of these pauses is as long as an election time-out. */
Test(range_unfit, a_beat_that_was_held_up_counts_but_one_that_was_skipped_does_not) {
    cr_assert_eq(late_s_after((int[]){50, 50, 96, 4, 50, -1}), 1, "a packet was sent again");
    cr_assert_eq(late_s_after((int[]){50, 50, 148, 0, 0, 52, -1}), 1, "it was sent twice more");
    cr_assert_eq(late_s_after((int[]){50, 50, 140, 30, 50, -1}), 0, "the sender was busy");
    cr_assert_eq(late_s_after((int[]){50, 50, 77, 23, 50, -1}), 0, "jitter");
    cr_assert_eq(late_s_after((int[]){10, 10, 10, 10, -1}), 0, "the sender beats more often");
}

Test(range_unfit, it_hands_over_and_is_offered_nothing_until_the_verdict_is_old) {
    tell_all((struct range_unfit_nodes){.count = 1, .node_ids = {first}});
    cr_assert_neq(cluster_leader(cluster, 1), first);
    uint64_t before = term();
    cr_assert_neq(leader_after_transfer(first), first);
    cr_assert_eq(term(), before, "a failed transfer would cost an election");
    cluster_run_us(cluster, RANGE_VERDICT_US);
    cr_assert_eq(leader_after_transfer(first), first);
}

Test(range_unfit, it_ignores_a_leader_that_has_not_heard_the_verdict) {
    const struct range_unfit_nodes verdict = {.count = 1, .node_ids = {second}};
    range_store_set_verdict(cluster_store(cluster, second), &verdict);
    cluster_run_us(cluster, SECOND);
    uint64_t before = term();
    range_store_transfer(cluster_store(cluster, first), 1, second);
    cluster_run_us(cluster, SECOND / 10);
    cr_assert(cluster_leader(cluster, 1) == first && term() == before);
}

Test(range_unfit, nothing_moves_when_all_are_full_and_transfers_still_work) {
    uint64_t before = term();
    tell_all((struct range_unfit_nodes){.count = 3, .full_count = 3, .node_ids = {1, 2, 3}});
    for (uint64_t node = 1; node <= 3; node++)
        range_store_set_room(cluster_store(cluster, node), RANGE_ROOM_SCARCE, SLICE_EMPTY);
    cluster_run_us(cluster, 2 * SECOND);
    cr_assert_eq(term(), before);
    cr_assert_eq(leader_after_transfer(second), second);
}

static struct range_unfit_nodes drained(uint64_t node) {
    return (struct range_unfit_nodes){.drained_count = 1, .drained_ids = {node}};
}

static void expect_third_to_win_elections(struct range_unfit_nodes verdict) {
    for (int round = 0; round < 8; round++) {
        cr_assert_eq(leader_after_transfer(first), first);
        tell_all(verdict);
        uint64_t before = term();
        cluster_isolate(cluster, first, true);
        cluster_run_us(cluster, SECOND);
        cluster_heal(cluster);
        cluster_run_us(cluster, SECOND);
        cr_assert(cluster_leader(cluster, 1) == third && term() == before + 1);
    }
}

Test(range_unfit, the_fit_replica_wins_the_election) {
    expect_third_to_win_elections((struct range_unfit_nodes){.count = 1, .node_ids = {second}});
}

Test(range_unfit, a_drained_replica_loses_the_election_but_accepts_a_transfer) {
    expect_third_to_win_elections(drained(second));
    cr_assert_eq(leader_after_transfer(second), second);
}

Test(range_unfit, an_unfit_leader_passes_over_a_drained_voter_unless_there_is_no_other) {
    for (int round = 0; round < 3; round++) {
        struct range_unfit_nodes verdict = drained(round == 0 ? second : third);
        verdict.node_ids[verdict.count++] = first;
        if (round == 2) cluster_kill(cluster, second);
        cluster_run_us(cluster, 2 * SECOND);
        for (uint64_t node = 1; node <= 3; node++)
            if (round < 2 || node != second)
                range_store_set_verdict(cluster_store(cluster, node), &verdict);
        cluster_run_us(cluster, 4 * SECOND);
        cr_assert_eq(cluster_leader(cluster, 1), round == 1 ? second : third, "round %d", round);
        if (round == 2) break;
        tell_all((struct range_unfit_nodes){0});
        cr_assert_eq(leader_after_transfer(first), first);
    }
}

static void expect_heir_of_removed_leader(uint64_t drained_node, uint64_t heir) {
    tell_all(drained(drained_node));
    range_store_order(cluster_store(cluster, first), &(struct range_order){.operator_id = 1,
                                                                           .range_id = 1,
                                                                           .kind = RANGE_ORDER_MOVE,
                                                                           .from_node = first,
                                                                           .force = true});
    cluster_run_us(cluster, SECOND);
    cr_assert_eq(cluster_leader(cluster, 1), heir);
}

Test(range_unfit, a_removed_leader_passes_over_its_drained_second) {
    expect_heir_of_removed_leader(second, third);
}

Test(range_unfit, a_removed_leader_passes_over_its_drained_third) {
    expect_heir_of_removed_leader(third, second);
}

/* Of the leader, during a second of writes. */
static uint32_t delay_us(uint64_t sync_us, uint64_t work_us) {
    struct cluster_config config = cluster_config_default(21);
    struct range_symptoms symptoms;
    config.sync_us = sync_us;
    config.work_us = work_us;
    cluster_free(cluster);
    cluster = cluster_new(&config);
    struct range_store *store = cluster_store(cluster, cluster_wait_leader(cluster, 1));
    struct buf command = cluster_put(cluster_key(1, "key"), SLICE_LITERAL("1"));
    for (uint64_t end_us = cluster_now_us(cluster) + SECOND; cluster_now_us(cluster) < end_us;)
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
    range_store_symptoms(store, &symptoms);
    return symptoms.service.delay_us;
}

Test(range_unfit, slow_turns_are_a_delay_and_slow_syncs_are_not) {
    cr_assert_geq(delay_us(100, 10000), 10000);
    const uint32_t with_slow_syncs_us = delay_us(30000, 0);
    cr_assert(with_slow_syncs_us > 0 && with_slow_syncs_us < 1000, "%u", with_slow_syncs_us);
}

Test(range_unfit, it_stands_when_only_its_log_can_win) {
    tell_all((struct range_unfit_nodes){.count = 1, .node_ids = {second}});
    cluster_isolate(cluster, third, true);
    struct buf command = cluster_put(cluster_key(1, "key"), SLICE_LITERAL("1"));
    cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
    cluster_kill(cluster, first);
    cluster_heal(cluster);
    cluster_run_us(cluster, 4 * SECOND);
    cr_assert_eq(cluster_leader(cluster, 1), third);
    cr_assert_eq(cluster_read_number(cluster, 1, cluster_key(1, "key")), 1);
}
