/* Commands between admission and the log: timestamps, shared entries, overload, lost leadership. */
#include <inttypes.h>

#include "storage/engine_impl.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_proposal);

static uint64_t last_index(void) {
    return raft_last_id(solo_replica(SOLO_LEFT)->raft).index;
}

static void give_timestamps(uint64_t first, uint32_t count) {
    solo.timestamps_wanted[0] = 0;
    range_store_timestamps(solo.store, 0, first, count);
    solo_settle();
}

static struct range_request put_within(uint64_t timeout_us) {
    struct range_request request = solo_put("a", "1");
    request.timeout_us = timeout_us;
    return request;
}

static uint64_t put_work(void) {
    return solo_put("a", "1").command.len + RANGE_WORK_PER_COMMAND;
}

Test(range_proposal, timestamps_serve_only_those_who_waited_when_they_were_asked_for) {
    solo_start();
    solo.oracle_held = true;
    const struct range_reply *first = solo_send(solo_put("a", "1")),
                             *second = solo_ask(solo_put("h", "1"));
    const struct range_reply *late = solo_ask(solo_put("a", "2"));
    cr_assert_eq(solo.timestamps_wanted[0], 2);
    give_timestamps(100, 5);
    cr_assert(first->outcome.commit_ts == 100 && second->outcome.commit_ts == 101);
    SOLO_EXPECT(late, SOLO_WAITS);
    cr_assert_eq(solo.worker->oracle.newest_ts, 104);
    cr_assert_eq(solo.timestamps_wanted[0], 1);
}

Test(range_proposal, no_more_timestamps_are_used_than_were_given) {
    const struct range_reply *replies[4];
    solo_start();
    solo.oracle_held = true;
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        replies[i] = solo_send(solo_put(i == 0 ? "h" : "a", "1"));
    solo_settle();
    give_timestamps(100, 2);
    give_timestamps(200, 2);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        cr_assert_eq(replies[i]->outcome.commit_ts, i < 2 ? 100 + i : 198 + i);
}

Test(range_proposal, an_answer_that_nobody_asked_for_is_ignored) {
    solo_start();
    give_timestamps(100, 1);
    cr_assert_eq(solo.worker->oracle.newest_ts, 0);
}

Test(range_proposal, an_oracle_that_has_given_up_fails_those_whom_it_was_asked_for) {
    solo_start();
    solo.oracle_held = true;
    const struct range_reply *covered = solo_ask(solo_put("a", "1")),
                             *late = solo_ask(solo_put("a", "2"));
    give_timestamps(0, 0);
    SOLO_EXPECT(covered, RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(late, SOLO_WAITS);
}

Test(range_proposal, a_timestamp_must_be_above_all_that_are_applied_or_in_the_log) {
    solo_start();
    uint64_t applied = solo_write(solo_put("a", "1"));
    solo_depose(SOLO_LEFT);
    solo_elect(SOLO_LEFT);
    solo.oracle_held = solo.peers_held = true;
    const struct range_reply *reply = solo_ask(solo_put("a", "2"));
    give_timestamps(applied, 1);
    SOLO_EXPECT(reply, RANGE_REPLY_UNAVAILABLE);
    solo_send(solo_put("a", "3"));
    solo_ask(solo_put("a", "4"));
    give_timestamps(applied + 1, 2);
    reply = solo_ask(solo_put("a", "5"));
    solo_safe_point(SOLO_LEFT, applied);
    solo_run_us(DELAY_PREVIOUS_ENTRY_US);
    give_timestamps(applied + 2, 1);
    SOLO_EXPECT(reply, RANGE_REPLY_UNAVAILABLE);
    solo_safe_point(SOLO_LEFT, applied + 9);
    reply = solo_ask(solo_put("a", "6"));
    give_timestamps(applied + 9, 1);
    SOLO_EXPECT(reply, RANGE_REPLY_UNAVAILABLE);
    solo_resume();
    cr_assert_str_eq(solo_value("a"), "4");
}

Test(range_proposal, a_new_leader_asks_for_timestamps_when_its_own_entry_is_applied) {
    solo_start();
    solo_depose(SOLO_LEFT);
    solo_ignore(RAFT_MSG_APPEND);
    solo_elect(SOLO_LEFT);
    solo.oracle_held = true;
    const struct range_reply *early = solo_ask(solo_put("a", "1"));
    cr_assert_eq(solo.timestamps_wanted[0], 0);
    const struct range_reply *other = solo_ask(solo_put("h", "1"));
    solo_run_us(RANGE_TIMESTAMP_PATIENCE_US - SOLO_TICK_US);
    SOLO_EXPECT(other, SOLO_WAITS);
    solo_run_us(SOLO_TICK_US);
    SOLO_EXPECT(other, RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(early, SOLO_WAITS); /* not for the oracle */
    solo_resume();
    solo_run_us(10 * SOLO_TICK_US);
    SOLO_EXPECT(early, RANGE_REPLY_OK);
}

Test(range_proposal, a_read_waits_for_a_timestamp_as_long_as_a_write) {
    solo_start();
    solo.oracle_held = true;
    const struct range_reply *read = solo_ask(solo_get_at("a", RANGE_AT_NOW));
    solo_run_us(RANGE_TIMESTAMP_PATIENCE_US - SOLO_TICK_US);
    SOLO_EXPECT(read, SOLO_WAITS);
    solo_run_us(SOLO_TICK_US);
    SOLO_EXPECT(read, RANGE_REPLY_UNAVAILABLE);
    cr_assert(slice_has_prefix(read->text, SLICE_LITERAL("no timestamp from placement")));
    SOLO_EXPECT(solo_ask(solo_get_at("a", RANGE_AT_NOW)), RANGE_REPLY_UNAVAILABLE);
    solo_resume();
    SOLO_EXPECT(solo_ask(solo_get_at("a", RANGE_AT_NOW)), RANGE_REPLY_OK);
}

/* The oracle answers a write after so long. */
static const struct range_reply *write_with_slow_oracle(uint64_t took_us) {
    solo.oracle_held = true;
    const struct range_reply *reply = solo_ask(solo_put("a", "1"));
    solo_run_us(took_us);
    solo_resume();
    return reply;
}

/* A fixed patience would refuse every attempt just before its timestamp comes. */
Test(range_proposal, a_slow_oracle_is_waited_for_once_it_has_answered) {
    const uint64_t slow_us = RANGE_TIMESTAMP_PATIENCE_US + 10 * SOLO_TICK_US;
    solo_start();
    SOLO_EXPECT(write_with_slow_oracle(slow_us), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(write_with_slow_oracle(slow_us), RANGE_REPLY_OK);
    solo.oracle_held = true;
    const struct range_reply *read = solo_ask(solo_get_at("a", RANGE_AT_NOW));
    solo_run_us(slow_us);
    solo_resume();
    SOLO_EXPECT(read, RANGE_REPLY_OK);
    SOLO_EXPECT(write_with_slow_oracle(4 * slow_us), RANGE_REPLY_UNAVAILABLE);
}

Test(range_proposal, neither_an_outage_nor_a_slow_past_delays_the_refusal) {
    solo_start();
    SOLO_EXPECT(write_with_slow_oracle(3 * SOLO_SECOND_US), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(write_with_slow_oracle(RANGE_TIMESTAMP_PATIENCE_US), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(write_with_slow_oracle(0), RANGE_REPLY_OK);
    SOLO_EXPECT(write_with_slow_oracle(RANGE_TIMESTAMP_PATIENCE_US), RANGE_REPLY_UNAVAILABLE);
}

Test(range_proposal, an_answer_without_a_timestamp_refuses_the_reads_that_waited_for_it) {
    solo_start();
    solo.oracle_held = true;
    const struct range_reply *read = solo_ask(solo_get_at("a", RANGE_AT_NOW));
    give_timestamps(0, 0);
    SOLO_EXPECT(read, RANGE_REPLY_UNAVAILABLE);
}

Test(range_proposal, nothing_is_proposed_behind_a_split_that_came_while_the_oracle_was_asked) {
    solo_start();
    solo.oracle_held = solo.peers_held = true;
    const struct range_reply *reply = solo_ask(solo_put("e", "1"));
    solo_ask((struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_LEFT, .split_key = SLICE_LITERAL("c")});
    uint64_t split_index = last_index();
    give_timestamps(100, 1);
    cr_assert_eq(last_index(), split_index);
    solo_resume();
    SOLO_EXPECT(reply, RANGE_REPLY_STALE_EPOCH);
    cr_assert(reply->descriptor && reply->sibling);
}

Test(range_proposal, an_entry_is_bounded_in_commands_and_in_bytes) {
    size_t around = solo_put("a", solo_text('x', 100000)).command.len - 100000;
    size_t half = RANGE_ENTRY_BYTES_MAX / 2 - around;
    const struct {
        uint32_t commands;
        size_t value_bytes;
        uint64_t entries;
    } cases[] = {{RANGE_ENTRY_COMMANDS_MAX, 1, 1},
                 {RANGE_ENTRY_COMMANDS_MAX + 1, 1, 2},
                 {2, half, 1},
                 {2, half + 1, 2},
                 {3, half, 2},
                 {1, RANGE_ENTRY_BYTES_MAX, 1}};
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        uint64_t before = last_index();
        for (uint32_t j = 0; j < cases[i].commands; j++)
            solo_send(solo_put("a", solo_text('x', cases[i].value_bytes)));
        solo_settle();
        cr_assert_eq(last_index() - before, cases[i].entries);
        cr_assert_eq(solo.worker->load->pace.queued, 0);
    }
}

Test(range_proposal, commands_gather_behind_an_entry_until_they_are_many_or_it_is_late) {
    solo_start();
    solo.peers_held = true;
    uint64_t before = last_index();
    for (uint32_t i = 0; i < RANGE_GATHER_COMMANDS_MAX; i++)
        solo_ask(solo_put("a", "1"));
    cr_assert_eq(last_index(), before + 1);
    solo_ask(solo_put("a", "1"));
    cr_assert_eq(last_index(), before + 2);
    solo_ask(solo_put("a", "1"));
    solo_run_us(DELAY_PREVIOUS_ENTRY_US - SOLO_TICK_US);
    cr_assert_eq(last_index(), before + 2);
    solo_run_us(SOLO_TICK_US);
    cr_assert_eq(last_index(), before + 3);
}

Test(range_proposal, commands_wait_out_a_transfer_that_fails) {
    solo_start();
    solo.store->config.lease_reads = false; /* or it would stand again, for a new lease */
    solo.oracle_held = true;
    const struct range_reply *early = solo_ask(put_within(10 * SOLO_SECOND_US));
    uint64_t before = last_index();
    range_store_transfer(solo.store, SOLO_LEFT, 2);
    give_timestamps(100, 1);
    solo.oracle_held = false;
    const struct range_reply *late = solo_ask(put_within(10 * SOLO_SECOND_US));
    solo_run_us(5 * SOLO_TICK_US);
    SOLO_EXPECT(early, SOLO_WAITS);
    SOLO_EXPECT(late, SOLO_WAITS);
    cr_assert_eq(last_index(), before);
    solo_run_us(SOLO_SECOND_US);
    SOLO_EXPECT(early, RANGE_REPLY_OK);
    SOLO_EXPECT(late, RANGE_REPLY_OK);
}

Test(range_proposal, a_deposed_leader_tells_each_what_it_knows) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("b")};
    solo_start();
    solo_write(solo_lock("c"));
    const struct range_reply *locked = solo_ask(solo_put("c", "2"));
    solo.peers_held = true;
    const struct range_reply *repeatable = solo_send(solo_command(
        (struct txn_command){.request_id = SLICE_LITERAL("id"), .op_count = 1, .ops = &op}));
    const struct range_reply *in_log = solo_ask(solo_put("a", "1"));
    solo.oracle_held = true;
    const struct range_reply *untouched[] = {
        locked, solo_ask(solo_put("a", "2")), solo_ask(solo_get("a", RANGE_READ_INDEX)),
        solo_ask(solo_get_at("a", RANGE_AT_NOW)), solo_ask(solo_watch("a", "b", solo.next_ts))};
    const struct range_reply *neighbour = solo_ask(solo_get_at("h", RANGE_AT_NOW));
    solo_depose(SOLO_LEFT);
    for (size_t i = 0; i < SOLO_COUNT(untouched); i++)
        SOLO_EXPECT(untouched[i], RANGE_REPLY_NOT_LEADER);
    SOLO_EXPECT(repeatable, RANGE_REPLY_UNKNOWN);
    SOLO_EXPECT(in_log, SOLO_WAITS);
    solo_resume();
    solo_elect(SOLO_LEFT);
    SOLO_EXPECT(in_log, RANGE_REPLY_OK);
    cr_assert_eq(in_log->outcome.commit_ts, solo_replica(SOLO_LEFT)->applied.last_commit_ts);
    SOLO_EXPECT(neighbour, RANGE_REPLY_OK);
}

Test(range_proposal, commands_whose_place_another_leader_took_may_be_sent_again) {
    solo_start();
    struct raft_log_id last = raft_last_id(solo_replica(SOLO_LEFT)->raft);
    solo.peers_held = true;
    const struct range_reply *first = solo_ask(solo_put("a", "1")),
                             *second = solo_ask(solo_put("a", "2"));
    solo_run_us(DELAY_PREVIOUS_ENTRY_US);
    struct raft_entry entry = {.id = {.term = last.term + 1, .index = last.index + 1},
                               .kind = RAFT_ENTRY_NORMAL};
    solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_APPEND,
                                                  .term = entry.id.term,
                                                  .log = last,
                                                  .commit = entry.id.index,
                                                  .entry_count = 1,
                                                  .entries = &entry});
    solo_settle();
    SOLO_EXPECT(first, RANGE_REPLY_NOT_LEADER);
    SOLO_EXPECT(second, RANGE_REPLY_NOT_LEADER);
}

Test(range_proposal, a_replica_that_goes_knows_nothing_of_what_is_in_its_log) {
    solo_start();
    solo.peers_held = true;
    const struct range_reply *in_log = solo_ask(solo_put("a", "1"));
    const struct range_reply *others[] = {
        solo_ask(solo_put("a", "2")), solo_ask(solo_get("a", RANGE_READ_INDEX)),
        solo_ask(solo_get_at("a", RANGE_AT_NOW)), solo_ask(solo_watch("a", "b", 0))};
    cr_assert_eq(solo_open(), STATUS_OK);
    SOLO_EXPECT(in_log, RANGE_REPLY_UNKNOWN);
    for (size_t i = 0; i < SOLO_COUNT(others); i++)
        SOLO_EXPECT(others[i], RANGE_REPLY_NOT_LEADER);
}

Test(range_proposal, the_log_is_given_its_share_and_an_idle_range_one_command) {
    solo.config.log_work_min = (uint32_t)(3 * put_work());
    solo_start();
    solo.peers_held = true;
    uint64_t first_ts = solo.next_ts;
    for (uint32_t i = 0; i < 5; i++)
        solo_send(solo_put("a", "1"));
    solo_settle();
    cr_assert_eq(solo.next_ts, first_ts + 3, "timestamps only for those that fit");
    for (uint32_t i = 0; i < 10; i++)
        solo_send(solo_put(i < 5 ? "h" : "q", "1"));
    solo_run_us(2 * DELAY_PREVIOUS_ENTRY_US);
    for (uint64_t range = SOLO_LEFT; range <= SOLO_RIGHT; range++)
        cr_assert_eq(solo_replica(range)->commands->waiting_count, range == SOLO_RIGHT ? 4 : 2);
    solo_resume();
    cr_assert_eq(solo.worker->clients->pending_count, 0);
}

Test(range_proposal, the_log_is_given_the_work_of_half_an_election_time_out) {
    const struct {
        uint64_t own_per_s, common_per_s, room;
    } cases[] = {{0, 0, 1000},
                 {1, 1, 1000},
                 {1000000, 0, 2000},
                 {1000000, 2000000, 75000},
                 {2000000, 1000000, 75000}};
    solo.config.log_work_min = 1000;
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        solo_replica(SOLO_LEFT)->load->pace.rate_per_s = cases[i].own_per_s;
        solo.worker->load->pace.rate_per_s = cases[i].common_per_s;
        cr_assert_eq(range_overload_log_room(solo_replica(SOLO_LEFT), false), cases[i].room);
    }
}

Test(range_proposal, a_queue_of_the_range_or_the_worker_may_take_half_of_a_commands_time) {
    solo_start();
    struct pace *paces[] = {&solo_replica(SOLO_LEFT)->load->pace, &solo.worker->load->pace};
    for (size_t i = 0; i < SOLO_COUNT(paces); i++) {
        solo.oracle_held = true;
        solo_ask(solo_put("a", "1"));
        paces[i]->rate_per_s = put_work();
        SOLO_EXPECT(solo_ask(put_within(2 * SOLO_SECOND_US - 1)), RANGE_REPLY_BUSY);
        SOLO_EXPECT(solo_ask(put_within(2 * SOLO_SECOND_US)), SOLO_WAITS);
        paces[i]->rate_per_s = 0;
        solo_resume();
    }
}

Test(range_proposal, a_command_that_would_be_late_in_the_log_stays_out_of_it) {
    solo_start();
    solo.peers_held = true;
    solo_ask(solo_put("a", "1"));
    solo_run_us(8 * SOLO_TICK_US);
    solo_resume();
    uint64_t log_us = solo_replica(SOLO_LEFT)->load->log_us;
    cr_assert(log_us > SOLO_TICK_US / 2 && log_us < SOLO_TICK_US);
    solo.peers_held = true;
    SOLO_EXPECT(solo_ask(put_within(log_us / 2)), SOLO_WAITS); /* an empty log may be fast again */
    solo_run_us(SOLO_TICK_US);
    SOLO_EXPECT(solo_ask(put_within(log_us)), RANGE_REPLY_BUSY);
    SOLO_EXPECT(solo_ask(put_within(log_us + 1)), SOLO_WAITS);
}

Test(range_proposal, all_who_wait_go_along_to_another_worker) {
    solo.config.workers = 2;
    solo.config.retention_ms = 60000;
    solo_start();
    solo_safe_point(SOLO_LEFT, solo_write(solo_put("a", "0")));
    uint64_t locked = solo_write(solo_lock("c"));
    solo.peers_held = true;
    const struct range_reply *in_log = solo_ask(solo_put("a", "1"));
    solo_run_us(DELAY_PREVIOUS_ENTRY_US);
    solo.oracle_held = true;
    const struct range_reply *replies[] = {in_log,
                                           solo_ask(solo_put("a", "2")),
                                           solo_ask(solo_get("a", RANGE_READ_INDEX)),
                                           solo_ask(solo_get("c", RANGE_READ_LINEARIZABLE)),
                                           solo_ask(solo_get_at("a", RANGE_AT_NOW)),
                                           solo_ask(solo_watch("c", "d", locked - 1)),
                                           solo_ask(solo_get_at("q", RANGE_AT_NOW)),
                                           solo_ask(solo_put("h", "1"))};
    solo_migrate(SOLO_LEFT);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], SOLO_WAITS);
    cr_assert_eq(range_pending_of(solo_replica(SOLO_LEFT)->commands->waiting.next)->first_ask, 0);
    cr_assert_eq(range_pending_of(solo_replica(SOLO_LEFT)->worker->reads->timed.next)->answer,
                 solo_replica(SOLO_LEFT)->worker->oracle.asked + 1);
    solo_resume();
    solo_write(solo_release("c", locked));
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], RANGE_REPLY_OK);
}

Test(range_proposal, a_leader_without_a_quorum_answers_admin_requests_as_unknown) {
    struct range_replica_change change = {RANGE_ADD_LEARNER, 4};
    solo_start();
    solo.peers_held = true;
    const struct range_reply *split = solo_ask((struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_LEFT, .split_key = SLICE_LITERAL("c")});
    const struct range_reply *added = solo_ask((struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                                                      .range_id = SOLO_MIDDLE,
                                                                      .change_count = 1,
                                                                      .changes = &change});
    solo_run_us(SOLO_SECOND_US / 2);
    SOLO_EXPECT(split, RANGE_REPLY_UNKNOWN);
    SOLO_EXPECT(added, RANGE_REPLY_UNKNOWN);
    cr_assert_eq(range_store_leader_count(solo.store), 0);
}

Test(range_proposal, a_split_that_was_lost_does_not_hold_up_the_next_leadership) {
    solo_start();
    struct raft_log_id last = raft_last_id(solo_replica(SOLO_LEFT)->raft);
    solo_ignore(RAFT_MSG_APPEND);
    for (uint32_t i = 0; i < 5; i++)
        solo_propose(SOLO_LEFT, SLICE_EMPTY);
    solo_ask((struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_LEFT, .split_key = SLICE_LITERAL("c")});
    const struct range_reply *waiting = solo_ask(solo_put("a", "1"));
    struct raft_entry entry = {.id = {.term = last.term + 1, .index = last.index + 1},
                               .kind = RAFT_ENTRY_NORMAL};
    solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_APPEND,
                                                  .term = entry.id.term,
                                                  .log = last,
                                                  .entry_count = 1,
                                                  .entries = &entry});
    solo_resume();
    cr_assert(waiting->leader_node == 2 && waiting->descriptor);
    solo_elect(SOLO_LEFT);
    solo_write(solo_put("a", "2"));
}

/* A transaction must not keep its other ranges locked while a queue of writes drains. */
Test(range_proposal, a_step_of_a_transaction_passes_the_writes_that_wait_for_room) {
    const struct range_reply *writes[8];
    solo.config.log_work_min = 1;
    solo_start();
    solo.peers_held = true;
    for (uint32_t i = 0; i < SOLO_COUNT(writes); i++)
        writes[i] = solo_ask(solo_put(solo_key('b', i), "1"));
    solo_run_us(3 * SOLO_TICK_US);
    const struct range_reply *step = solo_ask(solo_lock("a"));
    solo_resume();
    SOLO_EXPECT(step, RANGE_REPLY_OK);
    for (uint32_t i = 1; i < SOLO_COUNT(writes); i++) {
        SOLO_EXPECT(writes[i], RANGE_REPLY_OK);
        cr_assert_gt(writes[i]->outcome.commit_ts, step->outcome.commit_ts);
    }
}

Test(range_proposal, a_step_does_not_pass_a_write_that_is_running_out_of_time) {
    solo.config.log_work_min = 1;
    solo_start();
    solo.peers_held = true;
    const struct range_reply *in_log = solo_ask(solo_put("b", "1"));
    solo_run_us(SOLO_TICK_US);
    struct range_request hasty = solo_put("c", "1");
    hasty.timeout_us = 9 * SOLO_TICK_US;
    const struct range_reply *overdue = solo_ask(hasty);
    solo_run_us(7 * SOLO_TICK_US);
    const struct range_reply *step = solo_ask(solo_lock("a"));
    solo_resume();
    SOLO_EXPECT(in_log, RANGE_REPLY_OK);
    SOLO_EXPECT(overdue, RANGE_REPLY_OK);
    SOLO_EXPECT(step, RANGE_REPLY_OK);
    cr_assert_lt(overdue->outcome.commit_ts, step->outcome.commit_ts);
}

Test(range_proposal, a_step_finds_room_in_a_queue_that_writes_have_filled) {
    solo.config.pending_max = 8;
    solo_start();
    solo.peers_held = true;
    for (uint32_t i = 0; i < 8; i++)
        solo_ask(solo_put(solo_key('b', i), "1"));
    SOLO_EXPECT(solo_ask(solo_put("c", "1")), RANGE_REPLY_BUSY);
    const struct range_reply *step = solo_ask(solo_lock("a"));
    solo_resume();
    SOLO_EXPECT(step, RANGE_REPLY_OK);
}

/* How long 40 puts of 8 KiB take, which come at once for two ranges. None may fail. */
static uint64_t load_us(uint32_t backlog_percent) {
    const struct range_reply *replies[40];
    uint64_t began_us = solo.now_us;
    solo.engine->backlog_percent = backlog_percent;
    solo_turn();
    for (size_t i = 0; i < SOLO_COUNT(replies); i++) {
        struct range_request request = solo_put(i % 2 ? "a" : "h", solo_text('v', 8192));
        request.timeout_us = 10 * SOLO_SECOND_US;
        replies[i] = solo_send(request);
    }
    solo_settle();
    while (solo_unanswered() > 0)
        solo_run_us(SOLO_TICK_US);
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        SOLO_EXPECT(replies[i], RANGE_REPLY_OK);
    return solo.now_us - began_us;
}

Test(range_proposal, a_backlog_of_the_engine_makes_writes_wait_by_its_size) {
    solo_start();
    uint64_t long_us = load_us(100);
    cr_expect_eq(load_us(0), 0);
    uint64_t short_us = load_us(80);
    cr_expect(short_us >= 200000 && short_us <= 400000, "%" PRIu64, short_us);
    cr_expect(long_us >= 1100000 && long_us <= 1500000, "%" PRIu64, long_us);
}
