/* `flotilla put`: sets the value of one key. */
#include "cmd/commands.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/kv.h"
#include "cmd/leases/ask.h"

struct put_options {
    struct kv_options kv;
    char *value_file, *ttl, *lease;
    bool keep_ttl;
};

static const struct config_option put_option_table[] = {
    {"value-file", CONFIG_PATH, offsetof(struct put_options, value_file), "", "", 0, 0,
     "read the value from this file instead of VALUE"},
    {"ttl", CONFIG_DURATION, offsetof(struct put_options, ttl), "", "", 0, 0,
     "delete the key after this long (30s, 10m); with --json, and neither --keep-ttl nor an "
     "idempotency key, it gets a lease of its own, whose id is printed"},
    OPTION_OF(struct put_options, "keep-ttl", CONFIG_BOOL, keep_ttl, "false", "", 0, 0,
              "a key that exists keeps its deadline or its lease, or stays permanent; --ttl then "
              "applies only to a new key",
              .flag_only = true),
    {"lease", CONFIG_TEXT, offsetof(struct put_options, lease), "", "", 0, 0,
     "delete the key when the lease with this id ends"},
    KV_REQUEST_ID(struct put_options),
    KV_IDEMPOTENCY_KEY(struct put_options),
    KV_SCOPE(struct put_options),
    KV_CONSENT(struct put_options),
    KV_OPTIONS(struct put_options),
};

static const struct config_table put_table = {
    .command = "put",
    .synopsis =
        "Sets the value of a key. A VALUE of - reads all of standard input, unchanged. The write "
        "is retried under one request id until its outcome is known. Exit codes: 0 done, 1 refused "
        "(the request id was used for a different write), 2 usage error, 3 timed out and nothing "
        "was changed, 4 outcome unknown (the message says how to find out), 5 permission denied.",
    .examples = "  flotilla put greeting 'hello, world'\n"
                "  flotilla put picture --value-file picture.jpg\n"
                "  gzip <report.txt | flotilla put report -\n"
                "  flotilla put --hex 6772656574 68656c6c6f\n"
                "  flotilla put offset -- -17x            # a value that begins with a dash\n",
    TABLE_OPTIONS(put_option_table),
    .operands = "KEY [VALUE]",
    .operands_offset = offsetof(struct put_options, kv.operands),
    .operands_min = 1,
    .operands_max = 2,
};

/* False: said what is wrong. */
static bool choose_value(struct kv_session *session, const struct put_options *options,
                         struct buf *ret_value) {
    const struct config_list *operands = &options->kv.operands;
    bool has_file = options->value_file[0] != 0;
    if (operands->count != (has_file ? 1 : 2)) {
        common_complain_text("put", "give either KEY VALUE, or KEY --value-file FILE");
        return false;
    }
    if (has_file) return kv_read_value(session, options->value_file, ret_value);
    const char *text = operands->items[1].text;
    return strcmp(text, "-") == 0 ? kv_read_value(session, text, ret_value)
                                  : kv_value_bytes(session, text, ret_value);
}

static int run(struct kv_session *session, void *target) {
    struct put_options *options = target;
    struct buf key = {0}, value = {0};
    struct router_once once;
    int exit_code = CMD_USAGE;
    if (kv_once(session, &once) && options->lease[0]) {
        common_complain_text("put", "--lease takes no idempotency key; use --request-id");
    } else if (options->keep_ttl && options->lease[0]) {
        common_complain_text("put", "give either --keep-ttl or --lease");
    } else if (kv_bytes(session, "the key", options->kv.operands.items[0].text, &key) &&
               choose_value(session, options, &value)) {
        struct txn_op op = {.kind = TXN_OP_PUT,
                            .keeps_ttl = options->keep_ttl,
                            .key = slice_from_buf(&key),
                            .value = slice_from_buf(&value)};
        struct txn_command command = {.op_count = 1, .ops = &op};
        exit_code = options->ttl[0] || options->lease[0]
                        ? lease_put(session, &command, options->ttl, options->lease)
                        : kv_write(session, &command);
    }
    buf_done(&key);
    buf_done(&value);
    return exit_code;
}

static int cmd_put(const struct command_args *args) {
    struct put_options options = {0};
    if (common_is_given_empty(args, "--ttl") || common_is_given_empty(args, "--lease")) {
        common_complain_text("put", "--ttl or --lease is empty, so the key would never expire; "
                                    "give it a value, or leave it out");
        return CMD_USAGE;
    }
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_put = {
    .name = "put", .help = "set the value of a key", .run = cmd_put, .table = &put_table};
