/* flotilla.h against a real cluster, which LIBRARY_ROUTER or LIBRARY_PLACEMENT names. Its ranges
 * are split at "m". Each test has keys of its own. */
#include <criterion/criterion.h>
#include <dirent.h>
#include <flotilla.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define T flotilla_text
#define EXPECT(call, code) cr_assert_eq(call, code, "%s", flotilla_last(db)->text)
#define OK(call) EXPECT(call, FLOTILLA_OK)

static struct flotilla *db;

static struct flotilla_config config_of_cluster(void) {
    return (struct flotilla_config){.size = sizeof(struct flotilla_config),
                                    .addresses = getenv("LIBRARY_ROUTER"),
                                    .placement = getenv("LIBRARY_PLACEMENT"),
                                    .certs_dir = getenv("FLOTILLA_CERTS_DIR")};
}

static struct flotilla *connect_to_cluster(void) {
    const struct flotilla_config config = config_of_cluster();
    char error[FLOTILLA_ERROR_BYTES];
    struct flotilla *connection = flotilla_connect(&config, error);
    cr_assert(connection, "%s", error);
    return connection;
}

static void set_up(void) {
    db = connect_to_cluster();
}

static void tear_down(void) {
    flotilla_close(db);
}

TestSuite(calls, .init = set_up, .fini = tear_down);

static uint64_t put(const char *key, const char *value) {
    OK(flotilla_put(db, T(key), T(value), NULL));
    return flotilla_last(db)->version;
}

static const char *get(const char *key, const struct flotilla_read_options *options) {
    struct flotilla_row row;
    OK(flotilla_get(db, T(key), options, &row));
    return row.found ? row.value.data : "(none)";
}

static enum flotilla_code write_take(struct flotilla_command *command, const char *request_id) {
    const struct flotilla_write_options options = {.size = sizeof(options),
                                                   .request_id = T(request_id)};
    enum flotilla_code code = flotilla_write(db, command, &options);
    flotilla_command_free(command);
    return code;
}

/* ---- reads and writes ---- */

Test(calls, a_key_is_read_now_stale_and_as_of_a_version) {
    struct flotilla_read_options options = {.size = sizeof(options), .at = put("key", "old")};
    put("key", "new");
    cr_assert_str_eq(get("key", NULL), "new");
    cr_assert_str_eq(get("key", &options), "old");
    options.stale = true;
    EXPECT(flotilla_get(db, T("key"), &options, &(struct flotilla_row){0}), FLOTILLA_INVALID);
    options.at = 0;
    cr_assert_str_eq(get("key", &options), "new", "the only replica has it");
    OK(flotilla_delete(db, T("key"), NULL));
    cr_assert_str_eq(get("key", NULL), "(none)");
}

Test(calls, a_follower_read_sees_what_was_acknowledged) {
    struct flotilla_read_options options = {.size = sizeof(options), .follower = 1};
    uint64_t old = put("near", "old");
    put("near", "new");
    cr_assert_str_eq(get("near", &options), "new");
    options.at = FLOTILLA_AT_NOW;
    cr_assert_str_eq(get("near", &options), "new");
    options.at = old;
    cr_assert_str_eq(get("near", &options), "old");
    options.at = 0;
    options.stale = true;
    EXPECT(flotilla_get(db, T("near"), &options, &(struct flotilla_row){0}), FLOTILLA_INVALID);
}

Test(calls, raw_changes_of_a_ledger_need_consent) {
    const struct flotilla_interval span = {.start = T("@ledger:raw/"), .prefix = true};
    const struct flotilla_write_options write = {.size = sizeof(write), .may_damage_ledgers = true};
    const struct flotilla_span_options all = {.size = sizeof(all), .may_damage_ledgers = true};
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_put(command, T("@ledger:raw/key"), T("1"));
    OK(flotilla_write(db, command, &write));
    EXPECT(flotilla_write(db, command, NULL), FLOTILLA_INVALID);
    flotilla_command_free(command);
    EXPECT(flotilla_delete_span(db, &span, NULL, NULL), FLOTILLA_INVALID);
    OK(flotilla_delete_span(db, &span, &all, NULL));
    cr_assert_str_eq(get("@ledger:raw/key", NULL), "(none)");
}

Test(calls, deleting_the_empty_tuples_keys_needs_consent) {
    struct flotilla_tuple *empty = flotilla_tuple_pack(NULL, 0);
    const struct flotilla_interval copy = empty->prefix;
    EXPECT(flotilla_delete_span(db, &copy, NULL, NULL), FLOTILLA_INVALID);
    EXPECT(flotilla_delete_span(db, flotilla_tuple_span(empty), NULL, NULL), FLOTILLA_INVALID);
    flotilla_tuple_free(empty);
}

Test(calls, a_bulk_put_keeps_last_values_and_says_what_is_written) {
    enum { ROWS = 3000, KEYS = 2500 };
    static char texts[ROWS][2][24];
    static struct flotilla_pair rows[ROWS + 1]; /* the last has no key */
    size_t written;
    for (int i = 0; i < ROWS; i++) {
        snprintf(texts[i][0], sizeof(texts[i][0]), "bulk/%d", i % KEYS);
        snprintf(texts[i][1], sizeof(texts[i][1]), "%d", i);
        rows[i] = (struct flotilla_pair){T(texts[i][0]), T(texts[i][1])};
    }
    EXPECT(flotilla_put_bulk(db, rows, ROWS + 1, NULL, &written), FLOTILLA_INVALID);
    cr_assert_eq(written, ROWS);
    for (int i = ROWS - KEYS; i < ROWS; i += 49)
        cr_assert_str_eq(get(texts[i][0], NULL), texts[i][1]);
    OK(flotilla_put_bulk(db, rows, 2, NULL, &written));
    cr_assert_eq(written, 2);
    cr_assert_str_eq(get("bulk/1", NULL), "1");
    rows[1].key = T("@ledger:raw/bulk");
    EXPECT(flotilla_put_bulk(db, rows, 2, NULL, &written), FLOTILLA_INVALID);
    cr_assert_eq(written, 0);
    OK(flotilla_put_bulk(db, NULL, 0, NULL, NULL));
}

Test(calls, a_span_is_counted_estimated_and_divided) {
    const struct flotilla_interval span = {.start = T("ask/"), .prefix = true};
    struct flotilla_size size;
    struct flotilla_keys cuts;
    uint64_t before;
    uint64_t count;
    put("ask/1", "abc");
    put("ask0", "outside");
    OK(flotilla_current_version(db, 0, &before));
    put("ask/2", "abc");
    OK(flotilla_count(db, &span, 0, 0, &count));
    cr_assert(count == 2 && flotilla_last(db)->version > before);
    OK(flotilla_count(db, &span, before, 0, &count));
    cr_assert_eq(count, 1);
    OK(flotilla_estimate(db, &span, 0, &size));
    cr_assert(size.rows == 2 && size.bytes == 16);
    OK(flotilla_split_keys(db, &span, 4, 0, &cuts));
    cr_assert_eq(cuts.count, 1);
    cr_assert_str_eq(cuts.keys[0].data, "ask/2");
    OK(flotilla_count(db, &(struct flotilla_interval){.start = span.start, .end = cuts.keys[0]}, 0,
                      0, &count));
    cr_assert_eq(count, 1);
    EXPECT(flotilla_split_keys(db, &span, 0, 0, &cuts), FLOTILLA_INVALID);
    EXPECT(flotilla_count(db, &(struct flotilla_interval){.reverse = true}, 0, 0, &count),
           FLOTILLA_INVALID);
}

Test(calls, a_span_is_deleted_but_for_later_writes) {
    const struct flotilla_interval span = {.start = T("span/"), .prefix = true};
    struct flotilla_span_options options = {.size = sizeof(options)};
    uint64_t deleted;
    put("span/1", "old");
    put("span/2", "old");
    put("span0", "outside");
    EXPECT(flotilla_delete_span(db, &(struct flotilla_interval){.start = T("span/")}, NULL, NULL),
           FLOTILLA_INVALID);
    OK(flotilla_delete_span(db, &span, NULL, &deleted));
    cr_assert_eq(deleted, 2);
    options.as_of = flotilla_last(db)->version;
    put("span/2", "new");
    OK(flotilla_delete_span(db, &span, &options, &deleted));
    cr_assert_eq(deleted, 0);
    cr_assert_str_eq(get("span/1", NULL), "(none)");
    cr_assert_str_eq(get("span/2", NULL), "new");
    cr_assert_str_eq(get("span0", NULL), "outside");
}

Test(calls, what_a_call_hands_out_may_be_passed_to_the_next) {
    struct flotilla_row row;
    put("pointer", "pointed at");
    put("pointed at", "found");
    OK(flotilla_get(db, T("pointer"), NULL, &row));
    OK(flotilla_get(db, row.value, NULL, &row));
    cr_assert_str_eq(row.key.data, "pointed at");
    cr_assert_str_eq(row.value.data, "found");
    uint64_t version = put("pointer", "gone");
    OK(flotilla_status(db, flotilla_last(db)->request_id, flotilla_last(db)->anchor, 30000));
    cr_assert_eq(flotilla_last(db)->version, version);
}

Test(calls, only_a_derived_anchor_says_not_committed) {
    const struct flotilla_write_options options = {sizeof(options), .request_id = T("settle/sum")};
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_add(command, T("settle/sum"), 1, NULL);
    flotilla_command_insert(command, T("settle/order"), T(""));
    OK(flotilla_write(db, command, &options));
    EXPECT(flotilla_status(db, options.request_id, T("settle/sum"), 30000), FLOTILLA_INVALID);
    EXPECT(flotilla_status(db, options.request_id, T(""), 30000), FLOTILLA_INVALID);
    OK(flotilla_status_of_write(db, options.request_id, command, 30000));
    EXPECT(flotilla_status_of_write(db, T("never"), command, 30000), FLOTILLA_ABORTED);
    EXPECT(flotilla_status_of_txn(db, T("settle/never"), 30000), FLOTILLA_ABORTED);
    EXPECT(flotilla_write(db, command, NULL), FLOTILLA_REFUSED);
    EXPECT(flotilla_status(db, flotilla_last(db)->request_id, flotilla_last(db)->anchor, 30000),
           FLOTILLA_ABORTED);
    flotilla_command_free(command);
}

Test(calls, a_guard_on_a_prefix_sees_all_its_keys) {
    const struct flotilla_interval prefix = {T("guarded/"), .prefix = true}, endless = {T("z")};
    const uint64_t version = put("guarded/1", "");
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_if_span_unchanged(command, &prefix, version - 1);
    EXPECT(flotilla_write(db, command, NULL), FLOTILLA_REFUSED);
    flotilla_command_if_span_unchanged(command, &endless, version);
    EXPECT(flotilla_write(db, command, NULL), FLOTILLA_INVALID);
    flotilla_command_free(command);
}

static struct flotilla_command *guarded_by(uint64_t version, const char *value) {
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_if_exists(command, T("guard/a"));
    flotilla_command_if_absent(command, T("guard/b"));
    flotilla_command_if_version(command, T("guard/a"), version);
    flotilla_command_if_unchanged(command, T("guard/"), T("guard0"), version);
    flotilla_command_if_equals(command, T("guard/a"), T(value));
    flotilla_command_delete(command, T("guard/a"));
    flotilla_command_add(command, T("guard/sum"), 7, NULL);
    flotilla_command_add_escrow(command, T("z/guard"), 2, NULL);
    return command;
}

Test(calls, a_command_is_guarded_and_done_once) {
    const struct flotilla_report *report = flotilla_last(db);
    uint64_t version = put("guard/a", "1");
    EXPECT(write_take(guarded_by(version, "2"), ""), FLOTILLA_REFUSED);
    cr_assert_eq(report->refusal, FLOTILLA_REFUSAL_GUARD);
    cr_assert_str_eq(report->key.data, "guard/a");
    for (int attempt = 0; attempt < 2; attempt++) {
        OK(write_take(guarded_by(version, "1"), "guarded"));
        cr_assert_eq(report->replayed, attempt > 0);
        cr_assert(report->number_count == 1 && report->numbers[0] == 7);
    }
    cr_assert_str_eq(get("guard/a", NULL), "(none)");
    cr_assert_str_eq(get("z/guard", NULL), "2");
    EXPECT(write_take(flotilla_command_new(), ""), FLOTILLA_INVALID);
}

/* A stale read shows nothing that lies behind a lock. One round may miss on a busy machine. */
Test(calls, a_connection_that_falls_idle_leaves_no_locks) {
    const struct flotilla_read_options stale = {.size = sizeof(stale), .stale = true};
    if (!config_of_cluster().placement) cr_skip("a router cleans up by itself");
    struct flotilla *writer = connect_to_cluster();
    bool seen = false;
    for (char value[] = "0"; !seen && value[0] <= '9'; value[0]++) {
        struct flotilla_command *command = flotilla_command_new();
        flotilla_command_put(command, T("idle"), T(value));
        flotilla_command_put(command, T("z/idle"), T(value));
        cr_assert_eq(flotilla_write(writer, command, NULL), FLOTILLA_OK);
        flotilla_command_free(command);
        seen = strcmp(get("z/idle", &stale), value) == 0;
    }
    flotilla_close(writer);
    cr_assert(seen);
}

/* ---- scans ---- */

#define SCAN_ROWS 1200 /* more than a page */

struct rows {
    int count, wanted;
    struct flotilla *meddler; /* changes the last row while the first is handed over */
    char last[32];
};

static bool on_row(void *ctx, const struct flotilla_row *row) {
    struct rows *rows = ctx;
    if (rows->meddler && rows->count == 0)
        cr_assert_eq(flotilla_put(rows->meddler, T("scan/1199"), T("new"), NULL), FLOTILLA_OK);
    snprintf(rows->last, sizeof(rows->last), "%.*s=%.*s", (int)row->key.len,
             (const char *)row->key.data, (int)row->value.len,
             row->value.len ? (const char *)row->value.data : "");
    return ++rows->count != rows->wanted;
}

Test(calls, a_scan_is_of_one_moment_and_ends_where_it_is_told) {
    struct flotilla_command *command = flotilla_command_new();
    for (int i = 0; i < SCAN_ROWS; i++) {
        char key[32];
        snprintf(key, sizeof(key), "scan/%04d", i);
        flotilla_command_insert(command, T(key), T("old"));
    }
    flotilla_command_put(command, T("scan0"), T("behind the prefix"));
    OK(write_take(command, ""));
    struct flotilla_interval interval = {.start = T("scan/"), .prefix = true};
    struct rows rows = {.meddler = connect_to_cluster()};
    OK(flotilla_scan(db, &interval, NULL, on_row, &rows));
    flotilla_close(rows.meddler);
    cr_assert_eq(rows.count, SCAN_ROWS);
    cr_assert_str_eq(rows.last, "scan/1199=old");

    rows = (struct rows){.wanted = 3};
    OK(flotilla_scan(db, &interval, NULL, on_row, &rows));
    cr_assert_str_eq(rows.last, "scan/0002=old");

    const struct flotilla_read_options follower = {.size = sizeof(follower), .follower = 1};
    rows = (struct rows){0};
    OK(flotilla_scan(db, &interval, &follower, on_row, &rows));
    cr_assert_eq(rows.count, SCAN_ROWS);
    cr_assert_str_eq(rows.last, "scan/1199=new");

    const struct flotilla_read_options keys = {.size = sizeof(keys), .keys_only = true};
    interval.reverse = true;
    interval.row_limit = 1100;
    rows = (struct rows){0};
    OK(flotilla_scan(db, &interval, &keys, on_row, &rows));
    cr_assert_str_eq(rows.last, "scan/0100=");
}

/* ---- watches ---- */

static bool until_deleted(void *ctx, const struct flotilla_event *event) {
    const struct flotilla_bytes value = event->deleted ? event->previous_value : event->value;
    strncat(ctx, value.data, value.len);
    return !event->deleted;
}

Test(calls, a_watch_tells_each_version_and_goes_on_behind_its_report) {
    const struct flotilla_interval interval = {.start = T("watch/"), .prefix = true};
    struct flotilla_watch_options options = {
        .size = sizeof(options), .previous_values = true, .after = put("watch/k", "a")};
    char told[16] = "";
    put("watch/k", "b");
    put("watch0", "x");
    options.timeout_ms = 300;
    EXPECT(flotilla_watch(db, &interval, &options, until_deleted, told), FLOTILLA_DEADLINE);
    cr_assert_geq(flotilla_last(db)->version, options.after);
    options.after = flotilla_last(db)->version;
    options.timeout_ms = 30000;
    put("watch/k", "c");
    OK(flotilla_delete(db, T("watch/k"), NULL));
    OK(flotilla_watch(db, &interval, &options, until_deleted, told));
    cr_assert(strcmp(told, "bcc") == 0 || strcmp(told, "bbcc") == 0, "%s", told);
}

static bool until_second_end(void *ctx, const struct flotilla_event *event) {
    strncat(ctx, event->value.data, event->value.len);
    if (event->ends_transaction) strncat(ctx, ";", 2);
    return strchr(ctx, ';') == strrchr(ctx, ';');
}

Test(calls, an_ordered_watch_tells_whole_transactions_and_repeats_none) {
    const struct flotilla_interval interval = {.start = T("ordered/"), .prefix = true};
    struct flotilla_watch_options options = {
        .size = sizeof(options), .timeout_ms = 30000, .after = put("ordered/c", "0")};
    put("ordered/c", "1");
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_put(command, T("ordered/b"), T("3"));
    flotilla_command_put(command, T("ordered/a"), T("2"));
    OK(write_take(command, ""));
    put("ordered/b", "4");
    put("ordered/a", "5");
    const char *expected[] = {"1;23;", "4;5;"};
    for (int i = 0; i < 2; i++) {
        char told[16] = "";
        OK(flotilla_watch(db, &interval, &options, until_second_end, told));
        cr_assert_str_eq(told, expected[i]);
        options.after = flotilla_last(db)->version;
    }
}

Test(calls, a_watch_with_too_long_a_bound_is_invalid) {
    static const char bound[5000];
    const struct flotilla_interval interval = {.start = {bound, sizeof(bound)}};
    const struct flotilla_watch_options options = {.size = sizeof(options), .timeout_ms = 10000};
    EXPECT(flotilla_watch(db, &interval, &options, until_deleted, NULL), FLOTILLA_INVALID);
}

static void *interrupt(void *ctx) {
    flotilla_interrupt(db);
    return NULL;
}

static bool start_interrupter(void *thread, const struct flotilla_event *event) {
    cr_assert_eq(pthread_create(thread, NULL, interrupt, NULL), 0);
    return true;
}

Test(calls, another_thread_interrupts_a_watch_and_all_later_calls) {
    const struct flotilla_interval interval = {.start = T("interrupt"), .prefix = true};
    const struct flotilla_watch_options options = {.size = sizeof(options),
                                                   .after = put("interrupt", "1")};
    pthread_t thread;
    put("interrupt", "2");
    EXPECT(flotilla_watch(db, &interval, &options, start_interrupter, &thread),
           FLOTILLA_INTERRUPTED);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    EXPECT(flotilla_put(db, T("interrupt"), T("3"), NULL), FLOTILLA_INTERRUPTED);
    EXPECT(flotilla_get(db, T("interrupt"), NULL, &(struct flotilla_row){0}), FLOTILLA_INTERRUPTED);
}

static _Thread_local bool stalls;
static atomic_bool stalled, closed;

/* Holds a thread inside of the library, as the scheduler might, until `closed` or for a while. */
__attribute__((visibility("default"))) void *calloc(size_t count, size_t bytes) {
    if (stalls) {
        stalled = true;
        for (int waited_ms = 0; waited_ms < 500 && !closed; waited_ms++)
            usleep(1000);
        if (closed) abort(); /* it would go on in a connection that is freed */
    }
    void *block = reallocarray(NULL, count, bytes);
    if (block) explicit_bzero(block, count * bytes);
    return block;
}

static void *interrupt_slowly(void *connection) {
    stalls = true;
    flotilla_interrupt(connection);
    stalls = false;
    return NULL;
}

Test(calls, a_connection_is_closed_while_its_interrupter_has_not_returned) {
    struct flotilla *other = connect_to_cluster();
    pthread_t thread;
    cr_assert_eq(pthread_create(&thread, NULL, interrupt_slowly, other), 0);
    while (flotilla_get(other, T("any"), NULL, &(struct flotilla_row){0}) != FLOTILLA_INTERRUPTED) {
    }
    flotilla_close(other);
    closed = true;
    cr_assert_eq(pthread_join(thread, NULL), 0);
    cr_assert(stalled);
}

/* ---- transactions ---- */

#define LARGE_ROWS 7 /* of 1 MiB: more than two replies */

Test(calls, a_read_of_several_replies_takes_its_keys_from_the_last_report) {
    static const char large[1 << 20];
    struct flotilla_row pointer, rows[LARGE_ROWS + 1];
    char keys[LARGE_ROWS][16];
    for (int i = 0; i < LARGE_ROWS; i++) {
        snprintf(keys[i], sizeof(keys[i]), "large/%d", i);
        rows[i].key = T(keys[i]);
        OK(flotilla_put(db, rows[i].key, (struct flotilla_bytes){large, sizeof(large)}, NULL));
    }
    put("large0", "large0");
    struct flotilla_txn *txn = flotilla_begin(db, NULL);

    OK(flotilla_get(db, T("large0"), NULL, &pointer));
    const struct flotilla_interval interval = {.start = T("large/"), .end = pointer.value};
    struct rows scanned = {0};
    OK(flotilla_txn_scan(txn, &interval, on_row, &scanned));
    cr_assert_eq(scanned.count, LARGE_ROWS);

    OK(flotilla_get(db, T("large0"), NULL, &pointer));
    rows[LARGE_ROWS].key = pointer.value;
    OK(flotilla_txn_get(txn, rows, LARGE_ROWS + 1));
    cr_assert_str_eq(rows[LARGE_ROWS].value.data, "large0");
    flotilla_txn_free(txn);
}

static enum flotilla_code copy_locked(struct flotilla_txn *txn, void *ctx) {
    struct flotilla_row row = {.key = T("locked")};
    enum flotilla_code code = flotilla_txn_get_for_update(txn, &row, 1);
    if (code == FLOTILLA_OK) code = flotilla_txn_put(txn, T("z/locked"), row.value);
    return code == FLOTILLA_OK ? flotilla_txn_delete(txn, row.key) : code;
}

static void *run_elsewhere(void *code) {
    *(enum flotilla_code *)code = flotilla_run(db, NULL, copy_locked, NULL);
    return NULL;
}

Test(calls, a_connection_goes_to_another_thread_and_runs_a_transaction_there) {
    enum flotilla_code code;
    pthread_t thread;
    put("locked", "moved");
    cr_assert_eq(pthread_create(&thread, NULL, run_elsewhere, &code), 0);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    OK(code);
    cr_assert_str_eq(get("z/locked", NULL), "moved");
}

static enum flotilla_code take_seat(struct flotilla_txn *txn, void *seat) {
    struct flotilla_row row = {.key = T(seat)};
    enum flotilla_code code = flotilla_txn_get(txn, &row, 1);
    if (code != FLOTILLA_OK) return code;
    return row.found ? FLOTILLA_ABORTED : flotilla_txn_put(txn, row.key, T("taken"));
}

static enum flotilla_code book(const char *request_id, const char *seat) {
    const struct flotilla_txn_options options = {.size = sizeof(options),
                                                 .request_id = T(request_id)};
    return flotilla_run(db, &options, take_seat, (void *)seat);
}

/* As a program does that has not heard the first answer. The id "z/…" lies in the other range. */
Test(calls, a_body_that_fails_on_the_write_of_its_earlier_run_is_committed) {
    static const char *const cases[][2] = {{"booking/1", "booked/1"}, {"z/booking", "booked/2"}};
    for (size_t i = 0; i < 2; i++) {
        OK(book(cases[i][0], cases[i][1]));
        uint64_t version = flotilla_last(db)->version;
        OK(book(cases[i][0], cases[i][1]));
        cr_assert(flotilla_last(db)->replayed && flotilla_last(db)->version == version);
    }
}

Test(calls, a_body_that_fails_on_the_write_of_another_leaves_its_id_free) {
    put("seat/theirs", "taken");
    EXPECT(book("booking/2", "seat/theirs"), FLOTILLA_ABORTED);
    OK(book("booking/2", "seat/ours"));
    cr_assert_not(flotilla_last(db)->replayed);
    cr_assert_str_eq(get("seat/ours", NULL), "taken");
}

Test(calls, a_put_with_the_same_id_does_not_pass_for_an_earlier_run) {
    const struct flotilla_write_options options = {.size = sizeof(options),
                                                   .request_id = T("order/1")};
    OK(flotilla_put(db, T("order/1"), T("new"), &options));
    EXPECT(book("order/1", "order/1"), FLOTILLA_ABORTED);
    EXPECT(book("order/1", "order/seat"), FLOTILLA_REFUSED);
    cr_assert_eq(flotilla_last(db)->refusal, FLOTILLA_REFUSAL_REQUEST_ID_REUSED);
}

static enum flotilla_code conflict_and_interrupt(struct flotilla_txn *txn, void *ctx) {
    flotilla_interrupt(db);
    return FLOTILLA_CONFLICT;
}

/* CONFLICT would have the program run it again, on a connection that does nothing any more. */
Test(calls, a_run_that_is_interrupted_between_attempts_says_so) {
    EXPECT(flotilla_run(db, NULL, conflict_and_interrupt, NULL), FLOTILLA_INTERRUPTED);
    cr_assert(strstr(flotilla_last(db)->text, "interrupted"));
    cr_assert_eq(flotilla_last(db)->attempts, 1);
}

/* ---- connections ---- */

#define NS_PER_S INT64_C(1000000000)
#define GAP_NS_MAX (NS_PER_S * 3 / 10) /* a library that seeks a server wakes more often */

static _Thread_local bool hides_pauses;

/* After a pause the library forgets why its attempts have failed, as it does between two calls. So
 * its clock can be made to go on by little between two readings. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t which, struct timespec *ret) {
    static _Thread_local int64_t read_ns, hidden_ns;
    int result = (int)syscall(SYS_clock_gettime, which, ret);
    if (result != 0 || which != CLOCK_BOOTTIME || !hides_pauses) return result;
    int64_t real_ns = ret->tv_sec * NS_PER_S + ret->tv_nsec;
    if (read_ns > 0 && real_ns - read_ns > GAP_NS_MAX) hidden_ns += real_ns - read_ns - GAP_NS_MAX;
    read_ns = real_ns;
    ret->tv_sec = (real_ns - hidden_ns) / NS_PER_S;
    ret->tv_nsec = (real_ns - hidden_ns) % NS_PER_S;
    return 0;
}

static void expect_hint_at_tls(enum flotilla_code code, enum flotilla_code expected) {
    EXPECT(code, expected);
    const char *text = flotilla_last(db)->text;
    cr_assert(strstr(text, "TLS") && strstr(text, "certs_dir"), "%s", text);
}

Test(calls, plaintext_to_a_cluster_that_wants_tls_is_told_so) {
    const struct flotilla_config config = config_of_cluster();
    if (!config.certs_dir) cr_skip_test("the cluster speaks plaintext");
    /* Both are told at their deadlines, by when the server must have hung up once. */
    const struct flotilla_read_options read = {.size = sizeof(read), .timeout_ms = 5000};
    const struct flotilla_watch_options watch = {.size = sizeof(watch), .timeout_ms = 5000};
    flotilla_close(db);
    hides_pauses = true;
    db = flotilla_open(config.addresses ? config.addresses : config.placement);
    expect_hint_at_tls(flotilla_get(db, T("k"), &read, &(struct flotilla_row){0}),
                       FLOTILLA_UNAVAILABLE);
    expect_hint_at_tls(flotilla_watch(db, &(struct flotilla_interval){0}, &watch, NULL, NULL),
                       FLOTILLA_DEADLINE);
}

/* ---- programs of other versions ---- */

Test(calls, options_of_older_and_newer_programs_are_understood) {
    struct {
        struct flotilla_read_options known;
        uint64_t later;
    } newer = {.known = {.size = sizeof(newer), .at = put("size", "old")}};
    struct flotilla_row row;
    put("size", "new");
    cr_assert_str_eq(get("size", &newer.known), "old");
    newer.later = 1;
    EXPECT(flotilla_get(db, T("size"), &newer.known, &row), FLOTILLA_INVALID);
    newer.known.size = offsetof(struct flotilla_read_options, at);
    cr_assert_str_eq(get("size", &newer.known), "new", "an older program has no `at`");

    struct flotilla_txn *txn = flotilla_begin(db, &(struct flotilla_txn_options){0});
    EXPECT(flotilla_txn_put(txn, T("size"), T("never")), FLOTILLA_INVALID);
    EXPECT(flotilla_commit(txn), FLOTILLA_INVALID);
    cr_assert(strstr(flotilla_last(db)->text, "`size`"));
    flotilla_txn_free(txn);
}

/* ---- plaintext ---- */

Test(plaintext, carries_no_password_and_leaves_loopback_only_when_asked_to) {
    const char *beyond = "127.0.0.1:1,0.0.0.0:1";
    const size_t size = sizeof(struct flotilla_config);
    const struct {
        struct flotilla_config config;
        const char *words;
    } cases[] = {
        {{size, .addresses = beyond}, "not a loopback address"},
        {{size, .addresses = beyond, .certs_dir = ""}, "not a loopback address"},
        {{size, .placement = beyond}, "not a loopback address"},
        {{size, .addresses = "127.0.0.1:1", .insecure = true, .user = "ada", .password = "secret"},
         "needs a password and TLS"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char error[FLOTILLA_ERROR_BYTES];
        cr_assert_null(flotilla_connect(&cases[i].config, error), "case %zu", i);
        cr_assert(strstr(error, cases[i].words), "case %zu: %s", i, error);
    }
}

/* ---- the host ---- */

/* A line of /proc/self/task/TID/status that is a set of signals. */
static uint64_t signal_set(long thread, const char *name) {
    char path[64], line[256];
    uint64_t set = UINT64_MAX; /* a thread that has ended takes none */
    snprintf(path, sizeof(path), "/proc/self/task/%ld/status", thread);
    FILE *file = fopen(path, "r");
    while (file && fgets(line, sizeof(line), file))
        if (strncmp(line, name, strlen(name)) == 0) set = strtoull(line + strlen(name), NULL, 16);
    if (file) fclose(file);
    return set;
}

static int threads_that_take(int number) {
    DIR *threads = opendir("/proc/self/task");
    int count = 0;
    cr_assert(threads);
    for (const struct dirent *entry; (entry = readdir(threads));)
        count += !(signal_set(strtol(entry->d_name, NULL, 10), "SigBlk:") >> (number - 1) & 1);
    closedir(threads);
    return count;
}

Test(host, keeps_its_signals_and_its_umask) {
    /* The C library has signals of its own, beyond these, once there are threads. */
    const uint64_t standard = (UINT64_C(1) << 31) - 1;
    uint64_t caught = signal_set(gettid(), "SigCgt:") & standard;
    uint64_t ignored = signal_set(gettid(), "SigIgn:") & standard;
    int takers = threads_that_take(SIGTERM);
    umask(0002);
    set_up();
    put("host", "1");
    struct flotilla_txn *txn = flotilla_begin(db, NULL);
    OK(flotilla_txn_get_for_update(txn, &(struct flotilla_row){.key = T("host")}, 1));
    cr_assert_eq(signal_set(gettid(), "SigCgt:") & standard, caught);
    cr_assert_eq(signal_set(gettid(), "SigIgn:") & standard, ignored);
    cr_assert_eq(threads_that_take(SIGTERM), takers);
    cr_assert_eq(umask(0), 0002);
    flotilla_txn_free(txn);
    tear_down();
}
