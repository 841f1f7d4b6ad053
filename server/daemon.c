#include "server/daemon.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/access/audit.h"
#include "base/assert.h"
#include "base/resources/reached.h"
#include "base/telemetry/log_output.h"
#include "base/telemetry/trace_file.h"
#include "layers/etcd/json/api.h"
#include "layers/etcd/server/gateway.h"
#include "program/signals.h"
#include "rpc/activity/service.h"
#include "rpc/grpc/compat/call_count.h"
#include "rpc/grpc/server/dismiss.h"
#include "rpc/grpc/server/first_loop.h"
#include "rpc/http/metrics.h"
#include "rpc/metrics.h"
#include "rpc/placement/start/list_check.h"
#include "rpc/replaced_functions/replaced.h"
#include "rpc/security/tls/loopback.h"
#include "rpc/security/tls/tls.h"
#include "rpc/standard/services.h"
#include "server/client_loops.h"
#include "server/cold_upgrade.h"
#include "server/isolation_watch.h"
#include "server/startup.h"
#include "server/systemd.h"

#define WAITING_LOOK_US 1000000u

static struct trace_file *trace_file;

/* ---- memory ---- */

void daemon_divide_budget(struct daemon *daemon, enum budget_role role) {
    const struct machine machine = machine_read();
    daemon->budget = budget_divide(role, &machine, daemon->options->memory_bytes);
    if (daemon->budget.memory_bytes > machine.limit_bytes)
        log_warn(
            "budget_beyond_limit",
            "memory_bytes=%" PRIu64 " limit_bytes=%" PRIu64
            " advice=\"lower --memory or raise the limit, or the kernel may kill this process\"",
            daemon->budget.memory_bytes, machine.limit_bytes);
}

static void log_budget(const struct budget *budget) {
    if (budget->memory_bytes == 0) return;
    log_info("budget",
             "memory_bytes=%" PRIu64 " block_cache_bytes=%" PRIu64 " write_buffer_bytes=%" PRIu64
             " client_bytes=%" PRIu64 " queue_bytes=%" PRIu64 " counter_cache_bytes=%" PRIu64
             " key_filter_bytes=%" PRIu64
             " processors=%u workers=%u compaction_threads=%u loop_threads=%u",
             budget->memory_bytes, budget->block_cache_bytes, budget->write_buffer_bytes,
             budget->client_bytes, budget->queue_bytes, budget->counter_cache_bytes,
             budget->key_filter_bytes, budget->processors, budget->workers,
             budget->compaction_threads, budget->loop_threads);
}

/* NULL: the server has no budget, and few clients. */
static struct client_share *new_client_share(const struct daemon *daemon) {
    if (daemon->budget.memory_bytes == 0) return NULL;
    return client_share_new(&(struct client_share_config){
        .bytes = daemon->budget.client_bytes,
        .answer_bytes_max = daemon->budget.answer_bytes_max,
        .user_percent = (uint32_t)daemon->options->user_share_percent});
}

/* ---- files ---- */

/* `path`: as in struct audit_config. */
static enum status open_audit_log(const struct daemon_options *options, const char *path,
                                  struct buf *error) {
    const struct audit_config config = {.path = path,
                                        .keys = options->audit_keys,
                                        .file_bytes_max = options->audit_file_bytes,
                                        .files_kept = (uint32_t)options->audit_files_kept};
    enum status status = path ? common_make_directory_of(path, error) : STATUS_OK;
    if (status == STATUS_OK) status = audit_open(&config, error);
    if (status != STATUS_OK) buf_printf(error, " (--audit-log)");
    return status;
}

/* A server with TLS always audits. This follows `open_directory`, so that a start that is refused
 * leaves nothing behind. */
static enum status audit_by_default(const struct daemon *daemon, struct buf *error) {
    if (daemon->options->audit_log[0] || !daemon->common->security.certs_dir[0]) return STATUS_OK;
    if (!daemon->directory) return open_audit_log(daemon->options, NULL, error);
    struct buf path = {0};
    buf_printf(&path, "%s/audit/audit.log", daemon->directory);
    const enum status status = open_audit_log(daemon->options, buf_text(&path), error);
    buf_done(&path);
    return status;
}

/* Comes before files are made and threads start: files get mode 0600, and directories 0700. */
static enum status start(const struct daemon_options *options, struct buf *error) {
    enum status status = rpc_replaced_check(error);
    if (status != STATUS_OK) return status;
    umask(S_IRWXG | S_IRWXO);
    audit_metrics_register();
    http_metrics_register();
    limit_metrics_register();
    metrics_register(&metric_log_lines_dropped_total);
    return options->audit_log[0] ? open_audit_log(options, options->audit_log, error) : STATUS_OK;
}

static enum status export_traces(const struct daemon_options *options, const char *service,
                                 struct buf *error) {
    static struct utsname machine;
    trace_file_metrics_register();
    if (!options->trace_file[0]) return STATUS_OK;
    ASSERT(uname(&machine) == 0);
    const struct trace_file_config config = {.path = options->trace_file,
                                             .bytes_max = options->trace_file_bytes,
                                             .resource = {.service = service,
                                                          .version = common_version(),
                                                          .host = machine.nodename,
                                                          .pid = (uint64_t)getpid()},
                                             .seed = prng_seed_from_system()};
    enum status status = common_make_directory_of(config.path, error);
    if (status == STATUS_OK) status = trace_file_open(&config, error, &trace_file);
    if (status != STATUS_OK) buf_printf(error, " (--trace-file)");
    return status;
}

enum status daemon_open_engine(struct daemon *daemon, struct storage_rocksdb_config config,
                               struct buf *error) {
    enum status status = common_make_data_directory(config.directory, error);
    if (status != STATUS_OK) return status;
    daemon->directory = config.directory;
    buf_printf(&daemon->engine_path, "%s/engine", config.directory);
    buf_append_byte(&daemon->engine_path, 0);
    config.directory = (const char *)daemon->engine_path.data;
    return storage_rocksdb_open(&config, error, &daemon->engine);
}

static enum status refuse_fallback(enum security_past past, struct buf *error) {
    if (past == SECURITY_PAST_TLS)
        buf_printf(error, "this data directory has been served with TLS: give --certs-dir again, "
                          "or --insecure to let in anyone who can reach the port");
    else
        buf_printf(error, "this data directory may have been served with TLS, since it was "
                          "restored or last used by a release that does not record that: give "
                          "--certs-dir, or --insecure to let in anyone who can reach the port");
    return STATUS_INVALID;
}

/* Turns `past` into what this start is to record. docs/reference/security.md has the table. */
static enum status admit_plaintext(const struct daemon *daemon, enum security_past *past,
                                   struct buf *error) {
    const struct security_options *security = &daemon->common->security;
    const char *listen = daemon->options->listen;
    if (security->certs_dir[0]) *past = SECURITY_PAST_TLS;
    if (!security_accepts_plaintext()) return STATUS_OK;
    if (!security->insecure && *past != SECURITY_PAST_PLAINTEXT)
        return refuse_fallback(*past, error);
    if (*past == SECURITY_PAST_UNKNOWN) *past = SECURITY_PAST_PLAINTEXT;
    if (!(security->insecure && security->insecure_listen_anywhere) && !rpc_all_loopback(listen)) {
        buf_printf(error,
                   "plaintext at --listen %s lets the whole network read, write and stop the "
                   "cluster; use TLS alone (--certs-dir; see `flotilla cert --help`), or give both "
                   "--insecure and --insecure-listen-anywhere",
                   listen);
        return STATUS_INVALID;
    }
    log_warn("insecure", "listen=%s tls=%s meaning=\"anyone who can connect has full access\"",
             listen, security->certs_dir[0] ? security->tls_mode : "off");
    return STATUS_OK;
}

enum status daemon_admit(struct daemon *daemon, const struct storage_rocksdb_config *config,
                         daemon_past_fn *load_past, struct buf *error,
                         enum security_past *ret_past) {
    *ret_past = SECURITY_PAST_PLAINTEXT;
    bool exists = config && common_is_data_directory(config->directory);
    enum status status = exists ? daemon_open_engine(daemon, *config, error) : STATUS_OK;
    if (!status && exists) {
        status = load_past(daemon->engine, error, ret_past);
        if (status) buf_printf(error, " (--data-dir %s)", config->directory);
    }
    if (!status) status = admit_plaintext(daemon, ret_past, error);
    if (!status && config && !exists) status = daemon_open_engine(daemon, *config, error);
    return status;
}

enum status daemon_check_placement(struct daemon *daemon, const char *addresses,
                                   struct buf *error) {
    enum status status = placement_list_check(daemon->loop, addresses, &daemon->cluster_id, error);
    return !status && daemon->state == DAEMON_STOPPED ? STATUS_SHUTDOWN : status;
}

/* ---- cut off from all other servers ---- */

static void isolation_changed(void *ctx, bool is_cut_off) {
    struct daemon *daemon = ctx;
    if (is_cut_off)
        log_warn("cut_off", "action=\"clients are sent away until another server answers\" "
                            "way_out=\"check the network, and that the other servers run\"");
    else
        log_info("cut_off_ended", "action=\"clients may stay\"");
    rpc_health_suspend(daemon->health, is_cut_off);
    if (daemon->etcd_health) rpc_health_suspend(daemon->etcd_health, is_cut_off);
}

static void dismiss_clients(void *ctx) {
    struct daemon *daemon = ctx;
    rpc_server_dismiss_clients(daemon->server);
    if (daemon->gateway) rpc_server_dismiss_clients(gateway_server(daemon->gateway));
}

static void watch_isolation(struct daemon *daemon) {
    if (!daemon->role->list_nodes) return;
    daemon->isolation = isolation_watch_new(
        &(struct isolation_watch_config){.loop = daemon->loop,
                                         .placement = router_runtime_placement(daemon->runtime),
                                         .list_nodes = daemon->role->list_nodes,
                                         .needs_serving_node = daemon->role->needs_serving_node,
                                         .changed = isolation_changed,
                                         .dismiss = dismiss_clients,
                                         .ctx = daemon});
}

static void explain_unready(void *ctx, struct buf *reason) {
    struct daemon *daemon = ctx;
    daemon->role->explain_unready(daemon, reason);
    if (reason->len == 0 && isolation_watch_is_cut_off(daemon->isolation))
        buf_printf(reason,
                   "cut off: no placement leader answers, and no node serves; check the network");
}

/* ---- ports ---- */

enum status daemon_listen(struct daemon *daemon, struct buf *error) {
    enum status status = rpc_server_start(daemon->server, error);
    if (status != STATUS_OK) return status;
    rpc_server_address(daemon->server, &daemon->address);
    buf_append_byte(&daemon->address, 0);
    daemon->http = http_server_new(daemon->loop, daemon->server);
    return STATUS_OK;
}

static enum status serve_http(struct daemon *daemon, struct buf *error) {
    const struct security_options *security = &daemon->common->security;
    const char *listen = daemon->options->http_listen;
    bool plaintext = !security->certs_dir[0];
    if (!listen[0]) return STATUS_OK;
    bool anywhere = security->insecure && security->insecure_listen_anywhere;
    if (plaintext && !anywhere && !rpc_all_loopback(listen)) {
        buf_printf(error,
                   "plaintext at --http-listen %s exposes the cluster to the whole network; use "
                   "TLS (--certs-dir), or give both --insecure and --insecure-listen-anywhere",
                   listen);
        return STATUS_INVALID;
    }
    daemon->monitoring = (struct http_monitoring){.role = daemon->role->table->command,
                                                  .version = common_version(),
                                                  .explain_unready = explain_unready,
                                                  .render_state = daemon->role->render_state,
                                                  .ctx = daemon};
    http_monitoring_add(daemon->http, &daemon->monitoring);
    enum status status = http_server_start(daemon->http, listen, error);
    if (status == STATUS_OK)
        log_info("http_listening", "url=%s://%.*s:%u", plaintext ? "http" : "https",
                 (int)(strrchr(listen, ':') - listen), listen, http_server_port(daemon->http));
    else
        buf_printf(error, " (--http-listen)");
    return status;
}

static enum status check_etcd(const struct daemon *daemon, struct buf *error) {
    const struct security_options *security = &daemon->common->security;
    const char *listen = daemon->options->etcd_listen;
    bool anywhere = security->insecure && security->insecure_listen_anywhere;
    if (!listen || !listen[0] || !security_accepts_plaintext() || anywhere ||
        rpc_all_loopback(listen))
        return STATUS_OK;
    buf_printf(error,
               "plaintext at --etcd-listen %s lets the whole network read and write all keys; use "
               "TLS alone (--certs-dir), or give both --insecure and --insecure-listen-anywhere",
               listen);
    return STATUS_INVALID;
}

static enum status check_etcd_json(const struct daemon *daemon, struct buf *error) {
    const struct security_options *security = &daemon->common->security;
    const char *listen = daemon->options->etcd_http_listen;
    bool anywhere = security->insecure && security->insecure_listen_anywhere;
    if (!listen || !listen[0]) return STATUS_OK;
    if (!daemon->options->etcd_listen[0])
        buf_printf(error, "--etcd-http-listen needs --etcd-listen");
    else if (security_accepts_plaintext() && !anywhere && !rpc_all_loopback(listen))
        buf_printf(error,
                   "plaintext at --etcd-http-listen %s lets the whole network read and write all "
                   "keys; use TLS alone (--certs-dir), or give both --insecure and "
                   "--insecure-listen-anywhere",
                   listen);
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

static enum status serve_etcd_json(struct daemon *daemon, struct buf *error) {
    const char *listen = daemon->options->etcd_http_listen;
    const struct etcd_json_config config = {.listen = listen[0] ? listen : NULL,
                                            .shares_port = !daemon->options->etcd_grpc_only,
                                            .loop = daemon->loop,
                                            .router = daemon->router,
                                            .gateway = gateway_server(daemon->gateway),
                                            .member_id = gateway_own_member_id(daemon->gateway)};
    if (!config.listen && !config.shares_port) return STATUS_OK;
    daemon->etcd_json = etcd_json_new(&config);
    enum status status = etcd_json_start(daemon->etcd_json, error);
    if (status != STATUS_OK)
        buf_printf(error, config.listen ? " (--etcd-http-listen)" : " (--etcd-listen)");
    return status;
}

/* On a wildcard address, the gateway is on the host at which the server's other port is reached.
 * Loopback, which is that port's default, would hide it from the clients of other machines. */
static const char *etcd_beside(const struct daemon *daemon) {
    const char *listen = daemon->options->etcd_listen;
    if (listen && !advertise_is_wildcard(listen)) return listen;
    const char *const known[] = {daemon->client_address, (const char *)daemon->address.data};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (known[i] && !rpc_all_loopback(known[i]) && !advertise_is_wildcard(known[i]))
            return known[i];
    return "";
}

/* The port opens only when the router can be asked, so that clients go elsewhere until then. */
static enum status serve_etcd(struct daemon *daemon, struct buf *error) {
    const struct gateway_config config = {
        .listen = daemon->options->etcd_listen,
        .advertise = daemon->options->etcd_advertise,
        .txn_ops_max = (uint32_t)daemon->options->etcd_max_txn_ops,
        .deletes_in_portions = daemon->options->etcd_delete_in_portions,
        .short_pages = daemon->options->etcd_short_pages,
        .beside = etcd_beside(daemon),
        .runtime = daemon->runtime,
        .loop = daemon->loop,
        .native = daemon->server,
        .router = daemon->router,
        .logins = daemon->logins};
    if (!config.listen || !config.listen[0]) return STATUS_OK;
    ASSERT(!daemon->gateway);
    daemon->gateway = gateway_new(&config);
    client_loops_serve_etcd(daemon->loops, daemon->gateway);
    daemon->etcd_health = rpc_health_new(gateway_server(daemon->gateway));
    rpc_health_set(daemon->etcd_health, "", true);
    enum status status = gateway_start(daemon->gateway, error);
    if (status != STATUS_OK) buf_printf(error, " (--etcd-listen)");
    return status == STATUS_OK ? serve_etcd_json(daemon, error) : status;
}

static void note_waiting(struct rpc_timer *timer) {
    struct daemon *daemon = CONTAINER_OF(timer, struct daemon, waiting_timer);
    if (daemon->state != DAEMON_STARTING) return;
    systemd_note_waiting();
    rpc_timer_start(daemon->loop, timer, rpc_loop_now_us(daemon->loop) + WAITING_LOOK_US);
}

enum status daemon_ready(struct daemon *daemon, const char *fields, struct buf *error) {
    const char *file = daemon->options->ready_file, *address = (const char *)daemon->address.data;
    enum status status = serve_etcd(daemon, error);
    if (status != STATUS_OK) return status;
    daemon->state = DAEMON_SERVING;
    watch_isolation(daemon);
    log_info("ready", "%s%saddress=%s", fields, fields[0] ? " " : "", address);
    status = file[0] ? common_write_file(file, address, error) : STATUS_OK;
    if (status == STATUS_OK) systemd_tell_ready();
    return status;
}

/* ---- stopping ---- */

void daemon_stop(void *ctx) {
    struct daemon *daemon = ctx;
    daemon->state = DAEMON_STOPPED;
    rpc_loop_stop(daemon->loop);
}

void daemon_fail(struct daemon *daemon) {
    daemon->exit_code = CMD_FAILED;
    daemon_stop(daemon);
}

static void drained(void *ctx) {
    struct daemon *daemon = ctx;
    if (daemon->state != DAEMON_DRAINING) return; /* a second signal came first */
    daemon->state = DAEMON_LEAVING;
    (daemon->role->leave ? daemon->role->leave : daemon_stop)(daemon);
}

static void drain_native(void *ctx) {
    rpc_server_drain(((struct daemon *)ctx)->server, RPC_SERVER_DRAIN_US, drained, ctx);
}

void daemon_drain(void *ctx) {
    struct daemon *daemon = ctx;
    if (daemon->gateway)
        gateway_drain(daemon->gateway, drain_native, daemon);
    else
        drain_native(daemon);
}

static void log_hangup(void) {
    log_warn("sighup_ignored", "hint=\"restart the server to change its options\"");
}

static void signal_caught(void *ctx, uint32_t number) {
    struct daemon *daemon = ctx;
    log_info("stopping", "%s%ssignals=%u", daemon->log_name, daemon->log_name[0] ? " " : "",
             number);
    if (daemon->state >= DAEMON_LEAVING) return;
    rpc_health_end(daemon->health);
    if (daemon->etcd_health) rpc_health_end(daemon->etcd_health);
    etcd_json_end_health(daemon->etcd_json);
    if (daemon->state != DAEMON_SERVING || number > 1) {
        daemon_stop(daemon);
        return;
    }
    daemon->state = DAEMON_DRAINING;
    (daemon->role->hand_over ? daemon->role->hand_over : daemon_drain)(daemon);
}

/* ---- the order of it all ---- */

static enum status open_all(struct daemon *daemon, struct buf *error) {
    const struct daemon_role *role = daemon->role;
    enum status status = log_output_start(error);
    if (!status) status = role->prepare(daemon, error);
    rpc_metrics_register();
    if (!status) status = start(daemon->options, error);
    if (!status && role->trace_service)
        status = export_traces(daemon->options, role->trace_service, error);
    if (!status && role->errand) status = role->errand(daemon, error);
    if (!status) status = security_apply_server(&daemon->common->security, role->principal, error);
    if (!status) status = check_etcd(daemon, error);
    if (!status) status = check_etcd_json(daemon, error);
    if (!status) status = role->open_directory(daemon, error);
    if (!status) status = audit_by_default(daemon, error);
    if (status) return status;
    log_budget(&daemon->budget);
    const struct rpc_server_config config = {.listen = daemon->options->listen,
                                             .identity = daemon->identity,
                                             .share = new_client_share(daemon)};
    daemon->loop = security_loop_new();
    if (daemon->spares_first_loop) rpc_loop_take_no_connections(daemon->loop);
    daemon->signals = signals_watch(daemon->loop, signal_caught, daemon);
    daemon->server = rpc_server_new(daemon->loop, &config);
    client_share_unref(config.share);
    rpc_core_bound_calls(client_share_view(rpc_server_client_share(daemon->server)).bytes);
    daemon->health = rpc_health_new(daemon->server);
    cold_upgrade_announce(daemon->health);
    daemon->reflection = rpc_reflection_new(daemon->server);
    rpc_metrics_serve(daemon->server);
    if (role->principal != PRINCIPAL_PLACEMENT)
        daemon->activity = rpc_activity_service_new(daemon->loop, daemon->server);
    status = role->open(daemon, error);
    if (!status) status = serve_http(daemon, error);
    return status ? status : role->begin(daemon, error);
}

static void close_all(struct daemon *daemon) {
    isolation_watch_free(daemon->isolation);
    daemon->isolation = NULL;
    if (daemon->role->end) daemon->role->end(daemon);
    signals_free(daemon->signals);
    http_server_free(daemon->http);
    etcd_json_free(daemon->etcd_json);
    gateway_close(daemon->gateway);
    daemon->role->close(daemon);
    /* This ends the calls, and runs turns of the loop in which the role's services still work. */
    rpc_server_free(daemon->server);
    daemon->role->release(daemon);
    gateway_free(daemon->gateway);
    rpc_activity_service_free(daemon->activity);
    rpc_health_free(daemon->etcd_health);
    rpc_health_free(daemon->health);
    rpc_reflection_free(daemon->reflection);
    if (daemon->loop) rpc_loop_free(daemon->loop);
    storage_close(daemon->engine);
    buf_done(&daemon->engine_path);
    buf_done(&daemon->address);
    trace_file_close(trace_file);
    trace_file = NULL;
    audit_close();
}

/* It is no option, because only benchmarks have a use for it. */
static enum status load_delays(struct daemon *daemon, struct buf *error) {
    const char *names = getenv("BENCH_DELAYS_OFF");
    if (!names || !names[0]) return STATUS_OK;
    enum status status = delays_parse(names, error, &daemon->delays);
    if (status == STATUS_OK)
        log_warn("delays_off", "BENCH_DELAYS_OFF=%s", names);
    else
        buf_printf(error, " (in BENCH_DELAYS_OFF, separated by commas)");
    return status;
}

int daemon_main(struct daemon *daemon, const struct command_args *args) {
    const struct config_table *table = daemon->role->table;
    struct buf error = {0};
    signals_ignore_hangups(log_hangup);
    int loaded = common_load(table, args, daemon->common, daemon->common);
    if (loaded != COMMON_GO_ON) return loaded;
    enum status status = load_delays(daemon, &error);
    if (status == STATUS_OK) status = open_all(daemon, &error);
    if (status == STATUS_OK) {
        daemon->waiting_timer.fire = note_waiting;
        note_waiting(&daemon->waiting_timer);
        rpc_loop_run(daemon->loop);
        rpc_timer_stop(daemon->loop, &daemon->waiting_timer);
    } else if (status != STATUS_SHUTDOWN) {
        common_complain(table->command, &error);
        daemon->exit_code = common_exit_code(status);
    }
    close_all(daemon);
    config_free_values(table, daemon->common);
    buf_done(&error);
    if (daemon->exit_code != CMD_OK) return daemon->exit_code;
    log_info("stopped", "%s%s", daemon->log_name[0] ? "" : "role=",
             daemon->log_name[0] ? daemon->log_name : table->command);
    return CMD_OK;
}
