/* Reads at followers: they show all that the leader has committed, or they go to the leader. */
#include "router/limits.h"
#include "tests/range/harness/router_fake.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_follower);

/* ---- at a follower ---- */

static struct range_request follower_get(const char *key) {
    struct range_request request = solo_get(key, RANGE_READ_LINEARIZABLE);
    request.follower = true;
    return request;
}

/* Node 2 leads, and "a" is "old". Returns the commit timestamp of that. */
static uint64_t begin_following(void) {
    solo_start();
    uint64_t commit_ts = solo_write(solo_put("a", "old"));
    solo_depose(SOLO_LEFT);
    return commit_ts;
}

static uint64_t last_index(void) {
    return raft_last_id(solo_replica(SOLO_LEFT)->raft).index;
}

static uint64_t term(void) {
    return raft_term(solo_replica(SOLO_LEFT)->raft);
}

static uint64_t asked_context(void) {
    cr_assert_eq(solo.peers[2].last.kind, RAFT_MSG_READ_INDEX);
    return solo.peers[2].last.context;
}

static void answer(uint64_t context, uint64_t index) {
    solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_READ_INDEX_RESPONSE,
                                                  .term = term(),
                                                  .context = context,
                                                  .log.index = index});
    solo_settle();
}

/* The leader's empty entry, of which it does not say that it is committed. */
static void append(void) {
    struct raft_entry entry = {.id = {.term = term(), .index = last_index() + 1},
                               .kind = RAFT_ENTRY_NORMAL};
    solo_message(SOLO_LEFT,
                 (struct raft_message){.kind = RAFT_MSG_APPEND,
                                       .term = term(),
                                       .log = raft_last_id(solo_replica(SOLO_LEFT)->raft),
                                       .entry_count = 1,
                                       .entries = &entry});
    solo_settle();
}

Test(range_follower, reads_share_one_question_and_wait_until_its_answer_is_applied) {
    begin_following();
    const struct range_reply *first = solo_send(follower_get("a"));
    const struct range_reply *second = solo_ask(follower_get("b"));
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_READ_INDEX], 1);
    answer(asked_context(), last_index() + 1);
    SOLO_EXPECT(first, SOLO_WAITS);
    append();
    SOLO_EXPECT(first, SOLO_WAITS);
    const struct range_reply *third = solo_ask(follower_get("a"));
    answer(asked_context(), last_index()); /* which also says that the entry is committed */
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(second, RANGE_REPLY_OK);
    SOLO_EXPECT(third, RANGE_REPLY_OK);
    cr_assert(slice_equal(first->rows[0].value, SLICE_LITERAL("old")));
}

Test(range_follower, an_answer_serves_no_read_that_came_after_its_question) {
    begin_following();
    const struct range_reply *early = solo_ask(follower_get("a"));
    uint64_t context = asked_context();
    const struct range_reply *late = solo_ask(follower_get("a"));
    answer(context, last_index());
    SOLO_EXPECT(early, RANGE_REPLY_OK);
    answer(context + 2, last_index());
    SOLO_EXPECT(late, SOLO_WAITS);
}

Test(range_follower, the_answer_for_an_earlier_process_is_ignored) {
    begin_following();
    solo_ask(follower_get("a"));
    uint64_t context = asked_context();
    solo.config.seed++;
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_settle();
    solo_depose(SOLO_LEFT);
    const struct range_reply *read = solo_ask(follower_get("a"));
    uint64_t own_context = asked_context();
    answer(context, last_index());
    SOLO_EXPECT(read, SOLO_WAITS);
    answer(own_context, last_index());
    SOLO_EXPECT(read, RANGE_REPLY_OK);
}

Test(range_follower, lost_questions_do_not_block_later_reads_for_ever) {
    begin_following();
    const struct range_reply *lost = solo_ask(follower_get("a"));
    for (uint32_t i = 1; i < RANGE_READ_ROUNDS_MAX; i++)
        solo_ask(follower_get("a"));
    for (uint32_t i = 0; i < solo.config.election_ticks; i++) {
        solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = term()});
        solo_run_us(SOLO_TICK_US);
    }
    const struct range_reply *read = solo_ask(follower_get("a"));
    SOLO_EXPECT(lost, RANGE_REPLY_NOT_LEADER);
    answer(asked_context(), last_index());
    SOLO_EXPECT(read, RANGE_REPLY_OK);
}

Test(range_follower, a_locked_key_is_left_to_the_leader) {
    solo_start();
    solo_write(solo_lock("c"));
    solo_depose(SOLO_LEFT);
    const struct range_reply *locked = solo_send(follower_get("c"));
    const struct range_reply *other = solo_ask(follower_get("a"));
    answer(asked_context(), last_index());
    SOLO_EXPECT(locked, RANGE_REPLY_NOT_LEADER);
    SOLO_EXPECT(other, RANGE_REPLY_OK);
}

Test(range_follower, reads_do_not_wait_for_a_leader_that_is_gone) {
    begin_following();
    const struct range_reply *read = solo_ask(follower_get("a"));
    solo_message(SOLO_LEFT,
                 (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .from = 3, .term = term() + 1});
    solo_settle();
    SOLO_EXPECT(read, RANGE_REPLY_NOT_LEADER);
    cr_assert_eq(read->leader_node, 3);
}

Test(range_follower, a_snapshot_that_is_applied_needs_no_leader) {
    uint64_t commit_ts = begin_following();
    struct range_request request = solo_get_at("a", commit_ts);
    request.follower = true;
    SOLO_EXPECT(solo_ask(request), RANGE_REPLY_OK);
    request.at++;
    SOLO_EXPECT(solo_ask(request), RANGE_REPLY_NOT_LEADER);
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_READ_INDEX], 0);
}

Test(range_follower, the_leader_is_not_asked_before_the_node_is_informed) {
    begin_following();
    solo.store->is_informed = false;
    SOLO_EXPECT(solo_ask(follower_get("a")), RANGE_REPLY_NOT_LEADER);
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_READ_INDEX], 0);
}

/* ---- at the leader ---- */

static uint32_t answers_to_a_question(void) {
    uint32_t before = solo.peers[2].got[RAFT_MSG_READ_INDEX_RESPONSE];
    solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_READ_INDEX, .context = 7});
    solo_settle();
    return solo.peers[2].got[RAFT_MSG_READ_INDEX_RESPONSE] - before;
}

Test(range_follower, the_leader_answers_under_its_lease_or_with_a_quorum) {
    solo_start();
    solo_write(solo_put("a", "1"));
    solo.peers_held = true;
    cr_assert_eq(answers_to_a_question(), 1);
    cr_assert_eq(solo.peers[2].last.log.index, last_index());
    solo.store->config.lease_reads = false;
    cr_assert_eq(answers_to_a_question(), 0);
    solo_resume();
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_READ_INDEX_RESPONSE], 2);
}

/* The follower has woken to ask, and would stand for election if it heard no heartbeats. */
Test(range_follower, a_question_wakes_a_quiet_leader_whose_lease_still_runs) {
    solo.config.quiesce_ticks = 1;
    solo_start();
    solo_write(solo_put("a", "1"));
    struct raft *raft = solo_replica(SOLO_LEFT)->raft;
    for (int i = 0; i < 5 && !raft_quiet(raft); i++)
        solo_run_us(solo.config.tick_us);
    uint64_t index = 0;
    cr_assert(raft_quiet(raft) && raft_lease_read(raft, &index));
    cr_assert_eq(answers_to_a_question(), 1);
    cr_assert_not(raft_quiet(raft));
}

/* ---- at the router, whose make-believe followers refuse ---- */

TestSuite(router_nearby, .timeout = 120);

/* Returns how long it took. */
static uint64_t read_nearby(struct fake *fake) {
    struct slice key = SLICE_LITERAL("h");
    struct answer got = {0};
    uint64_t began_us = fake->now_us;
    fake_submit(
        fake,
        &(struct router_request){.op = ROUTER_GET, .follower = true, .key_count = 1, .keys = &key},
        &got);
    while (got.times == 0)
        fake_run(fake, fake->now_us + 1000);
    cr_assert_eq(got.code, ROUTER_OK);
    return got.at_us - began_us;
}

Test(router_nearby, the_own_replica_is_asked_first_and_the_leader_next) {
    struct fake fake;
    fake_start_warm(&fake, 1);
    router_set_near_node(fake.router, 4);
    uint64_t all = fake_requests(&fake);
    uint64_t own = fake.nodes[4].requests;
    (void)read_nearby(&fake); /* soon or late */
    cr_assert(fake.nodes[4].requests == own + 1 && fake_requests(&fake) == all + 2);
    fake_freeze(&fake, 4);
    cr_assert_lt(read_nearby(&fake), 2 * (uint64_t)ROUTER_SEARCH_PATIENCE_US);
    router_set_near_node(fake.router, 1);
    all = fake_requests(&fake);
    (void)read_nearby(&fake);
    cr_assert_eq(fake_requests(&fake), all + 1, "the leader is the nearest");
    fake_done(&fake);
}

Test(router_nearby, an_unfit_or_drained_replica_is_not_asked) {
    struct fake fake;
    fake_start_warm(&fake, 1);
    router_set_near_node(fake.router, 4);
    router_set_unfit_nodes(
        fake.router, &(struct range_unfit_nodes){
                         .count = 1, .node_ids = {4}, .drained_count = 1, .drained_ids = {2}});
    const uint64_t before = fake.nodes[2].requests + fake.nodes[4].requests;
    for (int i = 0; i < 10; i++)
        (void)read_nearby(&fake);
    cr_assert_eq(fake.nodes[2].requests + fake.nodes[4].requests, before);
    fake_done(&fake);
}

Test(router_nearby, a_silent_replica_costs_its_time_once) {
    struct fake fake;
    fake_start_warm(&fake, 1);
    router_set_near_node(fake.router, 4);
    fake_freeze(&fake, 4);
    cr_assert_geq(read_nearby(&fake), ROUTER_SEARCH_PATIENCE_US);
    cr_assert_lt(read_nearby(&fake), ROUTER_SEARCH_PATIENCE_US / 4);
    fake_done(&fake);
}

/* The probes of all nodes but one are answered late. */
Test(router_nearby, the_shortest_round_trip_wins) {
    struct fake fake;
    fake_start_warm(&fake, 1);
    const uint64_t far[] = {1, 2, 4, 5};
    for (size_t i = 0; i < SOLO_COUNT(far); i++)
        fake_freeze(&fake, far[i]);
    struct slice key = SLICE_LITERAL("h");
    struct answer got = {0};
    fake_submit(
        &fake,
        &(struct router_request){.op = ROUTER_GET, .follower = true, .key_count = 1, .keys = &key},
        &got);
    fake_run(&fake, fake.now_us + 20000);
    for (size_t i = 0; i < SOLO_COUNT(far); i++)
        fake_thaw(&fake, far[i]);
    fake_run(&fake, fake.now_us + 20000);
    uint64_t all = fake_requests(&fake);
    uint64_t near = fake.nodes[3].requests;
    for (int i = 0; i < 5; i++)
        (void)read_nearby(&fake); /* soon or late */
    cr_assert(fake.nodes[3].requests == near + 5 && fake_requests(&fake) == all + 10);
    fake_done(&fake);
}
