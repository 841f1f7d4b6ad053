/* A part ends without a mark only if no copy of its prewrite can come late. */
#include "tests/range/harness/coordinator_script.h"
#include "tests/range/harness/solo.h"

COORDINATOR_SUITE(router_unmarked);

static void prewrite_both(void) {
    leader_write("id", "=a =h");
    ASKED("prewrite a =a; prewrite h =h");
    leader_say('a', TXN_DONE, 10);
}

static void commit_and_finish(void) {
    leader_say('h', TXN_DONE, 20);
    ASKED_SOON("finish a 20");
    leader_say_span('a', TXN_COMMITTED, "", "g");
    ASKED_SOON("release h 20");
}

Test(router_unmarked, parts_that_were_prewritten_once_leave_no_marks) {
    prewrite_both();
    commit_and_finish();
    cr_assert(leader_command('h')->part->unmarked);
    leader_say_span('h', TXN_DONE, "g", "p");
    ASKED_SOON("forget a");
    cr_assert(leader_command('a')->part->unmarked);
}

Test(router_unmarked, a_part_whose_prewrite_was_repeated_leaves_its_mark) {
    prewrite_both();
    router_node_down(leader_router, 1, leader_router->now_us);
    router_node_up(leader_router, 1, leader_router->now_us);
    leader_pass(DELAY_CLEAN_UP_US);
    ASKED("prewrite h =h");
    commit_and_finish();
    cr_assert(!leader_command('h')->part->unmarked);
}

/* ---- at the range ---- */

SOLO_SUITE(range_unmarked);

/* The result of a prewrite that comes behind the unmarked release of its part. */
static enum txn_result prewrite_after_release(void) {
    struct txn_part part = {.phase = TXN_PREWRITE,
                            .id = {{1}},
                            .anchor = SLICE_LITERAL("z"),
                            .key = SLICE_LITERAL("a"),
                            .from = SLICE_LITERAL("a")};
    struct txn_op op = {.kind = TXN_OP_PUT, .key = part.key, .value = SLICE_LITERAL("1")};
    solo_start();
    const struct range_request prewrite =
        solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part});
    part.commit_ts = solo_write(prewrite);
    part.phase = TXN_RELEASE;
    part.unmarked = true;
    solo_write(solo_command((struct txn_command){.part = &part}));
    cr_assert_str_eq(solo_value("a"), "1");
    return solo_ask(prewrite)->outcome.result;
}

Test(range_unmarked, nothing_is_left_of_the_part) {
    cr_assert_eq(prewrite_after_release(), TXN_DONE);
}
