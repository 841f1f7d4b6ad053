/* A busy worker leaves time between the rounds of groups that scatter. Time stands still unless a
 * test lets it run. */
#include "tests/range/harness/solo.h"
#include "txn/group/group.h"

#define PARTS 4U /* in each round */
#define OPS_MAX 8U
#define SLOW_US (3 * SOLO_TICK_US)
#define LONGEST_PACE_US (12 * SOLO_TICK_US)

static uint8_t parts_made;
static uint64_t sync_us; /* as the worker knows it when the oracle answers */

static void start(void) {
    solo_init();
    solo_start();
    solo_write(solo_put("b", "the oracle is near"));
}

TestSuite(range_pace, .init = start, .fini = solo_done);

/* Of a group whose members each insert a key of the left range. */
static struct range_request prewrite(uint32_t members) {
    struct txn_op ops[OPS_MAX];
    struct buf shares = {0};
    parts_made++;
    for (uint32_t i = 0; i < members; i++) {
        const struct slice key = slice_from_text(solo_key('a', parts_made * OPS_MAX + i));
        ops[i] = (struct txn_op){.kind = TXN_OP_INSERT, .key = key, .value = SLICE_LITERAL("1")};
        txn_share_encode(&shares, &(struct txn_share){.member = i, .positions = 1}, 1);
    }
    struct txn_part part = {.phase = TXN_PREWRITE,
                            .id = {{parts_made}},
                            .anchor = SLICE_LITERAL("z"),
                            .key = ops[0].key,
                            .from = ops[0].key,
                            .members = members,
                            .shares = solo_keep(&shares)};
    return solo_command((struct txn_command){.op_count = members, .ops = ops, .part = &part});
}

/* The last of them began `oracle_us` ago. */
static void make_rounds(uint32_t rounds, uint32_t members, uint64_t oracle_us) {
    for (uint32_t round = 0; round < rounds; round++) {
        const struct range_reply *replies[PARTS];
        solo_run_us(LONGEST_PACE_US);
        solo.oracle_held = true;
        for (uint32_t i = 0; i < PARTS; i++)
            replies[i] = solo_send(prewrite(members));
        solo_settle();
        solo_run_us(oracle_us);
        solo.worker->sync_us = sync_us;
        solo_resume();
        for (uint32_t i = 0; i < PARTS; i++)
            SOLO_EXPECT(replies[i], RANGE_REPLY_OK);
    }
}

static uint64_t applied_index(void) {
    return solo_replica(SOLO_LEFT)->applied.applied.index;
}

Test(range_pace, parts_that_come_apart_share_the_next_round) {
    make_rounds(8, 1, SLOW_US);
    const uint64_t before = applied_index(), due_us = solo.now_us - SLOW_US + LONGEST_PACE_US;
    const struct range_reply *first = solo_ask(prewrite(1));
    solo_run_us(due_us - solo.now_us - SOLO_TICK_US);
    const struct range_reply *second = solo_ask(prewrite(1));
    SOLO_EXPECT(first, SOLO_WAITS);
    cr_assert_eq(range_delay_next_us(solo.worker), due_us);
    solo_run_us(SOLO_TICK_US);
    SOLO_EXPECT(first, RANGE_REPLY_OK);
    SOLO_EXPECT(second, RANGE_REPLY_OK);
    cr_assert_eq(applied_index(), before + 1);
}

Test(range_pace, a_plain_write_never_waits_and_takes_the_parts_along) {
    make_rounds(8, 1, SLOW_US);
    const struct range_reply *part = solo_ask(prewrite(1));
    SOLO_EXPECT(part, SOLO_WAITS);
    SOLO_EXPECT(solo_ask(solo_put("h", "another range")), RANGE_REPLY_OK);
    SOLO_EXPECT(part, RANGE_REPLY_OK);
}

Test(range_pace, nothing_is_paced_in_a_range_where_a_request_waits_for_a_lock) {
    make_rounds(8, 1, SLOW_US);
    const struct range_reply *part = solo_ask(prewrite(1));
    SOLO_EXPECT(part, SOLO_WAITS);
    SOLO_EXPECT(solo_ask(solo_get(solo_key('a', OPS_MAX), RANGE_READ_LINEARIZABLE)), SOLO_WAITS);
    SOLO_EXPECT(part, RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(prewrite(1)), RANGE_REPLY_OK);
}

Test(range_pace, a_recovery_and_a_step_with_little_time_are_not_paced) {
    make_rounds(8, 1, SLOW_US);
    struct txn_part check = {.phase = TXN_CHECK,
                             .id = {{UINT8_MAX}},
                             .anchor = SLICE_LITERAL("z"),
                             .key = SLICE_LITERAL("c"),
                             .from = SLICE_LITERAL("c")};
    SOLO_EXPECT(solo_ask(solo_command((struct txn_command){.part = &check})), RANGE_REPLY_OK);
    struct range_request urgent = prewrite(1);
    urgent.timeout_us = 2 * LONGEST_PACE_US;
    SOLO_EXPECT(solo_ask(urgent), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(prewrite(1)), SOLO_WAITS);
}

Test(range_pace, a_delay_that_the_disk_explains_begins_no_pacing) {
    sync_us = SLOW_US;
    make_rounds(8, 1, SLOW_US);
    SOLO_EXPECT(solo_ask(prewrite(1)), RANGE_REPLY_OK);
}

Test(range_pace, an_idle_second_ends_it) {
    make_rounds(8, 1, SLOW_US);
    solo_run_us(SOLO_SECOND_US);
    SOLO_EXPECT(solo_ask(prewrite(1)), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(prewrite(1)), RANGE_REPLY_OK);
}

Test(range_pace, full_parts_are_not_paced) {
    make_rounds(8, OPS_MAX, SLOW_US);
    SOLO_EXPECT(solo_ask(prewrite(1)), RANGE_REPLY_OK);
}

Test(range_pace, one_stall_begins_no_pacing_and_quick_answers_end_it) {
    make_rounds(1, 1, 10 * SOLO_TICK_US);
    make_rounds(1, 1, 0);
    SOLO_EXPECT(solo_ask(prewrite(1)), RANGE_REPLY_OK);
    make_rounds(8, 1, SLOW_US);
    make_rounds(12, 1, 0);
    SOLO_EXPECT(solo_ask(prewrite(1)), RANGE_REPLY_OK);
}
