/* Accounts and transfers, against the cluster of calls.c. Each test has a ledger of its own. */
#include <criterion/criterion.h>
#include <flotilla.h>
#include <stdio.h>
#include <stdlib.h>

#define T flotilla_text
#define EXPECT(call, code) cr_assert_eq(call, code, "%s", flotilla_last(shop.db)->text)
#define OK(call) EXPECT(call, FLOTILLA_OK)
#define SIZED(type, ...) (&(struct type){sizeof(struct type), __VA_ARGS__})
#define ACCOUNT(...) SIZED(flotilla_account_options, __VA_ARGS__)
#define TRANSFER(...) SIZED(flotilla_transfer_options, __VA_ARGS__)
#define PAY(from, to, amount) (struct flotilla_leg[]){{from, "-" amount}, {to, amount}}, 2
#define MANY 120 /* more than a first page has */
#define YEAR_2017_MS UINT64_C(1500000000000)

static struct flotilla_ledger shop;

static void set_up(void) {
    const struct flotilla_config config = {.size = sizeof(config),
                                           .addresses = getenv("LIBRARY_ROUTER"),
                                           .certs_dir = getenv("FLOTILLA_CERTS_DIR")};
    char error[FLOTILLA_ERROR_BYTES];
    shop = (struct flotilla_ledger){flotilla_connect(&config, error), criterion_current_test->name,
                                    60000};
    cr_assert(shop.db, "%s", error);
    OK(flotilla_ledger_open(&shop, "bank", "EUR", ACCOUNT(.floor = "none")));
    OK(flotilla_ledger_open(&shop, "ada", "EUR", NULL));
    OK(flotilla_ledger_open(&shop, "bob", "EUR", NULL));
    OK(flotilla_ledger_transfer(&shop, "fund", PAY("bank", "ada", "5000"), NULL));
}

static void tear_down(void) {
    flotilla_close(shop.db);
}

TestSuite(accounts, .init = set_up, .fini = tear_down);

static void expect_refusal(enum flotilla_code code, enum flotilla_refusal refusal) {
    EXPECT(code, FLOTILLA_REFUSED);
    cr_assert_eq(flotilla_last(shop.db)->refusal, refusal, "%s", flotilla_last(shop.db)->text);
}

static const struct flotilla_decline *expect_decline(enum flotilla_code code,
                                                     enum flotilla_cause cause) {
    expect_refusal(code, FLOTILLA_REFUSAL_DECLINED);
    cr_assert_eq(flotilla_last(shop.db)->decline->cause, cause, "%s", flotilla_last(shop.db)->text);
    return flotilla_last(shop.db)->decline;
}

static const struct flotilla_account *account_at(const char *id, uint64_t at) {
    const struct flotilla_account *account = NULL;
    OK(flotilla_ledger_account(&shop, id, at, &account));
    return account;
}

static const struct flotilla_transfer *look_up(const char *id) {
    const struct flotilla_transfer *transfer = NULL;
    OK(flotilla_ledger_look_up(&shop, id, &transfer));
    return transfer;
}

Test(accounts, an_id_keeps_its_first_outcome) {
    const struct flotilla_transfer *none = NULL;
    struct flotilla_command *order = flotilla_command_new();
    flotilla_command_if_absent(order, T("accounts/cancelled"));
    flotilla_command_insert(order, T("accounts/order"), T("paid"));
    const struct flotilla_transfer_options *options = TRANSFER(.data = T("tea"), .also = order);
    OK(flotilla_ledger_transfer(&shop, "order", PAY("ada", "bob", "1000"), options));
    const uint64_t version = flotilla_last(shop.db)->version;
    OK(flotilla_ledger_transfer(&shop, "order", PAY("ada", "bob", "1000"), options));
    cr_assert(flotilla_last(shop.db)->replayed && flotilla_last(shop.db)->version == version);
    expect_refusal(flotilla_ledger_transfer(&shop, "order", PAY("ada", "bob", "1000"), NULL),
                   FLOTILLA_REFUSAL_MISMATCH);
    cr_assert_eq(
        expect_decline(flotilla_ledger_transfer(&shop, "again", PAY("ada", "bob", "1"), options),
                       FLOTILLA_CAUSE_OPERATION)
            ->refusal,
        FLOTILLA_REFUSAL_EXISTS);
    flotilla_command_free(order);
    cr_assert_str_eq(
        expect_decline(flotilla_ledger_transfer(&shop, "big", PAY("ada", "bob", "4001"), NULL),
                       FLOTILLA_CAUSE_INSUFFICIENT_FUNDS)
            ->account,
        "ada");
    cr_assert_eq(look_up("big")->state, FLOTILLA_TRANSFER_DECLINED);
    cr_assert_str_eq(look_up("order")->data.data, "tea");
    EXPECT(flotilla_ledger_transfer(&shop, "odd", PAY("ada", "bob", "1.50"), NULL),
           FLOTILLA_INVALID);
    expect_refusal(flotilla_ledger_look_up(&shop, "odd", &none), FLOTILLA_REFUSAL_MISSING);
    cr_assert_str_eq(account_at("ada", 0)->balances->posted, "4000");
    cr_assert_str_eq(account_at("ada", version - 1)->balances->posted, "5000");
}

Test(accounts, an_update_leaves_what_it_does_not_name) {
    const uint32_t decimals = 8;
    OK(flotilla_ledger_open(&shop, "coin", "BTC",
                            ACCOUNT(.decimals = &decimals, .data = T("cold"))));
    OK(flotilla_ledger_update(&shop, "coin", ACCOUNT(.ceiling = "7")));
    const struct flotilla_account *coin = account_at("coin", 0);
    cr_assert(coin->decimals == 8 && coin->data.len == 4);
    cr_assert_str_eq(coin->floor, "0");
    cr_assert_str_eq(coin->ceiling, "7");
    EXPECT(flotilla_ledger_update(&shop, "coin", ACCOUNT(.floor = "")), FLOTILLA_INVALID);
    OK(flotilla_ledger_freeze(&shop, "ada"));
    expect_decline(flotilla_ledger_transfer(&shop, "t", PAY("ada", "bob", "1"), NULL),
                   FLOTILLA_CAUSE_FROZEN);
    OK(flotilla_ledger_unfreeze(&shop, "ada"));
    expect_decline(flotilla_ledger_close_account(&shop, "ada"), FLOTILLA_CAUSE_NOT_EMPTY);
    OK(flotilla_ledger_close_account(&shop, "bob"));
    cr_assert_eq(account_at("bob", 0)->state, FLOTILLA_ACCOUNT_CLOSED);
}

Test(accounts, a_pending_transfer_is_posted_in_part_and_reversed) {
    OK(flotilla_ledger_authorize(&shop, "ride", PAY("ada", "bob", "3000"),
                                 TRANSFER(.expires_in_ms = 3600000)));
    cr_assert_str_eq(account_at("ada", 0)->balances->available, "2000");
    OK(flotilla_ledger_post(&shop, "fare", "ride", PAY("ada", "bob", "2400"), NULL));
    expect_decline(flotilla_ledger_void(&shop, "ride"), FLOTILLA_CAUSE_ALREADY_POSTED);
    const struct flotilla_transfer *ride = look_up("ride");
    cr_assert(ride->state == FLOTILLA_TRANSFER_POSTED && ride->deadline_ms > 0);
    OK(flotilla_ledger_reverse(&shop, "refund", ride->posting, NULL, 0, NULL));
    const struct flotilla_transfer *fare = look_up("fare");
    cr_assert_eq(fare->reversal_count, 1);
    cr_assert_str_eq(fare->reversals[0], "refund");
    cr_assert_str_eq(fare->legs[0].reversed, "2400");
}

static bool count_transfer(void *count, const struct flotilla_transfer *transfer) {
    *(unsigned *)count += transfer->state == FLOTILLA_TRANSFER_PENDING;
    return true;
}

static bool count_entry(void *count, const struct flotilla_account_entry *entry) {
    ++*(unsigned *)count;
    return true;
}

static bool count_first_account(void *count, const struct flotilla_account *account) {
    cr_assert_str_eq(account->id, "bank");
    ++*(unsigned *)count;
    return false;
}

Test(accounts, a_batch_has_separate_outcomes_and_lists_follow_their_cursors) {
    const struct flotilla_leg legs[] = {{"ada", "-1"}, {"bob", "1"}, {"nobody", "-1"}};
    const struct flotilla_transfer_outcome *outcomes = NULL;
    const struct flotilla_account_statement *statement = NULL;
    struct flotilla_new_transfer batch[MANY + 2] = {{"stranger", legs + 1, 2},
                                                    {"unbalanced", legs, 3}};
    char ids[MANY][16];
    unsigned counts[3] = {0};
    for (unsigned i = 0; i < MANY; i++) {
        cr_assert_gt(snprintf(ids[i], sizeof(ids[i]), "p%u", i), 0);
        batch[i + 2] = (struct flotilla_new_transfer){ids[i], legs, 2, NULL, FLOTILLA_KIND_PENDING};
    }
    OK(flotilla_ledger_batch(&shop, batch, MANY + 2, &outcomes));
    cr_assert_str_eq(outcomes[0].decline->account, "nobody");
    cr_assert_eq(outcomes[1].code, FLOTILLA_INVALID);
    cr_assert(outcomes[MANY + 1].code == FLOTILLA_OK && outcomes[MANY + 1].version > 0);
    OK(flotilla_ledger_pending(&shop, "ada", count_transfer, &counts[0]));
    OK(flotilla_ledger_accounts(&shop, "b", count_first_account, &counts[1]));
    OK(flotilla_ledger_statement(
        &shop, "ada",
        SIZED(flotilla_account_statement_options, .newest_first = true, .with_pending = true),
        count_entry, &counts[2], &statement));
    cr_assert(counts[0] == MANY && counts[1] == 1 && counts[2] == MANY + 1 && statement->exact);
    cr_assert_str_eq(statement->closing->held, "120");
}

Test(accounts, an_import_keeps_its_dates) {
    const struct flotilla_new_transfer past = {"past", PAY("old", "older", "7"),
                                               TRANSFER(.time_ms = YEAR_2017_MS)};
    const struct flotilla_transfer_outcome *outcomes = NULL;
    OK(flotilla_ledger_open(&shop, "old", "EUR", ACCOUNT(.importing = true)));
    OK(flotilla_ledger_open(&shop, "older", "EUR", ACCOUNT(.importing = true)));
    OK(flotilla_ledger_import_transfers(&shop, &past, 1, true, &outcomes));
    OK(flotilla_ledger_import_transfers(&shop, &past, 1, false, &outcomes));
    cr_assert(outcomes->code == FLOTILLA_OK && !outcomes->replayed);
    cr_assert_eq(flotilla_time_of_version(outcomes->version), YEAR_2017_MS);
    cr_assert_not(account_at("older", 0)->balances->exact);
    const struct flotilla_account *then = NULL;
    const struct flotilla_trial_balance *sums = NULL;
    const uint64_t at = flotilla_version_of_time(YEAR_2017_MS);
    EXPECT(flotilla_ledger_account(&shop, "older", at, &then), FLOTILLA_INEXACT);
    cr_assert_not(then->balances->exact);
    EXPECT(flotilla_ledger_trial_balance(&shop, NULL, 0, at, &sums), FLOTILLA_INEXACT);
    cr_assert_not(sums->exact);
    OK(flotilla_ledger_seal(&shop, "older"));
    cr_assert(account_at("older", 0)->balances->exact);
}

Test(accounts, an_importing_payee_hides_no_other_outcome) {
    const struct flotilla_new_transfer batch[] = {{"waits", PAY("ada", "new", "1")},
                                                  {"passes", PAY("ada", "bob", "1")}};
    const struct flotilla_transfer_outcome *outcomes = NULL;
    OK(flotilla_ledger_open(&shop, "new", "EUR", ACCOUNT(.importing = true)));
    OK(flotilla_ledger_batch(&shop, batch, 2, &outcomes));
    cr_assert(outcomes[0].code == FLOTILLA_UNKNOWN && outcomes[1].code == FLOTILLA_OK);
}

Test(accounts, damage_and_an_interruption_have_codes_of_their_own) {
    char key[128];
    cr_assert_gt(snprintf(key, sizeof(key), "@ledger:%s/a:bob/", shop.name), 0);
    const struct flotilla_write_options raw = {.size = sizeof(raw), .may_damage_ledgers = true};
    OK(flotilla_put(shop.db, T(key), T("nonsense"), &raw));
    EXPECT(flotilla_ledger_transfer(&shop, "t", PAY("ada", "bob", "1"), NULL), FLOTILLA_DAMAGED);
    flotilla_interrupt(shop.db);
    EXPECT(flotilla_ledger_freeze(&shop, "ada"), FLOTILLA_INTERRUPTED);
}
