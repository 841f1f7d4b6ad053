/* `flotilla admin nodes`, and `node drain | undrain | remove | forget | decommission`. */
#include <inttypes.h>
#include <stdio.h>

#include "base/numbers.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/placement/await.h"
#include "cmd/admin/way_out.h"
#include "cmd/commands.h"
#include "placement/report/removal.h"

/* Placement waits three seconds for silent nodes, and ten more for ranges without a leader. */
#define REPORTS_S 15U

struct node_options {
    struct admin_session_options shared;
    bool yes, force;
};

#define FORCE(help)                                                                      \
    OPTION_OF(struct node_options, "force", CONFIG_BOOL, force, "false", "", 0, 0, help, \
              .flag_only = true)
#define FORCE_CROWDING                                                                           \
    FORCE("proceed even if replicas then share a failure domain, as when this is the last node " \
          "of its zone, or if they must wait for nodes to be started or added")

static const struct config_option plain_options[] = {SESSION_OPTIONS};
static const struct config_option watch_options[] = {SESSION_WATCH, SESSION_OPTIONS};
static const struct config_option remove_options[] = {FORCE_CROWDING, SESSION_WAIT,
                                                      SESSION_OPTIONS};
static const struct config_option drain_options[] = {
    FORCE("succeed even if stopping the node, and the other drained nodes, would cost ranges their "
          "quorum"),
    SESSION_WAIT, SESSION_OPTIONS};
static const struct config_option forget_options[] = {CONFIRM_OPTION(struct node_options),
                                                      SESSION_OPTIONS};
static const struct config_option decommission_options[] = {
    CONFIRM_OPTION(struct node_options), FORCE_CROWDING, SESSION_TIMEOUT, SESSION_OPTIONS};

enum action { DRAIN, UNDRAIN, REMOVE, FORGET, DECOMMISSION };

struct change {
    struct admin_session *session;
    const struct node_options *options;
    enum action action;
    char node_id[24];               /* of the operand NODE: its name may change or go */
    struct placement_report answer; /* the last one about the node that was decoded */
};

static struct placement_admin_request look_at(const struct change *change) {
    return (struct placement_admin_request){.what = PLACEMENT_ADMIN_NODES,
                                            .node = slice_from_text(change->node_id)};
}

static struct placement_admin_request set_state(const struct change *change, const char *state,
                                                bool force) {
    return (struct placement_admin_request){.what = PLACEMENT_ADMIN_NODE_SET,
                                            .node = slice_from_text(change->node_id),
                                            .key = SLICE_LITERAL("state"),
                                            .value = slice_from_text(state),
                                            .force = force};
}

/* A new leader of placement does not know at once where the replicas are. */
static bool is_incomplete(const struct placement_report *answer) {
    return answer->complete.known && !answer->complete.value;
}

/* ---- waiting ---- */

static void print_causes(const struct placement_report_problem *causes, size_t count,
                         struct buf *out) {
    for (size_t i = 0; i < count; i++) {
        buf_printf(out, AWAIT_NEXT_LINE);
        if (causes[i].range) buf_printf(out, "range %" PRIu64 " ", causes[i].range);
        buf_printf(out, "%s", causes[i].text);
    }
}

/* "node 2: leaders 3, replicas 7", and lines for ranges that are stuck or wait. */
static enum admin_progress judge_node(const struct placement_report *answer, enum action action,
                                      struct buf *out) {
    const struct placement_report_node *node = placement_report_subject(answer);
    buf_printf(out, "node %" PRIu64 ": leaders %" PRIu64 ", replicas %" PRIu64, node->id,
               node->leaders, node->replicas);
    print_causes(node->problems, node->problem_count, out);
    print_causes(answer->waits, answer->wait_count, out);
    if (placement_report_node_is(node, PLACEMENT_NODE_UP)) {
        buf_printf(out, "; the node was undrained meanwhile: run the command again to continue");
        return ADMIN_FAILED;
    }
    const bool is_reached = action == DECOMMISSION
                                ? placement_report_node_is(node, PLACEMENT_NODE_GONE)
                                : node->leaders == 0 && (action == DRAIN || node->replicas == 0);
    return is_reached ? ADMIN_REACHED : ADMIN_UNDER_WAY;
}

/* A drained node is usually stopped next. */
static bool may_stop(const struct admin_asker *asker, const struct placement_report *answer,
                     struct buf *out) {
    if (answer->quorum_needs > 0) {
        buf_printf(out,
                   AWAIT_NEXT_LINE "%" PRIu64 " ranges would be unavailable without it: start the "
                                   "nodes that are down and undrain the others, or give --force",
                   answer->quorum_needs);
        return false;
    }
    /* Only a leader can tell who is caught up. A range without a majority will not get one. */
    if (answer->ranges_without_leader > answer->ranges_without_majority) {
        buf_printf(out, AWAIT_NEXT_LINE
                   "some of its ranges have no known leader: wait, or give --force");
        return false;
    }
    struct buf why = {0};
    bool may = admin_may_stop_node(asker, placement_report_subject(answer)->id, &why);
    if (!may) buf_printf(out, AWAIT_NEXT_LINE "%s", buf_text(&why));
    buf_done(&why);
    return may;
}

static enum admin_progress judge(void *ctx, struct buf *line) {
    struct change *change = ctx;
    const struct admin_asker *asker = &change->session->asker;
    if (!admin_decode_nodes(asker, &change->answer, line)) return ADMIN_FAILED;
    if (is_incomplete(&change->answer)) {
        buf_printf(line, "placement does not know yet which nodes have which replicas");
        return ADMIN_UNDER_WAY;
    }
    const enum admin_progress progress = judge_node(&change->answer, change->action, line);
    if (progress != ADMIN_REACHED || change->action != DRAIN || change->options->force)
        return progress;
    return may_stop(asker, &change->answer, line) ? ADMIN_REACHED : ADMIN_UNDER_WAY;
}

static struct placement_admin_request next_question(void *ctx) {
    const struct change *change = ctx;
    const bool is_empty = change->session->asker.status == STATUS_OK &&
                          placement_report_subject(&change->answer)->replicas == 0;
    if (change->action == DECOMMISSION && is_empty) return set_state(change, "forgotten", true);
    return look_at(change);
}

/* ---- before a removal ---- */

/* Renews the answer about the node until a new leader of placement knows where the replicas are.
 * If that takes too long, what it knows by then must do. False: `why` has a sentence. */
static bool await_reports(struct change *change, struct buf *why) {
    struct admin_asker *asker = &change->session->asker;
    const struct placement_admin_request look = look_at(change);
    uint64_t deadline_us = rpc_loop_now_us(asker->loop) +
                           min_u64(change->options->shared.timeout_s, REPORTS_S) * 1000000;
    while (is_incomplete(&change->answer) && rpc_loop_now_us(asker->loop) < deadline_us) {
        rpc_loop_pause(asker->loop, AWAIT_LOOK_US);
        if (!admin_ask(asker, &look)) {
            buf_append(why, slice_from_buf(&asker->text));
            return false;
        }
        if (!admin_decode_nodes(asker, &change->answer, why)) return false;
    }
    return true;
}

/* By the answer about the node. */
static bool find_obstacle(struct change *change, struct buf *why) {
    const struct admin_asker *asker = &change->session->asker;
    struct placement_report *answer = &change->answer;
    if (!asker->json) return false;
    if (!admin_decode_nodes(asker, answer, why)) return true;
    if (change->action == FORGET) return placement_removal_lacks_majority(answer, why);
    if (change->action == DRAIN || change->action == UNDRAIN || change->options->force)
        return false;
    if (!await_reports(change, why)) return true;
    /* To mark a dead node ahead of its successor's start neither stalls nor does harm. */
    bool only_marks = change->action == REMOVE && !change->options->shared.wait &&
                      placement_report_subject(answer)->down;
    return placement_removal_lacks_majority(answer, why) ||
           (!only_marks && placement_removal_lacks_nodes(answer, why)) ||
           placement_removal_crowds(answer, why);
}

static bool refuses_removal(struct change *change) {
    const struct admin_asker *asker = &change->session->asker;
    struct admin_node_names names = {0};
    struct buf why = {0};
    const bool refuses = find_obstacle(change, &why);
    if (refuses && !change->options->shared.json) admin_node_names_load(&names, asker);
    admin_name_nodes(&names, &why);
    if (refuses) common_complain(asker->command, &why);
    admin_node_names_done(&names);
    buf_done(&why);
    return refuses;
}

/* ---- running ---- */

/* False: the reason was said. */
static bool change_state(struct change *change) {
    static const char *const states[] = {[DRAIN] = "draining",
                                         [UNDRAIN] = "up",
                                         [REMOVE] = "removing",
                                         [FORGET] = "forgotten",
                                         [DECOMMISSION] = "removing"};
    const struct node_options *options = change->options;
    struct admin_asker *asker = &change->session->asker;
    uint64_t node_id;
    if (!admin_find_node(asker, options->shared.operands.items[0].text, &node_id)) return false;
    (void)snprintf(change->node_id, sizeof(change->node_id), "%" PRIu64, node_id); /* it fits */
    if (refuses_removal(change)) return false;
    if (change->action == FORGET || change->action == DECOMMISSION) {
        const struct placement_report_node *node = placement_report_subject(&change->answer);
        if (placement_report_node_is(node, PLACEMENT_NODE_GONE)) return true;
        if (!confirm(asker->command, options->yes,
                     "node %s (%s) and its data directory can never rejoin the cluster",
                     change->node_id, node->name))
            return false;
    }
    const struct placement_admin_request request =
        set_state(change, states[change->action], options->force);
    if (!admin_session_ask(change->session, &request)) return false;
    const struct admin_goal goal = {change, judge, next_question, change->action == DECOMMISSION};
    return !(goal.needs_command || options->shared.wait) || admin_await(change->session, &goal);
}

struct state_command {
    struct admin_subcommand subcommand; /* first */
    enum action action;
};

static int run_change(struct admin_session *session) {
    const struct state_command *command = (const struct state_command *)session->args->table;
    struct change change = {
        .session = session, .options = session->options, .action = command->action};
    const bool is_done = change_state(&change);
    if (is_done) admin_session_print(session);
    placement_report_done(&change.answer);
    return is_done ? CMD_OK : CMD_FAILED;
}

static int list_nodes(struct admin_session *session) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODES,
                                                    .node = admin_session_operand(session, 0)};
    return admin_session_relay(session, &request);
}

/* ---- the commands ---- */

static const struct admin_subcommand nodes = {
    {SESSION_TABLE("admin nodes", watch_options,
                   "Lists the nodes with their address, state, version and labels, and whatever "
                   "blocks a drain or a repair. `flotilla admin status` shows their load.",
                   "  flotilla admin nodes\n"
                   "  flotilla admin nodes db3 --json\n"),
     SESSION_OPERANDS("[NODE]", 0, 1)},
    sizeof(struct node_options),
    list_nodes,
};

const struct command command_admin_nodes =
    SESSION_COMMAND("nodes", nodes, "list the nodes and their state");

#define STATE_COMMAND(verb, action, options, help, synopsis, examples)     \
    static const struct state_command verb##_state = {                     \
        {{SESSION_TABLE("admin node " #verb, options, synopsis, examples), \
          SESSION_OPERANDS("NODE", 1, 1)},                                 \
         sizeof(struct node_options),                                      \
         run_change},                                                      \
        action};                                                           \
    static const struct command command_##verb =                           \
        SESSION_COMMAND(#verb, verb##_state.subcommand, help)

STATE_COMMAND(drain, DRAIN, drain_options, "move all leaderships off a node, before a restart",
              "Moves all leaderships away from a node and assigns it no new ones, for a restart "
              "or maintenance. Its replicas stay. NODE is its name, address or id.",
              "  flotilla admin node drain db3\n"
              "  flotilla admin node drain 3 --no-wait\n");
STATE_COMMAND(undrain, UNDRAIN, plain_options,
              "return a node to service after a drain or during a removal",
              "Returns a node to service: it leads ranges again and gets its share of replicas. "
              "This cancels a drain, or a removal that is in progress.",
              "  flotilla admin node undrain db3\n");
STATE_COMMAND(
    remove, REMOVE, remove_options, "move all replicas off a node",
    "Moves all replicas away from a node. When that is done, the node can be stopped and "
    "forgotten. A node that is down is replaced at once, without waiting for --replace-after.",
    "  flotilla admin node remove db3\n"
    "  flotilla admin node remove 3 --timeout-s 60\n");
STATE_COMMAND(forget, FORGET, forget_options,
              "permanently delete a stopped, empty node from the cluster",
              "Deletes a stopped node that has no replicas from the cluster. Its id and data "
              "directory can never be used again, and servers refuse its certificate. To bring the "
              "machine back, start it with an empty --data-dir and a new certificate.",
              "  flotilla admin node forget db3\n");
STATE_COMMAND(
    decommission, DECOMMISSION, decommission_options,
    "move all replicas off a node, then forget it",
    "Moves all replicas away from a node and then forgets it, which ends its process. Shows what "
    "is left, and what is stuck and why. If it is interrupted, run it again to continue.",
    "  flotilla admin node decommission db3 --yes\n");

static const struct command *const node_parts[] = {
    &command_drain,       &command_undrain,      &command_remove,
    &command_forget,      &command_decommission, &command_node_label,
    &command_node_rename, &command_node_weight,  NULL};
const struct command command_admin_node = {
    .name = "node", .help = "drain, decommission, label or rename a node", .parts = node_parts};
