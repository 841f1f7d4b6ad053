/* What a router does for a transaction that locks "a" and "h" for update. */
#include "tests/range/harness/coordinator_script.h"

COORDINATOR_SUITE(router_hand_over);

static const struct client *claim(enum range_claim_action action) {
    const struct slice keys[] = {SLICE_LITERAL("a"), SLICE_LITERAL("h")};
    const struct range_claim asked = {
        .action = action, .then_read = true, .age = 1, .request_id = keys[0]};
    return leader_submit(
        (struct router_request){.op = ROUTER_GET, .keys = keys, .key_count = 2, .claim = &asked});
}

static void commit(void) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("h")}};
    const struct txn_command command = {.request_id = ops[0].key, .op_count = 2, .ops = ops};
    leader_submit((struct router_request){.op = ROUTER_WRITE, .command = &command, .claim_age = 1});
    ASKED("prewrite a =a; prewrite h =h");
    leader_say('a', TXN_DONE, 10);
    CLAIMED("");
    leader_say('h', TXN_DONE, 20);
    CLAIMED("release a; release h");
}

Test(router_hand_over, all_ranges_hear_at_once_and_the_records_wait_for_the_next_write) {
    commit();
    ASKED("finish a 20; release h 20");
    cr_assert(leader_command('a')->part->early && leader_command('h')->part->early);
    leader_say_span('h', TXN_DONE, "g", "p");
    leader_say_span('a', TXN_COMMITTED, "", "g");
    claim(RANGE_CLAIM_ACQUIRE);
    ASKED_SOON("");
    leader_write("", "=b");
    ASKED("release h 20; write b =b");
    cr_assert(!leader_command('h')->part->early);
    leader_say_span('h', TXN_DONE, "g", "p");
    leader_pass(DELAY_RECORD_CLEAN_UP_US);
    ASKED("forget a");
}

Test(router_hand_over, locks_that_are_left_go_as_soon_as_the_anchor_has_answered) {
    commit();
    ASKED("finish a 20; release h 20");
    leader_say_span('h', TXN_DONE, "g", "h");
    ASKED("");
    leader_say_span('a', TXN_COMMITTED, "", "g");
    ASKED("release h 20");
}

Test(router_hand_over, the_client_hears_of_its_locks_in_time_to_renew_them) {
    const struct client *client = claim(RANGE_CLAIM_ACQUIRE);
    CLAIMED("acquire a");
    cr_assert(!leader_answer_claim(RANGE_CLAIM_HELD)->holds_others);
    CLAIMED("acquire h");
    cr_assert(leader_answer_claim(RANGE_CLAIM_HELD)->holds_others);
    cr_assert(!client->answered);
    leader_pass(RANGE_CLAIM_RENEW_US);
    cr_assert(client->answered && client->code == ROUTER_OK);
}

Test(router_hand_over, no_key_is_locked_behind_its_release) {
    const struct client *client = claim(RANGE_CLAIM_ACQUIRE);
    claim(RANGE_CLAIM_RELEASE);
    CLAIMED("acquire a; release a; release h");
    leader_answer_claim(RANGE_CLAIM_HELD);
    CLAIMED("");
    cr_assert(client->answered);
}
