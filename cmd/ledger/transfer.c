/* `flotilla ledger transfer`, `authorize`, `post`, `reverse` and `void`. */
#include <inttypes.h>

#include "base/config/quantity.h"
#include "clients/c/retry.h"
#include "cmd/kv/write_parts.h"
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/print.h"
#include "cmd/ledger/typed.h"

#define HOW_TO_GIVE_LEGS                                                                         \
    " A leg is ACCOUNT=AMOUNT, negative for an account that pays, and with a decimal point if "  \
    "the "                                                                                       \
    "currency has decimals. The legs sum to zero in each currency. The ID counts for good: a "   \
    "repeat gets the first outcome. Guards and operations are those of `flotilla write`, and "   \
    "commit with the transfer. Exit codes: 0 done, now or earlier, 1 declined, an account does " \
    "not exist, or the ID has other content, 2 usage error, 4 outcome unknown (run it again)."

#define HOW_NOT_TO_EXPIRE "leave it out for a transfer that never expires"

struct transfer_options {
    struct kv_options kv;
    struct config_list parts;
    char *of, *data, *expires_in; /* NULL: the command has no such option */
    bool minor_units;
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
        LEDGER_OPTIONS(struct transfer_options)

static const struct config_option transfer_options[] = {TRANSFER_OPTIONS};

static const struct config_table transfer_table = {
    .command = "ledger transfer",
    .synopsis = "Moves money between accounts, atomically." HOW_TO_GIVE_LEGS,
    .examples = "  flotilla ledger transfer shop top-up-1 bank=-50.00 ada=50.00\n"
                "  flotilla ledger transfer shop order-17 ada=-10.00 seller=9.70 fees=0.30 \\\n"
                "      --insert 'order/17 paid'\n"
                "  flotilla ledger transfer shop tip-3 ada=-150 seller=150 --minor-units\n",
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
                "or expires. A leg of 0 lets the posting credit that account." HOW_TO_GIVE_LEGS,
    .examples =
        "  flotilla ledger authorize shop ride-5 ada=-30.00 driver=30.00 fees=0 --expires-in 1h\n",
    TABLE_OPTIONS(authorize_options),
    LEDGER_OPERANDS(struct transfer_options, " ID LEG LEG...", 4, 2 + LEDGER_LEGS_MAX),
};

static const struct config_option post_options[] = {
    OPTION("of", CONFIG_TEXT, of, NULL, "", 0, 0, "the id of the pending transfer"),
    TRANSFER_OPTIONS};

static const struct config_table post_table = {
    .command = "ledger post",
    .synopsis = "Posts a pending transfer, under an ID of its own. Without legs it moves what that "
                "transfer named. With legs it may debit less and credit differently, among the "
                "same accounts; the rest returns." HOW_TO_GIVE_LEGS,
    .examples =
        "  flotilla ledger post shop fare-5 --of ride-5\n"
        "  flotilla ledger post shop fare-6 --of ride-6 ada=-24.00 driver=22.00 fees=2.00\n",
    TABLE_OPTIONS(post_options),
    LEDGER_OPERANDS(struct transfer_options, " ID [LEG...]", 2, 2 + LEDGER_LEGS_MAX),
};

static const struct config_option reverse_options[] = {
    OPTION("of", CONFIG_TEXT, of, NULL, "", 0, 0, "the id of the transfer to reverse"),
    TRANSFER_OPTIONS};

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

/* ---- legs ---- */

struct legs {
    uint32_t count;
    struct ledger_leg items[LEDGER_LEGS_MAX];
    struct ledger_terms terms[LEDGER_LEGS_MAX]; /* unless --minor-units */
};

/* A standby, or a ledger that awaits its import or restore, may lack the accounts of a transfer
 * that was paid. Such a ledger also fails to void an id that nobody has, which any other declines.
 */
static int refuse_account(struct ledger_session *session, const struct ledger_reply *lack) {
    const struct ledger_reply missing = {LEDGER_NOT_FOUND, arena_copy(&session->arena, lack->text)};
    const struct library_request_id unused = library_request_id_new();
    const struct ledger_request probe = {
        .op = LEDGER_VOID_TRANSFER, .id = slice_from_text(unused.text), .is_probe = true};
    const struct ledger_reply *reply = ledger_ask(session, probe);
    return ledger_print_outcome(session, reply->result == LEDGER_DECLINED ? &missing : reply, "",
                                true);
}

/* An account's id may have a = too. */
static int read_leg(struct ledger_session *session, const char *text, bool minor_units,
                    struct legs *legs) {
    const char *sign = strrchr(text, '=');
    struct ledger_leg *leg = &legs->items[legs->count];
    struct ledger_terms *terms = minor_units ? NULL : &legs->terms[legs->count];
    if (!sign) {
        common_complain_text(session->command,
                             "'%s' is no leg; write ACCOUNT=AMOUNT, such as ada=-10.00", text);
        return CMD_USAGE;
    }
    leg->account = slice_make(text, (size_t)(sign - text));
    if (terms) {
        const struct ledger_reply *found = ledger_ask_for_account(session, leg->account);
        if (found->result == LEDGER_NOT_FOUND) return refuse_account(session, found);
        if (found->result != LEDGER_DONE) return ledger_print_outcome(session, found, "", true);
        *terms = found->accounts->terms;
    }
    legs->count++;
    return ledger_typed_amount(session, text, slice_from_text(sign + 1), terms, &leg->amount)
               ? CMD_OK
               : CMD_USAGE;
}

/* The service checks this too, but would name the sum in the smallest unit. */
static bool check_balance(const struct ledger_session *session, const struct legs *legs) {
    for (uint32_t i = 0; i < legs->count; i++) {
        txn_amount sum = 0;
        struct buf text = {0};
        for (uint32_t other = 0; other < legs->count; other++)
            if (ledger_same_currency(&legs->terms[i], &legs->terms[other]) &&
                __builtin_add_overflow(sum, legs->items[other].amount, &sum))
                return true; /* the service refuses it */
        if (sum == 0) continue;
        buf_printf(&text, "the legs must sum to zero in each currency, but those in %s sum to ",
                   legs->terms[i].currency);
        ledger_decimal_append(&text, sum, legs->terms[i].decimals);
        common_complain(session->command, &text);
        buf_done(&text);
        return false;
    }
    return true;
}

static int read_legs(struct ledger_session *session, bool minor_units, struct legs *legs) {
    const struct config_list *operands = &session->options->operands;
    for (size_t i = 2; i < operands->count; i++) {
        const int exit_code = read_leg(session, operands->items[i].text, minor_units, legs);
        if (exit_code != CMD_OK) return exit_code;
    }
    return minor_units || check_balance(session, legs) ? CMD_OK : CMD_USAGE;
}

/* ---- transfers ---- */

static bool read_expiry(const struct ledger_session *session, const char *text, uint64_t *ret_ms) {
    if (!text || !text[0]) return true;
    if (!quantity_parse_ms(slice_from_text(text), ret_ms) && *ret_ms > 0) return true;
    common_complain_text(session->command, "--expires-in must be above 0; " HOW_NOT_TO_EXPIRE);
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
    kv_append_word(&text, key, session->options->hex);
    buf_printf(&text, ": %s", txn_result_text(outcome.result));
    const struct slice kept = arena_copy(&session->arena, slice_from_buf(&text));
    buf_done(&text);
    return kept;
}

/* Without its id, a command would take the first leg for one, and a refund would be whole. */
static bool looks_like_leg(struct slice id) {
    const uint8_t *equals = id.len > 0 ? memrchr(id.data, '=', id.len) : NULL;
    if (!equals || equals == id.data) return false;
    bool has_digit = false;
    for (const uint8_t *at = equals + 1; at < id.data + id.len; at++) {
        if (*at == 0 || !strchr("0123456789+-.,", *at)) return false;
        has_digit |= *at >= '0';
    }
    return has_digit;
}

static int send_transfer(struct ledger_session *session, const struct transfer_options *options,
                         const struct txn_command *steps) {
    struct legs legs = {0};
    struct ledger_transfer transfer = {.id = ledger_operand(session, 1),
                                       .kind = options->kind,
                                       .of = slice_from_text(options->of ? options->of : ""),
                                       .data = slice_from_text(options->data),
                                       .legs = legs.items,
                                       .guard_count = steps->guard_count,
                                       .op_count = steps->op_count,
                                       .guards = steps->guards,
                                       .ops = steps->ops};
    struct buf text = {0};
    if (looks_like_leg(transfer.id)) {
        common_complain_text(session->command, "the id is missing: give it before the legs. An id "
                                               "cannot have the form ACCOUNT=AMOUNT here");
        return CMD_USAGE;
    }
    if (!read_expiry(session, options->expires_in, &transfer.timeout_ms)) return CMD_USAGE;
    int exit_code = read_legs(session, options->minor_units, &legs);
    if (exit_code != CMD_OK) return exit_code;
    transfer.leg_count = legs.count;
    const struct ledger_request request = {
        .op = LEDGER_MAKE_TRANSFER, .transfer_count = 1, .transfers = &transfer};
    struct ledger_reply reply = *ledger_ask(session, request);
    reply.text = name_refused_key(session, steps, &reply);
    if (reply.result == LEDGER_DONE)
        buf_printf(&text, "done%s: version %" PRIu64, kv_decided_by(reply.replayed, NULL),
                   reply.transfers->record.version);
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
    if (options->parts.count > 0 &&
        write_parts_parse(&options->parts, options->kv.hex, &parts, &error) != STATUS_OK) {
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
        common_complain_text(args->table->command, "--expires-in is empty; " HOW_NOT_TO_EXPIRE);
        return CMD_USAGE;
    }
    if (args->table == &authorize_table) options.kind = LEDGER_PENDING;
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
