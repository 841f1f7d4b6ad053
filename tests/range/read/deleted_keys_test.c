/* A queue with more consumed jobs than a command has steps: guards and scans get past them, and do
 * not walk over them again. */
#include "range/read/read.h"
#include "tests/range/harness/solo.h"

#define PER_WRITE (TXN_COMMAND_STEPS_MAX / 4 + 1)

SOLO_SUITE(range_deleted_keys);

/* Returns the time of the last deletion. */
static uint64_t consume_jobs(void) {
    struct txn_op *ops = ARENA_NEW_ARRAY(&solo.arena, struct txn_op, PER_WRITE);
    uint64_t last_ts = 0;
    for (uint32_t write = 0; write < 8; write++) {
        for (uint32_t i = 0; i < PER_WRITE; i++)
            ops[i] =
                (struct txn_op){.kind = write % 2 ? TXN_OP_DELETE : TXN_OP_PUT,
                                .key = slice_from_text(solo_key('a', write / 2 * PER_WRITE + i))};
        last_ts = solo_write(solo_command((struct txn_command){.op_count = PER_WRITE, .ops = ops}));
    }
    solo_run_us(2 * SOLO_SECOND_US);
    return last_ts;
}

static const struct range_reply *ask_unchanged(uint64_t version) {
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED,
                              .key = SLICE_LITERAL("a"),
                              .end = SLICE_LITERAL("b"),
                              .version = version};
    return solo_ask(solo_command((struct txn_command){.guard_count = 1, .guards = &guard}));
}

static void expect_result(const struct range_reply *reply, enum txn_result result) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(reply->outcome.result, result);
}

static void expect_from_pool(const struct range_reply *reply, enum txn_result result) {
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo.disk_held = false;
    solo_settle();
    solo.disk_held = true;
    expect_result(reply, result);
}

static void expect_first(const struct range_reply *page, const char *value) {
    SOLO_EXPECT(page, RANGE_REPLY_OK);
    cr_assert_gt(page->row_count, 0);
    cr_assert(slice_equal(page->rows[0].value, slice_from_text(value)));
}

Test(range_deleted_keys, the_pool_judges_a_guard_over_them_once) {
    solo_start();
    uint64_t deleted_ts = consume_jobs(), job_ts = solo_write(solo_put("az", "job"));
    solo_write(solo_put("b", "later"));
    range_effects_forget(solo_replica(SOLO_LEFT));
    solo.disk_held = true;
    expect_from_pool(ask_unchanged(job_ts), TXN_DONE);
    expect_result(ask_unchanged(job_ts), TXN_DONE);
    expect_from_pool(ask_unchanged(deleted_ts - 1), TXN_REFUSED_GUARD);
}

Test(range_deleted_keys, a_scan_passes_them_once_and_finds_a_key_that_returns) {
    const struct range_reply *page = NULL;
    solo_start();
    consume_jobs();
    solo_write(solo_put("az", "job"));
    for (uint32_t tries = 0; tries < 20 && !(page && page->row_count > 0); tries++)
        page = solo_ask(solo_scan("a", "b"));
    expect_first(page, "job");
    solo_write(solo_put(solo_key('a', 10000), "again"));
    expect_first(solo_ask(solo_scan("a", "b")), "again");
}
