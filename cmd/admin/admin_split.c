/* `flotilla admin range split` and `merge`: a range begins at a key from now on, or none does.
 * The range's leader makes the split, and placement is then asked to keep it. */

#include "base/config/quantity.h"
#include "base/control/settings.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/notes.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "program/common.h"
#include "program/dial.h"

#define REQUEST_US 2000000u
#define PAUSE_US 50000u

_Static_assert(PLACEMENT_KEPT_SPLIT_DAYS == 7, "the default of --for");

struct split_options {
    struct common_options common;
    char *placement, *key, *duration;
    uint64_t timeout_s;
    struct key_form form;
    bool json; /* taken as by every command: the answer is JSON anyway */
};

#define OPTION(...) OPTION_OF(struct split_options, __VA_ARGS__)

static const struct config_option split_options[] = {
    OPTION("key", CONFIG_TEXT, key, NULL, "", 0, 0,
           "the first key of the new range; the existing range keeps the keys before it"),
    OPTION("hex", CONFIG_BOOL, form.hex, "false", "", 0, 0,
           "--key is hexadecimal: 6100 for a\\x00"),
    KEY_FORM_OPTIONS(struct split_options, form),
    OPTION("for", CONFIG_DURATION, duration, "7d", "", 0, 0,
           "placement does not merge the halves for this long, up to 365d; 0s releases the split",
           .flag_only = true),
    OPTION("timeout-s", CONFIG_U64, timeout_s, "10", "s", 1, 86400, "give up after this long"),
    ADMIN_JSON(struct split_options),
    ADMIN_PLACEMENT(struct split_options),
    COMMON_OPTIONS(struct split_options),
};

static const struct config_table split_table = {
    .command = "admin range split",
    .synopsis =
        "Splits the range that holds a key, so that a new range begins at that key. No data moves "
        "and clients are not interrupted: both halves keep the same leader. The split lasts "
        "for the time of --for, even while the halves are empty. Safe to run again, which restarts "
        "that time.",
    .examples = "  flotilla admin range split --key issuer/MUNI-77/\n"
                "  flotilla admin range split --key orders/2027/ --for 30d\n",
    TABLE_OPTIONS(split_options),
};

static const struct config_option merge_options[] = {
    OPTION("key", CONFIG_TEXT, key, NULL, "", 0, 0,
           "the first key of the range to merge into the one before it"),
    OPTION("hex", CONFIG_BOOL, form.hex, "false", "", 0, 0,
           "--key is hexadecimal: 6100 for a\\x00"),
    KEY_FORM_OPTIONS(struct split_options, form),
    OPTION("timeout-s", CONFIG_U64, timeout_s, "30", "s", 1, 86400, "give up after this long"),
    ADMIN_JSON(struct split_options),
    ADMIN_PLACEMENT(struct split_options),
    COMMON_OPTIONS(struct split_options),
};

static const struct config_table merge_table = {
    .command = "admin range merge",
    .synopsis =
        "Merges the range that begins at a key into the one before it. No data moves. Both ranges "
        "must have their replicas on the same nodes, and all of those must be up. Writes to the "
        "absorbed range wait for some tens of milliseconds. Safe to run again.",
    .examples = "  flotilla admin range merge --key issuer/MUNI-77/\n"
                "  flotilla admin range merge --hex --key 61646100    # ada\\x00\n",
    TABLE_OPTIONS(merge_options),
};

struct split {
    const struct config_table *table;
    enum router_op op;
    struct split_options options;
    struct rpc_loop *loop;
    struct router_runtime *runtime;
    uint64_t deadline_us;
    uint64_t keep_ms;       /* --for; 0 for a merge */
    bool reading, answered; /* of the last request */
    enum router_code code;
    bool found_no_bound;
    uint64_t range_id, span_version;
    struct buf key;
    struct buf start; /* of the range that has the key now */
    struct buf text;  /* what the last request that failed was told */
};

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct split *split = ctx;
    split->answered = true;
    split->code = reply->code;
    if (reply->code != ROUTER_OK) {
        buf_assign(&split->text, reply->text);
    } else if (!split->reading) {
        split->found_no_bound = reply->found_no_bound;
        split->range_id = reply->right->range_id;
        buf_assign(&split->start, slice_from_buf(&reply->right->start));
        split->span_version = reply->right->epoch.span_version;
    }
}

static void submit(void *ctx) {
    struct split *split = ctx;
    uint64_t now_us = rpc_loop_now_us(split->loop);
    uint64_t deadline_us = now_us + REQUEST_US;
    const struct slice key = slice_make(buf_text(&split->key), split->key.len);
    /* A scan without values needs no permission to read. It ends behind the zero of the text. */
    struct router_request request = {
        .op = split->reading ? ROUTER_SCAN : split->op,
        .start = key,
        .end = slice_make(key.data, key.len + 1),
        .keys_only = true,
        .per_range = true,
        .split_key = key,
        .deadline_us = deadline_us < split->deadline_us ? deadline_us : split->deadline_us};
    router_submit_narrowed(router_runtime_router(split->runtime), &request, now_us, on_reply,
                           split);
}

static bool ask(struct split *split, bool reading) {
    split->reading = reading;
    split->answered = false;
    rpc_loop_call(split->loop, submit, split);
    rpc_loop_wait(split->loop, &split->answered);
    split->code = router_runtime_explain(split->runtime, split->code, &split->text);
    return split->code == ROUTER_OK;
}

/* Tells placement for how long to keep the boundary. A merge releases it, which only frees its
 * place in placement's list. False: placement did not answer, and that was said. A refusal, as by a
 * cluster that is not finalized, is only a warning: the split itself is made. */
static bool keep(const struct split *split, uint64_t *ret_kept_ms) {
    const struct placement_admin_request request = {
        .what = PLACEMENT_ADMIN_KEEP_SPLIT,
        .start = slice_from_buf(&split->key),
        .value = slice_from_text(split->keep_ms > 0 ? split->options.duration : "0s")};
    struct admin_asker asker = {0};
    if (!admin_asker_init(&asker, split->table->command, split->options.placement,
                          REQUEST_US / 1000)) {
        admin_asker_done(&asker);
        return false;
    }
    bool is_over = false;
    for (;;) {
        is_over = admin_ask(&asker, &request) || split->op == ROUTER_MERGE ||
                  asker.status == STATUS_INVALID || asker.status == STATUS_TOO_LARGE ||
                  asker.status == STATUS_MISMATCH; /* an older placement wants admin on all keys */
        if (is_over || rpc_loop_now_us(asker.loop) + PAUSE_US >= split->deadline_us) break;
        rpc_loop_pause(asker.loop, PAUSE_US);
    }
    if (!is_over)
        common_complain_text(split->table->command,
                             "the range is split, but placement has not confirmed for how long: "
                             "%s; run this again",
                             buf_text(&asker.text));
    else if (asker.status != STATUS_OK && split->keep_ms > 0)
        common_complain_text(split->table->command,
                             "warning: the range is split, but idle halves may be merged again: %s",
                             buf_text(&asker.text));
    *ret_kept_ms = asker.status == STATUS_OK ? split->keep_ms : 0;
    admin_asker_done(&asker);
    return is_over;
}

/* False: the reason was said. */
static bool read_duration(struct split *split) {
    if (split->op == ROUTER_MERGE) return true;
    if (!quantity_parse_ms(slice_from_text(split->options.duration), &split->keep_ms) &&
        split->keep_ms <= SETTING_YEAR_MS)
        return true;
    common_complain_text(split->table->command, "--for must be a time from 0s to 365d");
    return false;
}

/* Asking again is safe: what is so already is what was wanted. The router judges that by its cache,
 * and placement's map may be a heartbeat old. A linearizable read of the key corrects it first. */
static int ask_until_done(struct split *split) {
    struct admin_wait wait = {.command = split->table->command, .loop = split->loop};
    for (;;) {
        if (ask(split, true) && ask(split, false)) break;
        uint64_t now_us = rpc_loop_now_us(split->loop);
        if (split->code == ROUTER_INVALID || split->code == ROUTER_DENIED ||
            now_us + PAUSE_US >= split->deadline_us) {
            common_complain(split->table->command, &split->text);
            return CMD_FAILED;
        }
        admin_note_wait(&wait, "%s", buf_text(&split->text));
        rpc_loop_pause(split->loop, PAUSE_US);
    }
    if (split->found_no_bound)
        common_complain_text(split->table->command,
                             "found no range that begins at this key. If `flotilla admin ranges` "
                             "shows a tuple, give it with --tuple; if it shows \\x00 or the like, "
                             "with --escaped or --hex");
    uint64_t kept_ms = 0;
    if (placement_kept_split_is_valid(slice_from_buf(&split->key)) && !keep(split, &kept_ms))
        return CMD_FAILED;
    cJSON *object = json_object();
    json_add_u64(object, "range", split->range_id);
    json_add_escaped(object, "start", slice_from_buf(&split->start));
    json_add_u64(object, "span_version", split->span_version);
    if (split->op == ROUTER_SPLIT) json_add_u64(object, "split_kept_ms", kept_ms);
    common_print_json_take(object);
    return CMD_OK;
}

static int run(const struct command_args *args) {
    const struct config_table *table = args->table;
    struct split split = {.table = table,
                          .op = table == &split_table ? ROUTER_SPLIT : ROUTER_MERGE};
    struct buf error = {0};
    int exit_code = CMD_USAGE;
    int loaded = common_load(table, args, &split.options, &split.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    split.loop = dial_loop_new();
    split.deadline_us = rpc_loop_now_us(split.loop) + split.options.timeout_s * 1000000;
    if (!read_duration(&split) ||
        !key_form_read(split.options.form, table->command, "--key", split.options.key, &split.key))
        exit_code = CMD_USAGE;
    else if (refused_by_placement(split.options.placement, &error))
        exit_code = CMD_FAILED;
    else if (admin_router_new(split.loop, split.options.placement, NULL, REQUEST_US, &error,
                              &split.runtime) == STATUS_OK)
        exit_code = ask_until_done(&split);
    if (error.len > 0) common_complain(table->command, &error);
    router_runtime_free(split.runtime);
    rpc_loop_free(split.loop);
    buf_done(&error);
    buf_done(&split.key);
    buf_done(&split.text);
    buf_done(&split.start);
    config_free_values(table, &split.options);
    return exit_code;
}

const struct command command_admin_split = {
    .name = "split", .help = "split a range in two at a key", .run = run, .table = &split_table};

const struct command command_admin_merge = {
    .name = "merge",
    .help = "merge the two ranges that meet at a key",
    .run = run,
    .table = &merge_table,
};
