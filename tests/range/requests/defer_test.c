/* The release of a group waits for its range's next entry. Time stands still unless a test lets it
 * run. The group has one member, which inserts "a" and is anchored elsewhere. */
#include "tests/range/harness/solo.h"
#include "txn/group/group.h"

static uint64_t commit_ts;

static struct txn_part part_of(enum txn_phase phase) {
    return (struct txn_part){.phase = phase,
                             .id = {{1}},
                             .anchor = SLICE_LITERAL("z"),
                             .key = SLICE_LITERAL("a"),
                             .from = SLICE_LITERAL("a")};
}

static void start(void) {
    struct txn_part part = part_of(TXN_PREWRITE);
    struct txn_op op = {.kind = TXN_OP_INSERT, .key = part.key, .value = SLICE_LITERAL("1")};
    struct buf shares = {0};
    solo_init();
    solo_start();
    txn_share_encode(&shares, &(struct txn_share){.positions = 1}, 1);
    part.members = 1;
    part.shares = solo_keep(&shares);
    commit_ts =
        solo_write(solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part}));
}

TestSuite(range_defer, .init = start, .fini = solo_done);

static const struct range_reply *release(void) {
    struct txn_part part = part_of(TXN_RELEASE);
    struct buf decision = {0};
    txn_outcome_encode(&decision, &(struct txn_outcome){.result = TXN_DONE});
    part.commit_ts = commit_ts;
    part.decision = solo_keep(&decision);
    return solo_ask(solo_command((struct txn_command){.part = &part}));
}

static uint64_t applied_index(void) {
    return solo_replica(SOLO_LEFT)->applied.applied.index;
}

Test(range_defer, a_release_shares_the_next_entry_of_its_range) {
    uint64_t before = applied_index();
    const struct range_reply *reply = release();
    solo_write(solo_put("h", "another range"));
    solo_run_us(2 * SOLO_TICK_US);
    SOLO_EXPECT(reply, SOLO_WAITS);
    cr_assert(!range_overload_has_commands(solo.worker), "its wait is no sign of a slow range");
    solo_write(solo_put("b", "1"));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(applied_index(), before + 1);
}

Test(range_defer, a_release_goes_alone_if_no_entry_comes) {
    const struct range_reply *reply = release();
    solo_run_us(6 * SOLO_TICK_US);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
}

Test(range_defer, a_read_that_meets_the_lock_ends_the_wait) {
    const struct range_reply *reply = release();
    const struct range_reply *read = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    SOLO_EXPECT(read, RANGE_REPLY_OK);
    cr_assert(slice_equal(read->rows[0].value, SLICE_LITERAL("1")));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
}

Test(range_defer, a_release_is_not_deferred_behind_a_read_that_waits) {
    const struct range_reply *read = solo_ask(solo_get("a", RANGE_READ_LINEARIZABLE));
    SOLO_EXPECT(read, SOLO_WAITS);
    SOLO_EXPECT(release(), RANGE_REPLY_OK);
    SOLO_EXPECT(read, RANGE_REPLY_OK);
}

Test(range_defer, a_release_is_not_deferred_if_its_keys_are_watched) {
    SOLO_EXPECT(solo_ask(solo_watch("a", "b", commit_ts - 1)), SOLO_WAITS);
    SOLO_EXPECT(release(), RANGE_REPLY_OK);
}

Test(range_defer, only_a_watch_of_its_keys_ends_the_wait) {
    SOLO_EXPECT(solo_ask(solo_watch("b", "c", commit_ts)), SOLO_WAITS);
    const struct range_reply *reply = release();
    SOLO_EXPECT(reply, SOLO_WAITS);
    const struct range_reply *watch = solo_ask(solo_watch("a", "b", commit_ts - 1));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    SOLO_EXPECT(watch, RANGE_REPLY_OK);
}
