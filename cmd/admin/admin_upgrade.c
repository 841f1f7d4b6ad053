/* `flotilla admin upgrade status | finalize`. Placement makes the answers
 * (placement/report/upgrade.h). */
#include <stdio.h>

#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/commands.h"
#include "placement/report/upgrade.h"
#include "program/common.h"

#define RETRY_PAUSE_US 100000u

struct upgrade_options {
    struct common_options common;
    char *placement;
    uint64_t timeout_ms;
    bool json, force, allow_old_routers;
};

#define UPGRADE_OPTIONS                                                                          \
    ADMIN_JSON(struct upgrade_options),                                                          \
        OPTION_OF(struct upgrade_options, "timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, \
                  600000, "how long to wait for each answer from placement"),                    \
        ADMIN_PLACEMENT(struct upgrade_options), COMMON_OPTIONS(struct upgrade_options)

static const struct config_option status_options[] = {UPGRADE_OPTIONS};

static const struct config_option finalize_options[] = {
    OPTION_OF(struct upgrade_options, "force", CONFIG_BOOL, force, "false", "", 0, 0,
              "finalize although a standby is behind; the standby then stops until it is upgraded",
              .flag_only = true),
    OPTION_OF(struct upgrade_options, PLACEMENT_ALLOW_OLD_ROUTERS, CONFIG_BOOL, allow_old_routers,
              "false", "", 0, 0, "finalize although old routers run; nodes then refuse them",
              .flag_only = true),
    UPGRADE_OPTIONS,
};

static const struct config_table status_table = {
    .command = "admin upgrade status",
    .synopsis = "Prints the cluster version, the newest version that each node and placement "
                "member supports, the routers that are old, and whether the upgrade can be "
                "finalized.",
    .examples = "  flotilla admin upgrade status\n"
                "  flotilla admin upgrade status --json\n",
    TABLE_OPTIONS(status_options),
};

static const struct config_table finalize_table = {
    .command = "admin upgrade finalize",
    .synopsis = "Lets the cluster use the formats of the new binary. This cannot be undone: "
                "afterwards no node or placement member can start with the old binary. It is "
                "refused while one of them is old or unreachable, a router is old, or a standby "
                "is not upgraded. It returns once the routers use the new version.",
    .examples = "  flotilla admin upgrade finalize\n",
    TABLE_OPTIONS(finalize_options),
};

/* Leaves the last answer in `asker`. The upgrade is final, whatever happens here. */
static void await_routers(struct admin_asker *asker) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_UPGRADE};
    const uint64_t deadline_us = rpc_loop_now_us(asker->loop) + asker->timeout_us;
    while (cJSON_IsFalse(admin_item(asker->json, "routers_know"))) {
        if (rpc_loop_now_us(asker->loop) >= deadline_us) {
            common_complain_text(asker->command,
                                 "the upgrade is finalized, but the routers that are listed may "
                                 "refuse new features until they have reached placement");
            return;
        }
        rpc_loop_pause(asker->loop, RETRY_PAUSE_US);
        cJSON *json = asker->json;
        struct buf text = asker->text;
        asker->json = NULL;
        asker->text = (struct buf){0};
        if (admin_ask(asker, &request)) {
            cJSON_Delete(json);
            buf_done(&text);
        } else {
            buf_done(&asker->text);
            asker->json = json;
            asker->text = text;
        }
    }
}

static int ask(struct admin_asker *asker, enum placement_admin_what what,
               const struct upgrade_options *options) {
    struct placement_admin_request request = {.what = what, .force = options->force};
    const bool finalizes = what == PLACEMENT_ADMIN_UPGRADE_FINALIZE;
    if (finalizes) {
        request.key = slice_from_text(options->allow_old_routers ? PLACEMENT_ALLOW_OLD_ROUTERS
                                                                 : PLACEMENT_LISTEN_FOR_ROUTERS);
        asker->timeout_us += PLACEMENT_ROUTER_SILENCE_US; /* while placement listens */
    }
    if (!admin_ask(asker, &request)) {
        common_complain(asker->command, &asker->text);
        return CMD_FAILED;
    }
    if (admin_number(asker->json, "cluster_version") < CLUSTER_VERSION_OLDEST)
        common_complain_text(asker->command,
                             "this program's servers do not run beside these: go through a "
                             "finalized 0.7.0, or stop all servers first (docs/upgrading.md)");
    else if (admin_number(asker->json, "newest_version") < CLUSTER_VERSION_NEWEST)
        common_complain_text(asker->command,
                             "this program supports cluster version %u, but the leading member of "
                             "placement does not; to get there, upgrade the servers first",
                             CLUSTER_VERSION_NEWEST);
    if (finalizes) await_routers(asker);
    admin_print_answer(asker, options->json);
    return CMD_OK;
}

static int run(const struct command_args *args) {
    const struct config_table *table = args->table;
    enum placement_admin_what what =
        table == &status_table ? PLACEMENT_ADMIN_UPGRADE : PLACEMENT_ADMIN_UPGRADE_FINALIZE;
    struct upgrade_options options = {0};
    struct admin_asker asker;
    int exit_code = common_load(table, args, &options, &options.common);
    if (exit_code != COMMON_GO_ON) return exit_code;
    exit_code = admin_asker_init(&asker, table->command, options.placement, options.timeout_ms)
                    ? ask(&asker, what, &options)
                    : CMD_USAGE;
    admin_asker_done(&asker);
    config_free_values(table, &options);
    return exit_code;
}

static const struct command command_status = {
    .name = "status", .help = "show an upgrade's progress", .run = run, .table = &status_table};
static const struct command command_finalize = {.name = "finalize",
                                                .help = "finalize an upgrade, irreversibly",
                                                .run = run,
                                                .table = &finalize_table};

static const struct command *const parts[] = {&command_status, &command_finalize, NULL};
const struct command command_admin_upgrade = {
    .name = "upgrade", .help = "check and finalize a rolling upgrade", .parts = parts};
