/* What the coordinator of a transaction asks next, and tells its client, after each answer. */
#include "tests/range/harness/coordinator_script.h"

COORDINATOR_SUITE(router_coordinator);

#define PREWRITES "prewrite a +a =c; prewrite h +h =k"
#define RETRIES 8 /* of a question that has to be answered */

static const struct client *client;

static void begin(const char *request_id) {
    client = leader_write(request_id, "+a +h =c =k");
    ASKED(PREWRITES);
}

static void commit(void) {
    begin("id");
    leader_say_added('a', 20, 1);
    leader_say_added('h', 10, 2);
    cr_assert(client->answered && client->outcome.commit_ts == 20);
}

static void commit_until_release(void) {
    commit();
    ASKED_SOON("finish a 20");
    leader_say_span('a', TXN_COMMITTED, "", "g");
    ASKED_SOON("release h 20");
}

static void read_something(void) {
    leader_submit(
        (struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = &SLICE_LITERAL("z")});
}

/* ---- cutting ---- */

Test(router_coordinator, anchor_is_told_all_that_recovery_needs) {
    client = leader_write("id", "+r +b ~c =h !i +q");
    ASKED("prewrite i =h !i; prewrite q +r +q; prewrite b +b ~c");
    const struct txn_command *anchor = leader_command('i'), *other = leader_command('q');
    cr_assert(slice_equal(anchor->request_id, SLICE_LITERAL("id")) && other->request_id.len == 0);
    cr_assert(slice_equal(anchor->part->others, SLICE_LITERAL("\1q\1b")));
    cr_assert(slice_equal(anchor->part->numbers, SLICE_LITERAL("\1\2\1")));
    cr_assert(slice_equal(other->part->anchor, SLICE_LITERAL("i")));
    leader_answer('q', (struct txn_outcome){
                           .commit_ts = 30, .number_count = 2, .numbers = (txn_amount[]){7, 9}});
    leader_say_added('b', 20, 8);
    cr_assert_not(client->answered);
    leader_say('i', TXN_DONE, 10);
    ASKED_SOON("finish i 30");
    const struct txn_part *finish = leader_command('i')->part;
    cr_assert(finish->inserts && finish->fingerprint == anchor->part->fingerprint);
    const struct txn_outcome outcomes[] = {client->outcome, leader_outcome_to_keep('i')};
    const txn_amount sums[] = {7, 8, 9};
    for (int i = 0; i < 2; i++) {
        cr_assert(outcomes[i].commit_ts == 30 && outcomes[i].number_count == 3);
        cr_assert_arr_eq(outcomes[i].numbers, sums, sizeof(sums));
    }
}

Test(router_coordinator, intervals_are_cut_where_ranges_end) {
    client = leader_write("", "?bs ?cp ?gi =a");
    ASKED("prewrite a ?bg ?cg =a; prewrite g ?gp ?gp ?gi; prewrite p ?ps");
}

Test(router_coordinator, pieces_outlive_the_ranges_that_they_were_cut_by) {
    leader_write("", "?bi =a");
    ASKED("prewrite a ?bg =a; prewrite g ?gi");
    leader_set_range(1, "", "e");
    leader_fail('a', ROUTER_UNKNOWN);
    leader_fail('g', ROUTER_UNKNOWN);
    ASKED("check a; check g");
}

Test(router_coordinator, waits_for_the_range_of_every_key) {
    for (int guards = 0; guards < 2; guards++) {
        leader_set_range(3, "p", "");
        leader_set_range(3, "p", "t");
        leader_write("", guards ? "?qv =a" : "=a =u");
        ASKED_SOON("");
        leader_set_range(4, "t", "");
        ASKED(guards ? "prewrite a =a; prewrite q ?qt; prewrite t ?tv"
                     : "prewrite a =a; prewrite u =u");
    }
}

Test(router_coordinator, pieces_of_intervals_count_against_the_limit) {
    static struct txn_guard guards[TXN_COMMAND_PARTS_MAX / 2 + 1];
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")};
    for (uint32_t i = 0; i <= TXN_COMMAND_PARTS_MAX / 2; i++)
        guards[i] = (struct txn_guard){
            .kind = TXN_GUARD_UNCHANGED, .key = op.key, .end = SLICE_LITERAL("h")};
    for (uint32_t i = 0; i < 3; i++) {
        struct txn_command command = {.guard_count = TXN_COMMAND_PARTS_MAX / 2 + (i == 1),
                                      .guards = guards,
                                      .op_count = i == 0,
                                      .ops = &op};
        client = leader_submit((struct router_request){.op = ROUTER_WRITE, .command = &command});
        cr_assert(i < 2 ? client->code == ROUTER_INVALID : !client->answered);
    }
}

/* ---- after a commit ---- */

Test(router_coordinator, forgets_when_all_is_released) {
    commit_until_release();
    leader_say_span('h', TXN_DONE, "g", "");
    ASKED_SOON("forget a");
    leader_say('a', TXN_DONE, 0);
    ALL_OVER();
    cr_assert_eq(router_next_us(leader_router), UINT64_MAX);
}

/* Who meets the lock later would roll back a part of a commit. */
Test(router_coordinator, never_forgets_while_a_lock_may_be_left) {
    commit_until_release();
    leader_fail('h', ROUTER_UNKNOWN);
    ALL_OVER();
    commit_until_release();
    leader_say('h', TXN_DONE, 20);
    ALL_OVER();
}

Test(router_coordinator, release_follows_a_part_that_was_split) {
    commit_until_release();
    leader_say_span('h', TXN_DONE, "g", "i");
    ASKED("release i 20");
    cr_assert(slice_equal(leader_command('i')->part->key, SLICE_LITERAL("h")));
    leader_say_span('i', TXN_DONE, "i", "k");
    ASKED("release k 20");
    leader_say_span('k', TXN_DONE, "k", "l");
    ASKED_SOON("forget a");
}

Test(router_coordinator, anchor_is_released_unless_its_range_had_all_its_keys) {
    static const char *const cases[][3] = {{"a", "d", "release h 20"},
                                           {"", "", "release h 20"},
                                           {"a", "c", "release a 20; release h 20"},
                                           {"b", "d", "release a 20; release h 20"}};
    for (int i = 0; i < 4; i++) {
        commit();
        ASKED_SOON("finish a 20");
        leader_say_span('a', TXN_COMMITTED, cases[i][0], cases[i][1]);
        ASKED_SOON(cases[i][2]);
    }
}

Test(router_coordinator, releases_nothing_before_the_anchor_has_the_outcome) {
    commit();
    leader_pass(DELAY_CLEAN_UP_US);
    for (int i = 0; i <= RETRIES; i++) {
        ASKED("finish a 20");
        leader_fail('a', ROUTER_UNKNOWN);
    }
    ALL_OVER();
}

Test(router_coordinator, only_forget_lingers_after_a_read) {
    commit();
    read_something();
    ASKED("finish a 20");
    leader_say_span('a', TXN_COMMITTED, "", "g");
    ASKED("release h 20");
    leader_say_span('h', TXN_DONE, "g", "p");
    ASKED_SOON("forget a");
    leader_pass(ROUTER_LINGER_SUSPEND_US);
    commit_until_release();
}

Test(router_coordinator, later_commit_does_not_prolong_lingering) {
    leader_write("", "=b =i");
    ASKED("prewrite b =b; prewrite i =i");
    commit();
    leader_pass(DELAY_CLEAN_UP_US - 1);
    leader_say('b', TXN_DONE, 30);
    leader_fail('i', ROUTER_UNKNOWN);
    ASKED("check i");
    leader_say_prewritten('i', leader_command('i'), 40, 0);
    leader_pass(1);
    ASKED("finish a 20; finish b 40");
}

/* ---- refusals ---- */

static void refuse_until_finish(void) {
    begin("id");
    leader_say_added('h', 10, 1);
    leader_answer('a', (struct txn_outcome){.result = TXN_REFUSED_EXISTS, .index = 1});
    ASKED("finish a");
    cr_assert_not(client->answered);
}

Test(router_coordinator, refusal_is_told_when_it_is_kept) {
    refuse_until_finish();
    cr_assert_eq(leader_outcome_to_keep('a').index, 2);
    cr_assert(slice_equal(leader_command('a')->request_id, SLICE_LITERAL("id")));
    leader_say('a', TXN_ENDED, 0);
    cr_assert(client->outcome.result == TXN_REFUSED_EXISTS && client->outcome.index == 2);
    ASKED("release h");
    leader_say_span('h', TXN_DONE, "g", "p");
    ALL_OVER();
}

Test(router_coordinator, refusal_yields_to_the_outcome_of_an_earlier_attempt) {
    refuse_until_finish();
    leader_answer('a', (struct txn_outcome){.replayed = true, .commit_ts = 5});
    cr_assert(client->outcome.result == TXN_DONE && client->outcome.commit_ts == 5);
    ASKED("release h");
}

Test(router_coordinator, refusal_is_not_told_while_another_attempt_is_open) {
    const struct slice key = SLICE_LITERAL("a");
    refuse_until_finish();
    leader_say_locked('a', (struct txn_lock){.key = key, .ts = 1, .anchor = key, .part = key});
    ASKED("push a; release h");
    leader_say_span('h', TXN_DONE, "g", "p");
    ASKED_SOON(PREWRITES);
}

Test(router_coordinator, first_refusal_counts_and_guards_come_before_operations) {
    static const struct {
        enum txn_result first, second;
        uint32_t second_index;
        enum txn_result told;
        uint32_t index;
    } cases[] = {{TXN_REFUSED_BOUND, TXN_REFUSED_EXISTS, 0, TXN_REFUSED_BOUND, 0},
                 {TXN_REFUSED_BOUND, TXN_REFUSED_TOO_OLD, 1, TXN_REFUSED_TOO_OLD, 2},
                 {TXN_REFUSED_TOO_OLD, TXN_REFUSED_GUARD, 0, TXN_REFUSED_TOO_OLD, 0},
                 {TXN_DONE, TXN_REFUSED_GUARD, 0, TXN_REFUSED_GUARD, 1},
                 {TXN_DONE, TXN_REFUSED_WORK, 1, TXN_REFUSED_WORK, 2},
                 {TXN_DONE, TXN_REFUSED_WORK, 2, TXN_REFUSED_WORK, 4}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        leader_write("id", "@a ?ci ?k =b =h");
        ASKED("prewrite a @a ?cg =b; prewrite g ?gi ?k =h");
        leader_say('a', cases[i].first, 0);
        leader_answer(
            'g', (struct txn_outcome){.result = cases[i].second, .index = cases[i].second_index});
        ASKED("finish a @a");
        struct txn_outcome kept = leader_outcome_to_keep('a');
        cr_assert(kept.result == cases[i].told && kept.index == cases[i].index, "case %zu", i);
    }
}

Test(router_coordinator, operation_is_refused_for_good_only_when_all_guards_were_evaluated) {
    for (int i = 0; i < 3; i++) {
        leader_write("id", i == 0 ? "@a ?h +h" : "@a ?b ?h +h");
        cr_assert(leader_questions()[0]);
        leader_say('h', i == 1 ? TXN_REFUSED_GUARD : TXN_REFUSED_BOUND, 0);
        leader_say('a', TXN_ENDED, 0);
        ASKED("finish a @a");
        cr_assert_eq(leader_command('a')->part->outcome.len > 0, i < 2);
    }
}

/* The guard fails because of what the earlier attempt has written. */
Test(router_coordinator, replay_outweighs_what_other_parts_say) {
    for (int replay_first = 0; replay_first < 2; replay_first++) {
        client = leader_write("id", "?h +a +q");
        ASKED("prewrite a +a; prewrite h ?h; prewrite q +q");
        if (!replay_first) leader_say('h', TXN_REFUSED_GUARD, 0);
        leader_answer('a', (struct txn_outcome){.replayed = true,
                                                .number_count = 2,
                                                .numbers = (txn_amount[]){3, 4}});
        if (replay_first) leader_say('h', TXN_REFUSED_GUARD, 0);
        leader_say_added('q', 10, 9);
        cr_assert(client->outcome.replayed && client->outcome.result == TXN_DONE);
        cr_assert(client->outcome.numbers[0] == 3 && client->outcome.numbers[1] == 4);
        ASKED("release q");
    }
}

Test(router_coordinator, reused_request_id_needs_no_finish) {
    begin("id");
    leader_say('a', TXN_REFUSED_REQUEST_ID_REUSED, 0);
    leader_fail('h', ROUTER_UNKNOWN);
    cr_assert_eq(client->outcome.result, TXN_REFUSED_REQUEST_ID_REUSED);
    ASKED("release h");
}

/* ---- parts that fail ---- */

Test(router_coordinator, part_that_was_prevented_begins_an_attempt_of_the_same_age) {
    begin("");
    const struct txn_part *first = leader_command('a')->part;
    leader_say_added('a', 10, 1);
    leader_say('h', TXN_ENDED, 0);
    ASKED("finish a");
    cr_assert_eq(leader_command('a')->part->outcome.len, 0);
    leader_say_span('a', TXN_ENDED, "", "g");
    ASKED_SOON(PREWRITES);
    const struct txn_part *second = leader_command('h')->part;
    cr_assert(second->age == first->age && !txn_id_equal(&first->id, &second->id));
}

Test(router_coordinator, failure_is_told_after_the_roll_back) {
    begin("id");
    leader_say_added('a', 10, 1);
    leader_fail('h', ROUTER_UNAVAILABLE);
    ASKED("finish a");
    cr_assert_not(client->answered);
    leader_say_span('a', TXN_ENDED, "", "g");
    cr_assert_eq(client->code, ROUTER_UNAVAILABLE);
    ALL_OVER();
}

Test(router_coordinator, nothing_is_rolled_back_where_nothing_arrived) {
    begin("id");
    leader_fail('h', ROUTER_BUSY);
    leader_fail('a', ROUTER_BUSY);
    const struct slice text =
        SLICE_LITERAL("h; this attempt changed nothing; retry with the same request id");
    cr_assert(client->code == ROUTER_BUSY && slice_equal(client->text, text));
    ALL_OVER();
}

Test(router_coordinator, unknown_part_that_is_found_locked_commits) {
    for (int split = 0; split < 2; split++) {
        begin("");
        const struct txn_command *prewrite = leader_command('a');
        leader_say_added('h', 10, 2);
        if (split)
            leader_say('a', TXN_REFUSED_WRONG_RANGE, 0);
        else
            leader_fail('a', ROUTER_UNKNOWN);
        ASKED("check a");
        leader_say_prewritten('a', prewrite, 20, 1);
        cr_assert(client->outcome.commit_ts == 20 && client->outcome.numbers[0] == 1);
        ASKED_SOON("finish a 20");
    }
}

Test(router_coordinator, part_that_stays_unknown_is_never_guessed_at) {
    begin("id");
    leader_say_added('a', 10, 1);
    leader_fail('h', ROUTER_UNKNOWN);
    for (int i = 0; i < RETRIES; i++) {
        ASKED("check h");
        if (i < 2)
            leader_say('h', i == 0 ? TXN_DONE : TXN_ALIVE, 20); /* no answers to a check */
        else
            leader_fail('h', ROUTER_TIMEOUT);
    }
    ALL_OVER();
    leader_pass(ROUTER_HEARTBEAT_US);
    ASKED("");
    leader_pass(LEADER_TIMEOUT_US);
    cr_assert_eq(client->code, ROUTER_UNKNOWN);
}

Test(router_coordinator, prewrites_end_with_the_deadline_and_clean_up_goes_on) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("h")}};
    for (int locked = 0; locked < 2; locked++) {
        client = leader_submit(
            (struct router_request){.op = ROUTER_WRITE,
                                    .deadline_us = leader_router->now_us + 10000,
                                    .command = &(struct txn_command){.op_count = 2, .ops = ops}});
        ASKED("prewrite a =a; prewrite h =h");
        leader_say('a', TXN_DONE, 10);
        leader_pass(9999);
        ASKED("check h");
        leader_pass(1);
        cr_assert_eq(client->code, ROUTER_UNKNOWN);
        if (locked) {
            leader_say_prewritten('h', leader_command('h'), 20, 0);
            ASKED_SOON("finish a 20");
        } else {
            leader_say('h', TXN_ENDED, 0);
            ASKED("finish a");
            leader_say_span('a', TXN_ENDED, "", "g");
            ALL_OVER();
        }
    }
}

/* Another router has committed and released it, while the answer of a part was lost. */
static void find_committed(void) {
    leader_say_added('a', 10, 1);
    leader_say('h', TXN_ENDED, 0);
    ASKED("finish a");
    leader_say('a', TXN_COMMITTED, 20);
}

Test(router_coordinator, commit_by_recovery_is_told_and_released_everywhere) {
    client = leader_write("", "+a =h");
    ASKED("prewrite a +a; prewrite h =h");
    find_committed();
    cr_assert(client->outcome.commit_ts == 20 && client->outcome.numbers[0] == 1);
    ASKED_SOON("release a 20; release h 20");
}

Test(router_coordinator, commit_whose_results_are_lost_is_not_done_again) {
    begin("");
    find_committed();
    cr_assert_eq(client->code, ROUTER_UNKNOWN);
    ASKED_SOON("release a 20; release h 20");
}

Test(router_coordinator, lost_results_are_asked_for_and_no_failure_is_told) {
    begin("id");
    find_committed();
    ASKED("release a 20; release h 20");
    leader_say_span('a', TXN_DONE, "", "g");
    leader_say_span('h', TXN_DONE, "g", "p");
    ASKED("forget a");
    leader_say('a', TXN_DONE, 0);
    for (int i = 0; i < 2; i++) {
        ASKED_SOON(PREWRITES);
        leader_fail('a', ROUTER_BUSY);
        leader_fail('h', ROUTER_BUSY);
    }
    cr_assert_not(client->answered);
}

Test(router_coordinator, anchor_that_knows_the_outcome_needs_no_finish) {
    for (int committed = 0; committed < 2; committed++) {
        client = leader_write("", "=a =h");
        ASKED("prewrite a =a; prewrite h =h");
        leader_fail('a', ROUTER_UNKNOWN);
        leader_say('h', TXN_DONE, 10);
        ASKED("check a");
        leader_say('a', committed ? TXN_COMMITTED : TXN_ENDED, 20);
        cr_assert_eq(client->answered, committed);
        leader_pass(DELAY_CLEAN_UP_US);
        ASKED(committed ? "release a 20; release h 20" : "release h");
    }
}

/* ---- heartbeats ---- */

Test(router_coordinator, heartbeats_go_one_at_a_time_until_the_client_is_answered) {
    begin("id");
    leader_say_added('a', 10, 1);
    for (int i = 0; i < 3; i++) {
        leader_pass(ROUTER_HEARTBEAT_US - 1);
        ASKED("");
        leader_pass(1);
        ASKED("heartbeat a");
        cr_assert(txn_id_equal(&leader_command('a')->part->id, &leader_command('h')->part->id));
        leader_pass(ROUTER_HEARTBEAT_US);
        ASKED("");
        if (i == 2) leader_say_added('h', 20, 1);
        leader_fail('a', ROUTER_TIMEOUT);
    }
    leader_pass(ROUTER_HEARTBEAT_US);
    ASKED("finish a 20");
}

Test(router_coordinator, a_heartbeat_that_waits_for_a_slow_disk_is_followed_in_time) {
    begin("id");
    leader_pass(ROUTER_HEARTBEAT_US);
    ASKED("heartbeat a");
    leader_pass(TXN_LOCK_TTL_MS * 1000 * 3 / 5);
    ASKED("heartbeat a");
}

Test(router_coordinator, no_heartbeat_follows_one_that_was_answered_before_the_commit) {
    begin("id");
    leader_pass(ROUTER_HEARTBEAT_US);
    ASKED("heartbeat a");
    leader_say('a', TXN_DONE, 5);
    leader_say_added('a', 10, 1);
    leader_say_added('h', 20, 1);
    leader_pass(ROUTER_HEARTBEAT_US);
    ASKED("finish a 20");
}
