/* Each rule of a split by itself, and of the birth of replicas with an empty log. */
#include <stdio.h>

#include "raft/internal.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/script.h"

TestSuite(range_split_rules, .init = script_init, .fini = script_done, .timeout = 60);

#define SPLIT_AT(key) ((struct range_request){.kind = RANGE_SPLIT, .split_key = BYTES(key)})
#define HOT_LOOKS 10

static struct range_replica *split(struct range_replica *parent, uint8_t right_id,
                                   uint8_t leader_node) {
    script_commit(parent, RANGE_ENTRY_SPLIT,
                  BYTES(SPAN, CONF, right_id, REPLICA(leader_node), 'm'));
    return script_find(right_id);
}

static bool is_whole(const struct range_replica *replica) {
    return replica->descriptor.epoch.span_version == SPAN;
}

Test(range_split_rules, an_entry_that_does_not_fit_is_void) {
    const struct slice bodies[] = {
        BYTES(SPAN - 1, CONF, 4, REPLICA(2), 'm'), BYTES(SPAN, CONF - 1, 4, REPLICA(2), 'm'),
        BYTES(SPAN, CONF, 2, REPLICA(2), 'm'),     BYTES(SPAN, CONF, 4, REPLICA(3), 'm'),
        BYTES(SPAN, CONF, 4, REPLICA(4), 'm'),     BYTES(SPAN, CONF, 4, REPLICA(2), 'c'),
        BYTES(SPAN, CONF, 4, REPLICA(2), 't')};
    struct range_replica *parent = script_create(script_range(2, "c", "t", "vvl"));
    script_follow(parent, 2);
    for (size_t i = 0; i < COUNT(bodies); i++) {
        uint8_t index = script_commit(parent, RANGE_ENTRY_SPLIT, bodies[i]);
        cr_assert(is_whole(parent) && parent->applied.applied.index == index, "row %zu", i);
    }
    script_commit(parent, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
    cr_assert_null(split(parent, 4, 2));
    script_reset();
    parent = script_create(script_range(2, "c", "t", "vvio"));
    script_follow(parent, 2);
    cr_assert_null(split(parent, 4, 2));
}

Test(range_split_rules, is_not_proposed_without_ids_or_in_a_merge_or_before_the_node_is_informed) {
    struct range_replica *parent = script_leader(2, "c", "t");
    uint64_t last = script_last_index(parent), id;
    solo.store->is_informed = false;
    cr_assert_eq(script_ask(parent, SPLIT_AT('m'))->code, RANGE_REPLY_UNAVAILABLE);
    range_store_set_informed(solo.store);
    while (range_ids_take(solo.store, &id)) {
    }
    cr_assert_eq(script_ask(parent, SPLIT_AT('m'))->code, RANGE_REPLY_BUSY);
    range_store_give_ids(solo.store, 500, 1);
    uint8_t merge = script_commit(parent, RANGE_ENTRY_MERGE_BEGIN, BYTES(SPAN, CONF, 9, 1, 1));
    script_commit(parent, RANGE_ENTRY_MERGE_END, BYTES(merge));
    cr_assert_eq(script_ask(parent, SPLIT_AT('m'))->code, RANGE_REPLY_BUSY);
    cr_assert_eq(script_last_index(parent), last + 2);
}

Test(range_split_rules, who_asked_for_a_void_one_does_not_hear_of_another) {
    struct range_replica *parent = script_leader(2, "c", "t");
    solo.silent[2] = solo.silent[3] = true;
    split(parent, 4, 1);
    const struct range_reply *reply = script_ask(parent, SPLIT_AT('e'));
    cr_assert_eq(reply->code, UNANSWERED);
    cr_assert_eq(parent->worker->clients->held_bytes, 0, "it needs its frame no more");
    solo.silent[2] = false;
    script_pass(ELECTION_US);
    cr_assert_eq(reply->code, RANGE_REPLY_BUSY);
}

Test(range_split_rules, one_in_the_log_is_unknown_when_its_leader_goes) {
    for (int removed = 0; removed < 2; removed++) {
        script_reset();
        struct range_replica *parent = script_leader(2, "c", "t");
        solo.silent[2] = solo.silent[3] = true;
        const struct range_reply *reply = script_ask(parent, SPLIT_AT('m'));
        cr_assert_eq(script_ask(parent, SPLIT_AT('e'))->code, RANGE_REPLY_BUSY);
        if (removed)
            script_remove(parent);
        else
            script_follow(parent, 2);
        cr_assert_eq(reply->code, RANGE_REPLY_UNKNOWN);
    }
}

Test(range_split_rules, the_leader_answers_all_who_wait_and_leads_the_right_half) {
    struct range_replica *parent = script_leader(2, "c", "t");
    struct script_waiters waiters = script_wait(parent, "n");
    struct range_replica *right = split(parent, 5, 1);
    cr_assert(script_all_heard(waiters, RANGE_REPLY_STALE_EPOCH));
    cr_assert_eq(waiters.write->sibling->range_id, 5);
    cr_assert_eq(script_commit_sent(parent), script_last_index(parent));
    cr_assert(right->leads && right->worker == parent->worker);
    cr_assert_eq(right->worker->creations->count, 0);
}

Test(range_split_rules, the_right_half_inherits_the_history) {
    struct range_replica *parent = script_leader(2, "c", "t");
    uint64_t last_ts = script_put(parent, "n")->outcome.commit_ts;
    script_commit(parent, RANGE_ENTRY_SAFE_POINT,
                  BYTES(90, 0, 0, 0, 0, 0, 0, 0, 40, 0, 0, 0, 0, 0, 0, 0, 0, 0));
    struct range_replica *right = split(parent, 4, 1);
    struct range_effect effect;
    cr_assert(right->range_state.safe_point == 90 && right->range_state.swept == 40);
    cr_assert_eq(right->applied.last_commit_ts, last_ts);
    cr_assert_eq(range_effects_newest(right, &effect, 1), 1);
    cr_assert_eq(right->descriptor.epoch.conf_version, CONF + 1);
}

Test(range_split_rules, only_who_is_named_and_still_leads_leads_the_right_half) {
    cr_assert_not(split(script_leader(2, "c", "t"), 4, 2)->leads);
    script_reset();
    cr_assert_not(split(script_follower(2, "c", "t"), 4, 1)->leads);
    script_reset();
    struct range_replica *parent = script_leader(2, "c", "t");
    range_store_decline(solo.store);
    struct range_replica *right = split(parent, 4, 1);
    cr_assert(!right->leads && right->raft->declines);
}

Test(range_split_rules, a_follower_tells_of_its_half_and_keeps_its_promise_there) {
    solo.config.lease_reads = true;
    script_restart();
    struct range_replica *right = split(script_follower(2, "c", "t"), 4, 3);
    const struct solo_sent *sent = script_sent(3, RAFT_MSG_APPEND_RESPONSE);
    cr_assert(sent->range_id == 4 && sent->message.term == TERM && !sent->message.reject);
    cr_assert_eq(sent->message.log.index, RANGE_INITIAL_INDEX);
    script_hear(2, 4, (struct raft_message){.kind = RAFT_MSG_VOTE, .term = 9, .log = {8, 20}});
    cr_assert_eq(right->raft->vote, REPLICA(3), "node 3 may still read by its lease");
}

Test(range_split_rules, a_vote_from_before_the_birth_stands) {
    for (uint8_t leader = 1; leader <= 3; leader += 2) {
        script_reset();
        struct range_replica *parent = script_leader(2, "c", "t");
        script_jump(10 * SECOND_US);
        script_hear(2, 4, (struct raft_message){.kind = RAFT_MSG_VOTE, .term = 9, .log = {8, 20}});
        cr_assert_not(script_sent(2, RAFT_MSG_VOTE_RESPONSE)->message.reject);
        struct range_replica *right = split(parent, 4, leader);
        cr_assert(!right->leads && right->raft->term == 9 && right->raft->vote == REPLICA(2));
        cr_assert_null(script_sent(3, RAFT_MSG_APPEND_RESPONSE));
    }
}

Test(range_split_rules, both_halves_are_one_write_and_the_right_one_waits_for_a_sync) {
    for (int synced = 0; synced < 2; synced++) {
        script_reset();
        struct range_replica *parent = script_follower(2, "c", "t");
        uint8_t index =
            script_append(parent, RANGE_ENTRY_SPLIT, BYTES(SPAN, CONF, 4, REPLICA(2), 'm'));
        raft_learn_commit(parent->raft, (struct raft_log_id){TERM, index});
        range_replica_touch(parent);
        script_turn(parent->worker);
        cr_assert_eq(script_find(4)->life, RANGE_CREATING);
        cr_assert_gt(storage_batch_count(parent->worker->log_batch), 0, "else nothing is synced");
        if (synced) script_run();
        script_stop();
        if (synced) memory_engine_crash(solo.engine, 0);
        script_restart();
        cr_assert(!is_whole(script_find(2)) && script_find(4)->raft);
    }
}

Test(range_split_rules, a_half_that_was_removed_here_stays_away_and_its_rows_go) {
    for (uint32_t workers = 1; workers <= 2; workers++) {
        script_reset();
        solo.config.workers = workers;
        script_restart();
        script_remove(script_follower(5, "m", "t"));
        struct range_replica *parent = script_leader(2, "c", "t");
        script_lock_interval(parent, "d", "mm");
        script_lock(parent, "n");
        cr_assert_eq(split(parent, 5, 1)->life, RANGE_TOMBSTONE);
        cr_assert(script_has_rows("c", "m") && !script_has_rows("m", "t"));
    }
}

Test(range_split_rules, a_half_that_was_removed_here_leaves_no_locks) {
    for (int by_recovery = 0; by_recovery < 2; by_recovery++) {
        script_reset();
        script_remove(script_follower(5, "m", "t"));
        struct range_replica *parent = script_leader(2, "c", "t");
        script_lock(parent, "d");
        script_lock(parent, "g");
        script_lock(parent, "n");
        if (by_recovery)
            script_commit(parent, RANGE_ENTRY_RAISE_EPOCH,
                          BYTES(30, 0, 0, 0, 0, 0, 0, 0, 5, 1, 'f', 1, 'm'));
        else
            split(parent, 5, 1);
        cr_assert_eq(range_locks_count(solo.store), by_recovery ? 1 : 2);
        cr_assert_eq(script_put(script_leader(6, "m", "t"), "n")->code, RANGE_REPLY_OK);
    }
}

/* Else this replica alone would find the key, in its worker's cache. */
Test(range_split_rules, a_range_created_over_removed_keys_is_empty) {
    struct txn_op add = {.kind = TXN_OP_ADD, .key = BYTES('n'), .delta = 1, .maximum = 9};
    struct buf command = {0};
    txn_command_encode(&command, &(struct txn_command){.op_count = 1, .ops = &add});
    const struct range_request write = {.kind = RANGE_WRITE, .command = slice_from_buf(&command)};
    for (uint64_t range_id = 2; range_id <= 4; range_id += 2) {
        struct range_replica *replica = script_leader(range_id, "c", "t");
        for (int64_t sum = 1; sum <= 3; sum++)
            cr_assert_eq(script_ask(replica, write)->outcome.numbers[0], sum);
        script_remove(replica);
    }
    buf_done(&command);
}

Test(range_split_rules, the_tombstone_of_an_earlier_replica_makes_way) {
    for (uint8_t right_id = 4; right_id <= 5; right_id++) {
        struct range_descriptor earlier = script_range(right_id, "m", "t", "vvv");
        earlier.replicas[0].replica_id--;
        script_reset();
        script_remove(script_create(earlier));
        cr_assert(split(script_leader(2, "c", "t"), right_id, 1)->leads);
    }
}

Test(range_split_rules, creation_leaves_alone_what_is_or_was_here) {
    struct range_descriptor first = script_range(2, "c", "t", "vvv");
    range_store_create(solo.store, &first, true);
    script_run();
    cr_assert_not_null(script_sent(2, RAFT_MSG_PRE_VOTE), "it was to stand at once");
    cr_assert_eq(raft_role(script_create(script_range(6, "", "c", "vvv"))->raft), RAFT_FOLLOWER);
    cr_assert_null(script_create(script_range(3, "s", "z", "vvv")));
    cr_assert_null(script_create(script_range(3, "t", "z", "-vv")));
    script_remove(script_find(2));
    cr_assert_eq(script_create(first)->life, RANGE_TOMBSTONE);
}

/* ---- by load ---- */

static void look(struct range_replica *replica, uint64_t operations_per_s, int times) {
    replica->rates->operations_per_s = operations_per_s;
    for (int i = 0; i < times; i++)
        range_split_load_look(replica);
    script_run();
}

/* With a write to each letter. */
static struct range_replica *loaded(const char *keys) {
    script_reset();
    solo.store->config.split_operations_per_s = 100;
    struct range_replica *replica = script_leader(2, "", "");
    for (; *keys; keys++)
        script_put(replica, (char[]){*keys, 0});
    return replica;
}

Test(range_split_rules, load_is_cut_nearest_to_its_middle_unless_one_key_has_it) {
    const char *rows[][2] = {{"jihgfedcba", "f"},           {"aabbbbcdde", "c"},
                             {"aabbccccdd", "c"},           {"aabbbbbbbb", "b"},
                             {"aaaaaaaabb", "b"},           {"abbbbbbbbb", "b"},
                             {"aaaaaaaaab", "b"},           {"abbbbbbbcc", "c"},
                             {"abbbbbbbbbbbbbbbbbcc", "b"}, {"aaaaaaaaaa", ""}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct range_replica *replica = loaded(rows[i][0]);
        look(replica, 100, HOT_LOOKS);
        cr_assert(
            slice_equal(slice_from_buf(&replica->descriptor.end), slice_from_text(rows[i][1])),
            "row %zu", i);
        cr_assert_eq(replica->figures.hot_key, is_whole(replica));
        cr_assert_null(replica->heat->hot, "the next cut needs as many looks again");
        look(replica, 99, 1);
        cr_assert_not(replica->figures.hot_key);
    }
}

/* Before each look, 24 writes go to new keys: to ascending ones behind each letter in turn. */
static struct range_replica *appended_to(const char *letters) {
    struct range_replica *replica = loaded("");
    char key[16];
    for (size_t i = 0; i < (size_t)24 * HOT_LOOKS; i++) {
        (void)snprintf(key, sizeof(key), "%c%03zu", letters[i % strlen(letters)], i);
        script_put(replica, key);
        if (i % 24 == 23) look(replica, 100, 1);
    }
    return replica;
}

Test(range_split_rules, a_load_that_moves_on_is_not_cut_behind_its_back) {
    struct range_replica *replica = appended_to("a");
    cr_assert(is_whole(replica) && !replica->figures.hot_key);
    cr_assert_null(replica->heat->hot, "it has looked for a cut");
    replica = appended_to("aab");
    cr_assert(slice_equal(slice_from_buf(&replica->descriptor.end), SLICE_LITERAL("b002")));
}

Test(range_split_rules, load_has_to_last_without_a_break) {
    struct range_replica *replica = loaded("ab");
    solo.store->config.split_operations_per_s = 0; /* never */
    look(replica, 100, HOT_LOOKS);
    solo.store->config.split_operations_per_s = 100;
    look(replica, 100, HOT_LOOKS - 1);
    look(replica, 99, 1);
    look(replica, 100, HOT_LOOKS - 1);
    script_follow(replica, 2);
    look(replica, 100, 2);
    script_elect(replica);
    look(replica, 100, HOT_LOOKS - 1);
    cr_assert(is_whole(replica));
    script_remove(replica);
}

Test(range_split_rules, reads_of_its_own_keys_count_as_load) {
    struct range_replica *replica = loaded("");
    split(replica, 4, 1);
    look(replica, 100, HOT_LOOKS);
    cr_assert_not(replica->figures.hot_key, "no key is known");
    for (int i = 0; i < 100000; i++)
        range_heat_read(replica, BYTES("abxyz"[i % 5]));
    look(replica, 100, 1);
    cr_assert_eq(replica->descriptor.end.data[0], 'b');
}

/* That would leave the key no room for a journal. */
Test(range_split_rules, scans_that_go_on_behind_a_key_do_not_cut_there) {
    struct range_replica *replica = loaded("");
    look(replica, 100, HOT_LOOKS);
    for (int i = 0; i < 10000; i++)
        range_heat_read(replica, i % 2 ? SLICE_LITERAL("a") : SLICE_LITERAL("b\0"));
    look(replica, 100, 1);
    cr_assert(slice_equal(slice_from_buf(&replica->descriptor.end), SLICE_LITERAL("b")));
}

/* Its anchor lies behind the key "a1", and before "b". */
static struct txn_command transaction_on_a(void) {
    static struct txn_guard guards[2];
    static struct txn_op put;
    guards[0] = (struct txn_guard){.kind = TXN_GUARD_ANCHOR, .key = SLICE_LITERAL("a9f3c")};
    guards[1] = (struct txn_guard){.kind = TXN_GUARD_UNCHANGED, .key = SLICE_LITERAL("a")};
    put = (struct txn_op){.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")};
    return (struct txn_command){.guard_count = 2, .guards = guards, .op_count = 1, .ops = &put};
}

static void expect_cut_behind_anchors(uint32_t reads_of_a) {
    const struct txn_command transaction = transaction_on_a();
    struct range_replica *replica = loaded("");
    look(replica, 100, HOT_LOOKS);
    range_work_write(replica, &transaction, 0);
    for (uint32_t i = 0; i < 100000; i++) {
        const char *other = i % 2 ? "a1" : "b";
        range_heat_read(replica, slice_from_text(i % 100 < reads_of_a ? "a" : other));
    }
    look(replica, 100, 1);
    cr_assert(slice_equal(slice_from_buf(&replica->descriptor.end), SLICE_LITERAL("b")));
}

/* All its transactions would take two phases. */
Test(range_split_rules, a_busy_key_stays_with_its_anchors) {
    expect_cut_behind_anchors(46);
}

Test(range_split_rules, a_key_that_is_cut_off_keeps_its_anchors) {
    expect_cut_behind_anchors(90);
}

Test(range_split_rules, only_real_keys_count_towards_the_cost_of_a_split) {
    struct txn_command transaction = transaction_on_a();
    cr_assert_not(range_cut_parts(SLICE_LITERAL("a1"), &transaction));
    transaction.guards[1].key = SLICE_LITERAL("a2");
    cr_assert(range_cut_parts(SLICE_LITERAL("a1"), &transaction));
}

/* Rows "k000" and so on, which no look has sampled. */
static struct range_replica *with_rows(uint32_t count) {
    struct range_replica *replica = loaded("");
    char key[16];
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(key, sizeof(key), "k%03u", i);
        script_put(replica, key);
    }
    return replica;
}

/* Half as many requests as the threshold, all from the same key on. */
static void scan_for(struct range_replica *replica, uint32_t seconds, uint32_t rows) {
    struct range_request scan = {
        .kind = RANGE_SCAN, .start = SLICE_LITERAL("k"), .row_limit = rows};
    for (uint32_t i = 0; i < 50 * seconds && is_whole(replica); i++) {
        cr_assert_eq(script_ask(replica, scan)->row_count, rows);
        script_forget();
        script_pass(20000);
    }
}

Test(range_split_rules, large_scans_are_cut_through_their_rows) {
    struct range_replica *replica = with_rows(400);
    scan_for(replica, HOT_LOOKS + 3, 8);
    cr_assert(is_whole(replica) && !replica->heat->hot, "a small scan is one operation");
    solo.store->config.split_operations_per_s = 0;
    scan_for(replica, HOT_LOOKS + 3, 300);
    cr_assert(is_whole(replica));
    cr_assert_lt(solo_status(2).reads_per_s, 60, "rates still count requests");
    cr_assert_gt(solo_status(2).extra_reads_per_s, 300);
    solo.store->config.split_operations_per_s = 100;
    scan_for(replica, HOT_LOOKS + 3, 300);
    struct slice end = slice_from_buf(&replica->descriptor.end);
    cr_assert(slice_compare(end, SLICE_LITERAL("k080")) > 0 &&
              slice_compare(end, SLICE_LITERAL("k399")) < 0);
}

/* One write a second, of `rows` rows and `bytes` bytes, to the letters in turn. */
static struct range_replica *written_in_bulk(const char *letters, uint32_t rows, size_t bytes) {
    static struct txn_op ops[1000];
    struct range_replica *replica = loaded("");
    for (uint32_t i = 0; i < rows; i++)
        ops[i].key = slice_make(&letters[i % strlen(letters)], 1);
    for (uint32_t i = 0; i < 2 * HOT_LOOKS + 3 && is_whole(replica); i++) {
        range_work_write(replica, &(struct txn_command){.ops = ops, .op_count = rows}, bytes);
        script_put(replica, "a");
        script_pass(SOLO_SECOND_US);
    }
    return replica;
}

Test(range_split_rules, large_batches_and_values_count_by_their_work) {
    cr_assert(is_whole(written_in_bulk("ab", 2, 1000)));
    cr_assert_not(is_whole(written_in_bulk("ab", 1000, 20000)));
    cr_assert_not(is_whole(written_in_bulk("ab", 2, 1 << 20)));
    struct range_replica *replica = written_in_bulk("a", 1, 1 << 20);
    cr_assert(is_whole(replica) && replica->figures.hot_key, "no cut divides one key's work");
}

/* The bound of a scan may be a byte longer than a key. */
Test(range_split_rules, nobody_proposes_a_key_that_is_too_long) {
    static uint8_t bound[TXN_BOUND_BYTES_MAX];
    memset(bound, 'x', sizeof(bound));
    struct range_replica *replica = loaded("");
    uint64_t last = script_last_index(replica);
    look(replica, 100, HOT_LOOKS);
    for (int i = 0; i < 10000; i++) {
        bound[0] = (uint8_t) "ab"[i % 2];
        range_heat_read(replica, slice_make(bound, sizeof(bound)));
    }
    look(replica, 100, 1);
    cr_assert_null(replica->heat->hot, "it has tried to cut");
    struct range_request request = {.kind = RANGE_SPLIT, .split_key = {bound, sizeof(bound)}};
    cr_assert_eq(script_ask(replica, request)->code, RANGE_REPLY_INVALID);
    cr_assert_eq(script_last_index(replica), last);
    request.split_key.len = TXN_KEY_BYTES_MAX;
    script_ask(replica, request);
    cr_assert_eq(replica->descriptor.end.len, TXN_KEY_BYTES_MAX);
}

static void search_by_order(void) {
    struct range_worker *worker = script_find(2)->worker;
    range_orders_take(worker, (struct range_order){1, 2, RANGE_ORDER_SPLIT, .span_version = SPAN});
    range_orders_tick(worker);
}

Test(range_split_rules, an_order_without_a_key_cuts_the_load) {
    struct range_replica *replica =
        loaded("abcdefghijklmnopabcdefghijklmnopyzyzyzyzyzyzyzyzyzyzyzyz");
    look(replica, 100, 1);
    for (int i = 0; i < 300; i++)
        script_put(replica, "a"); /* most of the bytes */
    search_by_order();
    script_run();
    cr_assert(slice_equal(slice_from_buf(&replica->descriptor.end), BYTES('z')));
}

Test(range_split_rules, a_locked_interval_is_locked_in_both_halves) {
    struct range_replica *parent = script_leader(2, "c", "t");
    script_lock_interval(parent, "d", "p");
    struct range_replica *right = split(parent, 4, 1);
    cr_assert(script_put(parent, "e")->code == UNANSWERED &&
              script_put(right, "n")->code == UNANSWERED);
    cr_assert_eq(script_put(right, "p")->code, RANGE_REPLY_OK);
}

Test(range_split_rules, a_new_leader_proposes_none_before_it_has_applied_its_own_term) {
    struct range_replica *parent = script_create(script_range(2, "c", "t", "vvv"));
    solo.silent[2] = solo.silent[3] = true;
    cr_assert_eq(raft_start_election(parent->raft, RAFT_CAMPAIGN_TRANSFER), STATUS_OK);
    script_hear(2, 2, (struct raft_message){.kind = RAFT_MSG_VOTE_RESPONSE, .term = TERM});
    cr_assert_eq(script_ask(parent, SPLIT_AT('m'))->code, RANGE_REPLY_BUSY);
    solo.silent[2] = false;
    script_pass(ELECTION_US / 2);
    cr_assert(range_replica_may_propose(parent));
    script_follow(parent, 2);
    cr_assert_not(range_replica_may_propose(parent));
}

Test(range_split_rules, a_node_that_declines_while_the_half_is_born_does_not_lead_it) {
    struct range_replica *parent = script_elect(script_create(script_range(2, "c", "t", "v")));
    struct buf text = {0};
    cr_assert_eq(range_split_propose(parent, BYTES('m'), &text, &(struct raft_log_id){0}),
                 STATUS_OK);
    script_turn(parent->worker);
    range_store_decline(solo.store);
    script_run();
    cr_assert_not(script_find(SCRIPT_FIRST_ID)->leads);
}

Test(range_split_rules, a_lopsided_load_names_no_point) {
    const char *rows[] = {"abbbbbbbbb", "aaaaaaaaab", "aabbbbbbbb"};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct range_replica *replica = loaded(rows[i]);
        struct buf key = {0};
        look(replica, 100, 1);
        cr_assert_eq(range_heat_middle(replica, &key), i == 2);
        buf_done(&key);
    }
}

/* Reads of ("i", letter, n), for each letter in turn, and `rows` values of n. Returns the cut. */
static struct slice cut_of_tuples(const char *letters, unsigned rows) {
    struct range_replica *replica = loaded("");
    look(replica, 100, HOT_LOOKS);
    for (size_t i = 0; i < 100000; i++) {
        const uint8_t letter = (uint8_t)letters[i % strlen(letters)];
        const uint8_t key[] = {2, 'i', 0, 2, letter, 0, 0x15, (uint8_t)(1 + i % rows)};
        range_heat_read(replica, slice_make(key, sizeof(key)));
    }
    look(replica, 100, 1);
    return slice_from_buf(&replica->descriptor.end);
}

Test(range_split_rules, tuples_are_cut_between_their_groups) {
    cr_assert(slice_equal(cut_of_tuples("ABB", 101), SLICE_LITERAL("\2i\0\2B\0")));
}

Test(range_split_rules, a_busy_group_of_tuples_is_cut_by_its_load) {
    cr_assert(slice_has_prefix(cut_of_tuples("B", 101), SLICE_LITERAL("\2i\0\2B\0\x15")));
    cr_assert(slice_has_prefix(cut_of_tuples("ABBBBBBBBBBBBBBBBBBC", 101),
                               SLICE_LITERAL("\2i\0\2B\0\x15")));
}

Test(range_split_rules, a_hot_tuple_is_cut_off_with_its_group) {
    cr_assert(slice_equal(cut_of_tuples("ABBBBBBBBB", 1), SLICE_LITERAL("\2i\0\2B\0")));
}
