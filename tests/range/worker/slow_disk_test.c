/* A worker whose syncs are slow keeps as few commands as possible waiting for them. */
#include "range/protocol/congestion.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_slow_disk);

#define SLOW_US 2000U

static void end_turn_after(uint64_t sync_us) {
    cr_assert_eq(storage_write(solo.engine, range_worker_batch(solo.worker), STORAGE_SYNCED),
                 STATUS_OK);
    solo.now_us += sync_us;
    range_worker_synced(solo.worker, solo.now_us);
    solo_settle();
}

static void start_with_syncs_of(uint64_t sync_us) {
    solo_start();
    for (uint32_t i = 0; i < 8; i++) {
        solo_propose(SOLO_LEFT, SLICE_EMPTY);
        cr_assert(range_worker_turn(solo.worker, solo.now_us));
        end_turn_after(sync_us);
    }
}

/* Begins a turn that learns of a write's commit, and has an entry of another range to sync. */
static const struct range_reply *commit_beside_a_sync(void) {
    solo.peers_held = true;
    const struct range_reply *write = solo_ask(solo_put("a", "1"));
    solo.peers_held = false;
    solo_deliver();
    solo_propose(SOLO_RIGHT, SLICE_EMPTY);
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    return write;
}

Test(range_slow_disk, a_committed_write_is_answered_before_the_sync) {
    start_with_syncs_of(SLOW_US);
    SOLO_EXPECT(commit_beside_a_sync(), RANGE_REPLY_OK);
    end_turn_after(SLOW_US);
    cr_assert_str_eq(solo_value("a"), "1");
}

Test(range_slow_disk, a_fast_sync_goes_first) {
    start_with_syncs_of(RANGE_SLOW_SYNC_US);
    const struct range_reply *write = commit_beside_a_sync();
    SOLO_EXPECT(write, SOLO_WAITS);
    end_turn_after(RANGE_SLOW_SYNC_US);
    SOLO_EXPECT(write, RANGE_REPLY_OK);
}

Test(range_slow_disk, a_write_does_not_wait_for_the_entry_before_it) {
    start_with_syncs_of(SLOW_US);
    solo.peers_held = true;
    const struct range_reply *first = solo_ask(solo_put("a", "1"));
    const struct range_reply *second = solo_ask(solo_put("b", "1"));
    cr_assert_eq(solo_replica(SOLO_LEFT)->commands->waiting_count, 0);
    SOLO_EXPECT(first, SOLO_WAITS);
    solo_resume();
    SOLO_EXPECT(second, RANGE_REPLY_OK);
}

/* Otherwise it passes on the signal of a light tenant. */
static bool blames_disk(void) {
    atomic_store(&solo.store->signal, range_signal_pack((struct range_signal){.load = 1}));
    atomic_store(&solo.store->signal_us, solo.now_us);
    const struct range_reply *reply =
        solo_ask((struct range_request){.kind = RANGE_SIGNAL, .range_id = SOLO_LEFT});
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply->signal == RANGE_SIGNAL_SLOW_DISK;
}

Test(range_slow_disk, a_node_blames_its_disk_only_while_few_writes_wait_for_long_syncs) {
    start_with_syncs_of(SLOW_US);
    solo.worker->sync_us = 400000;
    cr_assert_not(blames_disk());
    solo.oracle_held = true;
    SOLO_EXPECT(solo_ask(solo_put("a", "1")), SOLO_WAITS);
    cr_assert(blames_disk());
    solo.worker->sync_us = SLOW_US;
    cr_assert_not(blames_disk());
    solo.worker->sync_us = 400000;
    for (uint32_t i = 0; i < 3; i++)
        SOLO_EXPECT(solo_ask(solo_put("a", solo_text('v', 1000000))), SOLO_WAITS);
    cr_assert_not(blames_disk());
}

Test(range_slow_disk, any_worker_may_blame_the_disk) {
    solo.config.workers = 2;
    solo_start();
    struct range_worker *other = solo_replica(SOLO_MIDDLE)->worker;
    cr_assert_neq(other, solo_replica(SOLO_LEFT)->worker);
    solo.oracle_held = true;
    other->sync_us = 400000;
    cr_assert_not(blames_disk());
    SOLO_EXPECT(solo_ask(solo_put("h", "1")), SOLO_WAITS);
    cr_assert(blames_disk());
}

/* ---- interim turns ---- */

static void begin_detached_sync(void) {
    solo_propose(SOLO_RIGHT, SLICE_EMPTY);
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    cr_assert(range_worker_detach_sync(solo.worker));
}

static void turn_meanwhile(void) {
    cr_assert(range_worker_takes_interim_turn(solo.worker));
    range_worker_interim_turn(solo.worker, solo.now_us);
}

static void end_detached_sync(void) {
    struct storage_batch *empty = storage_batch_new(solo.engine);
    cr_assert_eq(storage_write(solo.engine, empty, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(empty);
    range_worker_synced(solo.worker, solo.now_us + SLOW_US);
}

Test(range_slow_disk, a_read_is_served_during_a_sync) {
    start_with_syncs_of(SLOW_US);
    begin_detached_sync();
    const struct range_reply *read = solo_send(solo_get("a", RANGE_READ_STALE));
    turn_meanwhile();
    SOLO_EXPECT(read, RANGE_REPLY_OK);
    end_detached_sync();
}

Test(range_slow_disk, a_write_is_replicated_during_a_sync_and_waits_for_the_next) {
    start_with_syncs_of(SLOW_US);
    begin_detached_sync();
    const struct range_reply *write = solo_send(solo_put("a", "1"));
    turn_meanwhile();
    solo_deliver(); /* its timestamp */
    turn_meanwhile();
    cr_assert_eq(solo.peers[2].last.kind, RAFT_MSG_APPEND);
    solo_deliver(); /* both followers have it */
    turn_meanwhile();
    end_detached_sync();
    cr_assert(solo_replica(SOLO_LEFT)->unsynced);
    cr_assert_not(solo_replica(SOLO_RIGHT)->unsynced);
    SOLO_EXPECT(write, SOLO_WAITS);
    solo_settle();
    SOLO_EXPECT(write, RANGE_REPLY_OK);
}

Test(range_slow_disk, interim_turns_are_bounded) {
    start_with_syncs_of(SLOW_US);
    begin_detached_sync();
    for (uint32_t i = 0; i < RANGE_INTERIM_TURNS_MAX; i++)
        turn_meanwhile();
    cr_assert_not(range_worker_takes_interim_turn(solo.worker));
    end_detached_sync();
}

Test(range_slow_disk, a_sync_within_a_tick_is_detached_only_if_slow_and_of_entries) {
    start_with_syncs_of(RANGE_DETACHED_SYNC_US);
    solo_propose(SOLO_RIGHT, SLICE_EMPTY);
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    cr_assert_not(range_worker_detach_sync(solo.worker));
    end_turn_after(UINT64_C(4) * SLOW_US);
    range_worker_require_sync(solo.worker);
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    cr_assert_not(range_worker_detach_sync(solo.worker));
    end_turn_after(SLOW_US);
}

/* ---- syncs that outlast a tick ---- */

#define LONG_US UINT64_C(400000)

/* As a driver does. Returns how many heartbeats node 2 has got meanwhile. */
static uint32_t tick_meanwhile(uint64_t us) {
    uint32_t before = solo.peers[2].got[RAFT_MSG_HEARTBEAT];
    for (uint64_t end_us = solo.now_us + us; solo.now_us < end_us;) {
        solo.now_us += SOLO_TICK_US;
        solo_deliver();
        if (solo.now_us >= range_worker_interim_tick_us(solo.worker))
            range_worker_interim_turn(solo.worker, solo.now_us);
    }
    return solo.peers[2].got[RAFT_MSG_HEARTBEAT] - before;
}

static void start_with_long_syncs(void) {
    solo.config.quiesce_ticks = 0;
    start_with_syncs_of(2 * SOLO_TICK_US);
}

Test(range_slow_disk, heartbeats_go_on_during_a_sync_until_it_hangs) {
    start_with_long_syncs();
    begin_detached_sync();
    cr_assert_gt(tick_meanwhile(RANGE_HUNG_SYNC_US - LONG_US), 0);
    cr_assert_gt(tick_meanwhile(LONG_US), 0);
    cr_assert(solo_replica(SOLO_LEFT)->leads);
    cr_assert_eq(tick_meanwhile(LONG_US), 0);
    end_detached_sync();
}

Test(range_slow_disk, a_leader_falls_silent_if_its_followers_are_much_faster) {
    start_with_long_syncs();
    begin_detached_sync();
    (void)solo_send(solo_put("a", "1"));
    cr_assert_gt(tick_meanwhile(solo.config.election_ticks * SOLO_TICK_US), 0);
    cr_assert_eq(tick_meanwhile(LONG_US), 0);
    end_detached_sync();
}

Test(range_slow_disk, nothing_is_written_beside_a_sync_that_needs_a_pause) {
    start_with_long_syncs();
    range_worker_require_sync(solo.worker);
    begin_detached_sync();
    solo_ignore(RAFT_MSG_APPEND);
    const struct range_reply *write = solo_send(solo_put("a", "1"));
    cr_assert_gt(tick_meanwhile(LONG_US), 0);
    cr_assert_eq(solo_replica(SOLO_LEFT)->commands->pending_count, 1);
    cr_assert_not(solo.worker->log_needs_sync);
    end_detached_sync();
    solo_resume();
    solo_run_us(LONG_US);
    SOLO_EXPECT(write, RANGE_REPLY_OK);
}

Test(range_slow_disk, a_pause_that_is_wanted_meanwhile_gets_a_sync_of_its_own) {
    start_with_long_syncs();
    range_worker_require_sync(solo.worker);
    begin_detached_sync();
    range_worker_require_sync(solo.worker);
    end_detached_sync();
    cr_assert(range_worker_turn(solo.worker, solo.now_us));
    cr_assert_not(range_worker_detach_sync(solo.worker));
    end_turn_after(LONG_US);
}
