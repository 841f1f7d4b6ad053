/* `flotilla admin join-token`: invites one new node. */
#include <stdio.h>

#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/print.h"
#include "cmd/commands.h"
#include "program/common.h"
#include "rpc/security/login/join_client.h"
#include "rpc/security/login/join_token.h"

#define ELECTION_PAUSE_US 100000u

struct token_options {
    struct common_options common;
    char *placement;
    uint64_t lifetime_s, timeout_ms;
    bool json;
};

static const struct config_option token_option_table[] = {
    OPTION_OF(struct token_options, "lifetime-s", CONFIG_U64, lifetime_s, "900", "s", 1,
              JOIN_TOKEN_LIFETIME_S_MAX, "the token expires after this long"),
    OPTION_OF(struct token_options, "timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000,
              "how long to wait for each answer from placement"),
    ADMIN_PLACEMENT(struct token_options),
    ADMIN_JSON(struct token_options),
    COMMON_OPTIONS(struct token_options),
};

static const struct config_table token_table = {
    .command = "admin join-token",
    .synopsis = "Prints a token with which one new node gets its certificate (flotilla node "
                "--join-token). Keep it secret: a node can read all data. Placement must run with "
                "--ca-dir. --json also prints the name and the serial number of that certificate.",
    .examples = "  flotilla admin join-token --certs-dir certs/root\n",
    TABLE_OPTIONS(token_option_table),
};

/* An election is waited for, as by admin_ask. */
static bool create(struct admin_asker *asker, uint32_t lifetime_s, cJSON *answer) {
    uint64_t deadline_us = rpc_loop_now_us(asker->loop) + asker->timeout_us;
    enum status status;
    while ((status = join_create_token(asker->client, lifetime_s, answer, &asker->text)) ==
               STATUS_NOT_LEADER &&
           rpc_loop_now_us(asker->loop) < deadline_us)
        rpc_loop_pause(asker->loop, ELECTION_PAUSE_US);
    if (status) common_complain(asker->command, &asker->text);
    return !status;
}

static int run_join_token(const struct command_args *args) {
    struct token_options options = {0};
    struct admin_asker asker;
    int loaded = common_load(&token_table, args, &options, &options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    cJSON *answer = json_object();
    bool made =
        admin_asker_init(&asker, token_table.command, options.placement, options.timeout_ms) &&
        create(&asker, (uint32_t)options.lifetime_s, answer);
    if (made && !options.json) admin_printf(stdout, "%s\n", admin_text(answer, "token"));
    if (made && options.json)
        common_print_json_take(answer);
    else
        cJSON_Delete(answer);
    admin_asker_done(&asker);
    config_free_values(&token_table, &options);
    return made ? CMD_OK : CMD_FAILED;
}

const struct command command_admin_join_token = {
    .name = "join-token",
    .help = "issue a one-time token that gets a new node its certificate",
    .run = run_join_token,
    .table = &token_table,
};
