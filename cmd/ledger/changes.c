/* `flotilla ledger changes`: an account's history. */
#include "cmd/ledger/group.h"
#include "cmd/ledger/listing.h"
#include "layers/ledger/rows/json.h"

struct changes_options {
    struct kv_options kv;
    bool csv;
};

static const struct config_option changes_options[] = {
    LEDGER_CSV_OPTION(struct changes_options),
    LEDGER_OPTIONS(struct changes_options),
};

static const struct config_table changes_table = {
    .command = "ledger changes",
    .synopsis = "Lists an account's opening and changes, oldest first: when, by whom, what, and "
                "the terms afterwards. They are kept from cluster version 9 on. Exit codes: 0 "
                "done, 1 there is no such account, 2 usage error, 3 timed out, 5 permission "
                "denied.",
    .examples = "  flotilla ledger changes shop ada\n",
    TABLE_OPTIONS(changes_options),
    LEDGER_OPERANDS(struct changes_options, " ACCOUNT", 2, 2),
};

static void add_bound(struct ledger_listing *listing, struct ledger_bound bound, uint8_t decimals) {
    if (bound.is_set)
        ledger_listing_add_amount(listing, bound.amount, decimals);
    else
        ledger_listing_add(listing, SLICE_EMPTY);
}

static void add_change(struct ledger_listing *listing, struct slice account,
                       const struct ledger_change_record *change) {
    const struct ledger_terms *terms = &change->terms;
    struct buf what = {0};
    if (listing->form == LEDGER_LISTING_JSON) {
        cJSON *object = json_object();
        ledger_json_change(object, LEDGER_JSON_SHELL, account, change);
        ledger_listing_add_json_take(listing, object);
        return;
    }
    for (unsigned bit = 0; bit < LEDGER_CHANGED_BITS; bit++)
        if (change->what >> bit & 1U)
            buf_printf(&what, "%s%s", what.len > 0 ? "+" : "", ledger_changed_names[bit]);
    ledger_listing_add_time(listing, change->version);
    ledger_listing_add(listing, change->user);
    ledger_listing_add(listing, slice_from_buf(&what));
    ledger_listing_add_text(listing, ledger_account_state_name(terms->state));
    add_bound(listing, terms->floor, terms->decimals);
    add_bound(listing, terms->ceiling, terms->decimals);
    ledger_listing_add_id(listing, change->id);
    buf_done(&what);
}

static int list_changes(struct ledger_session *session, void *target) {
    static const struct table_column columns[] = {
        {"time", TABLE_TEXT},      {"user", TABLE_TEXT},
        {"what", TABLE_TEXT},      {"state", TABLE_TEXT},
        {"floor", TABLE_NUMBER},   {"ceiling", TABLE_NUMBER},
        {"change_id", TABLE_TEXT}, {0}};
    const struct changes_options *options = target;
    struct ledger_request request = {.op = LEDGER_LIST_CHANGES, .id = ledger_operand(session, 1)};
    struct ledger_listing listing = ledger_listing_make(session, columns, options->csv);
    const struct ledger_reply *reply;
    do {
        reply = ledger_ask(session, request);
        for (uint32_t i = 0; i < reply->change_count; i++)
            add_change(&listing, request.id, &reply->changes[i]);
        request.cursor = reply->cursor;
    } while (reply->cursor.len > 0 && ledger_listing_flush(&listing));
    ledger_listing_end(&listing, reply->result == LEDGER_DONE);
    return ledger_complain(session, reply);
}

static int run_command(const struct command_args *args) {
    struct changes_options options = {0};
    return ledger_main(args, &options, &options.kv, list_changes);
}

const struct command command_ledger_changes = {
    .name = "changes",
    .help = "list an account's changes, with their users and times",
    .run = run_command,
    .table = &changes_table};
