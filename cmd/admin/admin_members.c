/* `flotilla admin members`: who placement's members are, and changing them.
 *
 * As JSON: {cluster, leader (0: none is known), serves (the answer is the leading member's),
 * members: [{id, address, name, role (voter, learner, none), leads, alive, leaving, behind_entries
 * (null: not known)}]} */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/notes.h"
#include "cmd/admin/print.h"
#include "cmd/commands.h"
#include "program/common.h"

#define PAUSE_US 50000u

struct members_options {
    struct common_options common;
    char *placement, *member;
    uint64_t timeout_s;
    bool json, force, watch, yes;
};

#define OPTION(...) OPTION_OF(struct members_options, __VA_ARGS__)
#define MEMBERS_SHARED(timeout)                                                      \
    OPTION("timeout-s", CONFIG_U64, timeout_s, timeout, "s", 1, 86400,               \
           "stop waiting after this long; a change that has begun continues"),       \
        ADMIN_JSON(struct members_options), ADMIN_PLACEMENT(struct members_options), \
        COMMON_OPTIONS(struct members_options)
#define MEMBERS_MEMBER(help) OPTION("member", CONFIG_TEXT, member, NULL, "", 0, 0, help)

static const struct config_option list_options[] = {
    ADMIN_WATCH(struct members_options),
    MEMBERS_SHARED("30"),
};

static const struct config_table list_table = {
    .command = "admin members list",
    .synopsis = "Lists the members of placement: their addresses, which vote and which leads, "
                "whether they are reachable, and how far their logs are behind.",
    .examples = "  flotilla admin members list\n",
    TABLE_OPTIONS(list_options),
};

static const struct config_option add_options[] = {
    OPTION("address", CONFIG_ADDRESS, member, NULL, "", 0, 0, "address of the new member"),
    MEMBERS_SHARED("600"),
};

static const struct config_table add_table = {
    .command = "admin members add",
    .synopsis = "Prints the command that starts a new member, then shows its progress until it has "
                "joined, caught up and become a voter. A member that would make the number of "
                "voters even stays a learner.",
    .examples = "  flotilla admin members add --address db4.example:7001\n",
    TABLE_OPTIONS(add_options),
};

static const struct config_option remove_options[] = {
    MEMBERS_MEMBER("id, name or address of the member to remove"),
    CONFIRM_OPTION(struct members_options),
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,
           "remove it even if fewer than a majority of the others are reachable",
           .flag_only = true),
    MEMBERS_SHARED("30"),
};

static const struct config_table remove_table = {
    .command = "admin members remove",
    .synopsis = "Removes a member of placement and waits until it is gone. A learner takes its "
                "place, and a leader hands over first. The member's process exits, and its data "
                "directory cannot be used again.",
    .examples = "  flotilla admin members remove --member 3\n",
    TABLE_OPTIONS(remove_options),
};

static const struct config_option transfer_options[] = {
    MEMBERS_MEMBER("id, name or address of the new leader"),
    MEMBERS_SHARED("30"),
};

static const struct config_table transfer_table = {
    .command = "admin members transfer-leader",
    .synopsis = "Transfers the leadership of placement to a member, and waits until it leads. It "
                "stays there, wherever the writers are, until `admin settings set keep-lead 0`.",
    .examples = "  flotilla admin members transfer-leader --member 2\n",
    TABLE_OPTIONS(transfer_options),
};

struct members_command {
    const struct config_table *table;
    struct members_options options;
    struct admin_asker asker;
    uint64_t deadline_us;
    uint64_t member; /* the id of the one that is meant; 0: not known yet */
    /* Of the last list: */
    bool caught_up;      /* a member at the address is heard, has the log and its role */
    bool serves, there;  /* the member that is meant is in it */
    bool vote_due;       /* learners are about to be promoted */
    struct buf progress; /* the line of the member that is meant */
    uint64_t leader;
    struct buf lines;
    cJSON *json;
};

static void note_answer(void *ctx, enum status status, struct slice text) {
    struct members_command *command = ctx;
    command->asker.answered = true;
    command->asker.status = status;
    buf_assign(&command->asker.text, text);
    if (status != STATUS_OK && text.len == 0)
        buf_printf(&command->asker.text, "%s", status_text(status));
}

static void wait_answer(struct members_command *command) {
    command->asker.answered = false;
    rpc_loop_wait(command->asker.loop, &command->asker.answered);
}

/* False: the time is over. */
static bool pause_ends_in_time(struct members_command *command) {
    if (rpc_loop_now_us(command->asker.loop) + PAUSE_US >= command->deadline_us) return false;
    rpc_loop_pause(command->asker.loop, PAUSE_US);
    return true;
}

/* ---- the list ---- */

static void print_member(struct buf *out, const struct placement_member_status *member,
                         bool serves) {
    buf_printf(out, "member %" PRIu64 "%s%.*s: %s", member->member_id,
               member->address.len > 0 ? " at " : "", (int)member->address.len,
               (const char *)member->address.data,
               member->voter     ? "voter"
               : member->learner ? "learner"
                                 : "not participating");
    if (member->leads) buf_printf(out, ", leads");
    if (member->fate != PLACEMENT_MEMBER_STAYS) buf_printf(out, ", leaving");
    if (serves && !member->alive) buf_printf(out, ", SILENT");
    if (serves && member->behind_entries != UINT64_MAX)
        buf_printf(out, ", %" PRIu64 " entries behind", member->behind_entries);
    buf_append_byte(out, '\n');
}

static void add_member(cJSON *list, const struct placement_member_status *member) {
    cJSON *object = json_add_object(list, NULL);
    json_add_u64(object, "id", member->member_id);
    json_add_escaped(object, "address", member->address);
    json_add_escaped(object, "name", member->name);
    json_add_text(object, "role", member->voter ? "voter" : member->learner ? "learner" : "none");
    json_add_bool(object, "leads", member->leads);
    json_add_bool(object, "alive", member->alive);
    json_add_bool(object, "leaving", member->fate != PLACEMENT_MEMBER_STAYS);
    json_add_known(object, "behind_entries", member->behind_entries);
}

static void match_name(struct members_command *command,
                       const struct placement_member_status *member) {
    struct slice name = slice_from_text(command->options.member);
    if (!name.len || !(slice_equal(name, member->address) || slice_equal(name, member->name)))
        return;
    if (!command->member) command->member = member->member_id;
    print_member(&command->progress, member, command->serves);
    if (command->serves && member->alive && member->behind_entries == 0 && !command->vote_due &&
        member->fate == PLACEMENT_MEMBER_STAYS)
        command->caught_up = true;
}

/* While one is silent the others may have to wait for it, for any length of time. */
static bool is_vote_due(const struct placement_member_list *list) {
    uint32_t voters = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (!list->members[i].alive) return false;
        voters += list->members[i].voter;
    }
    return voters % 2 == 0 || (voters < PLACEMENT_MEMBERS_MAX && voters + 2 <= list->count);
}

static void listed(void *ctx, enum status status, struct slice text,
                   const struct placement_member_list *list) {
    struct members_command *command = ctx;
    note_answer(command, status, text);
    if (!list) return;
    char cluster[17];
    snprintf(cluster, sizeof(cluster), "%016" PRIx64, list->cluster_id);
    command->serves = list->serves;
    command->leader = list->leader;
    command->there = command->caught_up = false;
    command->vote_due = is_vote_due(list);
    buf_clear(&command->progress);
    buf_clear(&command->lines);
    if (!list->serves)
        buf_printf(&command->lines, "no member leads: this is what member %" PRIu64 " knows\n",
                   list->self);
    cJSON_Delete(command->json);
    command->json = json_object();
    json_add_text(command->json, "cluster", cluster);
    json_add_u64(command->json, "leader", list->leader);
    json_add_bool(command->json, "serves", list->serves);
    cJSON *members = json_add_array(command->json, "members");
    for (uint32_t i = 0; i < list->count; i++) {
        if (command->options.member) match_name(command, &list->members[i]);
        if (list->members[i].member_id == command->member) command->there = true;
        print_member(&command->lines, &list->members[i], list->serves);
        add_member(members, &list->members[i]);
    }
}

static enum status read_list(struct members_command *command) {
    placement_client_members(command->asker.client, listed, command);
    wait_answer(command);
    return command->asker.status;
}

static int complain(const struct members_command *command) {
    common_complain(command->table->command, &command->asker.text);
    return CMD_FAILED;
}

static int print_list(struct members_command *command) {
    if (command->options.json) {
        common_print_json_take(command->json);
        command->json = NULL;
    } else {
        admin_write(stdout, slice_from_buf(&command->lines));
    }
    return CMD_OK;
}

static int run_list(struct members_command *command) {
    int exit_code;
    do {
        exit_code = read_list(command) == STATUS_OK ? print_list(command) : complain(command);
    } while (admin_watch_again(command->asker.loop, command->options.watch, command->options.json));
    return exit_code;
}

/* ---- changes ---- */

static int run_add(struct members_command *command) {
    const struct members_options *options = &command->options;
    if (read_list(command) != STATUS_OK) return complain(command);
    struct buf told = {0};
    if (!command->caught_up)
        admin_printf(
            stderr,
            "waiting for the new member; start it on its machine, with an empty directory:\n"
            "  flotilla placement --data-dir DIR --listen %s --join %s %s\n",
            options->member, options->placement,
            options->common.security.certs_dir[0] ? "--certs-dir CERTS_DIR" : "--insecure");
    while (!command->caught_up && pause_ends_in_time(command)) {
        if (read_list(command) != STATUS_OK) continue; /* the next may be answered */
        struct slice line = slice_from_buf(&command->progress);
        if (line.len == 0 || slice_equal(line, slice_from_buf(&told))) continue;
        admin_write(stderr, line);
        buf_assign(&told, line);
    }
    buf_done(&told);
    if (command->caught_up) return print_list(command);
    common_complain_text(add_table.command,
                         "no member at %s has caught up within %" PRIu64
                         " s: start it, or read its log",
                         options->member, options->timeout_s);
    return CMD_FAILED;
}

/* False: `text` says why not. */
static bool find_member(struct members_command *command) {
    const char *name = command->options.member;
    if (!name[strspn(name, "0123456789")]) command->member = strtoull(name, NULL, 10);
    if (command->member) return true;
    if (read_list(command) == STATUS_OK && !command->member)
        buf_printf(&command->asker.text,
                   "there is no placement member %s: `flotilla admin members list`", name);
    return command->member != 0;
}

static void ask_to_remove(struct members_command *command) {
    placement_client_remove_member(command->asker.client, command->member, command->options.force,
                                   note_answer, command);
}

static void ask_to_transfer(struct members_command *command) {
    placement_client_transfer_lead(command->asker.client, command->member, note_answer, command);
}

static bool is_removed(const struct members_command *command) {
    return !command->there;
}

static bool is_led(const struct members_command *command) {
    return command->leader == command->member;
}

static void say_wait(const struct members_command *command, struct buf *text) {
    const cJSON *member;
    buf_printf(text, "the change has begun but is not finished yet");
    if (!command->serves) {
        buf_printf(text, "; no member leads");
        return;
    }
    cJSON_ArrayForEach(member, admin_item(command->json, "members")) {
        const uint64_t id = admin_number(member, "id");
        if (!cJSON_IsTrue(admin_item(member, "alive")))
            buf_printf(text, "; member %" PRIu64 " is silent", id);
        else if (!admin_item(member, "behind_entries") ||
                 admin_number(member, "behind_entries") > PLACEMENT_MEMBER_LAG_MAX)
            buf_printf(text, "; member %" PRIu64 " is catching up", id);
    }
}

/* Asks again until the leading member's list shows it: a new leader may not have heard of it. It
 * ends only after a final answer, since an attempt without one could still take effect. */
static int change(struct members_command *command, void (*ask)(struct members_command *command),
                  bool (*done)(const struct members_command *command)) {
    bool is_settled = false;
    struct admin_wait wait = {.command = command->table->command, .loop = command->asker.loop};
    for (bool asked = false;; asked = true) {
        if (read_list(command) == STATUS_OK && command->serves && done(command) && is_settled)
            return print_list(command);
        ask(command);
        wait_answer(command);
        enum status status = command->asker.status;
        is_settled = !control_may_pass(status);
        bool passes = status == STATUS_OK || status == STATUS_UNKNOWN_OUTCOME ||
                      status == STATUS_NOT_LEADER || status == STATUS_UNAVAILABLE ||
                      status == STATUS_BUSY || status == STATUS_TIMEOUT;
        if (!passes && !(asked && status == STATUS_NOT_FOUND)) return complain(command);
        if (status == STATUS_OK) say_wait(command, &command->asker.text);
        if (!pause_ends_in_time(command)) return complain(command);
        admin_note_wait(&wait, "%s", buf_text(&command->asker.text));
    }
}

static int run_remove(struct members_command *command) {
    if (!find_member(command)) return complain(command);
    if (!confirm(remove_table.command, command->options.yes,
                 "member %" PRIu64 " and its data directory can never rejoin the cluster",
                 command->member))
        return CMD_FAILED;
    return change(command, ask_to_remove, is_removed);
}

static int run_transfer(struct members_command *command) {
    if (!find_member(command)) return complain(command);
    return change(command, ask_to_transfer, is_led);
}

/* ---- the commands ---- */

static int run_part(struct members_command *command) {
    command->deadline_us =
        rpc_loop_now_us(command->asker.loop) + command->options.timeout_s * 1000000;
    if (command->table == &list_table) return run_list(command);
    if (command->table == &add_table) return run_add(command);
    return command->table == &remove_table ? run_remove(command) : run_transfer(command);
}

static int run(const struct command_args *args) {
    const struct config_table *table = args->table;
    struct members_command command = {.table = table};
    int exit_code = CMD_USAGE;
    int loaded = common_load(table, args, &command.options, &command.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    if (admin_asker_init(&command.asker, table->command, command.options.placement, 0))
        exit_code = run_part(&command);
    admin_asker_done(&command.asker);
    buf_done(&command.lines);
    buf_done(&command.progress);
    cJSON_Delete(command.json);
    config_free_values(table, &command.options);
    return exit_code;
}

static const struct command command_add = {
    .name = "add",
    .help = "print how to start a new member, and wait until it joins",
    .run = run,
    .table = &add_table,
};

static const struct command command_list = {
    .name = "list", .help = "list the members and their roles", .run = run, .table = &list_table};

static const struct command command_remove = {
    .name = "remove", .help = "remove a member permanently", .run = run, .table = &remove_table};

static const struct command command_transfer = {
    .name = "transfer-leader",
    .help = "transfer the leadership to another member",
    .run = run,
    .table = &transfer_table,
};

static const struct command *const members_parts[] = {&command_list, &command_add, &command_remove,
                                                      &command_transfer, NULL};

const struct command command_admin_members = {
    .name = "members", .help = "list, add or remove members of placement", .parts = members_parts};
