/* `flotilla admin activity [end]`: what clients have open at all nodes and routers.
 *
 * Ending lists first, and then tells the ids that it has chosen to every server.
 *
 * JSON: activities: [see activity_print.h], the oldest first; after `end`, each has `outcome`
 *       (ended, committing, gone, unknown). unanswered: [{server, address, problem}] */
#include <stdio.h>
#include <stdlib.h>

#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/admin/activity_print.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/node_names.h"
#include "cmd/commands.h"
#include "rpc/activity/names.h"

#define COMMAND "admin activity"
#define IDS_MAX 1000U

struct activity_options {
    struct common_options common;
    struct config_list operands;
    char *placement, *server, *user, *name, *kind;
    uint64_t min_age_ms, min_idle_ms, timeout_ms;
    bool json, yes;
};

#define OPTION(...) OPTION_OF(struct activity_options, __VA_ARGS__)

static const struct config_option option_list[] = {
    OPTION("of-user", CONFIG_TEXT, user, "", "", 0, 0, "only those of this user"),
    OPTION("of-client", CONFIG_TEXT, name, "", "", 0, 0,
           "only those of programs that give themselves this name"),
    OPTION("kind", CONFIG_TEXT, kind, "", "", 0, 0,
           "only those of this kind: transaction, lock, held-lock, watch, scan or snapshot"),
    OPTION("min-age-ms", CONFIG_U64, min_age_ms, "0", "ms", 0, UINT32_MAX,
           "only those that have been open for this long"),
    OPTION("min-idle-ms", CONFIG_U64, min_idle_ms, "0", "ms", 0, UINT32_MAX,
           "only those that have been idle for this long"),
    OPTION("server", CONFIG_WORDS, server, "", "", 0, 0,
           "ask only these nodes and routers, by address or a node's name; addresses work while "
           "placement is down"),
    CONFIRM_OPTION(struct activity_options),
    ADMIN_JSON(struct activity_options),
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000,
           "how long to wait for each answer of a server"),
    ADMIN_PLACEMENT(struct activity_options),
    COMMON_OPTIONS(struct activity_options),
};

static const struct config_table activity_options_table = {
    .command = COMMAND,
    .synopsis =
        "Lists the transactions, locks, watches, long scans and snapshots that are open at all "
        "nodes and routers. With `end`, it ends those with the given ids, or all of --of-user or "
        "--of-client; that needs the permission admin. A commit that is under way is left alone. "
        "Keys that you may not read are redacted. Exits with 0 only if every server answers, and "
        "every given id is ended.",
    .examples = "  flotilla admin activity\n"
                "  flotilla admin activity --kind transaction --min-idle-ms 10000 --json\n"
                "  flotilla admin activity end 5f0c2a9be1d47733\n"
                "  flotilla admin activity end --of-user nightly --yes\n",
    TABLE_OPTIONS(option_list),
    .operands = "[end [ID...]]",
    .operands_offset = offsetof(struct activity_options, operands),
    .operands_max = 1 + IDS_MAX,
};

/* Of what several servers say, the last here holds. */
enum outcome { OUTCOME_NONE, OUTCOME_ENDED, OUTCOME_COMMITTING };

struct row {
    struct idmap_node by_id;
    const struct activity_server *server;
    struct rpc_activity_listed activity;
    enum outcome outcome;
};

struct activity_command {
    struct activity_options options;
    bool ends;
    struct caller of; /* has --of-client, as a server would list it */
    uint64_t ids[IDS_MAX];
    size_t id_count;
    struct activity_servers servers;
    struct arena arena; /* of the rows and their keys */
    struct idmap by_id;
    struct row **rows;
    size_t count, cap;
    cJSON *json;
};

/* ---- what is asked for ---- */

static bool is_kind(const char *name) {
    for (enum rpc_activity_kind kind = RPC_ACTIVITY_TRANSACTION; kind <= RPC_ACTIVITY_SNAPSHOT;
         kind++)
        if (strcmp(name, activity_kind_name(kind)) == 0) return true;
    return false;
}

/* NULL, or what is wrong. */
static const char *read_operands(struct activity_command *command) {
    const struct activity_options *options = &command->options;
    const struct config_list *operands = &options->operands;
    if (options->kind[0] && !is_kind(options->kind))
        return "--kind must be transaction, lock, held-lock, watch, scan or snapshot";
    command->of = caller_make(SLICE_EMPTY, SLICE_EMPTY, slice_from_text(options->name));
    if (operands->count == 0) return NULL;
    if (strcmp(operands->items[0].text, "end") != 0)
        return "give no operand to list, or `end` and ids to end them";
    command->ends = true;
    for (size_t i = 1; i < operands->count; i++)
        if (!rpc_activity_id_parse(operands->items[i].text, &command->ids[command->id_count++]))
            return "an id has 16 hexadecimal digits, as `flotilla admin activity` shows it";
    if (command->id_count == 0 && !options->user[0] && !options->name[0])
        return "say what to end: ids, --of-user or --of-client";
    return NULL;
}

static bool is_chosen(const struct activity_command *command,
                      const struct rpc_activity_listed *activity) {
    const struct activity_options *options = &command->options;
    bool has_id = command->id_count == 0;
    for (size_t i = 0; i < command->id_count; i++)
        has_id |= command->ids[i] == activity->id;
    return has_id && (!options->user[0] || strcmp(options->user, activity->client.user) == 0) &&
           (!options->name[0] || strcmp(command->of.name, activity->client.name) == 0) &&
           (!options->kind[0] || strcmp(options->kind, activity_kind_name(activity->kind)) == 0) &&
           activity->age_us >= options->min_age_ms * 1000 &&
           activity->idle_us >= options->min_idle_ms * 1000;
}

/* ---- listing ---- */

static struct row *find_row(const struct activity_command *command, uint64_t id) {
    struct idmap_node *node = idmap_get(&command->by_id, id);
    return node ? CONTAINER_OF(node, struct row, by_id) : NULL;
}

/* The calls of one that roams may have gone to several servers. */
static void merge(struct rpc_activity_listed *known, const struct rpc_activity_listed *other) {
    known->age_us = max_u64(known->age_us, other->age_us);
    known->idle_us = min_u64(known->idle_us, other->idle_us);
    if (other->state > known->state) known->state = other->state;
}

static void listed(void *ctx, const struct activity_server *server,
                   const struct rpc_activity_listed *activity) {
    struct activity_command *command = ctx;
    struct row *row = find_row(command, activity->id);
    if (row) {
        merge(&row->activity, activity);
        return;
    }
    row = arena_alloc(&command->arena, sizeof(*row));
    *row = (struct row){.server = server, .activity = *activity};
    for (uint32_t i = 0; i < activity->shown_count; i++) {
        row->activity.keys[i].start = arena_copy(&command->arena, activity->keys[i].start);
        row->activity.keys[i].end = arena_copy(&command->arena, activity->keys[i].end);
    }
    idmap_put(&command->by_id, &row->by_id, activity->id);
    MEMORY_RESERVE(command->rows, command->cap, command->count + 1);
    command->rows[command->count++] = row;
}

static int oldest_first(const void *left, const void *right) {
    const uint64_t a = (*(struct row *const *)left)->activity.age_us;
    const uint64_t b = (*(struct row *const *)right)->activity.age_us;
    return (a < b) - (a > b);
}

/* Before the rows are filtered. */
static void warn_of_unseen_names(const struct activity_command *command) {
    const char *user = command->options.user, *name = command->of.name;
    bool has_user = !user[0], has_name = !name[0];
    for (size_t i = 0; i < command->count; i++) {
        has_user |= strcmp(user, command->rows[i]->activity.client.user) == 0;
        has_name |= strcmp(name, command->rows[i]->activity.client.name) == 0;
    }
    if (!has_user)
        common_complain_text(
            COMMAND,
            "nothing is listed for a user %s; check the name with `flotilla admin user list`",
            user);
    if (!has_name)
        common_complain_text(
            COMMAND, "nothing is listed for a client %s; `flotilla admin activity` shows the names",
            name);
}

static void list(struct activity_command *command) {
    if (command->options.server[0])
        activity_servers_give(&command->servers, command->options.server);
    else
        activity_servers_find(&command->servers, command->options.placement,
                              !command->options.json);
    activity_servers_list(&command->servers);
    if (!command->servers.is_denied) warn_of_unseen_names(command);
    size_t kept = 0;
    for (size_t i = 0; i < command->count; i++)
        if (is_chosen(command, &command->rows[i]->activity))
            command->rows[kept++] = command->rows[i];
    command->count = kept;
    if (kept > 1) qsort((void *)command->rows, kept, sizeof(struct row *), oldest_first);
}

static bool have_all_answered(const struct activity_command *command) {
    return command->servers.unanswered->child == NULL;
}

static void print_none(const struct activity_command *command) {
    printf("nothing was found%s\n",
           have_all_answered(command) ? "" : " at the servers that answered");
}

static void print_list(const struct activity_command *command) {
    struct table table = activity_table();
    struct buf out = {0};
    for (size_t i = 0; i < command->count; i++)
        activity_add_row(&table, &command->rows[i]->activity);
    table_print_take(&table, &out);
    printf("%s", buf_text(&out));
    buf_done(&out);
}

/* ---- ending ---- */

static void ended(void *ctx, uint64_t id, bool commits) {
    struct row *row = find_row(ctx, id);
    const enum outcome outcome = commits ? OUTCOME_COMMITTING : OUTCOME_ENDED;
    if (row && outcome > row->outcome) row->outcome = outcome;
}

/* Of the rows with that outcome. Empty: there is nothing to warn of. */
static const char *lock_warning(const struct activity_command *command, enum outcome outcome) {
    const char *warning = "";
    for (size_t i = 0; i < command->count; i++) {
        const struct row *row = command->rows[i];
        if (row->outcome != outcome) continue;
        if (row->activity.kind == RPC_ACTIVITY_HELD_LOCK)
            return "a program whose held-lock is ended loses the lock";
        if (row->activity.kind == RPC_ACTIVITY_WATCH)
            warning = "a holder with a client or server of 0.5.0 or older is listed as a watch, "
                      "and loses the lock with it";
    }
    return warning;
}

/* A transaction may renew its locks at one server, and commit at another. So all are asked before
 * any is told to refuse its calls. */
static void find_commits(struct activity_command *command) {
    struct rpc_activity_target *targets =
        ARENA_NEW_ARRAY(&command->arena, struct rpc_activity_target, command->count);
    size_t count = 0;
    for (size_t i = 0; i < command->count; i++) {
        const struct rpc_activity_listed *activity = &command->rows[i]->activity;
        if (activity->kind == RPC_ACTIVITY_TRANSACTION && activity->roams)
            targets[count++] = (struct rpc_activity_target){activity->id};
    }
    activity_servers_end(&command->servers, targets, count);
}

static void end_all_but_commits(struct activity_command *command) {
    struct rpc_activity_target *targets =
        ARENA_NEW_ARRAY(&command->arena, struct rpc_activity_target, command->count);
    size_t count = 0;
    for (size_t i = 0; i < command->count; i++) {
        const struct row *row = command->rows[i];
        if (row->outcome != OUTCOME_COMMITTING)
            targets[count++] = (struct rpc_activity_target){row->activity.id, row->activity.roams};
    }
    activity_servers_end(&command->servers, targets, count);
}

/* False: nothing was ended, and the reason was said. */
static bool end(struct activity_command *command) {
    if (command->count == 0) return true;
    const char *warning = lock_warning(command, OUTCOME_NONE);
    if (command->id_count == 0 &&
        !confirm(COMMAND, command->options.yes,
                 "%zu transactions, locks, watches and scans will be ended%s%s", command->count,
                 warning[0] ? "; " : "", warning))
        return false;
    find_commits(command);
    end_all_but_commits(command);
    warning = lock_warning(command, OUTCOME_ENDED);
    if (warning[0]) common_complain_text(COMMAND, "note: %s", warning);
    return true;
}

struct verdict {
    const char *name, *sentence;
    bool is_over; /* it holds nothing any more */
};

static struct verdict verdict_on(const struct row *row) {
    if (row->outcome == OUTCOME_ENDED) return (struct verdict){"ended", "was ended", true};
    if (row->outcome == OUTCOME_COMMITTING)
        return (struct verdict){
            "committing",
            "was not ended: its commit is under way or done, and its client learns the outcome",
            false};
    if (row->server->has_failed)
        return (struct verdict){"unknown", "may still be open: its server has not confirmed an end",
                                false};
    return (struct verdict){"gone", "had ended by itself", true};
}

static void print_verdicts(const struct activity_command *command) {
    for (size_t i = 0; i < command->count; i++) {
        const struct rpc_activity_listed *activity = &command->rows[i]->activity;
        struct buf line = {0};
        buf_printf(&line, "%s " RPC_ACTIVITY_ID_FORMAT, activity_kind_name(activity->kind),
                   activity->id);
        rpc_caller_append_of(&activity->client, &line);
        const bool may_go_on = command->rows[i]->outcome == OUTCOME_ENDED && activity->roams &&
                               !have_all_answered(command);
        printf(
            "%s %s%s\n", buf_text(&line), verdict_on(command->rows[i]).sentence,
            may_go_on
                ? " at the servers that answered; it may go on at another, or have committed there"
                : "");
        buf_done(&line);
    }
}

static bool are_all_over(const struct activity_command *command) {
    bool are_over = true;
    for (size_t i = 0; i < command->count; i++)
        are_over &= verdict_on(command->rows[i]).is_over;
    for (size_t i = 0; i < command->id_count; i++) {
        const struct row *row = find_row(command, command->ids[i]);
        if (row && is_chosen(command, &row->activity)) continue;
        common_complain_text(COMMAND,
                             "no server that answered has " RPC_ACTIVITY_ID_FORMAT
                             "; it may be over, see `flotilla admin activity`",
                             command->ids[i]);
        are_over = false;
    }
    return are_over;
}

/* ---- the command ---- */

static void print_json(struct activity_command *command) {
    cJSON *list = json_add_array(command->json, "activities");
    for (size_t i = 0; i < command->count; i++) {
        const struct row *row = command->rows[i];
        cJSON *object = activity_add_json(list, row->server, &row->activity);
        if (command->ends) json_add_text(object, "outcome", verdict_on(row).name);
    }
    common_print_json_take(command->json);
    command->json = NULL;
}

/* While a change of permissions spreads, some servers may still have obeyed. */
static bool is_wholly_denied(const struct activity_command *command) {
    for (size_t i = 0; i < command->count; i++)
        if (!command->ends || command->rows[i]->outcome != OUTCOME_NONE) return false;
    return command->servers.is_denied;
}

static int list_and_end(struct activity_command *command) {
    list(command);
    if ((command->ends && !end(command)) || is_wholly_denied(command)) return CMD_FAILED;
    const bool is_done = (!command->ends || are_all_over(command)) && have_all_answered(command);
    if (command->options.json)
        print_json(command);
    else if (command->count == 0 && command->id_count == 0)
        print_none(command);
    else if (command->ends)
        print_verdicts(command);
    else
        print_list(command);
    return is_done ? CMD_OK : CMD_FAILED;
}

static int ask(struct activity_command *command) {
    const struct activity_options *options = &command->options;
    struct admin_asker asker;
    int exit_code = CMD_USAGE;
    command->json = json_object();
    command->servers =
        (struct activity_servers){.placement = &asker,
                                  .ctx = command,
                                  .listed = listed,
                                  .ended = ended,
                                  .unanswered = json_add_array(command->json, "unanswered")};
    if (admin_asker_init(&asker, COMMAND, options->placement, options->timeout_ms) &&
        admin_resolve_servers(&asker, "--server", &command->options.server))
        exit_code = list_and_end(command);
    activity_servers_done(&command->servers);
    admin_asker_done(&asker);
    cJSON_Delete(command->json);
    idmap_done(&command->by_id);
    memory_free((void *)command->rows);
    arena_done(&command->arena);
    return exit_code;
}

static int run_activity(const struct command_args *args) {
    struct activity_command command = {0};
    int exit_code =
        common_load(&activity_options_table, args, &command.options, &command.options.common);
    if (exit_code != COMMON_GO_ON) return exit_code;
    const char *wrong = read_operands(&command);
    if (wrong) common_complain_text(COMMAND, "%s", wrong);
    exit_code = wrong ? CMD_USAGE : ask(&command);
    config_free_values(&activity_options_table, &command.options);
    return exit_code;
}

const struct command command_admin_activity = {
    .name = "activity",
    .help = "list or end open transactions, locks, watches and scans",
    .run = run_activity,
    .table = &activity_options_table,
};
