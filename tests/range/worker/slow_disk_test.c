/* A worker whose syncs are slow keeps as few commands as possible waiting for them. */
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
