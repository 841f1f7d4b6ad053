/* What a fence stops, and what it does not. */
#include "txn/locks/fence.h"

#include "tests/txn/harness.h"

static struct range_under_test range;

static void set_up(void) {
    range_init(&range);
}

static void tear_down(void) {
    range_done(&range);
}

TestSuite(txn_fence, .init = set_up, .fini = tear_down);

static struct txn_part part_of(uint8_t id, enum txn_priority priority) {
    return (struct txn_part){.phase = TXN_PREWRITE,
                             .id.bytes[15] = id,
                             .age = txn_age(priority, 1),
                             .anchor = text("a"),
                             .key = text("c")};
}

static enum txn_result lock_interval(uint8_t id, bool fences, const char *start) {
    struct txn_part part = part_of(id, TXN_PRIORITY_NORMAL);
    struct build build;
    if (fences) txn_id_make_fence(&part.id);
    build_begin(&build, "");
    build_unchanged(&build, start, "p", 0);
    build.command.part = &part;
    return range_run(&range, &build).result;
}

static enum txn_result put(const char *key, bool has_pass, const struct txn_part *part) {
    struct build build;
    build_begin(&build, "");
    if (has_pass) build_unchanged(&build, key, "", txn_fence_pass(text(key)).version);
    build_put(&build, key, "1");
    build.command.part = part;
    return range_run(&range, &build).result;
}

Test(txn_fence, stands_over_new_versions_and_locks) {
    const struct txn_part part = part_of(1, TXN_PRIORITY_NORMAL);
    cr_assert_eq(put("d", false, NULL), TXN_DONE);
    cr_assert_eq(put("e", false, &part), TXN_DONE);
    cr_assert_eq(lock_interval(2, false, "c"), TXN_LOCKED);
    cr_assert_eq(lock_interval(3, true, "c"), TXN_DONE);
    cr_assert_eq(put("d", false, NULL), TXN_LOCKED);
    cr_assert_eq(put("e", true, NULL), TXN_LOCKED);
    cr_assert_eq(put("p", false, NULL), TXN_DONE);
}

Test(txn_fence, lets_a_pass_and_a_high_priority_through) {
    const struct txn_part normal = part_of(1, TXN_PRIORITY_NORMAL);
    const struct txn_part high = part_of(2, TXN_PRIORITY_HIGH);
    cr_assert_eq(lock_interval(3, true, "c"), TXN_DONE);
    cr_assert_eq(lock_interval(4, true, "d"), TXN_DONE);
    cr_assert_eq(put("d", true, NULL), TXN_DONE);
    cr_assert_eq(put("d", false, &normal), TXN_LOCKED);
    cr_assert_eq(put("d", false, &high), TXN_DONE);
}

Test(txn_fence, hides_no_interval_of_a_guard) {
    cr_assert_eq(lock_interval(1, false, "d"), TXN_DONE);
    cr_assert_eq(lock_interval(2, true, "c"), TXN_DONE);
    cr_assert_eq(lock_interval(3, true, "e"), TXN_DONE);
    cr_assert_eq(put("f", true, NULL), TXN_LOCKED);
    cr_assert_eq(put("c", true, NULL), TXN_DONE);
}
