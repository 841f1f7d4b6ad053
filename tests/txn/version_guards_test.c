/* Guards on versions: they never refuse for work, their walk is bounded, and memory saves reads
 * without changing a verdict. */
#include <stdio.h>

#include "base/prng.h"
#include "tests/txn/harness.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"

#define KEYS 1000U
#define STEPS_MAX 100U

static char names[KEYS + 1][8];
static uint64_t newest_ts[KEYS];
static struct txn_guard guards[TXN_COMMAND_PARTS_MAX];
static struct range_under_test range;

static void write_key(uint32_t key, const char *value) {
    struct build build;
    build_begin(&build, "");
    if (value)
        build_put(&build, names[key], value);
    else
        build_delete(&build, names[key]);
    newest_ts[key] = range_run(&range, &build).commit_ts;
}

static void set_up(void) {
    range_init(&range);
    range_act_as_replica(&range);
    for (uint32_t key = 0; key <= KEYS; key++)
        cr_assert_gt(snprintf(names[key], sizeof(names[key]), "%04u", key), 0);
    for (uint32_t key = 0; key < KEYS; key++)
        write_key(key, "row");
    range_end_round(&range);
}

static void tear_down(void) {
    range_done(&range);
}

TestSuite(txn_version_guards, .init = set_up, .fini = tear_down);

static struct txn_guard interval(uint32_t first, uint32_t end, uint64_t version) {
    return (struct txn_guard){.kind = TXN_GUARD_UNCHANGED,
                              .key = text(names[first]),
                              .end = text(names[end]),
                              .version = version};
}

static struct txn_guard point(enum txn_guard_kind kind, uint32_t key, uint64_t version) {
    return (struct txn_guard){.kind = kind, .key = text(names[key]), .version = version};
}

static struct txn_outcome run(uint32_t count) {
    return range_run_command(&range, (struct txn_command){.guard_count = count, .guards = guards});
}

Test(txn_version_guards, an_interval_of_more_keys_than_steps_is_walked_in_shares) {
    txn_apply_set_steps_max(range.apply, STEPS_MAX);
    guards[0] = interval(0, KEYS, range.next_ts);
    cr_assert_eq(run(1).result, TXN_DONE);
    cr_assert_geq(range.walk_shares, KEYS / STEPS_MAX);
    cr_assert_leq(txn_apply_round_steps(range.apply), STEPS_MAX);
}

static void write_protected(uint32_t key, enum txn_op_kind kind) {
    struct buf name = {0};
    buf_append(&name, SLICE_LITERAL(TXN_PROTECTED_PREFIX));
    buf_append(&name, text(names[key]));
    struct txn_op op = {.kind = kind, .key = slice_from_buf(&name)};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    cr_assert_eq(range_run_command(&range, command).result, TXN_DONE);
    buf_done(&name);
}

Test(txn_version_guards, a_clear_searches_deleted_protected_keys_in_shares) {
    for (uint32_t key = 0; key < KEYS; key++) {
        write_protected(key, TXN_OP_PUT);
        write_protected(key, TXN_OP_DELETE);
    }
    write_protected(KEYS, TXN_OP_PUT);
    range_end_round(&range);
    txn_apply_set_steps_max(range.apply, STEPS_MAX);
    struct txn_op ops[] = {
        txn_clear_op(text(names[0]), text(names[1])),
        txn_clear_op(SLICE_LITERAL(TXN_PROTECTED_PREFIX), SLICE_LITERAL(TXN_PROTECTED_END))};
    struct txn_command command = {.guards = guards, .op_count = 2, .ops = ops};
    guards[0] = interval(0, 1, range.next_ts);
    guards[1] = guards[0]; /* its walk passes the key that refuses the clear */
    guards[1].key = ops[1].key;
    guards[1].end = ops[1].value;
    for (; command.guard_count <= 2; command.guard_count++) {
        const struct txn_outcome outcome = range_run_command(&range, command);
        cr_assert(outcome.result == TXN_REFUSED_PROTECTED && outcome.index == 1);
        cr_assert(slice_equal(outcome.detail, SLICE_LITERAL(TXN_PROTECTED_PREFIX "1000")));
        cr_assert_geq(range.walk_shares, KEYS / STEPS_MAX - 1);
    }
    write_protected(KEYS, TXN_OP_DELETE);
    command.guard_count = 1;
    cr_assert_eq(range_run_command(&range, command).result, TXN_DONE);
}

Test(txn_version_guards, overlapping_intervals_are_walked_once) {
    for (uint32_t i = 0; i < TXN_COMMAND_PARTS_MAX; i++)
        guards[i] = interval(i % 10, KEYS - i % 7, range.next_ts + i % 3);
    cr_assert_eq(run(TXN_COMMAND_PARTS_MAX).result, TXN_DONE);
    cr_assert_eq(range.walk_shares, 0);
    cr_assert_lt(txn_apply_round_steps(range.apply), TXN_COMMAND_PARTS_MAX + 2 * KEYS);
}

Test(txn_version_guards, the_first_guard_that_fails_names_its_first_written_key) {
    struct prng prng;
    uint32_t refused = 0;
    prng_init(&prng, 1);
    txn_apply_set_steps_max(range.apply, STEPS_MAX);
    for (uint32_t step = 0; step < 300; step++) {
        struct txn_outcome expected = {.result = TXN_DONE};
        const uint32_t count = (uint32_t)prng_between(&prng, 1, 8);
        for (uint32_t i = 0; i < count; i++) {
            const uint32_t first = (uint32_t)prng_below(&prng, 100);
            const uint32_t end = (uint32_t)prng_between(&prng, first + 1, 100);
            guards[i] = interval(first, end, range.next_ts - prng_below(&prng, 8));
            for (uint32_t key = first; key < end && expected.result == TXN_DONE; key++)
                if (newest_ts[key] > guards[i].version)
                    expected = (struct txn_outcome){
                        .result = TXN_REFUSED_GUARD, .index = i, .detail = text(names[key])};
        }
        const struct txn_outcome got = run(count);
        cr_assert(got.result == expected.result && got.index == expected.index, "step %u", step);
        cr_assert(slice_equal(got.detail, expected.detail), "step %u", step);
        refused += got.result != TXN_DONE;
        const uint32_t written = (uint32_t)prng_below(&prng, 100);
        write_key(written, "row");
        if (step % 3 == 0) write_key(written, NULL);
    }
    cr_assert(refused > 50 && refused < 280, "%u", refused);
}

Test(txn_version_guards, a_reserved_key_is_never_named) {
    struct buf key = buf_from_slice(txn_reserved_start());
    buf_append(&key, text("zb"));
    struct txn_op put = {.kind = TXN_OP_PUT, .key = slice_from_buf(&key)};
    struct txn_command command = {.reserved = true, .op_count = 1, .ops = &put};
    guards[0] = interval(0, KEYS, range_run_command(&range, command).commit_ts - 1);
    guards[0].end = arena_pad(&range.arena, text("zc"));
    command = (struct txn_command){.reserved = true, .guard_count = 1, .guards = guards};
    const struct txn_outcome outcome = range_run_command(&range, command);
    cr_assert(outcome.result == TXN_REFUSED_GUARD && outcome.detail.len == 0);
    buf_done(&key);
}

Test(txn_version_guards, large_values_cost_steps_only_in_an_older_entry) {
    static char large[STEPS_MAX * TXN_STEP_BYTES + 1];
    const enum txn_guard_kind kinds[] = {TXN_GUARD_UNCHANGED, TXN_GUARD_VERSION, TXN_GUARD_ANCHOR};
    write_key(0, memset(large, 'x', sizeof(large) - 1));
    txn_apply_set_steps_max(range.apply, STEPS_MAX);
    range.span.horizon_ts = 0;
    for (uint32_t i = 0; i < 6; i++) {
        range_end_round(&range);
        range.span.rules.charges_guards = i % 2;
        guards[0] = point(kinds[i / 2], 0, newest_ts[0]);
        cr_assert_eq(run(1).result, i % 2 ? TXN_REFUSED_WORK : TXN_DONE, "case %u", i);
    }
}

Test(txn_version_guards, an_unchanged_key_and_an_anchor_are_not_read) {
    guards[0] = point(TXN_GUARD_ANCHOR, KEYS, range.next_ts);
    for (uint32_t key = 1; key < KEYS; key++)
        guards[key] = point(TXN_GUARD_UNCHANGED, key, range.next_ts - 1);
    memory_engine_fail(range.engine, MEMORY_ENGINE_READ, 0, STATUS_IO);
    cr_assert_eq(run(KEYS).result, TXN_DONE);
}

Test(txn_version_guards, a_guarded_deletion_of_a_value_reads_nothing) {
    struct txn_op op = {.kind = TXN_OP_DELETE, .has_value = true, .key = text(names[3])};
    guards[0] = point(TXN_GUARD_UNCHANGED, 3, range.next_ts - 1);
    const struct txn_command command = {
        .guard_count = 1, .guards = guards, .op_count = 1, .ops = &op};
    cr_assert_eq(range_run_command(&range, command).result, TXN_DONE);
    cr_assert_eq(txn_apply_round_seeks(range.apply), 0);
    range_end_round(&range);
    cr_assert_null(range_value(&range, names[3]));
}

/* Replicas that end their rounds elsewhere must write the same rows, even if the sender is wrong.
 */
Test(txn_version_guards, such_a_deletion_leaves_a_row_whatever_is_known_of_its_key) {
    for (uint32_t key = 0; key < 2; key++) {
        struct txn_op op = {.kind = TXN_OP_DELETE, .has_value = true, .key = text(names[key])};
        const struct txn_command command = {.op_count = 1, .ops = &op};
        write_key(key, NULL);
        if (key == 1) {
            range_end_round(&range);
            range_drop_caches(&range);
        }
        const uint64_t before = txn_apply_deletions(range.apply);
        cr_assert_eq(range_run_command(&range, command).result, TXN_DONE);
        cr_assert_eq(txn_apply_deletions(range.apply), before + 1);
    }
}

Test(txn_version_guards, memory_answers_nothing_below_the_horizon_or_the_history) {
    const uint64_t snapshot = range.next_ts++;
    struct storage_batch *batch = storage_batch_new(range.engine);
    mvcc_put(batch, text(names[0]), range.next_ts, text("imported"));
    cr_assert_eq(storage_write(range.engine, batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_free(batch);
    range.span.horizon_ts = range.next_ts++;
    guards[0] = point(TXN_GUARD_UNCHANGED, 0, snapshot);
    cr_assert_eq(run(1).result, TXN_REFUSED_GUARD);
    guards[0] = point(TXN_GUARD_UNCHANGED, KEYS, range.next_ts - 1);
    range.span.safe_point = range.next_ts;
    cr_assert_eq(run(1).result, TXN_REFUSED_TOO_OLD);
    range.span.safe_point = 0;
    range.span.history_ts = range.next_ts;
    cr_assert_eq(run(1).result, TXN_REFUSED_TOO_OLD);
}
