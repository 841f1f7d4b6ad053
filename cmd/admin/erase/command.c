/* `flotilla admin erase`: its options. */
#include "cmd/admin/admin.h"
#include "cmd/admin/erase/erase.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"

struct erase_options {
    struct common_options common;
    char *placement, *prefix, *as_of;
    uint64_t timeout_s;
    struct key_form form;
    bool wait_for_records, json;
};

#define OPTION(...) OPTION_OF(struct erase_options, __VA_ARGS__)

static const struct config_option erase_options[] = {
    OPTION("prefix", CONFIG_TEXT, prefix, NULL, "", 0, 0, "the prefix of the deleted keys"),
    OPTION("hex", CONFIG_BOOL, form.hex, "false", "", 0, 0,
           "--prefix is hexadecimal: 6100 for a\\x00"),
    KEY_FORM_OPTIONS(struct erase_options, form),
    OPTION("wait-for-records", CONFIG_BOOL, wait_for_records, "false", "", 0, 0,
           "also wait out the request window, for records of requests and stored results"),
    OPTION(
        "as-of", CONFIG_TEXT, as_of, "now", "", 0, 0,
        "the keys were deleted by this version, time or age (-2d), so later results do not count",
        .flag_only = true),
    OPTION("timeout-s", CONFIG_U64, timeout_s, "120", "s", 1, 86400,
           "give up on a node, history hold or replica that is overdue by this long"),
    ADMIN_JSON(struct erase_options),
    ADMIN_PLACEMENT(struct erase_options),
    COMMON_OPTIONS(struct erase_options),
};

static const struct config_table erase_table = {
    .command = ERASE_COMMAND,
    .synopsis = "Waits out the retention, removes what was deleted or overwritten under a prefix "
                "from the tables and logs of all nodes, and says what still has the data. It never "
                "deletes a live key. It can be interrupted and run again. Exits with 0 only if the "
                "nodes have nothing left under the prefix.",
    .examples = "  flotilla admin erase --prefix customer/17/\n"
                "  flotilla admin erase --prefix customer/17/ --wait-for-records --json\n",
    TABLE_OPTIONS(erase_options),
};

static bool parse_prefix(const struct erase_options *options, struct buf *ret_prefix) {
    if (!key_form_read(options->form, ERASE_COMMAND, "--prefix", options->prefix, ret_prefix))
        return false;
    if (ret_prefix->len > 0 && ret_prefix->len <= TXN_KEY_BYTES_MAX) return true;
    common_complain_text(ERASE_COMMAND, "--prefix must have 1 to %u bytes", TXN_KEY_BYTES_MAX);
    return false;
}

static int erase_prefix(const struct erase_options *options, struct slice prefix) {
    struct range_eraser_config config = {.prefix = prefix,
                                         .timeout_us = options->timeout_s * 1000000,
                                         .waits_for_records = options->wait_for_records,
                                         .seed = prng_seed_from_system()};
    if (!kv_parse_moment(ERASE_COMMAND, "--as-of", options->as_of, &config.ts)) return CMD_USAGE;
    if (config.ts == RANGE_AT_NOW) config.ts = 0;
    struct maintenance session = {0};
    struct range_eraser eraser = {0};
    bool gone = false;
    if (maintenance_open(&session, options->placement) && erase_run(&session, config, &eraser)) {
        struct admin_node_names names = {0};
        if (!options->json) admin_node_names_load_for(&names, &session);
        erase_report(&eraser, &names, options->json, options->form);
        admin_node_names_done(&names);
        gone = range_eraser_is_gone(&eraser);
    } else {
        common_complain(ERASE_COMMAND, &session.error);
    }
    range_eraser_done(&eraser);
    maintenance_close(&session);
    return gone ? CMD_OK : CMD_FAILED;
}

static int run(const struct command_args *args) {
    struct erase_options options = {0};
    struct buf prefix = {0};
    int exit_code = common_load(&erase_table, args, &options, &options.common);
    if (exit_code != COMMON_GO_ON) return exit_code;
    exit_code = parse_prefix(&options, &prefix) ? erase_prefix(&options, slice_from_buf(&prefix))
                                                : CMD_USAGE;
    buf_done(&prefix);
    config_free_values(&erase_table, &options);
    return exit_code;
}

const struct command command_admin_erase = {
    .name = "erase",
    .help = "remove deleted data under a prefix from the nodes' files",
    .run = run,
    .table = &erase_table,
};
