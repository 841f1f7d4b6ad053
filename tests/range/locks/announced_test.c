/* A leader hears of a commit before its anchor does. Time stands still unless a test lets it run.
 */
#include "tests/range/harness/solo.h"

static void start(void) {
    solo_init();
    solo_start();
}

TestSuite(range_announced, .init = start, .fini = solo_done);

static struct txn_part part_of(uint8_t who, enum txn_phase phase, const char *key) {
    return (struct txn_part){.phase = phase,
                             .id = {{who}},
                             .age = who,
                             .anchor = SLICE_LITERAL("z"),
                             .key = slice_from_text(key),
                             .from = slice_from_text(key)};
}

/* NULL deletes. Returns the timestamp of the lock. */
static uint64_t prewrite(uint8_t who, const char *key, const char *value) {
    const struct txn_part part = part_of(who, TXN_PREWRITE, key);
    struct txn_op op = {.kind = value ? TXN_OP_PUT : TXN_OP_DELETE,
                        .key = part.key,
                        .value = slice_from_text(value ? value : "")};
    return solo_write(solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part}));
}

static const struct range_reply *step(enum txn_phase phase, uint64_t commit_ts, bool early) {
    struct txn_part part = part_of(1, phase, "a");
    part.commit_ts = commit_ts;
    part.early = early;
    return solo_ask(solo_command((struct txn_command){.part = &part}));
}

static const struct range_reply *announce(uint64_t commit_ts) {
    return step(TXN_RELEASE, commit_ts, true);
}

static void expect_row(uint64_t at, uint64_t version, const char *value) {
    const struct range_reply *reply = solo_ask(solo_get_at("a", at));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(reply->rows[0].version, version);
    cr_assert(slice_equal(reply->rows[0].value, slice_from_text(value)));
}

Test(range_announced, the_next_holder_reads_the_lock_and_shares_one_sync_with_the_release) {
    prewrite(1, "a", "1");
    uint64_t commit_ts = solo_write(solo_put("h", ""));
    uint32_t syncs = solo.syncs;
    const struct range_reply *release = announce(commit_ts);
    expect_row(RANGE_AT_NOW, commit_ts, "1");
    SOLO_EXPECT(release, SOLO_WAITS);
    prewrite(2, "a", "2");
    SOLO_EXPECT(release, RANGE_REPLY_OK);
    cr_assert_eq(solo.syncs, syncs + 1);
    SOLO_EXPECT(solo_ask(solo_get_at("a", RANGE_AT_NOW)), SOLO_WAITS);
}

Test(range_announced, a_deletion_shows_from_its_commit_on) {
    uint64_t old_ts = solo_write(solo_put("a", "old"));
    uint64_t lock_ts = prewrite(1, "a", NULL);
    uint64_t commit_ts = solo_write(solo_put("h", ""));
    announce(commit_ts);
    expect_row(commit_ts, 0, "");
    expect_row(lock_ts, old_ts, "old");
}

Test(range_announced, a_read_that_has_to_wait_ends_the_lingering) {
    const char *large = solo_text('x', 4096);
    uint64_t commit_ts = prewrite(1, "a", large);
    const struct range_reply *release = announce(commit_ts);
    expect_row(RANGE_AT_NOW, commit_ts, large);
    SOLO_EXPECT(release, RANGE_REPLY_OK);
}

Test(range_announced, a_plain_read_gets_past_a_key_that_goes_from_lock_to_lock) {
    uint64_t commit_ts = prewrite(1, "a", "1");
    const struct range_reply *read = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    for (uint8_t who = 1; who <= 2; who++) {
        struct txn_part part = part_of(who, TXN_RELEASE, "a");
        part.commit_ts = commit_ts;
        solo_send(solo_command((struct txn_command){.part = &part}));
        commit_ts = prewrite(who + 1, "a", "1");
    }
    SOLO_EXPECT(read, RANGE_REPLY_OK);
}

Test(range_announced, nothing_lingers_in_a_watched_range) {
    uint64_t commit_ts = prewrite(1, "a", "1");
    SOLO_EXPECT(solo_ask(solo_watch("a", "b", commit_ts - 1)), SOLO_WAITS);
    SOLO_EXPECT(announce(commit_ts), RANGE_REPLY_OK);
}

Test(range_announced, the_worker_wakes_for_a_release_that_nothing_follows) {
    const struct range_reply *release = announce(prewrite(1, "a", "1"));
    cr_assert_lt(range_worker_next_us(solo.worker), solo.worker->next_tick_us);
    solo.now_us = range_worker_next_us(solo.worker);
    solo_turn();
    solo_settle();
    SOLO_EXPECT(release, RANGE_REPLY_OK);
}

/* So a recoverer of any release takes it for locked. */
Test(range_announced, a_check_hears_the_same_until_the_anchor_has_decided) {
    uint64_t lock_ts = prewrite(1, "a", "1");
    const struct txn_outcome before = step(TXN_CHECK, 0, false)->outcome;
    uint64_t commit_ts = solo_write(solo_put("h", ""));
    announce(commit_ts);
    announce(commit_ts);
    step(TXN_FORGET, 0, false);
    cr_assert_eq(prewrite(1, "a", "1"), lock_ts);
    cr_assert_eq(range_locks_count(solo.store), 0);
    const struct txn_outcome after = step(TXN_CHECK, 0, false)->outcome;
    cr_assert(after.result == TXN_DONE && after.commit_ts == lock_ts);
    cr_assert(slice_equal(after.detail, before.detail));
    step(TXN_FORGET, 0, true);
    cr_assert_eq(step(TXN_CHECK, 0, false)->outcome.result, TXN_ENDED);
}

Test(range_announced, the_locks_of_another_part_stay) {
    prewrite(1, "a", "1");
    const struct range_reply *release = announce(prewrite(1, "b", "1"));
    solo_run_us(SOLO_TICK_US);
    cr_assert_eq(release->outcome.index, 1);
    cr_assert_eq(range_locks_count(solo.store), 1);
}

Test(range_announced_upgrade, a_part_from_before_version_5_waits_for_its_plain_release,
     .init = solo_init, .fini = solo_done) {
    solo_start();
    const struct txn_part part = part_of(1, TXN_PREWRITE, "a");
    struct txn_op op = {.kind = TXN_OP_PUT, .key = part.key, .value = SLICE_LITERAL("1")};
    const struct txn_command old = {.op_count = 1, .ops = &op, .part = &part};
    uint64_t commit_ts = solo_propose_old(SOLO_LEFT, solo_command(old).command);
    const struct range_reply *release = announce(commit_ts);
    solo_run_us(SOLO_TICK_US);
    SOLO_EXPECT(release, RANGE_REPLY_OK);
    cr_assert(release->outcome.detail.len == 0 && range_locks_count(solo.store) == 1);
    step(TXN_RELEASE, commit_ts, false);
    expect_row(RANGE_AT_NOW, commit_ts, "1");
}
