/* `flotilla admin metrics`, and the router that other parts of `admin` send requests through. */
#include <stdio.h>

#include "base/prng.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/print.h"
#include "cmd/commands.h"
#include "layers/ledger/rows/protection.h"
#include "program/common.h"
#include "program/dial.h"
#include "rpc/standard/services.h"

struct admin_options {
    struct common_options common;
    char *address, *node, *placement;
    uint64_t timeout_ms;
};

#define OPTION(...) OPTION_OF(struct admin_options, __VA_ARGS__)
#define ADMIN_SHARED                                                      \
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000, \
           "give up after this long"),                                    \
        COMMON_OPTIONS(struct admin_options)

static const struct config_option metrics_options[] = {
    OPTION("address", CONFIG_ADDRESS, address, "", "", 0, 0,
           "host:port of the process: placement, a node or a router"),
    OPTION("node", CONFIG_WORDS, node, "", "", 0, 0, "in place of --address: a node's name or id",
           .flag_only = true),
    OPTION("placement", CONFIG_ADDRESSES, placement, "127.0.0.1:7001", "", 0, 0,
           "addresses of placement's members, to look up --node", .flag_only = true),
    ADMIN_SHARED,
};

static const struct config_table metrics_table = {
    .command = "admin metrics",
    .synopsis =
        "Prints the metrics of a placement member, node or router in the Prometheus text format.",
    .examples = "  flotilla admin metrics --address 127.0.0.1:7101\n"
                "  flotilla admin metrics --node db3 --placement 127.0.0.1:7001\n"
                "  flotilla admin metrics --address 127.0.0.1:7000 | grep rpc_server_calls\n",
    TABLE_OPTIONS(metrics_options),
};

struct admin {
    struct admin_options options;
    struct rpc_loop *loop;
    bool answered;
    int exit_code;
};

static void print_line(struct slice text) {
    bool ended = text.len > 0 && text.data[text.len - 1] == '\n';
    admin_printf(stdout, "%.*s%s", (int)text.len, (const char *)text.data, ended ? "" : "\n");
}

/* ---- metrics ---- */

static void metrics_came(void *ctx, const struct rpc_status *status, struct slice text) {
    struct admin *admin = ctx;
    admin->answered = true;
    if (status->code == RPC_OK) {
        print_line(text);
        return;
    }
    bool older = status->code == RPC_UNIMPLEMENTED && status->reason != REASON_WRONG_PORT;
    common_complain_text(metrics_table.command, "%.*s%s", (int)status->text.len,
                         (const char *)status->text.data,
                         older ? "; is it a flotilla server of this version?" : "");
    admin->exit_code = CMD_FAILED;
}

/* NULL: the reason was said. */
static const char *choose_address(struct admin_options *options) {
    if (!options->node[0] == !options->address[0] || strchr(options->node, ',')) {
        common_complain_text(metrics_table.command,
                             "--address is required, or else --node; give one server");
        return NULL;
    }
    if (options->address[0]) return options->address;
    return admin_resolve_servers_at(metrics_table.command, options->placement, options->timeout_ms,
                                    &options->node, NULL)
               ? options->node
               : NULL;
}

static void run_metrics(struct admin *admin, const char *address) {
    uint64_t timeout_us = admin->options.timeout_ms * 1000;
    struct rpc_client *client = rpc_client_new(admin->loop, address);
    rpc_metrics_read(client, timeout_us, metrics_came, admin);
    /* The call's deadline ends the wait. */
    (void)rpc_loop_run_until(admin->loop, &admin->answered, 2 * timeout_us + 1000000);
    rpc_client_free(client);
}

/* ---- a router of its own ---- */

enum status admin_router_new(struct rpc_loop *loop, const char *placement,
                             struct placement_client *client, uint64_t timeout_us,
                             struct buf *error, struct router_runtime **ret_runtime) {
    struct router_runtime_config config = {
        .placement = placement,
        .client = client,
        .router = {.protected_prefix = &ledger_protected_prefix,
                   .default_timeout_us = timeout_us,
                   .backoff_min_us = 2000,
                   .backoff_max_us = 100000,
                   .attempt_timeout_us = 500000,
                   .outstanding_max = 16,
                   .outstanding_bytes_max = 16u << 20,
                   .seed = prng_seed_from_system()},
    };
    return router_runtime_new(loop, &config, error, ret_runtime);
}

static int run(const struct command_args *args) {
    struct admin admin = {0};
    int loaded = common_load(args->table, args, &admin.options, &admin.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    const char *address = choose_address(&admin.options);
    if (address) {
        admin.loop = dial_loop_new();
        run_metrics(&admin, address);
        rpc_loop_free(admin.loop);
    }
    config_free_values(args->table, &admin.options);
    return address ? admin.exit_code : CMD_USAGE;
}

const struct command command_admin_metrics = {
    .name = "metrics",
    .help = "print the metrics of one server",
    .run = run,
    .table = &metrics_table,
};
