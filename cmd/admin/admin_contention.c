/* `flotilla admin contention`: who waits for whose lock, on all nodes, and which keys have
 * conflicts.
 *
 * JSON: waits: [{node, range, key, kind (read, write, transaction), waiter (null: no transaction),
 *                holder, anchor, in_interval, waited_ms, waiter_client, holder_client}],
 *       blockers (rpc/node/blockers.h), conflicts (admin_hot.h; absent if placement does not
 * answer) */
#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/admin_hot.h"
#include "cmd/admin/node_names.h"
#include "cmd/commands.h"
#include "program/common.h"
#include "rpc/node/blockers.h"
#include "rpc/node/lock_wait_print.h"
#include "rpc/placement/placement_client.h"

struct contention_options {
    struct common_options common;
    char *placement;
    uint64_t timeout_ms;
    bool json;
};

#define OPTION(...) OPTION_OF(struct contention_options, __VA_ARGS__)

static const struct config_option option_list[] = {
    ADMIN_JSON(struct contention_options),
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000,
           "give up after this long"),
    ADMIN_PLACEMENT(struct contention_options),
    COMMON_OPTIONS(struct contention_options),
};

static const struct config_table contention_table = {
    .command = "admin contention",
    .synopsis = "Shows the blocking transaction at the head of each chain of lock waits, its "
                "client, and the command that ends it. Then lists the requests that are waiting, "
                "and the keys with the most conflicts of transactions in the last 30 seconds. "
                "Keys that you may not read are redacted or left out. Exits with 0 only if every "
                "node answers.",
    .examples = "  flotilla admin contention\n"
                "  flotilla admin contention --json\n",
    TABLE_OPTIONS(option_list),
};

struct asked {
    struct contention *command;
    uint64_t node_id;
    struct rpc_client *client;
};

struct contention {
    struct contention_options options;
    struct admin_asker asker;
    struct admin_node_names names;
    struct asked *nodes;
    size_t count, answered;
    bool over, is_denied;
    int exit_code;
    struct buf text, conflicts;
    cJSON *json, *waits;
    struct rpc_blockers blockers;
};

/* A denial is said once, since every node would say the same. */
static void note_failure(struct contention *command, uint64_t node_id,
                         const struct rpc_status *status) {
    const int len = (int)status->text.len;
    const char *text = (const char *)status->text.data;
    command->exit_code = CMD_FAILED;
    if (status->code != RPC_PERMISSION_DENIED && status->code != RPC_UNAUTHENTICATED) {
        common_complain_text(contention_table.command,
                             "node %s did not answer (see `flotilla admin status`): %.*s",
                             admin_node_word(&command->names, node_id).text, len, text);
    } else if (!command->is_denied) {
        common_complain_text(contention_table.command, "%.*s", len, text);
        command->is_denied = true;
    }
}

static void node_answered(void *ctx, const struct rpc_status *status,
                          const struct rpc_node_status *node) {
    struct asked *asked = ctx;
    struct contention *command = asked->command;
    command->over = ++command->answered == command->count;
    if (!node) {
        note_failure(command, asked->node_id, status);
        return;
    }
    for (uint32_t i = 0; i < node->lock_wait_count; i++) {
        rpc_lock_wait_print(admin_node_word(&command->names, asked->node_id).text,
                            &node->lock_waits[i], &command->text);
        rpc_lock_wait_add_json(asked->node_id, &node->lock_waits[i], command->waits);
        rpc_blockers_add(&command->blockers, asked->node_id, &node->lock_waits[i]);
    }
}

static void map_came(void *ctx, enum status status, struct slice text,
                     const struct placement_client_map *map) {
    struct contention *command = ctx;
    if (status != STATUS_OK) {
        common_complain_text(contention_table.command, "%.*s", (int)text.len,
                             (const char *)text.data);
        command->exit_code = CMD_FAILED;
    }
    command->over = status != STATUS_OK || map->node_count == 0;
    if (command->over) return;
    command->count = map->node_count;
    command->nodes = memory_alloc(command->count * sizeof(*command->nodes));
    for (size_t i = 0; i < command->count; i++) {
        struct asked *asked = &command->nodes[i];
        struct buf address = buf_from_slice(map->nodes[i].address);
        *asked = (struct asked){.command = command,
                                .node_id = map->nodes[i].node_id,
                                .client = rpc_client_new(command->asker.loop, buf_text(&address))};
        rpc_node_status_ask(asked->client, false, command->options.timeout_ms * 1000, node_answered,
                            asked);
        buf_done(&address);
    }
}

static void ask_conflicts(struct contention *command) {
    struct top_asker console;
    top_asker_init(&console, command->asker.loop, command->options.placement,
                   command->options.timeout_ms);
    admin_hot_report_conflicts(&console, &command->conflicts, command->json);
    top_asker_done(&console);
}

static void ask_all(struct contention *command) {
    const struct contention_options *options = &command->options;
    struct admin_asker *asker = &command->asker;
    if (admin_asker_init(asker, contention_table.command, options->placement,
                         options->timeout_ms)) {
        admin_node_names_load(&command->names, asker);
        placement_client_all_ranges(asker->client, map_came, command);
        rpc_loop_wait(asker->loop, &command->over);
        if (command->count > 0 && !command->is_denied) ask_conflicts(command);
    } else {
        command->exit_code = CMD_USAGE;
    }
    for (size_t i = 0; i < command->count; i++)
        rpc_client_free(command->nodes[i].client);
    memory_free(command->nodes);
    admin_node_names_done(&command->names);
    admin_asker_done(asker);
}

static void print(const struct contention *command) {
    struct buf heads = {0};
    rpc_blockers_print(&command->blockers, &heads);
    if (heads.len > 0) buf_append_byte(&heads, '\n');
    printf("%s%.*s", buf_text(&heads), (int)command->text.len, (const char *)command->text.data);
    buf_done(&heads);
}

static int run_contention(const struct command_args *args) {
    struct contention command = {0};
    int loaded = common_load(&contention_table, args, &command.options, &command.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    cJSON *json = command.json = json_object();
    command.waits = json_add_array(json, "waits");
    ask_all(&command);
    rpc_blockers_find(&command.blockers);
    if (command.options.json) {
        rpc_blockers_add_json(&command.blockers, SIZE_MAX, json);
        common_print_json_take(json);
    } else {
        cJSON_Delete(json);
        if (command.text.len > 0)
            print(&command);
        else if (command.exit_code == CMD_OK)
            printf("no request is waiting for a lock\n");
        printf("%s", buf_text(&command.conflicts));
    }
    rpc_blockers_done(&command.blockers);
    buf_done(&command.text);
    buf_done(&command.conflicts);
    config_free_values(&contention_table, &command.options);
    return command.exit_code;
}

const struct command command_admin_contention = {
    .name = "contention",
    .help = "show lock waits, who causes them, and keys with conflicts",
    .run = run_contention,
    .table = &contention_table,
};
