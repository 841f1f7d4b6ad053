/* Keys that expire, against the cluster of calls.c. */
#include "tests/clients/c/connection.h"

#define HOUR_MS 3600000U
#define SLACK_MS 10000U
#define LATE_MS UINT64_C(4102444800000) /* the year 2100 */

static const struct flotilla_expiry late = {.expires_at_ms = LATE_MS};
static const struct flotilla_expiry window = {.ttl_ms = HOUR_MS, .keep_ttl = true};

TestSuite(deadlines, .init = set_up, .fini = tear_down);

static uint64_t deadline_of(const char *key) {
    struct flotilla_row row;
    OK(flotilla_get(db, T(key), NULL, &row));
    cr_assert(row.found, "%s", key);
    return flotilla_row_expires_at_ms(&row);
}

static void expect_an_hour(const char *key) {
    uint64_t version = 0;
    OK(flotilla_current_version(db, 0, &version));
    const uint64_t left_ms = deadline_of(key) - flotilla_time_of_version(version);
    cr_assert(left_ms > HOUR_MS - SLACK_MS && left_ms < HOUR_MS + SLACK_MS, "%s", key);
}

static bool count_late(void *ctx, const struct flotilla_row *row) {
    *(unsigned *)ctx += flotilla_row_expires_at_ms(row) == LATE_MS;
    return true;
}

static unsigned late_keys(const char *prefix) {
    const struct flotilla_interval interval = {.start = T(prefix), .prefix = true};
    unsigned count = 0;
    OK(flotilla_scan(db, &interval, NULL, count_late, &count));
    return count;
}

Test(deadlines, a_put_sets_keeps_and_removes_a_deadline) {
    OK(flotilla_put_with_expiry(db, T("due/put"), T("1"), &late, NULL));
    OK(flotilla_put_with_expiry(db, T("due/put"), T("2"), &window, NULL));
    cr_assert_eq(deadline_of("due/put"), LATE_MS);
    OK(flotilla_put(db, T("due/put"), T("3"), NULL));
    cr_assert_eq(deadline_of("due/put"), 0);
    const struct flotilla_expiry in_seconds = {.expires_at_ms = LATE_MS / 1000};
    EXPECT(flotilla_put_with_expiry(db, T("due/put"), T("4"), &in_seconds, NULL), FLOTILLA_INVALID);
}

Test(deadlines, each_operation_of_a_write_takes_one) {
    const struct flotilla_add_options counted = {.size = sizeof(counted), .expiry = &window};
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_put_with_expiry(command, T("due/write/put"), T("1"), &late);
    flotilla_command_insert_with_expiry(command, T("due/write/insert"), T("1"), &late);
    flotilla_command_max_with_expiry(command, T("due/write/max"), 1, &late);
    flotilla_command_min_with_expiry(command, T("due/write/min"), 1, &late);
    flotilla_command_add_with(command, T("the/write/add"), "1", &counted);
    OK(flotilla_write(db, command, NULL));
    flotilla_command_free(command);
    cr_assert_eq(late_keys("due/write/"), 4);
    expect_an_hour("the/write/add");
}

Test(deadlines, a_transaction_writes_and_reads_them) {
    const struct flotilla_add_options counted = {.size = sizeof(counted), .expiry = &window};
    struct flotilla_row rows[] = {{.key = T("due/txn/old")}, {.key = T("due/txn/none")}};
    OK(flotilla_put_with_expiry(db, rows[0].key, T("1"), &late, NULL));
    struct flotilla_txn *txn = flotilla_begin(db, NULL);
    OK(flotilla_txn_get(txn, rows, 2));
    cr_assert_eq(flotilla_row_expires_at_ms(&rows[0]), LATE_MS);
    cr_assert_eq(flotilla_row_expires_at_ms(&rows[1]), 0);
    OK(flotilla_txn_add_with(txn, rows[0].key, "1", &counted));
    OK(flotilla_txn_put_with_expiry(txn, T("due/txn/put"), T("1"), &late));
    OK(flotilla_txn_insert_with_expiry(txn, T("due/txn/insert"), T("1"), &late));
    OK(flotilla_txn_max_with_expiry(txn, T("due/txn/max"), 1, &late));
    OK(flotilla_txn_min_with_expiry(txn, T("due/txn/min"), 1, &late));
    OK(flotilla_commit(txn));
    flotilla_txn_free(txn);
    cr_assert_eq(late_keys("due/txn/"), 5);
}

Test(deadlines, a_bulk_put_keeps_each_with_its_row) {
    const struct flotilla_pair rows[] = {
        {T("the/bulk/c"), T("1")}, {T("due/bulk/b"), T("2")}, {T("due/bulk/a"), T("3")}};
    const struct flotilla_expiry expiries[] = {late, {0}, {.ttl_ms = HOUR_MS}};
    struct flotilla_bulk_options options = {.size = sizeof(options), .expiries = expiries};
    OK(flotilla_put_bulk(db, rows, 3, &options, NULL));
    cr_assert_eq(deadline_of("the/bulk/c"), LATE_MS);
    cr_assert_eq(deadline_of("due/bulk/b"), 0);
    expect_an_hour("due/bulk/a");
    options.expiry = &late;
    EXPECT(flotilla_put_bulk(db, rows, 3, &options, NULL), FLOTILLA_INVALID);
    options.expiries = NULL;
    OK(flotilla_put_bulk(db, rows, 3, &options, NULL));
    cr_assert_eq(late_keys("due/bulk/"), 2);
}

struct events {
    struct flotilla_event told[4];
    size_t count;
};

static bool keep_event(void *ctx, const struct flotilla_event *event) {
    struct events *events = ctx;
    events->told[events->count++] = *event;
    return events->count < 4;
}

Test(deadlines, a_watch_tells_an_expiry_from_a_deletion) {
    const struct flotilla_interval interval = {.start = T("due/watched"), .prefix = true};
    const struct flotilla_expiry brief = {.ttl_ms = 1000};
    struct flotilla_watch_options options = {.size = sizeof(options), .timeout_ms = 30000};
    struct events events = {0};
    OK(flotilla_current_version(db, 0, &options.after));
    OK(flotilla_put_with_expiry(db, interval.start, T("1"), &late, NULL));
    OK(flotilla_delete(db, interval.start, NULL));
    OK(flotilla_put_with_expiry(db, interval.start, T("2"), &brief, NULL));
    OK(flotilla_watch(db, &interval, &options, keep_event, &events));
    const struct flotilla_event *told = events.told;
    cr_assert(!told[0].expired && told[0].expires_at_ms == LATE_MS);
    cr_assert(told[1].deleted && !told[1].expired && told[1].expires_at_ms == 0);
    cr_assert(told[3].deleted && told[3].expired && told[3].expires_at_ms == told[2].expires_at_ms);
}
