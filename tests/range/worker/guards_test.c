/* A command whose interval guard covers more keys than a round may read. */
#include "range/disk/disk.h"
#include "range/read/read.h"
#include "tests/range/harness/solo.h"

#define STEPS_MAX 100U
#define ROWS 1000U

SOLO_SUITE(range_guards);

/* Returns a version at which all rows are there. The range has been written since. */
static uint64_t fill(void) {
    uint64_t filled_ts = 0;
    solo.config.command_steps_max = STEPS_MAX;
    solo_start();
    for (uint32_t i = 0; i < ROWS; i++)
        filled_ts = solo_write(solo_put(solo_key('a', i), "row"));
    solo_write(solo_put("c", "later"));
    solo.disk_held = true;
    return filled_ts;
}

/* As after a restart, it remembers no writes. */
static uint64_t fill_and_forget(void) {
    const uint64_t filled_ts = fill();
    range_effects_forget(solo_replica(SOLO_LEFT));
    return filled_ts;
}

static struct range_request guarded(uint64_t version, const struct txn_part *part) {
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED,
                              .key = SLICE_LITERAL("a"),
                              .end = SLICE_LITERAL("b"),
                              .version = version};
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("c"), .value = SLICE_LITERAL("1")};
    return solo_command((struct txn_command){.request_id = slice_from_text(part ? "" : "sum"),
                                             .guard_count = 1,
                                             .guards = &guard,
                                             .op_count = 1,
                                             .ops = &op,
                                             .part = part});
}

/* False: the pool had nothing to read. */
static bool read_one_part(void) {
    struct range_disk_part part;
    if (!range_disk_take_part(solo.store->disk, &part)) return false;
    range_disk_run_part(solo.store->disk, part);
    solo_settle();
    return true;
}

static void expect_result(const struct range_reply *reply, enum txn_result result) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(reply->outcome.result, result);
}

Test(range_guards, a_long_walk_goes_in_shares_and_holds_up_no_other_range) {
    const struct range_reply *reply = solo_ask(guarded(fill_and_forget(), NULL));
    uint32_t parts = 0;
    for (; reply->code == SOLO_WAITS; parts++) {
        solo_write(solo_put("h", "beside"));
        cr_assert(read_one_part());
    }
    expect_result(reply, TXN_DONE);
    cr_assert_geq(parts, ROWS / STEPS_MAX);
    cr_assert_eq(solo_status(SOLO_LEFT).writes_total, ROWS + 2, "it counts once");
}

static void expect_one_walk(const struct txn_part *part) {
    const struct range_request request = guarded(fill_and_forget(), part);
    const struct range_reply *first = solo_ask(request), *copy = solo_ask(request);
    while (first->code == SOLO_WAITS)
        cr_assert(read_one_part());
    expect_result(first, TXN_DONE);
    expect_result(copy, TXN_DONE);
    cr_assert_not(read_one_part());
}

/* A router repeats what takes long, and that must not make it take longer. */
Test(range_guards, a_copy_of_a_command_does_not_walk) {
    expect_one_walk(NULL);
}

Test(range_guards, a_copy_of_a_prewrite_does_not_walk) {
    expect_one_walk(&(struct txn_part){
        .phase = TXN_PREWRITE, .age = 1, .anchor = SLICE_LITERAL("z"), .key = SLICE_LITERAL("c")});
}

Test(range_guards, a_range_that_remembers_its_writes_does_not_walk) {
    expect_result(solo_ask(guarded(fill(), NULL)), TXN_DONE);
}

static void expect_first_written_key(bool forgets) {
    const uint64_t filled_ts = fill();
    solo_write(solo_put(solo_key('a', ROWS - 2), NULL));
    solo_write(solo_put(solo_key('a', ROWS - 1), "new"));
    if (forgets) range_effects_forget(solo_replica(SOLO_LEFT));
    solo.disk_held = !forgets;
    const struct range_reply *reply = solo_ask(guarded(filled_ts, NULL));
    expect_result(reply, TXN_REFUSED_GUARD);
    cr_assert(slice_equal(reply->outcome.detail, slice_from_text(solo_key('a', ROWS - 2))));
}

Test(range_guards, a_conflict_names_the_first_written_key) {
    expect_first_written_key(true);
}

Test(range_guards, a_conflict_that_the_range_remembers_needs_no_long_walk) {
    expect_first_written_key(false);
}

Test(range_guards, a_restart_within_the_walk_begins_it_anew) {
    const struct range_request request = guarded(fill_and_forget(), NULL);
    SOLO_EXPECT(solo_ask(request), SOLO_WAITS);
    cr_assert(read_one_part() && read_one_part());
    cr_assert_eq(solo_open(), STATUS_OK);
    solo.disk_held = false;
    solo_depose(SOLO_LEFT);
    solo_elect(SOLO_LEFT);
    cr_assert_str_eq(solo_value("c"), "1");
}

Test(range_guards, an_entry_before_cluster_version_10_is_refused_for_work) {
    const uint64_t filled_ts = fill();
    solo.disk_held = false;
    solo_propose_old(SOLO_LEFT, guarded(filled_ts, NULL).command);
    expect_result(solo_ask(guarded(filled_ts, NULL)), TXN_REFUSED_WORK);
}
