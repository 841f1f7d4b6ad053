/* Each rule by itself of placement's orders, of handing a leadership over, and of draining. */
#include "raft/internal.h"
#include "range/drain.h"
#include "tests/range/harness/script.h"

#define PATIENCE_US (3 * SECOND_US)
#define SILENCE_US (5 * SECOND_US)
#define SLOW_LOOK_US (SECOND_US / 2)
#define RETRY_US (RANGE_TRANSFER_RETRY_ELECTIONS * ELECTION_US)
#define ORDER(name, ...) ((struct range_order){5, 2, RANGE_ORDER_##name, __VA_ARGS__})

static struct range_replica *leader;
static struct range_refusal refusals[RANGE_REFUSALS_MAX];

static void init(void) {
    script_init();
    leader = script_elect(script_create(script_range(2, "c", "m", "vvvl")));
}

TestSuite(range_order_rules, .init = init, .fini = script_done, .timeout = 60);

static void anew(void) {
    script_done();
    init();
}

static uint32_t refused(void) {
    return range_store_take_refusals(solo.store, refusals);
}

static void order(struct range_order what) {
    range_store_order(solo.store, &what);
    bool measures = what.kind == RANGE_ORDER_SPLIT && what.key.len == 0;
    script_pass(measures ? 12 * TICK_US : TICK_US);
}

/* The node that was last told to take over; 0: none since this was last asked. */
static uint64_t offered_to(void) {
    uint64_t node = 0;
    script_run();
    for (uint32_t i = 0; i < solo.sent_count; i++)
        if (solo.sent[i].message.kind == RAFT_MSG_TIMEOUT_NOW) node = solo.sent[i].node;
    script_forget();
    return node;
}

/* ---- orders ---- */

Test(range_order_rules, the_impossible_is_refused_at_once_and_again_when_repeated) {
    script_leader(4, "m", "");
    const struct range_order orders[] = {ORDER(LEAD, 4),
                                         ORDER(LEAD, 5),
                                         ORDER(MOVE, 5, 6),
                                         ORDER(MOVE, 0, 3),
                                         ORDER(SPLIT, .span_version = SPAN),
                                         ORDER(SPLIT, .span_version = SPAN, .key = BYTES('x')),
                                         ORDER(MERGE, .span_version = SPAN),
                                         {5, 4, RANGE_ORDER_MERGE, .span_version = SPAN}};
    for (size_t i = 0; i < 2 * COUNT(orders); i++) {
        order(orders[i / 2]);
        cr_assert(refused() == 1 && refusals[0].operator_id == 5 && refusals[0].text[0], "row %zu",
                  i / 2);
        script_jump(SECOND_US);
        cr_assert(refused() == 0 && range_store_orders_ended(solo.store) == i + 1);
    }
}

Test(range_order_rules, refusals_are_kept_once_each_and_are_bounded) {
    for (uint64_t i = 0; i < 2 * (RANGE_REFUSALS_MAX + 1); i++)
        order((struct range_order){1 + i / 2, 2, RANGE_ORDER_LEAD, 5});
    cr_assert_eq(refused(), RANGE_REFUSALS_MAX);
    cr_assert_eq(refusals[RANGE_REFUSALS_MAX - 1].operator_id, RANGE_REFUSALS_MAX);
}

Test(range_order_rules, one_that_differs_in_anything_is_a_new_one) {
    const struct range_order others[] = {{6, 2, RANGE_ORDER_LEAD, 1},
                                         ORDER(MOVE, 1),
                                         ORDER(LEAD, 5),
                                         ORDER(LEAD, 1, 2),
                                         ORDER(LEAD, 1, .force = true),
                                         ORDER(LEAD, 1, .span_version = 1),
                                         ORDER(LEAD, 1, .key = BYTES('e'))};
    for (size_t i = 0; i < COUNT(others); i++) {
        anew();
        order(ORDER(LEAD, 1));
        order(ORDER(LEAD, 1));
        order((struct range_order){4, 2, RANGE_ORDER_LEAD, 5});
        script_jump(SECOND_US);
        cr_assert_eq(range_store_orders_ended(solo.store), 1);
        order(others[i]);
        cr_assert_eq(range_store_orders_ended(solo.store), 2, "row %zu", i);
    }
}

Test(range_order_rules, stands_while_it_is_repeated_to_the_same_leadership) {
    order((struct range_order){5, 8, RANGE_ORDER_LEAD, 1});
    for (int i = 0; i < 2; i++) {
        order(ORDER(LEAD, 1));
        script_jump(SILENCE_US - 2 * TICK_US);
        cr_assert_not_null(leader->orders->standing);
    }
    script_jump(2 * TICK_US);
    cr_assert_null(leader->orders->standing);
    for (int again = 1; again >= 0; again--) {
        order(ORDER(LEAD, 1));
        script_follow(leader, 2);
        if (again) script_elect(leader);
        script_pass(TICK_US);
        cr_assert_null(leader->orders->standing);
    }
    range_orders_take(leader->worker, ORDER(LEAD, 1));
    cr_assert_null(leader->orders->standing);
}

Test(range_order_rules, a_split_keeps_its_key_and_happens_once) {
    uint8_t key = 'e';
    range_orders_take(leader->worker, ORDER(SPLIT, .span_version = SPAN, .key = {&key, 1}));
    key = 'f';
    script_pass(SECOND_US);
    order(ORDER(MERGE, .span_version = SPAN));
    cr_assert(leader->descriptor.end.data[0] == 'e' && refused() == 0);
    cr_assert_eq(range_store_orders_ended(solo.store), 2);
}

Test(range_order_rules, what_is_hindered_without_a_break_is_refused_in_the_end) {
    const struct range_order split = ORDER(SPLIT, .span_version = SPAN, .key = BYTES('e'));
    uint64_t id;
    while (range_ids_take(solo.store, &id)) {
    }
    for (int phase = 0; phase < 4; phase++) { /* hindered, only busy for two, hindered again */
        solo.store->is_informed = phase % 3 != 0;
        solo.now_us += SLOW_LOOK_US;
        order(split);
        script_jump(PATIENCE_US - SLOW_LOOK_US);
        cr_assert_eq(refused(), 0);
    }
    script_jump(SLOW_LOOK_US);
    cr_assert_eq(refused(), 1);
}

Test(range_order_rules, a_quiet_leader_wakes_to_hear_whom_it_waits_for) {
    const struct range_order orders[] = {ORDER(LEAD, 2), ORDER(MOVE, 4), ORDER(MOVE, 0, 3, true)};
    for (size_t i = 0; i < COUNT(orders); i++) {
        anew();
        script_quieten(leader);
        script_progress(leader, 2)->recently_active = script_progress(leader, 4)->recently_active =
            false;
        solo.silent[2] = solo.silent[4] = true;
        order(orders[i]);
        cr_assert(!raft_quiet(leader->raft) && offered_to() == 0 && refused() == 0);
        script_jump(PATIENCE_US);
        cr_assert_eq(refused(), i != 1, "a learner may take as long as it needs");
    }
}

Test(range_order_rules, leadership_is_not_offered_to_who_lags) {
    for (uint32_t more = 0; more < 2; more++) {
        anew();
        solo.silent[2] = true;
        for (uint32_t i = 0; i < RANGE_PROMOTE_LAG_MAX + more; i++)
            script_put(leader, "d");
        order(ORDER(LEAD, 2));
        cr_assert_eq(leader->offered_to_node, more ? 0 : 2);
    }
}

Test(range_order_rules, the_range_serves_between_transfers_that_fail) {
    const struct range_order orders[] = {ORDER(LEAD, 2), ORDER(MOVE, 4, 1)};
    for (size_t i = 0; i < COUNT(orders); i++) {
        anew();
        order(orders[i]);
        cr_assert_eq(offered_to(), 2);
        script_pass(ELECTION_US);
        script_forget();
        script_pass(2 * ELECTION_US);
        cr_assert_eq(offered_to(), 0);
        script_pass(SECOND_US);
        cr_assert_eq(offered_to(), 2);
    }
}

Test(range_order_rules, a_range_that_cannot_be_cut_says_what_to_do) {
    order(ORDER(SPLIT, .span_version = SPAN));
    cr_assert(refused() == 1 && strstr(refusals[0].text, "name a key"));
}

Test(range_order_rules, a_merge_is_given_up_after_three_rollbacks) {
    script_reset();
    leader = script_leader(2, "c", "m");
    struct range_replica *right = script_leader(3, "m", "");
    script_stall(1, true);
    order(ORDER(MERGE, .span_version = SPAN)); /* busy: that does not count */
    script_stall(1, false);
    for (int attempt = 0; attempt < 3; attempt++) {
        solo.now_us += SLOW_LOOK_US;
        order(ORDER(MERGE, .span_version = SPAN));
        script_jump(SLOW_LOOK_US);
        cr_assert(right->range_state.freeze.left_id == 2 && refused() == 0);
        script_commit(leader, RANGE_ENTRY_MERGE_END, BYTES((uint8_t)leader->range_state.merge.id));
        script_pass(2 * TICK_US);
    }
    script_jump(SLOW_LOOK_US);
    cr_assert(refused() == 1 && !range_merge_binds(leader));
}

/* ---- transfers ---- */

static void vote_for(uint64_t node) {
    script_hear(node, 2,
                (struct raft_message){.kind = RAFT_MSG_VOTE,
                                      .term = raft_term(leader->raft) + 1,
                                      .log = raft_last_id(leader->raft),
                                      .force = true});
}

static const struct range_reply *transfer(uint64_t node) {
    return script_ask(leader, (struct range_request){.kind = RANGE_TRANSFER, .to_node = node});
}

Test(range_order_rules, a_transfer_is_answered_when_it_is_known_who_leads) {
    cr_assert_eq(transfer(1)->code, RANGE_REPLY_OK);
    for (uint64_t winner = 2; winner <= 3; winner++) {
        const struct range_reply *reply = transfer(2);
        cr_assert_eq(offered_to(), 2);
        vote_for(2);
        cr_assert(reply->code == UNANSWERED && range_replica_leader_node(leader) == 2);
        script_follow(leader, winner);
        cr_assert_eq(reply->code, winner == 2 ? RANGE_REPLY_OK : RANGE_REPLY_NOT_LEADER);
        cr_assert_eq(script_elect(leader)->offered_to_node, 0);
    }
}

Test(range_order_rules, only_a_leader_transfers_and_only_to_another_voter) {
    range_transfer_to_node(leader->worker, 8, 2);
    for (const char *node = "\1\4\5"; *node; node++)
        range_transfer_to_node(leader->worker, 2, (uint64_t)*node);
    script_follow(leader, 2);
    script_forget();
    range_transfer_to_node(leader->worker, 2, 3);
    script_run();
    cr_assert(leader->offered_to_node == 0 && solo.sent_count == 0);
}

/* One tick's worth of it: the others stay the script's. */
static void drain(void) {
    leader->worker->draining = true;
    range_transfer_drain(leader->worker);
    leader->worker->draining = false;
}

Test(range_order_rules, nobody_who_is_on_the_way_out_is_asked_to_lead) {
    script_reset();
    leader = script_create(script_range(2, "c", "m", "vodi"));
    solo.silent[2] = solo.silent[3] = solo.silent[4] = true;
    cr_assert_eq(raft_start_election(leader->raft, RAFT_CAMPAIGN_TRANSFER), STATUS_OK);
    for (uint64_t node = 2; node <= 4; node++)
        script_hear(node, 2, (struct raft_message){.kind = RAFT_MSG_VOTE_RESPONSE, .term = TERM});
    for (uint64_t node = 2; node <= 4; node++)
        script_progress(leader, node)->recently_active = true;
    range_transfer_to_node(leader->worker, 2, 2);
    cr_assert(leader->descriptor.joint && leader->offered_to_node == 0);
    drain();
    cr_assert_eq(leader->offered_to_node, 4);
}

/* ---- draining ---- */

static uint64_t drain_once(void) {
    drain();
    return offered_to();
}

static void hand_back(uint64_t node) {
    script_follow(leader, node);
    script_elect(leader);
}

Test(range_order_rules, draining_prefers_who_answers_and_is_furthest) {
    for (uint64_t behind = 2; behind <= 3; behind++) {
        anew();
        solo.silent[behind] = true;
        script_put(leader, "d");
        cr_assert_eq(drain_once(), 5 - behind);
    }
    anew();
    script_progress(leader, 2)->recently_active = false;
    cr_assert_eq(drain_once(), 3);
}

Test(range_order_rules, draining_tries_the_others_in_turn) {
    cr_assert_eq(drain_once(), 2);
    script_jump(RETRY_US - 1);
    cr_assert_eq(drain_once(), 2, "the first offer is only repeated");
    script_jump(1);
    cr_assert_eq(drain_once(), 3);
    hand_back(3);
    cr_assert_eq(drain_once(), 2);
    script_pass(RETRY_US + 7 * TICK_US);
    script_forget();
    cr_assert_eq(drain_once(), 2, "node 3 has handed it back");
    cr_assert_not(leader->figures.drain_given_up);
}

Test(range_order_rules, draining_gives_up_when_all_have_handed_it_back) {
    struct range_drain drain;
    hand_back(drain_once());
    hand_back(drain_once());
    cr_assert(drain_once() == 0 && leader->figures.drain_given_up);
    range_drain_begin(&drain, solo.store, UINT64_MAX);
    range_drain_step(&drain, solo.now_us);
    cr_assert(drain.kept == 1 && drain.left == 0);
    range_transfer_forget_returns(leader->worker);
    cr_assert(!leader->figures.drain_given_up && drain_once() == 2);
}

Test(range_order_rules, draining_gives_a_silent_voter_its_time) {
    for (int returned = 0; returned < 2; returned++) {
        anew();
        solo.silent[3] = true;
        if (returned) hand_back(drain_once());
        solo.silent[2] = true;
        script_progress(leader, 2)->recently_active = script_progress(leader, 3)->recently_active =
            false;
        cr_assert(drain_once() == 0 && !leader->figures.drain_given_up);
        script_jump(ELECTION_US);
        cr_assert(drain_once() == 0 && leader->figures.drain_given_up == returned);
        script_follow(leader, 2);
        cr_assert_not(leader->figures.drain_given_up);
    }
}

Test(range_order_rules, a_node_waits_a_while_to_hear_each_successor) {
    struct range_drain drain;
    range_drain_begin(&drain, solo.store, UINT64_MAX);
    for (uint64_t node = 2; node <= 3; node++) {
        if (node == 3) script_elect(leader);
        script_pass(TICK_US);
        cr_assert(!range_drain_step(&drain, node * SECOND_US) && drain.left == 1);
        vote_for(node);
        cr_assert_not(range_drain_step(&drain, node * SECOND_US));
        cr_assert_not(range_drain_step(&drain, node * SECOND_US + SECOND_US / 2 - 1));
        cr_assert(drain.left == 0 && !drain.declines_asked);
    }
    cr_assert_not(range_drain_step(&drain, 4 * SECOND_US), "it does not decline yet");
    script_run();
    cr_assert(range_drain_step(&drain, 4 * SECOND_US));
}

Test(range_order_rules, a_node_leaves_at_its_deadline_or_with_nothing_to_hand_over) {
    struct range_drain drain;
    script_elect(script_create(script_range(4, "m", "", "v")));
    range_drain_begin(&drain, solo.store, 100);
    cr_assert(!range_drain_step(&drain, 99) && range_drain_step(&drain, 100) && drain.left == 1);
    script_follow(leader, 2);
    cr_assert_not(range_drain_step(&drain, 1));
    script_run();
    cr_assert(range_drain_step(&drain, 1));
}
