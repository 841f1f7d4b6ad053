/* Locks that transactions share, in one range: of guards, of intervals, and escrows. */
#include <stdlib.h>

#include "base/prng.h"
#include "tests/txn/harness.h"
#include "txn/number.h"

static struct range_under_test range;

static void set_up(void) {
    range_init(&range);
}

static void tear_down(void) {
    range_done(&range);
}

TestSuite(txn_shared, .init = set_up, .fini = tear_down);

/* As a part of transaction `id`, with its record at "k"; 0: as a command of one range. */
static struct txn_outcome run(uint32_t id, struct build build) {
    struct txn_part part = {.phase = TXN_PREWRITE, .anchor = text("a"), .key = text("k")};
    memcpy(part.id.bytes, &id, sizeof(id));
    build.command.part = id > 0 ? &part : NULL;
    return range_run(&range, &build);
}

static void release(uint32_t id, uint64_t commit_ts) {
    struct txn_part part = {.phase = TXN_RELEASE,
                            .anchor = text("a"),
                            .key = text("k"),
                            .commit_ts = commit_ts,
                            .from = range.span.start.len > 0 ? range.span.start : text("b")};
    struct build build;
    memcpy(part.id.bytes, &id, sizeof(id));
    build_begin(&build, "");
    build.command.part = &part;
    cr_assert_eq(range_run(&range, &build).result, TXN_DONE);
}

static void restart(void) {
    if (range.in_round) range_end_round(&range);
    cr_assert_eq(txn_locks_load(range.locks, range.engine, SLICE_EMPTY, SLICE_EMPTY), STATUS_OK);
}

static enum txn_result put(const char *key) {
    struct build build;
    build_begin(&build, "");
    build_put(&build, key, "1");
    return run(0, build).result;
}

static enum txn_result guard(uint32_t id, const char *start, const char *end) {
    struct build build;
    build_begin(&build, "");
    build_unchanged(&build, start, end, UINT64_MAX);
    return run(id, build).result;
}

static void build_escrow(struct build *build, int64_t delta, int64_t limit) {
    build_add(build, "k", delta, -limit, limit);
    build->ops[build->command.op_count - 1].escrow = true;
}

static struct txn_outcome escrow(uint32_t id, int64_t delta, int64_t limit) {
    struct build build;
    build_begin(&build, "");
    build_escrow(&build, delta, limit);
    return run(id, build);
}

Test(txn_shared, intervals_keep_phantoms_out) {
    cr_assert_eq(guard(1, "c", "p"), TXN_DONE);
    cr_assert_eq(guard(2, "d", "f"), TXN_DONE);
    cr_assert_eq(guard(3, "e", ""), TXN_DONE);
    cr_assert_eq(guard(4, "e", ""), TXN_DONE);
    restart();
    cr_assert(put("c") == TXN_LOCKED && put("o") == TXN_LOCKED);
    cr_assert(put("b") == TXN_DONE && put("p") == TXN_DONE);
    cr_assert_eq(escrow(5, 1, 9).result, TXN_LOCKED);
    release(1, range.next_ts++);
    cr_assert(put("c") == TXN_DONE && put("d") == TXN_LOCKED && put("o") == TXN_DONE);
    release(2, 0);
    release(3, 0);
    cr_assert(put("d") == TXN_DONE && put("e") == TXN_LOCKED);
}

Test(txn_shared, split_leaves_each_half_its_intervals) {
    struct build build;
    build_begin(&build, "");
    build_unchanged(&build, "d", "t", 0);
    build_unchanged(&build, "c", "p", 0);
    build_unchanged(&build, "e", "f", 0);
    build_unchanged(&build, "v", "x", 0);
    cr_assert_eq(run(1, build).result, TXN_DONE);
    txn_apply_split(range.apply, &(struct txn_span){0}, text("m"));
    restart();
    range.span = (struct txn_span){.end = text("m")};
    cr_assert_eq(put("l"), TXN_LOCKED);
    release(1, 0);
    cr_assert_eq(put("l"), TXN_DONE);
    range.span = (struct txn_span){.start = text("m")};
    cr_assert(put("m") == TXN_LOCKED && put("s") == TXN_LOCKED && put("w") == TXN_LOCKED);
    cr_assert_eq(put("t"), TXN_DONE);
    release(1, 0);
    restart();
    cr_assert_eq(txn_locks_count(range.locks), 0);
}

/* Accepted or refused whatever becomes of the others; in between it waits, and leaves no mark. */
Test(txn_shared, escrow_waits_only_in_between) {
    struct build build;
    cr_assert(escrow(1, 4, 10).result == TXN_DONE && escrow(2, 4, 10).result == TXN_DONE);
    cr_assert_eq(escrow(0, 1, 10).result, TXN_DONE);
    cr_assert_eq(escrow(3, 2, 10).result, TXN_LOCKED);
    struct txn_outcome refused = escrow(4, 10, 10);
    cr_assert(refused.result == TXN_REFUSED_BOUND && refused.number == 1);
    cr_assert_eq(escrow(0, INT64_MAX, INT64_MAX).result, TXN_REFUSED_OVERFLOW);
    build_begin(&build, "request");
    build_escrow(&build, 2, 100);
    cr_assert_eq(run(0, build).result, TXN_LOCKED, "the bounds of the others count, too");
    cr_assert(put("k") == TXN_LOCKED && guard(0, "k", "") == TXN_LOCKED);
    cr_assert_eq(guard(5, "c", "p"), TXN_LOCKED);
    release(1, 0);
    cr_assert_eq(escrow(3, 2, 10).result, TXN_DONE);
    cr_assert_eq(run(0, build).result, TXN_DONE);
}

Test(txn_shared, attempts_of_one_request_exclude_each_other) {
    struct build build;
    build_begin(&build, "request");
    build_escrow(&build, 1, 9);
    cr_assert_eq(run(1, build).result, TXN_DONE);
    restart();
    cr_assert_eq(run(2, build).result, TXN_LOCKED);
    cr_assert_eq(run(0, build).result, TXN_LOCKED, "its ranges were merged meanwhile");
    build.command.request_id = text("another");
    cr_assert_eq(run(3, build).result, TXN_DONE);
}

Test(txn_shared, key_that_is_also_looked_at_is_not_shared) {
    struct build build;
    build_begin(&build, "");
    build_put(&build, "k", "5");
    build_escrow(&build, 1, 9);
    cr_assert_eq(run(1, build).result, TXN_DONE);
    cr_assert_eq(escrow(2, 1, 9).result, TXN_LOCKED);
    release(1, range.next_ts++);
    build_begin(&build, "");
    build_equals(&build, "k", "6");
    build_escrow(&build, 1, 9);
    cr_assert_eq(run(3, build).result, TXN_DONE);
    cr_assert_eq(escrow(2, 1, 9).result, TXN_LOCKED);
    release(3, range.next_ts++);
    restart();
    cr_assert_str_eq(range_value(&range, "k"), "7");
}

static void fill_with_adds(uint32_t most) {
    for (uint32_t i = 0; i < most; i++)
        cr_assert_eq(escrow(i == 0, 1, INT64_MAX).result, TXN_DONE);
    cr_assert_eq(escrow(0, 1, INT64_MAX).result, TXN_LOCKED);
    release(1, 0);
    restart();
    cr_assert_eq(txn_locks_count(range.locks), 0);
    cr_assert_eq(atol(range_value(&range, "k")), most - 1);
}

Test(txn_shared, adds_that_are_held_back_are_bounded) {
    fill_with_adds(TXN_ESCROWS_MAX);
}

Test(txn_shared, entries_before_cluster_version_8_hold_back_fewer_adds) {
    range.span.rules.small_members = true;
    fill_with_adds(TXN_SMALL_ESCROW_WEIGHT_MAX);
}

Test(txn_shared, prewrite_behind_its_roll_back_locks_nothing) {
    release(1, 0);
    cr_assert_eq(escrow(1, 1, 9).result, TXN_ENDED);
}

/* A split was applied between its admission and its turn. */
Test(txn_shared, prewrite_locks_nothing_beyond_its_range) {
    range.span = (struct txn_span){.end = text("m")};
    cr_assert_eq(guard(1, "c", "p"), TXN_REFUSED_WRONG_RANGE);
    cr_assert_eq(txn_locks_count(range.locks), 0);
}

/* ---- in any order ---- */

#define STEPS 6000u
#define SLOTS 6u

struct add {
    uint32_t id; /* 0: not open */
    int64_t delta, limit;
    uint64_t commit_ts;
};

static int compare_adds(const void *a, const void *b) {
    const struct add *left = a, *right = b;
    return (left->commit_ts > right->commit_ts) - (left->commit_ts < right->commit_ts);
}

static void check_versions(struct add *done, uint32_t count) {
    struct mvcc_reader reader = {.engine = range.engine};
    struct buf value = {0};
    int64_t sum = 0, stored;
    qsort(done, count, sizeof(*done), compare_adds);
    for (const struct add *add = done; add < done + count; add++) {
        struct mvcc_version version;
        sum += add->delta;
        cr_assert_leq(llabs(sum), add->limit);
        cr_assert_eq(mvcc_get(&reader, text("k"), add->commit_ts, &value, &version), STATUS_OK);
        cr_assert(txn_number_parse(version.value, &stored));
        cr_assert(version.commit_ts == add->commit_ts && stored == sum);
    }
    buf_done(&value);
}

/* Every add has its version, with the sum of all up to it, within its own bounds. */
Test(txn_shared, escrows_commit_in_any_order) {
    static struct add done[STEPS];
    struct add slots[SLOTS] = {0};
    struct prng prng;
    uint32_t count = 0;
    prng_init(&prng, 1);
    for (uint32_t step = 1; step < STEPS; step++) {
        struct add *add = &slots[prng_below(&prng, SLOTS)];
        uint64_t choice = prng_below(&prng, 6);
        if (step % 37 == 0) restart();
        if (add->id == 0) {
            add->delta = (int64_t)prng_below(&prng, 11) - 5;
            add->limit = (int64_t)prng_between(&prng, 5, 15);
            struct txn_outcome outcome = escrow(choice < 2 ? 0 : step, add->delta, add->limit);
            cr_assert_eq(outcome.number_count, 0);
            add->commit_ts = outcome.commit_ts;
            if (outcome.result == TXN_DONE && choice < 2) done[count++] = *add;
            if (outcome.result == TXN_DONE && choice >= 2) add->id = step;
        } else if (choice < 2) {
            add->commit_ts = range.next_ts++; /* another of its parts is stamped */
        } else {
            release(add->id, choice == 2 ? 0 : add->commit_ts);
            if (choice > 2) done[count++] = *add;
            add->id = 0;
        }
    }
    for (uint32_t i = 0; i < SLOTS; i++)
        release(slots[i].id, 0);
    restart();
    cr_assert(txn_locks_count(range.locks) == 0 && count > STEPS / 10);
    check_versions(done, count);
}

/* The later add is held back, and becomes a version in the same round. */
Test(txn_shared, lock_that_ends_in_its_round_is_never_stored) {
    uint64_t first_ts = escrow(1, 1, 9).commit_ts, second_ts = escrow(2, 1, 9).commit_ts;
    restart();
    cr_assert_eq(txn_locks_count(range.locks), 2);
    release(2, second_ts);
    release(1, first_ts);
    size_t others = storage_batch_count(range.batch);
    txn_apply_flush(range.apply);
    cr_assert_eq(storage_batch_count(range.batch) - others, 2);
    restart();
    cr_assert_eq(txn_locks_count(range.locks), 0);
    cr_assert_str_eq(range_value(&range, "k"), "2");
}

/* The split deletes the row of the interval and puts it again. */
Test(txn_shared, stored_lock_that_changes_and_ends_in_one_round_is_deleted) {
    cr_assert_eq(guard(1, "c", "p"), TXN_DONE);
    restart();
    cr_assert_eq(put("d"), TXN_LOCKED);
    txn_apply_split(range.apply, &(struct txn_span){0}, text("m"));
    release(1, 0);
    restart();
    cr_assert_eq(txn_locks_count(range.locks), 0);
}
