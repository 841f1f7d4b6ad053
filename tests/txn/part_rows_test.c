/* The rows that a transaction leaves from cluster version 5 on, and when they expire. */
#include "txn/locks/part_rows.h"

#include "tests/txn/harness.h"

#define MS (UINT64_C(1) << MVCC_TS_COUNTER_BITS)

static struct range_under_test range;
static struct txn_id id;
static bool finalized;
static size_t rows_written;

static void start(void) {
    range_init(&range);
    range.next_ts = 5000 * MS;
    id = (struct txn_id){{[15] = 1}};
    txn_id_date(&id, range.next_ts);
    finalized = true;
    rows_written = 0;
}

static void stop(void) {
    range_end_round(&range);
    range_done(&range);
}

TestSuite(txn_part_rows, .init = start, .fini = stop);

/* In a round of its own. The anchor is "a", and the other part's key is "x". */
static struct txn_outcome run(struct build *build, struct txn_part part) {
    part.id = id;
    part.anchor = text("a");
    part.from = part.key;
    part.budgeted = true;
    part.fingerprint = 7;
    build->command.part = &part;
    build->command.marks_plain = finalized;
    struct txn_outcome outcome = range_run(&range, build);
    build->command.part = NULL;
    txn_apply_flush(range.apply);
    rows_written += storage_batch_count(range.batch);
    range_end_round(&range);
    return outcome;
}

static struct txn_outcome ask(enum txn_phase phase, const char *key, uint64_t commit_ts) {
    struct build build;
    build_begin(&build, "");
    return run(&build, (struct txn_part){.phase = phase, .key = text(key), .commit_ts = commit_ts});
}

/* Inserts "a", and adds to "c". */
static struct txn_outcome prewrite_anchor(void) {
    struct build build;
    build_begin(&build, "request");
    build_insert(&build, "a", "reserved");
    build_add(&build, "c", 1, 0, 9);
    build.ops[1].escrow = true;
    return run(&build, (struct txn_part){.phase = TXN_PREWRITE,
                                         .key = text("a"),
                                         .other_count = 1,
                                         .others = text("\1x")});
}

static struct txn_outcome prewrite_other(void) {
    struct build build;
    build_begin(&build, "");
    build_add(&build, "x", 1, 0, 9);
    build.ops[0].escrow = true;
    return run(&build, (struct txn_part){.phase = TXN_PREWRITE, .key = text("x")});
}

static void finish(uint64_t commit_ts) {
    struct buf outcome = {0};
    struct build build;
    txn_outcome_encode(&outcome, &(struct txn_outcome){.commit_ts = commit_ts});
    build_begin(&build, "request");
    const struct txn_part part = {.phase = TXN_FINISH,
                                  .key = text("a"),
                                  .commit_ts = commit_ts,
                                  .inserts = true,
                                  .outcome = slice_from_buf(&outcome)};
    cr_assert_eq(run(&build, part).result, TXN_COMMITTED);
    buf_done(&outcome);
}

static void be_range(const char *start_key, const char *end_key) {
    range.span.start = text(start_key);
    range.span.end = text(end_key);
}

static void restart(void) {
    range_drop_caches(&range);
    cr_assert_eq(txn_locks_load(range.locks, range.engine, SLICE_EMPTY, SLICE_EMPTY), STATUS_OK);
}

/* After the engine has dropped what it may. */
static size_t count_rows(enum storage_family family) {
    size_t count = 0;
    cr_assert_eq(storage_write(range.engine, range.batch, STORAGE_SYNCED), STATUS_OK);
    storage_set_safe_point(range.engine, SLICE_EMPTY, SLICE_EMPTY,
                           txn_safe_point(0, range.span.expiry));
    cr_assert_eq(storage_reclaim(range.engine, &(struct storage_span){.family = STORAGE_META}),
                 STATUS_OK);
    struct storage_iterator *rows =
        storage_iterator_new(range.engine, NULL, family, SLICE_EMPTY, SLICE_EMPTY);
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows);
         storage_iterator_next(rows))
        count++;
    storage_iterator_free(rows);
    return count;
}

/* The upgrade is finalised after so many of the five steps. The node restarts after each. */
static void commit_in_two_ranges(int old_steps) {
    uint64_t commit_ts = 0;
    for (int step = 0; step < 5; step++) {
        finalized = step >= old_steps;
        be_range(step % 2 ? "m" : "", step % 2 ? "" : "m");
        if (step == 0) cr_assert_eq(prewrite_anchor().result, TXN_DONE);
        if (step == 1) commit_ts = prewrite_other().commit_ts;
        if (step == 2) finish(commit_ts);
        if (step == 3) cr_assert_eq(ask(TXN_RELEASE, "x", commit_ts).result, TXN_DONE);
        if (step == 4) cr_assert_eq(ask(TXN_FORGET, "a", 0).result, TXN_DONE);
        restart();
    }
    cr_assert_str_eq(range_value(&range, "a"), "reserved");
    cr_assert(range_version(&range, "c") == commit_ts && range_version(&range, "x") == commit_ts);
    cr_assert(txn_locks_count(range.locks) == 0 && count_rows(STORAGE_LOCK) == 0);
}

Test(txn_part_rows, reservation_over_two_ranges_writes_ten_rows_and_leaves_only_versions) {
    commit_in_two_ranges(0);
    cr_assert_eq(rows_written, 10);
    cr_assert_eq(count_rows(STORAGE_META), 2, "its marks");
    range.span.expiry.attempts = range.next_ts;
    cr_assert_eq(count_rows(STORAGE_META), 0);
}

Test(txn_part_rows, before_the_upgrade_it_writes_the_rows_of_the_last_release) {
    commit_in_two_ranges(5);
    cr_assert_eq(rows_written, 15);
    cr_assert_eq(count_rows(STORAGE_META), 3);
}

Test(txn_part_rows, transaction_that_is_open_during_the_upgrade_commits_once) {
    for (int old_steps = 0; old_steps <= 5; old_steps++) {
        commit_in_two_ranges(old_steps);
        cr_assert_eq(prewrite_anchor().result, TXN_ENDED);
        id.bytes[15]++;
        cr_assert(prewrite_anchor().replayed, "another attempt, after %d steps", old_steps);
        stop();
        start();
    }
}

Test(txn_part_rows, split_leaves_each_half_the_rows_of_its_own_locks) {
    uint64_t commit_ts = prewrite_anchor().commit_ts;
    cr_assert_eq(count_rows(STORAGE_LOCK), 1);
    txn_apply_begin(range.apply, range.batch);
    range.in_round = true;
    txn_apply_split(range.apply, &range.span, text("b"));
    range_end_round(&range);
    struct txn_locks *half = txn_locks_new();
    cr_assert_eq(txn_locks_load(half, range.engine, text("b"), SLICE_EMPTY), STATUS_OK);
    cr_assert_eq(txn_locks_count(half), 1);
    txn_locks_free(half);
    restart();
    be_range("", "b");
    finish(commit_ts);
    cr_assert_eq(txn_locks_count(range.locks), 1);
    be_range("b", "");
    cr_assert_eq(ask(TXN_RELEASE, "c", commit_ts).result, TXN_DONE);
    cr_assert_str_eq(range_value(&range, "a"), "reserved");
    cr_assert_str_eq(range_value(&range, "c"), "1");
}

/* After a merge, FINISH takes the locks of the other part along. */
Test(txn_part_rows, lock_that_another_part_released_does_not_return_after_a_restart) {
    cr_assert_eq(prewrite_anchor().result, TXN_DONE);
    uint64_t commit_ts = prewrite_other().commit_ts;
    finish(commit_ts);
    restart();
    cr_assert_eq(txn_locks_count(range.locks), 0);
    cr_assert_eq(ask(TXN_RELEASE, "x", commit_ts).result, TXN_DONE);
    cr_assert_str_eq(range_value(&range, "x"), "1");
}

Test(txn_part_rows, mark_goes_only_with_the_expiry_that_refuses_its_prewrite) {
    uint64_t date_ts = range.next_ts;
    cr_assert_eq(ask(TXN_CHECK, "x", 0).result, TXN_ENDED);
    for (uint64_t past = 0; past < 2; past++) {
        range.span.expiry.attempts = date_ts + past;
        cr_assert_eq(count_rows(STORAGE_META), 1 - past);
        cr_assert_eq(prewrite_other().result, TXN_ENDED);
        cr_assert_eq(txn_locks_count(range.locks), 0);
    }
}

Test(txn_part_rows, locked_part_does_not_expire) {
    uint64_t locked_ts = prewrite_other().commit_ts;
    range.span.expiry = (struct txn_expiry){range.next_ts, range.next_ts, range.next_ts};
    cr_assert_eq(count_rows(STORAGE_LOCK), 1);
    struct txn_outcome again = prewrite_other();
    cr_assert(again.result == TXN_DONE && again.commit_ts == locked_ts);
    cr_assert_eq(ask(TXN_CHECK, "x", 0).result, TXN_DONE);
}

Test(txn_part_rows, id_without_a_date_keeps_its_mark_and_its_right_to_lock) {
    id = (struct txn_id){{1}};
    cr_assert_eq(ask(TXN_CHECK, "x", 0).result, TXN_ENDED);
    range.span.expiry = (struct txn_expiry){.requests = range.next_ts, .attempts = range.next_ts};
    cr_assert_eq(count_rows(STORAGE_META), 1);
    cr_assert_eq(prewrite_other().result, TXN_ENDED);
    cr_assert_eq(prewrite_anchor().result, TXN_DONE);
}

/* The engine judges a note by its version, and evaluation by the timestamp in the note. */
Test(txn_part_rows, note_binds_exactly_as_long_as_the_engine_keeps_it) {
    commit_in_two_ranges(0);
    range.span.expiry.requests = range_version(&range, "a");
    id.bytes[15]++;
    cr_assert(prewrite_anchor().replayed);
    range.span.expiry.requests++;
    id.bytes[15]++;
    cr_assert_eq(prewrite_anchor().result, TXN_REFUSED_EXISTS);
}

Test(txn_part_rows, heartbeats_renew_the_transactions_that_are_anchored_in_the_range) {
    struct build build;
    be_range("", "m");
    build_begin(&build, "");
    const struct txn_part beats = {.phase = TXN_HEARTBEATS,
                                   .key = text("a"),
                                   .other_count = 2,
                                   .others = text("\x11-sixteen--bytes-x\x11-sixteen--bytes-b")};
    uint64_t beat_ts = run(&build, beats).commit_ts;
    cr_assert_eq(rows_written, 2);
    cr_assert_eq(ask(TXN_PUSH, "a", 0).commit_ts, beat_ts);
    memcpy(id.bytes, "-sixteen--bytes-", sizeof(id.bytes));
    struct txn_outcome pushed = ask(TXN_PUSH, "b", 0);
    cr_assert(pushed.result == TXN_ALIVE && pushed.commit_ts == beat_ts);
}
