/* `flotilla admin status`: the cluster as placement sees it, and whether its nodes answer.
 *
 * Placement hears heartbeats, which a node sends even when nobody can reach it. So every node is
 * asked at its clients' port as well, all at once and for a second at most; one that does not
 * answer there is not healthy, whatever its heartbeats say. In JSON each of `nodes` has, beside
 * what placement says: answers (at its port), state (its own word; null: no answer), wanted_state
 * (up, draining, removing), healthy, problem (null: none). What it says of ranges comes in pages,
 * however many there are: ranges: [{id, start, end, leader_node (0: unknown), leader_term,
 * conf_version, span_version, joint, nodes: [id], roles: [as of nodes: voter, learner,
 * voter-incoming, voter-outgoing, voter-demoting]}]
 *
 * With --node placement is not asked: each node says what it knows (admin_status_node.c). */
#include <inttypes.h>

#include "base/address.h"
#include "base/memory.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/way_out.h"
#include "cmd/commands.h"
#include "layers/ledger/rpc/paused_report.h"
#include "placement/report/health.h"
#include "program/common.h"
#include "program/dial.h"
#include "range/replica_goal.h"
#include "rpc/node/blockers.h"
#include "rpc/placement/placement_client.h"

/* A node on the loop thread's way answers in milliseconds; a frozen one would take for ever. */
#define ASK_TIMEOUT_US_MAX 1000000u
/* The text on the whole cluster leaves out limits that were reached longer ago. */
#define LIMITS_RECENT_MS 600000u
/* A lock for update that is held so long explains a full queue. */
#define LASTING_LOCK_US 1000000u
/* Long enough for a new leader to hear from its followers. */
#define SECOND_LOOK_US 200000u

struct status_options {
    struct common_options common;
    char *placement, *node;
    uint64_t timeout_ms;
    bool json, watch, check;
};

#define OPTION(...) OPTION_OF(struct status_options, __VA_ARGS__)

static const struct config_option option_list[] = {
    ADMIN_JSON(struct status_options),
    OPTION("check", CONFIG_BOOL, check, "false", "", 0, 0,
           "exit with 1 unless the cluster is healthy; with --node, unless each node serves"),
    OPTION("node", CONFIG_WORDS, node, "", "", 0, 0,
           "ask these nodes directly, by address or name; addresses work while placement is down"),
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000,
           "give up after this long"),
    ADMIN_WATCH(struct status_options),
    ADMIN_PLACEMENT(struct status_options),
    COMMON_OPTIONS(struct status_options),
};

static const struct config_table status_table = {
    .command = "admin status",
    .synopsis = "Prints the cluster as placement sees it (members, nodes, ranges, leaders, clock), "
                "and whether each node answers. With --node it prints what single nodes know.",
    .examples = "  flotilla admin status\n"
                "  flotilla admin status --check\n"
                "  flotilla admin status --placement 127.0.0.1:7001 --json\n"
                "  flotilla admin status --node 127.0.0.1:7101,127.0.0.1:7102\n",
    TABLE_OPTIONS(option_list),
};

struct status_command;

/* A node that is asked. */
struct asked {
    struct status_command *command;
    char *address; /* owned */
    struct rpc_client *client;
    bool answered, ok;
    struct buf text, problem;
    const char *state;                  /* static; NULL: none */
    cJSON *json;                        /* what is known of it goes here */
    struct placement_report_node *node; /* and here, for the verdict; NULL with --node */
};

struct status_command {
    struct status_options options;
    struct rpc_loop *loop;
    int exit_code;
    bool answered; /* placement has */
    struct buf text;
    cJSON *json;                    /* is printed */
    struct placement_report report; /* is judged */
    struct rpc_blockers blockers;
    struct asked *nodes;
    uint32_t count, waiting;
    bool all_answered;
    uint64_t now_ts;                      /* of the oracle; 0: unknown */
    const struct admin_node_names *names; /* with --node */
};

static void forget_answers(struct status_command *command) {
    for (uint32_t i = 0; i < command->count; i++) {
        struct asked *asked = &command->nodes[i];
        rpc_client_free(asked->client);
        memory_free(asked->address);
        buf_done(&asked->text);
        buf_done(&asked->problem);
    }
    memory_free(command->nodes);
    cJSON_Delete(command->json);
    placement_report_done(&command->report);
    rpc_blockers_done(&command->blockers);
    buf_done(&command->text);
    *command = (struct status_command){
        .options = command->options, .loop = command->loop, .names = command->names};
}

/* ---- asking nodes ---- */

static void node_answered(void *ctx, const struct rpc_status *status,
                          const struct rpc_node_status *node) {
    struct asked *asked = ctx;
    asked->answered = true;
    if (--asked->command->waiting == 0) asked->command->all_answered = true;
    if (!node) {
        buf_printf(&asked->problem, "%.*s", (int)status->text.len, (const char *)status->text.data);
        return;
    }
    if (asked->node && node->node_id != 0 && node->node_id != asked->node->id) {
        buf_printf(&asked->problem, "node %s has its address now",
                   placement_report_word(&asked->command->report, node->node_id).text);
        return;
    }
    asked->ok = true;
    admin_security_add(asked->command->json, slice_from_text(asked->address));
    asked->state = rpc_node_state_name(node->state);
    if (node->state != RPC_NODE_SERVING) buf_printf(&asked->problem, "it is %s", asked->state);
    admin_add_limits(asked->json, node);
    admin_add_clients(asked->json, node);
    admin_add_way_out(asked->json, node);
    if (asked->node) {
        asked->node->probe.disk_at_reserve = node->disk_at_reserve;
        for (uint32_t i = 0; i < node->lock_wait_count; i++)
            rpc_blockers_add(&asked->command->blockers, asked->node->id, &node->lock_waits[i]);
        admin_mark_followers(&asked->command->report, node);
        return;
    }
    admin_print_node(node, asked->address, asked->json, &asked->text);
    admin_name_nodes(asked->command->names, &asked->text);
    admin_add_node(asked->json, node);
}

static void add_asked(struct status_command *command, struct slice address, cJSON *json,
                      struct placement_report_node *node) {
    command->nodes = memory_realloc(command->nodes, (command->count + 1) * sizeof(*command->nodes));
    struct asked *asked = &command->nodes[command->count++];
    *asked = (struct asked){.command = command, .json = json, .node = node};
    asked->address = memory_zalloc(address.len + 1);
    memcpy(asked->address, address.data, address.len);
}

/* `flotilla new-identity` has made the address void, since it is the original's. */
static bool is_void(const struct asked *asked) {
    return strchr(asked->address, '#') != NULL;
}

/* All at once; `command->nodes` does not move any more. */
static void ask_nodes(struct status_command *command) {
    uint64_t timeout_us = command->options.timeout_ms * 1000;
    bool brief = !command->options.node[0];
    if (brief && timeout_us > ASK_TIMEOUT_US_MAX) timeout_us = ASK_TIMEOUT_US_MAX;
    command->waiting = command->count;
    command->all_answered = command->count == 0;
    for (uint32_t i = 0; i < command->count; i++) {
        struct asked *asked = &command->nodes[i];
        if (brief && is_void(asked)) {
            const struct rpc_status unknown = {
                .text = SLICE_LITERAL("it has not registered since the move")};
            node_answered(asked, &unknown, NULL);
            continue;
        }
        asked->client = rpc_client_new(command->loop, asked->address);
        rpc_node_status_ask(asked->client, brief, timeout_us, node_answered, asked);
    }
    /* The calls' deadlines end the wait. */
    (void)rpc_loop_run_until(command->loop, &command->all_answered, 2 * timeout_us + 1000000);
    for (uint32_t i = 0; i < command->count; i++) {
        struct asked *asked = &command->nodes[i];
        json_add_bool(asked->json, "answers", asked->ok);
        json_add_escaped_or_null(asked->json, "problem", slice_from_buf(&asked->problem));
        if (!asked->node) continue;
        asked->node->probe.answers = asked->ok;
        asked->node->probe.has_problem = asked->problem.len > 0;
    }
}

/* ---- with placement ---- */

static void status_came(void *ctx, enum status status, struct slice text, struct slice json) {
    struct status_command *command = ctx;
    command->answered = true;
    if (status == STATUS_OK) {
        buf_append(&command->text, text);
        command->json = cJSON_ParseWithLength((const char *)json.data, json.len);
        placement_report_decode_status(&command->report, command->json);
        if (command->json) return;
        text = SLICE_LITERAL("its JSON cannot be read; is it from another version?");
    }
    if (status == STATUS_MISMATCH)
        common_complain_text(status_table.command, "placement at %s refuses: %.*s",
                             command->options.placement, (int)text.len, (const char *)text.data);
    else
        common_complain_text(status_table.command,
                             "%.*s (check --placement; --node HOST:PORT asks a single node)",
                             (int)text.len, (const char *)text.data);
    command->exit_code = CMD_FAILED;
}

static void add_range(cJSON *ranges, const struct router_range *range) {
    const struct range_descriptor *descriptor = &range->descriptor;
    cJSON *object = json_add_object(ranges, NULL);
    json_add_u64(object, "id", descriptor->range_id);
    json_add_escaped(object, "start", slice_from_buf(&descriptor->start));
    json_add_escaped(object, "end", slice_from_buf(&descriptor->end));
    json_add_u64(object, "leader_node", range->leader_node);
    json_add_u64(object, "leader_term", range->leader_term);
    json_add_u64(object, "conf_version", descriptor->epoch.conf_version);
    json_add_u64(object, "span_version", descriptor->epoch.span_version);
    json_add_bool(object, "joint", descriptor->joint);
    cJSON *nodes = json_add_array(object, "nodes"), *roles = json_add_array(object, "roles");
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        json_add_u64(nodes, NULL, descriptor->replicas[i].node_id);
        json_add_text(roles, NULL, range_replica_role_name(descriptor->replicas[i].role));
    }
}

static void members_came(void *ctx, enum status status, struct slice text,
                         const struct placement_member_list *list) {
    struct status_command *command = ctx;
    command->answered = true;
    placement_report_count_members(&command->report, list, command->json);
    for (uint32_t i = 0; list && i < list->count; i++) {
        const struct placement_member_status *member = &list->members[i];
        if (member->alive || member->member_id == list->self)
            admin_security_add(command->json, member->address);
    }
}

/* A member that does not lead tells what it knows, and has no map. */
static void ranges_came(void *ctx, enum status status, struct slice text,
                        const struct placement_client_map *map) {
    struct status_command *command = ctx;
    command->answered = true;
    cJSON *ranges = json_add_array(command->json, "ranges");
    for (size_t i = 0; status == STATUS_OK && i < map->range_count; i++)
        add_range(ranges, &map->ranges[i]);
}

/* Placement's answer. False: there is none, and that was said. */
static bool ask_placement(struct status_command *command) {
    struct placement_client *placement;
    struct buf error = {0};
    struct placement_client_config config = {.loop = command->loop,
                                             .addresses = command->options.placement,
                                             .timeout_ms = (uint32_t)command->options.timeout_ms};
    if (placement_client_new(&config, &error, &placement) != STATUS_OK) {
        common_complain(status_table.command, &error);
        command->exit_code = CMD_USAGE;
    } else {
        placement_client_status(placement, status_came, command);
        /* The client's own attempts end within its time-out at each member. */
        (void)rpc_loop_run_until(command->loop, &command->answered, UINT64_C(600) * 1000000);
        if (command->json) {
            command->answered = false;
            placement_client_members(placement, members_came, command);
            (void)rpc_loop_run_until(command->loop, &command->answered, UINT64_C(600) * 1000000);
        }
        if (command->json && command->options.json) {
            command->answered = false;
            placement_client_all_ranges(placement, ranges_came, command);
            (void)rpc_loop_run_until(command->loop, &command->answered, UINT64_C(600) * 1000000);
        }
        placement_client_free(placement);
    }
    buf_done(&error);
    return command->json != NULL;
}

static void print_with_answers(struct status_command *command) {
    struct buf out = {0};
    buf_append(&out, slice_from_buf(&command->text));
    buf_append_byte(&out, '\n');
    uint32_t answering = 0;
    for (uint32_t i = 0; i < command->count; i++) {
        const struct asked *asked = &command->nodes[i];
        if (asked->ok && asked->problem.len == 0)
            answering++;
        else
            buf_printf(&out, "node %s at %s DOES NOT SERVE: %.*s\n",
                       placement_report_word(&command->report, asked->node->id).text,
                       is_void(asked) ? "an unknown address" : asked->address,
                       (int)asked->problem.len, (const char *)asked->problem.data);
    }
    buf_printf(&out, "%u of %u nodes are serving\n", answering, command->count);
    for (uint32_t i = 0; i < command->count; i++)
        buf_append(&out, slice_from_buf(&command->nodes[i].text));
    admin_print_wrapped(&out);
    buf_done(&out);
}

static void print_json(struct status_command *command) {
    common_print_json_take(command->json);
    command->json = NULL;
}

/* A lock at one node fills the queues of all, so limits are put into words only now. */
static void name_blockers(struct status_command *command) {
    rpc_blockers_find(&command->blockers);
    bool is_behind_lock = false;
    for (size_t i = 0; i < command->blockers.count; i++) {
        const struct rpc_blocker *blocker = &command->blockers.items[i];
        is_behind_lock |= blocker->for_update && blocker->held_us >= LASTING_LOCK_US;
    }
    for (uint32_t i = 0; i < command->count; i++) {
        struct asked *asked = &command->nodes[i];
        asked->node->probe.blocker = rpc_blockers_advise(&command->blockers, asked->node->id);
        if (is_behind_lock) admin_blame_lock_for_limits(asked->json);
        admin_print_limits(asked->json,
                           placement_report_word(&command->report, asked->node->id).text,
                           LIMITS_RECENT_MS, &asked->text);
    }
}

static void ask_cluster(struct status_command *command) {
    if (!ask_placement(command)) return;
    cJSON *object = admin_first(command->json, "nodes"); /* they are in the report's order */
    for (size_t i = 0; i < command->report.node_count; i++) {
        struct placement_report_node *node = &command->report.nodes[i];
        if (cJSON_IsObject(object))
            add_asked(command, slice_from_text(node->address), object, node);
        object = object->next;
    }
    ask_nodes(command);
    name_blockers(command);
}

static void time_came(void *ctx, const struct control_reply *reply) {
    struct status_command *command = ctx;
    command->answered = true;
    if (reply->status == STATUS_OK && !reply->facts.restoring)
        command->now_ts = reply->facts.now_ts;
}

/* The markers at a standby are its primary's, and as old as it lags. */
static uint64_t ask_time(void *ctx) {
    struct status_command *command = ctx;
    const struct placement_client_config config = {.loop = command->loop,
                                                   .addresses = command->options.placement,
                                                   .timeout_ms =
                                                       (uint32_t)command->options.timeout_ms};
    struct placement_client *placement;
    struct buf error = {0};
    if (!command->report.standby.known &&
        placement_client_new(&config, &error, &placement) == STATUS_OK) {
        command->answered = false;
        /* Of the requests that tell the time, this one needs only the permission monitor. */
        placement_client_control(placement, &(struct control_request){.op = CONTROL_LIST},
                                 time_came, command);
        rpc_loop_wait(command->loop, &command->answered);
        placement_client_free(placement);
    }
    buf_done(&error);
    return command->now_ts;
}

static void add_abandoned_ledger(void *ctx, const char *what, const char *advice) {
    struct placement_report *report = &((struct status_command *)ctx)->report;
    placement_report_add_trouble(report, slice_from_text(what),
                                 arena_copy_text(&report->arena, slice_from_text(advice)));
}

static void name_paused_ledgers(struct status_command *command, struct buf *lines) {
    struct rpc_client **nodes =
        (struct rpc_client **)memory_alloc((command->count + 1) * sizeof(*nodes));
    for (uint32_t i = 0; i < command->count; i++)
        nodes[i] = command->nodes[i].ok ? command->nodes[i].client : NULL;
    const struct ledger_question question = {
        command->loop, nodes,    command->count,      command->options.timeout_ms * 1000,
        command,       ask_time, add_abandoned_ledger};
    ledger_report_paused(&question, command->json, lines);
    memory_free((void *)nodes);
}

static void run_cluster(struct status_command *command, struct placement_health *health) {
    ask_cluster(command);
    if (placement_is_any_node_unconfirmed(&command->report)) {
        forget_answers(command);
        rpc_loop_pause(command->loop, SECOND_LOOK_US);
        ask_cluster(command);
    }
    if (!command->json) {
        if (command->exit_code == CMD_OK) command->exit_code = CMD_FAILED;
        placement_health_done(health);
        return;
    }
    for (uint32_t i = 0; i < command->count; i++) {
        const struct asked *asked = &command->nodes[i];
        json_add_text(asked->json, "wanted_state", asked->node->state);
        cJSON_DeleteItemFromObjectCaseSensitive(asked->json, "state");
        json_add_text(asked->json, "state", asked->state);
        json_add_bool(asked->json, "healthy", placement_node_is_healthy(asked->node));
    }
    struct buf verdict = {0};
    name_paused_ledgers(command, &verdict);
    admin_sum_clients(command->json, &verdict);
    admin_security_add_routers(command->loop, command->options.placement, ASK_TIMEOUT_US_MAX,
                               command->json, &verdict);
    admin_security_report(command->loop, ASK_TIMEOUT_US_MAX, command->json, &verdict);
    placement_health_judge(health, &command->report, rpc_loop_now_us(command->loop) / 1000);
    placement_health_add_json(health, command->json);
    placement_health_print(health, &verdict);
    if (command->options.check && !health->healthy) command->exit_code = CMD_FAILED;
    if (command->options.json) {
        print_json(command);
    } else {
        print_with_answers(command);
        admin_print_wrapped(&verdict);
    }
    buf_done(&verdict);
}

/* ---- without ---- */

static void run_nodes(struct status_command *command) {
    command->json = json_object();
    cJSON *list = json_add_array(command->json, "nodes");
    for (struct slice rest = slice_from_text(command->options.node); rest.len;) {
        struct slice address = slice_next_item(&rest);
        cJSON *object = json_add_object(list, NULL);
        json_add_escaped(object, "address", address);
        add_asked(command, address, object, NULL);
    }
    ask_nodes(command);
    for (uint32_t i = 0; i < command->count; i++) {
        const struct asked *asked = &command->nodes[i];
        if (!asked->ok || (command->options.check && asked->problem.len > 0))
            command->exit_code = CMD_FAILED;
        if (command->options.json) continue;
        if (asked->ok)
            buf_append(&command->text, slice_from_buf(&asked->text));
        else
            buf_printf(&command->text, "node at %s does NOT ANSWER: %.*s\n", asked->address,
                       (int)asked->problem.len, (const char *)asked->problem.data);
    }
    admin_security_report(command->loop, ASK_TIMEOUT_US_MAX, command->json, &command->text);
    if (command->options.json)
        print_json(command);
    else
        admin_print_wrapped(&command->text);
}

/* ---- the command ---- */

static int run_status(const struct command_args *args) {
    struct admin_node_names names = {0};
    struct status_command command = {.names = &names};
    struct placement_health health = {0};
    int loaded = common_load(&status_table, args, &command.options, &command.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    if (command.options.check && command.options.watch) {
        common_complain_text(status_table.command, "give --check or --watch, not both");
        config_free_values(&status_table, &command.options);
        return CMD_USAGE;
    }
    if (command.options.node[0] &&
        !admin_resolve_servers_at(status_table.command, command.options.placement,
                                  command.options.timeout_ms, &command.options.node, &names)) {
        config_free_values(&status_table, &command.options);
        return CMD_USAGE;
    }
    command.loop = dial_loop_new();
    int exit_code;
    do {
        if (command.options.node[0])
            run_nodes(&command);
        else
            run_cluster(&command, &health);
        exit_code = command.exit_code;
        forget_answers(&command);
    } while (admin_watch_again(command.loop, command.options.watch, command.options.json));
    placement_health_done(&health);
    admin_node_names_done(&names);
    rpc_loop_free(command.loop);
    config_free_values(&status_table, &command.options);
    return exit_code;
}

const struct command command_admin_status = {
    .name = "status",
    .help = "show the cluster's health, nodes and ranges",
    .run = run_status,
    .table = &status_table,
};
