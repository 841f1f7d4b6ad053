/* `flotilla node`: a node's part in the life of a server (daemon.h).
 *
 * It is STARTING until placement has said who it is, for as long as that takes. It drains by
 * handing its leaders over within --drain-ms, and leaves by telling placement. A refusal by
 * placement, or another process in this node's place, stops it with exit code 1 and the reason on
 * the last log line. A node that is forgotten while it runs was told to go, and exits with 0.
 *
 * Data directory: engine/ (RocksDB, whose LOCK file keeps a second process out), and
 * placement-members (roster_file.h). */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "base/telemetry/process.h"
#include "layers/console/data.h"
#include "layers/console/leases.h"
#include "layers/ledger/rows/keys.h"
#include "layers/ledger/rows/protection.h"
#include "layers/ledger/rpc/abandoned_ledgers.h"
#include "layers/ledger/rpc/expiry.h"
#include "layers/ledger/rpc/paused_ledgers.h"
#include "layers/ledger/rpc/service.h"
#include "leases/reaper.h"
#include "placement/forgotten.h"
#include "program/signals.h"
#include "range/deadlines.h"
#include "range/drain.h"
#include "range/limits.h"
#include "range/metrics.h"
#include "router/interactive/interactive.h"
#include "router/metrics.h"
#include "rpc/activity/table.h"
#include "rpc/grpc/server/local.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/kv/kv_service.h"
#include "rpc/node/node_activity.h"
#include "rpc/node/node_lag.h"
#include "rpc/node/node_maintenance.h"
#include "rpc/node/node_service.h"
#include "rpc/placement/placement_client.h"
#include "rpc/router/router_runtime.h"
#include "rpc/security/login/join_client.h"
#include "rpc/security/policy_feed.h"
#include "server/client_loops.h"
#include "server/cluster_metrics.h"
#include "server/cold_upgrade.h"
#include "server/daemon.h"
#include "server/disk_watch.h"
#include "server/identity/node_identity.h"
#include "server/identity/node_predecessor.h"
#include "server/identity/node_role.h"
#include "server/identity/roster_file.h"
#include "server/node_options.h"
#include "server/startup.h"
#include "server/systemd.h"
#include "storage/disk_space.h"
#include "storage/metrics.h"

#define LEAVE_TIMEOUT_MS 300u
#define VERSION_RETRY_US 100000u
#define RESERVE_WRITE_BUFFERS 32u
/* Without an answer to its heartbeats for so long a node is not ready: longer than an election. */
#define PLACEMENT_SILENCE_US 5000000u

struct node_process {
    struct daemon daemon;
    struct node_options options;
    uint64_t logged_retention_ms, logged_window_ms;
    struct placement_identity identity;
    struct rpc_timer version_timer; /* until placement has told the cluster version */
    struct rpc_node *node;
    struct placement_client *placement;
    struct router_runtime *router;    /* for clients, and for orphan locks */
    struct kv_service *service;       /* NULL: clients are not served */
    struct kv_service *local_service; /* in its place then, for the console alone */
    struct console_leases *console;
    struct client_loops loops;
    struct policy_feed *policy;
    struct roster_file roster;
    struct node_role *role; /* NULL until it serves */
    struct range_oracle oracle;
    struct range_store *store;
    pthread_t *workers;
    pthread_t disk_threads[RANGE_DISK_THREADS_MAX];
    pthread_t background; /* range_store_run_background */
    pthread_t syncer;     /* range_store_run_syncs */
    uint32_t worker_count;
    struct disk_watch disk;
    struct rpc_catch_up *catch_up; /* from the first address book on */
    struct rpc_timer drain_timer;
    struct ledger_watch *ledger_watch;
    struct ledger_expiry ledger_expiry;
    struct range_drain drain;
};

static void name_in_log(struct node_process *process) {
    (void)snprintf(process->daemon.log_name, sizeof(process->daemon.log_name), "node=%" PRIu64,
                   process->identity.node_id); /* it fits */
}

/* ---- stopping ---- */

static void drain_step(struct rpc_timer *timer) {
    struct node_process *process = CONTAINER_OF(timer, struct node_process, drain_timer);
    struct range_drain *drain = &process->drain;
    uint64_t now_us = rpc_loop_now_us(process->daemon.loop);
    if (!range_drain_step(drain, now_us)) {
        rpc_timer_start(process->daemon.loop, timer, now_us + RANGE_DRAIN_POLL_US);
        return;
    }
    if (drain->left > 0)
        log_warn("drain_incomplete", "node=%" PRIu64 " leaders_left=%u after_ms=%" PRIu64,
                 process->identity.node_id, drain->left, process->options.drain_ms);
    else
        log_info("drained", "node=%" PRIu64 " leaders_kept=%u", process->identity.node_id,
                 drain->kept);
    daemon_drain(&process->daemon);
}

static void hand_over(void *ctx) {
    struct node_process *process = ctx;
    rpc_node_stop_proxies(process->node);
    range_drain_begin(&process->drain, process->store,
                      rpc_loop_now_us(process->daemon.loop) + process->options.drain_ms * 1000);
    process->drain_timer.fire = drain_step;
    drain_step(&process->drain_timer);
}

static void leave(void *ctx) {
    placement_client_leave(((struct node_process *)ctx)->placement, LEAVE_TIMEOUT_MS, daemon_stop,
                           ctx);
}

/* ---- serving ---- */

static void *run_worker(void *ctx) {
    process_name_thread("worker");
    range_worker_run(ctx);
    return NULL;
}

static void *run_background(void *ctx) {
    process_name_thread("background");
    range_store_run_background(ctx);
    return NULL;
}

static void *run_syncs(void *ctx) {
    process_name_thread("sync");
    range_store_run_syncs(ctx);
    return NULL;
}

static void *run_disk(void *ctx) {
    process_name_thread("disk");
    range_store_run_disk(ctx);
    return NULL;
}

static void address_known(void *ctx, const struct placement_node_address *node) {
    struct node_process *process = ctx;
    struct buf text = {0};
    buf_append(&text, node->address);
    rpc_node_set_address(process->node, node->node_id, buf_text(&text), node->incarnation);
    buf_done(&text);
}

static void end_book(void *ctx) {
    struct node_process *process = ctx;
    rpc_node_end_book(process->node);
    if (!process->catch_up && process->daemon.state <= DAEMON_SERVING)
        process->catch_up = rpc_catch_up_new(process->node);
}

static void store_role(void *ctx, struct slice role_copy) {
    struct node_process *process = ctx;
    if (process->role) node_role_store(process->role, role_copy); /* else the node is stopping */
}

static void fenced(void *ctx, struct slice text) {
    struct node_process *process = ctx;
    if (placement_says_forgotten(text)) {
        log_info("decommissioned", "node=%" PRIu64 " reason=\"%.*s\"", process->identity.node_id,
                 (int)text.len, (const char *)text.data);
        daemon_stop(&process->daemon);
        return;
    }
    log_error("fenced", "node=%" PRIu64 " reason=\"%.*s\"", process->identity.node_id,
              (int)text.len, (const char *)text.data);
    daemon_fail(&process->daemon);
}

static void log_overridden(bool *given, const char *name) {
    if (*given)
        log_warn(
            "node_options_ignored",
            "options=\"--%s\" reason=\"the cluster's setting overrides it; use `flotilla admin "
            "settings set %s VALUE`\"",
            setting_named(slice_from_text(name))->flag, name);
    *given = false;
}

static void settings_heard(void *ctx) {
    struct node_process *process = ctx;
    struct node_options *options = &process->options;
    const struct cluster_settings settings = range_store_settings(process->store);
    rpc_activity_set_idle_timeout(process->daemon.loop, settings.idle_lock_timeout_ms);
    if (settings.retention_ms != options->retention_s * 1000)
        log_overridden(&options->retention_given, "retention");
    if (settings.request_window_ms != options->request_window_s * 1000)
        log_overridden(&options->request_window_given, "request-window");
    if (settings.retention_ms != process->logged_retention_ms ||
        settings.request_window_ms != process->logged_window_ms)
        log_info("settings_in_force", "retention_s=%" PRIu64 " request_window_s=%" PRIu64,
                 settings.retention_ms / 1000, settings.request_window_ms / 1000);
    process->logged_retention_ms = settings.retention_ms;
    process->logged_window_ms = settings.request_window_ms;
}

_Static_assert(SETTING_RETENTION_MS_MIN == 2 * (ROUTER_TXN_TIMEOUT_US_MAX / 1000),
               "twice the longest transaction");
_Static_assert(SETTING_REQUEST_WINDOW_MS_MIN == 2 * (RANGE_TIMEOUT_US_MAX / 1000),
               "twice the longest time that a range works on a request");
_Static_assert(SETTING_REQUEST_WINDOW_MS_MAX == TXN_REQUEST_WINDOW_MS, "no record binds longer");

/* It is also how often leaders look for what has expired, so it follows a short window. */
static uint64_t attempt_life_ms(const struct node_options *options) {
    uint64_t quarter_ms = options->request_window_s * 1000 / 4;
    return quarter_ms < TXN_ATTEMPT_LIFE_MS ? quarter_ms : TXN_ATTEMPT_LIFE_MS;
}

static enum status open_store(struct node_process *process, struct buf *error) {
    const struct node_options *options = &process->options;
    struct range_store_config config = {
        .node_id = process->identity.node_id,
        .workers = process->daemon.budget.workers,
        .queue_bytes = process->daemon.budget.queue_bytes,
        .counter_cache_bytes = process->daemon.budget.counter_cache_bytes,
        .counter_loan_bytes =
            options->block_cache_bytes ? 0 : budget_loan_bytes(&process->daemon.budget),
        .lock_bytes_max = process->daemon.budget.rest_bytes / 2,
        .disk_threads = (uint32_t)options->disk_threads,
        .processors = process->daemon.budget.processors,
        .slow_us = options->slow_ms * 1000,
        .tick_us = options->tick_ms * 1000,
        .heartbeat_ticks = (uint32_t)(options->heartbeat_ms / options->tick_ms),
        .election_ticks = (uint32_t)(options->election_timeout_ms / options->tick_ms),
        .quorum_patience_ticks = (uint32_t)(RANGE_QUORUM_PATIENCE_MS / options->tick_ms),
        .delays = process->daemon.delays,
        .gather_apply_bytes = RANGE_GATHER_APPLY_BYTES,
        .quiesce_ticks =
            (uint32_t)((options->quiesce_ms + options->tick_ms - 1) / options->tick_ms),
        /* An operator who has raised --quiesce-ms wants ranges to stay awake. */
        .resting_leads_min =
            options->quiesce_ms <= options->election_timeout_ms ? RANGE_RESTING_LEADS_MIN : 0,
        .lease_drift_ppm = (uint32_t)options->lease_drift_ppm,
        .lease_reads = options->lease_reads,
        .log_entries_kept = options->log_entries_kept,
        .split_bytes = options->split_bytes,
        .follows_range_size = !options->split_bytes_given,
        .split_operations_per_s = options->split_operations_per_s,
        .weighs_load_splits = !options->split_operations_given,
        .retention_ms = options->retention_s * 1000,
        .request_window_ms = options->request_window_s * 1000,
        .attempt_life_ms = attempt_life_ms(options),
        .shared_log_bytes =
            min_u64(process->daemon.budget.rest_bytes / 8, RANGE_SHARED_LOG_BYTES_MAX),
        .log_bytes_kept = options->log_bytes_kept,
        .snapshot_bytes_per_s = options->snapshot_bytes_per_s,
        .compare_period_ms = options->compare_period_s * 1000,
        .compare_bytes_per_s = options->compare_bytes_per_s,
        .seed = prng_seed_from_system(),
        .protected_prefix = &ledger_protected_prefix,
    };
    const enum status status =
        range_store_open(&config, process->daemon.engine, rpc_node_transport(process->node),
                         &process->oracle, clock_system(), error, &process->store);
    if (status == STATUS_OK) range_deadlines_set_filter(process->store, ledger_deadlines_of_key);
    return status;
}

static void start_workers(struct node_process *process) {
    process->worker_count = range_store_worker_count(process->store);
    process->workers = memory_zalloc(sizeof(pthread_t) * process->worker_count);
    for (uint32_t i = 0; i < process->worker_count; i++) {
        struct range_worker *worker = range_store_worker(process->store, i);
        if (pthread_create(&process->workers[i], NULL, run_worker, worker) != 0)
            fatal("cannot start worker thread %u; raise the limit on threads (ulimit -u)", i);
    }
    for (uint32_t i = 0; i < process->options.disk_threads; i++)
        if (pthread_create(&process->disk_threads[i], NULL, run_disk, process->store) != 0)
            fatal("cannot start disk thread %u; raise the limit on threads (ulimit -u)", i);
    if (pthread_create(&process->background, NULL, run_background, process->store) != 0)
        fatal("cannot start the thread for snapshots; raise the limit on threads (ulimit -u)");
    if (pthread_create(&process->syncer, NULL, run_syncs, process->store) != 0)
        fatal("cannot start the thread for syncs; raise the limit on threads (ulimit -u)");
}

static void tell_ready(struct node_process *process) {
    struct buf error = {0};
    char fields[64];
    (void)snprintf(fields, sizeof(fields), "%s cluster=%016" PRIx64, process->daemon.log_name,
                   process->identity.cluster_id); /* it fits */
    rpc_health_set(process->daemon.health, "", true);
    if (daemon_ready(&process->daemon, fields, &error) != STATUS_OK) {
        log_error(process->daemon.state == DAEMON_SERVING ? "ready_file" : "etcd_not_served",
                  "error=\"%.*s\"", (int)error.len, (const char *)error.data);
        daemon_fail(&process->daemon);
    }
    buf_done(&error);
}

static void serve(struct node_process *process) {
    const struct placement_identity *identity = &process->identity;
    struct buf error = {0};
    if (open_store(process, &error) != STATUS_OK) {
        log_error("open_failed", "data_dir=%s reason=\"%.*s\"", process->options.data_dir,
                  (int)error.len, (const char *)error.data);
        daemon_fail(&process->daemon);
        goto out;
    }
    const enum status status = node_predecessor_save(
        process->daemon.engine, placement_client_incarnation(process->placement),
        (const char *)process->daemon.address.data);
    if (status != STATUS_OK)
        fatal("cannot store the node's identity in %s: %s", process->options.data_dir,
              status_text(status));
    range_store_hold_history(process->store, RANGE_HISTORY_ALL);
    range_store_set_phase(process->store, placement_client_phase(process->placement));
    process->daemon.state = DAEMON_SERVING;
    start_workers(process);
    struct rpc_identity rpc_identity = {
        .cluster_id = identity->cluster_id,
        .node_id = identity->node_id,
        .incarnation = placement_client_incarnation(process->placement),
        .client_address = process->options.advertise_client,
    };
    if (process->options.quiesce_ms == 0) rpc_node_keep_streams(process->node);
    rpc_node_start(process->node, process->store, &rpc_identity);
    process->ledger_watch =
        ledger_watch_new(process->daemon.loop, process->store, process->daemon.engine);
    process->role = node_role_new(process->daemon.engine, process->placement);
    placement_client_start_node(process->placement, &(struct placement_client_node){
                                                        .store = process->store,
                                                        .data_directory = process->options.data_dir,
                                                        .ctx = process,
                                                        .address = address_known,
                                                        .end_book = end_book,
                                                        .settings_heard = settings_heard,
                                                        .store_role = store_role,
                                                        .fenced = fenced,
                                                    });
    disk_watch_start(&process->disk, process->daemon.loop, process->options.data_dir,
                     process->options.reserve_free_bytes, !process->options.log_limit_given,
                     process->store);
    router_runtime_set_store(process->router, identity->node_id, process->store,
                             process->daemon.engine);
    ledger_expiry_start(&process->ledger_expiry, process->daemon.loop,
                        router_runtime_router(process->router), process->store);
    console_leases_start(process->console, router_runtime_router(process->router));
    kv_service_set_ready(process->service ? process->service : process->local_service, true);
    client_loops_set_store(&process->loops, identity->node_id, process->store);
    tell_ready(process);
out:
    buf_done(&error);
}

static void refuse_start(struct node_process *process, struct slice why) {
    log_error("refused", "by=placement data_dir=%s reason=\"%.*s\"", process->options.data_dir,
              (int)why.len, (const char *)why.data);
    daemon_fail(&process->daemon);
}

/* An old placement registers this node too, but its cluster could not read what the store
 * writes. */
static void version_came(void *ctx, enum status status, struct slice text,
                         const struct placement_client_map *map) {
    struct node_process *process = ctx;
    struct rpc_loop *loop = process->daemon.loop;
    if (process->daemon.state != DAEMON_STARTING) return; /* a signal came first */
    if (status != STATUS_OK) {
        rpc_timer_start(loop, &process->version_timer, rpc_loop_now_us(loop) + VERSION_RETRY_US);
    } else if (map->cluster_version >= CLUSTER_VERSION_OLDEST) {
        rpc_node_set_born(process->node, map->born);
        serve(process);
    } else {
        struct buf why = buf_from_slice(SLICE_LITERAL("an old member leads placement, and "));
        cold_upgrade_explain(&why);
        refuse_start(process, slice_from_buf(&why));
        buf_done(&why);
    }
}

static void ask_version(struct rpc_timer *timer) {
    struct node_process *process = CONTAINER_OF(timer, struct node_process, version_timer);
    placement_client_ranges(process->placement, &(struct placement_ranges_query){0}, version_came,
                            process);
}

static void registered(void *ctx, enum status status, struct slice text,
                       const struct placement_identity *identity) {
    struct node_process *process = ctx;
    if (process->daemon.state != DAEMON_STARTING) return; /* a signal came first */
    if (status != STATUS_OK) {
        refuse_start(process, text);
        return;
    }
    process->identity = *identity;
    name_in_log(process);
    status = node_identity_accepted(process->daemon.engine, &process->identity);
    if (status != STATUS_OK)
        fatal("cannot store the node's identity in %s: %s", process->options.data_dir,
              status_text(status));
    process->version_timer.fire = ask_version;
    ask_version(&process->version_timer);
}

/* ---- opening ---- */

/* Called before each attempt to get a certificate. */
static bool is_join_interrupted(void) {
    systemd_note_waiting();
    return signals_pending();
}

/* SHUTDOWN: a signal came while it waited for placement. */
static enum status obtain_certificate(const struct node_options *options, struct buf *error) {
    const struct join_config config = {
        .token = options->join_token,
        .placement = options->placement,
        .address = options->advertise[0] ? options->advertise : options->daemon.listen,
        .certs_dir = options->common.security.certs_dir,
        .interrupted = is_join_interrupted,
    };
    if (!config.token[0]) return STATUS_OK;
    if (!config.certs_dir[0]) {
        buf_printf(error,
                   "--join-token needs --certs-dir, where the key and the certificate are stored");
        return STATUS_INVALID;
    }
    if (options->name[0]) {
        buf_printf(error, "a join token names its node: leave out --name, and use `flotilla admin "
                          "node rename` afterwards");
        return STATUS_INVALID;
    }
    enum status status = common_make_directory(config.certs_dir, error);
    return status ? status : join_obtain_certificate(&config, error);
}

static enum status open_directory(void *ctx, struct buf *error) {
    struct node_process *process = ctx;
    const struct node_options *options = &process->options;
    const struct storage_rocksdb_config config = {
        .directory = options->data_dir,
        .block_cache_bytes = process->daemon.budget.block_cache_bytes,
        .write_buffer_bytes = process->daemon.budget.write_buffer_bytes,
        .stagger = prng_seed_from_system(),
        .key_filter_bytes = process->daemon.budget.key_filter_bytes,
        .compaction_threads = process->daemon.budget.compaction_threads,
        .min_free_bytes = options->min_free_bytes,
        .reserve_free_bytes = options->reserve_free_bytes,
        .before_conversion = cold_upgrade_before_node_converts,
        .conversion_ctx = options->placement,
    };
    enum security_past past;
    enum status status = daemon_admit(&process->daemon, &config, node_identity_past, error, &past);
    if (!status)
        status = node_identity_start(process->daemon.engine, past, error, &process->identity);
    process->daemon.identity.cluster_id = process->identity.cluster_id;
    process->daemon.identity.node_id = process->identity.node_id;
    name_in_log(process);
    return status;
}

static void range_map_came(void *ctx, bool born) {
    struct node_process *process = ctx;
    if (process->daemon.state != DAEMON_SERVING) return;
    rpc_node_set_born(process->node, born);
    rpc_health_set(process->daemon.health, "flotilla.v1.KeyValue", born);
    rpc_health_set(process->daemon.health, "flotilla.v1.Ledger", born);
}

/* The node as a router: a client that talks to it saves a hop, and two for what it leads itself. */
static enum status open_router(struct node_process *process, struct buf *error) {
    struct router_runtime_config config = {
        .placement = process->options.placement,
        .client = process->placement,
        .beside_store = true,
        .router = {.protected_prefix = &ledger_protected_prefix,
                   .seed = prng_seed_from_system(),
                   .delays = process->daemon.delays,
                   .slow_us = process->options.slow_ms * 1000,
                   .forward_nodes_min = ROUTER_FORWARD_NODES_MIN},
        .mapped = process->options.serve_clients ? range_map_came : NULL,
        .ctx = process,
    };
    enum status status = router_runtime_new(process->daemon.loop, &config, error, &process->router);
    if (status != STATUS_OK) return status;
    if (process->options.serve_clients) {
        process->service = kv_service_new(process->daemon.loop, process->daemon.server,
                                          router_runtime_router(process->router), &ledger_layer);
        kv_service_give_hints(process->service, router_runtime_nodes(process->router));
        kv_service_use_placement(process->service, router_runtime_placement(process->router));
        /* The port is open while placement is asked who this is; the router is not asked before
         * that is known, nor before the store is there. */
        kv_service_set_ready(process->service, false);
    } else {
        rpc_server_set_adds_local(process->daemon.server, true);
        process->local_service =
            kv_service_new(process->daemon.loop, process->daemon.server,
                           router_runtime_router(process->router), &ledger_layer);
        rpc_server_set_adds_local(process->daemon.server, false);
        kv_service_set_ready(process->local_service, false);
    }
    rpc_node_set_proxy(process->node, process->daemon.loop, router_runtime_router(process->router));
    console_data_serve(process->daemon.server);
    bool routes = process->service || process->options.daemon.etcd_listen[0];
    const struct client_loops_first first = {.loop = process->daemon.loop,
                                             .server = process->daemon.server,
                                             .router = routes ? &config : NULL,
                                             .only_etcd = !process->service,
                                             .cluster_id = &process->daemon.cluster_id,
                                             .node = process->node};
    uint32_t loops = process->daemon.budget.loop_threads;
    if (process->daemon.spares_first_loop) loops++;
    client_loops_start(&process->loops, loops, &first);
    return STATUS_OK;
}

static void tell_facts(void *ctx, struct rpc_node_facts *ret_facts) {
    const struct node_process *process = ctx;
    struct disk_space space = {0};
    /* What cannot be read is not known. */
    if (disk_space_read(process->options.data_dir, &space) != STATUS_OK)
        space = (struct disk_space){0};
    enum rpc_node_state state = RPC_NODE_STOPPING;
    if (process->daemon.state <= DAEMON_SERVING)
        state = process->daemon.state == DAEMON_SERVING ? RPC_NODE_SERVING : RPC_NODE_STARTING;
    *ret_facts = (struct rpc_node_facts){.state = state,
                                         .search = ledger_answer_search,
                                         .serves_clients = process->options.serve_clients,
                                         .advertise_client = process->options.advertise_client,
                                         .placement_answered_us =
                                             placement_client_answered_us(process->placement),
                                         .disk_bytes = space.total_bytes,
                                         .disk_free_bytes = space.free_bytes,
                                         .disk_at_reserve = process->disk.room != RANGE_ROOM_ROOMY,
                                         .budget = process->daemon.budget};
    if (state == RPC_NODE_SERVING) ret_facts->engine = process->daemon.engine;
}

static enum status open_node(void *ctx, struct buf *error) {
    struct node_process *process = ctx;
    const char *advertise = process->options.advertise;
    enum status status = node_predecessor_check(process->daemon.engine, process->daemon.loop,
                                                advertise, &process->identity, error);
    process->daemon.cluster_id = process->identity.cluster_id;
    if (status == STATUS_OK)
        status = daemon_check_placement(&process->daemon, process->options.placement, error);
    if (status != STATUS_OK) return status;
    process->node = rpc_node_new(process->daemon.loop, process->daemon.server);
    rpc_node_serve_maintenance(process->node);
    rpc_node_serve_activity(process->node);
    process->console = console_leases_new(process->daemon.loop, process->daemon.server);
    rpc_node_set_facts(process->node, tell_facts, process);
    status = placement_client_new(
        &(struct placement_client_config){.loop = process->daemon.loop,
                                          .addresses = process->options.placement},
        error, &process->placement);
    if (status == STATUS_OK) status = open_router(process, error);
    if (status == STATUS_OK)
        status = policy_feed_new(process->daemon.loop, process->daemon.server,
                                 process->options.placement, error, &process->policy);
    if (status == STATUS_OK) status = daemon_listen(&process->daemon, error);
    if (status != STATUS_OK) return status;
    placement_client_bind(process->placement, &process->daemon.cluster_id);
    if (process->policy)
        placement_client_bind(policy_feed_client(process->policy), &process->daemon.cluster_id);
    process->daemon.router = router_runtime_router(process->router);
    process->daemon.runtime = process->router;
    process->daemon.client_address = process->options.advertise_client;
    process->daemon.loops = &process->loops;
    process->daemon.logins = policy_feed_logins(process->policy);
    roster_file_start(&process->roster, process->options.data_dir, process->placement,
                      process->policy);
    client_loops_recall(&process->loops, slice_from_buf(&process->roster.line));
    if (advertise[0])
        buf_assign(&process->daemon.address, slice_make(advertise, strlen(advertise) + 1));
    process->oracle = placement_client_oracle(process->placement);
    return STATUS_OK;
}

static void render_state(void *ctx, struct buf *out) {
    const struct node_process *process = ctx;
    if (process->daemon.state == DAEMON_SERVING) cluster_metrics_render_lags(process->store, out);
}

static void explain_unready(void *ctx, struct buf *reason) {
    const struct node_process *process = ctx;
    const char *placement = process->options.placement;
    uint64_t answered_us = placement_client_answered_us(process->placement);
    uint64_t silent_us = rpc_loop_now_us(process->daemon.loop) - answered_us;
    if (process->daemon.state > DAEMON_SERVING)
        buf_printf(reason, "draining: this node is handing over its leaderships and will stop");
    else if (process->daemon.state < DAEMON_SERVING || answered_us == 0)
        buf_printf(reason, "starting: waiting for placement at %s; the log says why", placement);
    else if (silent_us > PLACEMENT_SILENCE_US)
        buf_printf(reason,
                   "no placement leader: %s has not answered for %" PRIu64
                   " s, so writes get no timestamps; check its members and the network",
                   placement, silent_us / 1000000);
    else if (process->options.serve_clients)
        router_runtime_explain_unmapped(process->router, reason);
    if (reason->len == 0) rpc_catch_up_explain(process->catch_up, reason);
}

static void list_nodes(void *ctx, struct buf *out) {
    rpc_node_list_peers(((const struct node_process *)ctx)->node, out);
}

static void fit_to_data(struct node_options *options, struct budget *budget) {
    struct buf path = {0};
    buf_printf(&path, "%s/engine", options->data_dir);
    budget_fit_data(budget, disk_space_of_files(buf_text(&path)));
    buf_done(&path);
    if (options->reserve_given) return;
    options->reserve_free_bytes =
        max_u64(options->reserve_free_bytes, RESERVE_WRITE_BUFFERS * budget->write_buffer_bytes);
}

/* An option that was given takes the place of its share, and leaves the others as they are. */
static void choose_budget(struct node_process *process) {
    struct node_options *options = &process->options;
    struct budget *budget = &process->daemon.budget;
    daemon_divide_budget(&process->daemon, BUDGET_NODE);
    if (!options->write_buffer_bytes) fit_to_data(options, budget);
    if (options->block_cache_bytes) budget->block_cache_bytes = options->block_cache_bytes;
    if (options->write_buffer_bytes) budget->write_buffer_bytes = options->write_buffer_bytes;
    if (options->workers) budget->workers = (uint32_t)options->workers;
    if (options->compaction_threads)
        budget->compaction_threads = (uint32_t)options->compaction_threads;
    if (options->loop_threads) budget->loop_threads = (uint32_t)options->loop_threads;
    process->daemon.spares_first_loop = budget->loop_threads >= CLIENT_LOOPS_BESIDE_RAFT_MIN;
}

static enum status prepare(void *ctx, struct buf *error) {
    struct node_process *process = ctx;
    storage_metrics_register();
    range_metrics_register();
    range_families_register();
    router_metrics_register();
    rpc_timing_register(process->options.slow_ms * 1000);
    lease_metrics_register();
    ledger_metrics_register();
    name_in_log(process);
    choose_budget(process);
    enum status status = node_options_check(&process->options, error);
    if (status == STATUS_OK && process->options.request_window_s < TXN_REQUEST_WINDOW_MS / 1000)
        log_warn("request_window_short",
                 "seconds=%" PRIu64 " risk=\"a write that is retried later is applied again\"",
                 process->options.request_window_s);
    return status ? status : obtain_certificate(&process->options, error);
}

static enum status begin(void *ctx, struct buf *error) {
    struct node_process *process = ctx;
    struct buf role_copy = {0};
    const enum status status = node_role_load(process->daemon.engine, error, &role_copy);
    const struct placement_registration registration = {
        .identity = process->identity,
        .advertise = (const char *)process->daemon.address.data,
        .version = common_version(),
        .name = process->options.name,
        .labels = process->options.labels,
        .role_copy = slice_from_buf(&role_copy),
    };
    if (status == STATUS_OK)
        placement_client_register(process->placement, &registration, registered, process);
    buf_done(&role_copy);
    return status;
}

/* ---- closing ---- */

static void end(void *ctx) {
    struct node_process *process = ctx;
    if (process->daemon.loop) rpc_timer_stop(process->daemon.loop, &process->drain_timer);
    if (process->daemon.loop) rpc_timer_stop(process->daemon.loop, &process->version_timer);
    disk_watch_stop(&process->disk);
    console_leases_stop(process->console);
    rpc_catch_up_free(process->catch_up);
    process->catch_up = NULL;
}

static void close_node(void *ctx) {
    struct node_process *process = ctx;
    if (process->store) {
        ledger_watch_free(process->ledger_watch);
        rpc_node_stop(process->node);
        ledger_expiry_stop(&process->ledger_expiry);
        router_runtime_unset_store(process->router);
        client_loops_unset_store(&process->loops);
        range_store_stop(process->store);
        for (uint32_t i = 0; i < process->worker_count; i++)
            ASSERT(pthread_join(process->workers[i], NULL) == 0);
        for (uint32_t i = 0; process->worker_count > 0 && i < process->options.disk_threads; i++)
            ASSERT(pthread_join(process->disk_threads[i], NULL) == 0);
        if (process->worker_count > 0) ASSERT(pthread_join(process->background, NULL) == 0);
        if (process->worker_count > 0) ASSERT(pthread_join(process->syncer, NULL) == 0);
    }
    node_role_free(process->role);
    process->role = NULL;
    policy_feed_free(process->policy);
}

static void release(void *ctx) {
    struct node_process *process = ctx;
    router_runtime_free(process->router);
    console_leases_free(process->console);
    if (process->placement) placement_client_free(process->placement);
    if (process->service) kv_service_free(process->service);
    kv_service_free(process->local_service);
    roster_file_done(&process->roster);
    if (process->store) range_store_free(process->store);
    client_loops_done(&process->loops);
    if (process->node) rpc_node_free(process->node);
    memory_free(process->workers);
}

static const struct daemon_role role = {
    .table = &node_table,
    .principal = PRINCIPAL_NODE,
    .trace_service = "flotilla-node",
    .prepare = prepare,
    .open_directory = open_directory,
    .open = open_node,
    .begin = begin,
    .hand_over = hand_over,
    .leave = leave,
    .end = end,
    .close = close_node,
    .release = release,
    .explain_unready = explain_unready,
    .render_state = render_state,
    .list_nodes = list_nodes,
};

static int cmd_node(const struct command_args *args) {
    struct node_process process = {.daemon = {.role = &role,
                                              .common = &process.options.common,
                                              .options = &process.options.daemon}};
    return daemon_main(&process.daemon, args);
}

const struct command command_node = {
    .name = "node",
    .help = "run a node, which stores replicas of ranges",
    .run = cmd_node,
    .table = &node_table,
};
