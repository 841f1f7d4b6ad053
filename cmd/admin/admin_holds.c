/* `flotilla admin holds list | drop`: the history that backups and feeds keep. */
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/commands.h"
#include "placement/report/holds.h"

#define RETRY_PAUSE_US 100000u

struct holds_options {
    struct common_options common;
    struct config_list operands;
    char *placement;
    uint64_t timeout_ms;
    bool json, yes;
};

#define HOLDS_OPTIONS                                                                          \
    ADMIN_JSON(struct holds_options),                                                          \
        OPTION_OF(struct holds_options, "timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, \
                  600000, "how long to wait for each answer from placement"),                  \
        ADMIN_PLACEMENT(struct holds_options), COMMON_OPTIONS(struct holds_options)

static const struct config_option list_options[] = {HOLDS_OPTIONS};
static const struct config_option drop_options[] = {CONFIRM_OPTION(struct holds_options),
                                                    HOLDS_OPTIONS};

static const struct config_table list_table = {
    .command = "admin holds list",
    .synopsis =
        "Prints the history holds of backups and feeds: how far each job is behind, how "
        "much history it keeps on the nodes' disks, and when the history hold expires unless it "
        "moves on.",
    .examples = "  flotilla admin holds list\n",
    TABLE_OPTIONS(list_options),
};

static const struct config_table drop_table = {
    .command = "admin holds drop",
    .synopsis =
        "Removes the history hold of a backup or feed that is no longer wanted, so that "
        "the nodes can discard old versions. A feed loses its position, and a backup may "
        "have to copy all data again. An open snapshot takes its history hold again, so end that "
        "with `admin activity end` instead.",
    .examples = "  flotilla admin holds drop orders --yes\n",
    TABLE_OPTIONS(drop_options),
    .operands = "NAME",
    .operands_offset = offsetof(struct holds_options, operands),
    .operands_min = 1,
    .operands_max = 1,
};

static void answered(void *ctx, const struct control_reply *reply) {
    struct admin_asker *asker = ctx;
    asker->answered = true;
    asker->status = reply->status;
    buf_assign(&asker->text, reply->text);
}

static void listed(void *ctx, const struct control_reply *reply) {
    struct admin_asker *asker = ctx;
    answered(asker, reply);
    if (reply->status != STATUS_OK) return;
    const struct placement_holds holds = {reply->holds, reply->hold_count, reply->facts.now_ts};
    asker->json = json_object();
    placement_holds_add_json(&holds, asker->json);
    if (reply->others_left_out)
        common_complain_text(asker->command, "other users' history holds are left out; listing "
                                             "them needs `monitor` on the whole cluster");
    placement_holds_print_table(&holds, &asker->text);
}

/* Waits for an election, and for a leader that is busy. False: the reason was printed. */
static bool ask(struct admin_asker *asker, const struct control_request *request,
                control_done_fn *done) {
    uint64_t deadline_us = rpc_loop_now_us(asker->loop) + asker->timeout_us;
    for (;;) {
        asker->answered = false;
        placement_client_control(asker->client, request, done, asker);
        rpc_loop_wait(asker->loop, &asker->answered);
        const bool may_pass = asker->status == STATUS_NOT_LEADER || asker->status == STATUS_BUSY;
        if (!may_pass || rpc_loop_now_us(asker->loop) >= deadline_us) break;
        rpc_loop_pause(asker->loop, RETRY_PAUSE_US);
    }
    if (asker->status != STATUS_OK) common_complain(asker->command, &asker->text);
    return asker->status == STATUS_OK;
}

static bool drop(struct admin_asker *asker, const struct holds_options *options) {
    const char *name = options->operands.items[0].text;
    const struct control_request request = {.op = CONTROL_DROP, .hold.name = slice_from_text(name)};
    if (!confirm(asker->command, options->yes, "History that %s still needs may be discarded",
                 name) ||
        !ask(asker, &request, answered))
        return false;
    common_complain_text(asker->command, "dropped the history hold %s", name);
    return true;
}

static int drop_and_list(struct admin_asker *asker, const struct holds_options *options) {
    if (options->operands.count > 0 && !drop(asker, options)) return CMD_FAILED;
    if (!ask(asker, &(struct control_request){.op = CONTROL_LIST}, listed)) return CMD_FAILED;
    admin_print_answer(asker, options->json);
    return CMD_OK;
}

static int run(const struct command_args *args) {
    struct holds_options options = {0};
    struct admin_asker asker;
    int exit_code = common_load(args->table, args, &options, &options.common);
    if (exit_code != COMMON_GO_ON) return exit_code;
    exit_code =
        admin_asker_init(&asker, args->table->command, options.placement, options.timeout_ms)
            ? drop_and_list(&asker, &options)
            : CMD_USAGE;
    admin_asker_done(&asker);
    config_free_values(args->table, &options);
    return exit_code;
}

static const struct command command_list = {
    .name = "list", .help = "list the history holds", .run = run, .table = &list_table};
static const struct command command_drop = {
    .name = "drop", .help = "remove a history hold", .run = run, .table = &drop_table};

static const struct command *const parts[] = {&command_list, &command_drop, NULL};
const struct command command_admin_holds = {
    .name = "holds", .help = "list or drop the history holds of backups and feeds", .parts = parts};
