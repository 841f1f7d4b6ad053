/* `flotilla admin isolate | unisolate | node weight`: the commands that steer leaders. Placement
 * does the work, and says how far it has come (placement/report/isolated.h). */
#include <inttypes.h>
#include <stdio.h>

#include "base/table.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/print.h"
#include "cmd/commands.h"
#include "program/key_form.h"

#define LOOK_US 200000U

struct leader_options {
    struct common_options common;
    char *placement, *prefix;
    uint64_t timeout_ms, timeout_s;
    struct key_form form;
    bool json, wait;
    struct config_list operands;
};

#define OPTION(...) OPTION_OF(struct leader_options, __VA_ARGS__)
#define SHARED                                                                \
    ADMIN_JSON(struct leader_options),                                        \
        OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000, \
               "how long to wait for each answer from placement"),            \
        ADMIN_PLACEMENT(struct leader_options), COMMON_OPTIONS(struct leader_options)
#define PREFIX                                                                       \
    OPTION("prefix", CONFIG_TEXT, prefix, NULL, "", 0, 0, "the prefix of the keys"), \
        KEY_FORM_OPTIONS_WITH_HEX(struct leader_options, form)

static const struct config_option isolate_options[] = {
    PREFIX,
    OPTION("wait", CONFIG_BOOL, wait, "true", "", 0, 0,
           "wait until it is done, and show progress; with --no-wait it continues in the "
           "background"),
    OPTION("timeout-s", CONFIG_U64, timeout_s, "600", "s", 1, 604800,
           "how long to wait for the change to finish"),
    SHARED,
};
static const struct config_option unisolate_options[] = {PREFIX, SHARED};
static const struct config_option weight_options[] = {SHARED};

static const struct config_table isolate_table = {
    .command = "admin isolate",
    .synopsis = "Gives the keys with a prefix a range of their own, and its leader a node that "
                "leads nothing else. They keep the replicas and locations of their rule. "
                "`flotilla admin rules get` lists the isolated prefixes.",
    .examples = "  flotilla admin isolate --prefix issuer/MUNI-77/\n",
    TABLE_OPTIONS(isolate_options),
};

static const struct config_table unisolate_table = {
    .command = "admin unisolate",
    .synopsis = "Ends the isolation of a prefix. Its node gets other leaders again, and its range "
                "may merge with its neighbours once it is idle.",
    .examples = "  flotilla admin unisolate --prefix issuer/MUNI-77/\n",
    TABLE_OPTIONS(unisolate_options),
};

static const struct config_table weight_table = {
    .command = "admin node weight",
    .synopsis = "Sets a node's share of the leaders, from 0.01 to 100 times that of an average "
                "node. With auto, which is the default, the share follows the node's processors.",
    .examples = "  flotilla admin node weight db3 0.5\n"
                "  flotilla admin node weight db3 auto\n",
    TABLE_OPTIONS(weight_options),
    .operands = "NODE WEIGHT",
    .operands_offset = offsetof(struct leader_options, operands),
    .operands_min = 2,
    .operands_max = 2,
};

struct session {
    struct buf prefix;
    struct leader_options options;
    struct admin_asker asker;
};

static bool ask(struct session *session, const struct placement_admin_request *request) {
    if (admin_ask(&session->asker, request)) return true;
    common_complain(session->asker.command, &session->asker.text);
    return false;
}

/* ---- isolating ---- */

/* The prefix's item in the last answer; NULL: it is not listed. */
static cJSON *find_prefix(const struct session *session) {
    cJSON *own = json_object();
    cJSON *item;
    json_add_escaped(own, "prefix", slice_from_buf(&session->prefix));
    cJSON_ArrayForEach(item, admin_item(session->asker.json, "isolated")) {
        if (strcmp(admin_text(item, "prefix"), admin_text(own, "prefix")) == 0) break;
    }
    cJSON_Delete(own);
    return item;
}

static bool has_state(const cJSON *item, const char *state) {
    return strcmp(admin_text(item, "state"), state) == 0;
}

/* Prints `text` unless it is the line that was printed last. */
static void show_progress(const char *text, uint64_t elapsed_us, struct buf *shown) {
    if (strcmp(text, buf_text(shown)) == 0) return;
    buf_assign(shown, slice_from_text(text));
    const uint64_t ms = elapsed_us / 1000;
    admin_printf(stdout, "%4" PRIu64 ".%03" PRIu64 " s  %s\n", ms / 1000, ms % 1000, text);
    (void)fflush(stdout); /* for whoever watches */
}

/* False: the time is up, and that was said. Placement may be away for a moment. */
static bool await_isolation(struct session *session) {
    struct admin_asker *asker = &session->asker;
    const struct placement_admin_request look = {.what = PLACEMENT_ADMIN_RULES};
    const uint64_t began_us = rpc_loop_now_us(asker->loop);
    struct buf shown = {0};
    bool is_late = false;
    for (bool answered = true; !is_late; answered = admin_ask(asker, &look)) {
        const cJSON *item = find_prefix(session);
        if (answered && !has_state(item, "pending")) break;
        const char *text = answered ? admin_text(item, "text") : buf_text(&asker->text);
        const uint64_t elapsed_us = rpc_loop_now_us(asker->loop) - began_us;
        if (!session->options.json) show_progress(text, elapsed_us, &shown);
        is_late = elapsed_us >= session->options.timeout_s * 1000000;
        if (is_late)
            common_complain_text(
                asker->command, "not done within %" PRIu64 " s: %s; it continues in the background",
                session->options.timeout_s, text);
        else
            rpc_loop_pause(asker->loop, LOOK_US);
    }
    buf_done(&shown);
    return !is_late;
}

static void print_prefix(const struct session *session, const char *state, const char *text) {
    struct buf line = {0};
    buf_printf(&line, "prefix ");
    key_form_quote(session->options.form, slice_from_buf(&session->prefix), &line);
    buf_printf(&line, " is %s: %s\n", state, text);
    admin_print_wrapped(&line);
    buf_done(&line);
}

static int isolate(struct session *session) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_ISOLATE,
                                                    .start = slice_from_buf(&session->prefix)};
    if (!ask(session, &request)) return CMD_FAILED;
    if (session->options.wait && !await_isolation(session)) return CMD_FAILED;
    const cJSON *item = find_prefix(session);
    if (!item) {
        common_complain_text(session->asker.command,
                             "another command has ended the isolation meanwhile");
        return CMD_FAILED;
    }
    if (has_state(item, "unmet"))
        common_complain_text(session->asker.command,
                             "warning: the prefix shares its leader's node for now, and placement "
                             "isolates it as soon as it can");
    if (session->options.json)
        admin_print_answer(&session->asker, true);
    else
        print_prefix(session, has_state(item, "isolated") ? "isolated" : "to be isolated",
                     admin_text(item, "text"));
    return CMD_OK;
}

static int unisolate(struct session *session) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_UNISOLATE,
                                                    .start = slice_from_buf(&session->prefix)};
    if (!ask(session, &request)) return CMD_FAILED;
    if (session->options.json)
        admin_print_answer(&session->asker, true);
    else
        print_prefix(session, "no longer isolated", "its range is balanced like any other");
    return CMD_OK;
}

/* ---- weighing ---- */

static int weigh(struct session *session) {
    const struct config_list *operands = &session->options.operands;
    const struct placement_admin_request request = {
        .what = PLACEMENT_ADMIN_NODE_WEIGHT,
        .node = slice_from_text(operands->items[0].text),
        .value = slice_from_text(operands->items[1].text)};
    if (!ask(session, &request)) return CMD_FAILED;
    admin_print_answer(&session->asker, session->options.json);
    return CMD_OK;
}

/* ---- running ---- */

static int run(const struct command_args *args, int (*carry_out)(struct session *session)) {
    struct session session = {0};
    struct leader_options *options = &session.options;
    const int loaded = common_load(args->table, args, options, &options->common);
    if (loaded != COMMON_GO_ON) return loaded;
    int exit_code = CMD_USAGE;
    if (admin_asker_init(&session.asker, args->table->command, options->placement,
                         options->timeout_ms) &&
        (!options->prefix || key_form_read(options->form, args->table->command, "--prefix",
                                           options->prefix, &session.prefix)))
        exit_code = carry_out(&session);
    buf_done(&session.prefix);
    admin_asker_done(&session.asker);
    config_free_values(args->table, options);
    return exit_code;
}

static int run_isolate(const struct command_args *args) {
    return run(args, isolate);
}

static int run_unisolate(const struct command_args *args) {
    return run(args, unisolate);
}

static int run_weight(const struct command_args *args) {
    return run(args, weigh);
}

const struct command command_admin_isolate = {
    .name = "isolate",
    .help = "give a hot prefix its own range, and its leader a node to itself",
    .run = run_isolate,
    .table = &isolate_table,
};

const struct command command_admin_unisolate = {
    .name = "unisolate",
    .help = "end the isolation of a prefix",
    .run = run_unisolate,
    .table = &unisolate_table,
};

const struct command command_node_weight = {
    .name = "weight",
    .help = "set a node's share of the leaders",
    .run = run_weight,
    .table = &weight_table,
};
