/* Journals, wide amounts and adds that need their key, in one range. */
#include <signal.h>
#include <stdio.h>

#include "base/prng.h"
#include "tests/txn/harness.h"
#include "txn/journal/entry.h"
#include "txn/locks/span_locks.h"

#define WIDE ((txn_amount)1 << 100)

static struct range_under_test range;

static void set_up(void) {
    range_init(&range);
    range.next_ts = 100;
}

static void tear_down(void) {
    range_done(&range);
}

TestSuite(txn_journal, .init = set_up, .fini = tear_down);

static struct txn_op entry_of(txn_amount delta, const char *note, bool escrow) {
    struct txn_op add = {.kind = TXN_OP_ADD,
                         .escrow = escrow,
                         .wide = txn_amount_is_wide(delta),
                         .journal = true,
                         .key = text("k"),
                         .value = text(note),
                         .delta = delta};
    add.minimum = txn_add_least(&add);
    add.maximum = txn_add_most(&add);
    return add;
}

static struct txn_op put_of(struct slice key, const char *value) {
    return (struct txn_op){.kind = TXN_OP_PUT, .key = key, .value = text(value)};
}

static struct slice name(uint64_t version, uint32_t position) {
    return txn_journal_key(&range.arena, text("k"), (struct txn_journal_name){version, position});
}

static struct txn_outcome run_as_it_is(struct txn_command command) {
    struct build build = {.command = command};
    for (uint32_t i = 0; i < command.guard_count; i++)
        build.guards[i] = command.guards[i];
    for (uint32_t i = 0; i < command.op_count; i++)
        build.ops[i] = command.ops[i];
    return range_run(&range, &build);
}

/* As a part of transaction `id`; 0: as a command of one range. */
static struct txn_outcome run_command(uint8_t id, struct txn_command command) {
    struct txn_part part = {
        .phase = TXN_PREWRITE, .id = {{id}}, .anchor = text("a"), .key = text("k")};
    command.part = id > 0 ? &part : NULL;
    command.knows_wide = true;
    return run_as_it_is(command);
}

#define RUN(id, ...)                                                                          \
    run_command(id, (struct txn_command){.ops = (struct txn_op[]){__VA_ARGS__},               \
                                         .op_count = sizeof((struct txn_op[]){__VA_ARGS__}) / \
                                                     sizeof(struct txn_op)})

static enum txn_result guard(uint8_t id, struct slice start, struct slice end) {
    struct txn_guard unchanged = {
        .kind = TXN_GUARD_UNCHANGED, .key = start, .end = end, .version = UINT64_MAX - 1};
    return run_command(id, (struct txn_command){.guard_count = 1, .guards = &unchanged}).result;
}

static void release(uint8_t id, uint64_t commit_ts) {
    const struct txn_part part = {.phase = TXN_RELEASE,
                                  .id = {{id}},
                                  .anchor = text("a"),
                                  .key = text("k"),
                                  .commit_ts = commit_ts,
                                  .from = text("b")};
    cr_assert_eq(range_run(&range, &(struct build){.command.part = &part}).result, TXN_DONE);
}

static void restart(void) {
    if (range.in_round) range_end_round(&range);
    cr_assert_eq(txn_locks_load(range.locks, range.engine, SLICE_EMPTY, SLICE_EMPTY), STATUS_OK);
}

static void expect_entry(uint64_t version, uint32_t position, const char *due) {
    struct buf value = {0};
    struct mvcc_version row;
    restart();
    const struct mvcc_reader reader = {.engine = range.engine};
    cr_assert_eq(mvcc_get(&reader, name(version, position), MVCC_TS_MAX, &value, &row), STATUS_OK);
    cr_assert_eq(row.commit_ts, version);
    cr_assert(slice_equal(row.value, text(due)), "%.*s", (int)row.value.len, row.value.data);
    buf_done(&value);
}

/* The bytes are stored, so they must never change. */
Test(txn_journal, each_add_of_a_write_leaves_its_entry) {
    cr_assert(slice_equal(name(0x1234, 1), SLICE_LITERAL("k\0jffffffffffffedcbfffe")));
    cr_assert_eq(RUN(0, entry_of(5, "rent", false)).commit_ts, 100);
    cr_assert_eq(RUN(0, entry_of(-2, "", true), entry_of(7, "a b", true)).commit_ts, 101);
    cr_assert_eq(RUN(0, put_of(text("k"), "50"), entry_of(1, "", false)).commit_ts, 102);
    expect_entry(100, 0, "5 5 0 rent");
    expect_entry(101, 0, "-2 3 100 ");
    expect_entry(101, 1, "7 10 101 a b");
    expect_entry(102, 0, "1 51 102 ");
}

/* Older entries of the log keep their meaning. */
Test(txn_journal, a_journal_begins_anew_over_a_deleted_counter) {
    const struct txn_op deletion = {.kind = TXN_OP_DELETE, .key = text("k")};
    cr_assert_eq(RUN(0, entry_of(5, "", false)).commit_ts, 100);
    cr_assert_eq(RUN(0, deletion).commit_ts, 101);
    cr_assert_eq(RUN(0, entry_of(6, "", false)).commit_ts, 102);
    range.span.rules.journals_follow_deletions = true;
    cr_assert_eq(RUN(0, deletion).commit_ts, 103);
    cr_assert_eq(RUN(0, entry_of(7, "", false)).commit_ts, 104);
    expect_entry(102, 0, "6 6 0 ");
    expect_entry(104, 0, "7 7 103 ");
}

Test(txn_journal, escrows_get_their_sums_in_the_order_of_their_commits) {
    cr_assert_eq(RUN(1, entry_of(1, "first", true)).result, TXN_DONE);
    cr_assert_eq(RUN(2, entry_of(10, "never", true)).result, TXN_DONE);
    cr_assert_eq(RUN(0, entry_of(100, "held back", true)).commit_ts, 102);
    restart();
    release(1, range.next_ts++);
    release(2, 0);
    expect_entry(102, 0, "100 100 0 held back");
    expect_entry(103, 0, "1 101 102 first");
}

Test(txn_journal, a_lock_keeps_the_entries_of_a_key_that_is_deleted_afterwards) {
    const struct txn_op removal = {.kind = TXN_OP_DELETE, .key = text("k")};
    cr_assert_eq(RUN(1, entry_of(3, "in", false), entry_of(-3, "out", false), removal).result,
                 TXN_DONE);
    restart();
    release(1, 100);
    expect_entry(100, 0, "3 3 0 in");
    expect_entry(100, 1, "-3 0 100 out");
    cr_assert_null(range_value(&range, "k"));
}

Test(txn_journal, the_lock_of_a_counter_stands_for_the_head_alone) {
    cr_assert_eq(RUN(1, entry_of(1, "", true)).commit_ts, 100);
    restart();
    cr_assert_eq(RUN(0, put_of(name(500, 0), "x")).result, TXN_LOCKED);
    cr_assert_eq(guard(0, name(100, 0), text("l")), TXN_LOCKED);
    cr_assert_eq(guard(0, name(100, 7), SLICE_EMPTY), TXN_LOCKED);
    cr_assert_eq(txn_locks_lowest(range.locks, name(100, 0), SLICE_EMPTY), 100);
    cr_assert_eq(txn_locks_lowest(range.locks, name(99, 0), SLICE_EMPTY), UINT64_MAX);
    cr_assert_eq(guard(0, name(99, 9), text("l")), TXN_DONE);
    cr_assert_eq(RUN(0, put_of(name(99, 0), "x")).result, TXN_DONE);
}

Test(txn_journal, an_add_meets_locks_in_the_head) {
    cr_assert_eq(guard(1, name(99, 0), text("l")), TXN_DONE);
    cr_assert_eq(RUN(0, entry_of(1, "", true)).result, TXN_DONE);
    cr_assert_eq(guard(2, name(500, 0), text("l")), TXN_DONE);
    cr_assert_eq(RUN(0, entry_of(1, "", true)).result, TXN_LOCKED);
    release(2, 0);
    cr_assert_eq(guard(3, name(500, 0), SLICE_EMPTY), TXN_DONE);
    cr_assert_eq(RUN(0, entry_of(1, "", true)).result, TXN_LOCKED);
}

/* Within a round, and after it from the cache, which has known the head as clear. */
Test(txn_journal, foreign_keys_in_the_head_refuse_an_add_until_they_go) {
    const struct slice keys[] = {SLICE_LITERAL("k\0"), SLICE_LITERAL("k\0a"), name(900, 0)};
    for (size_t i = 0; i < 6; i++) {
        cr_assert_eq(RUN(0, entry_of(1, "", false)).result, TXN_DONE);
        if (i % 2) restart();
        cr_assert_eq(RUN(0, put_of(keys[i / 2], "x")).result, TXN_DONE);
        if (i % 2) restart();
        cr_assert_eq(RUN(0, entry_of(1, "", false)).result, TXN_REFUSED_JOURNAL_KEYS);
        RUN(0, (struct txn_op){.kind = TXN_OP_DELETE, .key = keys[i / 2]});
    }
    cr_assert_eq(RUN(0, put_of(SLICE_LITERAL("k\0k"), "x"), entry_of(1, "", false)).result,
                 TXN_DONE);
    const struct txn_op forged = put_of(name(range.next_ts, 0), "x");
    cr_assert_eq(RUN(0, entry_of(1, "", false), forged).result, TXN_REFUSED_JOURNAL_KEYS);
}

/* Each write would have to search for thousands of its prefixes. */
Test(txn_journal, the_head_of_a_long_counter_is_searched_each_time) {
    static const uint8_t zeros[1001] = {'k'};
    struct txn_op add = entry_of(1, "", false);
    add.key = slice_make(zeros, sizeof(zeros) - 1);
    cr_assert_eq(RUN(0, add).result, TXN_DONE);
    uint32_t seeks = txn_apply_round_seeks(range.apply);
    cr_assert_eq(RUN(0, add).result, TXN_DONE);
    cr_assert_gt(txn_apply_round_seeks(range.apply), seeks);
    cr_assert_eq(RUN(0, put_of(slice_make(zeros, sizeof(zeros)), "x")).result, TXN_DONE);
    cr_assert_eq(RUN(0, add).result, TXN_REFUSED_JOURNAL_KEYS);
}

Test(txn_journal, a_bound_in_the_head_refuses_an_add) {
    range.span.end = name(100, 0);
    cr_assert_eq(RUN(0, entry_of(1, "", false)).result, TXN_REFUSED_JOURNAL_BOUND);
    cr_assert_eq(RUN(0, entry_of(1, "", false)).result, TXN_DONE, "its name lies before it now");
}

/* The next range has locked a part of the head on this node, and perhaps not yet on another. */
Test(txn_journal, a_neighbours_lock_in_the_head_changes_no_outcome) {
    const struct slice bounds[] = {SLICE_LITERAL("k\0"), SLICE_LITERAL("k\0a"),
                                   SLICE_LITERAL("k\0j"), name(900, 0)};
    for (uint8_t i = 0; i < 8; i++) {
        const struct slice bound = bounds[i / 2];
        range.span = (struct txn_span){0};
        cr_assert_eq(i % 2 ? guard(1 + i, bound, text("l"))
                           : guard(1 + i, name(800, 0), SLICE_EMPTY),
                     TXN_DONE);
        range.span.end = bound;
        cr_assert_eq(RUN(0, entry_of(1, "", true)).result, TXN_REFUSED_JOURNAL_BOUND);
        cr_assert_eq(RUN(20 + i, entry_of(1, "", true)).result, TXN_REFUSED_JOURNAL_BOUND);
        range.span.rules.unconfined = true;
        cr_assert_eq(RUN(0, entry_of(1, "", true)).result, TXN_LOCKED, "as on nodes of 0.4.0");
        range.span = (struct txn_span){0};
        release(1 + i, 0);
    }
}

/* An unsafe recovery cuts a range wherever a newer one begins, even under a lock. */
Test(txn_journal, a_lock_does_not_reach_across_a_bound_that_has_cut_its_head) {
    cr_assert_eq(RUN(1, entry_of(1, "", true)).commit_ts, 100);
    range.span = (struct txn_span){.start = name(900, 0)};
    cr_assert_eq(guard(0, name(800, 0), text("l")), TXN_DONE);
    cr_assert_eq(guard(0, name(800, 0), SLICE_EMPTY), TXN_DONE);
    cr_assert_not(txn_apply_split_cuts_journal(range.apply, &range.span, name(800, 0)));
    range.span.rules.unconfined = true;
    cr_assert_eq(guard(0, name(800, 0), text("l")), TXN_LOCKED, "as on nodes of 0.4.0");
    cr_assert(txn_apply_split_cuts_journal(range.apply, &range.span, name(800, 0)));
    range.span = (struct txn_span){.end = name(900, 0)};
    cr_assert(txn_apply_split_cuts_journal(range.apply, &range.span, name(950, 0)));
    release(1, 100);
    restart();
    cr_assert_str_eq(range_value(&range, "k"), "1");
    range.span = (struct txn_span){0};
    struct txn_guard absent = {.kind = TXN_GUARD_ABSENT, .key = name(100, 0)};
    cr_assert_eq(run_command(0, (struct txn_command){.guard_count = 1, .guards = &absent}).result,
                 TXN_DONE, "the entry would have gone into the next range");
}

static struct txn_evaluation evaluation_below_m(void) {
    range.span.end = text("m");
    range.apply->overlay.span = &range.span;
    return (struct txn_evaluation){
        .apply = range.apply, .span = &range.span, .arena = &range.arena};
}

Test(txn_journal, an_evaluation_cannot_read_a_neighbours_row, .signal = SIGABRT) {
    (void)txn_overlay_key(&evaluation_below_m().apply->overlay, text("m"));
}

Test(txn_journal, an_evaluation_cannot_ask_for_a_neighbours_locks, .signal = SIGABRT) {
    const struct txn_evaluation eval = evaluation_below_m();
    struct txn_lock lock;
    (void)txn_span_locks_first(&eval, text("l"), text("n"), &(struct txn_lock_filter){0}, &lock);
}

/* The head of a long counter is searched for each add. */
Test(txn_journal, deleted_keys_in_a_head_count_as_work_and_are_passed_once) {
    char key[400];
    memset(key, 'k', sizeof(key));
    struct txn_op add = entry_of(1, "", false);
    add.key = slice_make(key, 300);
    key[300] = 0;
    const struct slice in_head = slice_make(key, 304);
    for (int i = 0; i < 400; i++) {
        cr_assert_eq(snprintf(key + 301, 4, "%03d", i), 3);
        RUN(0, put_of(in_head, "x"));
        RUN(0, (struct txn_op){.kind = TXN_OP_DELETE, .key = in_head});
    }
    restart();
    cr_assert_eq(RUN(0, add).result, TXN_DONE);
    uint32_t first = txn_apply_round_seeks(range.apply);
    cr_assert_gt(first, 100);
    cr_assert_eq(RUN(0, add, add, add).result, TXN_DONE);
    cr_assert_lt(txn_apply_round_seeks(range.apply), first + 10);
    RUN(0, put_of(in_head, "x"));
    cr_assert_eq(RUN(0, add).result, TXN_REFUSED_JOURNAL_KEYS);
}

Test(txn_journal, a_narrow_add_names_a_wide_number_as_its_cause) {
    struct txn_op add = entry_of(1, "", false);
    cr_assert(RUN(0, entry_of(WIDE, "", false)).numbers[0] == WIDE);
    cr_assert_eq(RUN(0, add).result, TXN_REFUSED_OVERFLOW);
    cr_assert_eq(RUN(1, entry_of(1, "", true)).result, TXN_REFUSED_OVERFLOW);
    add.journal = false;
    const struct txn_command released = {.op_count = 1, .ops = &add};
    cr_assert_eq(run_as_it_is(released).result, TXN_REFUSED_NOT_A_NUMBER, "as in old logs");
}

Test(txn_journal, wide_escrows_stay_within_128_bits) {
    cr_assert_eq(RUN(0, entry_of(TXN_AMOUNT_MAX - WIDE, "", false)).result, TXN_DONE);
    cr_assert_eq(RUN(1, entry_of(WIDE, "", true)).result, TXN_DONE);
    restart();
    cr_assert_eq(RUN(2, entry_of(WIDE, "", true)).result, TXN_LOCKED);
    cr_assert_eq(RUN(3, entry_of(-WIDE, "", true)).result, TXN_DONE);
    cr_assert_eq(RUN(4, entry_of(TXN_AMOUNT_MIN, "", true)).result, TXN_LOCKED, "it goes alone");
    release(1, 101);
    release(3, 0);
    cr_assert_eq(RUN(2, entry_of(WIDE, "", true)).result, TXN_REFUSED_OVERFLOW);
    restart();
    cr_assert_str_eq(range_value(&range, "k"), "170141183460469231731687303715884105727");
}

Test(txn_journal, an_add_may_need_its_key) {
    struct txn_op add = entry_of(1, "", true);
    add.must_exist = true;
    cr_assert_eq(RUN(0, add).result, TXN_REFUSED_MISSING);
    cr_assert_eq(RUN(1, add).result, TXN_REFUSED_MISSING);
    cr_assert_eq(RUN(2, entry_of(0, "opened", true)).result, TXN_DONE);
    cr_assert_eq(RUN(3, add).result, TXN_LOCKED);
    release(2, range.next_ts++);
    cr_assert_eq(RUN(3, add).result, TXN_DONE);
}

static void expect_round_trips(txn_amount amount) {
    struct buf bytes = {0};
    txn_amount parsed = 0;
    txn_amount_append(&bytes, amount);
    cr_assert(txn_amount_parse(slice_from_buf(&bytes), &parsed) && parsed == amount);
    buf_clear(&bytes);
    txn_amount_encode(&bytes, amount);
    struct decoder in = decoder_make(slice_from_buf(&bytes));
    cr_assert(txn_amount_decode(&in) == amount && decoder_finished(&in));
    cr_assert_eq(bytes.len, txn_amount_encoded_bytes(amount));
    in = decoder_make(slice_from_buf(&bytes));
    cr_assert(txn_amount_is_wide(amount) || decode_zigzag(&in) == amount);
    buf_done(&bytes);
}

Test(txn_journal, amounts_survive_text_and_bytes) {
    struct prng prng;
    txn_amount amount;
    prng_init(&prng, 70);
    for (int i = 0; i < 20000; i++) {
        amount = (txn_amount)(prng_next(&prng) >> 1) << 64 | prng_next(&prng);
        amount >>= prng_below(&prng, 128);
        expect_round_trips(i % 2 ? amount : -amount);
    }
    expect_round_trips(TXN_AMOUNT_MIN);
    expect_round_trips(TXN_AMOUNT_MAX);
    cr_assert_not(txn_amount_parse(text("170141183460469231731687303715884105728"), &amount));
    cr_assert_not(txn_amount_parse(text("-170141183460469231731687303715884105729"), &amount));
    cr_assert_not(txn_amount_parse(text("9999999999999999999999999999999999999999"), &amount));
}

/* An entry that an add has left keeps the form of release 0.4.0, whatever its note says. */
Test(txn_journal, a_value_begins_with_its_origin) {
    static const char *const values[] = {[TXN_JOURNAL_ADDED] = "-5 95 7 opening day",
                                         [TXN_JOURNAL_IMPORTED] = "imported -5 95 7 opening day",
                                         [TXN_JOURNAL_OPENING] = "opening -5 95 7 opening day"};
    struct txn_journal_entry read = {.origin = TXN_JOURNAL_OPENING};
    struct txn_journal_entry entry = {
        .delta = -5, .sum = 95, .previous = 7, .note = SLICE_LITERAL("opening day")};
    for (; entry.origin <= TXN_JOURNAL_OPENING; entry.origin++) {
        struct buf value = {0};
        txn_journal_value_encode(&value, &entry);
        cr_assert_str_eq(buf_text(&value), values[entry.origin]);
        cr_assert(txn_journal_value_decode(slice_from_text(values[entry.origin]), &read));
        cr_assert(read.origin == entry.origin && read.delta == -5 && read.sum == 95);
        cr_assert(read.previous == 7 && slice_equal(read.note, entry.note));
        buf_done(&value);
    }
    cr_assert_not(txn_journal_value_decode(SLICE_LITERAL("imported opening 1 1 0 "), &read));
    cr_assert_not(txn_journal_value_decode(SLICE_LITERAL("imported"), &read));
}
