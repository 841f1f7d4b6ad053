/* `flotilla ledger transfer`, `authorize`, `adjust`, `post`, `reverse` and `void`. */
#include <inttypes.h>

#include "base/config/quantity.h"
#include "clients/c/retry.h"
#include "cmd/kv/write_parts.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/legs.h"
#include "cmd/ledger/print.h"
#include "cmd/ledger/typed.h"

#define HOW_TO_GIVE_LEGS                                                                          \
    " A leg is ACCOUNT=AMOUNT, negative for an account that pays, and with a decimal point if "   \
    "the currency has decimals. The legs sum to zero in each currency. An ID is used only once: " \
    "a repeat gets the first outcome. Guards and operations are those of `flotilla write`, and "  \
    "commit with the transfer. Exit codes: 0 done, now or earlier, 1 declined, an account does "  \
    "not exist, or the ID has other content, 2 usage error, 4 outcome unknown (run it again)."

#define HOW_TO_CHOOSE                                                                              \
    " The ledger chooses the amount of ACCOUNT=up-to:AMOUNT and ACCOUNT=all, which pay from what " \
    "is available, in the order given, and of ACCOUNT=rest, which balances its currency."

struct transfer_options {
    struct kv_options kv;
    struct config_list parts;
    char *of, *data, *expires_in; /* NULL: the command has no such option */
    bool minor_units, forced, keep_open, may_exceed;
    enum ledger_kind kind;
};

#define OPTION(...) OPTION_OF(struct transfer_options, __VA_ARGS__)
#define PART(name, help) OPTION(name, CONFIG_LIST, parts, "", "", 0, 0, help)
#define TRANSFER_OPTIONS                                                                         \
    OPTION("data", CONFIG_TEXT, data, "", "", 0, 0,                                              \
           "your own text about the transfer, of up to 1,024 bytes"),                            \
        LEDGER_MINOR_UNITS_OPTION(struct transfer_options),                                      \
        PART("guard", "a condition that must hold, such as 'absent KEY' or 'equals KEY VALUE'"), \
        WRITE_PARTS_FLAGS(PART),                                                                 \
        KV_ENTRY(struct transfer_options, "hex", CONFIG_BOOL, hex, "false", "", 0, 0,            \
                 "read the keys and values of guards and operations in hexadecimal"),            \
        KEY_FORM_OPTIONS(struct transfer_options, kv), LEDGER_OPTIONS(struct transfer_options)
#define FORCED_OPTION                                                                         \
    OPTION("forced", CONFIG_BOOL, forced, "false", "", 0, 0,                                  \
           "book a payment that has already happened, despite floors, ceilings and freezes; " \
           "needs ledger-force",                                                              \
           .flag_only = true)

static const struct config_option transfer_options[] = {FORCED_OPTION, TRANSFER_OPTIONS};

static const struct config_table transfer_table = {
    .command = "ledger transfer",
    .synopsis = "Moves money between accounts, atomically." HOW_TO_CHOOSE HOW_TO_GIVE_LEGS,
    .examples = "  flotilla ledger transfer shop top-up-1 bank=-50.00 ada=50.00\n"
                "  flotilla ledger transfer shop order-17 ada=-10.00 seller=9.70 fees=0.30 \\\n"
                "      --insert 'order/17 paid'\n"
                "  flotilla ledger transfer shop tip-3 ada=-150 seller=150 --minor-units\n"
                "  flotilla ledger transfer shop order-18 promo=up-to:8.00 ada=rest seller=8.00\n",
    TABLE_OPTIONS(transfer_options),
    LEDGER_OPERANDS(struct transfer_options, " ID LEG LEG...", 4, 2 + LEDGER_LEGS_MAX),
};

static const struct config_option authorize_options[] = {
    OPTION("expires-in", CONFIG_DURATION, expires_in, "", "", 0, 0,
           "the amounts return after this long (15m, 7d); by default, never"),
    TRANSFER_OPTIONS};

static const struct config_table authorize_table = {
    .command = "ledger authorize",
    .synopsis = "Makes a pending transfer, which sets its debits aside until it is posted, voided "
                "or expires. A leg of 0 lets the posting credit that account." HOW_TO_CHOOSE
                    HOW_TO_GIVE_LEGS,
    .examples =
        "  flotilla ledger authorize shop ride-5 ada=-30.00 driver=30.00 fees=0 --expires-in 1h\n",
    TABLE_OPTIONS(authorize_options),
    LEDGER_OPERANDS(struct transfer_options, " ID LEG LEG...", 4, 2 + LEDGER_LEGS_MAX),
};

static const struct config_option adjust_options[] = {
    OPTION("of", CONFIG_TEXT, of, NULL, "", 0, 0, "the id of the pending transfer"),
    OPTION("expires-in", CONFIG_DURATION, expires_in, "", "", 0, 0,
           "the new deadline, from now (15m, 7d); by default, it stays"),
    TRANSFER_OPTIONS};

static const struct config_table adjust_table = {
    .command = "ledger adjust",
    .synopsis = "Raises, lowers or extends a pending transfer, under an ID of its own. The legs "
                "are added to what remains of that transfer." HOW_TO_GIVE_LEGS,
    .examples = "  flotilla ledger adjust shop detour-5 --of ride-5 ada=-5.00 driver=5.00\n"
                "  flotilla ledger adjust shop delay-5 --of ride-5 --expires-in 2h\n",
    TABLE_OPTIONS(adjust_options),
    LEDGER_OPERANDS(struct transfer_options, " ID [LEG...]", 2, 2 + LEDGER_LEGS_MAX),
};

static const struct config_option post_options[] = {
    OPTION("of", CONFIG_TEXT, of, NULL, "", 0, 0, "the id of the pending transfer"),
    OPTION("keep-open", CONFIG_BOOL, keep_open, "false", "", 0, 0,
           "more postings will follow, so the rest stays held"),
    OPTION("may-exceed", CONFIG_BOOL, may_exceed, "false", "", 0, 0,
           "allow a debit of more than is held, as for a tip, if the excess is available",
           .flag_only = true),
    FORCED_OPTION, TRANSFER_OPTIONS};

static const struct config_table post_table = {
    .command = "ledger post",
    .synopsis = "Posts a pending transfer, under an ID of its own. Without legs it moves what "
                "remains of that. With legs it may debit less and credit differently, among the "
                "same accounts; the rest returns." HOW_TO_GIVE_LEGS,
    .examples =
        "  flotilla ledger post shop fare-5 --of ride-5\n"
        "  flotilla ledger post shop fare-6 --of ride-6 ada=-24.00 driver=22.00 fees=2.00\n",
    TABLE_OPTIONS(post_options),
    LEDGER_OPERANDS(struct transfer_options, " ID [LEG...]", 2, 2 + LEDGER_LEGS_MAX),
};

static const struct config_option reverse_options[] = {
    OPTION("of", CONFIG_TEXT, of, NULL, "", 0, 0, "the id of the transfer to reverse"),
    FORCED_OPTION, TRANSFER_OPTIONS};

static const struct config_table reverse_table = {
    .command = "ledger reverse",
    .synopsis = "Moves back all that is left of a transfer, or the part that the legs name with "
                "the opposite signs. Reversals never exceed their transfer." HOW_TO_GIVE_LEGS,
    .examples = "  flotilla ledger reverse shop refund-17 --of order-17\n"
                "  flotilla ledger reverse shop refund-18 --of order-18 ada=2.00 seller=-2.00\n",
    TABLE_OPTIONS(reverse_options),
    LEDGER_OPERANDS(struct transfer_options, " ID [LEG...]", 2, 2 + LEDGER_LEGS_MAX),
};

static const struct config_option void_options[] = {LEDGER_OPTIONS(struct transfer_options)};

static const struct config_table void_table = {
    .command = "ledger void",
    .synopsis = "Ends the pending transfer ID, and returns what it has set aside. Exit codes: 0 it "
                "is voided or has expired, now or earlier, 1 it has been posted or is no pending "
                "transfer, 2 usage error, 3 timed out and nothing was changed, 4 outcome unknown "
                "(run it again), 5 permission denied.",
    .examples = "  flotilla ledger void shop ride-5\n",
    TABLE_OPTIONS(void_options),
    LEDGER_OPERANDS(struct transfer_options, " ID", 2, 2),
};

static const char *without_expiry(const char *command) {
    return strcmp(command, adjust_table.command) == 0
               ? "leave it out to keep the deadline"
               : "leave it out for a transfer that never expires";
}

static bool read_expiry(const struct ledger_session *session, const char *text, uint64_t *ret_ms) {
    if (!text || !text[0]) return true;
    if (!quantity_parse_ms(slice_from_text(text), ret_ms) && *ret_ms > 0) return true;
    common_complain_text(session->command, "--expires-in must be above 0; %s",
                         without_expiry(session->command));
    return false;
}

/* The service only counts the guard or operation that has refused. */
static struct slice name_refused_key(struct ledger_session *session,
                                     const struct txn_command *steps,
                                     const struct ledger_reply *reply) {
    const struct txn_outcome outcome = {.result = reply->decline.refusal,
                                        .index = reply->decline.index};
    const struct slice key = library_refused_key(steps, &outcome);
    if (outcome.result == TXN_DONE || key.len == 0) return reply->text;
    struct buf text = {0};
    buf_printf(&text, "key ");
    kv_append_key(&text, key, kv_key_form(session->options));
    buf_printf(&text, ": %s", txn_result_text(outcome.result));
    const struct slice kept = arena_copy(&session->arena, slice_from_buf(&text));
    buf_done(&text);
    return kept;
}

static int send_transfer(struct ledger_session *session, const struct transfer_options *options,
                         const struct txn_command *steps) {
    struct ledger_typed_legs legs = {0};
    struct ledger_transfer transfer = {.id = ledger_operand(session, 1),
                                       .kind = options->kind,
                                       .of = slice_from_text(options->of ? options->of : ""),
                                       .data = slice_from_text(options->data),
                                       .legs = legs.items,
                                       .guard_count = steps->guard_count,
                                       .op_count = steps->op_count,
                                       .guards = steps->guards,
                                       .ops = steps->ops,
                                       .forced = options->forced,
                                       .keep_open = options->keep_open,
                                       .may_exceed = options->may_exceed};
    struct buf text = {0};
    if (transfer.kind == LEDGER_PENDING && options->of && transfer.of.len == 0) {
        /* The service would take it for a new authorization. */
        common_complain_text(session->command, "--of is empty; name the pending transfer");
        return CMD_USAGE;
    }
    if (!read_expiry(session, options->expires_in, &transfer.timeout_ms)) return CMD_USAGE;
    int exit_code = ledger_read_legs(session, options->minor_units, &legs);
    if (exit_code != CMD_OK) return exit_code;
    transfer.leg_count = legs.count;
    const struct ledger_request request = {
        .op = LEDGER_MAKE_TRANSFER, .transfer_count = 1, .transfers = &transfer};
    struct ledger_reply reply = *ledger_ask(session, request);
    reply.text = name_refused_key(session, steps, &reply);
    if (reply.result == LEDGER_DONE)
        buf_printf(&text, "done%s: version %" PRIu64, kv_decided_by(reply.replayed, NULL),
                   reply.transfers->record.version);
    if (reply.result == LEDGER_DONE && legs.has_choice)
        ledger_append_booked_legs(&text, &legs, &reply.transfers->record);
    exit_code = ledger_print_outcome(session, &reply, buf_text(&text), true);
    buf_done(&text);
    return exit_code;
}

static int make_transfer(struct ledger_session *session, void *target) {
    const struct transfer_options *options = target;
    struct write_parts parts = {0};
    struct buf error = {0};
    struct buf input = {0};
    int exit_code = CMD_USAGE;
    const bool sound =
        options->parts.count == 0 ||
        write_parts_parse(&options->parts, kv_key_form(&options->kv), &parts, &error) == STATUS_OK;
    if (!sound) {
        common_complain(session->command, &error);
    } else if (!parts.input || kv_read_value(session->kv, "-", &input)) {
        if (parts.input) *parts.input = slice_from_buf(&input);
        exit_code = send_transfer(session, options, &parts.command);
    }
    write_parts_done(&parts);
    buf_done(&input);
    buf_done(&error);
    return exit_code;
}

static int void_transfer(struct ledger_session *session, void *target) {
    const struct ledger_request request = {.op = LEDGER_VOID_TRANSFER,
                                           .id = ledger_operand(session, 1)};
    const struct ledger_reply *reply = ledger_ask(session, request);
    const char *text = reply->replayed ? "unchanged: it was voided earlier" : "done: it is voided";
    if (reply->result == LEDGER_DONE && ledger_history_state(reply->transfers) == LEDGER_IS_EXPIRED)
        text = "unchanged: it has expired";
    return ledger_print_outcome(session, reply, text, false);
}

static int run_command(const struct command_args *args) {
    struct transfer_options options = {.kind = LEDGER_TRANSFER};
    if (common_is_given_empty(args, "--expires-in")) {
        common_complain_text(args->table->command, "--expires-in is empty; %s",
                             without_expiry(args->table->command));
        return CMD_USAGE;
    }
    if (args->table == &authorize_table || args->table == &adjust_table)
        options.kind = LEDGER_PENDING;
    if (args->table == &post_table) options.kind = LEDGER_POSTING;
    if (args->table == &reverse_table) options.kind = LEDGER_REVERSAL;
    return ledger_main(args, &options, &options.kv,
                       args->table == &void_table ? void_transfer : make_transfer);
}

const struct command command_ledger_transfer = {.name = "transfer",
                                                .help = "move money between accounts",
                                                .run = run_command,
                                                .table = &transfer_table};
const struct command command_ledger_authorize = {.name = "authorize",
                                                 .help = "set money aside in a pending transfer",
                                                 .run = run_command,
                                                 .table = &authorize_table};
const struct command command_ledger_adjust = {.name = "adjust",
                                              .help = "raise, lower or extend a pending transfer",
                                              .run = run_command,
                                              .table = &adjust_table};
const struct command command_ledger_post = {.name = "post",
                                            .help = "post a pending transfer, wholly or in part",
                                            .run = run_command,
                                            .table = &post_table};
const struct command command_ledger_void = {.name = "void",
                                            .help = "return what a pending transfer has set aside",
                                            .run = run_command,
                                            .table = &void_table};
const struct command command_ledger_reverse = {.name = "reverse",
                                               .help = "move back a transfer, wholly or in part",
                                               .run = run_command,
                                               .table = &reverse_table};
