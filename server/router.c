/* `flotilla router`: a router on a loop with the public gRPC face. Stateless: any number may run,
 * and one that is killed is replaced by starting another. */

#include "base/prng.h"
#include "layers/ledger/rows/protection.h"
#include "layers/ledger/rpc/service.h"
#include "router/metrics.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/kv/kv_service.h"
#include "rpc/placement/router_report.h"
#include "rpc/router/node_client.h"
#include "rpc/router/router_runtime.h"
#include "rpc/security/policy_feed.h"
#include "server/client_loops.h"
#include "server/daemon.h"
#include "server/identity/roster_file.h"

struct router_options {
    struct common_options common;
    struct daemon_options daemon;
    char *placement, *state_dir;
    uint64_t default_timeout_ms, attempt_timeout_ms, backoff_min_ms, backoff_max_ms;
    uint64_t slow_ms, outstanding_max, outstanding_bytes_max, loop_threads;
};

#define ROUTER_U64(...) DAEMON_U64(struct router_options, __VA_ARGS__)
#define ROUTER_KIND(...) DAEMON_KIND(struct router_options, __VA_ARGS__)

static const struct config_option router_option_table[] = {
    ROUTER_KIND("listen", CONFIG_LISTEN, daemon.listen, "127.0.0.1:7000",
                "address to serve clients on; port 0 picks a free port; 0.0.0.0 includes IPv6"),
    ROUTER_KIND("placement", CONFIG_ADDRESSES, placement, "127.0.0.1:7001",
                "addresses of placement's members, comma-separated"),
    ROUTER_KIND("state-dir", CONFIG_PATH, state_dir, "",
                "directory for the audit log, and in which to remember placement's members across "
                "restarts; created when missing; if empty, nothing is kept"),
    ROUTER_KIND("ready-file", CONFIG_PATH, daemon.ready_file, "",
                "file to write the bound address to, once this router listens"),
    CLIENT_LOOPS_OPTION(struct router_options, "one for every two CPUs"),
    ROUTER_U64("default-timeout-ms", default_timeout_ms, "5000", "ms", 1, 600000,
               "deadline for requests that do not set one"),
    ROUTER_U64("attempt-timeout-ms", attempt_timeout_ms, "500", "ms", 1, 600000,
               "try another replica when a node has not answered for this long"),
    ROUTER_U64("backoff-min-ms", backoff_min_ms, "2", "ms", 1, 10000,
               "pause before the first retry"),
    ROUTER_U64("backoff-max-ms", backoff_max_ms, "200", "ms", 1, 60000,
               "longest pause between retries; pauses double, with jitter, up to this"),
    ROUTER_U64("slow-ms", slow_ms, "1000", "ms", 0, 600000,
               "log requests slower than this, with the time of each stage; 0: none"),
    ROUTER_U64("outstanding-max", outstanding_max, "65536", "requests", 1, 10000000,
               "most requests in progress on one loop thread; further ones are refused as busy"),
    ROUTER_U64("outstanding-bytes-max", outstanding_bytes_max, "268435456", "bytes", 16777216,
               UINT64_C(1) << 40,
               "most bytes of requests in progress on one loop thread; further ones are refused "
               "as busy"),
    DAEMON_MEMORY_OPTION(struct router_options),
    DAEMON_OPTIONS(struct router_options),
    DAEMON_ETCD_OPTIONS(struct router_options),
    DAEMON_TRACE_OPTIONS(struct router_options),
    SECURITY_SERVER_OPTIONS(struct router_options),
    COMMON_OPTIONS(struct router_options),
};

static const struct config_table router_table = {
    .command = "router",
    .synopsis = "Runs a router, which serves the gRPC service flotilla.v1.KeyValue to clients. It "
                "finds the range and the leader of each key, retries within the client's deadline, "
                "and coalesces requests. It keeps no data, so you can start as many as you like.",
    .examples =
        "  flotilla router --insecure\n"
        "  flotilla router --certs-dir certs --listen 0.0.0.0:7000 --placement p1.example:7001\n",
    TABLE_OPTIONS(router_option_table),
};

struct router_process {
    struct daemon daemon;
    struct router_options options;
    struct router_runtime *runtime;
    struct kv_service *service;
    struct client_loops loops;
    struct policy_feed *policy;
    struct roster_file roster;
    struct rpc_router_reporter reporter;
    bool has_map;
};

static void mapped(void *ctx, bool born) {
    struct router_process *process = ctx;
    rpc_health_set(process->daemon.health, "", born);
    rpc_health_set(process->daemon.health, "flotilla.v1.KeyValue", born);
    rpc_health_set(process->daemon.health, "flotilla.v1.Ledger", born);
    if (born && !process->has_map) rpc_router_reporter_hasten(&process->reporter);
    process->has_map = born;
}

static void unmapped(void *ctx, struct slice why) {
    struct router_process *process = ctx;
    kv_service_refuse_streams(process->service, why);
    client_loops_refuse_streams(&process->loops, why);
}

static enum status keep_members(struct router_process *process, struct buf *error) {
    const char *directory = process->options.state_dir;
    enum status status = common_make_directory(directory, error);
    if (status != STATUS_OK) return status;
    roster_file_start(&process->roster, directory, router_runtime_placement(process->runtime),
                      process->policy);
    return STATUS_OK;
}

static enum status prepare(void *ctx, struct buf *error) {
    struct router_process *process = ctx;
    router_metrics_register();
    rpc_timing_register(process->options.slow_ms * 1000);
    daemon_divide_budget(&process->daemon, BUDGET_ROUTER);
    if (process->options.loop_threads)
        process->daemon.budget.loop_threads = (uint32_t)process->options.loop_threads;
    return STATUS_OK;
}

static enum status admit(void *ctx, struct buf *error) {
    struct router_process *process = ctx;
    enum security_past past;
    if (process->options.state_dir[0]) process->daemon.directory = process->options.state_dir;
    return daemon_admit(&process->daemon, NULL, NULL, error, &past);
}

static enum status open_router(void *ctx, struct buf *error) {
    struct router_process *process = ctx;
    const struct router_options *options = &process->options;
    struct router_runtime_config config = {
        .placement = options->placement,
        .router = {.protected_prefix = &ledger_protected_prefix,
                   .default_timeout_us = options->default_timeout_ms * 1000,
                   .backoff_min_us = options->backoff_min_ms * 1000,
                   .backoff_max_us = options->backoff_max_ms * 1000,
                   .attempt_timeout_us = options->attempt_timeout_ms * 1000,
                   .outstanding_max = (uint32_t)options->outstanding_max,
                   .outstanding_bytes_max = options->outstanding_bytes_max,
                   .delays = process->daemon.delays,
                   .seed = prng_seed_from_system(),
                   .slow_us = options->slow_ms * 1000,
                   .forward_nodes_min = ROUTER_FORWARD_NODES_MIN},
        .mapped = mapped,
        .unmapped = unmapped,
        .ctx = process,
    };
    enum status status = daemon_check_placement(&process->daemon, options->placement, error);
    if (status == STATUS_OK)
        status = router_runtime_new(process->daemon.loop, &config, error, &process->runtime);
    if (status == STATUS_OK)
        status = policy_feed_new(process->daemon.loop, process->daemon.server, options->placement,
                                 error, &process->policy);
    if (status == STATUS_OK && options->state_dir[0]) status = keep_members(process, error);
    if (status != STATUS_OK) return status;
    placement_client_bind(router_runtime_placement(process->runtime), &process->daemon.cluster_id);
    if (process->policy)
        placement_client_bind(policy_feed_client(process->policy), &process->daemon.cluster_id);
    process->daemon.router = router_runtime_router(process->runtime);
    process->daemon.runtime = process->runtime;
    process->daemon.loops = &process->loops;
    process->daemon.logins = policy_feed_logins(process->policy);
    process->service = kv_service_new(process->daemon.loop, process->daemon.server,
                                      router_runtime_router(process->runtime), &ledger_layer);
    kv_service_give_hints(process->service, router_runtime_nodes(process->runtime));
    kv_service_use_placement(process->service, router_runtime_placement(process->runtime));
    const struct client_loops_first first = {.loop = process->daemon.loop,
                                             .server = process->daemon.server,
                                             .router = &config,
                                             .cluster_id = &process->daemon.cluster_id};
    client_loops_start(&process->loops, process->daemon.budget.loop_threads, &first);
    client_loops_recall(&process->loops, slice_from_buf(&process->roster.line));
    return daemon_listen(&process->daemon, error);
}

static void explain_unready(void *ctx, struct buf *reason) {
    const struct router_process *process = ctx;
    if (process->daemon.state > DAEMON_SERVING)
        buf_printf(reason, "draining: this router is finishing its calls and will stop");
    else
        router_runtime_explain_unmapped(process->runtime, reason);
}

static void list_nodes(void *ctx, struct buf *out) {
    rpc_node_client_list(router_runtime_nodes(((const struct router_process *)ctx)->runtime), out);
}

static bool serves(void *ctx) {
    const struct router_process *process = ctx;
    return process->daemon.state == DAEMON_SERVING && router_runtime_mapped(process->runtime);
}

static enum status begin(void *ctx, struct buf *error) {
    struct router_process *process = ctx;
    process->reporter = (struct rpc_router_reporter){
        .loop = process->daemon.loop,
        .placement = router_runtime_placement(process->runtime),
        .address = (const char *)process->daemon.address.data,
        .version = common_version(),
        .serves = serves,
        .ctx = process,
    };
    rpc_router_reporter_start(&process->reporter);
    return daemon_ready(ctx, "", error);
}

static void leave(void *ctx) {
    struct router_process *process = ctx;
    rpc_router_reporter_leave(&process->reporter, daemon_stop);
}

static void close_router(void *ctx) {
    struct router_process *process = ctx;
    rpc_router_reporter_stop(&process->reporter);
    policy_feed_free(process->policy);
}

static void release(void *ctx) {
    struct router_process *process = ctx;
    router_runtime_free(process->runtime);
    roster_file_done(&process->roster);
    if (process->service) kv_service_free(process->service);
    client_loops_done(&process->loops);
}

static const struct daemon_role role = {
    .table = &router_table,
    .principal = PRINCIPAL_ROUTER,
    .trace_service = "flotilla-router",
    .prepare = prepare,
    .open_directory = admit,
    .open = open_router,
    .begin = begin,
    .leave = leave,
    .close = close_router,
    .release = release,
    .explain_unready = explain_unready,
    .list_nodes = list_nodes,
    .needs_serving_node = true,
};

static int cmd_router(const struct command_args *args) {
    struct router_process process = {.daemon = {.role = &role,
                                                .common = &process.options.common,
                                                .options = &process.options.daemon}};
    return daemon_main(&process.daemon, args);
}

const struct command command_router = {
    .name = "router",
    .help = "run a stateless router, which serves clients",
    .run = cmd_router,
    .table = &router_table,
};
