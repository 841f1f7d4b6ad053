/* Journals, wide amounts, fingerprints and the ends of holds, against the cluster of calls.c. */
#include <criterion/criterion.h>
#include <flotilla.h>
#include <stdlib.h>
#include <string.h>

#define T flotilla_text
#define EXPECT(call, code) cr_assert_eq(call, code, "%s", flotilla_last(db)->text)
#define OK(call) EXPECT(call, FLOTILLA_OK)
#define ADD(...) (&(struct flotilla_add_options){sizeof(struct flotilla_add_options), __VA_ARGS__})
#define WIDE "1000000000000000000000000000000"

static struct flotilla *db;
static struct flotilla_command *commands[8];
static size_t command_count;

static void set_up(void) {
    const struct flotilla_config config = {.size = sizeof(config),
                                           .addresses = getenv("LIBRARY_ROUTER"),
                                           .placement = getenv("LIBRARY_PLACEMENT"),
                                           .certs_dir = getenv("FLOTILLA_CERTS_DIR")};
    char error[FLOTILLA_ERROR_BYTES];
    db = flotilla_connect(&config, error);
    cr_assert(db, "%s", error);
}

static void tear_down(void) {
    while (command_count > 0)
        flotilla_command_free(commands[--command_count]);
    flotilla_close(db);
}

TestSuite(ledger, .init = set_up, .fini = tear_down);

static struct flotilla_command *command_new(void) {
    cr_assert_lt(command_count, 8);
    return commands[command_count++] = flotilla_command_new();
}

static struct flotilla_command *add(const char *key, const char *delta,
                                    const struct flotilla_add_options *options) {
    struct flotilla_command *command = command_new();
    flotilla_command_add_with(command, T(key), delta, options);
    return command;
}

static void expect_refusal(enum flotilla_code code, enum flotilla_refusal refusal) {
    EXPECT(code, FLOTILLA_REFUSED);
    cr_assert_eq(flotilla_last(db)->refusal, refusal, "%s", flotilla_last(db)->text);
}

static const char *value_of(const char *key) {
    struct flotilla_row row;
    OK(flotilla_get(db, T(key), NULL, &row));
    return row.value.data;
}

Test(ledger, only_a_server_keeps_accounts) {
    const struct flotilla_ledger shop = {db, "shop", 60000};
    EXPECT(flotilla_ledger_open(&shop, "ada", "EUR", NULL),
           getenv("LIBRARY_PLACEMENT") ? FLOTILLA_INVALID : FLOTILLA_OK);
}

Test(ledger, a_wide_amount_is_never_cut) {
    OK(flotilla_write(db, add("wide", WIDE, ADD(.wide = true)), NULL));
    cr_assert_eq(flotilla_last(db)->number_count, 0);
    cr_assert_str_eq(flotilla_last(db)->wide_numbers[0], WIDE);
    expect_refusal(flotilla_write(db, add("wide", "1", ADD(.wide = true, .maximum = WIDE)), NULL),
                   FLOTILLA_REFUSAL_BOUND);
    cr_assert_str_eq(flotilla_last(db)->wide_numbers[0], WIDE);
    expect_refusal(flotilla_write(db, add("wide", "1", NULL), NULL), FLOTILLA_REFUSAL_OVERFLOW);
    EXPECT(flotilla_write(db, add("wide", WIDE, NULL), NULL), FLOTILLA_INVALID);
    cr_assert(strstr(flotilla_last(db)->text, "`wide`"));
    expect_refusal(flotilla_write(db, add("wide/typo", "1", ADD(.must_exist = true)), NULL),
                   FLOTILLA_REFUSAL_MISSING);
}

Test(ledger, nothing_commits_without_an_add_that_was_malformed) {
    struct flotilla_command *command = add("half/a", "2.5", NULL);
    flotilla_command_add_with(command, T("half/b"), "1", NULL);
    EXPECT(flotilla_write(db, command, NULL), FLOTILLA_INVALID);
    struct flotilla_txn *txn = flotilla_begin(db, NULL);
    OK(flotilla_txn_add_with(txn, T("half/b"), "1", NULL));
    EXPECT(flotilla_txn_add_with(txn, T("half/a"), NULL, NULL), FLOTILLA_INVALID);
    EXPECT(flotilla_commit(txn), FLOTILLA_INVALID);
    flotilla_txn_free(txn);
    cr_assert_str_eq(value_of("half/b"), "");
}

Test(ledger, an_entry_tells_its_origin) {
    static const char key[] = "opened\0jfffffffffffffffaffff";
    struct flotilla_statement page;
    struct flotilla_command *command = add("opened", "5", ADD(.note = T("new")));
    flotilla_command_put(command, (struct flotilla_bytes){key, sizeof(key) - 1},
                         T("opening 0 0 0 "));
    OK(flotilla_write(db, command, NULL));
    OK(flotilla_statement(db, T("opened"), NULL, &page));
    cr_assert_eq(page.count, 2);
    cr_assert_eq(flotilla_entry_origin(&page.entries[0]), FLOTILLA_ORIGIN_OPENING);
    cr_assert_eq(flotilla_entry_origin(&page.entries[1]), FLOTILLA_ORIGIN_ADDED);
    cr_assert_str_eq(page.entries[1].delta, "5");
}

Test(ledger, a_statement_has_pages_gaps_and_past_balances) {
    struct flotilla_statement_options options = {.size = sizeof(options), .limit = 1};
    struct flotilla_statement page;
    struct flotilla_balance balance;
    OK(flotilla_write(db, add("book", "5", ADD(.note = T("first"))), NULL));
    uint64_t first = flotilla_last(db)->version;
    OK(flotilla_write(db, add("book", "1", NULL), NULL));
    OK(flotilla_write(db, add("book", "-2", ADD(.journal = true)), NULL));
    OK(flotilla_statement(db, T("book"), &options, &page));
    cr_assert(page.count == 1 && page.entries->version == first && !page.closing);
    cr_assert_str_eq(page.entries->note.data, "first");
    options.cursor = page.cursor;
    OK(flotilla_statement(db, T("book"), &options, &page));
    cr_assert(page.count == 1 && page.entries->gap && !page.cursor);
    cr_assert_str_eq(page.entries->delta, "-2");
    cr_assert_str_eq(page.closing->sum, "4");
    EXPECT(flotilla_balance(db, T("book"), first, 0, &balance), FLOTILLA_INEXACT);
    cr_assert_str_eq(balance.sum, "5");
    OK(flotilla_balance(db, T("book"), flotilla_version_of_time(0), 0, &balance));
    cr_assert_str_eq(balance.sum, "0");
    cr_assert_not(flotilla_last(db)->counter_missing);
    OK(flotilla_balance(db, T("boook"), 0, 0, &balance));
    cr_assert(flotilla_last(db)->counter_missing && balance.exact);
    options.cursor = "nonsense";
    EXPECT(flotilla_statement(db, T("book"), &options, &page), FLOTILLA_INVALID);
}

Test(ledger, another_payment_under_one_key_is_a_mismatch) {
    struct flotilla_write_options options = {.size = sizeof(options),
                                             .idempotency_key = T("rent"),
                                             .result = T("paid"),
                                             .fingerprint = T("50")};
    enum flotilla_outcome outcome;
    OK(flotilla_look_up(db, T("rent"), 0, &outcome));
    cr_assert_eq(outcome, FLOTILLA_OUTCOME_NONE);
    OK(flotilla_write(db, add("rent", "50", NULL), &options));
    options.fingerprint = T("500");
    expect_refusal(flotilla_write(db, add("rent", "500", NULL), &options),
                   FLOTILLA_REFUSAL_MISMATCH);
    cr_assert_eq(flotilla_last(db)->key.len, 0);
    OK(flotilla_look_up(db, T("rent"), 0, &outcome));
    cr_assert_eq(outcome, FLOTILLA_OUTCOME_DONE);
    cr_assert_str_eq(flotilla_last(db)->result.data, "paid");
    EXPECT(flotilla_look_up(db, T(""), 0, &outcome), FLOTILLA_INVALID);
    options.idempotency_key = options.result = T("");
    EXPECT(flotilla_write(db, add("rent", "500", NULL), &options), FLOTILLA_INVALID);
}

Test(ledger, a_key_with_a_scope_is_found_only_there) {
    struct flotilla_write_options options = {
        .size = sizeof(options), .idempotency_key = T("fee"), .scope = T("fees")};
    enum flotilla_outcome outcome;
    OK(flotilla_write(db, add("fees", "5", NULL), &options));
    EXPECT(flotilla_write(db, add("fees", "6", NULL), &options), FLOTILLA_REFUSED);
    cr_assert_eq(flotilla_last(db)->refusal, FLOTILLA_REFUSAL_MISMATCH);
    OK(flotilla_look_up_in_scope(db, T("fee"), T("fees"), 0, &outcome));
    cr_assert_eq(outcome, FLOTILLA_OUTCOME_DONE);
    OK(flotilla_look_up_of(db, "root", T("fee"), T("fees"), 0, &outcome));
    cr_assert_eq(outcome, FLOTILLA_OUTCOME_DONE);
    EXPECT(flotilla_look_up_of(db, "no name", T("fee"), T("fees"), 0, &outcome), FLOTILLA_INVALID);
    OK(flotilla_look_up(db, T("fee"), 0, &outcome));
    cr_assert_eq(outcome, FLOTILLA_OUTCOME_NONE);
    options.idempotency_key = T("");
    EXPECT(flotilla_write(db, add("fees", "5", NULL), &options), FLOTILLA_INVALID);
}

static enum flotilla_code book(struct flotilla_txn *txn, void *seat) {
    struct flotilla_row row = {.key = T(seat)};
    enum flotilla_code code = flotilla_txn_get(txn, &row, 1);
    if (code != FLOTILLA_OK) return code;
    return row.found ? FLOTILLA_ABORTED : flotilla_txn_put(txn, row.key, T("taken"));
}

Test(ledger, a_body_that_gives_up_is_done_only_if_it_is_the_same_request) {
    struct flotilla_txn_options options = {
        .size = sizeof(options), .idempotency_key = T("printed"), .fingerprint = T("ada")};
    char seats[][16] = {"seat/printed", "seat/same"};
    OK(flotilla_run(db, &options, book, seats[0]));
    OK(flotilla_run(db, &options, book, seats[0]));
    options.fingerprint = T("bob");
    expect_refusal(flotilla_run(db, &options, book, seats[0]), FLOTILLA_REFUSAL_MISMATCH);
    options = (struct flotilla_txn_options){
        .size = sizeof(options), .idempotency_key = T("same"), .same_steps = true};
    EXPECT(flotilla_run(db, &options, book, seats[0]), FLOTILLA_ABORTED);
    OK(flotilla_run(db, &options, book, seats[1]));
    EXPECT(flotilla_run(db, &options, book, seats[0]), FLOTILLA_UNKNOWN);
}

Test(ledger, a_hold_returns_beyond_its_bound_and_without_a_refused_step) {
    const struct flotilla_hold_options ends = {.size = sizeof(ends),
                                               .on_release =
                                                   add("cap/none", "1", ADD(.must_exist = true)),
                                               .give_back_ignores_bounds = true};
    int64_t hold = 0;
    OK(flotilla_hold_reserve_with(db, 600000, add("cap", "-100", ADD(.maximum = "0")), &ends, NULL,
                                  &hold));
    OK(flotilla_write(db, add("cap", "50", NULL), NULL));
    OK(flotilla_hold_release(db, hold, 0));
    cr_assert(flotilla_last(db)->steps_skipped);
    cr_assert_str_eq(value_of("cap"), "50");
}

Test(ledger, a_deleted_key_refuses_a_give_back_unless_that_may_be_dropped) {
    int64_t holds[2] = {0};
    for (size_t drops = 0; drops < 2; drops++)
        OK(flotilla_hold_reserve_with(db, 600000,
                                      add("spent", "5", ADD(.give_back_if_exists = drops)), NULL,
                                      NULL, &holds[drops]));
    OK(flotilla_delete(db, T("spent"), NULL));
    OK(flotilla_hold_release(db, holds[1], 0));
    EXPECT(flotilla_hold_release(db, holds[0], 0), FLOTILLA_REFUSED);
    cr_assert_eq(flotilla_last(db)->refusal, FLOTILLA_REFUSAL_MISSING);
    cr_assert_str_eq(flotilla_last(db)->key.data, "spent");
}

Test(ledger, holds_end_in_writes_and_transactions) {
    const struct flotilla_hold_options ends = {.size = sizeof(ends),
                                               .on_confirm = add("z/shop", "100", NULL)};
    const struct flotilla_command *debit = add("card", "-100", NULL);
    int64_t holds[5];
    for (size_t i = 0; i < 5; i++)
        OK(flotilla_hold_reserve_with(db, 600000, debit, &ends, NULL, &holds[i]));
    struct flotilla_command *command = command_new();
    flotilla_command_confirm(command, holds[0], "60");
    flotilla_command_release(command, holds[1]);
    EXPECT(flotilla_hold_confirm(db, holds[2], command, NULL), FLOTILLA_INVALID);
    OK(flotilla_write(db, command, NULL));
    expect_refusal(flotilla_write(db, command, NULL), FLOTILLA_REFUSAL_HOLD_ENDED);
    struct flotilla_txn *txn = flotilla_begin(db, NULL);
    OK(flotilla_txn_confirm(txn, holds[2], NULL));
    OK(flotilla_txn_release(txn, holds[3]));
    OK(flotilla_commit(txn));
    flotilla_txn_free(txn);
    OK(flotilla_hold_confirm_amount(db, holds[4], "7", NULL, NULL));
    cr_assert_str_eq(value_of("card"), "-167");
    cr_assert_str_eq(value_of("z/shop"), "167");
}

static bool append_value(void *text, const struct flotilla_row *row) {
    strncat(text, row->value.data, row->value.len);
    return true;
}

Test(ledger, a_scan_goes_on_behind_a_key) {
    static const struct {
        const char *after, *forward, *reverse;
    } cases[] = {{"", "123", "321"},
                 {"a", "123", ""},
                 {"page/1", "23", ""},
                 {"page/3", "", "21"},
                 {"z", "", "321"}};
    for (char key[] = "page/1"; key[5] <= '3'; key[5]++)
        OK(flotilla_put(db, T(key), T(key + 5), NULL));
    for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(cases[0]); i++) {
        const struct flotilla_interval keys = {T("page/"), .prefix = true, .reverse = i % 2};
        const struct flotilla_read_options options = {sizeof(options),
                                                      .after = T(cases[i / 2].after)};
        char seen[2][8] = {"", ""};
        OK(flotilla_scan(db, &keys, &options, append_value, seen[0]));
        struct flotilla_txn *txn = flotilla_begin(db, NULL);
        OK(flotilla_txn_scan_after(txn, &keys, options.after, append_value, seen[1]));
        flotilla_txn_free(txn);
        cr_assert_str_eq(seen[0], keys.reverse ? cases[i / 2].reverse : cases[i / 2].forward);
        cr_assert_str_eq(seen[1], seen[0]);
    }
}
