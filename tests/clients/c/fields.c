/* Makes a ledger's calls with every option, and prints all of each answer; see ../README.md. */
#include <flotilla.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT(from, member) printf(#member "=%s ", (from)->member)
#define NUMBER(from, member) printf(#member "=%" PRIu64 " ", (uint64_t)(from)->member)
#define BYTES(from, member) \
    printf(#member "=%.*s ", (int)(from)->member.len, (const char *)(from)->member.data)

static struct flotilla_ledger shop = {.name = "shop", .timeout_ms = 60000};
static const struct flotilla_leg legs[] = {{"ada", "-5"}, {"bob", "5"}};

/* ---- answers ---- */

static void show_decline(const struct flotilla_decline *decline) {
    if (!decline) return;
    NUMBER(decline, cause);
    TEXT(decline, account);
    NUMBER(decline, index);
    NUMBER(decline, refusal);
}

static void show_balances(const struct flotilla_balances *balances) {
    if (!balances) return;
    TEXT(balances, posted);
    TEXT(balances, held);
    TEXT(balances, available);
    NUMBER(balances, at);
    NUMBER(balances, exact);
}

static bool show_account(void *ctx, const struct flotilla_account *account) {
    (void)ctx;
    TEXT(account, id);
    TEXT(account, currency);
    NUMBER(account, decimals);
    NUMBER(account, state);
    TEXT(account, floor);
    TEXT(account, ceiling);
    BYTES(account, data);
    show_balances(account->balances);
    return true;
}

static bool show_transfer(void *ctx, const struct flotilla_transfer *transfer) {
    (void)ctx;
    TEXT(transfer, id);
    NUMBER(transfer, kind);
    NUMBER(transfer, state);
    for (size_t i = 0; i < transfer->leg_count; i++) {
        TEXT(&transfer->legs[i], account);
        TEXT(&transfer->legs[i], amount);
        TEXT(&transfer->legs[i], currency);
        TEXT(&transfer->legs[i], reversed);
    }
    TEXT(transfer, of);
    BYTES(transfer, data);
    NUMBER(transfer, version);
    NUMBER(transfer, imported);
    show_decline(transfer->decline);
    NUMBER(transfer, deadline_ms);
    NUMBER(transfer, ended_at);
    TEXT(transfer, posting);
    for (size_t i = 0; i < transfer->reversal_count; i++)
        printf("reversals=%s ", transfer->reversals[i]);
    NUMBER(transfer, more_reversals);
    TEXT(transfer, user);
    NUMBER(transfer, redacted);
    NUMBER(transfer, forced);
    NUMBER(transfer, keep_open);
    for (size_t i = 0; i < transfer->posting_count; i++)
        printf("postings=%s ", transfer->postings[i]);
    for (size_t i = 0; i < transfer->adjustment_count; i++)
        printf("adjustments=%s ", transfer->adjustments[i]);
    for (size_t i = 0; i < transfer->remaining_count; i++)
        TEXT(&transfer->remaining[i], amount);
    return true;
}

static bool show_entry(void *ctx, const struct flotilla_account_entry *entry) {
    (void)ctx;
    NUMBER(entry, version);
    TEXT(entry, transfer);
    NUMBER(entry, kind);
    TEXT(entry, amount);
    TEXT(entry, held_amount);
    TEXT(entry, posted);
    TEXT(entry, held);
    TEXT(entry, available);
    NUMBER(entry, imported);
    if (entry->record) show_transfer(NULL, entry->record);
    return true;
}

static bool show_change(void *ctx, const struct flotilla_recorded_change *change) {
    (void)ctx;
    TEXT(change, id);
    TEXT(change, user);
    TEXT(change, currency);
    TEXT(change, floor);
    TEXT(change, ceiling);
    NUMBER(change, version);
    NUMBER(change, decimals);
    NUMBER(change, state);
    NUMBER(change, opened);
    NUMBER(change, changed_state);
    NUMBER(change, changed_floor);
    NUMBER(change, changed_ceiling);
    NUMBER(change, changed_data);
    NUMBER(change, redacted);
    return true;
}

static bool has_figures(enum flotilla_code code) {
    return code == FLOTILLA_OK || code == FLOTILLA_INEXACT;
}

static const char *result_of(enum flotilla_code code, enum flotilla_refusal refusal) {
    if (has_figures(code)) return "done";
    if (code == FLOTILLA_UNKNOWN) return "unknown";
    if (code == FLOTILLA_INVALID) return "invalid";
    if (code == FLOTILLA_DENIED) return "denied";
    if (code == FLOTILLA_DAMAGED) return "damaged";
    if (refusal == FLOTILLA_REFUSAL_DECLINED) return "declined";
    if (refusal == FLOTILLA_REFUSAL_MISMATCH) return "mismatch";
    return refusal == FLOTILLA_REFUSAL_MISSING ? "not_found" : "other";
}

static void show_report(enum flotilla_code code) {
    const struct flotilla_report *report = flotilla_last(shop.db);
    TEXT(report, text);
    NUMBER(report, replayed);
    show_decline(report->decline);
    printf("result=%s\n", result_of(code, report->refusal));
}

/* ---- calls ---- */

static enum flotilla_code set_terms(bool opens) {
    const uint32_t decimals = 3;
    struct flotilla_account_options terms = {
        .size = sizeof(terms), .floor = "-1", .ceiling = "2", .data = flotilla_text("note")};
    terms.change_id = "mine";
    if (!opens) return flotilla_ledger_update(&shop, "ada", &terms);
    terms.decimals = &decimals;
    terms.importing = true;
    return flotilla_ledger_open(&shop, "ada", "EUR", &terms);
}

static enum flotilla_code get_account(void) {
    const struct flotilla_account *account;
    const enum flotilla_code code = flotilla_ledger_account(&shop, "ada", 11, &account);
    if (has_figures(code)) show_account(NULL, account);
    return code;
}

static enum flotilla_code read_statement(struct flotilla_account_statement_options options) {
    const struct flotilla_account_statement *statement;
    options.size = sizeof(options);
    const enum flotilla_code code =
        flotilla_ledger_statement(&shop, "ada", &options, show_entry, NULL, &statement);
    if (!has_figures(code)) return code;
    TEXT(statement, currency);
    NUMBER(statement, decimals);
    show_balances(statement->closing);
    NUMBER(statement, exact);
    return code;
}

static enum flotilla_code make_transfer(void) {
    struct flotilla_command *also = flotilla_command_new();
    flotilla_command_if_exists(also, flotilla_text("0"));
    flotilla_command_if_exists(also, flotilla_text("1"));
    flotilla_command_put(also, flotilla_text("key"), flotilla_text("value"));
    const struct flotilla_transfer_options options = {
        .size = sizeof(options), .data = flotilla_text("note"), .also = also};
    const enum flotilla_code code = flotilla_ledger_transfer(&shop, "order", legs, 2, &options);
    flotilla_command_free(also);
    return code;
}

static enum flotilla_code look_up(void) {
    const struct flotilla_transfer *transfer;
    const enum flotilla_code code = flotilla_ledger_look_up(&shop, "order", &transfer);
    if (code == FLOTILLA_OK) show_transfer(NULL, transfer);
    return code;
}

static enum flotilla_code make_several(bool imports, bool dry_run) {
    const struct flotilla_transfer_options past = {.size = sizeof(past), .time_ms = 9000};
    const struct flotilla_new_transfer transfer = {
        .id = "order", .legs = legs, .leg_count = 2, .options = imports ? &past : NULL};
    const struct flotilla_transfer_outcome *outcomes;
    const enum flotilla_code code =
        imports ? flotilla_ledger_import_transfers(&shop, &transfer, 1, dry_run, &outcomes)
                : flotilla_ledger_batch(&shop, &transfer, 1, &outcomes);
    if (code == FLOTILLA_OK) NUMBER(outcomes, version);
    return code;
}

static enum flotilla_code make_long_batch(const struct flotilla_transfer_options *last) {
    static struct flotilla_new_transfer batch[1001];
    const struct flotilla_transfer_outcome *outcomes;
    for (size_t i = 0; i <= 1000; i++)
        batch[i] = (struct flotilla_new_transfer){"x", legs, 2, i == 1000 ? last : NULL};
    return flotilla_ledger_batch(&shop, batch, 1001, &outcomes);
}

static enum flotilla_code read_trial_balance(void) {
    const struct flotilla_trial_balance *balance;
    const enum flotilla_code code =
        flotilla_ledger_trial_balance(&shop, (const char *[]){"a", "b"}, 2, 11, &balance);
    if (!has_figures(code)) return code;
    for (size_t i = 0; i < balance->total_count; i++) {
        const struct flotilla_ledger_total *total = balance->totals[i];
        TEXT(total, currency);
        NUMBER(total, decimals);
        TEXT(total, prefix);
        NUMBER(total, accounts);
        TEXT(total, debits);
        TEXT(total, credits);
        TEXT(total, held);
    }
    NUMBER(balance, at);
    NUMBER(balance, exact);
    return code;
}

static enum flotilla_code read_period(void) {
    const struct flotilla_period_options options = {
        .size = sizeof(options), .after = 11, .until = 12, .with_pending = true};
    const struct flotilla_period *period;
    const enum flotilla_code code =
        flotilla_ledger_transfers(&shop, &options, show_transfer, NULL, &period);
    if (!has_figures(code)) return code;
    NUMBER(period, until);
    NUMBER(period, exact);
    return code;
}

static bool is(const char *name, const char *other) {
    return strcmp(name, other) == 0;
}

static enum flotilla_code card_call(const char *name,
                                    const struct flotilla_transfer_options *brief) {
    const struct flotilla_leg chosen[] = {{"promo", "up to 8"}, {"cash", "all"}, {"bob", "rest"}};
    const struct flotilla_transfer_options forced = {.size = sizeof(forced), .forced = true};
    const struct flotilla_transfer_options flags = {
        .size = sizeof(flags), .forced = true, .keep_open = true, .may_exceed = true};
    const struct flotilla_new_transfer posting = {
        .id = "order", .options = &flags, .kind = FLOTILLA_KIND_POSTING, .of = "first"};
    const struct flotilla_account_statement_options detailed = {.with_transfers = true};
    const struct flotilla_transfer_outcome *outcomes;
    const char *const ids[] = {"ada", "bob"};
    if (is(name, "adjust")) return flotilla_ledger_adjust(&shop, "order", "first", legs, 2, brief);
    if (is(name, "trial_balance")) return read_trial_balance();
    if (is(name, "transfers")) return read_period();
    if (is(name, "detailed")) return read_statement(detailed);
    if (is(name, "past_accounts"))
        return flotilla_ledger_accounts_at(&shop, "a", 11, show_account, NULL);
    if (is(name, "named_accounts"))
        return flotilla_ledger_named_accounts(&shop, ids, 2, 11, show_account, NULL);
    if (is(name, "past_pending"))
        return flotilla_ledger_pending_at(&shop, "ada", 11, show_transfer, NULL);
    if (is(name, "choose")) return flotilla_ledger_transfer(&shop, "order", chosen, 3, NULL);
    if (is(name, "force")) return flotilla_ledger_transfer(&shop, "order", legs, 2, &forced);
    if (is(name, "flagged_post"))
        return flotilla_ledger_post(&shop, "order", "first", NULL, 0, &flags);
    if (is(name, "flagged_batch")) return flotilla_ledger_batch(&shop, &posting, 1, &outcomes);
    if (is(name, "long_batch")) return make_long_batch(&forced);
    fprintf(stderr, "there is no call %s\n", name);
    abort();
}

static enum flotilla_code call(const char *name) {
    const struct flotilla_transfer_options brief = {.size = sizeof(brief), .expires_in_ms = 8000};
    const struct flotilla_account_statement_options latest = {.newest_first = true};
    const struct flotilla_account_statement_options period = {
        .after = 11, .until = 12, .with_pending = true};
    const struct flotilla_account_options named = {
        .size = sizeof(named), .change_id = "mine", .state = FLOTILLA_ACCOUNT_FROZEN};
    const struct flotilla_account_options forced = {
        .size = sizeof(forced), .change_id = "mine", .seal = true, .forced = true};
    if (is(name, "open") || is(name, "update")) return set_terms(is(name, "open"));
    if (is(name, "freeze")) return flotilla_ledger_freeze(&shop, "ada");
    if (is(name, "named_freeze")) return flotilla_ledger_update(&shop, "ada", &named);
    if (is(name, "changes")) return flotilla_ledger_changes(&shop, "ada", show_change, NULL);
    if (is(name, "unfreeze")) return flotilla_ledger_unfreeze(&shop, "ada");
    if (is(name, "close")) return flotilla_ledger_close_account(&shop, "ada");
    if (is(name, "forced_seal")) return flotilla_ledger_update(&shop, "ada", &forced);
    if (is(name, "seal")) return flotilla_ledger_seal(&shop, "ada");
    if (is(name, "account")) return get_account();
    if (is(name, "accounts")) return flotilla_ledger_accounts(&shop, "a", show_account, NULL);
    if (is(name, "statement")) return read_statement(period);
    if (is(name, "latest")) return read_statement(latest);
    if (is(name, "pending")) return flotilla_ledger_pending(&shop, "ada", show_transfer, NULL);
    if (is(name, "transfer")) return make_transfer();
    if (is(name, "authorize")) return flotilla_ledger_authorize(&shop, "order", legs, 2, &brief);
    if (is(name, "post")) return flotilla_ledger_post(&shop, "order", "first", NULL, 0, NULL);
    if (is(name, "reverse")) return flotilla_ledger_reverse(&shop, "order", "first", NULL, 0, NULL);
    if (is(name, "void")) return flotilla_ledger_void(&shop, "order");
    if (is(name, "look_up")) return look_up();
    if (is(name, "batch")) return make_several(false, false);
    if (is(name, "import")) return make_several(true, true);
    if (is(name, "real_import")) return make_several(true, false);
    return card_call(name, &brief);
}

int main(int argument_count, char **arguments) {
    char error[FLOTILLA_ERROR_BYTES], name[32];
    if (argument_count != 2 || setvbuf(stdout, NULL, _IOLBF, 0) != 0) return 2;
    const struct flotilla_config config = {.size = sizeof(config), .addresses = arguments[1]};
    shop.db = flotilla_connect(&config, error);
    if (!shop.db) {
        fprintf(stderr, "%s\n", error);
        return 1;
    }
    while (scanf("%31s", name) == 1)
        show_report(call(name));
    flotilla_close(shop.db);
    return 0;
}
