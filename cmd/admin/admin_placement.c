/* `flotilla admin nodes | node … | operators … | schedulers … | settings … | rules …`: what
 * placement is asked and told (placement/admin.h). It makes the answers, as lines and as JSON; this
 * only passes operands on, and waits where a command takes its time. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/config/config_text.h"
#include "base/config/quantity.h"
#include "base/numbers.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/notes.h"
#include "cmd/admin/print.h"
#include "cmd/admin/safeguards.h"
#include "cmd/admin/way_out.h"
#include "cmd/commands.h"
#include "placement/report/removal.h"
#include "placement/state/settings.h"
#include "program/common.h"

#define LOOK_US 300000u
/* Continues a line of progress. */
#define NEXT_LINE "\n            "
/* Placement waits three seconds for silent nodes, and ten more for ranges without a leader. */
#define REPORTS_S 15u

struct ask_options {
    struct common_options common;
    char *placement, *start, *end, *spread_over, *to, *from, *key;
    char *replicas_in, *followers_in, *leader_in, *duration;
    uint64_t timeout_ms, timeout_s, replicas, range;
    bool json, wait, watch, yes, force;
    struct config_list operands;
};

#define OPTION(...) OPTION_OF(struct ask_options, __VA_ARGS__)
#define SHARED                                                                \
    ADMIN_JSON(struct ask_options),                                           \
        OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000, \
               "how long to wait for each answer from placement"),            \
        ADMIN_PLACEMENT(struct ask_options), COMMON_OPTIONS(struct ask_options)
#define TIMEOUT                                                        \
    OPTION("timeout-s", CONFIG_U64, timeout_s, "3600", "s", 1, 604800, \
           "how long to wait for the change to finish")
#define WAIT                                                                               \
    OPTION("wait", CONFIG_BOOL, wait, "true", "", 0, 0,                                    \
           "wait until it is done, and show progress; with --no-wait it continues in the " \
           "background"),                                                                  \
        TIMEOUT
#define RANGE OPTION("range", CONFIG_U64, range, NULL, "", 1, UINT64_MAX, "the range's id")
#define FORCE                                              \
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0, \
           "proceed even if one more node failure would then make a range unavailable")

#define FORCE_CROWDING                                                                            \
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,                                        \
           "proceed even if replicas then share a failure domain, as when this is the last node " \
           "of its zone, or if they must wait for nodes to be started or added")

static const struct config_option plain_options[] = {SHARED};
static const struct config_option watch_options[] = {ADMIN_WATCH(struct ask_options), SHARED};
static const struct config_option remove_options[] = {FORCE_CROWDING, WAIT, SHARED};
static const struct config_option drain_options[] = {
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,
           "succeed even if stopping the node would cost ranges their quorum"),
    WAIT, SHARED};
static const struct config_option forget_options[] = {CONFIRM_OPTION(struct ask_options), SHARED};
static const struct config_option decommission_options[] = {CONFIRM_OPTION(struct ask_options),
                                                            FORCE_CROWDING, TIMEOUT, SHARED};
static const struct config_option pause_options[] = {
    OPTION("for", CONFIG_DURATION, duration, "", "", 0, 0,
           "resume automatically after this long, such as 30m; if empty, stay paused"),
    SHARED};
static const struct config_option scatter_options[] = {RANGE, WAIT, SHARED};

static const struct config_option operator_options[] = {
    RANGE,
    OPTION("to", CONFIG_TEXT, to, "", "", 0, 0, "the node that gets a replica, or the leadership"),
    OPTION("from", CONFIG_TEXT, from, "", "", 0, 0, "the node that loses its replica"),
    OPTION("key", CONFIG_TEXT, key, "", "", 0, 0,
           "the key to split at; if empty, the middle of the range"),
    FORCE,
    WAIT,
    SHARED,
};

static const struct config_option rule_options[] = {
    OPTION("start", CONFIG_TEXT, start, "", "", 0, 0, "the first key that the rule covers"),
    OPTION("end", CONFIG_TEXT, end, "", "", 0, 0,
           "the first key after the rule's span; if empty, the span has no end"),
    OPTION("replicas", CONFIG_U64, replicas, "3", "replicas", 0, 15,
           "voters per range, an odd number; 0 deletes the rule that begins at --start"),
    OPTION("spread-over", CONFIG_WORDS, spread_over, "", "", 0, 0,
           "the lowest level at which replicas must be apart, such as zone; if empty, all levels"),
    OPTION("replicas-in", CONFIG_WORDS, replicas_in, "", "", 0, 0,
           "label that the nodes of all replicas must have, such as region=eu"),
    OPTION("followers-in", CONFIG_WORDS, followers_in, "", "", 0, 0,
           "like --replicas-in, but for all replicas except the leader; needs --leader-in"),
    OPTION("leader-in", CONFIG_WORDS, leader_in, "", "", 0, 0,
           "label that the leader's node must have, such as zone=a"),
    FORCE,
    SHARED,
};

/* Where an operand goes. */
enum slot { NOWHERE, TO_NODE, TO_KEY, TO_VALUE, TO_OPERATOR };
/* What a command waits for. */
enum goal { NOTHING, LEADS_NOTHING, HAS_NOTHING, FORGOTTEN, OPERATOR_ENDED };

struct ask {
    struct config_table table; /* first: the command finds its ask by it */
    enum placement_admin_what what;
    enum slot slots[2];
    const char *key, *value; /* static; NULL: an operand's, or none */
    enum goal goal;
};

#define TABLE(command_, options_, synopsis_, examples_) \
    .command = command_, .synopsis = synopsis_, .examples = examples_, TABLE_OPTIONS(options_)
#define OPERANDS(names, minimum, maximum)                                         \
    .operands = names, .operands_offset = offsetof(struct ask_options, operands), \
    .operands_min = minimum, .operands_max = maximum

/* ---- asking ---- */

struct session {
    const struct ask *ask;
    struct ask_options options;
    struct admin_asker asker;
    struct placement_report answer; /* the last one about nodes that was decoded */
    uint64_t began_us;
    char node_id[24]; /* of the operand NODE: its name may change or go */
    struct buf told;  /* the last line of progress */
    struct buf value; /* of the request, if it was respelled */
    struct buf key;   /* of the request, if it has a duration */
};

static struct placement_admin_request request_of(const struct session *session) {
    const struct ask_options *options = &session->options;
    const struct ask *asked = session->ask;
    struct placement_admin_request request = {
        .what = asked->what, .range_id = options->range, .force = options->force};
    if (options->key) request.value = slice_from_text(options->key);
    if (asked->key) request.key = slice_from_text(asked->key);
    if (asked->value) request.value = slice_from_text(asked->value);
    for (size_t i = 0; i < options->operands.count; i++) {
        const char *text = options->operands.items[i].text;
        if (asked->slots[i] == TO_NODE) request.node = slice_from_text(text);
        if (asked->slots[i] == TO_KEY) request.key = slice_from_text(text);
        if (asked->slots[i] == TO_VALUE) request.value = slice_from_text(text);
        if (asked->slots[i] == TO_OPERATOR) request.operator_id = strtoull(text, NULL, 10);
    }
    if (asked->what == PLACEMENT_ADMIN_RULE_SET)
        request.rule = (struct placement_rule){.start = slice_from_text(options->start),
                                               .end = slice_from_text(options->end),
                                               .replicas = (uint32_t)options->replicas,
                                               .spread_over = slice_from_text(options->spread_over),
                                               .replicas_in = slice_from_text(options->replicas_in),
                                               .leader_in = slice_from_text(options->leader_in)};
    request.rule.followers_only = options->followers_in && options->followers_in[0];
    if (request.rule.followers_only)
        request.rule.replicas_in = slice_from_text(options->followers_in);
    return request;
}

/* ---- waiting ---- */

enum progress { UNDER_WAY, REACHED, FAILED };

static void print_causes(const struct placement_report_problem *causes, size_t count,
                         struct buf *out) {
    for (size_t i = 0; i < count; i++) {
        buf_printf(out, NEXT_LINE);
        if (causes[i].range) buf_printf(out, "range %" PRIu64 " ", causes[i].range);
        buf_printf(out, "%s", causes[i].text);
    }
}

/* "node 2: leaders 3, replicas 7", and lines for ranges that are stuck or wait. */
static enum progress judge_node(const struct placement_report *answer, enum goal goal,
                                struct buf *out) {
    const struct placement_report_node *node = placement_report_subject(answer);
    buf_printf(out, "node %" PRIu64 ": leaders %" PRIu64 ", replicas %" PRIu64, node->id,
               node->leaders, node->replicas);
    print_causes(node->problems, node->problem_count, out);
    print_causes(answer->waits, answer->wait_count, out);
    if (placement_report_node_is(node, PLACEMENT_NODE_UP)) {
        buf_printf(out, "; the node was undrained meanwhile: run the command again to continue");
        return FAILED;
    }
    if (goal == FORGOTTEN)
        return placement_report_node_is(node, PLACEMENT_NODE_GONE) ? REACHED : UNDER_WAY;
    return node->leaders == 0 && (goal == LEADS_NOTHING || node->replicas == 0) ? REACHED
                                                                                : UNDER_WAY;
}

/* Who drains a node stops it next. */
static enum progress judge_quorum(const struct placement_report *answer, struct buf *out) {
    uint64_t ranges = answer->quorum_needs;
    if (ranges == 0) return REACHED;
    buf_printf(
        out,
        NEXT_LINE
        "%" PRIu64
        " ranges would be unavailable without it: start the nodes that are down, or give --force",
        ranges);
    return UNDER_WAY;
}

static enum progress judge_lag(const struct admin_asker *asker,
                               const struct placement_report *answer, struct buf *out) {
    /* Only a leader can tell who is caught up. A range without a majority will not get one. */
    if (answer->ranges_without_leader > answer->ranges_without_majority) {
        buf_printf(out, NEXT_LINE "some of its ranges have no known leader: wait, or give --force");
        return UNDER_WAY;
    }
    struct buf why = {0};
    bool may = admin_may_stop_node(asker, placement_report_subject(answer)->id, &why);
    if (!may) buf_printf(out, NEXT_LINE "%s", buf_text(&why));
    buf_done(&why);
    return may ? REACHED : UNDER_WAY;
}

static enum progress judge_operator(const cJSON *operator_, struct buf *out) {
    const char *outcome = admin_text(operator_, "outcome");
    buf_printf(out, "operator %" PRIu64 ": step %" PRIu64 " of %d", admin_number(operator_, "id"),
               admin_number(operator_, "step"), cJSON_GetArraySize(admin_item(operator_, "steps")));
    if (admin_item(operator_, "waits_for"))
        buf_printf(out, ", waits for %s", admin_text(operator_, "waits_for"));
    if (!outcome[0]) return UNDER_WAY;
    if (strcmp(outcome, "finished") == 0) return REACHED;
    buf_printf(out, ", %s: %s", outcome, admin_text(operator_, "why"));
    return FAILED;
}

/* A new leader of placement does not know at once where the replicas are. */
static bool is_incomplete(const struct placement_report *answer) {
    return answer->complete.known && !answer->complete.value;
}

/* What the last answer says of the goal; printed when it is new. */
static enum progress judge(struct session *session) {
    const cJSON *json = session->asker.json;
    struct placement_report *answer = &session->answer;
    enum goal goal = session->ask->goal;
    struct buf line = {0};
    enum progress progress = UNDER_WAY;
    if (session->asker.status == STATUS_NOT_FOUND) {
        buf_printf(&line, "placement has a new leader, which does not know this operator: check "
                          "`flotilla admin ranges`, and try again");
        progress = FAILED;
    } else if (!json) { /* placement is away for a moment */
        buf_assign(&line, slice_from_buf(&session->asker.text));
    } else if (goal == OPERATOR_ENDED) {
        progress = judge_operator(admin_first(json, "operators"), &line);
    } else if (!admin_decode_nodes(&session->asker, answer, &line)) {
        progress = FAILED;
    } else if (is_incomplete(answer)) {
        buf_printf(&line, "placement does not know yet which nodes have which replicas");
    } else {
        progress = judge_node(answer, goal, &line);
        bool stops = goal == LEADS_NOTHING && !session->options.force;
        if (progress == REACHED && stops) progress = judge_quorum(answer, &line);
        if (progress == REACHED && stops) progress = judge_lag(&session->asker, answer, &line);
    }
    if (!session->options.json &&
        !slice_equal(slice_from_buf(&line), slice_from_buf(&session->told))) {
        uint64_t ms = (rpc_loop_now_us(session->asker.loop) - session->began_us) / 1000;
        admin_printf(stdout, "%4" PRIu64 ".%03" PRIu64 " s  %.*s\n", ms / 1000, ms % 1000,
                     (int)line.len, (const char *)line.data);
        (void)fflush(stdout); /* for whoever watches */
    }
    buf_done(&session->told);
    session->told = line;
    return progress;
}

/* A complaint is one line. */
static void join_lines(struct buf *text) {
    struct buf joined = {0};
    const char *rest = buf_text(text);
    for (const char *end; (end = strstr(rest, NEXT_LINE)); rest = end + strlen(NEXT_LINE))
        buf_printf(&joined, "%.*s; ", (int)(end - rest), rest);
    buf_printf(&joined, "%s", rest);
    buf_done(text);
    *text = joined;
}

static int wait_for_goal(struct session *session) {
    struct admin_asker *asker = &session->asker;
    enum goal goal = session->ask->goal;
    const struct placement_admin_request look = {
        .what = goal == OPERATOR_ENDED ? PLACEMENT_ADMIN_OPERATORS : PLACEMENT_ADMIN_NODES,
        .node = slice_from_text(session->node_id),
        .operator_id = admin_number(admin_first(asker->json, "operators"), "id")};
    const struct placement_admin_request forget = {.what = PLACEMENT_ADMIN_NODE_SET,
                                                   .node = look.node,
                                                   .key = SLICE_LITERAL("state"),
                                                   .value = SLICE_LITERAL("forgotten"),
                                                   .force = true};
    uint64_t deadline_us = session->began_us + session->options.timeout_s * 1000000;
    enum progress progress;
    bool answered = true;
    while ((progress = judge(session)) == UNDER_WAY && rpc_loop_now_us(asker->loop) < deadline_us) {
        bool empty = answered && placement_report_subject(&session->answer)->replicas == 0;
        rpc_loop_pause(asker->loop, LOOK_US);
        answered = admin_ask(asker, goal == FORGOTTEN && empty ? &forget : &look);
    }
    join_lines(&session->told);
    if (progress == FAILED) common_complain(asker->command, &session->told);
    if (progress == UNDER_WAY)
        common_complain_text(
            asker->command, "not done within %" PRIu64 " s: %.*s; it continues in the background%s",
            session->options.timeout_s, (int)session->told.len, (const char *)session->told.data,
            goal == FORGOTTEN ? ": run the command again to finish" : "");
    return progress == REACHED ? CMD_OK : CMD_FAILED;
}

/* ---- running ---- */

static int print(struct session *session) {
    struct admin_asker *asker = &session->asker;
    if (!session->options.json && admin_item(asker->json, "nodes"))
        admin_print_wrapped(&asker->text);
    else
        admin_print_answer(asker, session->options.json);
    return CMD_OK;
}

/* Operators have numbers, other things have names. */
static bool check_operands(const struct session *session) {
    const struct config_list *operands = &session->options.operands;
    for (size_t i = 0; i < operands->count; i++) {
        const char *text = operands->items[i].text;
        if (session->ask->slots[i] != TO_OPERATOR || (text[0] && !text[strspn(text, "0123456789")]))
            continue;
        common_complain_text(session->ask->table.command,
                             "'%s' is not an operator id, which is a number", text);
        return false;
    }
    return true;
}

static bool find_nodes(struct session *session, struct placement_admin_request *request) {
    const struct ask_options *options = &session->options;
    uint64_t node_id;
    if (options->to)
        return admin_find_node(&session->asker, options->to, &request->to_node) &&
               admin_find_node(&session->asker, options->from, &request->from_node);
    if (request->what != PLACEMENT_ADMIN_NODE_SET) return true;
    if (!admin_find_node(&session->asker, options->operands.items[0].text, &node_id)) return false;
    (void)snprintf(session->node_id, sizeof(session->node_id), "%" PRIu64, node_id); /* it fits */
    request->node = slice_from_text(session->node_id);
    return true;
}

/* Renews the answer about the node until a new leader of placement knows where the replicas are.
 * If that takes too long, what it knows by then must do. False: `why` has a sentence. */
static bool await_reports(struct session *session, struct buf *why) {
    struct admin_asker *asker = &session->asker;
    const struct placement_admin_request look = {.what = PLACEMENT_ADMIN_NODES,
                                                 .node = slice_from_text(session->node_id)};
    uint64_t deadline_us =
        rpc_loop_now_us(asker->loop) + min_u64(session->options.timeout_s, REPORTS_S) * 1000000;
    while (is_incomplete(&session->answer) && rpc_loop_now_us(asker->loop) < deadline_us) {
        rpc_loop_pause(asker->loop, LOOK_US);
        if (!admin_ask(asker, &look)) {
            buf_append(why, slice_from_buf(&asker->text));
            return false;
        }
        if (!admin_decode_nodes(asker, &session->answer, why)) return false;
    }
    return true;
}

/* By the answer about the node. */
static bool find_obstacle(struct session *session, struct buf *why) {
    const struct ask *asked = session->ask;
    struct placement_report *answer = &session->answer;
    if (asked->what != PLACEMENT_ADMIN_NODE_SET || !session->asker.json) return false;
    if (!admin_decode_nodes(&session->asker, answer, why)) return true;
    if (asked->table.options == forget_options)
        return placement_removal_lacks_majority(answer, why);
    if ((asked->goal != FORGOTTEN && asked->goal != HAS_NOTHING) || session->options.force)
        return false;
    if (!await_reports(session, why)) return true;
    /* To mark a dead node ahead of its successor's start neither stalls nor does harm. */
    bool only_marks = asked->goal == HAS_NOTHING && !session->options.wait &&
                      placement_report_subject(answer)->down;
    return placement_removal_lacks_majority(answer, why) ||
           (!only_marks && placement_removal_lacks_nodes(answer, why)) ||
           placement_removal_crowds(answer, why);
}

static bool refuses_removal(struct session *session) {
    struct buf why = {0};
    bool refuses = find_obstacle(session, &why);
    if (refuses) common_complain(session->asker.command, &why);
    buf_done(&why);
    return refuses;
}

/* Placement stores values as text, which members of every release must be able to read. So the
 * command turns 1h30m into 90m, and drops the blanks of a list. */
static void respell_value(struct session *session, struct placement_admin_request *request) {
    struct buf why = {0};
    uint64_t amount;
    bool is_setting = request->what == PLACEMENT_ADMIN_SETTING_SET;
    bool respell = is_setting ? placement_settings_check(request->key, request->value, &why) ||
                                    slice_equal(request->key, SLICE_LITERAL("levels"))
                              : slice_equal(request->key, SLICE_LITERAL("labels"));
    buf_done(&why);
    if (!respell) return;
    buf_clear(&session->value);
    if (!quantity_parse_ms(request->value, &amount))
        quantity_append_ms(&session->value, amount);
    else if (!quantity_parse_bytes(request->value, &amount))
        quantity_append_bytes(&session->value, amount);
    else
        config_text_words(request->value, &session->value);
    request->value = slice_from_buf(&session->value);
}

static void add_duration(struct session *session, struct placement_admin_request *request) {
    const char *duration = session->options.duration;
    if (!duration || !duration[0]) return;
    buf_assign(&session->key, request->key);
    buf_printf(&session->key, "%c%s", PLACEMENT_PAUSE_SEPARATOR, duration);
    request->key = slice_from_buf(&session->key);
}

/* A placement that knows no durations would blame the scheduler's name. */
static bool refuses_duration(struct session *session) {
    struct admin_asker *asker = &session->asker;
    const struct placement_admin_request list = {.what = PLACEMENT_ADMIN_SCHEDULERS};
    if (session->key.len == 0 || !admin_ask(asker, &list) ||
        cJSON_HasObjectItem(admin_first(asker->json, "schedulers"), "resumes_in_ms"))
        return false;
    common_complain_text(asker->command, "placement runs an older release, which knows no --for: "
                                         "finish the upgrade, or pause without it");
    return true;
}

static bool concerns_locations(const struct placement_admin_request *request) {
    if (request->what == PLACEMENT_ADMIN_NODE_SET)
        return slice_equal(request->key, SLICE_LITERAL("labels"));
    if (request->what == PLACEMENT_ADMIN_SETTING_SET)
        return slice_equal(request->key, SLICE_LITERAL("levels"));
    return request->what == PLACEMENT_ADMIN_RULE_SET || request->what == PLACEMENT_ADMIN_RULES;
}

static int carry_out(struct session *session) {
    const struct ask_options *options = &session->options;
    const struct ask *asked = session->ask;
    struct admin_asker *asker = &session->asker;
    struct placement_admin_request request = request_of(session);
    respell_value(session, &request);
    add_duration(session, &request);
    if (!find_nodes(session, &request)) return CMD_FAILED;
    if (refuses_removal(session) || refuses_duration(session)) return CMD_FAILED;
    if (asked->goal == FORGOTTEN || asked->table.options == forget_options) {
        const struct placement_report_node *node = placement_report_subject(&session->answer);
        if (placement_report_node_is(node, PLACEMENT_NODE_GONE)) return print(session);
        if (!confirm(asker->command, options->yes,
                     "node %s (%s) and its data directory can never rejoin the cluster",
                     session->node_id, node->name))
            return CMD_FAILED;
    }
    if (request.rule.followers_only && options->replicas_in[0]) {
        common_complain_text(asker->command, "give --replicas-in or --followers-in, not both");
        return CMD_USAGE;
    }
    if (request.rule.replicas == 1 && !options->force) {
        common_complain_text(
            asker->command,
            "a range with one replica is lost with its node; --force sets the rule anyway");
        return CMD_FAILED;
    }
    if (!admin_ask(asker, &request)) {
        common_complain(asker->command, &asker->text);
        return CMD_FAILED;
    }
    session->began_us = rpc_loop_now_us(asker->loop);
    if ((asked->goal == FORGOTTEN || options->wait) && wait_for_goal(session) != CMD_OK)
        return CMD_FAILED;
    const int exit_code = print(session);
    if (!options->json && concerns_locations(&request)) admin_note_locations(asker, NULL);
    if (asked->what == PLACEMENT_ADMIN_SETTING_SET &&
        slice_equal(request.key, SLICE_LITERAL(SETTING_SAFEGUARDS)))
        admin_await_safeguards(asker, slice_equal(request.value, SLICE_LITERAL("on")));
    return exit_code;
}

static int run(const struct command_args *args) {
    const struct ask *asked = (const struct ask *)args->table;
    struct session session = {.ask = asked};
    struct ask_options *options = &session.options;
    int exit_code = CMD_USAGE;
    int load = common_load(&asked->table, args, options, &options->common);
    if (load != COMMON_GO_ON) return load;
    if (admin_asker_init(&session.asker, asked->table.command, options->placement,
                         options->timeout_ms) &&
        check_operands(&session)) {
        do {
            exit_code = carry_out(&session);
        } while (admin_watch_again(session.asker.loop, options->watch, options->json));
    }
    admin_asker_done(&session.asker);
    placement_report_done(&session.answer);
    buf_done(&session.told);
    buf_done(&session.value);
    buf_done(&session.key);
    config_free_values(&asked->table, options);
    return exit_code;
}

/* A command of the name, which asks `ask_<symbol>`. */
#define COMMAND(symbol, name_, help_)                \
    static const struct command command_##symbol = { \
        .name = name_, .help = help_, .run = run, .table = &ask_##symbol.table}

/* ---- nodes ---- */

static const struct ask ask_nodes = {
    .table = {TABLE("admin nodes", watch_options,
                    "Lists the nodes with their address, state, version and labels, and whatever "
                    "blocks a drain or a repair. `flotilla admin status` shows their load.",
                    "  flotilla admin nodes\n"
                    "  flotilla admin nodes db3 --json\n"),
              OPERANDS("[NODE]", 0, 1)},
    .what = PLACEMENT_ADMIN_NODES,
    .slots = {TO_NODE},
};

const struct command command_admin_nodes = {
    .name = "nodes",
    .help = "list the nodes and their state",
    .run = run,
    .table = &ask_nodes.table,
};

#define NODE_STATE(command_, options_, value_, goal_, synopsis_, examples_)                    \
    {                                                                                          \
        .table = {TABLE(command_, options_, synopsis_, examples_), OPERANDS("NODE", 1, 1)},    \
        .what = PLACEMENT_ADMIN_NODE_SET, .slots = {TO_NODE}, .key = "state", .value = value_, \
        .goal = goal_                                                                          \
    }

static const struct ask ask_drain =
    NODE_STATE("admin node drain", drain_options, "draining", LEADS_NOTHING,
               "Moves all leaderships away from a node and assigns it no new ones, for a restart "
               "or maintenance. Its replicas stay. NODE is its name, address or id.",
               "  flotilla admin node drain db3\n"
               "  flotilla admin node drain 3 --no-wait\n");
static const struct ask ask_undrain =
    NODE_STATE("admin node undrain", plain_options, "up", NOTHING,
               "Returns a node to service: it leads ranges again and gets its share of replicas. "
               "This cancels a drain, or a removal that is in progress.",
               "  flotilla admin node undrain db3\n");
static const struct ask ask_remove = NODE_STATE(
    "admin node remove", remove_options, "removing", HAS_NOTHING,
    "Moves all replicas away from a node. When that is done, the node can be stopped and "
    "forgotten. A node that is down is replaced at once, without waiting for --replace-after.",
    "  flotilla admin node remove db3\n"
    "  flotilla admin node remove 3 --timeout-s 60\n");
static const struct ask ask_forget =
    NODE_STATE("admin node forget", forget_options, "forgotten", NOTHING,
               "Deletes a stopped node that has no replicas from the cluster. Its id and data "
               "directory can never be used again: to bring the machine back, start it as a new "
               "node with an empty --data-dir.",
               "  flotilla admin node forget db3\n");
static const struct ask ask_decommission = NODE_STATE(
    "admin node decommission", decommission_options, "removing", FORGOTTEN,
    "Moves all replicas away from a node and then forgets it, which ends its process. Shows what "
    "is left, and what is stuck and why. If it is interrupted, run it again to continue.",
    "  flotilla admin node decommission db3 --yes\n");

static const struct ask ask_label = {
    .table = {TABLE("admin node label", plain_options,
                    "Replaces the labels of a node (comma-separated), which say where it is. "
                    "Replicas are spread over the labels that the setting `levels` names.",
                    "  flotilla admin node label db3 region=eu,zone=b,rack=7\n"),
              OPERANDS("NODE LABELS", 2, 2)},
    .what = PLACEMENT_ADMIN_NODE_SET,
    .slots = {TO_NODE, TO_VALUE},
    .key = "labels",
};
static const struct ask ask_rename = {
    .table = {TABLE("admin node rename", plain_options,
                    "Renames a node. The name survives restarts, until the node's --name changes.",
                    "  flotilla admin node rename 127.0.0.1:7103 db3\n"),
              OPERANDS("NODE NAME", 2, 2)},
    .what = PLACEMENT_ADMIN_NODE_SET,
    .slots = {TO_NODE, TO_VALUE},
    .key = "name",
};

COMMAND(drain, "drain", "move all leaderships off a node, before a restart");
COMMAND(undrain, "undrain", "return a node to service after a drain or during a removal");
COMMAND(remove, "remove", "move all replicas off a node");
COMMAND(forget, "forget", "permanently delete a stopped, empty node from the cluster");
COMMAND(decommission, "decommission", "move all replicas off a node, then forget it");
COMMAND(label, "label", "set a node's labels, such as its zone");
COMMAND(rename, "rename", "rename a node");

static const struct command *const node_parts[] = {
    &command_drain,  &command_undrain,      &command_remove,
    &command_forget, &command_decommission, &command_label,
    &command_rename, &command_node_weight,  NULL};
const struct command command_admin_node = {
    .name = "node", .help = "drain, decommission, label or rename a node", .parts = node_parts};

/* ---- operators ---- */

static const struct ask ask_operators = {
    .table = {TABLE("admin operators list", watch_options,
                    "Lists the moves, leader transfers, splits and merges in progress, each with "
                    "its reason, and those that ended last.",
                    "  flotilla admin operators list\n")},
    .what = PLACEMENT_ADMIN_OPERATORS,
};
static const struct ask ask_operator = {
    .table = {TABLE("admin operators show", watch_options, "Prints one operator.",
                    "  flotilla admin operators show 10000017 --json\n"),
              OPERANDS("ID", 1, 1)},
    .what = PLACEMENT_ADMIN_OPERATORS,
    .slots = {TO_OPERATOR},
};
static const struct ask ask_cancel = {
    .table = {TABLE(
                  "admin operators cancel", plain_options,
                  "Cancels an operator. Its finished steps are not undone. Its scheduler may start "
                  "another one, unless you stop that with `flotilla admin schedulers pause`.",
                  "  flotilla admin operators cancel 10000017\n"),
              OPERANDS("ID", 1, 1)},
    .what = PLACEMENT_ADMIN_OPERATOR_CANCEL,
    .slots = {TO_OPERATOR},
};
static const struct ask ask_add = {
    .table =
        {TABLE(
             "admin operators add", operator_options,
             "Asks placement to change a range. KIND is move (--from, --to or both), lead (--to), "
             "split, merge (with the next range) or scatter. Give nodes by name, address or id.",
             "  flotilla admin operators add move --range 3 --from db1 --to db4 --no-wait\n"
             "  flotilla admin operators add split --range 3\n"),
         OPERANDS("KIND", 1, 1)},
    .what = PLACEMENT_ADMIN_OPERATOR_ADD,
    .slots = {TO_KEY},
    .goal = OPERATOR_ENDED,
};
static const struct ask ask_scatter = {
    .table = {TABLE("admin range scatter", scatter_options,
                    "Moves the replicas and the leader of a range to random nodes that its rule "
                    "allows. Use it on ranges that were split ahead of a load.",
                    "  flotilla admin range scatter --range 3\n")},
    .what = PLACEMENT_ADMIN_OPERATOR_ADD,
    .key = "scatter",
    .goal = OPERATOR_ENDED,
};

const struct command command_range_scatter = {
    .name = "scatter",
    .help = "move a range to random nodes",
    .run = run,
    .table = &ask_scatter.table,
};

COMMAND(add, "add", "start an operator by hand");
COMMAND(operators, "list", "list the operators in progress, and their reasons");
COMMAND(operator, "show", "show one operator");
COMMAND(cancel, "cancel", "cancel an operator");

static const struct command *const operator_parts[] = {&command_operators, &command_operator,
                                                       &command_cancel, &command_add, NULL};
const struct command command_admin_operators = {
    .name = "operators",
    .help = "list, start or cancel moves, splits and merges",
    .parts = operator_parts};

/* ---- schedulers ---- */

static const struct ask ask_schedulers = {
    .table = {TABLE("admin schedulers list", plain_options,
                    "Lists the schedulers, which are the parts of placement that start operators, "
                    "and shows which are paused.",
                    "  flotilla admin schedulers list\n")},
    .what = PLACEMENT_ADMIN_SCHEDULERS,
};
#define SCHEDULER(command_, options_, value_, synopsis_, examples_)                         \
    {                                                                                       \
        .table = {TABLE(command_, options_, synopsis_, examples_), OPERANDS("NAME", 1, 1)}, \
        .what = PLACEMENT_ADMIN_SCHEDULER_SET, .slots = {TO_KEY}, .value = value_           \
    }
static const struct ask ask_pause =
    SCHEDULER("admin schedulers pause", pause_options, "paused",
              "Stops one scheduler, or all, from starting operators. Those in progress continue.",
              "  flotilla admin schedulers pause balance-replicas\n"
              "  flotilla admin schedulers pause all --for 30m\n");
static const struct ask ask_resume =
    SCHEDULER("admin schedulers resume", plain_options, "running",
              "Resumes one paused scheduler, or all.", "  flotilla admin schedulers resume all\n");

COMMAND(schedulers, "list", "list the schedulers, and which are paused");
COMMAND(pause, "pause", "stop one scheduler, or all, from starting operators");
COMMAND(resume, "resume", "resume one scheduler, or all");

static const struct command *const scheduler_parts[] = {&command_schedulers, &command_pause,
                                                        &command_resume, NULL};
const struct command command_admin_schedulers = {
    .name = "schedulers",
    .help = "pause or resume automatic repair and balancing",
    .parts = scheduler_parts};

/* ---- settings ---- */

static const struct ask ask_settings = {
    .table = {TABLE("admin settings get", plain_options,
                    "Prints the cluster's settings, and what each one means.",
                    "  flotilla admin settings get\n"
                    "  flotilla admin settings get replace-after --json\n"),
              OPERANDS("[KEY]", 0, 1)},
    .what = PLACEMENT_ADMIN_SETTINGS,
    .slots = {TO_KEY},
};
static const struct ask ask_set = {
    .table = {TABLE("admin settings set", plain_options,
                    "Changes a setting for the whole cluster, at once. An empty VALUE "
                    "restores the default.",
                    "  flotilla admin settings set replace-after 30m\n"
                    "  flotilla admin settings set node-moves ''\n"),
              OPERANDS("KEY VALUE", 2, 2)},
    .what = PLACEMENT_ADMIN_SETTING_SET,
    .slots = {TO_KEY, TO_VALUE},
};

COMMAND(settings, "get", "print the cluster's settings");
COMMAND(set, "set", "change a setting");

static const struct command *const setting_parts[] = {&command_settings, &command_set, NULL};
const struct command command_admin_settings = {
    .name = "settings", .help = "show or change the cluster's settings", .parts = setting_parts};

/* ---- rules ---- */

static const struct ask ask_rules = {
    .table = {TABLE(
        "admin rules get", plain_options,
        "Prints the replication rules: how many replicas each span of keys has, and where.",
        "  flotilla admin rules get\n")},
    .what = PLACEMENT_ADMIN_RULES,
};
static const struct ask ask_rule = {
    .table = {TABLE("admin rules set", rule_options,
                    "Sets the number and location of replicas for the ranges that begin between "
                    "two keys. It replaces any rule that begins at the same key.",
                    "  flotilla admin rules set --start issuer/ --end issuer0 --replicas 5\n"
                    "  flotilla admin rules set --start eu/ --end eu0 --replicas-in region=eu\n"
                    "  flotilla admin rules set --leader-in zone=a --followers-in zone=b\n"
                    "  flotilla admin rules set --start eu/ --replicas 0\n")},
    .what = PLACEMENT_ADMIN_RULE_SET,
};

COMMAND(rules, "get", "print the replication rules");
COMMAND(rule, "set", "set or delete a rule");

static const struct command *const rule_parts[] = {&command_rules, &command_rule,
                                                   &command_admin_rules_check, NULL};
const struct command command_admin_rules = {
    .name = "rules", .help = "set the number and location of replicas by key", .parts = rule_parts};
