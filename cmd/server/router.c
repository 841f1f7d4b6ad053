/* `flotilla router`: a router on a loop with the public gRPC face. Stateless: any number may run,
 * and one that is killed is replaced by starting another. */
#include <inttypes.h>
#include <string.h>

#include "base/prng.h"
#include "cmd/commands.h"
#include "cmd/common.h"
#include "cmd/server/daemon.h"
#include "cmd/server/plaintext.h"
#include "cmd/server/roster_file.h"
#include "cmd/signals.h"
#include "range/router/metrics.h"
#include "rpc/grpc/resolver.h"
#include "rpc/kv/kv_service.h"
#include "rpc/metrics.h"
#include "rpc/router/router_runtime.h"
#include "rpc/security/policy_feed.h"
#include "rpc/standard/health.h"
#include "rpc/standard/metrics_service.h"
#include "rpc/standard/reflection.h"

struct router_options {
    struct common_options common;
    struct daemon_options daemon;
    char *listen, *placement, *state_dir, *ready_file;
    uint64_t default_timeout_ms, attempt_timeout_ms, backoff_min_ms, backoff_max_ms;
    uint64_t slow_ms, outstanding_max, outstanding_bytes_max;
};

#define ROUTER_U64(name, field, fallback, unit, minimum, maximum, help)                    \
    {                                                                                      \
        name, CONFIG_U64, offsetof(struct router_options, field), fallback, unit, minimum, \
            maximum, help                                                                  \
    }
#define ROUTER_KIND(name, kind, field, fallback, help) \
    { name, kind, offsetof(struct router_options, field), fallback, "", 0, 0, help }

static const struct config_option router_option_table[] = {
    ROUTER_KIND("listen", CONFIG_LISTEN, listen, "127.0.0.1:7000",
                "address to serve clients on; port 0 takes a free one; 0.0.0.0 includes IPv6"),
    ROUTER_KIND("placement", CONFIG_ADDRESSES, placement, "127.0.0.1:7001",
                "addresses of the placement driver's members, comma-separated"),
    ROUTER_KIND("state-dir", CONFIG_PATH, state_dir, "",
                "directory in which to remember placement's members over a restart; created when "
                "missing; default: none"),
    ROUTER_KIND("ready-file", CONFIG_PATH, ready_file, "",
                "file to write the bound address to, once this router listens"),
    ROUTER_U64("default-timeout-ms", default_timeout_ms, "5000", "ms", 1, 600000,
               "deadline of requests that bring none"),
    ROUTER_U64("attempt-timeout-ms", attempt_timeout_ms, "500", "ms", 1, 600000,
               "a node silent for so long is passed over"),
    ROUTER_U64("backoff-min-ms", backoff_min_ms, "2", "ms", 1, 10000, "first pause before a retry"),
    ROUTER_U64("backoff-max-ms", backoff_max_ms, "200", "ms", 1, 60000,
               "pauses double with jitter up to this"),
    ROUTER_U64("slow-ms", slow_ms, "1000", "ms", 0, 600000,
               "log requests that take so long, with the time of each stage; 0: none"),
    ROUTER_U64("outstanding-max", outstanding_max, "65536", "requests", 1, 10000000,
               "requests being seen through; beyond, clients are told to come back"),
    ROUTER_U64("outstanding-bytes-max", outstanding_bytes_max, "268435456", "bytes", 16777216,
               UINT64_C(1) << 40, "the same in bytes"),
    DAEMON_OPTIONS(struct router_options),
    DAEMON_TRACE_OPTIONS(struct router_options),
    SECURITY_SERVER_OPTIONS(struct router_options),
    COMMON_OPTIONS(struct router_options),
};

static const struct config_table router_table = {
    .command = "router",
    .synopsis = "Runs a router: the gRPC service flotilla.v1.KeyValue that clients talk to. It "
                "finds the range of each key and its leader, retries inside the client's deadline, "
                "and coalesces requests. It keeps no data: start as many as you like.",
    .examples =
        "  flotilla router --insecure\n"
        "  flotilla router --certs-dir certs --listen 0.0.0.0:7000 --placement p1.example:7001\n",
    .options = router_option_table,
    .option_count = OPTION_COUNT(router_option_table),
};

struct router_process {
    struct router_options options;
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct rpc_health *health;
    struct rpc_reflection *reflection;
    struct http_server *http;
    struct http_monitoring monitoring;
    struct router_runtime *runtime;
    struct kv_service *service;
    struct policy_feed *policy;
    struct roster_file roster;
    struct signals *signals;
    bool stopping;
};

static void drained(void *ctx) {
    rpc_loop_stop(((struct router_process *)ctx)->loop);
}

/* The second signal does not wait for calls in flight. */
static void signal_caught(void *ctx, uint32_t number) {
    struct router_process *process = ctx;
    log_info("stopping", "signals=%" PRIu32, number);
    process->stopping = true;
    rpc_health_end(process->health);
    if (number == 1)
        rpc_server_drain(process->server, RPC_SERVER_DRAIN_US, drained, process);
    else
        rpc_loop_stop(process->loop);
}

static void mapped(void *ctx, bool born) {
    struct router_process *process = ctx;
    rpc_health_set(process->health, "", born);
    rpc_health_set(process->health, "flotilla.v1.KeyValue", born);
}

static void unmapped(void *ctx, struct slice why) {
    struct router_process *process = ctx;
    kv_service_refuse_streams(process->service, why);
}

static enum status keep_members(struct router_process *process, struct buf *error) {
    const char *directory = process->options.state_dir;
    enum status status = common_make_directory(directory, error);
    if (status != STATUS_OK) return status;
    roster_file_start(&process->roster, directory, router_runtime_placement(process->runtime),
                      process->policy);
    return STATUS_OK;
}

static enum status secure(const struct router_options *options, struct buf *error) {
    const struct plaintext_server server = {.options = &options->common.security,
                                            .listen = options->listen,
                                            .placement = options->placement};
    enum security_past past = SECURITY_PAST_PLAINTEXT;
    enum status status = security_apply_server(server.options, PRINCIPAL_ROUTER, error);
    return status == STATUS_OK ? plaintext_admit(&server, &past, error) : status;
}

static enum status open_router(struct router_process *process, struct buf *error) {
    const struct router_options *options = &process->options;
    process->loop = security_loop_new();
    process->server =
        rpc_server_new(process->loop, &(struct rpc_server_config){.listen = options->listen});
    process->health = rpc_health_new(process->server);
    process->reflection = rpc_reflection_new(process->server);
    rpc_metrics_serve(process->server);
    struct router_runtime_config config = {
        .placement = options->placement,
        .router = {.default_timeout_us = options->default_timeout_ms * 1000,
                   .backoff_min_us = options->backoff_min_ms * 1000,
                   .backoff_max_us = options->backoff_max_ms * 1000,
                   .attempt_timeout_us = options->attempt_timeout_ms * 1000,
                   .outstanding_max = (uint32_t)options->outstanding_max,
                   .outstanding_bytes_max = options->outstanding_bytes_max,
                   .seed = prng_seed_from_system(),
                   .slow_us = options->slow_ms * 1000},
        .mapped = mapped,
        .unmapped = unmapped,
        .ctx = process,
    };
    enum status status = router_runtime_new(process->loop, &config, error, &process->runtime);
    if (status == STATUS_OK)
        status = policy_feed_new(process->loop, process->server, options->placement, error,
                                 &process->policy);
    if (status == STATUS_OK && options->state_dir[0]) status = keep_members(process, error);
    if (status != STATUS_OK) return status;
    process->service =
        kv_service_new(process->loop, process->server, router_runtime_router(process->runtime));
    return rpc_server_start(process->server, error);
}

static void explain_unready(void *ctx, struct buf *reason) {
    const struct router_process *process = ctx;
    if (process->stopping)
        buf_printf(reason, "draining: this router finishes its calls and stops");
    else
        router_runtime_explain_unmapped(process->runtime, reason);
}

static enum status open_http(struct router_process *process, struct buf *error) {
    process->http = http_server_new(process->loop, process->server);
    process->monitoring = (struct http_monitoring){
        .role = "router", .explain_unready = explain_unready, .ctx = process};
    return daemon_serve_http(&process->options.daemon, &process->options.common.security,
                             process->http, &process->monitoring, error);
}

static enum status tell_ready(struct router_process *process, struct buf *error) {
    struct buf address = {0};
    rpc_server_address(process->server, &address);
    log_info("ready", "address=%.*s", (int)address.len, (const char *)address.data);
    buf_append_byte(&address, 0);
    enum status status =
        daemon_ready(process->options.ready_file, (const char *)address.data, error);
    buf_done(&address);
    return status;
}

static void close_all(struct router_process *process) {
    signals_free(process->signals);
    http_server_free(process->http);
    policy_feed_free(process->policy);
    /* Calls are ended first, so that what the router still holds is answered to nobody. */
    if (process->server) rpc_server_free(process->server);
    router_runtime_free(process->runtime);
    roster_file_done(&process->roster);
    if (process->service) kv_service_free(process->service);
    if (process->health) rpc_health_free(process->health);
    if (process->reflection) rpc_reflection_free(process->reflection);
    if (process->loop) rpc_loop_free(process->loop);
    daemon_stop();
    config_free_values(&router_table, &process->options);
}

static int cmd_router(const struct command_args *args) {
    struct router_process process = {0};
    struct buf error = {0};
    int loaded = common_load(&router_table, args, &process.options, &process.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    int exit_code = CMD_OK;
    router_metrics_register();
    rpc_metrics_register();
    rpc_resolver_use_system();
    enum status status = daemon_start(&process.options.daemon, &error);
    if (status == STATUS_OK)
        status = daemon_export_traces(&process.options.daemon, "flotilla-router", &error);
    if (status == STATUS_OK) status = secure(&process.options, &error);
    if (status == STATUS_OK) status = open_router(&process, &error);
    if (status == STATUS_OK) status = open_http(&process, &error);
    if (status == STATUS_OK) status = tell_ready(&process, &error);
    if (status != STATUS_OK && status != STATUS_SHUTDOWN) {
        common_complain("router", &error);
        exit_code = common_exit_code(status);
    } else if (status == STATUS_OK) {
        process.signals = signals_watch(process.loop, signal_caught, &process);
        rpc_loop_run(process.loop);
    }
    close_all(&process);
    buf_done(&error);
    if (exit_code == CMD_OK) log_info("stopped", "role=router");
    return exit_code;
}

const struct command command_router = {
    .name = "router",
    .help = "stateless: finds ranges and leaders for clients, sees requests through",
    .run = cmd_router,
    .table = &router_table,
};
