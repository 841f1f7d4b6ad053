/* Loads that become tables, against a range that evaluates the same commands row by row. */
#include "txn/load.h"

#include "tests/txn/harness.h"
#include "txn/reserved.h"

static struct range_under_test loaded;
static struct range_under_test plain;
static struct txn_load load;

static void set_up(void) {
    range_init(&loaded);
    range_init(&plain);
    loaded.span.load = &load;
    loaded.span.load_bytes_min = 1;
}

static void tear_down(void) {
    range_done(&loaded);
    range_done(&plain);
}

TestSuite(txn_load, .init = set_up, .fini = tear_down);

/* Whether a table was made. */
static bool run(struct build *build) {
    struct txn_command command = build->command;
    command.guards = build->guards;
    command.ops = build->ops;
    command.commit_ts = loaded.next_ts;
    struct buf encoded = {0};
    txn_command_encode(&encoded, &command);
    txn_command_stamp(encoded.data, encoded.len, command.commit_ts);
    if (txn_is_load(&loaded.span, &command))
        cr_assert_eq(txn_load_prepare(loaded.engine, slice_from_buf(&encoded), &load), STATUS_OK);
    buf_done(&encoded);
    const bool has_table = load.table;
    const struct txn_outcome outcome = range_run(&loaded, build);
    const struct txn_outcome expected = range_run(&plain, build);
    cr_assert(outcome.result == expected.result && outcome.commit_ts == expected.commit_ts &&
              outcome.replayed == expected.replayed);
    txn_load_done(&load);
    range_end_round(&loaded);
    range_end_round(&plain);
    range_drop_caches(&loaded);
    cr_assert_eq(range_hash(&loaded), range_hash(&plain));
    return has_table;
}

static bool write_two(const char *request_id, bool inserts, const char *first, const char *second) {
    struct build build;
    build_begin(&build, request_id);
    build_put(&build, first, "1");
    (inserts ? build_insert : build_put)(&build, second, "");
    return run(&build);
}

Test(txn_load, leaves_the_same_rows_and_records_and_is_done_once) {
    cr_assert(write_two("puts", false, "a", "b"));
    cr_assert(write_two("inserts", true, "c", "d"));
    cr_assert(write_two("", true, "e", "f"));
    cr_assert_not(write_two("puts", false, "a", "b"));
    cr_assert_not(write_two("inserts", true, "c", "d"));
}

Test(txn_load, needs_ascending_keys_and_no_live_one_between) {
    cr_assert_not(write_two("", false, "n", "m"));
    cr_assert_not(write_two("", false, "x", "x"));
    cr_assert_not(write_two("", true, "l", "o"));
    cr_assert_not(write_two("", true, "k", "l"));
}

static void clear(const char *start, const char *end) {
    struct build build;
    build_begin(&build, "");
    build.ops[build.command.op_count++] = txn_clear_op(text(start), text(end));
    cr_assert_not(run(&build));
}

static uint64_t hash_of_clears(const struct range_under_test *range) {
    return memory_engine_hash(range->engine, &(struct storage_span){.family = STORAGE_LOCK});
}

Test(txn_load, replaces_cleared_keys_and_ends_only_the_vacancy_of_their_clears) {
    cr_assert(write_two("first", true, "a", "d"));
    clear("a", "b");
    clear("b", "c");
    clear("c", "e");
    cr_assert(write_two("second", true, "a", "d"));
    cr_assert_eq(hash_of_clears(&loaded), hash_of_clears(&plain));
    cr_assert_not(write_two("second", true, "a", "d"));
}

Test(txn_load, drops_the_table_of_a_refused_command) {
    loaded.span.end = plain.span.end = text("b");
    cr_assert(write_two("id", false, "a", "b"));
    cr_assert_null(range_value(&loaded, "a"));
}
