/* Random commands with clears, against a range that gets a deletion of each key instead. */
#include <inttypes.h>

#include "base/prng.h"
#include "storage/clears/clears.h"
#include "tests/txn/harness.h"
#include "txn/reserved.h"
#include "txn/sweep.h"

#define KEYS 7U
#define COMMANDS 60U

/* The last is only a bound. */
static const char *const names[KEYS + 1] = {"a", "aa", "b", "c", "c\x01", "d", "e", "f"};

static struct range_under_test cleared;
static struct range_under_test deleted;
static struct prng prng;

static uint32_t below(uint32_t limit) {
    return (uint32_t)prng_below(&prng, limit);
}

static void add_op(struct build *with_clears, struct build *with_deletions, uint64_t first_ts) {
    const uint32_t key = below(KEYS);
    const uint32_t end = key + 1 + below(KEYS - key);
    const uint32_t kind = below(5);
    struct build *const both[] = {with_clears, with_deletions};
    for (uint32_t i = 0; i < 2; i++) {
        if (kind == 0) build_insert(both[i], names[key], "1");
        if (kind == 1) build_put(both[i], names[key], "2");
        if (kind == 2) build_add(both[i], names[key], 1, 0, 4);
        if (kind == 3) build_delete(both[i], names[key]);
    }
    if (kind < 4) return;
    struct txn_op clear = txn_clear_op(text(names[key]), text(names[end]));
    if (first_ts > 0) clear.as_of = first_ts + prng_below(&prng, cleared.next_ts - first_ts + 1);
    with_clears->ops[with_clears->command.op_count++] = clear;
    for (uint32_t i = key; i < end; i++)
        if (clear.as_of == 0 || range_version(&deleted, names[i]) <= clear.as_of)
            build_delete(with_deletions, names[i]);
}

static void run_command(uint64_t first_ts) {
    struct build with_clears;
    struct build with_deletions;
    build_begin(&with_clears, "");
    build_begin(&with_deletions, "");
    build_guard(&with_clears, TXN_GUARD_ABSENT, "never");
    build_guard(&with_deletions, TXN_GUARD_ABSENT, "never");
    const bool is_alone = below(2);
    add_op(&with_clears, &with_deletions, is_alone ? first_ts : 0);
    if (!is_alone) add_op(&with_clears, &with_deletions, 0);
    cr_assert_eq(range_run(&cleared, &with_clears).result,
                 range_run(&deleted, &with_deletions).result);
    range_end_round(&deleted);
    const bool is_outdated = txn_apply_is_outdated(cleared.apply);
    if (is_outdated || below(2)) range_end_round(&cleared);
    if (is_outdated) range_drop_caches(&cleared);
}

static bool print_row(void *ctx, struct slice key, uint64_t commit_ts, struct slice value) {
    buf_printf(ctx, "%.*s@%" PRIu64 "=%.*s ", (int)key.len, (const char *)key.data, commit_ts,
               (int)value.len, (const char *)value.data);
    return true;
}

static bool print_change(void *ctx, const struct mvcc_change *change) {
    buf_printf(ctx, "%d>%d:", change->before.kind == MVCC_PUT, change->version.kind);
    return print_row(ctx, change->key, change->version.commit_ts, change->version.value);
}

/* All that readers can learn of the moments from `first_ts` on. */
static struct buf print_history(const struct range_under_test *range, uint64_t first_ts) {
    const struct mvcc_reader reader = {.engine = range->engine};
    struct buf out = {0};
    struct buf value = {0};
    for (uint64_t ts = first_ts; ts < range->next_ts; ts++) {
        for (int reverse = 0; reverse <= 1; reverse++)
            cr_assert_eq(mvcc_scan(&reader, text(names[ts % KEYS]), SLICE_EMPTY, ts, reverse,
                                   print_row, &out, NULL),
                         STATUS_OK);
        for (uint32_t key = 0; key < KEYS; key++) {
            struct mvcc_version version;
            if (mvcc_get(&reader, text(names[key]), ts, &value, &version) == STATUS_OK &&
                version.kind == MVCC_PUT)
                print_row(&out, text(names[key]), version.commit_ts, version.value);
        }
    }
    struct mvcc_history history = {.after = first_ts, .until = MVCC_TS_MAX};
    struct mvcc_pace pace = {.steps_left = UINT32_MAX};
    cr_assert_eq(mvcc_each_change(&reader, &history, print_change, &out, &pace), STATUS_OK);
    buf_done(&pace.resume);
    buf_done(&value);
    return out;
}

static void compare(uint64_t first_ts, uint64_t seed) {
    struct buf seen = print_history(&cleared, first_ts);
    struct buf expected = print_history(&deleted, first_ts);
    cr_assert_str_eq(buf_text(&seen), buf_text(&expected), "seed %" PRIu64, seed);
    buf_done(&seen);
    buf_done(&expected);
}

static void sweep_in_small_steps(uint64_t safe_point) {
    cleared.span.safe_point = safe_point;
    for (uint32_t rounds = 0;
         storage_has_clears(cleared.engine, SLICE_EMPTY, SLICE_EMPTY, safe_point); rounds++) {
        struct txn_sweep sweep = {0};
        const struct txn_sweep_work work = {.batch = cleared.batch, .steps_max = 1 + below(8)};
        cr_assert_lt(rounds, 10 * COMMANDS * KEYS);
        cr_assert_eq(txn_sweep_clears(cleared.engine, &cleared.span, work, &sweep), STATUS_OK);
        cr_assert_eq(storage_write(cleared.engine, cleared.batch, STORAGE_BUFFERED), STATUS_OK);
        storage_batch_clear(cleared.batch);
        txn_sweep_done(&sweep);
    }
}

Test(txn_clear, reads_like_a_deletion_of_each_key_before_and_after_a_sweep) {
    for (uint64_t seed = 1; seed <= 100; seed++) {
        prng_init(&prng, seed);
        range_init(&cleared);
        range_init(&deleted);
        const uint64_t first_ts = cleared.next_ts;
        for (uint32_t i = 0; i < COMMANDS; i++) {
            cleared.span.last_commit_ts = cleared.next_ts - 1;
            run_command(first_ts);
        }
        range_end_round(&cleared);
        compare(first_ts, seed);
        const uint64_t safe_point = first_ts + below(COMMANDS);
        sweep_in_small_steps(safe_point);
        compare(safe_point, seed);
        range_done(&cleared);
        range_done(&deleted);
    }
}

static void note_deletion(void *ctx, struct slice key, uint64_t deleted_ts) {
    *(uint64_t *)ctx = deleted_ts;
}

/* Otherwise a watch that resumes from before the clear would miss the deletion in silence. */
Test(txn_clear, a_sweep_tells_of_a_cleared_key_that_was_written_again) {
    struct build put;
    struct build clear;
    range_init(&cleared);
    build_begin(&put, "");
    build_put(&put, "a", "1");
    build_begin(&clear, "");
    clear.ops[clear.command.op_count++] = txn_clear_op(text("a"), text("b"));
    cr_assert_eq(range_run(&cleared, &put).result, TXN_DONE);
    cleared.span.safe_point = range_run(&cleared, &clear).commit_ts;
    cr_assert_eq(range_run(&cleared, &put).result, TXN_DONE);
    range_end_round(&cleared);
    uint64_t deleted_ts = 0;
    struct txn_sweep sweep = {.on_found = note_deletion, .ctx = &deleted_ts};
    const struct txn_sweep_work work = {.batch = cleared.batch, .steps_max = COMMANDS};
    cr_assert_eq(txn_sweep_clears(cleared.engine, &cleared.span, work, &sweep), STATUS_OK);
    cr_assert_eq(deleted_ts, cleared.span.safe_point);
    txn_sweep_done(&sweep);
    range_done(&cleared);
}
