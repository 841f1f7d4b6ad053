/* A range that does not answer keeps no key of another range locked
 * (router/coordinator/commit/stall.c). */
#include "tests/range/harness/coordinator_script.h"

COORDINATOR_SUITE(router_stall);

#define PREWRITES "prewrite a =a; prewrite h =h; prewrite q =q"
/* Less than the time until the first heartbeat, which would only clutter the questions. */
#define STALL_US (ROUTER_HEARTBEAT_US / 8)

static const struct client *client;

static void begin(const char *request_id) {
    leader_router->coordinator->stall_us = STALL_US;
    client = leader_write(request_id, "=a =h =q");
}

/* The range of q is silent. */
static void stall_until_finish(const char *request_id) {
    begin(request_id);
    ASKED(PREWRITES);
    leader_say('a', TXN_DONE, 10);
    leader_say('h', TXN_DONE, 20);
    leader_pass(STALL_US - 1);
    ASKED("");
    leader_pass(1);
    ASKED("finish a");
}

static void stall_until_released(const char *request_id) {
    stall_until_finish(request_id);
    leader_say_span('a', TXN_ENDED, "", "g");
    ASKED("release h; release q");
    leader_say_span('h', TXN_DONE, "g", "p");
}

Test(router_stall, write_is_tried_again_when_the_range_is_back) {
    stall_until_released("");
    leader_pass(LEADER_TIMEOUT_US / 2);
    ASKED("");
    leader_say_span('q', TXN_DONE, "p", "");
    cr_assert_not(client->answered);
    ASKED_SOON(PREWRITES);
}

Test(router_stall, client_hears_which_range_stalled) {
    stall_until_released("");
    leader_pass(LEADER_TIMEOUT_US);
    cr_assert_eq(client->code, ROUTER_UNAVAILABLE);
    cr_assert(slice_equal(slice_make(client->text.data, 8), SLICE_LITERAL("range 3 ")));
    ALL_OVER();
}

Test(router_stall, late_lock_commits_nothing_once_the_roll_back_is_sent) {
    stall_until_finish("id");
    leader_say('q', TXN_DONE, 30);
    ASKED_SOON("");
    cr_assert_not(client->answered);
}

Test(router_stall, nothing_is_told_or_released_before_the_anchor_has_answered) {
    stall_until_finish("id");
    leader_fail('a', ROUTER_UNKNOWN);
    ASKED("finish a");
    leader_pass(LEADER_TIMEOUT_US - STALL_US);
    cr_assert_eq(client->code, ROUTER_UNKNOWN);
}

Test(router_stall, commit_by_a_quicker_recovery_stands) {
    stall_until_finish("id");
    leader_say('a', TXN_COMMITTED, 30);
    cr_assert(client->code == ROUTER_OK && client->outcome.commit_ts == 30);
    ASKED_SOON("release a 30; release h 30; release q 30");
}

Test(router_stall, commit_that_was_told_is_never_rolled_back) {
    begin("id");
    ASKED(PREWRITES);
    leader_say('a', TXN_DONE, 10);
    leader_say('h', TXN_DONE, 20);
    leader_pass(STALL_US - 1);
    leader_say('q', TXN_DONE, 30);
    cr_assert_eq(client->outcome.commit_ts, 30);
    leader_pass(1);
    ASKED_SOON("finish a 30");
    leader_pass(4 * STALL_US);
    ASKED("");
}

Test(router_stall, silent_anchor_is_waited_for) {
    begin("id");
    ASKED(PREWRITES);
    leader_say('h', TXN_DONE, 20);
    leader_pass(2 * STALL_US);
    ASKED("");
    leader_say('a', TXN_DONE, 10);
    leader_say('q', TXN_DONE, 30);
    cr_assert_eq(client->outcome.commit_ts, 30);
}

Test(router_stall, range_that_answers_others_is_waited_for) {
    begin("id");
    ASKED(PREWRITES);
    leader_say('a', TXN_DONE, 10);
    leader_say('h', TXN_DONE, 20);
    for (uint64_t i = 0; i < 4; i++) {
        leader_pass(STALL_US / 2);
        leader_write("", "=r");
        ASKED("write r =r");
        leader_say('r', TXN_DONE, 21 + i);
    }
}

Test(router_stall, next_attempt_has_twice_the_time) {
    stall_until_released("id");
    leader_say_span('q', TXN_DONE, "p", "");
    ASKED_SOON(PREWRITES);
    leader_say('a', TXN_DONE, 40);
    leader_pass(2 * STALL_US - 1);
    ASKED("");
    leader_pass(1);
    ASKED("finish a");
}

Test(router_stall, next_write_waits_for_the_range_without_a_lock) {
    stall_until_released("first");
    begin("second");
    ASKED("prewrite a =a");
    leader_say('a', TXN_DONE, 40);
    ASKED("finish a");
    leader_say_span('a', TXN_ENDED, "", "g");
    ASKED("release q");
    leader_say_span('q', TXN_DONE, "p", "");
    ASKED_SOON(PREWRITES);
}

static void meet_older_lock(char key, bool for_update) {
    leader_say_locked(key, (struct txn_lock){.key = slice_make(&key, 1),
                                             .ts = for_update ? 0 : 7,
                                             .id = {{9}},
                                             .anchor = SLICE_LITERAL("r"),
                                             .part = SLICE_LITERAL("g")});
}

static void wait_for_the_range_after_a_conflict(bool for_update) {
    stall_until_released("first");
    begin("second");
    ASKED("prewrite a =a");
    meet_older_lock('a', for_update);
    ASKED("finish a");
    leader_say_span('a', TXN_ENDED, "", "g");
    ASKED("release q");
}

Test(router_stall, write_that_waits_for_the_range_has_no_turn_at_a_key) {
    wait_for_the_range_after_a_conflict(false);
    leader_write("", "=a =h");
    ASKED("prewrite a =a; prewrite h =h");
}

Test(router_stall, write_that_waits_for_the_range_claims_no_key) {
    wait_for_the_range_after_a_conflict(true);
    CLAIMED("");
}

Test(router_stall, write_that_waits_for_its_anchor_passes_its_turn_on) {
    begin("first");
    ASKED(PREWRITES);
    meet_older_lock('h', false);
    leader_say('q', TXN_DONE, 30);
    leader_write("", "=h =r");
    ASKED("");
    leader_pass(STALL_US);
    leader_pass(DELAY_CLEAN_UP_US);
    ASKED("prewrite h =h; prewrite r =r");
}

Test(router_stall, request_that_is_done_hears_so_in_spite_of_the_stall) {
    stall_until_released("first");
    begin("done");
    ASKED("prewrite a =a");
    leader_answer('a', (struct txn_outcome){.replayed = true, .commit_ts = 5});
    cr_assert(client->code == ROUTER_OK && client->outcome.commit_ts == 5);
}

Test(router_stall, stalled_anchor_lets_the_next_write_lock_nothing_else) {
    begin("first");
    ASKED(PREWRITES);
    leader_say('h', TXN_DONE, 20);
    leader_say('q', TXN_DONE, 30);
    leader_pass(STALL_US);
    begin("second");
    ASKED("prewrite a =a");
    leader_say('a', TXN_DONE, 40);
    ASKED("finish a");
    leader_say_span('a', TXN_ENDED, "", "g");
    ASKED_SOON(PREWRITES);
}

/* It cannot know whether the owner has told its client "committed". */
Test(router_stall, recovery_never_gives_up) {
    const struct slice key = SLICE_LITERAL("a");
    const struct txn_lock lock = {.key = key, .ts = 10, .anchor = key, .part = key};
    begin("id");
    ASKED(PREWRITES);
    const struct txn_command *prewrite = leader_command('a');
    leader_fail('a', ROUTER_BUSY);
    leader_fail('h', ROUTER_BUSY);
    leader_fail('q', ROUTER_BUSY);
    bool outermost = router_enter(leader_router, leader_router->now_us);
    coordinator_recover(leader_router->coordinator, &lock);
    router_leave(leader_router, outermost);
    ASKED("push a");
    leader_say_prewritten('a', prewrite, 10, 0);
    ASKED("check h; check q");
    leader_pass(4 * STALL_US);
    ASKED("");
}
