/* Rounds of applying: their bounds, what they refuse, what stops the process, what the log keeps.
 */
#include "range/apply/internal.h"
#include "range/formats/entry.h"
#include "range/snapshot/internal.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_applying);

static struct slice entry_of(uint64_t span_version, struct slice command, uint64_t commit_ts) {
    struct buf entry = {0};
    range_entry_begin(&entry, RANGE_ENTRY_COMMANDS, CLUSTER_VERSION_NEWEST);
    range_entry_begin_commands(&entry, span_version, 1);
    size_t at = range_entry_add(&entry, command);
    if (commit_ts > 0) txn_command_stamp(entry.data + at, command.len, commit_ts);
    return solo_keep(&entry);
}

/* What was sent is proposed and acknowledged; one turn applies of it what it may. */
static void apply_one_turn(void) {
    solo.peers_held = true;
    solo_settle();
    solo.peers_held = false;
    solo_deliver();
    solo_turn();
}

Test(range_applying, an_entry_made_for_another_span_changes_nothing) {
    solo_start();
    solo.peers_held = true;
    const struct range_reply *reply = solo_ask(solo_put("a", "1"));
    solo_replica(SOLO_LEFT)->descriptor.epoch.span_version++;
    solo_resume();
    SOLO_EXPECT(reply, RANGE_REPLY_STALE_EPOCH);
    solo.peers_held = true;
    struct range_request hasty = solo_put("a", "2"); /* nobody will wait for it */
    hasty.timeout_us = SOLO_TICK_US;
    solo_ask(hasty);
    uint64_t last_ts = solo.next_ts - 1;
    solo_run_us(SOLO_TICK_US);
    solo_replica(SOLO_LEFT)->descriptor.epoch.span_version++;
    solo_resume();
    cr_assert_str_eq(solo_value("a"), "");
    cr_assert_eq(solo_replica(SOLO_LEFT)->applied.last_commit_ts, last_ts);
}

Test(range_applying, what_cannot_be_applied_stops_the_process) {
    solo_start();
    uint64_t last_ts = solo_write(solo_put("a", "1"));
    const struct {
        struct slice entry;
        const char *words;
    } cases[] = {{entry_of(7, solo_put("a", "2").command, last_ts), "was applied before it"},
                 {entry_of(7, SLICE_LITERAL("\x7f"), 0), "its command 0"},
                 {SLICE_LITERAL("\1\1\7"), "list of commands"},
                 {SLICE_LITERAL("\1"), "cut short"},
                 {SLICE_LITERAL("\1\x7f"), "no such kind"},
                 {SLICE_LITERAL("\3\1"), "format version 3"},
                 {SLICE_LITERAL("\2\1\143"), "cluster version 99"},
                 {SLICE_LITERAL("\1\3x"), "safe point is malformed"},
                 {SLICE_LITERAL("\1\x09x"), "check is malformed"}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        solo_propose(SOLO_LEFT, cases[i].entry);
        solo_expect_fatal(cases[i].words);
        cr_assert_eq(solo_open(), STATUS_OK); /* the entry was in memory only */
        solo_depose(SOLO_LEFT);
        solo_elect(SOLO_LEFT);
    }
}

static void apply_with_fault(enum status fault) {
    struct txn_op insert = {.kind = TXN_OP_INSERT, .key = SLICE_LITERAL("a")};
    solo_start();
    solo.peers_held = true;
    solo_ask(solo_command((struct txn_command){.op_count = 1, .ops = &insert}));
    solo.peers_held = false;
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
    solo_expect_fatal("the storage engine");
    memory_engine_fail(solo.engine, MEMORY_ENGINE_WRITE, 0, fault);
    solo_expect_fatal("write of effects");
}

Test(range_applying, a_failure_of_the_engine_stops_the_process) {
    apply_with_fault(STATUS_IO);
}

Test(range_applying, corruption_stops_the_process) {
    apply_with_fault(STATUS_CORRUPTION);
}

Test(range_applying, a_turn_applies_so_many_commands_and_the_next_goes_on_there) {
    const struct range_reply *replies[7];
    solo.config.apply_round_commands = 2;
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        replies[i] = solo_send(solo_put(i < 3 ? "a" : i < 4 ? "h" : "q", "1"));
    apply_one_turn();
    for (uint32_t done = 2; done <= 8; done += 2) {
        for (size_t i = 0; i < SOLO_COUNT(replies); i++)
            SOLO_EXPECT(replies[i], i < done ? RANGE_REPLY_OK : SOLO_WAITS);
        solo_turn();
    }
    cr_assert_eq(solo_status(SOLO_LEFT).writes_total, 3);
    cr_assert_eq(solo_replica(SOLO_LEFT)->size->written_bytes, 3 * solo_put("a", "1").command.len);
    cr_assert_eq(solo_replica(SOLO_MIDDLE)->size->written_bytes, solo_put("h", "1").command.len);
}

static void (*send_replies)(struct range_session *session, struct slice frame);
static uint64_t applied_ts_at_reply;

static void note_applied_ts(struct range_session *session, struct slice frame) {
    applied_ts_at_reply = solo_replica(SOLO_LEFT)->applied.last_commit_ts;
    send_replies(session, frame);
}

Test(range_applying, a_client_is_answered_before_the_effects_are_written) {
    solo_start();
    const uint64_t first_ts = solo_write(solo_put("a", "1"));
    send_replies = solo.session.send;
    solo.session.send = note_applied_ts;
    solo_write(solo_put("a", "2"));
    cr_assert_eq(applied_ts_at_reply, first_ts);
    cr_assert_str_eq(solo_value("a"), "2");
}

Test(range_applying, a_turn_applies_so_many_bytes) {
    solo_start();
    struct range_request large = solo_put_many('a', 8, solo_text('x', RANGE_APPLY_ROUND_BYTES / 8));
    solo.peers_held = true;
    const struct range_reply *first = solo_ask(large), *second = solo_ask(solo_put("h", "1"));
    apply_one_turn();
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(second, SOLO_WAITS);
    solo_turn();
    SOLO_EXPECT(second, RANGE_REPLY_OK);
    cr_assert_eq(range_outbox_peer(solo.worker, 2)->frame.cap / RANGE_FRAME_FLUSH_BYTES, 0);
}

Test(range_applying, a_turn_looks_up_so_many_keys) {
    solo_start();
    solo.peers_held = true;
    const struct range_reply *first = solo_ask(solo_put_many('a', RANGE_APPLY_ROUND_SEEKS, NULL));
    const struct range_reply *second = solo_ask(solo_put("h", NULL));
    const struct range_reply *third = solo_ask(solo_put("q", NULL));
    apply_one_turn();
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(second, SOLO_WAITS);
    solo_turn();
    SOLO_EXPECT(second, RANGE_REPLY_OK);
    SOLO_EXPECT(third, RANGE_REPLY_OK);
}

Test(range_applying, a_restart_in_the_middle_of_an_entry_applies_each_command_once) {
    struct txn_op add = {.kind = TXN_OP_ADD, .key = SLICE_LITERAL("a"), .delta = 1, .maximum = 99};
    solo.config.apply_round_commands = 2;
    solo_start();
    for (uint32_t i = 0; i < 3; i++)
        solo_send(solo_command((struct txn_command){.op_count = 1, .ops = &add}));
    apply_one_turn();
    uint64_t last_ts = solo_replica(SOLO_LEFT)->applied.last_commit_ts;
    cr_assert_eq(solo_open(), STATUS_OK);
    cr_assert_eq(solo_replica(SOLO_LEFT)->applied.last_commit_ts, last_ts);
    solo_depose(SOLO_LEFT);
    solo_elect(SOLO_LEFT);
    cr_assert_str_eq(solo_value("a"), "3");
}

Test(range_applying, held_jobs_come_before_newer_ones_and_go_with_their_replica) {
    static const struct raft_entry entries[66];
    solo_start();
    struct range_worker_applying *apply = solo.worker->applying;
    for (uint64_t range = SOLO_LEFT; range <= SOLO_MIDDLE; range++) {
        solo_replica(range)->apply.held = true;
        range_apply_hold(solo.worker, &(struct range_apply_job){solo_replica(range), entries, 1});
        cr_assert(range_apply_waits(solo_replica(range)));
    }
    for (uint32_t i = 0; i < 64; i++)
        range_apply_add(solo_replica(SOLO_RIGHT), &entries[i + 1], 1);
    range_apply_detach(solo_replica(SOLO_LEFT));
    cr_assert(!range_apply_waits(solo_replica(SOLO_LEFT)));
    range_apply_resume(solo.worker);
    cr_assert(apply->job_count == 65 && apply->job_cap >= 65 && apply->held_count == 0);
    cr_assert(apply->jobs[0].replica == solo_replica(SOLO_MIDDLE) &&
              !solo_replica(SOLO_MIDDLE)->apply.held);
    for (uint32_t i = 0; i < 65; i++)
        cr_assert_eq(apply->jobs[i].entries, &entries[i]);
}

Test(range_applying, a_replica_that_is_held_applies_nothing_and_the_others_go_on) {
    solo_start();
    solo_replica(SOLO_LEFT)->apply.held = true;
    const struct range_reply *held = solo_send(solo_put("a", "1")),
                             *other = solo_send(solo_put("h", "1"));
    apply_one_turn();
    SOLO_EXPECT(held, SOLO_WAITS);
    SOLO_EXPECT(other, RANGE_REPLY_OK);
    solo_turn();
    SOLO_EXPECT(held, RANGE_REPLY_OK);
}

Test(range_applying, an_admin_command_behind_a_freeze_is_void_and_answered) {
    solo_start();
    solo.peers_held = true;
    solo_safe_point(SOLO_MIDDLE, 100);
    const struct range_reply *split = solo_ask((struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_MIDDLE, .split_key = SLICE_LITERAL("k")});
    solo_replica(SOLO_MIDDLE)->range_state.freeze.left_id = SOLO_LEFT;
    solo_resume();
    SOLO_EXPECT(split, RANGE_REPLY_BUSY);
    cr_assert_eq(solo_replica(SOLO_MIDDLE)->range_state.safe_point, 0);
}

/* ---- compaction ---- */

static uint64_t entries_held(void) {
    const struct range_apply_state *state = &solo_replica(SOLO_LEFT)->applied;
    return state->applied.index - state->truncated.index;
}

static void append_entries(uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        solo_propose(SOLO_LEFT, SLICE_EMPTY);
    solo_settle();
}

Test(range_applying, a_leader_cuts_its_log_in_steps_down_to_a_tail) {
    solo_start();
    append_entries(RANGE_LOG_TAIL + RANGE_COMPACT_STEP - 2);
    cr_assert_eq(entries_held(), RANGE_LOG_TAIL + RANGE_COMPACT_STEP - 1);
    append_entries(1);
    cr_assert_eq(entries_held(), RANGE_LOG_TAIL);
}

Test(range_applying, the_log_is_kept_for_a_follower_up_to_a_limit_and_cut_in_parts) {
    solo.config.log_entries_kept = 1500;
    solo.config.log_compact_step = 10;
    solo_start();
    solo.peers[3].ignores = ~0u;
    append_entries(1508);
    cr_assert_eq(entries_held(), 1509);
    append_entries(1);
    cr_assert_eq(entries_held(), 1500);
    solo.peers[3].ignores = 0;
    solo.store->config.log_entries_kept = 20;
    append_entries(1);
    cr_assert_eq(entries_held(), 1501 - RANGE_COMPACT_TURN_MAX);
    append_entries(1);
    cr_assert_eq(entries_held(), 20);
}

Test(range_applying, the_log_is_kept_for_a_follower_up_to_so_many_bytes) {
    solo.config.log_bytes_kept = 150000;
    solo.config.log_compact_step = 1;
    solo_start();
    solo.peers[3].ignores = ~0u;
    for (uint32_t i = 0; i < 250; i++)
        solo_write(solo_put("a", solo_text('x', 1000)));
    cr_assert(entries_held() > 135 && entries_held() < 150);
    cr_assert(solo_status(SOLO_LEFT).log_bytes > 140000 &&
              solo_status(SOLO_LEFT).log_bytes <= 150000);
}

static void follow_entries(uint32_t count, uint64_t leader_truncated) {
    const struct raft *raft = solo_replica(SOLO_LEFT)->raft;
    for (uint32_t i = 0; i < count; i++) {
        struct raft_log_id last = raft_last_id(raft);
        struct raft_entry entry = {.id = {.term = raft_term(raft), .index = last.index + 1},
                                   .kind = RAFT_ENTRY_NORMAL};
        solo_message(SOLO_LEFT, (struct raft_message){.kind = RAFT_MSG_APPEND,
                                                      .term = entry.id.term,
                                                      .log = last,
                                                      .commit = last.index - 1,
                                                      .truncated = leader_truncated,
                                                      .entry_count = 1,
                                                      .entries = &entry});
        solo_settle();
    }
}

Test(range_applying, a_follower_keeps_what_its_leader_keeps_within_the_limit_for_snapshots) {
    solo.config.log_entries_kept = 5;
    solo.config.log_bytes_kept = 1;
    solo.config.log_snapshot_entries = 30;
    solo.config.log_compact_step = 1;
    solo_start();
    solo_depose(SOLO_LEFT);
    follow_entries(40, 0);
    cr_assert_eq(entries_held(), 30);
    follow_entries(1, 35);
    cr_assert_eq(solo_replica(SOLO_LEFT)->applied.truncated.index, 35);
    follow_entries(1, raft_last_id(solo_replica(SOLO_LEFT)->raft).index);
    cr_assert_eq(entries_held(), 0, "never beyond what is applied");
}

Test(range_applying, nothing_is_applied_behind_the_own_removal) {
    solo_start();
    solo.peers_held = true;
    const struct range_reply *reply = solo_ask(solo_put("a", "1"));
    solo_replica(SOLO_LEFT)->apply.removed = solo_replica(SOLO_LEFT)->apply.record_changed = true;
    solo_resume();
    SOLO_EXPECT(reply, RANGE_REPLY_UNKNOWN);
    cr_assert_null(solo_replica(SOLO_LEFT));
}

Test(range_applying, a_lock_holds_for_the_next_command_of_its_own_entry) {
    solo_start();
    solo_write(solo_lock("h"));
    const struct range_reply *lock = solo_send(solo_lock("a")), *put = solo_ask(solo_put("a", "2"));
    SOLO_EXPECT(put, SOLO_WAITS);
    solo_write(solo_release("a", lock->outcome.commit_ts));
    cr_assert_str_eq(solo_value("a"), "2");
}

Test(range_applying, commands_are_refused_at_the_configured_steps) {
    struct txn_guard guard = {.kind = TXN_GUARD_EXISTS, .key = SLICE_LITERAL("a")};
    solo.config.command_steps_max = 4;
    solo_start();
    solo_write(solo_put("a", solo_text('x', (size_t)4 * TXN_STEP_BYTES)));
    cr_assert_eq(solo_ask(solo_command((struct txn_command){.guard_count = 1, .guards = &guard}))
                     ->outcome.result,
                 TXN_REFUSED_WORK);
}

static void compact_left(void) {
    struct storage_batch *batch = storage_batch_new(solo.engine);
    solo_replica(SOLO_LEFT)->apply.state.last_commit_ts++; /* as if the round applied a command */
    range_compact(solo_replica(SOLO_LEFT), batch);
    storage_batch_free(batch);
}

Test(range_applying, log_compaction_stops_the_process_when_it_cannot_read_a_term) {
    const enum status faults[] = {STATUS_IO, STATUS_CORRUPTION};
    solo_start();
    for (int i = 0; i < 4; i++)
        solo_write(solo_put("a", "1"));
    solo.store->config.log_compact_step = 1;
    solo.store->config.log_entries_kept = 2;
    for (size_t i = 0; i < SOLO_COUNT(faults); i++) {
        memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, faults[i]);
        solo_expect_fatal_in(compact_left, "log read");
    }
}
