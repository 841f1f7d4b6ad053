/* Deleted keys in an interval guard: they cost no work, and what a worker remembers of them changes
 * no outcome. */
#include "txn/intervals/dead_spans.h"

#include <stdio.h>

#include "base/prng.h"
#include "tests/txn/harness.h"
#include "txn/wants.h"

#define KEYS 400U
#define SECOND_TS (UINT64_C(1000) << MVCC_TS_COUNTER_BITS)

static char names[KEYS + 1][8];
static uint64_t newest_ts[KEYS];
static struct range_under_test range;

static void write_key(uint32_t key, bool deletes) {
    struct build build;
    build_begin(&build, "");
    if (deletes)
        build_delete(&build, names[key]);
    else
        build_put(&build, names[key], "job");
    newest_ts[key] = range_run(&range, &build).commit_ts;
}

static void write_and_delete(uint32_t key) {
    write_key(key, false);
    write_key(key, true);
}

static void set_up(void) {
    range_init(&range);
    for (uint32_t key = 0; key <= KEYS; key++)
        cr_assert_gt(snprintf(names[key], sizeof(names[key]), "%04u", key), 0);
    for (uint32_t key = 0; key < KEYS; key++)
        write_and_delete(key);
    range.next_ts += 2 * SECOND_TS;
}

static void tear_down(void) {
    range_end_round(&range);
    range_done(&range);
}

TestSuite(dead_spans, .init = set_up, .fini = tear_down);

static enum txn_result guard_all(uint32_t times, bool finalized) {
    struct build build;
    build_begin(&build, "");
    build.command.marks_plain = finalized;
    for (uint32_t i = 0; i < times; i++)
        build_unchanged(&build, names[0], names[KEYS], range.next_ts - 1);
    return range_run(&range, &build).result;
}

Test(dead_spans, deleted_keys_are_free_in_the_first_intervals_from_cluster_version_5) {
    range.span.rules.charges_guards = true;
    txn_apply_set_steps_max(range.apply, KEYS);
    cr_assert_eq(guard_all(TXN_FREE_INTERVALS, true), TXN_DONE);
    cr_assert_eq(guard_all(TXN_FREE_INTERVALS + 1, true), TXN_REFUSED_WORK);
    cr_assert_eq(guard_all(1, false), TXN_REFUSED_WORK);
}

Test(dead_spans, are_walked_once) {
    range_end_round(&range);
    cr_assert_eq(guard_all(1, true), TXN_DONE);
    cr_assert_geq(txn_apply_round_steps(range.apply), KEYS);
    range_end_round(&range);
    cr_assert_eq(guard_all(1, true), TXN_DONE);
    cr_assert_lt(txn_apply_round_steps(range.apply), KEYS / 10);
}

Test(dead_spans, hide_no_write_from_a_guard) {
    struct prng prng;
    uint32_t held = 0, failed = 0;
    prng_init(&prng, 1);
    for (uint32_t step = 0; step < 3000; step++) {
        uint32_t first = prng_below(&prng, 2) ? 0 : (uint32_t)prng_below(&prng, KEYS);
        uint32_t end = (uint32_t)prng_between(&prng, first + 1, KEYS);
        uint64_t version = range.next_ts - 1 - prng_below(&prng, 2 * SECOND_TS);
        bool holds = true;
        struct build build;
        for (uint32_t key = first; key < end; key++)
            holds = holds && newest_ts[key] <= version;
        build_begin(&build, "");
        build.command.marks_plain = true;
        build_unchanged(&build, names[first], names[end], version);
        cr_assert_eq(range_run(&range, &build).result, holds ? TXN_DONE : TXN_REFUSED_GUARD,
                     "step %u", step);
        held += holds;
        failed += !holds;
        if (prng_below(&prng, 8) == 0) write_and_delete((uint32_t)prng_below(&prng, KEYS));
        if (prng_below(&prng, 4) == 0) range_end_round(&range);
        range.next_ts += prng_below(&prng, SECOND_TS / 2);
    }
    cr_assert(held > 100 && failed > 100);
}

Test(dead_spans, are_walked_once_behind_a_key_with_a_value) {
    write_key(0, false);
    range_end_round(&range);
    cr_assert_eq(guard_all(1, true), TXN_DONE);
    cr_assert_geq(txn_apply_round_steps(range.apply), KEYS);
    range_end_round(&range);
    cr_assert_eq(guard_all(1, true), TXN_DONE);
    cr_assert_lt(txn_apply_round_steps(range.apply), KEYS / 10);
}

static bool note_end(void *ctx, const struct txn_want *want) {
    char *end = ctx;
    if (want->kind == TXN_WANT_INTERVAL) memcpy(end, want->end.data, want->end.len);
    return true;
}

Test(dead_spans, are_not_fetched_for_a_guard_that_ends_in_them) {
    struct build build;
    char end[sizeof(names[0])] = "";
    write_key(0, false);
    cr_assert_eq(guard_all(1, true), TXN_DONE);
    build_begin(&build, "");
    build_unchanged(&build, names[0], names[KEYS], range.next_ts - 1);
    txn_each_want(range.apply, &range.span, &build.command, &range.arena, note_end, end);
    cr_assert_str_eq(end, names[1]);
}

static void add_span(struct txn_dead_spans *dead, const char *start, const char *end, uint64_t ts) {
    const struct mvcc_dead_span span = {.start = text(start), .end = text(end), .newest_ts = ts};
    txn_dead_spans_add(dead, &span, 0);
}

Test(dead_spans, are_bounded_and_keep_the_one_in_use) {
    struct txn_dead_spans dead = {0};
    add_span(&dead, "a", "b", 5);
    for (uint32_t queue = 0; queue < 100000; queue++) {
        char start[24], end[24];
        cr_assert_gt(snprintf(start, sizeof(start), "queue/%u/", queue), 0);
        cr_assert_gt(snprintf(end, sizeof(end), "queue/%u/9", queue), 0);
        add_span(&dead, start, end, 5);
        if (queue % 1000 == 0) cr_assert_eq(txn_dead_spans_skip(&dead, text("a"), 5).data[0], 'b');
    }
    cr_assert_leq(dead.bytes, TXN_DEAD_SPANS_BYTES_MAX);
    cr_assert_gt(dead.count, 20000);
    cr_assert(slice_equal(txn_dead_spans_skip(&dead, text("a"), 4), text("a")));
    txn_dead_spans_clear(&dead);
}

Test(dead_spans, of_a_busy_queue_stay_few_and_serve_a_slightly_older_reader) {
    struct txn_dead_spans dead = {0};
    const uint64_t job_ts = SECOND_TS / 100;
    for (uint32_t job = 0; job < KEYS; job++)
        add_span(&dead, names[job], names[job + 1], (job + 1) * job_ts);
    cr_assert_leq(dead.count, 6);
    const struct slice head = text(names[0]), tail = text(names[KEYS]);
    cr_assert(slice_equal(txn_dead_spans_skip(&dead, head, KEYS * job_ts), tail));
    cr_assert(slice_equal(txn_dead_spans_skip_back(&dead, tail, KEYS * job_ts), head));
    const struct slice older = txn_dead_spans_skip(&dead, head, (KEYS - 50) * job_ts);
    cr_assert_geq(slice_compare(older, text(names[KEYS - 80])), 0);
    cr_assert_leq(slice_compare(older, text(names[KEYS - 50])), 0);
    txn_dead_spans_clear(&dead);
}
