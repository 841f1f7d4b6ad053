/* `flotilla ledger account` and `accounts`: balances. */
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/listing.h"
#include "cmd/ledger/print.h"
#include "cmd/moment.h"
#include "layers/ledger/rows/json.h"

struct account_options {
    struct kv_options kv;
    struct config_list ids;
    bool csv, allow_inexact;
};

static const struct config_option account_options[] = {
    KV_ENTRY(struct account_options, "at", CONFIG_TEXT, at, "now", "", 0, 0,
             "a version, a time (2026-12-26 14:05) or an age (-30d), however long ago"),
    LEDGER_INEXACT_OPTION(struct account_options),
    LEDGER_OPTIONS(struct account_options),
};

static const struct config_table account_table = {
    .command = "ledger account",
    .synopsis =
        "Prints an account's present terms, and its posted, held and available amounts now "
        "or at a past moment. Exit codes: 0 exact, 1 there is no such account, or the amounts "
        "are not exact, 2 usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger account shop ada\n"
                "  flotilla ledger account shop ada --at '2026-12-01 00:00 UTC'\n",
    TABLE_OPTIONS(account_options),
    LEDGER_OPERANDS(struct account_options, " ACCOUNT", 2, 2),
};

static const struct config_option accounts_options[] = {
    KV_ENTRY(struct account_options, "at", CONFIG_TEXT, at, "", "", 0, 0,
             "now, a version, a time (2026-12-26 14:05) or an age (-30d), however long ago",
             .flag_only = true),
    OPTION_OF(struct account_options, "account", CONFIG_LIST, ids, "", "", 0, 0,
              "only this account, in place of a PREFIX; up to 1,000", .flag_only = true),
    LEDGER_INEXACT_OPTION(struct account_options),
    LEDGER_CSV_OPTION(struct account_options),
    LEDGER_OPTIONS(struct account_options),
};

static const struct config_table accounts_table = {
    .command = "ledger accounts",
    .synopsis =
        "Lists the accounts whose ids begin with PREFIX, with their balances, in the order "
        "of their ids. All balances are of one moment. With --at, each row of CSV or tabs ends "
        "with that moment, and whether it is exact. Exit codes: 0 done, 1 an --account does not "
        "exist, or the list is not exact, 2 usage error, 3 timed out, 5 permission "
        "denied.",
    .examples = "  flotilla ledger accounts shop\n"
                "  flotilla ledger accounts shop seller/ --at '2026-12-01 00:00' --csv\n",
    TABLE_OPTIONS(accounts_options),
    LEDGER_OPERANDS(struct account_options, " [PREFIX]", 1, 2),
};

/* An import leaves only an account's past in doubt. */
static bool is_certain(const struct ledger_account *account, uint64_t at) {
    return account->balances.exact || (at == 0 && account->terms.state == LEDGER_IMPORTING);
}

/* ---- one account ---- */

static void append_bound(struct buf *out, const char *name, struct ledger_bound bound,
                         uint8_t decimals) {
    ledger_begin_field(out, name);
    if (bound.is_set) ledger_decimal_append(out, bound.amount, decimals);
    buf_printf(out, "%s\n", bound.is_set ? "" : "none");
}

static void append_account(struct buf *out, const struct ledger_account *account) {
    const struct ledger_terms *terms = &account->terms;
    const txn_amount available = account->balances.available;
    const txn_amount held = account->balances.held;
    const struct utc_text time = moment_format(account->balances.at);
    ledger_append_id_field(out, "account", account->id);
    ledger_append_field(out, "currency", slice_from_text(terms->currency));
    ledger_append_field(out, "state", slice_from_text(ledger_account_state_name(terms->state)));
    append_bound(out, "floor", terms->floor, terms->decimals);
    append_bound(out, "ceiling", terms->ceiling, terms->decimals);
    ledger_append_field(out, "data", account->data);
    ledger_append_field(out, "at", slice_from_text(time.text));
    append_bound(out, "posted", (struct ledger_bound){true, ledger_posted(available, held)},
                 terms->decimals);
    append_bound(out, "held", (struct ledger_bound){true, held}, terms->decimals);
    append_bound(out, "available", (struct ledger_bound){true, available}, terms->decimals);
}

static cJSON *account_json(const struct ledger_account *account) {
    cJSON *object = json_object();
    ledger_json_account(object, LEDGER_JSON_SHELL, account);
    return object;
}

static int print_account(struct ledger_session *session, void *target) {
    const struct account_options *options = target;
    struct ledger_request request = {.op = LEDGER_GET_ACCOUNT, .id = ledger_operand(session, 1)};
    struct buf out = {0};
    if (!ledger_parse_moment(session, "--at", session->options->at, &request.until))
        return CMD_USAGE;
    const struct ledger_reply *reply = ledger_ask(session, request);
    if (reply->result != LEDGER_DONE) return ledger_complain(session, reply);
    const struct ledger_account *account = reply->accounts;
    if (!is_certain(account, request.until) && !options->allow_inexact) {
        ledger_warn_not_exact(session, account->terms.state, request.until, account->balances.at);
        return ledger_withhold_inexact(session);
    }
    if (session->options->json) {
        kv_print_json_take(session->kv, account_json(account));
    } else {
        append_account(&out, account);
        (void)kv_print_take(session->kv, &out); /* kv_main tells */
    }
    if (account->balances.exact) return CMD_OK;
    ledger_warn_not_exact(session, account->terms.state, request.until, account->balances.at);
    return CMD_FAILED;
}

/* ---- the list ---- */

static void add_row(struct ledger_listing *listing, const struct ledger_account *account) {
    const struct ledger_balances *balances = &account->balances;
    const uint8_t decimals = account->terms.decimals;
    ledger_listing_add_id(listing, account->id);
    ledger_listing_add_amount(listing, ledger_posted(balances->available, balances->held),
                              decimals);
    ledger_listing_add_amount(listing, balances->held, decimals);
    ledger_listing_add_amount(listing, balances->available, decimals);
    ledger_listing_add_text(listing, account->terms.currency);
    ledger_listing_add_text(listing, ledger_account_state_name(account->terms.state));
}

static void add_accounts(struct ledger_listing *listing, const struct ledger_reply *page,
                         struct ledger_moment *whole) {
    for (uint32_t i = 0; i < page->account_count; i++) {
        const struct ledger_account *account = &page->accounts[i];
        listing->moment = (struct ledger_moment){account->balances.at, account->balances.exact};
        if (whole->at == 0) whole->at = account->balances.at;
        whole->exact &= account->balances.exact && account->balances.at == whole->at;
        if (listing->form == LEDGER_LISTING_JSON)
            ledger_listing_add_json_take(listing, account_json(account));
        else
            add_row(listing, account);
    }
    listing->moment = *whole;
}

static struct ledger_request list_request(struct ledger_session *session,
                                          const struct config_list *ids) {
    struct slice *names = ARENA_NEW_ARRAY(&session->arena, struct slice, ids->count + 1);
    for (size_t i = 0; i < ids->count; i++)
        names[i] = slice_from_text(ids->items[i].text);
    return (struct ledger_request){.op = LEDGER_LIST_ACCOUNTS,
                                   .id = ledger_operand(session, 1),
                                   .name_count = (uint32_t)ids->count,
                                   .names = names,
                                   .limit = ids->count > 0 ? 0 : LEDGER_PAGE_MAX};
}

/* False, with a complaint: an account that was named does not exist. */
static bool check_names(const struct ledger_session *session, const struct ledger_request *request,
                        const struct ledger_reply *page) {
    bool has_all = true;
    for (uint32_t i = 0; i < request->name_count; i++) {
        const struct slice name = request->names[i];
        bool is_found = false;
        for (uint32_t other = 0; other < page->account_count; other++)
            is_found |= slice_equal(page->accounts[other].id, name);
        if (!is_found)
            common_complain_text(session->command, "there is no account %.*s", (int)name.len,
                                 (const char *)name.data);
        has_all &= is_found;
    }
    return has_all;
}

/* NULL: there is none. */
static const struct ledger_account *find_uncertain(const struct ledger_reply *page, uint64_t at) {
    for (uint32_t i = 0; i < page->account_count; i++)
        if (!is_certain(&page->accounts[i], at)) return &page->accounts[i];
    return NULL;
}

static int print_accounts(struct ledger_session *session, void *target) {
    static const struct table_column columns[] = {{"account", TABLE_TEXT},
                                                  {"posted", TABLE_NUMBER},
                                                  {"held", TABLE_NUMBER},
                                                  {"available", TABLE_NUMBER},
                                                  {"currency", TABLE_TEXT},
                                                  {"state", TABLE_TEXT},
                                                  {0}};
    const struct account_options *options = target;
    /* Without --at, scripts rely on the columns and on the exit code. */
    const bool is_report = options->kv.at[0] != 0;
    struct ledger_request request = list_request(session, &options->ids);
    if (!ledger_parse_moment(session, "--at", options->kv.at, &request.until)) return CMD_USAGE;
    struct ledger_listing listing = is_report
                                        ? ledger_listing_make_report(session, columns, options->csv)
                                        : ledger_listing_make(session, columns, options->csv);
    struct ledger_moment whole = {.exact = true};
    const struct ledger_reply *page;
    do {
        page = ledger_ask(session, request);
        const struct ledger_account *uncertain = find_uncertain(page, request.until);
        if (uncertain && !options->allow_inexact) {
            ledger_listing_end(&listing, false);
            ledger_warn_report_not_exact(session, request.until, uncertain->balances.at);
            return ledger_withhold_inexact(session);
        }
        add_accounts(&listing, page, &whole);
        request.cursor = page->cursor;
    } while (page->cursor.len > 0 && ledger_listing_flush(&listing));
    ledger_listing_end(&listing, page->result == LEDGER_DONE);
    if (page->result != LEDGER_DONE) return ledger_complain(session, page);
    if (!check_names(session, &request, page)) return CMD_FAILED;
    if (listing.row_count == 0) ledger_warn_of_no_account(session, request.id);
    if (whole.exact || !is_report) return CMD_OK;
    ledger_warn_report_not_exact(session, request.until, whole.at);
    return CMD_FAILED;
}

static int run_command(const struct command_args *args) {
    struct account_options options = {0};
    return ledger_main(args, &options, &options.kv,
                       args->table == &account_table ? print_account : print_accounts);
}

const struct command command_ledger_account = {
    .name = "account",
    .help = "print an account with its balances, now or at a past moment",
    .run = run_command,
    .table = &account_table};

const struct command command_ledger_accounts = {.name = "accounts",
                                                .help = "list accounts with their balances",
                                                .run = run_command,
                                                .table = &accounts_table};

/* The clients' word for it. */
const struct command command_ledger_balance = {.name = "balance",
                                               .help = "the same as `account`",
                                               .run = run_command,
                                               .table = &account_table};
