/* `flotilla ledger open`, `update`, `freeze`, `unfreeze`, `seal` and `close`. */
#include "cmd/ledger/group.h"
#include "cmd/ledger/id_text.h"
#include "cmd/ledger/print.h"
#include "cmd/ledger/typed.h"

#define EXIT_CODES                                                                                \
    " Exit codes: 0 done, now or earlier, 1 not possible (the message says why), 2 usage error, " \
    "3 "                                                                                          \
    "timed out and nothing was changed, 4 outcome unknown (run it again), 5 permission denied."

struct terms_options {
    struct kv_options kv;
    char *decimals, *floor, *ceiling, *data, *change_id;
    bool importing, minor_units;
    bool clears_data;        /* --data is given and empty */
    enum ledger_state state; /* that the command sets */
    bool seals, force;
};

#define OPTION(...) OPTION_OF(struct terms_options, __VA_ARGS__)
#define DATA_HELP "your own text about the account, of up to 1,024 bytes"
#define CHANGE_ID_OPTION                                      \
    OPTION("change-id", CONFIG_TEXT, change_id, "", "", 0, 0, \
           "an id that makes an account apply this change only once; if empty, a random one")

static const struct config_option open_options[] = {
    OPTION("decimals", CONFIG_TEXT, decimals, "", "", 0, 0,
           "0 to 30; if empty, those of ISO 4217 for a code of three letters, and otherwise 0"),
    OPTION("floor", CONFIG_TEXT, floor, "0", "", 0, 0,
           "the least available amount, or none for an account that stands for the outside world"),
    OPTION("ceiling", CONFIG_TEXT, ceiling, "none", "", 0, 0,
           "the greatest posted amount, or none"),
    OPTION("data", CONFIG_TEXT, data, "", "", 0, 0, DATA_HELP),
    OPTION("importing", CONFIG_BOOL, importing, "false", "", 0, 0,
           "take only past transfers, until `flotilla ledger seal`"),
    CHANGE_ID_OPTION,
    LEDGER_MINOR_UNITS_OPTION(struct terms_options),
    LEDGER_OPTIONS(struct terms_options),
};

static const struct config_table open_table = {
    .command = "ledger open",
    .synopsis = "Opens an account, and with its first account a ledger. If the account exists with "
                "this currency, floor and ceiling, nothing changes. A floor below zero, no floor "
                "and --importing need the permission ledger-admin." EXIT_CODES,
    .examples = "  flotilla ledger open shop ada EUR\n"
                "  flotilla ledger open shop bank EUR --floor none\n"
                "  flotilla ledger open shop card/7 EUR --floor -500.00 --ceiling 2000.00\n"
                "  flotilla ledger open shop ada/btc BTC --decimals 8\n",
    TABLE_OPTIONS(open_options),
    LEDGER_OPERANDS(struct terms_options, " ACCOUNT CURRENCY", 3, 3),
};

static const struct config_option update_options[] = {
    OPTION("floor", CONFIG_TEXT, floor, "", "", 0, 0, "the least available amount, or none"),
    OPTION("ceiling", CONFIG_TEXT, ceiling, "", "", 0, 0, "the greatest posted amount, or none"),
    OPTION("data", CONFIG_TEXT, data, "", "", 0, 0, DATA_HELP "; '' removes it"),
    CHANGE_ID_OPTION,
    LEDGER_MINOR_UNITS_OPTION(struct terms_options),
    LEDGER_OPTIONS(struct terms_options),
};

static const struct config_table update_table = {
    .command = "ledger update",
    .synopsis = "Changes an account's floor, ceiling or data. What you leave out stays as it is. "
                "Anything but --data needs the permission ledger-admin." EXIT_CODES,
    .examples = "  flotilla ledger update shop ada --floor -100.00\n"
                "  flotilla ledger update shop ada --ceiling none --data 'Ada Lovelace'\n",
    TABLE_OPTIONS(update_options),
    LEDGER_OPERANDS(struct terms_options, " ACCOUNT", 2, 2),
};

static const struct config_option state_options[] = {CHANGE_ID_OPTION,
                                                     LEDGER_OPTIONS(struct terms_options)};
static const struct config_option seal_options[] = {
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,
           "seal even an account that ends below its floor or above its ceiling",
           .flag_only = true),
    CHANGE_ID_OPTION,
    LEDGER_OPTIONS(struct terms_options),
};

#define STATE_TABLE(word, options, text)                                                     \
    {                                                                                        \
        .command = "ledger " word,                                                           \
        .synopsis =                                                                          \
            text " It takes the accounts in turn, and stops at the first failure. It needs " \
                 "the permission ledger-admin." EXIT_CODES,                                  \
        .examples = "  flotilla ledger " word " shop ada\n", TABLE_OPTIONS(options),         \
        LEDGER_OPERANDS(struct terms_options, " ACCOUNT...", 2, SIZE_MAX)                    \
    }

static const struct config_table freeze_table = STATE_TABLE(
    "freeze", state_options, "Freezes accounts, so that they can receive, but not pay.");
static const struct config_table unfreeze_table =
    STATE_TABLE("unfreeze", state_options, "Lets frozen accounts pay again.");
static const struct config_table seal_table =
    STATE_TABLE("seal", seal_options,
                "Ends the import of accounts for good, so that they take live transfers.");
static const struct config_table close_table =
    STATE_TABLE("close", state_options,
                "Closes accounts for good. They must have no balance, and nothing held. Their "
                "statements stay.");

static int print_reply(struct ledger_session *session, const struct ledger_reply *reply) {
    struct buf text = {0};
    if (reply->result == LEDGER_DONE) {
        const struct ledger_terms *terms = &reply->accounts->terms;
        buf_printf(&text, "%s: account ", reply->replayed ? "unchanged" : "done");
        ledger_append_id(&text, reply->accounts->id);
        buf_printf(&text, " is %s, in %s with %u decimals", ledger_account_state_name(terms->state),
                   terms->currency, terms->decimals);
    }
    const int exit_code = ledger_print_outcome(session, reply, buf_text(&text), false);
    buf_done(&text);
    return exit_code;
}

/* A change that finds nothing to do counts as replayed too, but then the account agrees with it. */
static bool is_superseded(const struct ledger_change *asked, const struct ledger_reply *reply) {
    if (reply->result != LEDGER_DONE || !reply->replayed) return false;
    const struct ledger_terms *terms = &reply->accounts->terms;
    return (asked->terms.state != 0 && asked->terms.state != terms->state) ||
           (asked->sets_floor && !ledger_bounds_equal(asked->terms.floor, terms->floor)) ||
           (asked->sets_ceiling && !ledger_bounds_equal(asked->terms.ceiling, terms->ceiling)) ||
           (asked->sets_data && !slice_equal(asked->data, reply->accounts->data));
}

static int change(struct ledger_session *session, const struct terms_options *options,
                  struct ledger_request request) {
    const bool is_random = !options->change_id[0];
    request.change_id =
        is_random ? ledger_random_change_id(&session->arena) : slice_from_text(options->change_id);
    const struct ledger_reply *reply = ledger_ask(session, request);
    const int exit_code = print_reply(session, reply);
    if (options->change_id[0] && request.op == LEDGER_UPDATE_ACCOUNT &&
        is_superseded(&request.change, reply))
        common_complain_text(session->command,
                             "the change %s was done before, and the account has changed since; to "
                             "make it anew, give another --change-id",
                             options->change_id);
    if (exit_code == CMD_UNKNOWN && is_random && request.op == LEDGER_UPDATE_ACCOUNT)
        common_complain_text(
            session->command,
            "add --change-id %.*s to that run, so that this one cannot take effect after it",
            (int)request.change_id.len, (const char *)request.change_id.data);
    return exit_code;
}

/* ---- open and update ---- */

static bool is_amount(const char *text) {
    return text[0] && strcmp(text, "none") != 0;
}

/* `currency` is as for ledger_typed_amount. A bound that is not given stays unset. */
static bool read_bounds(const struct ledger_session *session, const struct terms_options *options,
                        const struct ledger_terms *currency, struct ledger_terms *terms) {
    terms->floor.is_set = is_amount(options->floor);
    terms->ceiling.is_set = is_amount(options->ceiling);
    return (!terms->floor.is_set ||
            ledger_typed_amount(session, "--floor", slice_from_text(options->floor), currency,
                                &terms->floor.amount)) &&
           (!terms->ceiling.is_set ||
            ledger_typed_amount(session, "--ceiling", slice_from_text(options->ceiling), currency,
                                &terms->ceiling.amount));
}

static bool read_currency(const struct ledger_session *session, const char *decimals,
                          struct ledger_terms *terms) {
    const struct slice currency = ledger_operand(session, 2);
    int64_t count = ledger_usual_decimals(currency);
    if (!ledger_currency_is_valid(currency)) {
        common_complain_text(session->command,
                             "a currency has 1 to %u capital letters and digits, such as EUR",
                             LEDGER_CURRENCY_BYTES_MAX);
        return false;
    }
    if (decimals[0] && (!txn_number_parse(slice_from_text(decimals), &count) || count < 0 ||
                        count > LEDGER_DECIMALS_MAX)) {
        common_complain_text(session->command, "--decimals takes a number from 0 to %u",
                             LEDGER_DECIMALS_MAX);
        return false;
    }
    memcpy(terms->currency, currency.data, currency.len);
    terms->decimals = (uint8_t)count;
    return true;
}

static int open_account(struct ledger_session *session, void *target) {
    const struct terms_options *options = target;
    struct ledger_request request = {.op = LEDGER_OPEN_ACCOUNT,
                                     .id = ledger_operand(session, 1),
                                     .change.data = slice_from_text(options->data)};
    struct ledger_terms *terms = &request.change.terms;
    terms->state = options->importing ? LEDGER_IMPORTING : LEDGER_OPEN;
    if (!read_currency(session, options->decimals, terms) ||
        !read_bounds(session, options, options->minor_units ? NULL : terms, terms))
        return CMD_USAGE;
    terms->floor.is_set |= !options->floor[0]; /* only "none" takes it away */
    return change(session, options, request);
}

static int update_account(struct ledger_session *session, void *target) {
    const struct terms_options *options = target;
    const struct ledger_terms *currency = NULL;
    struct ledger_request request = {
        .op = LEDGER_UPDATE_ACCOUNT,
        .id = ledger_operand(session, 1),
        .change = {.data = slice_from_text(options->data),
                   .sets_floor = options->floor[0] != 0,
                   .sets_ceiling = options->ceiling[0] != 0,
                   .sets_data = options->data[0] != 0 || options->clears_data}};
    if (!request.change.sets_floor && !request.change.sets_ceiling && !request.change.sets_data) {
        common_complain_text(session->command, "give --floor, --ceiling or --data");
        return CMD_USAGE;
    }
    if (!options->minor_units && (is_amount(options->floor) || is_amount(options->ceiling))) {
        const struct ledger_reply *found = ledger_ask_for_account(session, request.id);
        if (found->result != LEDGER_DONE) return print_reply(session, found);
        currency = &found->accounts->terms;
    }
    if (!read_bounds(session, options, currency, &request.change.terms)) return CMD_USAGE;
    return change(session, options, request);
}

/* ---- states ---- */

static int set_state(struct ledger_session *session, const struct terms_options *options,
                     struct slice id) {
    struct ledger_request request = {.op = LEDGER_UPDATE_ACCOUNT,
                                     .id = id,
                                     .change = {.seals = options->seals, .forced = options->force}};
    if (!options->seals) request.change.terms.state = options->state;
    return change(session, options, request);
}

static void warn_of_untried(const struct ledger_session *session, size_t first) {
    const size_t count = session->options->operands.count;
    struct buf text = {0};
    if (first == count) return;
    buf_printf(&text, "stopped there, and left these accounts as they were:");
    for (size_t i = first; i < count; i++) {
        buf_append_byte(&text, ' ');
        ledger_append_id(&text, ledger_operand(session, i));
    }
    common_complain(session->command, &text);
    buf_done(&text);
}

static int set_states(struct ledger_session *session, void *target) {
    for (size_t i = 1; i < session->options->operands.count; i++) {
        const int exit_code = set_state(session, target, ledger_operand(session, i));
        if (exit_code != CMD_OK) warn_of_untried(session, i + 1);
        /* These two say that nothing was changed, but the earlier accounts were. */
        if (i > 1 && (exit_code == CMD_UNAVAILABLE || exit_code == CMD_DENIED)) return CMD_UNKNOWN;
        if (exit_code != CMD_OK) return exit_code;
    }
    return CMD_OK;
}

static int run_terms(const struct command_args *args) {
    struct terms_options options = {.clears_data = common_is_given_empty(args, "--data")};
    if (common_is_given_empty(args, "--floor") || common_is_given_empty(args, "--ceiling")) {
        common_complain_text(args->table->command,
                             "--floor or --ceiling is empty; give an amount or none");
        return CMD_USAGE;
    }
    return ledger_main(args, &options, &options.kv,
                       args->table == &open_table ? open_account : update_account);
}

static int run_state(const struct command_args *args) {
    struct terms_options options = {.state = LEDGER_OPEN, .seals = args->table == &seal_table};
    if (args->table == &freeze_table) options.state = LEDGER_FROZEN;
    if (args->table == &close_table) options.state = LEDGER_CLOSED;
    return ledger_main(args, &options, &options.kv, set_states);
}

const struct command command_ledger_open = {
    .name = "open", .help = "open an account", .run = run_terms, .table = &open_table};
const struct command command_ledger_update = {.name = "update",
                                              .help = "change an account's floor, ceiling or data",
                                              .run = run_terms,
                                              .table = &update_table};
const struct command command_ledger_freeze = {.name = "freeze",
                                              .help = "keep accounts from paying",
                                              .run = run_state,
                                              .table = &freeze_table};
const struct command command_ledger_unfreeze = {.name = "unfreeze",
                                                .help = "let frozen accounts pay again",
                                                .run = run_state,
                                                .table = &unfreeze_table};
const struct command command_ledger_seal = {
    .name = "seal", .help = "end the import of accounts", .run = run_state, .table = &seal_table};
const struct command command_ledger_close = {.name = "close",
                                             .help = "close empty accounts for good",
                                             .run = run_state,
                                             .table = &close_table};
