/* Elections and transfers wait for slow disks; missing a leader does not. */
#include "raft/slow_sync.h"

#include "tests/raft/subject.h"

SUBJECT_SUITE(raft_slow_sync);

#define TICK_US UINT64_C(10000)
#define SYNC_TICKS 100U

static void configure(void) {
    subject_config.tick_us = TICK_US;
    subject_config.pre_vote = subject_config.check_quorum = false;
}

static uint32_t ticks_to_next_term(void) {
    uint32_t ticks = 0;
    for (uint64_t term = raft_term(subject); raft_term(subject) == term; ticks++)
        subject_tick(1);
    return ticks;
}

Test(raft_slow_sync, only_a_candidate_waits_longer) {
    configure();
    subject_start("123");
    raft_allow_for_syncs(subject, SYNC_TICKS * TICK_US);
    cr_assert_lt(ticks_to_next_term(), 2 * subject_config.election_ticks);
    cr_assert_gt(ticks_to_next_term(), 2 * SYNC_TICKS);
}

Test(raft_slow_sync, a_candidate_with_a_fast_disk_backs_off_within_a_bound) {
    configure();
    subject_start("123");
    raft_allow_for_syncs(subject, 0);
    (void)ticks_to_next_term(); /* it stands for the first time */
    for (uint32_t failed = 0; failed < 6; failed++) {
        uint32_t least = subject_config.election_ticks << (failed < 3 ? failed : 3);
        uint32_t ticks = ticks_to_next_term();
        cr_assert(ticks >= least && ticks < 2 * least, "%u ticks after %u", ticks, failed);
    }
}

static bool transfers_after(uint32_t ticks) {
    configure();
    subject_lead("123");
    raft_allow_for_syncs(subject, SYNC_TICKS * TICK_US);
    cr_assert_eq(subject_propose("a"), STATUS_OK);
    cr_assert_eq(raft_transfer_leader(subject, 2), STATUS_OK);
    subject_tick(ticks);
    subject_ack(2, 12);
    return SENT(TIMEOUT_NOW, 2) != NULL;
}

Test(raft_slow_sync, a_transfer_waits_for_the_disk_of_its_target_but_not_for_ever) {
    cr_assert(transfers_after(SYNC_TICKS));
    cr_assert_not(transfers_after(4 * SYNC_TICKS));
}
