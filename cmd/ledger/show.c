/* `flotilla ledger show` and `pending`: what has become of transfers. */
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/id_text.h"
#include "cmd/ledger/listing.h"
#include "cmd/ledger/print.h"
#include "cmd/moment.h"
#include "layers/ledger/rows/json.h"
#include "storage/mvcc.h"

struct show_options {
    struct kv_options kv;
    bool csv;
};

static const struct config_option show_options[] = {LEDGER_OPTIONS(struct show_options)};

static const struct config_table show_table = {
    .command = "ledger show",
    .synopsis = "Prints a transfer with its state, its legs and its reversals. Looking an ID up "
                "does not use it up. Exit codes: 0 found, in any state, 1 the ID has no outcome so "
                "far, 2 usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger show shop order-17\n",
    TABLE_OPTIONS(show_options),
    LEDGER_OPERANDS(struct show_options, " ID", 2, 2),
};

static const struct config_option pending_options[] = {
    KV_ENTRY(struct show_options, "at", CONFIG_TEXT, at, "", "", 0, 0,
             "now, a version, a time (2026-12-26 14:05) or an age (-5m), within the retention",
             .flag_only = true),
    LEDGER_CSV_OPTION(struct show_options),
    LEDGER_OPTIONS(struct show_options),
};

static const struct config_table pending_table = {
    .command = "ledger pending",
    .synopsis =
        "Lists the open pending transfers that name an account, in no particular order, "
        "each with what remains of that account's leg. Exit codes: 0 done, 1 there is no such "
        "account, or the moment is not reached, 2 usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger pending shop ada\n",
    TABLE_OPTIONS(pending_options),
    LEDGER_OPERANDS(struct show_options, " ACCOUNT", 2, 2),
};

static cJSON *transfer_json(const struct ledger_history *history) {
    cJSON *object = json_object();
    ledger_json_transfer(object, LEDGER_JSON_SHELL, history);
    return object;
}

/* ---- one transfer ---- */

static void append_time(struct buf *out, const char *name, uint64_t version) {
    const struct utc_text time = moment_format(version);
    if (version > 0) ledger_append_field(out, name, slice_from_text(time.text));
}

static void append_decline(struct buf *out, const struct ledger_decline *decline) {
    if (decline->cause == LEDGER_CAUSE_NONE) return;
    ledger_begin_field(out, "cause");
    buf_printf(out, "%s", ledger_cause_name(decline->cause));
    if (decline->refusal != TXN_DONE)
        buf_printf(out, " %u: %s", decline->index, txn_result_text(decline->refusal));
    if (decline->account.len > 0) buf_printf(out, ", account ");
    ledger_append_id(out, decline->account);
    buf_append_byte(out, '\n');
}

static void append_steps(struct buf *out, const struct ledger_history *history) {
    for (uint32_t i = 0; i < history->adjustment_count; i++)
        ledger_append_id_field(out, "adjustment", history->adjustments[i]);
    for (uint32_t i = 0; i < history->posting_count; i++)
        ledger_append_id_field(out, "posting", history->postings[i]);
    if (history->end && history->posting_count == 0)
        ledger_append_id_field(out, "posting", history->end->posting);
}

static void append_history(struct buf *out, const struct ledger_history *history) {
    const struct ledger_record *record = &history->record;
    const char *state = ledger_transfer_state_name(ledger_history_state(history));
    ledger_append_id_field(out, "transfer", record->id);
    ledger_begin_field(out, "kind");
    buf_printf(out, "%s%s\n", ledger_kind_name(record->kind), record->imported ? ", imported" : "");
    ledger_append_id_field(out, "of", record->of);
    ledger_append_field(out, "state", slice_from_text(state));
    if (record->forced) ledger_append_field(out, "forced", SLICE_LITERAL("yes"));
    if (record->keep_open) ledger_append_field(out, "keep-open", SLICE_LITERAL("yes"));
    append_decline(out, &record->decline);
    append_time(out, "time", record->version);
    append_time(out, "expires", record->moment_ms << MVCC_TS_COUNTER_BITS);
    if (history->end) append_time(out, "ended", history->end->version);
    append_steps(out, history);
    ledger_append_field(out, "user", record->user);
    ledger_append_field(out, "data", record->data);
    if (record->redacted) ledger_append_field(out, "redacted", SLICE_LITERAL("yes"));
    for (uint32_t i = 0; i < history->reversal_count; i++)
        ledger_append_id_field(out, "reversal", history->reversals[i]);
    if (history->more_reversals) buf_printf(out, "(there are more reversals)\n");
}

struct shown_leg {
    struct slice account;
    txn_amount amount, reversed;
    struct ledger_bound remaining;
};

/* Only the account knows its decimals. A declined transfer may name one that does not exist. */
static int append_leg(struct ledger_session *session, struct buf *out,
                      const struct shown_leg *leg) {
    const struct ledger_reply *found = ledger_ask_for_account(session, leg->account);
    const bool exists = found->result == LEDGER_DONE;
    if (!exists && found->result != LEDGER_NOT_FOUND) return ledger_complain(session, found);
    const uint8_t decimals = exists ? found->accounts->terms.decimals : 0;
    ledger_begin_field(out, "leg");
    ledger_append_id(out, leg->account);
    buf_append_byte(out, '=');
    ledger_decimal_append(out, leg->amount, decimals);
    buf_printf(out, " %s", exists ? found->accounts->terms.currency : "in the smallest unit");
    if (leg->remaining.is_set) {
        buf_printf(out, ", remaining ");
        ledger_decimal_append(out, leg->remaining.amount, decimals);
    }
    if (leg->reversed != 0) {
        buf_printf(out, ", reversed ");
        ledger_decimal_append(out, leg->reversed, decimals);
    }
    buf_append_byte(out, '\n');
    return CMD_OK;
}

/* Its calls replace the reply that has `history`. */
static int print_history(struct ledger_session *session, const struct ledger_history *history) {
    const uint32_t count = history->record.leg_count;
    struct shown_leg *legs = ARENA_NEW_ARRAY(&session->arena, struct shown_leg, count + 1);
    struct buf out = {0};
    int exit_code = CMD_OK;
    append_history(&out, history);
    for (uint32_t i = 0; i < count; i++)
        legs[i] = (struct shown_leg){arena_copy(&session->arena, history->record.legs[i].account),
                                     history->record.legs[i].amount,
                                     history->reversed ? history->reversed[i] : 0};
    for (uint32_t i = 0; history->remaining && i < count; i++)
        legs[i].remaining = (struct ledger_bound){true, history->remaining[i].amount};
    for (uint32_t i = 0; exit_code == CMD_OK && i < count; i++)
        exit_code = append_leg(session, &out, &legs[i]);
    if (exit_code == CMD_OK) (void)kv_print_take(session->kv, &out); /* kv_main tells */
    buf_done(&out);
    return exit_code;
}

static int show_transfer(struct ledger_session *session, void *target) {
    const struct ledger_request request = {.op = LEDGER_GET_TRANSFER,
                                           .id = ledger_operand(session, 1)};
    const struct ledger_reply *reply = ledger_ask(session, request);
    if (reply->result != LEDGER_DONE) return ledger_complain(session, reply);
    if (!session->options->json) return print_history(session, reply->transfers);
    kv_print_json_take(session->kv, transfer_json(reply->transfers));
    return CMD_OK;
}

/* ---- an account's pending transfers ---- */

static void add_pending(struct ledger_listing *listing, const struct ledger_history *history,
                        struct slice account, const struct ledger_terms *terms) {
    const struct ledger_record *record = &history->record;
    const struct ledger_leg *legs = history->remaining ? history->remaining : record->legs;
    txn_amount amount = 0;
    if (listing->form == LEDGER_LISTING_JSON) {
        ledger_listing_add_json_take(listing, transfer_json(history));
        return;
    }
    for (uint32_t i = 0; i < record->leg_count; i++)
        if (slice_equal(legs[i].account, account)) amount = legs[i].amount;
    ledger_listing_add_time(listing, record->version);
    ledger_listing_add_id(listing, record->id);
    ledger_listing_add_amount(listing, amount, terms->decimals);
    ledger_listing_add_text(listing, terms->currency);
    ledger_listing_add_time(listing, record->moment_ms << MVCC_TS_COUNTER_BITS);
}

static int list_pending(struct ledger_session *session, void *target) {
    static const struct table_column columns[] = {
        {"time", TABLE_TEXT},     {"transfer", TABLE_TEXT}, {"amount", TABLE_NUMBER},
        {"currency", TABLE_TEXT}, {"expires", TABLE_TEXT},  {0}};
    const struct show_options *options = target;
    struct ledger_request request = {.op = LEDGER_LIST_PENDING, .id = ledger_operand(session, 1)};
    struct ledger_request account = {.op = LEDGER_GET_ACCOUNT, .id = request.id};
    if (!ledger_parse_moment(session, "--at", options->kv.at, &account.until)) return CMD_USAGE;
    const struct ledger_reply *reply = ledger_ask(session, account);
    if (reply->result != LEDGER_DONE) return ledger_complain(session, reply);
    const struct ledger_terms terms = reply->accounts->terms;
    if (options->kv.at[0]) request.until = reply->accounts->balances.at;
    struct ledger_listing listing = request.until > 0
                                        ? ledger_listing_make_report(session, columns, options->csv)
                                        : ledger_listing_make(session, columns, options->csv);
    listing.moment = (struct ledger_moment){request.until, request.until >= account.until};
    do {
        reply = ledger_ask(session, request);
        for (uint32_t i = 0; i < reply->transfer_count; i++)
            add_pending(&listing, &reply->transfers[i], request.id, &terms);
        request.cursor = reply->cursor;
    } while (reply->cursor.len > 0 && ledger_listing_flush(&listing));
    ledger_listing_end(&listing, reply->result == LEDGER_DONE);
    if (reply->result != LEDGER_DONE || listing.moment.exact)
        return ledger_complain(session, reply);
    ledger_warn_report_not_exact(session, account.until, request.until);
    return CMD_FAILED;
}

static int run_command(const struct command_args *args) {
    struct show_options options = {0};
    return ledger_main(args, &options, &options.kv,
                       args->table == &show_table ? show_transfer : list_pending);
}

const struct command command_ledger_show = {
    .name = "show",
    .help = "print a transfer with its state, legs and reversals",
    .run = run_command,
    .table = &show_table};
const struct command command_ledger_pending = {.name = "pending",
                                               .help = "list an account's open pending transfers",
                                               .run = run_command,
                                               .table = &pending_table};

/* The clients' word for it. */
const struct command command_ledger_look_up = {
    .name = "look-up", .help = "the same as `show`", .run = run_command, .table = &show_table};
