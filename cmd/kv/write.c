/* `flotilla write`: guards and operations, all or nothing. */
#include "cmd/commands.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/kv.h"
#include "cmd/kv/write_parts.h"

struct write_options {
    struct kv_options kv;
    struct config_list parts;
    char *priority, *ttl;
    bool keep_ttl;
};

#define WRITE_PART(name, help) \
    { name, CONFIG_LIST, offsetof(struct write_options, parts), "", "", 0, 0, help }

static const struct config_option write_option_table[] = {
    WRITE_PART(
        "guard",
        "a condition that must hold: 'exists KEY', 'absent KEY', 'equals KEY VALUE', 'version KEY "
        "N', 'unchanged KEY N' or 'unchanged START END N' (no write since version N; a tuple as "
        "KEY covers the keys under it)"),
    WRITE_PARTS_FLAGS(WRITE_PART),
    WRITE_PART("confirm", "'ID [AMOUNT]': confirm a hold with this write, or that much of it"),
    WRITE_PART("release", "'ID': release a hold with this write"),
    OPTION_OF(struct write_options, "ttl", CONFIG_DURATION, ttl, "", "", 0, 0,
              "delete the keys of all puts and inserts after this long (30s, 10m); in a write "
              "without those, the counters of --add, --max and --min",
              .flag_only = true),
    OPTION_OF(struct write_options, "keep-ttl", CONFIG_BOOL, keep_ttl, "false", "", 0, 0,
              "keys and counters that exist keep their deadlines or leases, or stay permanent; a "
              "ttl then applies only to new ones",
              .flag_only = true),
    KV_PRIORITY(struct write_options),
    KV_REQUEST_ID(struct write_options),
    KV_IDEMPOTENCY_KEY(struct write_options),
    KV_SCOPE(struct write_options),
    KV_CONSENT(struct write_options),
    KV_OPTIONS(struct write_options),
};

static const struct config_table write_table = {
    .command = "write",
    .synopsis =
        "Checks all guards, then applies all operations in order, atomically: all of them or none. "
        "The keys may be in any ranges. A VALUE is everything after the space that follows the "
        "key; one VALUE may be - for standard input. Put a KEY with spaces in double quotes, where "
        "\\\", \\\\ and \\xHH stand for a quote, a backslash and a byte. A counter gets an expiry "
        "of its own with [ttl DURATION] [keep-ttl] behind the number of its --add, --max or --min. "
        "Prints the resulting numbers, then the version. The write is retried under one request id "
        "until its outcome is known. Exit codes: 0 done, 1 refused and nothing was changed (the "
        "message says why), 2 usage error, 3 timed out and nothing was changed, 4 outcome unknown "
        "(the message says how to find out), 5 permission denied.",
    .examples =
        "  flotilla write --add 'issuer/MUNI-77/exposure +250000 min 0 max 5000000' \\\n"
        "      --insert 'issuer/MUNI-77/reservation/R-88421 250000'\n"
        "  flotilla write --guard 'absent lock' --put 'lock me' --put 'since now'\n"
        "  flotilla write --guard 'version page 461168601842738790' --put 'page -' <page.html\n"
        "  flotilla write --guard 'equals state open' --put 'state closed' --delete opened\n"
        "  flotilla write --add 'count -1 min 0' --request-id order-4711\n"
        "  flotilla write --add 'calls/ada +1 max 100' --ttl 1m --keep-ttl\n"
        "  flotilla write --ttl 10m --insert 'code/ada 4711' --add 'tries/ada +1 ttl 1h'\n"
        "  flotilla write --idempotency-key pay-17 --scope ada --fingerprint 'ada bob 50' \\\n"
        "      --add 'ada -50 min 0 must-exist note rent' --add 'bob +50 escrow note rent'\n",
    TABLE_OPTIONS(write_option_table),
};

static bool is_put(const struct txn_op *op) {
    return txn_op_traits(op->kind)->operand == TXN_OPERAND_VALUE;
}

/* Scripts count beside a key that expires, and such a counter must stay. False, with a sentence in
 * `error`. */
static bool give_ttl(struct txn_command *command, const char *ttl, struct buf *error) {
    uint64_t ttl_ms;
    bool has_put = false;
    bool is_used = false;
    if (!write_parts_parse_ttl(ttl, &ttl_ms, error)) return false;
    for (uint32_t i = 0; i < command->op_count; i++)
        has_put |= is_put(&command->ops[i]);
    for (uint32_t i = 0; i < command->op_count; i++) {
        struct txn_op *op = &command->ops[i];
        const bool takes_it = has_put ? is_put(op) : txn_op_traits(op->kind)->computes;
        if (!takes_it || op->ttl_ms > 0) continue;
        op->ttl_ms = ttl_ms;
        is_used = true;
    }
    if (!is_used)
        buf_printf(error,
                   "--ttl needs a --put, an --insert, or a counter without a ttl of its own");
    return is_used;
}

/* Likewise. */
static bool keep_ttls(struct txn_command *command, struct buf *error) {
    bool is_used = false;
    for (uint32_t i = 0; i < command->op_count; i++)
        is_used |= write_parts_keep_ttl(&command->ops[i]);
    if (!is_used)
        buf_printf(error, "--keep-ttl needs a --put, an --insert, or a counter without a journal");
    return is_used;
}

static int run(struct kv_session *session, void *target) {
    struct write_options *options = target;
    struct write_parts parts;
    struct buf error = {0}, input = {0};
    int exit_code = CMD_USAGE;
    options->kv.priority = kv_priority_named(options->priority);
    const enum status parsed =
        write_parts_parse(&options->parts, kv_key_form(&options->kv), &parts, &error);
    if (parsed != STATUS_OK ||
        (options->ttl[0] && !give_ttl(&parts.command, options->ttl, &error)) ||
        (options->keep_ttl && !keep_ttls(&parts.command, &error))) {
        common_complain("write", &error);
    } else if (!parts.input || kv_read_value(session, "-", &input)) {
        if (parts.input) *parts.input = slice_from_buf(&input);
        if (parts.ends.count > 0) options->kv.hold_ends = &parts.ends;
        exit_code = kv_write(session, &parts.command);
    }
    write_parts_done(&parts);
    buf_done(&input);
    buf_done(&error);
    return exit_code;
}

static int cmd_write(const struct command_args *args) {
    struct write_options options = {0};
    if (common_is_given_empty(args, "--ttl")) {
        common_complain_text("write", "--ttl is empty, so the keys would never expire; give it a "
                                      "value, or leave it out");
        return CMD_USAGE;
    }
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_write = {
    .name = "write",
    .help = "apply several writes atomically, if their guards hold",
    .run = cmd_write,
    .table = &write_table,
};
