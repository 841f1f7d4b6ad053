/* `flotilla admin operators …` and `range scatter`. */
#include <inttypes.h>
#include <stdlib.h>

#include "cmd/admin/placement/await.h"
#include "cmd/admin/range_choice.h"
#include "cmd/commands.h"

struct operator_options {
    struct admin_session_options shared;
    struct admin_range_choice range;
    char *to, *from;
    bool force, has_key_flag;
};

#define OPTION(...) OPTION_OF(struct operator_options, __VA_ARGS__)

static const struct config_option plain_options[] = {SESSION_OPTIONS};
static const struct config_option watch_options[] = {SESSION_WATCH, SESSION_OPTIONS};
static const struct config_option scatter_options[] = {ADMIN_RANGE(struct operator_options),
                                                       SESSION_WAIT, SESSION_OPTIONS};
static const struct config_option add_options[] = {
    ADMIN_RANGE_ID(struct operator_options, "the range's id; give this or --key"),
    OPTION("to", CONFIG_TEXT, to, "", "", 0, 0, "the node that gets a replica, or the leadership"),
    OPTION("from", CONFIG_TEXT, from, "", "", 0, 0, "the node that loses its replica"),
    OPTION("key", CONFIG_TEXT, range.key, "", "", 0, 0,
           "the key to split at; if empty, the middle of the range. As a flag without --range, it "
           "also chooses the range that has this key"),
    KEY_FORM_OPTIONS_WITH_HEX(struct operator_options, range.form),
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,
           "proceed even if one more node failure would then make a range unavailable",
           .flag_only = true),
    SESSION_WAIT,
    SESSION_OPTIONS,
};

/* A key in the environment or in a shared file must not choose a range. */
static void note_given(void *target, const char *name, bool on_command_line) {
    struct operator_options *options = target;
    if (on_command_line && strcmp(name, "key") == 0) options->has_key_flag = true;
}

/* ---- adding one ---- */

struct added {
    const struct admin_asker *asker;
    uint64_t operator_id;
};

static enum admin_progress judge(void *ctx, struct buf *out) {
    const struct added *added = ctx;
    const cJSON *operator_ = admin_first(added->asker->json, "operators");
    const char *outcome = admin_text(operator_, "outcome");
    buf_printf(out, "operator %" PRIu64 ": step %" PRIu64 " of %d", admin_number(operator_, "id"),
               admin_number(operator_, "step"), cJSON_GetArraySize(admin_item(operator_, "steps")));
    if (admin_item(operator_, "waits_for"))
        buf_printf(out, ", waits for %s", admin_text(operator_, "waits_for"));
    if (!outcome[0]) return ADMIN_UNDER_WAY;
    if (strcmp(outcome, "finished") == 0) return ADMIN_REACHED;
    buf_printf(out, ", %s: %s", outcome, admin_text(operator_, "why"));
    return ADMIN_FAILED;
}

static struct placement_admin_request next_question(void *ctx) {
    const struct added *added = ctx;
    return (struct placement_admin_request){.what = PLACEMENT_ADMIN_OPERATORS,
                                            .operator_id = added->operator_id};
}

static int start(struct admin_session *session, const struct placement_admin_request *request) {
    if (!admin_session_ask(session, request)) return CMD_FAILED;
    struct added added = {&session->asker,
                          admin_number(admin_first(session->asker.json, "operators"), "id")};
    const struct admin_goal goal = {.ctx = &added, .judge = judge, .next = next_question};
    if (session->shared->wait && !admin_await(session, &goal)) return CMD_FAILED;
    admin_session_print(session);
    return CMD_OK;
}

static int add_with_key(struct admin_session *session, struct slice key) {
    const struct operator_options *options = session->options;
    struct admin_asker *asker = &session->asker;
    struct placement_admin_request request = {.what = PLACEMENT_ADMIN_OPERATOR_ADD,
                                              .key = admin_session_operand(session, 0),
                                              .range_id = options->range.id,
                                              .force = options->force};
    if (request.range_id == 0) {
        if (!options->has_key_flag || key.len == 0) return admin_range_missing(asker->command);
        const int exit_code =
            admin_range_find(asker, options->shared.placement, key, &request.range_id);
        if (exit_code != CMD_OK) return exit_code;
    }
    if (options->range.id != 0 || slice_equal(request.key, SLICE_LITERAL("split")))
        request.value = key;
    if (!admin_find_node(asker, options->to, &request.to_node) ||
        !admin_find_node(asker, options->from, &request.from_node))
        return CMD_FAILED;
    return start(session, &request);
}

static int add_operator(struct admin_session *session) {
    const struct operator_options *options = session->options;
    struct buf key = {0};
    int exit_code = CMD_USAGE;
    if (key_form_read(options->range.form, session->asker.command, "--key", options->range.key,
                      &key))
        exit_code = add_with_key(session, slice_from_buf(&key));
    buf_done(&key);
    return exit_code;
}

static int scatter_range(struct admin_session *session) {
    struct operator_options *options = session->options;
    const int exit_code =
        admin_range_choose(&session->asker, options->shared.placement, &options->range);
    if (exit_code != CMD_OK) return exit_code;
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_OPERATOR_ADD,
                                                    .key = SLICE_LITERAL("scatter"),
                                                    .range_id = options->range.id};
    return start(session, &request);
}

/* ---- the others ---- */

static int ask_about(struct admin_session *session, enum placement_admin_what what) {
    const char *text = session->shared->operands.items[0].text;
    if (!text[0] || text[strspn(text, "0123456789")]) {
        common_complain_text(session->asker.command,
                             "'%s' is not an operator id, which is a number", text);
        return CMD_USAGE;
    }
    const struct placement_admin_request request = {.what = what,
                                                    .operator_id = strtoull(text, NULL, 10)};
    return admin_session_relay(session, &request);
}

static int show_operator(struct admin_session *session) {
    return ask_about(session, PLACEMENT_ADMIN_OPERATORS);
}

static int cancel_operator(struct admin_session *session) {
    return ask_about(session, PLACEMENT_ADMIN_OPERATOR_CANCEL);
}

static int list_operators(struct admin_session *session) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_OPERATORS};
    return admin_session_relay(session, &request);
}

/* ---- the commands ---- */

static const struct admin_subcommand list = {
    {SESSION_TABLE("admin operators list", watch_options,
                   "Lists the moves, leader transfers, splits and merges in progress, each with "
                   "its reason, and those that ended last.",
                   "  flotilla admin operators list\n")},
    sizeof(struct operator_options),
    list_operators,
};
static const struct admin_subcommand show = {
    {SESSION_TABLE("admin operators show", watch_options, "Prints one operator.",
                   "  flotilla admin operators show 10000017 --json\n"),
     SESSION_OPERANDS("ID", 1, 1)},
    sizeof(struct operator_options),
    show_operator,
};
static const struct admin_subcommand cancel = {
    {SESSION_TABLE(
         "admin operators cancel", plain_options,
         "Cancels an operator. Its finished steps are not undone. Its scheduler may start "
         "another one, unless you stop that with `flotilla admin schedulers pause`.",
         "  flotilla admin operators cancel 10000017\n"),
     SESSION_OPERANDS("ID", 1, 1)},
    sizeof(struct operator_options),
    cancel_operator,
};
static const struct admin_subcommand add = {
    {SESSION_TABLE(
         "admin operators add", add_options,
         "Asks placement to change a range. KIND is move (--from, --to or both), lead (--to), "
         "split, merge (with the next range) or scatter. Give nodes by name, address or id.",
         "  flotilla admin operators add move --range 3 --from db1 --to db4 --no-wait\n"
         "  flotilla admin operators add lead --key issuer/MUNI-77/ --to db2\n"
         "  flotilla admin operators add split --range 3\n"),
     SESSION_OPERANDS("KIND", 1, 1), .given = note_given},
    sizeof(struct operator_options),
    add_operator,
};
static const struct admin_subcommand scatter = {
    {SESSION_TABLE("admin range scatter", scatter_options,
                   "Moves the replicas and the leader of a range to random nodes that its rule "
                   "allows. Use it on ranges that were split ahead of a load.",
                   "  flotilla admin range scatter --range 3\n"
                   "  flotilla admin range scatter --key issuer/MUNI-77/\n")},
    sizeof(struct operator_options),
    scatter_range,
};

const struct command command_range_scatter =
    SESSION_COMMAND("scatter", scatter, "move a range to random nodes");

static const struct command command_list =
    SESSION_COMMAND("list", list, "list the operators in progress, and their reasons");
static const struct command command_show = SESSION_COMMAND("show", show, "show one operator");
static const struct command command_cancel =
    SESSION_COMMAND("cancel", cancel, "cancel an operator");
static const struct command command_add = SESSION_COMMAND("add", add, "start an operator by hand");

static const struct command *const operator_parts[] = {&command_list, &command_show,
                                                       &command_cancel, &command_add, NULL};
const struct command command_admin_operators = {
    .name = "operators",
    .help = "list, start or cancel moves, splits and merges",
    .parts = operator_parts};
