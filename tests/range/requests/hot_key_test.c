/* Groups take turns at a hot key with one round each. Time stands still unless a test lets it run.
 * A group has one member, and is anchored at the hot key. */
#include "tests/range/harness/solo.h"
#include "txn/group/group.h"

#define HOT "a"

static struct txn_part part_of(uint8_t group, enum txn_phase phase, const char *key) {
    return (struct txn_part){.phase = phase,
                             .id = {{group}},
                             .age = group,
                             .anchor = SLICE_LITERAL(HOT),
                             .key = slice_from_text(key)};
}

static const struct range_reply *prewrite(uint8_t group, const char *key) {
    bool hot = strcmp(key, HOT) == 0;
    struct txn_part part = part_of(group, TXN_PREWRITE, key);
    struct txn_op op = {.kind = hot ? TXN_OP_PUT : TXN_OP_INSERT, .key = part.key};
    struct buf shares = {0};
    txn_share_encode(&shares, &(struct txn_share){.positions = hot ? 1 : 2}, 1);
    part.members = 1;
    part.other_count = 1;
    part.others = SLICE_LITERAL("\001b");
    part.patience = hot ? TXN_WAITS_ONLY_HERE : TXN_NEVER_WAITS;
    part.shares = slice_from_buf(&shares);
    const struct range_reply *reply =
        solo_ask(solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part}));
    buf_done(&shares);
    return reply;
}

static const struct range_reply *finish(uint8_t group) {
    struct txn_part part = part_of(group, TXN_FINISH, HOT);
    return solo_ask(solo_command((struct txn_command){.part = &part}));
}

static const struct range_reply *in_line;
static uint64_t asked_before;

static void start(void) {
    solo_init();
    solo_start();
    SOLO_EXPECT(prewrite(1, HOT), RANGE_REPLY_OK);
    asked_before = solo.worker->oracle.asked;
    in_line = prewrite(2, HOT);
}

TestSuite(range_hot_key, .init = start, .fini = solo_done);

Test(range_hot_key, a_finish_and_the_next_batch_share_a_round) {
    SOLO_EXPECT(in_line, SOLO_WAITS);
    SOLO_EXPECT(finish(1), RANGE_REPLY_OK);
    SOLO_EXPECT(in_line, RANGE_REPLY_OK);
    cr_assert_eq(solo.worker->oracle.asked, asked_before + 1);
}

Test(range_hot_key, one_range_writes_of_the_key_pass_between_two_groups) {
    const struct range_reply *first = solo_ask(solo_put(HOT, "1"));
    const struct range_reply *second = solo_ask(solo_put(HOT, "2"));
    SOLO_EXPECT(first, SOLO_WAITS);
    SOLO_EXPECT(finish(1), RANGE_REPLY_OK);
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(second, RANGE_REPLY_OK);
    SOLO_EXPECT(in_line, RANGE_REPLY_OK);
}
