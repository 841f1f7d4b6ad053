/* `flotilla placement`: the life of a placement driver's member.
 *
 * A fresh directory founds a cluster, or joins the members that --join leads to; later starts go on
 * as what the directory has become.
 *
 * Everything runs on the loop's thread: requests, the driver's turns, its synced writes. A signal
 * stops it as soon as another member leads, at once if none can: what it promised is on the disk.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/prng.h"
#include "cmd/commands.h"
#include "cmd/common.h"
#include "cmd/console/console.h"
#include "cmd/server/advertise.h"
#include "cmd/server/cluster_metrics.h"
#include "cmd/server/cold_upgrade.h"
#include "cmd/server/daemon.h"
#include "cmd/server/disk_watch.h"
#include "cmd/server/placement_backup.h"
#include "cmd/server/placement_join.h"
#include "cmd/server/plaintext.h"
#include "cmd/signals.h"
#include "placement/metrics.h"
#include "placement/report/upgrade.h"
#include "placement/state/settings.h"
#include "rpc/grpc/resolver.h"
#include "rpc/metrics.h"
#include "rpc/placement/member_service.h"
#include "rpc/placement/placement_service.h"
#include "rpc/security/login/join_service.h"
#include "rpc/security/policy_source.h"
#include "rpc/standard/health.h"
#include "rpc/standard/metrics_service.h"
#include "rpc/standard/reflection.h"
#include "storage/metrics.h"
#include "storage/rocksdb/rocksdb_engine.h"

/* The state is small: caches as for a data store would be wasted. */
#define BLOCK_CACHE_BYTES (8u * 1024u * 1024u)
#define WRITE_BUFFER_BYTES (16u * 1024u * 1024u)
/* For another member to take the lead at a clean stop: many round trips. */
#define HAND_OVER_US 1000000u

struct placement_options {
    struct common_options common;
    struct daemon_options daemon;
    char *data_dir, *listen, *advertise, *join, *ready_file, *split_keys, *replace_after, *paused;
    uint64_t replication_factor, birth_nodes, initial_ranges;
    uint64_t timestamp_window_ms, silence_ms, node_heartbeat_ms, min_free_bytes;
    uint64_t token_lifetime_s, election_timeout_ms;
    bool trust_clock;
    char *backup, *restore, *placement, *ca_dir;
    uint64_t restore_margin_ms;
    bool json;
};

#define PLACEMENT_U64(name, field, fallback, unit, minimum, maximum, help)                    \
    {                                                                                         \
        name, CONFIG_U64, offsetof(struct placement_options, field), fallback, unit, minimum, \
            maximum, help                                                                     \
    }
#define PLACEMENT_KIND(name, kind, field, fallback, help) \
    { name, kind, offsetof(struct placement_options, field), fallback, "", 0, 0, help }
#define PLACEMENT_TEXT(name, field, fallback, help) \
    PLACEMENT_KIND(name, CONFIG_TEXT, field, fallback, help)

static const struct config_option placement_option_table[] = {
    PLACEMENT_KIND(
        "data-dir", CONFIG_PATH, data_dir, "",
        "directory of this member's data; created when missing; required but for --backup"),
    PLACEMENT_KIND("listen", CONFIG_LISTEN, listen, "127.0.0.1:7001",
                   "address to serve on; port 0 takes a free one; 0.0.0.0 includes IPv6"),
    PLACEMENT_KIND("advertise", CONFIG_ADDRESS, advertise, "",
                   "address at which others reach this member; default: the bound one, unless that "
                   "is a wildcard such as 0.0.0.0"),
    PLACEMENT_KIND("join", CONFIG_ADDRESSES, join, "",
                   "addresses of members that are there, comma-separated: take part in their "
                   "cluster instead of founding one (first start only)"),
    PLACEMENT_KIND(
        "ca-dir", CONFIG_PATH, ca_dir, "",
        "directory of the certificate authority, to sign for nodes that have a join token"),
    PLACEMENT_KIND("ready-file", CONFIG_PATH, ready_file, "",
                   "file to write the bound address to, once this member serves"),
    PLACEMENT_U64("replication-factor", replication_factor, "3", "replicas", 1,
                  PLACEMENT_REPLICAS_MAX - 1, "replicas of each range; odd (first start only)"),
    PLACEMENT_U64("birth-nodes", birth_nodes, "0", "nodes", 0, PLACEMENT_NODES_MAX,
                  "nodes that must be alive before the ranges are made; 0: replication-factor "
                  "(first start only)"),
    PLACEMENT_U64("initial-ranges", initial_ranges, "0", "ranges", 0, PLACEMENT_INITIAL_RANGES_MAX,
                  "ranges at birth, cut evenly by the keys' first two bytes; 0: one, or as "
                  "--split-keys says (first start only)"),
    PLACEMENT_TEXT("split-keys", split_keys, "",
                   "keys to cut at instead, ascending, comma-separated; \\xHH for a byte, \\, for "
                   "a comma (first start only)"),
    PLACEMENT_U64("timestamp-window-ms", timestamp_window_ms, "3000", "ms", 10, 3600000,
                  "how far ahead the bound of the timestamps is persisted"),
    PLACEMENT_U64("election-timeout-ms", election_timeout_ms, "150", "ms", 100, 60000,
                  "silence after which members elect; drawn from once to twice this. It is also "
                  "the leader's lease, so it must exceed a round trip and a sync"),
    PLACEMENT_U64("node-silence-ms", silence_ms, "3000", "ms", 100, 3600000,
                  "a node not heard from for so long counts as down"),
    PLACEMENT_KIND(
        "replace-after", CONFIG_DURATION, replace_after, "10m",
        "the replicas of a node that was silent for so long are replaced (500ms, 10s, 10m, "
        "2h); the setting `replace-after` counts more"),
    PLACEMENT_KIND("paused", CONFIG_WORDS, paused, "none",
                   "schedulers that begin nothing until they are resumed: all, or names "
                   "(`flotilla admin schedulers list` has them)"),
    PLACEMENT_U64("node-heartbeat-ms", node_heartbeat_ms, "1000", "ms", 10, 60000,
                  "how often nodes report themselves"),
    PLACEMENT_U64("token-lifetime-s", token_lifetime_s, "3600", "s", 2, 86400,
                  "how long the token of a login by password lasts"),
    {"trust-clock", CONFIG_BOOL, offsetof(struct placement_options, trust_clock), "false", "", 0, 0,
     "this machine's clock is right although placement refused it as ahead; for one start only"},
    PLACEMENT_U64("min-free-bytes", min_free_bytes, "67108864", "bytes", 0, UINT64_C(1) << 50,
                  "refuse to start with less free space on the disk"),
    PLACEMENT_KIND("backup", CONFIG_PATH, backup, "",
                   "write the state of the running placement to this file, and exit"),
    PLACEMENT_KIND("placement", CONFIG_ADDRESSES, placement, "",
                   "members that --backup asks, comma-separated; default: --listen"),
    PLACEMENT_KIND("restore", CONFIG_PATH, restore, "",
                   "make an empty --data-dir the only member from this backup, and exit; all "
                   "former members must be gone"),
    PLACEMENT_U64("restore-margin-ms", restore_margin_ms, "60000", "ms", 0, 86400000,
                  "--restore: how far the lost members' clocks may have been ahead of this one"),
    PLACEMENT_KIND("json", CONFIG_BOOL, json, "false",
                   "--backup, --restore: one line of JSON, no text"),
    DAEMON_OPTIONS(struct placement_options),
    SECURITY_SERVER_OPTIONS(struct placement_options),
    COMMON_OPTIONS(struct placement_options),
};

static const struct config_table placement_table = {
    .command = "placement",
    .synopsis = "Runs the placement driver: it forms the cluster once enough nodes have "
                "registered, gives out node ids and timestamps, and knows which node leads which "
                "range. What a cluster is born with (replication factor, ranges) is fixed at the "
                "first start; later starts read it from the data directory. Run 1, 3 or 5 members, "
                "each with a directory and an address of its own: the first founds the cluster, "
                "the others join it.",
    .examples =
        "  flotilla placement --insecure --data-dir p1\n"
        "  flotilla placement --insecure --data-dir p1 --initial-ranges 16\n"
        "  flotilla placement --insecure --data-dir p2 --listen 127.0.0.1:7002 --join "
        "127.0.0.1:7001\n"
        "  flotilla placement --insecure --data-dir p1 --split-keys 'issuer/G,issuer/M,issuer/S'\n"
        "  flotilla placement --backup placement.backup --placement 127.0.0.1:7001\n"
        "  flotilla placement --restore placement.backup --data-dir p1-new\n",
    .options = placement_option_table,
    .option_count = OPTION_COUNT(placement_option_table),
};

struct placement_process {
    struct placement_options options;
    int exit_code;
    bool serves, leaving;
    struct buf engine_path, address;
    struct storage_engine *engine;
    struct member_identity identity;
    enum security_past past;
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct rpc_health *health;
    struct rpc_reflection *reflection;
    struct http_server *http;
    struct http_monitoring monitoring;
    struct console *console;
    struct member_service *members;
    struct placement_driver *driver;
    struct placement_service *service;
    struct join_service join;
    struct policy_source *policy;
    struct signals *signals;
    struct disk_watch disk;
    struct rpc_turn_hook version_hook; /* hooked in while the member serves */
};

static enum status check_options(const struct placement_options *options, struct buf *error) {
    if (options->restore[0] && (options->backup[0] || options->join[0])) {
        buf_printf(error, "--restore founds a new group: leave out --backup and --join");
        return STATUS_INVALID;
    }
    if (!options->data_dir[0] && !options->backup[0]) {
        buf_printf(error, "--data-dir: required, but given nowhere; only --backup does without");
        return STATUS_INVALID;
    }
    if (options->join[0] || options->advertise[0]) {
        enum status status =
            advertise_check(options->listen, options->advertise, "this member", error);
        if (status != STATUS_OK) return status;
    }
    const struct {
        const char *key, *value;
    } settings[] = {{"replace-after", options->replace_after}, {"paused", options->paused}};
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (settings[i].value[0] &&
            !placement_settings_check(slice_from_text(settings[i].key),
                                      slice_from_text(settings[i].value), error))
            continue;
        buf_printf(error, "%s--%s '%s' is none", error->len ? ": " : "", settings[i].key,
                   settings[i].value);
        return STATUS_INVALID;
    }
    if (options->split_keys[0] && options->initial_ranges > 0)
        log_warn("option_ignored", "option=--initial-ranges reason=\"--split-keys decides\"");
    return STATUS_OK;
}

static enum status open_engine(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    enum status status = common_make_data_directory(options->data_dir, error);
    if (status) return status;
    buf_printf(&process->engine_path, "%s/engine", options->data_dir);
    buf_append_byte(&process->engine_path, 0);
    const struct storage_rocksdb_config config = {
        .directory = (const char *)process->engine_path.data,
        .block_cache_bytes = BLOCK_CACHE_BYTES,
        .write_buffer_bytes = WRITE_BUFFER_BYTES,
        .min_free_bytes = options->min_free_bytes,
        .before_conversion = cold_upgrade_check_nodes,
        .way_out_when_damaged =
            "do not repair it and start no empty placement at this address: check the disk, set "
            "the directory aside, and replace this member, or --restore the last backup "
            "(docs/operations.md, Placement's directory is lost)",
    };
    return storage_rocksdb_open(&config, error, &process->engine);
}

/* A first start that may not speak plaintext leaves no directory behind. */
static enum status open_directory(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    const struct plaintext_server server = {.options = &options->common.security,
                                            .listen = options->listen,
                                            .placement = options->join};
    process->past = SECURITY_PAST_PLAINTEXT;
    bool exists = common_is_data_directory(options->data_dir);
    enum status status = exists ? open_engine(process, error) : STATUS_OK;
    if (!status && exists) {
        status = member_identity_past(process->engine, error, &process->past);
        if (status) buf_printf(error, " (--data-dir %s)", process->options.data_dir);
    }
    if (!status) status = plaintext_admit(&server, &process->past, error);
    if (!status && !exists) status = open_engine(process, error);
    return status;
}

/* Who this directory is. SHUTDOWN: a signal came while it waited to join. */
static enum status settle_identity(struct placement_process *process, struct buf *error) {
    struct member_identity *identity = &process->identity;
    enum status status = member_identity_start(process->engine, process->past, error, identity);
    if (status == STATUS_OK && identity->fresh && process->options.join[0]) {
        status = placement_join_cluster(process->loop, process->options.join, identity, error);
        if (status == STATUS_OK) status = member_identity_save(process->engine, identity);
    }
    if (status != STATUS_OK && status != STATUS_SHUTDOWN)
        buf_printf(error, " (--data-dir %s)", process->options.data_dir);
    return status;
}

static enum status open_driver(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    struct placement_config config;
    placement_config_defaults(&config);
    if (process->identity.member_id) { /* it has joined; who the others are comes with the log */
        config.member_id = process->identity.member_id;
        config.member_count = 0;
    }
    config.replication_factor = (uint32_t)options->replication_factor;
    config.birth_nodes = (uint32_t)options->birth_nodes;
    config.initial_ranges = options->initial_ranges ? (uint32_t)options->initial_ranges : 1;
    config.split_keys = options->split_keys;
    config.timestamp_window_ms = options->timestamp_window_ms;
    config.election_ticks = (uint32_t)(options->election_timeout_ms * 1000 / config.tick_us);
    config.silence_ms = options->silence_ms;
    config.node_heartbeat_ms = options->node_heartbeat_ms;
    (void)placement_parse_duration(
        slice_from_text(options->replace_after),
        &config.settings.replace_after_ms); /* check_options has looked at both */
    (void)placement_parse_schedulers(slice_from_text(options->paused), &config.settings.paused);
    config.trust_clock = options->trust_clock;
    config.seed = prng_seed_from_system();
    enum status status = placement_driver_open(
        &config, process->engine, member_service_transport(process->members), clock_system(),
        clock_monotonic_us(clock_system()), error, &process->driver);
    if (status && status != STATUS_INVALID)
        buf_printf(error, " (--data-dir %s)", options->data_dir);
    return status;
}

static void make_server(struct placement_process *process) {
    process->server = rpc_server_new(
        process->loop, &(struct rpc_server_config){.listen = process->options.listen});
    process->health = rpc_health_new(process->server);
    process->reflection = rpc_reflection_new(process->server);
    rpc_metrics_serve(process->server);
    process->members = member_service_new(process->loop, process->server, clock_system());
}

static void removed(void *ctx, struct slice text) {
    struct placement_process *process = ctx;
    log_error("placement_removed", "member=%" PRIu64 " reason=\"%.*s\"",
              process->identity.member_id, (int)text.len, (const char *)text.data);
    process->exit_code = CMD_FAILED;
    rpc_loop_stop(process->loop);
}

/* With a wildcard to listen on and nothing to advertise, a lone member is found by those who were
 * told its address, and by itself. */
static enum status start_member(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    const char *bound = (const char *)process->address.data;
    bool wildcard = advertise_is_wildcard(bound);
    char local[sizeof("127.0.0.1:65535")];
    snprintf(local, sizeof(local), "127.0.0.1:%u", rpc_server_port(process->server));
    const struct member_self self = {
        .cluster_id = process->identity.cluster_id,
        .member_id = process->identity.member_id ? process->identity.member_id : 1,
        .uuid = process->identity.uuid,
        .incarnation = placement_incarnation(process->identity.starts, prng_seed_from_system()),
        .address = options->advertise[0] ? options->advertise : (wildcard ? "" : bound),
        .name = "",
        .contacts = options->join[0] ? options->join : (wildcard ? local : bound),
    };
    return member_service_start(process->members, process->driver, &self, removed, process, error);
}

static enum status open_network(struct placement_process *process, struct buf *error) {
    process->service =
        placement_service_new(process->loop, process->server, process->driver, clock_system());
    process->join = (struct join_service){.loop = process->loop,
                                          .driver = process->driver,
                                          .clock = clock_system(),
                                          .ca_dir = process->options.ca_dir,
                                          .certs_dir = process->options.common.security.certs_dir};
    process->policy =
        policy_source_new(process->loop, process->server, process->driver, clock_system(),
                          (uint32_t)process->options.token_lifetime_s);
    process->console = console_new(process->loop, process->server, process->driver);
    enum status status = join_service_add(&process->join, process->server, error);
    if (!status) status = rpc_server_start(process->server, error);
    if (status) return status;
    placement_service_start(process->service);
    rpc_server_address(process->server, &process->address);
    buf_append_byte(&process->address, 0);
    return start_member(process, error);
}

static void explain_unready(void *ctx, struct buf *reason) {
    const struct placement_process *process = ctx;
    struct placement_member_list list;
    placement_driver_members(process->driver, rpc_loop_now_us(process->loop), &list);
    if (process->leaving)
        buf_printf(reason, "draining: this member hands the lead over and stops");
    else if (list.leader == 0 || (list.leader == list.self && !list.serves))
        buf_printf(reason, "no placement leader: this member reaches no majority; start the others "
                           "(`flotilla admin members list`), or check the network");
}

static void render_state(void *ctx, struct buf *out) {
    const struct placement_process *process = ctx;
    cluster_metrics_render(process->driver, rpc_loop_now_us(process->loop), out);
}

static enum status open_http(struct placement_process *process, struct buf *error) {
    process->http = http_server_new(process->loop, process->server);
    console_serve_http(process->console, process->http);
    process->monitoring = (struct http_monitoring){.role = "placement",
                                                   .explain_unready = explain_unready,
                                                   .render_state = render_state,
                                                   .ctx = process};
    return daemon_serve_http(&process->options.daemon, &process->options.common.security,
                             process->http, &process->monitoring, error);
}

static enum status tell_ready(struct placement_process *process, struct buf *error) {
    const char *address = (const char *)process->address.data;
    rpc_health_set(process->health, "", true);
    log_info("ready", "role=placement address=%s", address);
    return daemon_ready(process->options.ready_file, address, error);
}

static void drained(void *ctx) {
    rpc_loop_stop(((struct placement_process *)ctx)->loop);
}

static void left(void *ctx) {
    struct placement_process *process = ctx;
    rpc_server_drain(process->server, RPC_SERVER_DRAIN_US, drained, process);
}

/* The second signal does not wait for the hand-over, nor for calls in flight. */
static void signal_caught(void *ctx, uint32_t number) {
    struct placement_process *process = ctx;
    log_info("stopping", "role=placement signals=%u", number);
    process->leaving = true;
    if (process->health) rpc_health_end(process->health);
    if (process->serves && number == 1)
        member_service_leave(process->members, HAND_OVER_US, left, process);
    else
        rpc_loop_stop(process->loop);
}

static enum status open_all(struct placement_process *process, struct buf *error) {
    process->loop = security_loop_new();
    process->signals = signals_watch(process->loop, signal_caught, process);
    enum status status = settle_identity(process, error);
    if (!status) make_server(process);
    if (!status) status = open_driver(process, error);
    if (!status) status = open_network(process, error);
    if (!status) status = open_http(process, error);
    if (!status) status = tell_ready(process, error);
    return status;
}

static void close_all(struct placement_process *process) {
    disk_watch_stop(&process->disk);
    signals_free(process->signals);
    console_stop(process->console);
    http_server_free(process->http);
    policy_source_free(process->policy);
    member_service_stop(process->members);
    if (process->server) rpc_server_free(process->server);
    console_free(process->console);
    placement_driver_free(process->driver);
    placement_service_free(process->service);
    member_service_free(process->members);
    if (process->health) rpc_health_free(process->health);
    if (process->reflection) rpc_reflection_free(process->reflection);
    if (process->loop) rpc_loop_free(process->loop);
    storage_close(process->engine);
    buf_done(&process->engine_path);
    buf_done(&process->address);
    daemon_stop();
    config_free_values(&placement_table, &process->options);
}

static void follow_version(struct rpc_turn_hook *hook) {
    struct placement_process *process = CONTAINER_OF(hook, struct placement_process, version_hook);
    enum status status = member_identity_follow_version(
        process->engine, &process->identity, placement_driver_cluster_version(process->driver));
    if (status != STATUS_OK)
        fatal("cannot store the member's identity in %s: %s", process->options.data_dir,
              status_text(status));
}

static enum status serve(struct placement_process *process, struct buf *error) {
    enum status status =
        security_apply_server(&process->options.common.security, PRINCIPAL_PLACEMENT, error);
    if (!status) status = open_directory(process, error);
    if (!status) status = open_all(process, error);
    if (status) return status;
    process->serves = true;
    disk_watch_start(&process->disk, process->loop, process->options.data_dir, 0, NULL);
    process->version_hook.end_of_turn = follow_version;
    rpc_loop_add_idle_hook(process->loop, &process->version_hook);
    rpc_loop_run(process->loop);
    rpc_loop_remove_hook(process->loop, &process->version_hook);
    return STATUS_OK;
}

/* A file that is refused leaves no directory behind. */
static enum status restore(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    struct placement_backup backup = {0};
    if (log_level_current == LOG_INFO) log_set_level(LOG_ERROR);
    enum status status = placement_backup_load(options->restore, &backup, error);
    if (!status) status = open_engine(process, error);
    if (!status)
        status = placement_backup_install(&backup, process->engine, options->restore_margin_ms,
                                          options->json, error);
    placement_state_done(&backup.state);
    return status;
}

static enum status back_up(const struct placement_options *options, struct buf *error) {
    enum status status =
        security_apply_client(&options->common.security, &placement_table, options, error);
    if (status) return status;
    return placement_backup_save(options->placement[0] ? options->placement : options->listen,
                                 options->backup, options->json, error);
}

static enum status run(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    if (options->backup[0]) return back_up(options, error);
    return options->restore[0] ? restore(process, error) : serve(process, error);
}

static int cmd_placement(const struct command_args *args) {
    struct placement_process process = {0};
    struct buf error = {0};
    int loaded = common_load(&placement_table, args, &process.options, &process.options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    storage_metrics_register();
    placement_metrics_register();
    rpc_metrics_register();
    rpc_resolver_use_system();
    enum status status = check_options(&process.options, &error);
    if (!status) status = daemon_start(&process.options.daemon, &error);
    if (!status) status = run(&process, &error);
    if (status != STATUS_OK && status != STATUS_SHUTDOWN) {
        common_complain("placement", &error);
        process.exit_code = status == STATUS_INVALID ? CMD_USAGE : CMD_FAILED;
    }
    close_all(&process);
    buf_done(&error);
    if (process.exit_code == CMD_OK) log_info("stopped", "role=placement");
    return process.exit_code;
}

const struct command command_placement = {
    .name = "placement",
    .help = "placement driver: cluster birth, node ids, timestamps, range map",
    .run = cmd_placement,
    .table = &placement_table,
};
