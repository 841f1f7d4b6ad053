/* A node tells which writes do not go through, and why; and tells nothing while they do. */
#include "range/activity.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_stalls);

/* One bit for each cause. */
static unsigned causes(void) {
    const struct stalls stalls = range_store_stalls(solo.store);
    unsigned bits = 0;
    for (unsigned cause = 0; cause < STALL_CAUSES; cause++)
        bits |= (unsigned)(stalls.by_cause[cause].ms > 0) << cause;
    return bits;
}

static struct stall stall_of(enum stall_cause cause) {
    return range_store_stalls(solo.store).by_cause[cause];
}

static void try_for_s(unsigned seconds, const char *key, const char *other_key) {
    for (unsigned i = 0; i < 2 * seconds; i++) {
        struct range_request put = solo_put(key, "v");
        put.timeout_us = 400000;
        solo_ask(put);
        if (other_key) solo_ask(solo_put(other_key, "v"));
        solo_run_us(SOLO_SECOND_US / 2);
    }
}

Test(range_stalls, none_while_writes_go_through_or_nobody_writes) {
    solo_start();
    try_for_s(7, "a", NULL);
    cr_assert_eq(causes(), 0);
    solo_run_us(7 * SOLO_SECOND_US);
    cr_assert_eq(causes(), 0);
}

Test(range_stalls, followers_that_answer_only_heartbeats) {
    solo_start();
    solo_ignore(RAFT_MSG_APPEND);
    try_for_s(4, "h", "q");
    cr_assert_eq(causes(), 0);
    solo_run_us(3 * SOLO_SECOND_US); /* the clients have left, and their entries stay */
    cr_assert_eq(causes(), 1U << STALL_QUORUM);
    cr_assert_eq(stall_of(STALL_QUORUM).count, 2);
    solo_resume();
    solo_run_us(2 * SOLO_SECOND_US);
    cr_assert_eq(causes(), 0);
}

Test(range_stalls, a_move_to_another_worker_does_not_begin_the_count_anew) {
    solo.config.workers = 2;
    solo_start();
    solo_ignore(RAFT_MSG_APPEND);
    try_for_s(4, "h", NULL);
    solo_migrate(SOLO_MIDDLE);
    try_for_s(3, "h", NULL);
    cr_assert_eq(causes(), 1U << STALL_QUORUM);
}

Test(range_stalls, an_oracle_that_does_not_answer) {
    solo_start();
    solo.oracle_held = true;
    try_for_s(7, "h", NULL);
    cr_assert_eq(causes(), 1U << STALL_TIMESTAMPS);
}

Test(range_stalls, a_wait_for_the_oracle_moves_with_its_range) {
    solo.config.workers = 2;
    solo_start();
    solo.oracle_held = true;
    try_for_s(4, "h", NULL);
    solo_migrate(SOLO_MIDDLE);
    try_for_s(3, "h", NULL);
    cr_assert_eq(causes(), 1U << STALL_TIMESTAMPS);
}

Test(range_stalls, a_range_that_stays_frozen) {
    solo_start();
    solo_replica(SOLO_MIDDLE)->range_state.freeze.left_id = SOLO_LEFT;
    for (unsigned i = 0; i < 7; i++) {
        SOLO_EXPECT(solo_ask(solo_put("h", "v")), RANGE_REPLY_BUSY);
        solo_run_us(SOLO_SECOND_US);
    }
    cr_assert_eq(causes(), 1U << STALL_FROZEN);
    cr_assert_eq(stall_of(STALL_FROZEN).range_id, SOLO_MIDDLE);
}

Test(range_stalls, leaders_that_come_and_go) {
    solo_start();
    for (unsigned i = 0; i < 14; i++) {
        solo_depose(SOLO_MIDDLE);
        SOLO_EXPECT(solo_ask(solo_put("h", "v")), RANGE_REPLY_NOT_LEADER);
        solo_elect(SOLO_MIDDLE);
        solo_run_us(SOLO_SECOND_US / 2);
    }
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(causes(), 1U << STALL_ELECTIONS);
    solo_run_us(4 * SOLO_SECOND_US);
    cr_assert_eq(causes(), 0);
}

Test(range_stalls, a_lock_that_stays_while_other_keys_are_written) {
    solo_start();
    solo_write(solo_lock("h"));
    try_for_s(9, "h", "i");
    cr_assert_eq(causes(), 0);
    try_for_s(3, "h", "i");
    cr_assert_eq(causes(), 1U << STALL_LOCK);
    cr_assert_eq(stall_of(STALL_LOCK).range_id, SOLO_MIDDLE);
}

Test(range_stalls, a_worker_that_takes_no_turn) {
    solo_start();
    solo_run_us(SOLO_SECOND_US);
    solo.now_us += 4 * SOLO_SECOND_US;
    cr_assert_eq(causes(), 0);
    solo.now_us += 2 * SOLO_SECOND_US;
    cr_assert_eq(causes(), 1U << STALL_WORKER);
    solo_turn();
    cr_assert_eq(causes(), 0);
}
