/* Which nodes get beats, what a beat costs its receiver, and when a node stops beating. */
#include "range/metrics.h"
#include "tests/range/harness/solo.h"

#define INTERVAL_US (5 * SOLO_TICK_US)
#define OUTSIDER 4u /* a node that no descriptor lists */

SOLO_SUITE(range_beats);

static void start(uint32_t workers) {
    solo.config.workers = workers;
    solo.config.quiesce_ticks = 5;
    solo.peers[2].incarnation = solo.peers[3].incarnation = 1;
    solo_start();
    solo_run_us(4 * INTERVAL_US);
}

/* Returns how many beats the outsider gets meanwhile. */
static uint32_t hear_outsider(bool echoes, uint32_t intervals) {
    uint32_t before = solo.peers[OUTSIDER].beats;
    for (uint32_t i = 0; i < intervals; i++) {
        struct buf frame = {0};
        range_raft_frame_begin(&frame);
        (echoes ? range_raft_frame_add_echo : range_raft_frame_add_beat)(&frame,
                                                                         &(struct range_beat){1});
        cr_assert_eq(range_store_raft_frame(solo.store, OUTSIDER, solo_keep(&frame)), STATUS_OK);
        solo_run_us(INTERVAL_US);
    }
    return solo.peers[OUTSIDER].beats - before;
}

static void run_without_worker(uint32_t hung, uint64_t us) {
    for (uint64_t end_us = solo.now_us + us; solo.now_us < end_us;) {
        solo.now_us += SOLO_TICK_US;
        for (uint32_t i = 0; i < solo.config.workers; i++)
            if (i != hung) solo_turn_of(range_store_worker(solo.store, i));
    }
}

Test(range_beats, any_hung_worker_silences_its_node_until_it_goes_on) {
    start(3);
    for (uint32_t hung = 0; hung < 3; hung++) {
        run_without_worker(hung, INTERVAL_US);
        uint32_t beats = solo.peers[2].beats;
        run_without_worker(hung, 10 * INTERVAL_US);
        cr_assert_eq(solo.peers[2].beats, beats);
        solo_run_us(SOLO_TICK_US);
        cr_assert_eq(solo.peers[2].beats, beats + 1);
    }
}

Test(range_beats, a_beat_wakes_no_worker) {
    start(3);
    solo_beat(2, (struct range_beat){1});
    for (uint32_t i = 0; i < 3; i++)
        cr_assert_not(range_worker_pending(range_store_worker(solo.store, i)));
}

Test(range_beats, a_worker_that_missed_more_beats_than_are_kept_reads_the_newest) {
    start(1);
    solo.peers[2].incarnation = 0;
    solo_run_us(4 * INTERVAL_US);
    cr_assert(range_liveness_away(solo.worker, 2));
    for (uint32_t i = 0; i < 2 * RANGE_BEATS_KEPT; i++)
        solo_beat(3, (struct range_beat){1});
    solo_beat(2, (struct range_beat){1});
    solo_run_us(SOLO_TICK_US);
    cr_assert(range_liveness_heard(solo.worker, 2));
}

Test(range_beats, an_outsider_gets_echoes_while_it_beats_and_is_then_forgotten) {
    start(2);
    int64_t suspected = atomic_load(&metric_range_nodes_suspected_total.value);
    cr_assert_eq(hear_outsider(false, 10), 10);
    cr_assert_eq(solo.peers[OUTSIDER].echoes, 10);
    cr_assert_eq(solo.peers[2].echoes, 0);
    cr_assert_leq(hear_outsider(true, 10), 3, "an echo is not answered");
    solo_run_us(4 * INTERVAL_US);
    cr_assert_null(idmap_get(&solo.worker->outbox->peers, OUTSIDER));
    cr_assert_eq(atomic_load(&metric_range_nodes_suspected_total.value), suspected);
}

Test(range_beats, a_node_that_has_lost_its_replicas_stops_beating) {
    start(1);
    for (uint64_t range_id = SOLO_LEFT; range_id <= SOLO_RIGHT; range_id++)
        range_remove_begin(solo_replica(range_id));
    solo_run_us(RANGE_PEERS_REVIEW_US);
    cr_assert_gt(solo.peers[2].echoes, 0);
    cr_assert_eq(range_store_hears(solo.store, 2), RANGE_HEARING_UNKNOWN);
    solo.peers[2].incarnation = solo.peers[3].incarnation = 0;
    solo_run_us(4 * INTERVAL_US);
    uint32_t beats = solo.peers[2].beats;
    solo_run_us(4 * INTERVAL_US);
    cr_assert_eq(solo.peers[2].beats, beats);
    cr_assert_eq(solo.worker->outbox->peers.count, 0);
}

Test(range_beats, a_beat_keeps_its_fields_and_takes_no_other_mark) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int run = 0; run < 200; run++) {
        const struct range_beat sent = {prng_next(&prng) | 1};
        bool echo = run % 2;
        struct buf frame = {0};
        struct decoder messages;
        struct range_raft_envelope got;
        range_raft_frame_begin(&frame);
        (echo ? range_raft_frame_add_echo : range_raft_frame_add_beat)(&frame, &sent);
        cr_assert_eq(range_raft_frame_open(slice_from_buf(&frame), &messages), STATUS_OK);
        cr_assert(range_raft_frame_next(&messages, &got) && got.echo == echo);
        cr_assert(got.beat.incarnation == sent.incarnation);
        frame.data[frame.len - 1] ^= (uint8_t)(1 + prng_below(&prng, 255));
        if (echo)
            cr_assert_eq(range_raft_frame_open(slice_from_buf(&frame), &messages),
                         STATUS_CORRUPTION);
        buf_done(&frame);
    }
}
