/* A follower applies once in RANGE_GATHER_APPLY_TICKS, unless somebody waits or much has gathered.
 */
#include "tests/range/harness/script.h"

TestSuite(range_apply_gathers, .init = script_init, .fini = script_done, .timeout = 60);

static struct range_replica *gathering(struct range_replica *replica) {
    solo.store->config.gather_apply_bytes = 1000;
    return replica;
}

static struct slice next_put(const struct range_replica *replica, const char *value) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = BYTES('e'), .value = slice_from_text(value)};
    struct txn_command command = {
        .commit_ts = script_last_index(replica) + 1, .op_count = 1, .ops = &op};
    struct buf encoded = {0}, body = buf_from_slice(BYTES(SPAN, 1));
    txn_command_encode(&encoded, &command);
    encode_bytes(&body, solo_keep(&encoded));
    return solo_keep(&body);
}

static void commit_put(struct range_replica *replica, const char *value) {
    script_commit(replica, RANGE_ENTRY_COMMANDS, next_put(replica, value));
}

static uint64_t unapplied(const struct range_replica *replica) {
    return script_last_index(replica) - replica->applied.applied.index;
}

/* Each tick brings another command. Returns in how many of them it applied something. */
static uint32_t count_batches(struct range_replica *follower, uint32_t ticks) {
    uint32_t batches = 0;
    for (uint32_t tick = 0; tick < ticks; tick++) {
        uint64_t applied = follower->applied.applied.index;
        commit_put(follower, "1");
        script_pass(TICK_US);
        batches += follower->applied.applied.index > applied;
        cr_assert_leq(unapplied(follower), RANGE_GATHER_APPLY_TICKS);
    }
    return batches;
}

Test(range_apply_gathers, until_its_turn) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    solo.store->config.gather_apply_bytes = RANGE_GATHER_APPLY_BYTES;
    cr_assert_eq(count_batches(follower, 2 * RANGE_GATHER_APPLY_TICKS), 2);
}

Test(range_apply_gathers, not_while_it_is_read) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    struct slice key = BYTES('e');
    commit_put(follower, "1");
    const struct range_reply *read = script_ask(
        follower,
        (struct range_request){
            .kind = RANGE_GET, .read_mode = RANGE_READ_STALE, .key_count = 1, .keys = &key});
    cr_assert(read->code == RANGE_REPLY_OK && slice_equal(read->rows[0].value, BYTES('1')));
    cr_assert_eq(count_batches(follower, RANGE_GATHER_APPLY_TICKS), RANGE_GATHER_APPLY_TICKS);
}

Test(range_apply_gathers, until_it_is_much) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    commit_put(follower, solo_text('v', 600));
    cr_assert_eq(unapplied(follower), 1);
    commit_put(follower, solo_text('v', 600));
    cr_assert_eq(unapplied(follower), 0);
}

Test(range_apply_gathers, only_commands) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    commit_put(follower, "1");
    script_commit(follower, RANGE_ENTRY_MERGE_END, BYTES(1));
    cr_assert_eq(unapplied(follower), 0);
}

Test(range_apply_gathers, nothing_of_a_leader) {
    struct range_replica *leader = gathering(script_leader(2, "c", "m"));
    SOLO_EXPECT(script_ask(leader, solo_put("e", "1")), RANGE_REPLY_OK);
    cr_assert_eq(unapplied(leader), 0);
}

/* A round takes one command here. The follower's two are queued before the leader's two. */
Test(range_apply_gathers, behind_a_leaders_commands_but_only_for_one_round) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    struct range_replica *leader = script_leader(4, "m", "t");
    commit_put(follower, "1");
    commit_put(follower, "2");
    solo.peers_held = true;
    const struct range_reply *first = script_put(leader, "n");
    const struct range_reply *second = script_put(leader, "o");
    solo.store->config.apply_round_commands = 1;
    solo.peers_held = false;
    cr_assert(range_apply_keep_up(follower));
    solo_deliver();
    script_turn(leader->worker);
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    cr_assert_eq(unapplied(follower), 2);
    script_turn(leader->worker);
    cr_assert_eq(unapplied(follower), 1);
    script_run();
    SOLO_EXPECT(second, RANGE_REPLY_OK);
}

/* Begins a turn that learns of a large entry's commit, and has another entry to sync. */
static void begin_slow_sync(struct range_replica *follower, bool is_behind) {
    struct range_worker *worker = follower->worker;
    script_append(follower, RANGE_ENTRY_COMMANDS, next_put(follower, solo_text('v', 1200)));
    script_stall(worker->index, true);
    commit_put(follower, "1");
    script_stall(worker->index, false);
    worker->sync_us = UINT64_C(2) * RANGE_SLOW_SYNC_US;
    worker->applying->is_behind = is_behind;
    cr_assert(range_worker_turn(worker, solo.now_us));
}

static void end_sync(struct range_worker *worker) {
    cr_assert_eq(storage_write(solo.engine, range_worker_batch(worker), STORAGE_SYNCED), STATUS_OK);
    range_worker_synced(worker, solo.now_us);
}

Test(range_apply_gathers, until_after_the_sync_that_its_leader_waits_for) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    begin_slow_sync(follower, false);
    cr_assert_eq(unapplied(follower), 2);
    end_sync(follower->worker);
    cr_assert_lt(unapplied(follower), 2);
}

Test(range_apply_gathers, not_until_after_the_sync_if_it_is_behind) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    begin_slow_sync(follower, true);
    cr_assert_eq(unapplied(follower), 1);
    end_sync(follower->worker);
}

Test(range_apply_gathers, not_until_after_the_sync_if_a_read_waits) {
    struct range_replica *follower = gathering(script_follower(2, "c", "m"));
    struct slice key = BYTES('e');
    const struct range_reply *read = script_ask(
        follower,
        (struct range_request){.kind = RANGE_GET, .follower = true, .key_count = 1, .keys = &key});
    script_hear(2, 2,
                (struct raft_message){.kind = RAFT_MSG_READ_INDEX_RESPONSE,
                                      .term = raft_term(follower->raft),
                                      .context = solo.peers[2].last.context,
                                      .log.index = script_last_index(follower) + 1});
    SOLO_EXPECT(read, UNANSWERED);
    begin_slow_sync(follower, false);
    SOLO_EXPECT(read, RANGE_REPLY_OK);
    end_sync(follower->worker);
}
