/* The phases of a transaction in their rare orders, at their bounds, and when the engine fails.
 * The anchor is "c". */
#include "tests/txn/harness.h"
#include "txn/participant/phases.h"
#include "txn/wants.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define MS (UINT64_C(1) << MVCC_TS_COUNTER_BITS)

static struct range_under_test range;
static struct txn_part part; /* of the command in `build` */
static struct build build;
static struct buf kept;

static void set_up(void) {
    range_init(&range);
}

static void tear_down(void) {
    range_done(&range);
    buf_done(&kept);
}

TestSuite(txn_phases, .init = set_up, .fini = tear_down);

static void start_over(void) {
    tear_down();
    set_up();
}

static void begin(uint8_t id, enum txn_phase phase, const char *key) {
    part = (struct txn_part){.phase = phase,
                             .id = {{id}},
                             .age = 40u + id,
                             .anchor = text("c"),
                             .key = text(key),
                             .from = text(key),
                             .budgeted = true};
    part.other_count = 1;
    part.others = text("\1k");
    build_begin(&build, key[0] == 'c' ? "request" : "");
    build.command.part = &part;
}

static void keep(enum txn_result result) {
    buf_clear(&kept);
    txn_outcome_encode(&kept, &(struct txn_outcome){.result = result});
    part.outcome = slice_from_buf(&kept);
}

/* In a round of its own, after which nothing is left but what the engine has. */
static struct txn_outcome run(void) {
    struct txn_outcome outcome = range_run(&range, &build);
    uint64_t count = txn_locks_count(range.locks);
    range_end_round(&range);
    range_drop_caches(&range);
    cr_assert_eq(txn_locks_load(range.locks, range.engine, SLICE_EMPTY, SLICE_EMPTY), STATUS_OK);
    cr_assert_eq(txn_locks_count(range.locks), count);
    return outcome;
}

static struct txn_outcome ask(uint8_t id, enum txn_phase phase, const char *key,
                              uint64_t commit_ts) {
    begin(id, phase, key);
    part.commit_ts = commit_ts;
    return run();
}

/* Puts "1" into the key of each letter. */
static struct txn_outcome prewrite(uint8_t id, const char *key, const char *letters) {
    begin(id, TXN_PREWRITE, key);
    for (; *letters; letters++) {
        build_put(&build, letters, "1");
        build.ops[build.command.op_count - 1].key.len = 1;
    }
    return run();
}

static struct txn_outcome put(const char *key, const char *value) {
    build_begin(&build, "");
    build_put(&build, key, value);
    return run();
}

static void build_escrow(const char *key, int64_t delta, int64_t limit) {
    build_add(&build, key, delta, -limit, limit);
    build.ops[build.command.op_count - 1].escrow = true;
}

static struct txn_outcome escrow(uint8_t id, int64_t delta, int64_t limit) {
    begin(id, TXN_PREWRITE, "k");
    if (id == 0) build.command.part = NULL;
    build_escrow("k", delta, limit);
    return run();
}

static void expect_span(struct txn_outcome outcome, const char *wanted_end, bool cut_short) {
    struct slice start, end;
    cr_assert_eq(txn_answered_span_decode(outcome.detail, &start, &end), STATUS_OK);
    cr_assert(slice_equal(start, range.span.start) && slice_equal(end, text(wanted_end)));
    cr_assert_eq(outcome.index, cut_short);
}

/* ---- records ---- */

Test(txn_phases, lock_says_whose_it_is) {
    struct txn_lock lock;
    uint64_t ts = prewrite(1, "k", "m").commit_ts;
    cr_assert_eq(txn_lock_decode(put("m", "").detail, &lock), STATUS_OK);
    cr_assert(lock.ts == ts && lock.age == 41 && slice_equal(lock.part, text("k")));
}

Test(txn_phases, commit_is_known_until_forget_whatever_else_comes) {
    uint64_t ts = prewrite(1, "c", "c").commit_ts;
    ask(1, TXN_FORGET, "c", 0);
    range.next_ts += 2 * MS * TXN_REQUEST_WINDOW_MS;
    cr_assert_eq(ask(1, TXN_FINISH, "c", ts).commit_ts, ts);
    range.next_ts += 2 * MS * TXN_REQUEST_WINDOW_MS;
    ask(1, TXN_RELEASE, "c", ts);
    ask(1, TXN_HEARTBEAT, "c", 0);
    static const enum txn_phase phases[] = {TXN_CHECK, TXN_FINISH, TXN_PUSH, TXN_CHECK};
    for (size_t i = 0; i < COUNT(phases); i++) {
        struct txn_outcome outcome = ask(1, phases[i], "c", 0);
        cr_assert(outcome.result == TXN_COMMITTED && outcome.commit_ts == ts);
    }
    ask(1, TXN_FORGET, "c", 0);
    cr_assert_eq(ask(1, TXN_CHECK, "c", 0).result, TXN_ENDED);
}

Test(txn_phases, forget_ends_a_part_that_was_released_with_another) {
    prewrite(1, "c", "c");
    uint64_t ts = prewrite(1, "k", "k").commit_ts;
    for (int i = 0; i < 3; i++) {
        if (i == 1) ask(1, TXN_FINISH, "c", ts);
        begin(1, TXN_FORGET, "k");
        part.anchor = part.key;
        part.budgeted = i != 1;
        run();
        cr_assert_eq(ask(1, TXN_CHECK, "k", 0).result, i < 2 ? TXN_DONE : TXN_ENDED);
    }
}

Test(txn_phases, release_ends_a_record_in_its_own_range_alone) {
    static const char *const spans[][2] = {{"k", "l"}, {"d", ""}, {"d", "k"}, {"l", ""}};
    for (uint8_t i = 0; i < 4; i++) {
        range.span = (struct txn_span){.start = text(spans[i][0]), .end = text(spans[i][1])};
        uint64_t before = range_hash(&range);
        begin(i, TXN_RELEASE, "k");
        part.from = range.span.start;
        expect_span(run(), spans[i][1], false);
        cr_assert_eq(range_hash(&range) != before, i < 2);
        cr_assert_eq(ask(i, TXN_CHECK, "k", 0).result, i < 2 ? TXN_ENDED : TXN_REFUSED_WRONG_RANGE);
    }
}

Test(txn_phases, mark_of_an_end_lasts_for_the_whole_window) {
    range.next_ts = 10 * MS;
    ask(1, TXN_CHECK, "k", 0);
    range.next_ts += TXN_REQUEST_WINDOW_MS * MS;
    cr_assert_eq(prewrite(1, "k", "k").result, TXN_ENDED);
}

Test(txn_phases, replayed_prewrite_never_locks_later) {
    begin(1, TXN_FINISH, "c");
    keep(TXN_REFUSED_BOUND);
    expect_span(run(), "", false);
    cr_assert_eq(prewrite(2, "c", "c").result, TXN_REFUSED_BOUND);
    cr_assert_eq(prewrite(2, "c", "c").result, TXN_ENDED);
}

Test(txn_phases, refusal_is_not_kept_beside_an_open_attempt_or_without_a_request_id) {
    struct txn_lock lock;
    begin(1, TXN_PREWRITE, "c");
    build_unchanged(&build, "c", "e", 0);
    run();
    begin(2, TXN_FINISH, "c");
    keep(TXN_REFUSED_BOUND);
    cr_assert_eq(txn_lock_decode(run().detail, &lock), STATUS_OK);
    uint64_t before = range_hash(&range);
    build.command.request_id = SLICE_EMPTY;
    cr_assert_eq(run().result, TXN_ENDED);
    cr_assert_eq(range_hash(&range), before);
}

Test(txn_phases, time_to_live_ends_by_either_clock) {
    uint64_t beat_ts = ask(1, TXN_HEARTBEAT, "c", 0).commit_ts;
    prewrite(1, "c", "c");
    begin(1, TXN_PUSH, "c");
    part.expired = true;
    part.alive_ts = beat_ts - 1;
    struct txn_outcome outcome = run();
    cr_assert(outcome.result == TXN_ALIVE && outcome.commit_ts == beat_ts);
    part.alive_ts = beat_ts;
    cr_assert_eq(run().result, TXN_DONE);
    part.expired = false;
    range.next_ts = beat_ts + TXN_LOCK_TTL_MS * MS - 1;
    cr_assert_eq(run().result, TXN_ALIVE);
    cr_assert_eq(run().result, TXN_DONE);
}

static struct txn_outcome attempt(uint64_t snapshot_ts, uint64_t since_ts) {
    build_begin(&build, "request");
    build_guard(&build, TXN_GUARD_ANCHOR, "c");
    build.guards[0].version = snapshot_ts;
    build_unchanged(&build, "k", "", since_ts);
    return run();
}

static enum txn_result put_if_unchanged(const char *key, const char *end, uint64_t version) {
    build_begin(&build, "");
    build_unchanged(&build, key, end, version);
    build_put(&build, "x", "1");
    return run().result;
}

/* The reader may have seen a later value of "k", which a recovery has lost. */
Test(txn_phases, a_read_of_an_earlier_history_guards_nothing) {
    uint64_t written_ts = put("k", "1").commit_ts;
    range.span.history_ts = written_ts + 2;
    range.next_ts += 3;
    cr_assert_eq(put_if_unchanged("k", "", written_ts + 1), TXN_REFUSED_TOO_OLD);
    cr_assert_eq(put_if_unchanged("m", "", written_ts + 1), TXN_REFUSED_TOO_OLD);
    cr_assert_eq(put_if_unchanged("k", "n", written_ts + 1), TXN_REFUSED_TOO_OLD);
    cr_assert_eq(put_if_unchanged("k", "", written_ts), TXN_DONE);
    cr_assert_eq(put_if_unchanged("k", "n", written_ts + 2), TXN_DONE);
}

Test(txn_phases, too_old_keeps_out_older_attempts_alone) {
    uint64_t ts = range.next_ts;
    range.span.safe_point = 10;
    cr_assert_eq(attempt(9, 9).result, TXN_REFUSED_TOO_OLD);
    cr_assert(attempt(ts - 1, 10).other_attempt);
    cr_assert_eq(prewrite(1, "c", "c").result, TXN_REFUSED_REQUEST_ID_REUSED);
    build_begin(&build, "request");
    build_unchanged(&build, "c", "", UINT64_MAX);
    cr_assert_eq(run().result, TXN_REFUSED_REQUEST_ID_REUSED);
    cr_assert_eq(attempt(ts, 10).result, TXN_DONE);
}

/* Leaves a record at the anchor. A commit in parts is finished as by a router that recovers it. */
static void decide_request(bool is_attempt, bool in_parts, bool marks_plain,
                           enum txn_result result) {
    begin(1, TXN_PREWRITE, "c");
    if (!in_parts) build.command.part = NULL;
    if (is_attempt) build_guard(&build, TXN_GUARD_ANCHOR, "c");
    build_add(&build, "c", 1, 0, result == TXN_DONE);
    build.command.marks_plain = marks_plain;
    struct txn_outcome outcome = run();
    cr_assert_eq(outcome.result, result);
    if (!in_parts) return;
    begin(1, TXN_FINISH, "c");
    if (is_attempt && result != TXN_DONE) build_guard(&build, TXN_GUARD_ANCHOR, "c");
    build.command.marks_plain = true;
    part.commit_ts = outcome.commit_ts;
    keep(result);
    cr_assert_eq(run().result, result == TXN_DONE ? TXN_COMMITTED : TXN_ENDED);
}

Test(txn_phases, attempts_share_an_outcome_with_attempts_alone) {
    for (unsigned i = 0; i < 8; i++) {
        bool is_attempt = i & 1, in_parts = i & 2;
        enum txn_result result = i & 4 ? TXN_DONE : TXN_REFUSED_BOUND;
        start_over();
        decide_request(is_attempt, in_parts, true, result);
        enum txn_result told = is_attempt ? result : TXN_REFUSED_REQUEST_ID_REUSED;
        cr_assert_eq(attempt(UINT64_MAX, UINT64_MAX).result, told, "case %u", i);
        begin(2, TXN_PREWRITE, "c");
        part.fingerprint = 2;
        build_guard(&build, TXN_GUARD_ANCHOR, "c");
        cr_assert_eq(run().result, told, "case %u, in parts", i);
        build_begin(&build, "request");
        build_put(&build, "c", "other");
        cr_assert_eq(run().result, TXN_REFUSED_REQUEST_ID_REUSED, "case %u, a put", i);
    }
}

/* Replicas of cluster version 4 share every outcome, and all must agree on such a log. */
Test(txn_phases, a_write_that_was_logged_without_the_mark_is_shared) {
    for (int in_parts = 0; in_parts < 2; in_parts++) {
        start_over();
        decide_request(false, in_parts, false, TXN_DONE);
        cr_assert(attempt(UINT64_MAX, UINT64_MAX).other_attempt);
    }
}

Test(txn_phases, inserting_request_is_done_once) {
    for (int is_attempt = 0; is_attempt < 2; is_attempt++) {
        start_over();
        for (uint8_t id = 1; id <= 2; id++) {
            begin(id, TXN_PREWRITE, "c");
            if (is_attempt) build_guard(&build, TXN_GUARD_ANCHOR, "c");
            build_insert(&build, "c", "1");
            struct txn_outcome outcome = run();
            cr_assert(outcome.result == TXN_DONE && outcome.replayed == (id == 2));
            begin(id, TXN_FINISH, "c");
            part.commit_ts = outcome.commit_ts;
            part.inserts = !is_attempt;
            keep(TXN_DONE);
            run();
        }
    }
}

/* Splits, snapshots and expiry find it by these bytes. */
Test(txn_phases, record_lies_with_the_key_of_its_part) {
    uint64_t ts = prewrite(1, "c", "c").commit_ts;
    begin(1, TXN_FINISH, "c");
    part.commit_ts = ts;
    keep(TXN_DONE);
    build.command.request_id = SLICE_EMPTY;
    run();
    buf_assign(&kept, text("\1"));
    mvcc_encode_key(&kept, text("c"));
    buf_append_byte(&kept, 't');
    buf_append(&kept, slice_make(&part.id, sizeof(part.id)));
    struct storage_iterator *rows =
        storage_iterator_new(range.engine, NULL, STORAGE_META, SLICE_EMPTY, SLICE_EMPTY);
    storage_iterator_seek_first(rows);
    cr_assert(slice_equal(storage_iterator_key(rows), slice_from_buf(&kept)));
    storage_iterator_next(rows);
    cr_assert_not(storage_iterator_valid(rows), "a request without an id has no record");
    storage_iterator_free(rows);
}

/* ---- prewrites ---- */

Test(txn_phases, guards_are_locked_in_any_order) {
    begin(1, TXN_PREWRITE, "k");
    build_unchanged(&build, "s", "t", 0);
    build_unchanged(&build, "p", "q", 0);
    run();
    cr_assert(put("p", "").result == TXN_LOCKED && put("r", "").result == TXN_DONE);
    begin(2, TXN_PREWRITE, "k");
    for (int i = 0; i < 3; i++)
        build_guard(&build, TXN_GUARD_ABSENT, i == 1 ? "l" : "k");
    build_escrow("k", 1, 9);
    run();
    cr_assert_eq(txn_locks_count(range.locks), 5);
}

Test(txn_phases, refused_prewrite_leaves_nothing_for_the_next_command) {
    begin(1, TXN_PREWRITE, "k");
    build_add(&build, "k", 1, 0, 9);
    build_insert(&build, "k", "1");
    cr_assert_eq(range_run(&range, &build).number_count, 0);
    put("l", "1");
    cr_assert_null(range_value(&range, "k"));
}

/* The holder is about to make room. */
Test(txn_phases, nothing_is_refused_for_a_value_that_is_locked) {
    put("k", "9");
    prewrite(1, "k", "k");
    begin(2, TXN_PREWRITE, "k");
    build_add(&build, "k", 1, 0, 9);
    cr_assert_eq(run().result, TXN_LOCKED);
    build.command.part = NULL;
    cr_assert_eq(run().result, TXN_LOCKED);
}

/* ---- locks become versions ---- */

Test(txn_phases, commit_writes_what_each_kind_of_lock_says) {
    put("k", "1");
    uint64_t read_ts = put("m", "1").commit_ts;
    begin(1, TXN_PREWRITE, "k");
    build_guard(&build, TXN_GUARD_EXISTS, "m");
    build_guard(&build, TXN_GUARD_EXISTS, "k");
    build_guard(&build, TXN_GUARD_EXISTS, "m");
    build_unchanged(&build, "p", "q", 0);
    build_unchanged(&build, "q", "r", 0);
    build_delete(&build, "k");
    build_delete(&build, "l");
    uint64_t ts = run().commit_ts;
    cr_assert_eq(txn_locks_count(range.locks), 4);
    cr_assert_eq(ask(1, TXN_RELEASE, "k", range.next_ts).result, TXN_REFUSED_WRONG_RANGE);
    ask(1, TXN_RELEASE, "k", ts);
    cr_assert(!range_value(&range, "k") && range_version(&range, "k") == ts);
    cr_assert(range_version(&range, "l") == 0 && range_version(&range, "m") == read_ts);
    cr_assert_eq(txn_apply_deletions(range.apply), 1);
    cr_assert_eq(txn_apply_round_steps(range.apply), 4);
}

Test(txn_phases, finish_frees_the_anchor_beyond_its_budget_and_goes_on_when_it_is_repeated) {
    for (uint64_t commits = 0; commits < 2; commits++) {
        start_over();
        uint64_t ts = commits * prewrite(1, "c", "ABCDEcdef").commit_ts;
        txn_apply_set_steps_max(range.apply, TXN_RELEASE_SHARE);
        expect_span(ask(1, TXN_RELEASE, "c", ts), "C", true);
        cr_assert_eq(txn_locks_count(range.locks), 7);
        expect_span(ask(1, TXN_FINISH, "c", ts), "E", true);
        cr_assert(txn_locks_count(range.locks) == 4 && range_version(&range, "c") == ts);
        expect_span(ask(1, TXN_FINISH, "c", 0), "e", true);
        expect_span(ask(1, TXN_FINISH, "c", 0), "", false);
        cr_assert(txn_locks_count(range.locks) == 0 && range_version(&range, "f") == ts);
    }
}

Test(txn_phases, older_format_has_no_budget) {
    prewrite(1, "c", "cdef");
    txn_apply_set_steps_max(range.apply, TXN_RELEASE_SHARE);
    begin(1, TXN_FINISH, "c");
    part.budgeted = false;
    expect_span(run(), "", false);
    cr_assert_eq(txn_locks_count(range.locks), 0);
}

Test(txn_phases, adds_that_were_held_back_count_against_the_budget) {
    escrow(1, 1, 9);
    prewrite(1, "m", "m");
    escrow(0, 1, 9);
    txn_apply_set_steps_max(range.apply, TXN_RELEASE_SHARE);
    expect_span(ask(1, TXN_RELEASE, "k", 0), "m", true);
}

Test(txn_phases, large_value_commits_in_the_round_of_its_prewrite) {
    char value[3 * TXN_STEP_BYTES] = {0};
    begin(1, TXN_PREWRITE, "k");
    build_put(&build, "k", memset(value, 'v', sizeof(value) - 1));
    uint64_t ts = range_run(&range, &build).commit_ts;
    ask(1, TXN_RELEASE, "k", ts);
    cr_assert_eq(range_version(&range, "k"), ts);
    cr_assert_eq(txn_apply_round_steps(range.apply), 4, "an operation, a lock, and 2 KiB");
}

/* ---- escrows ---- */

/* Beside an open +4 within 10 and an open -3 within 20, and the same with the other sign. */
Test(txn_phases, escrow_is_judged_exactly_at_its_bounds) {
    static const int64_t cases[][3] = {
        {1, 5, TXN_DONE},  {2, 5, TXN_LOCKED},  {8, 5, TXN_LOCKED},  {9, 5, TXN_REFUSED_BOUND},
        {6, 99, TXN_DONE}, {7, 99, TXN_LOCKED}, {-11, 99, TXN_DONE}, {-12, 99, TXN_LOCKED}};
    for (size_t i = 0; i < 2 * COUNT(cases); i++) {
        int64_t sign = i % 2 ? -1 : 1;
        start_over();
        escrow(1, 4 * sign, 10);
        escrow(2, -3 * sign, 20);
        cr_assert_eq(escrow(3, cases[i / 2][0] * sign, cases[i / 2][1]).result, cases[i / 2][2],
                     "%zu", i);
    }
}

/* A reservation is acknowledged while its add to a new counter is still a lock. */
Test(txn_phases, give_back_waits_for_the_escrow_that_makes_its_key) {
    static const enum txn_result results[] = {TXN_LOCKED, TXN_DONE};
    uint64_t ts = escrow(1, 4, 10).commit_ts;
    for (size_t i = 0; i < COUNT(results); i++) {
        begin(2, TXN_PREWRITE, "k");
        build_escrow("k", -4, 10);
        build.ops[0].needs_key = true;
        cr_assert_eq(run().result, results[i]);
        ask(1, TXN_RELEASE, "k", ts);
    }
}

Test(txn_phases, escrow_overflows_beyond_64_bits_alone) {
    cr_assert_eq(escrow(1, INT64_MAX, 9).result, TXN_REFUSED_BOUND);
    cr_assert_eq(escrow(2, INT64_MIN, 9).result, TXN_REFUSED_BOUND);
    put("k", "-1");
    struct txn_outcome outcome = escrow(3, INT64_MIN, 9);
    cr_assert(outcome.result == TXN_REFUSED_OVERFLOW && outcome.number == 0);
}

Test(txn_phases, escrows_of_one_timestamp_make_one_version) {
    escrow(1, 1, 9);
    uint64_t ts = escrow(2, 2, 9).commit_ts;
    ask(1, TXN_RELEASE, "k", ts);
    ask(2, TXN_RELEASE, "k", ts);
    cr_assert_str_eq(range_value(&range, "k"), "3");
}

Test(txn_phases, only_an_escrow_that_is_alone_on_its_key_is_shared) {
    begin(1, TXN_PREWRITE, "k");
    build_escrow("m", 1, 9);
    build_escrow("k", 1, 9);
    build_add(&build, "n", 5, 0, 9);
    build_escrow("m", 2, 9);
    struct txn_outcome outcome = run();
    cr_assert(outcome.number_count == 1 && outcome.numbers[0] == 5);
    build_begin(&build, "");
    build_escrow("k", 1, 9);
    build_escrow("free", 1, 9);
    cr_assert_eq(run().result, TXN_DONE);
    cr_assert_str_eq(range_value(&range, "free"), "1");
    build.ops[0].escrow = false;
    cr_assert_eq(run().result, TXN_LOCKED);
    ask(1, TXN_RELEASE, "k", outcome.commit_ts);
    cr_assert_str_eq(range_value(&range, "m"), "3");
}

Test(txn_phases, add_that_is_held_back_is_no_open_attempt) {
    escrow(1, 1, 9);
    for (uint8_t id = 2; id <= 3; id++) {
        begin(id, TXN_PREWRITE, "k");
        build.command.request_id = text("request");
        build_escrow("k", 1, 9);
        struct txn_outcome outcome = run();
        cr_assert_eq(outcome.result, TXN_DONE);
        ask(id, TXN_RELEASE, "k", outcome.commit_ts);
    }
}

/* ---- failures ---- */

static enum status evaluate(void) {
    struct txn_outcome outcome;
    build.command.commit_ts = range.next_ts++;
    txn_apply_begin(range.apply, range.batch);
    range.in_round = true;
    enum status status = txn_evaluate(range.apply, &range.span, text("any encoding"),
                                      &build.command, &range.arena, &outcome);
    txn_overlay_drop(&range.apply->overlay); /* a replica stops instead */
    return status;
}

static void build_every_access(void) {
    begin(1, TXN_PREWRITE, "c");
    build_unchanged(&build, "x", "y", 0);
    build_guard(&build, TXN_GUARD_ABSENT, "z");
    build_delete(&build, "c");
    build_insert(&build, "c", "1");
    build_delete(&build, "d");
    build_escrow("e", 1, 9);
}

/* A replica that went on after a failed read would fork history. */
static void run_phases_with_fault(enum status fault) {
    for (unsigned variant = 0; variant < 4 * (TXN_PUSH + 1); variant++) {
        enum txn_phase phase = variant / 4;
        enum status status = fault;
        for (uint64_t countdown = 0; status != STATUS_OK; countdown++) {
            start_over();
            put("c", "1");
            build_every_access();
            build.command.marks_plain = variant / 2 % 2;
            if (phase == 0) build.command.part = NULL;
            if (phase > TXN_PREWRITE) {
                uint64_t ts = run().commit_ts;
                begin(1, phase, "c");
                part.commit_ts = variant % 2 * ts;
                keep(TXN_DONE);
            }
            memory_engine_fail(range.engine, MEMORY_ENGINE_READ, countdown, fault);
            status = evaluate();
            cr_assert_eq(status, memory_engine_failed(range.engine) ? fault : STATUS_OK);
        }
    }
}

Test(txn_phases, every_failed_read_comes_through) {
    run_phases_with_fault(STATUS_IO);
}

Test(txn_phases, corruption_comes_through) {
    run_phases_with_fault(STATUS_CORRUPTION);
}

/* Replaces the value of the row at that position; false: there are fewer. */
static bool damage(enum storage_family family, int position, struct slice value) {
    struct storage_iterator *rows =
        storage_iterator_new(range.engine, NULL, family, SLICE_EMPTY, SLICE_EMPTY);
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows) && position > 0;
         position--)
        storage_iterator_next(rows);
    bool found = storage_iterator_valid(rows);
    if (found) storage_batch_put(range.batch, family, storage_iterator_key(rows), value);
    storage_iterator_free(rows);
    cr_assert_eq(storage_write(range.engine, range.batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_clear(range.batch);
    return found;
}

Test(txn_phases, damaged_record_stops_every_phase_that_reads_it) {
    static const enum txn_phase phases[] = {TXN_PREWRITE, TXN_CHECK, TXN_FINISH,
                                            TXN_FORGET,   TXN_PUSH,  TXN_PUSH};
    for (size_t i = 0; i < 2 * COUNT(phases); i++) {
        start_over();
        ask(1, TXN_CHECK, "c", 0);
        ask(1, TXN_HEARTBEAT, "c", 0);
        bool of_heartbeat = i / 2 == COUNT(phases) - 1;
        cr_assert(damage(STORAGE_META, of_heartbeat, text(i % 2 ? "\1cut" : "\2 a newer format")));
        begin(1, phases[i / 2], "c");
        cr_assert_eq(evaluate(), i % 2 ? STATUS_CORRUPTION : STATUS_UNSUPPORTED);
    }
}

Test(txn_phases, damaged_lock_stops_its_commit) {
    for (int position = 0; position < 4; position++) {
        start_over();
        uint64_t ts = prewrite(1, "c", "ABCc").commit_ts;
        txn_apply_set_steps_max(range.apply, TXN_RELEASE_SHARE);
        cr_assert(damage(STORAGE_LOCK, position, text("\2cut")));
        begin(1, TXN_FINISH, "c");
        part.commit_ts = ts;
        cr_assert_eq(evaluate(), position == 2 ? STATUS_OK : STATUS_CORRUPTION, "C is left");
    }
}

/* Unlike a failing engine, a damaged row does not fail the reads that follow. */
Test(txn_phases, damaged_request_record_is_not_taken_for_none) {
    for (int i = 0; i < 4; i++) {
        start_over();
        uint64_t ts = prewrite(1, "c", "d").commit_ts;
        build_begin(&build, "request");
        build_insert(&build, "c", "1");
        build_guard(&build, TXN_GUARD_EXISTS, "c");
        run();
        cr_assert(damage(STORAGE_META, 0, text("\1cut")));
        if (i > 0) begin(i == 1 ? 2 : 1, i == 1 ? TXN_PREWRITE : TXN_FINISH, "c");
        if (i == 1) build_insert(&build, "c", "1");
        part.inserts = true;
        part.commit_ts = i == 3 ? ts : 0;
        keep(TXN_DONE);
        cr_assert_eq(evaluate(), STATUS_CORRUPTION, "%d", i);
    }
}

Test(txn_phases, damaged_value_stops_whatever_looks_at_it) {
    for (int i = 0; i < 3; i++) {
        start_over();
        put("k", "1");
        if (i == 2) {
            begin(1, TXN_PREWRITE, "c");
            build_escrow("k", 1, 9);
            run();
            escrow(0, 1, 9);
        }
        cr_assert(damage(STORAGE_DATA, 0, SLICE_EMPTY));
        begin(1, i == 2 ? TXN_FINISH : TXN_PREWRITE, "c");
        keep(TXN_REFUSED_BOUND);
        if (i == 0) build_guard(&build, TXN_GUARD_EXISTS, "k");
        if (i == 1) build_delete(&build, "k");
        if (i < 2) build_put(&build, "l", "1");
        cr_assert_eq(evaluate(), STATUS_CORRUPTION, "%d", i);
    }
}

/* ---- caches ---- */

Test(txn_phases, cache_of_rows_is_bounded_and_never_stale) {
    static uint8_t large[TXN_ROW_CACHE_ROW_BYTES_MAX];
    struct txn_row_cache cache = {0};
    struct slice value;
    txn_row_cache_put(&cache, text("k"), slice_make(large, sizeof(large) - 1));
    txn_row_cache_put(&cache, text("l"), text("1"));
    cr_assert(txn_row_cache_get(&cache, text("k"), &value));
    txn_row_cache_put(&cache, text("k"), slice_make(large, sizeof(large)));
    cr_assert_not(txn_row_cache_get(&cache, text("k"), &value));
    for (uint32_t i = 0; i < TXN_ROW_CACHE_ROWS_MAX; i++)
        txn_row_cache_put(&cache, slice_make(&i, sizeof(i)), text("1"));
    cr_assert_leq(cache.rows.count, TXN_ROW_CACHE_ROWS_MAX);
    txn_row_cache_clear(&cache);
}

Test(txn_phases, clean_up_reads_nothing_and_leaves_nothing_cached) {
    begin(1, TXN_PREWRITE, "c");
    build_put(&build, "c", "1");
    build_delete(&build, "c");
    build_put(&build, "c", "2");
    build_guard(&build, TXN_GUARD_ABSENT, "d");
    build.command.marks_plain = true;
    uint64_t ts = range_run(&range, &build).commit_ts;
    memory_engine_fail(range.engine, MEMORY_ENGINE_READ, 0, STATUS_IO);
    for (enum txn_phase phase = TXN_FINISH; phase <= TXN_FORGET; phase++) {
        range_end_round(&range);
        begin(1, phase, "c");
        part.commit_ts = ts;
        cr_assert_eq(evaluate(), STATUS_OK);
    }
    range_end_round(&range);
    cr_assert_eq(range.apply->overlay.open_locks.rows.count, 0);
    cr_assert_eq(range.apply->overlay.open_records.rows.count, 0);
}

Test(txn_phases, hot_keys_are_read_once_and_rounds_keep_no_memory) {
    build_begin(&build, "");
    build_add(&build, "k", 1, 0, 9);
    build_add(&build, "l", 1, 0, 9);
    for (int64_t sum = 1; sum < 5; sum++) {
        if (sum == 3) memory_engine_fail(range.engine, MEMORY_ENGINE_READ, 0, STATUS_IO);
        cr_assert_eq(range_run(&range, &build).numbers[0], sum);
        range_end_round(&range);
        cr_assert_eq(range.apply->overlay.arena.used_bytes, 0);
    }
}

Test(txn_phases, a_sum_is_cached_from_its_first_write_until_the_caches_are_dropped) {
    build_begin(&build, "");
    build_add(&build, "k", 1, 0, 9);
    for (int round = 0; round < 3; round++) {
        if (round == 2) range_drop_caches(&range);
        cr_assert_eq(range_run(&range, &build).result, TXN_DONE);
        cr_assert_eq(txn_apply_round_hits(range.apply), round == 1);
        cr_assert_eq(txn_apply_round_misses(range.apply), round == 2);
        range_end_round(&range);
    }
}

Test(txn_phases, empty_value_replaces_the_one_that_the_round_knew) {
    put("k", "1");
    build_begin(&build, "");
    build_equals(&build, "k", "1");
    build_put(&build, "k", "");
    cr_assert_eq(range_run(&range, &build).result, TXN_DONE);
    cr_assert_eq(run().result, TXN_REFUSED_GUARD);
}

/* Else replicas whose rounds differ would refuse different commands. */
Test(txn_phases, key_of_an_interval_counts_once_wherever_its_versions_are) {
    range.span.rules.charges_guards = true;
    txn_apply_set_steps_max(range.apply, 2 + TXN_INTERVAL_STEPS + 1);
    build_begin(&build, "");
    build_unchanged(&build, "a", "z", UINT64_MAX);
    build_put(&build, "k", "1");
    for (int i = 1; i <= 9; i++) {
        cr_assert_eq(range_run(&range, &build).result, TXN_DONE);
        if (i % 3 == 0) range_end_round(&range);
    }
}

/* A refusal is remembered for good, so none is decided while a lock is in the way. */
Test(txn_phases, locked_comes_before_too_old_and_too_much_work) {
    for (int variant = 0; variant < 4; variant++) {
        bool too_old = variant % 2, as_prewrite = variant / 2;
        enum txn_result refusal = too_old ? TXN_REFUSED_TOO_OLD : TXN_REFUSED_WORK;
        start_over();
        range.span.safe_point = prewrite(1, "k", "k").commit_ts - 1;
        if (!too_old) txn_apply_set_steps_max(range.apply, 1);
        for (int locked = 1; locked >= 0; locked--) {
            begin(2, TXN_PREWRITE, "d");
            if (!as_prewrite) build_begin(&build, "request");
            build_unchanged(&build, "d", "e", too_old ? 0 : UINT64_MAX);
            build_put(&build, "k", "2");
            cr_assert_eq(run().result, locked ? TXN_LOCKED : refusal, "variant %d", variant);
            ask(1, TXN_RELEASE, "k", 0);
        }
    }
}
