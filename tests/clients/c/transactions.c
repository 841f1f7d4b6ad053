/* The ids of transactions, and what their reads conflict with, against the cluster of calls.c. */
#include <stdio.h>
#include <string.h>

#include "tests/clients/c/connection.h"

#define FRESH_DIGITS 24U
#define ID_BYTES 65U

TestSuite(transactions, .init = set_up, .fini = tear_down);

static void copy_id(char id[ID_BYTES]) {
    cr_assert_eq(strlen(flotilla_last(db)->request_id.data), flotilla_last(db)->request_id.len);
    snprintf(id, ID_BYTES, "%s", (const char *)flotilla_last(db)->request_id.data);
}

static enum flotilla_code count(struct flotilla_txn *txn, void *key) {
    struct flotilla_row row = {.key = *(struct flotilla_bytes *)key};
    enum flotilla_code code = flotilla_txn_get(txn, &row, 1);
    return code == FLOTILLA_OK ? flotilla_txn_add(txn, row.key, 1, NULL) : code;
}

Test(transactions, the_id_begins_with_the_first_key_and_alone_finds_the_outcome) {
    static const char long_key[] = "z123456789012345678901234567890123456789 and more";
    struct {
        struct flotilla_bytes key;
        size_t prefix_len;
    } cases[] = {{T("zebra"), 5}, {{"zo\0o", 4}, 2}, {T("zu\xff"), 2}, {T(long_key), 40}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char id[ID_BYTES];
        OK(flotilla_run(db, NULL, count, &cases[i].key));
        const uint64_t version = flotilla_last(db)->version;
        copy_id(id);
        cr_assert_eq(strlen(id), cases[i].prefix_len + FRESH_DIGITS);
        cr_assert_arr_eq(id, cases[i].key.data, cases[i].prefix_len);
        const struct flotilla_txn_options again = {.size = sizeof(again), .request_id = T(id)};
        struct flotilla_bytes other = T("another first key");
        OK(flotilla_run(db, &again, count, &other));
        cr_assert(flotilla_last(db)->replayed);
        OK(flotilla_status(db, T(id), T(""), 30000));
        cr_assert_eq(flotilla_last(db)->version, version);
    }
}

Test(transactions, an_id_that_the_program_has_seen_stays) {
    char seen[ID_BYTES], committed[ID_BYTES];
    struct flotilla_txn *txn = flotilla_begin(db, NULL);
    copy_id(seen);
    OK(flotilla_txn_put(txn, T("zoo"), T("")));
    OK(flotilla_commit(txn));
    copy_id(committed);
    flotilla_txn_free(txn);
    cr_assert_str_eq(committed, seen);
}

static enum flotilla_code wander(struct flotilla_txn *txn, void *first_id) {
    const bool is_first = *(char *)first_id == 0;
    OK(flotilla_txn_put(txn, T(is_first ? "wander/1" : "another/2"), T("")));
    if (is_first) copy_id(first_id);
    return is_first ? FLOTILLA_CONFLICT : FLOTILLA_OK;
}

Test(transactions, all_runs_keep_the_id_of_the_first) {
    char first[ID_BYTES] = "", last[ID_BYTES];
    OK(flotilla_run(db, NULL, wander, first));
    copy_id(last);
    cr_assert_str_eq(last, first);
    cr_assert_arr_eq(last, "wander/1", 8);
}

static enum flotilla_code book(struct flotilla_txn *txn, void *result) {
    struct flotilla_row row = {.key = T("scoped/seat")};
    enum flotilla_code code = flotilla_txn_get(txn, &row, 1);
    if (code != FLOTILLA_OK) return code;
    if (row.found) return FLOTILLA_REFUSED;
    code = flotilla_txn_put(txn, row.key, T("taken"));
    return code == FLOTILLA_OK && result ? flotilla_txn_set_result(txn, T(result)) : code;
}

Test(transactions, a_scope_keeps_the_outcome_and_no_result) {
    struct flotilla_txn_options options = {
        .size = sizeof(options), .idempotency_key = T("in scope"), .scope = T("scoped/seat")};
    enum flotilla_outcome outcome;
    EXPECT(flotilla_run(db, &options, book, (char[]){"booked"}), FLOTILLA_INVALID);
    OK(flotilla_run(db, &options, book, NULL));
    OK(flotilla_run(db, &options, book, NULL));
    cr_assert(flotilla_last(db)->replayed);
    OK(flotilla_look_up(db, options.idempotency_key, 0, &outcome));
    cr_assert_eq(outcome, FLOTILLA_OUTCOME_NONE);
    options.same_steps = true; /* a body that gives up then looks the key up */
    EXPECT(flotilla_run(db, &options, book, NULL), FLOTILLA_UNKNOWN);
}

/* ---- conflicts ---- */

struct scan {
    struct flotilla_interval interval;
    struct flotilla_txn_scan_options options;
    int rows_wanted;
};

static bool take(void *rows_wanted, const struct flotilla_row *row) {
    return --*(int *)rows_wanted != 0;
}

static bool conflicts(struct scan scan, const char *key) {
    struct flotilla_row before;
    struct flotilla_txn *txn = flotilla_begin(db, NULL);
    scan.interval.start = T("early/");
    scan.interval.prefix = true;
    scan.options.size = sizeof(scan.options);
    OK(flotilla_txn_scan_with(txn, &scan.interval, &scan.options, take, &scan.rows_wanted));
    OK(flotilla_get(db, T(key), NULL, &before));
    OK(flotilla_put(db, T(key), T(""), NULL));
    OK(flotilla_txn_put(txn, T("early"), T("")));
    const enum flotilla_code code = flotilla_commit(txn);
    if (code != FLOTILLA_OK) {
        EXPECT(code, FLOTILLA_CONFLICT);
        cr_assert_str_eq(flotilla_last(db)->key.data, key);
    }
    flotilla_txn_free(txn);
    if (!before.found) OK(flotilla_delete(db, T(key), NULL));
    return code != FLOTILLA_OK;
}

static void expect_conflicts(struct scan scan, const char *names) {
    for (char key[] = "early/a"; key[6] <= 'e'; key[6]++)
        cr_assert_eq(conflicts(scan, key), strchr(names, key[6]) != NULL, "%s: %s", names, key);
}

Test(transactions, a_scan_conflicts_up_to_the_last_row_taken) {
    OK(flotilla_put(db, T("early/b"), T(""), NULL));
    OK(flotilla_put(db, T("early/d"), T(""), NULL));
    expect_conflicts((struct scan){0}, "abcde");
    expect_conflicts((struct scan){.rows_wanted = 1}, "ab");
    expect_conflicts((struct scan){.rows_wanted = 1, .interval.reverse = true}, "de");
    expect_conflicts((struct scan){.interval.row_limit = 2}, "abcd");
    expect_conflicts((struct scan){.interval.row_limit = 3}, "abcde");
    expect_conflicts((struct scan){.options.snapshot = true}, "");
}

Test(transactions, a_snapshot_get_causes_no_conflict) {
    struct flotilla_row row = {.key = T("glance")};
    struct flotilla_txn *txn = flotilla_begin(db, NULL);
    OK(flotilla_txn_get_snapshot(txn, &row, 1));
    OK(flotilla_put(db, row.key, T("changed"), NULL));
    OK(flotilla_txn_put(txn, T("glanced"), T("")));
    OK(flotilla_commit(txn));
    flotilla_txn_free(txn);
}

Test(transactions, a_locked_scan_keeps_writers_out_until_its_end) {
    const struct flotilla_interval interval = {.start = T("fenced/"), .prefix = true};
    struct flotilla_txn_scan_options options = {.size = sizeof(options), .lock = true};
    const struct flotilla_write_options brief = {.size = sizeof(brief), .timeout_ms = 200};
    enum flotilla_code put = FLOTILLA_OK;
    for (int round = 0; round < 10 && put == FLOTILLA_OK; round++) { /* a stall may cost the lock */
        struct flotilla_txn *txn = flotilla_begin(db, NULL);
        options.snapshot = true;
        EXPECT(flotilla_txn_scan_with(txn, &interval, &options, take, &(int){0}), FLOTILLA_INVALID);
        options.snapshot = false;
        OK(flotilla_txn_scan_with(txn, &interval, &options, take, &(int){0}));
        put = flotilla_put(db, T("fenced/1"), T(""), &brief);
        flotilla_txn_free(txn);
    }
    cr_assert_neq(put, FLOTILLA_OK);
    OK(flotilla_put(db, T("fenced/2"), T(""), NULL));
}

/* The first run has a conflict. The next one goes on until its deadline. */
static enum flotilla_code starve(struct flotilla_txn *txn, void *runs) {
    struct flotilla_row row = {.key = T("starved")};
    enum flotilla_code code = flotilla_txn_get(txn, &row, 1);
    if (code != FLOTILLA_OK) return code;
    if (++*(int *)runs == 1) {
        OK(flotilla_put(db, row.key, T(""), NULL));
        return flotilla_txn_put(txn, T("starved too"), T(""));
    }
    while (code == FLOTILLA_OK)
        code = flotilla_txn_get(txn, &row, 1);
    return code;
}

/* The time doubles until the second run has begun in it. */
Test(transactions, a_deadline_hides_no_conflict) {
    struct flotilla_txn_options options = {.size = sizeof(options), .timeout_ms = 100};
    enum flotilla_code code = FLOTILLA_OK;
    for (int runs = 0; runs < 2 || code != FLOTILLA_CONFLICT; options.timeout_ms *= 2) {
        cr_assert_lt(options.timeout_ms, 30000, "%s", flotilla_last(db)->text);
        runs = 0;
        code = flotilla_run(db, &options, starve, &runs);
    }
    const struct flotilla_report *report = flotilla_last(db);
    cr_assert_str_eq(report->key.data, "starved");
    cr_assert(strstr(report->text, "flotilla_txn_scan_with"), "%s", report->text);
    cr_assert_null(strstr(report->text, "request id"), "%s", report->text);
}
