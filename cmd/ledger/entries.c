/* `flotilla ledger entries`: an account's statement. Its opening and closing balances are those
 * around the entries that it prints, so it adds up also where --limit cuts it. */
#include "base/numbers.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/listing.h"
#include "cmd/ledger/print.h"
#include "cmd/ledger/scales.h"
#include "cmd/moment.h"
#include "layers/ledger/rows/json.h"

struct entries_options {
    struct kv_options kv;
    char *after, *until, *cursor;
    uint64_t limit;
    bool newest_first, with_pending, with_transfers, csv, allow_inexact;
};

#define OPTION(...) OPTION_OF(struct entries_options, __VA_ARGS__)

static const struct config_option entries_options[] = {
    OPTION("after", CONFIG_TEXT, after, "", "", 0, 0,
           "only entries after this version, time (2026-12-01 00:00) or age (-30d)"),
    OPTION("until", CONFIG_TEXT, until, "", "", 0, 0,
           "only entries up to this version, time or age"),
    OPTION("with-pending", CONFIG_BOOL, with_pending, "false", "", 0, 0,
           "also pending transfers, voids and expiries, and the held and available amounts"),
    OPTION("with-transfers", CONFIG_BOOL, with_transfers, "false", "", 0, 0,
           "also each transfer's data and other legs, and whether it was forced"),
    OPTION("newest-first", CONFIG_BOOL, newest_first, "false", "", 0, 0,
           "begin with the newest entry"),
    OPTION("limit", CONFIG_U64, limit, "0", "rows", 0, UINT64_MAX,
           "print at most this many entries; 0: no limit"),
    OPTION("cursor", CONFIG_TEXT, cursor, "", "", 0, 0,
           "continue where the same command stopped at its --limit"),
    LEDGER_INEXACT_OPTION(struct entries_options),
    LEDGER_CSV_OPTION(struct entries_options),
    LEDGER_OPTIONS(struct entries_options),
};

static const struct config_table entries_table = {
    .command = "ledger entries",
    .synopsis = "Prints an account's statement: the opening balance, each entry with its transfer, "
                "its kind, its amount and the posted balance after it, and the closing balance. "
                "Pending movements are left out, so the statement can be given to a customer. With "
                "--json, both balances are in a last object. Exit codes: 0 exact, 1 there is no "
                "such account, or the statement is not exact, 2 usage error, 3 "
                "timed out, 5 permission denied.",
    .examples = "  flotilla ledger entries shop ada --newest-first --limit 10\n"
                "  flotilla ledger entries shop ada --after '2026-11-01 00:00' \\\n"
                "      --until '2026-12-01 00:00' --csv >november.csv\n",
    TABLE_OPTIONS(entries_options),
    LEDGER_OPERANDS(struct entries_options, " ACCOUNT", 2, 2),
};

struct balance {
    bool is_known;
    txn_amount posted, held;
    uint64_t at; /* 0: not known */
};

struct statement {
    struct ledger_session *session;
    struct ledger_request request; /* of the next page */
    bool is_resumed;               /* by --cursor */
    struct ledger_terms terms;
    struct table_column columns[TABLE_COLUMNS_MAX + 1];
    struct ledger_listing listing;
    struct ledger_scales *scales; /* only for rows with their transfers */
    uint64_t count;
    struct balance opening, closing;
    uint64_t reached; /* `until`, or the earlier moment that the cluster has reached */
    bool exact, allows_inexact;
};

/* It wraps as ledger_posted does. */
static txn_amount less(txn_amount amount, txn_amount part) {
    txn_amount rest;
    (void)__builtin_sub_overflow(amount, part, &rest);
    return rest;
}

/* ---- rows ---- */

static void choose_columns(struct statement *statement) {
    struct table_column *next = statement->columns;
    *next++ = (struct table_column){"time", TABLE_TEXT};
    *next++ = (struct table_column){"transfer", TABLE_TEXT};
    *next++ = (struct table_column){"kind", TABLE_TEXT};
    *next++ = (struct table_column){"amount", TABLE_NUMBER};
    *next++ = (struct table_column){"balance", TABLE_NUMBER};
    if (statement->request.with_pending) {
        *next++ = (struct table_column){"held", TABLE_NUMBER};
        *next++ = (struct table_column){"available", TABLE_NUMBER};
    }
    *next++ = (struct table_column){"currency", TABLE_TEXT};
    if (statement->request.with_transfers) {
        *next++ = (struct table_column){"forced", TABLE_TEXT};
        *next++ = (struct table_column){"other_legs", TABLE_TEXT};
        *next++ = (struct table_column){"data", TABLE_TEXT};
    }
    *next = (struct table_column){0};
}

static void append_other_legs(const struct statement *statement, const struct ledger_record *record,
                              struct buf *out) {
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_leg *leg = &record->legs[i];
        if (leg->amount == 0 || slice_equal(leg->account, statement->request.id)) continue;
        if (out->len > 0) buf_printf(out, ", ");
        buf_append(out, leg->account);
        buf_append_byte(out, '=');
        ledger_scales_append(statement->scales, leg, out);
        if (slice_equal(leg->currency, slice_from_text(statement->terms.currency))) continue;
        buf_append_byte(out, ' ');
        buf_append(out, leg->currency);
    }
}

/* NULL leaves the cells empty. */
static void add_transfer(struct statement *statement, const struct ledger_history *history) {
    if (!statement->request.with_transfers) return;
    const struct ledger_record record = history ? history->record : (struct ledger_record){0};
    struct buf legs = {0};
    append_other_legs(statement, &record, &legs);
    ledger_listing_add_text(&statement->listing, record.forced ? "yes" : "");
    ledger_listing_add(&statement->listing, slice_from_buf(&legs));
    ledger_listing_add_data(&statement->listing, record.data);
    buf_done(&legs);
}

static void add_balances(struct statement *statement, struct balance balance) {
    struct ledger_listing *listing = &statement->listing;
    const uint8_t decimals = statement->terms.decimals;
    ledger_listing_add_amount(listing, balance.posted, decimals);
    if (statement->request.with_pending) {
        ledger_listing_add_amount(listing, balance.held, decimals);
        ledger_listing_add_amount(listing, less(balance.posted, balance.held), decimals);
    }
    ledger_listing_add_text(listing, statement->terms.currency);
}

static void add_balance_row(struct statement *statement, bool is_opening) {
    const struct balance balance = is_opening ? statement->opening : statement->closing;
    struct ledger_listing *listing = &statement->listing;
    if (!balance.is_known || listing->form == LEDGER_LISTING_JSON) return;
    ledger_listing_add_time(listing, balance.at);
    ledger_listing_add_text(listing, "");
    ledger_listing_add_text(listing, is_opening ? "opening" : "closing");
    ledger_listing_add_text(listing, "");
    add_balances(statement, balance);
    add_transfer(statement, NULL);
}

static void add_entry_row(struct statement *statement, const struct ledger_entry *entry,
                          struct balance after) {
    struct ledger_listing *listing = &statement->listing;
    if (listing->form != LEDGER_LISTING_JSON) {
        ledger_listing_add_time(listing, entry->version);
        ledger_listing_add_id(listing, entry->transfer);
        ledger_listing_add_text(listing, ledger_kind_name(entry->kind));
        ledger_listing_add_amount(listing, entry->movement.posted, statement->terms.decimals);
        add_balances(statement, after);
        add_transfer(statement, entry->record);
        return;
    }
    cJSON *object = json_object();
    ledger_json_entry(object, LEDGER_JSON_SHELL, statement->request.id, entry,
                      statement->request.with_pending);
    ledger_listing_add_json_take(listing, object);
}

/* ---- pages ---- */

/* An entry that stands for archived ones is the opening balance. */
static void take_opening_entry(struct statement *statement, struct balance balance) {
    statement->opening = balance;
    if (!statement->closing.is_known) statement->closing = balance;
    common_complain_text(statement->session->command,
                         "the entries up to %s are archived, so the statement opens there",
                         moment_format(balance.at).text);
}

static void take_entry(struct statement *statement, const struct ledger_entry *entry) {
    const bool newest_first = statement->request.newest_first;
    const bool is_first = statement->count == 0;
    const struct balance after = {true, ledger_posted(entry->available, entry->held), entry->held,
                                  entry->version};
    struct balance before = {true, less(after.posted, entry->movement.posted),
                             less(after.held, entry->movement.held)};
    if (entry->kind == LEDGER_OPENING && (newest_first || is_first)) {
        take_opening_entry(statement, after);
        return;
    }
    if (!newest_first && !statement->is_resumed) before.at = statement->request.after;
    if (newest_first || !statement->opening.is_known) statement->opening = before;
    if (!newest_first || !statement->closing.is_known) statement->closing = after;
    if (is_first) add_balance_row(statement, !newest_first);
    add_entry_row(statement, entry, after);
    statement->count++;
}

static void take_closing(struct statement *statement, const struct ledger_account *account) {
    const struct ledger_balances *told = &account->balances;
    if (!account->has_balances) return;
    statement->closing =
        (struct balance){true, ledger_posted(told->available, told->held), told->held, told->at};
    statement->reached = told->at;
    statement->exact &= told->exact;
}

static void take_page(struct statement *statement, const struct ledger_reply *page) {
    statement->exact &= page->exact;
    if (statement->request.newest_first) take_closing(statement, page->accounts);
    for (uint32_t i = 0; i < page->entry_count; i++)
        take_entry(statement, &page->entries[i]);
    if (!statement->request.newest_first) take_closing(statement, page->accounts);
    statement->request.cursor = page->cursor;
}

/* ---- the end ---- */

static void add_balance_json(const struct statement *statement, cJSON *object,
                             struct balance balance) {
    const struct ledger_balances amounts = {.available = less(balance.posted, balance.held),
                                            .held = balance.held};
    ledger_json_balances(object, &amounts, statement->request.with_pending);
    if (balance.at == 0) return;
    json_add_u64(object, "at", balance.at);
    json_add_text(object, "time", moment_format(balance.at).text);
}

static void add_summary_json(struct statement *statement, const char *cursor) {
    const struct balance balances[] = {statement->opening, statement->closing};
    cJSON *object = json_object();
    for (size_t i = 0; i < 2 && balances[i].is_known; i++)
        add_balance_json(statement, json_add_object(object, i == 0 ? "opening" : "closing"),
                         balances[i]);
    json_add_text(object, "currency", statement->terms.currency);
    json_add_u64(object, "decimals", statement->terms.decimals);
    json_add_u64(object, "count", statement->count);
    json_add_bool(object, "exact", statement->exact);
    if (cursor[0]) json_add_text(object, "cursor", cursor);
    ledger_listing_add_json_take(&statement->listing, object);
}

static int finish(struct statement *statement) {
    const struct ledger_request *request = &statement->request;
    const char *cursor = arena_copy_text(&statement->session->arena, request->cursor);
    struct balance *opening = &statement->opening;
    if (!opening->is_known) { /* it has no entries */
        *opening = statement->closing;
        opening->at = statement->is_resumed ? 0 : request->after;
    }
    if (request->newest_first && !cursor[0] && opening->at == 0) opening->at = request->after;
    if (statement->count == 0) add_balance_row(statement, !request->newest_first);
    add_balance_row(statement, request->newest_first);
    if (statement->listing.form == LEDGER_LISTING_JSON) add_summary_json(statement, cursor);
    ledger_listing_end(&statement->listing, true);
    if (cursor[0] && statement->listing.form != LEDGER_LISTING_JSON)
        common_complain_text(statement->session->command,
                             "more entries may follow; go on with --cursor %s", cursor);
    if (statement->exact) return CMD_OK;
    ledger_warn_not_exact(statement->session, statement->terms.state, request->until,
                          statement->reached);
    return CMD_FAILED;
}

static int withhold(const struct statement *statement, const struct ledger_reply *page) {
    const struct ledger_account *account = page->accounts;
    ledger_warn_not_exact(statement->session, statement->terms.state, statement->request.until,
                          account->has_balances ? account->balances.at : statement->reached);
    return ledger_withhold_inexact(statement->session);
}

static int read_pages(struct statement *statement, uint64_t limit) {
    int exit_code = CMD_OK;
    do {
        statement->request.limit = (uint32_t)min_u64(limit - statement->count, LEDGER_PAGE_MAX);
        const struct ledger_reply *page = ledger_ask(statement->session, statement->request);
        exit_code = ledger_complain(statement->session, page);
        if (exit_code == CMD_OK && !page->exact && !statement->allows_inexact)
            exit_code = withhold(statement, page);
        if (exit_code == CMD_OK && statement->scales)
            exit_code = ledger_scales_learn(statement->scales, page);
        if (exit_code != CMD_OK) break;
        take_page(statement, page);
        if (page->cursor.len == 0 || statement->count >= limit) return finish(statement);
    } while (ledger_listing_flush(&statement->listing));
    ledger_listing_end(&statement->listing, false);
    return exit_code;
}

static int print_statement(struct ledger_session *session, void *target) {
    const struct entries_options *options = target;
    struct statement statement = {.session = session,
                                  .request = {.op = LEDGER_STATEMENT,
                                              .id = ledger_operand(session, 1),
                                              .newest_first = options->newest_first,
                                              .with_pending = options->with_pending,
                                              .with_transfers = options->with_transfers,
                                              .cursor = slice_from_text(options->cursor)},
                                  .is_resumed = options->cursor[0] != 0,
                                  .exact = true,
                                  .allows_inexact = options->allow_inexact};
    struct ledger_request *request = &statement.request;
    if (!kv_parse_moment(session->command, "--after", options->after, &request->after) ||
        !ledger_check_version(session, "--after", request->after) ||
        !ledger_parse_moment(session, "--until", options->until, &request->until))
        return CMD_USAGE;
    const struct ledger_reply *found = ledger_ask_for_account(session, request->id);
    if (found->result != LEDGER_DONE) return ledger_complain(session, found);
    statement.terms = found->accounts->terms;
    if (request->after == RANGE_AT_NOW) request->after = found->accounts->balances.at;
    /* Without an end, the statement of a busy account might never finish. */
    if (request->until == 0) request->until = max_u64(found->accounts->balances.at, request->after);
    statement.reached = request->until;
    choose_columns(&statement);
    statement.listing = ledger_listing_make(session, statement.columns, options->csv);
    if (options->with_transfers && statement.listing.form != LEDGER_LISTING_JSON)
        statement.scales = ledger_scales_new(session);
    const int exit_code = read_pages(&statement, options->limit > 0 ? options->limit : UINT64_MAX);
    ledger_scales_free(statement.scales);
    return exit_code;
}

static int run_command(const struct command_args *args) {
    struct entries_options options = {0};
    return ledger_main(args, &options, &options.kv, print_statement);
}

const struct command command_ledger_entries = {.name = "entries",
                                               .help = "print an account's statement, also as CSV",
                                               .run = run_command,
                                               .table = &entries_table};

/* The clients' word for it. */
const struct command command_ledger_statement = {.name = "statement",
                                                 .help = "the same as `entries`",
                                                 .run = run_command,
                                                 .table = &entries_table};
