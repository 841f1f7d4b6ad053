/* Interactive transactions over a router with the ranges [, g), [g, p) and [p, ). */
#include <stdio.h>

#include "router/interactive/interactive.h"
#include "tests/range/harness/router_fake.h"

static struct fake fake;
static struct answer answer;
static struct router_txn *txn;
static struct router_txn_outcome told;

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    router_submit(fake.router, request, fake.now_us, done, done_ctx);
}

static uint64_t now_us(void *ctx) {
    return fake.now_us;
}

static const struct router_port port = {.submit = submit, .now_us = now_us};

static void run(void) {
    fake_run(&fake, fake.now_us + FAKE_SECOND);
}

static void store(const char *key, const char *value) {
    fake_put(&fake, key, value, NULL, &answer);
    run();
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
}

static const char *stored(void) {
    fake_scan(&fake, "", "", false, 0, &answer);
    run();
    return answer.rows;
}

static void begin_with(struct router_txn_options options) {
    static uint32_t number;
    number++;
    if (options.request_id.len == 0) options.request_id = slice_make(&number, sizeof(number));
    router_txn_free(txn);
    txn = router_txn_new(&port, &options);
}

static void begin(void) {
    begin_with((struct router_txn_options){0});
}

static void set_up(void) {
    fake_start_warm(&fake, 1);
    store("a", "1");
    store("h", "2");
    store("q", "3");
    begin();
}

static void tear_down(void) {
    router_txn_free(txn);
    fake_done(&fake);
}

TestSuite(router_interactive, .init = set_up, .fini = tear_down);

static const char *ask(struct router_request request, bool for_update) {
    answer = (struct answer){.fake = &fake};
    router_txn_read(txn, &request, for_update, answer_set, &answer);
    run();
    cr_assert_eq(answer.times, 1);
    return answer.rows;
}

static const char *get(const char *text, bool for_update) {
    struct slice key = slice_from_text(text);
    return ask((struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = &key}, for_update);
}

static const char *scan(const char *start, const char *end, bool reverse, uint32_t rows) {
    return ask((struct router_request){.op = ROUTER_SCAN,
                                       .start = slice_from_text(start),
                                       .end = slice_from_text(end),
                                       .reverse = reverse,
                                       .row_limit = rows},
               false);
}

static void change(enum txn_op_kind kind, const char *key, const char *value) {
    router_txn_write(txn, &(struct txn_op){.kind = kind,
                                           .key = slice_from_text(key),
                                           .value = slice_from_text(value)});
}

static void add(const char *key, int64_t delta) {
    router_txn_write(
        txn, &(struct txn_op){
                 .kind = TXN_OP_ADD, .key = slice_from_text(key), .delta = delta, .maximum = 100});
}

static void on_outcome(void *ctx, const struct router_txn_outcome *outcome) {
    told = *outcome;
}

static enum router_txn_state commit(void) {
    told = (struct router_txn_outcome){0};
    router_txn_commit(txn, on_outcome, NULL);
    run();
    return told.state;
}

static enum router_txn_state status(void) {
    struct router_txn_view view = router_txn_view(txn);
    told = (struct router_txn_outcome){0};
    router_txn_status(&port, view.request_id, view.anchor, 0, on_outcome, NULL);
    run();
    return told.state;
}

Test(router_interactive, reads_one_snapshot) {
    cr_assert_str_eq(get("a", false), "a=1,");
    store("a", "8");
    store("q", "9");
    cr_assert_str_eq(scan("", "", false, 0), "a=1,h=2,q=3,");
    cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
    begin_with((struct router_txn_options){.at = told.commit_ts});
    cr_assert_str_eq(get("q", false), "q=3,");
    change(TXN_OP_PUT, "q", "4");
    cr_assert_eq(commit(), ROUTER_TXN_INVALID);
}

Test(router_interactive, reads_its_own_writes_in_pages_of_any_size) {
    static const char *const wanted[] = {"b=7,c=x,h=12,q=3,z=4,", "z=4,q=3,h=12,c=x,b=7,"};
    change(TXN_OP_DELETE, "a", "");
    change(TXN_OP_PUT, "b", "5");
    change(TXN_OP_INSERT, "c", "x");
    add("b", 2);
    add("h", 4);
    add("h", 6);
    add("z", 4);
    cr_assert_str_eq(get("a", false), "-,");
    cr_assert_str_eq(get("h", false), "h=12,");
    for (uint32_t i = 0; i < 12; i++) {
        uint32_t reverse = i % 2, limit = 1 + i / 2;
        struct router_request request = {.op = ROUTER_SCAN, .reverse = reverse, .row_limit = limit};
        struct buf rows = {0}, resume = {0};
        do {
            buf_printf(&rows, "%s", ask(request, false));
            cr_assert_leq(answer.row_count, limit);
            const struct router_interval page = router_txn_view(txn).guarded;
            buf_assign(&resume, reverse ? page.start : page.end);
            *(reverse ? &request.end : &request.start) = slice_from_buf(&resume);
        } while (answer.more);
        buf_done(&resume);
        cr_assert(slice_equal(slice_from_buf(&rows), slice_from_text(wanted[reverse])), "%u", i);
        buf_done(&rows);
    }
    cr_assert_str_eq(stored(), "a=1,h=2,q=3,");
    cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
    cr_assert_str_eq(stored(), wanted[0]);
}

Test(router_interactive, conflicts_with_a_write_to_what_it_found_absent) {
    cr_assert_str_eq(get("r", false), "-,");
    change(TXN_OP_PUT, "a", "7");
    store("r", "1");
    cr_assert_eq(commit(), ROUTER_TXN_CONFLICT);
    cr_assert(slice_equal(told.key, SLICE_LITERAL("r")));
    cr_assert_str_eq(stored(), "a=1,h=2,q=3,r=1,");
}

Test(router_interactive, conflicts_with_phantoms_as_far_as_it_has_scanned) {
    static const char *const phantoms[] = {"\x01", "i", "\xff\xff"};
    for (size_t i = 0; i < 3; i++) {
        (void)scan("", "", false, 0);
        change(TXN_OP_PUT, "a", "7");
        store(phantoms[i], "1");
        cr_assert_eq(commit(), ROUTER_TXN_CONFLICT);
        begin();
    }
    cr_assert_str_eq(scan("b", "", false, 1), "h=2,");
    change(TXN_OP_PUT, "a", "7");
    store("j", "1");
    cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
}

/* No guard can end behind it, but a scan can. */
Test(router_interactive, guards_the_last_of_all_keys) {
    static char last[TXN_KEY_BYTES_MAX + 1];
    memset(last, 0xff, TXN_KEY_BYTES_MAX);
    cr_assert_str_eq(scan("r", "", true, 0), "");
    change(TXN_OP_PUT, "a", "7");
    store(last, "1");
    cr_assert_eq(commit(), ROUTER_TXN_CONFLICT);
}

Test(router_interactive, add_conflicts_only_when_it_was_read) {
    (void)get("a", false);
    add("h", 1);
    store("h", "10");
    cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
    begin();
    add("h", 1);
    cr_assert_str_eq(get("h", false), "h=12,");
    store("h", "20");
    cr_assert_eq(commit(), ROUTER_TXN_CONFLICT);
    begin();
    add("a", 1);
    add("h", 81);
    cr_assert_eq(commit(), ROUTER_TXN_REFUSED);
    cr_assert(told.refusal == TXN_REFUSED_BOUND && slice_equal(told.key, SLICE_LITERAL("h")));
}

Test(router_interactive, snapshot_isolation_guards_writes_and_reads_for_update) {
    static const char *const keys[] = {"a", "h", "q"};
    for (size_t i = 0; i < 3; i++) {
        begin_with((struct router_txn_options){.snapshot_isolation = true});
        (void)get("a", false);
        (void)get("h", true);
        change(TXN_OP_PUT, "q", "7");
        store(keys[i], "9");
        cr_assert_eq(commit(), i == 0 ? ROUTER_TXN_COMMITTED : ROUTER_TXN_CONFLICT);
    }
}

Test(router_interactive, snapshot_isolation_guards_every_write) {
    static const char *const keys[] = {"a", "h", "q"};
    for (size_t i = 0; i < 3; i++) {
        begin_with((struct router_txn_options){.snapshot_isolation = true});
        (void)get("b", false);
        for (size_t k = 0; k < 3; k++)
            change(TXN_OP_PUT, keys[k], "7");
        store(keys[i], "9");
        cr_assert_eq(commit(), ROUTER_TXN_CONFLICT, "%s", keys[i]);
    }
}

Test(router_interactive, rolls_back_to_a_savepoint) {
    change(TXN_OP_PUT, "a", "5");
    uint64_t savepoint = router_txn_view(txn).savepoint;
    change(TXN_OP_PUT, "a", "6");
    change(TXN_OP_INSERT, "q", "7");
    router_txn_roll_back_to(txn, savepoint);
    cr_assert_str_eq(get("a", false), "a=5,");
    cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
    cr_assert_str_eq(stored(), "a=5,h=2,q=3,");
}

Test(router_interactive, ends_at_its_limits) {
    static uint8_t large[TXN_VALUE_BYTES_MAX];
    for (uint32_t i = 0; i <= TXN_COMMAND_PARTS_MAX; i++) {
        cr_assert_eq(router_txn_view(txn).outcome.state, ROUTER_TXN_OPEN);
        change(TXN_OP_PUT, "a", "5");
    }
    cr_assert_eq(router_txn_view(txn).outcome.state, ROUTER_TXN_TOO_LARGE);
    begin();
    for (uint32_t i = 0; i < 10; i++)
        router_txn_write(txn, &(struct txn_op){.kind = TXN_OP_PUT,
                                               .key = SLICE_LITERAL("a"),
                                               .value = {large, sizeof(large)}});
    cr_assert_eq(router_txn_view(txn).outcome.state, ROUTER_TXN_TOO_LARGE);
    begin();
    change(TXN_OP_PUT, "a", "5");
    change(TXN_OP_PUT, "", "5");
    cr_assert_eq(commit(), ROUTER_TXN_INVALID);
    begin();
    change(TXN_OP_PUT, "a", "5");
    fake.now_us += ROUTER_TXN_TIMEOUT_US_MAX;
    cr_assert_eq(commit(), ROUTER_TXN_DEADLINE);
    cr_assert_str_eq(stored(), "a=1,h=2,q=3,");
}

Test(router_interactive, may_be_freed_while_it_commits) {
    change(TXN_OP_PUT, "a", "5");
    router_txn_commit(txn, on_outcome, NULL);
    begin();
    run();
    cr_assert_eq(told.state, ROUTER_TXN_OPEN);
    cr_assert_str_eq(stored(), "a=5,h=2,q=3,");
}

/* With and without an insert, in one range and in two. */
static void begin_variant(uint32_t variant) {
    begin();
    change(variant % 2 ? TXN_OP_INSERT : TXN_OP_PUT, (char[]){(char)('b' + variant), 0}, "5");
    if (variant >= 2) change(TXN_OP_PUT, "q", "5");
}

Test(router_interactive, status_tells_of_a_commit) {
    for (uint32_t variant = 0; variant < 4; variant++) {
        begin_variant(variant);
        cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
        uint64_t commit_ts = told.commit_ts;
        for (int i = 0; i < 2; i++)
            cr_assert(status() == ROUTER_TXN_COMMITTED && told.commit_ts == commit_ts);
    }
}

Test(router_interactive, status_keeps_a_late_commit_out) {
    for (uint32_t variant = 0; variant < 4; variant++) {
        begin_variant(variant);
        cr_assert_eq(status(), ROUTER_TXN_ABORTED);
        cr_assert_eq(commit(), ROUTER_TXN_REFUSED);
        cr_assert_eq(status(), ROUTER_TXN_ABORTED);
    }
    cr_assert_str_eq(stored(), "a=1,h=2,q=3,");
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

/* No attempt of an interactive transaction: so its record is of the inserting kind. */
static void insert_in_one_request(const char *key) {
    struct txn_op op = {
        .kind = TXN_OP_INSERT, .key = slice_from_text(key), .value = SLICE_LITERAL("5")};
    const struct txn_command command = {.request_id = op.key, .op_count = 1, .ops = &op};
    fake_submit(&fake, &(struct router_request){.op = ROUTER_WRITE, .command = &command}, &answer);
    run();
    cr_assert_eq(answer.times, 1);
}

static enum router_txn_state status_of(const char *id) {
    told = (struct router_txn_outcome){0};
    router_txn_status(&port, slice_from_text(id), SLICE_EMPTY, 0, on_outcome, NULL);
    run();
    return told.state;
}

Test(router_interactive, status_covers_a_request_that_inserts) {
    insert_in_one_request("b");
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(status_of("b"), ROUTER_TXN_COMMITTED);
        cr_assert_eq(status_of("c"), ROUTER_TXN_ABORTED);
        insert_in_one_request("c");
    }
    cr_assert_str_eq(stored(), "a=1,b=5,h=2,q=3,");
}

/* The router dies when both parts are locked: that is a commit of which there is no record yet. */
Test(router_interactive, status_waits_for_a_locked_anchor) {
    (void)get("a", true);
    (void)get("q", true);
    router_txn_commit(txn, on_outcome, NULL);
    for (int i = 0; i < 100000 && txn_locks_count(fake.locks) < 3; i++)
        fake_run(&fake, fake.now_us + 1);
    fake_new_router(&fake);
    cr_assert_eq(told.state, ROUTER_TXN_UNKNOWN);
    cr_assert_eq(status(), ROUTER_TXN_COMMITTED);
}

/* Reads "a" and adds to it. Ids from "g" on lie in another range. */
static void begin_attempt(const char *id) {
    begin_with((struct router_txn_options){.request_id = slice_from_text(id)});
    cr_assert(slice_equal(router_txn_view(txn).anchor, slice_from_text(id)));
    (void)get("a", false);
    add("a", 1);
}

static const char *const ids[] = {"b-id", "r-id"};

Test(router_interactive, attempts_that_differ_commit_once) {
    for (size_t i = 0; i < 2; i++) {
        begin_attempt(ids[i]);
        cr_assert(commit() == ROUTER_TXN_COMMITTED && !told.replayed);
        uint64_t commit_ts = told.commit_ts;
        for (int variant = 0; variant < 3; variant++) {
            begin_attempt(ids[i]);
            if (variant > 0) router_txn_roll_back_to(txn, 0);
            if (variant == 2) change(TXN_OP_INSERT, "i", "5");
            cr_assert(commit() == ROUTER_TXN_COMMITTED && told.replayed);
            cr_assert_eq(told.commit_ts, commit_ts);
        }
    }
    cr_assert_str_eq(stored(), "a=3,h=2,q=3,");
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

static void lose_a_race(const char *id) {
    begin_attempt(id);
    (void)get("c", false);
    store("c", "0");
    cr_assert_eq(commit(), ROUTER_TXN_CONFLICT);
    cr_assert(slice_equal(told.key, SLICE_LITERAL("c")));
}

Test(router_interactive, conflict_ends_older_attempts_and_not_the_request_id) {
    for (size_t i = 0; i < 2; i++) {
        begin_attempt(ids[i]);
        struct router_txn *late = txn;
        txn = NULL;
        lose_a_race(ids[i]);
        lose_a_race(ids[i]);
        router_txn_free(txn);
        txn = late;
        cr_assert_eq(commit(), ROUTER_TXN_CONFLICT);
        begin_attempt(ids[i]);
        cr_assert(commit() == ROUTER_TXN_COMMITTED && !told.replayed);
        cr_assert_eq(status(), ROUTER_TXN_COMMITTED);
    }
    cr_assert_str_eq(stored(), "a=3,c=0,h=2,q=3,");
}

Test(router_interactive, status_after_a_conflict_is_for_good) {
    for (size_t i = 0; i < 2; i++) {
        lose_a_race(ids[i]);
        cr_assert_eq(status(), ROUTER_TXN_ABORTED);
        begin_attempt(ids[i]);
        cr_assert_eq(commit(), ROUTER_TXN_REFUSED);
    }
}

Test(router_interactive, recovered_commit_replaces_a_conflict) {
    lose_a_race("r-id");
    begin_attempt("r-id");
    router_txn_commit(txn, on_outcome, NULL);
    for (int i = 0; i < 100000 && txn_locks_count(fake.locks) < 3; i++)
        fake_run(&fake, fake.now_us + 1);
    fake_new_router(&fake);
    cr_assert_eq(told.state, ROUTER_TXN_UNKNOWN);
    (void)commit(); /* it may have to outwait the locks */
    fake_run(&fake, fake.now_us + 4 * FAKE_SECOND);
    cr_assert(told.state == ROUTER_TXN_COMMITTED && !told.replayed);
    cr_assert_str_eq(stored(), "a=2,c=0,h=2,q=3,");
}

/* Both take the next number from "q", and insert its row. */
static void begin_numbering(const char *id, const char *row, enum txn_priority priority) {
    begin_with(
        (struct router_txn_options){.request_id = slice_from_text(id), .priority = priority});
    (void)get("q", false);
    change(TXN_OP_PUT, "q", "4");
    change(TXN_OP_INSERT, row, id);
}

/* The loser finds the winner's row, while the winner's lock hides that its read is stale. */
Test(router_interactive, insert_after_a_stale_read_is_a_conflict) {
    begin_numbering("d-id", "b3", TXN_PRIORITY_LOW);
    struct router_txn *loser = txn;
    txn = NULL;
    begin_numbering("c-id", "b3", TXN_PRIORITY_NORMAL);
    router_txn_commit(txn, on_outcome, NULL);
    for (int i = 0; i < 100000 && (told.commit_ts == 0 || txn_locks_count(fake.locks) > 1); i++)
        fake_run(&fake, fake.now_us + 1);
    fake.config.seed++;
    fake_new_router(&fake);
    cr_assert_eq(txn_locks_count(fake.locks), 1);
    router_txn_free(txn);
    txn = loser;
    cr_assert_eq(commit(), ROUTER_TXN_CONFLICT);
    begin_numbering("d-id", "b4", TXN_PRIORITY_LOW);
    cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
    begin_numbering("e-id", "b4", TXN_PRIORITY_LOW);
    cr_assert_eq(commit(), ROUTER_TXN_REFUSED);
}

static const char *lock(const char *text) {
    struct slice key = slice_from_text(text);
    answer = (struct answer){.fake = &fake};
    router_txn_lock(txn, &(struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = &key},
                    answer_set, &answer);
    run();
    return answer.rows;
}

Test(router_interactive, lock_reads_the_newest_and_the_commit_checks_all) {
    enum { CALM, LOCK_LOST, OLD_VALUE_SEEN, OTHER_READ_CHANGED, VARIANTS };
    for (int variant = CALM; variant < VARIANTS; variant++) {
        store("q", "3");
        begin();
        (void)get("a", false);
        store("q", "4");
        if (variant == OTHER_READ_CHANGED) store("a", "5");
        cr_assert_str_eq(lock("q"), "q=4,");
        if (variant == LOCK_LOST) store("q", "5");
        if (variant == OLD_VALUE_SEEN) cr_assert_str_eq(get("q", false), "q=3,");
        cr_assert_eq(commit(), variant == CALM ? ROUTER_TXN_COMMITTED : ROUTER_TXN_CONFLICT);
    }
}

Test(router_interactive, lock_under_snapshot_isolation_loses_no_update) {
    for (int reads_first = 0; reads_first < 2; reads_first++) {
        begin_with((struct router_txn_options){.snapshot_isolation = true});
        (void)lock("a");
        if (reads_first) (void)get("q", false);
        store("q", "9");
        (void)lock("q");
        change(TXN_OP_PUT, "q", "4");
        cr_assert_eq(commit(), reads_first ? ROUTER_TXN_CONFLICT : ROUTER_TXN_COMMITTED);
    }
}

Test(router_interactive, snapshot_follows_locks_until_a_plain_read) {
    (void)lock("a");
    store("h", "7");
    (void)lock("q");
    cr_assert_str_eq(get("h", false), "h=7,");
    cr_assert_eq(commit(), ROUTER_TXN_COMMITTED);
}

/* Outside of transactions: a get of one range pays for no timestamp. */
Test(router_interactive, plain_reads_of_several_ranges_are_one_cut) {
    const struct slice keys[] = {SLICE_LITERAL("a"), SLICE_LITERAL("b"), SLICE_LITERAL("q")};
    for (uint32_t i = 0; i < 8; i++) {
        bool spans = i & 1, per_range = i & 2;
        const struct router_request request = {.op = i & 4 ? ROUTER_GET : ROUTER_SCAN,
                                               .per_range = per_range,
                                               .keys = keys,
                                               .key_count = spans ? 3 : 2,
                                               .end = slice_from_text(spans ? "z" : "g")};
        fake_submit(&fake, &request, &answer);
        run();
        cr_assert_eq(answer.code, ROUTER_OK);
        cr_assert_eq(answer.as_of > 0, (spans || request.op == ROUTER_SCAN) && !per_range, "%u", i);
    }
    store("c", "4");
    fake_scan(&fake, "", "g", false, 1, &answer);
    run();
    cr_assert(answer.row_count == 1 && answer.more && answer.as_of > 0);
    fake_split(&fake, keys[1]); /* which the router learns by a refusal */
    fake_get(&fake, (const char *[]){"a", "b"}, 2, &answer);
    run();
    cr_assert_gt(answer.as_of, 0);
}

/* All rows from `start` on, a page at a time, of the scan that has this id. */
static const char *rest_of(uint64_t scan_id, const char *start, uint32_t page_rows) {
    static char rows[256];
    char from[sizeof(answer.resume)];
    (void)snprintf(from, sizeof(from), "%s", start);
    size_t from_len = strlen(from);
    rows[0] = 0;
    do {
        router_txn_continue_scan(txn, scan_id);
        const size_t len = strlen(rows);
        const struct router_request page = {
            .op = ROUTER_SCAN, .start = slice_make(from, from_len), .row_limit = page_rows};
        cr_assert_lt(snprintf(rows + len, sizeof(rows) - len, "%s", ask(page, false)),
                     (int)(sizeof(rows) - len));
        scan_id = router_txn_view(txn).scan_id;
        memcpy(from, answer.resume, sizeof(from));
        from_len = answer.resume_len;
    } while (answer.more);
    return rows;
}

Test(router_interactive, later_pages_show_the_writes_of_the_first_whatever_follows) {
    add("h", 10);
    const uint64_t savepoint = router_txn_view(txn).savepoint;
    add("h", 20);
    change(TXN_OP_PUT, "k", "early");
    change(TXN_OP_DELETE, "q", "");
    cr_assert_str_eq(scan("", "", false, 1), "a=1,");
    const uint64_t scan_id = router_txn_view(txn).scan_id;
    router_txn_roll_back_to(txn, savepoint);
    add("h", 40);
    change(TXN_OP_PUT, "m", "late");
    cr_assert_str_eq(get("h", false), "h=52,");
    for (uint32_t page_rows = 0; page_rows < 3; page_rows++) {
        cr_assert_str_eq(rest_of(scan_id, "b", page_rows), "h=32,k=early,");
        cr_assert_str_eq(rest_of(0, "b", page_rows), "h=52,m=late,q=3,");
    }
}

Test(router_interactive, scan_that_began_before_all_writes_shows_none_but_only_in_its_transaction) {
    (void)scan("", "", false, 1);
    const uint64_t scan_id = router_txn_view(txn).scan_id;
    change(TXN_OP_PUT, "m", "late");
    cr_assert_str_eq(rest_of(scan_id, "b", 1), "h=2,q=3,");
    begin();
    change(TXN_OP_PUT, "m", "late");
    cr_assert_str_eq(rest_of(scan_id, "b", 1), "h=2,m=late,q=3,");
}
