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
#include "layers/console/console.h"
#include "placement/arrival.h"
#include "placement/metrics.h"
#include "placement/report/ignored.h"
#include "placement/report/upgrade.h"
#include "placement/state/settings.h"
#include "program/key_form.h"
#include "program/stop_deadline.h"
#include "rpc/http/hosts.h"
#include "rpc/placement/gateway_report.h"
#include "rpc/placement/member_service.h"
#include "rpc/placement/placement_service.h"
#include "rpc/placement/planner_thread.h"
#include "rpc/security/login/join_service.h"
#include "rpc/security/policy_source.h"
#include "server/bootstrap.h"
#include "server/cluster_metrics.h"
#include "server/cold_upgrade.h"
#include "server/daemon.h"
#include "server/disk_watch.h"
#include "server/startup.h"
#include "storage/metrics.h"

/* The state is small: caches as for a data store would be wasted. */
#define BLOCK_CACHE_BYTES (8u * 1024u * 1024u)
#define WRITE_BUFFER_BYTES (16u * 1024u * 1024u)
/* For another member to take the lead at a clean stop: many round trips. */
#define HAND_OVER_US 1000000u

struct placement_options {
    struct common_options common;
    struct daemon_options daemon;
    char *data_dir, *advertise, *join, *split_keys, *replace_after, *paused;
    uint64_t replication_factor, birth_nodes, initial_ranges;
    uint64_t timestamp_window_ms, silence_ms, node_heartbeat_ms, min_free_bytes;
    uint64_t token_lifetime_s, election_timeout_ms;
    struct key_form form;
    bool trust_clock, standby, safeguards, spread_leases, backup_user, insecure_console_data;
    char *backup, *restore, *placement, *ca_dir;
    char *console_hosts;
    uint64_t restore_margin_ms;
    char *bootstrap_file;
    bool bootstrap, json;
    struct placement_given given;
};

#define PLACEMENT_U64(...) DAEMON_U64(struct placement_options, __VA_ARGS__)
#define PLACEMENT_KIND(...) DAEMON_KIND(struct placement_options, __VA_ARGS__)

static const struct config_option placement_option_table[] = {
    PLACEMENT_KIND("data-dir", CONFIG_PATH, data_dir, "",
                   "this member's directory, created if missing; required except with --backup"),
    PLACEMENT_KIND("listen", CONFIG_LISTEN, daemon.listen, "127.0.0.1:7001",
                   "address to serve on; port 0 picks a free port; 0.0.0.0 includes IPv6"),
    PLACEMENT_KIND("advertise", CONFIG_ADDRESS, advertise, "",
                   "address at which others reach this member; if empty, the bound address, unless "
                   "that is a wildcard such as 0.0.0.0"),
    PLACEMENT_KIND("join", CONFIG_ADDRESSES, join, "",
                   "addresses of existing members, comma-separated: join their cluster instead of "
                   "creating one, or find them after a move"),
    PLACEMENT_KIND("bootstrap", CONFIG_BOOL, bootstrap, "false",
                   "if all members in --join say that they are empty, the first one creates the "
                   "cluster; give this and the same list to every member"),
    PLACEMENT_KIND("bootstrap-file", CONFIG_PATH, bootstrap_file, "",
                   "with --bootstrap: only a member that finds this file creates the cluster, and "
                   "it then removes the file"),
    PLACEMENT_KIND("ca-dir", CONFIG_PATH, ca_dir, "",
                   "directory of the CA, to issue certificates to nodes that have a join token"),
    PLACEMENT_KIND("insecure-console-data", CONFIG_BOOL, insecure_console_data, "false",
                   "show keys, values and ledgers in the console even without TLS, to anyone who "
                   "can reach it"),
    PLACEMENT_KIND("console-hosts", CONFIG_WORDS, console_hosts, "",
                   "further host names under which the console shows data without TLS, "
                   "comma-separated"),
    PLACEMENT_KIND("ready-file", CONFIG_PATH, daemon.ready_file, "",
                   "file to write the bound address to, once this member serves"),
    PLACEMENT_U64("replication-factor", replication_factor, "3", "replicas", 1,
                  PLACEMENT_REPLICAS_MAX - 1,
                  "replicas of each range, an odd number (first start only)"),
    PLACEMENT_U64("birth-nodes", birth_nodes, "0", "nodes", 0, PLACEMENT_NODES_MAX,
                  "nodes that must be up before the first ranges are created; 0: the replication "
                  "factor (first start only)"),
    PLACEMENT_U64("initial-ranges", initial_ranges, "0", "ranges", 0, PLACEMENT_INITIAL_RANGES_MAX,
                  "number of initial ranges, split evenly by the keys' first two bytes; 0: one, or "
                  "as --split-keys says (first start only)"),
    PLACEMENT_KIND("split-keys", CONFIG_TEXT, split_keys, "",
                   "split the initial ranges at these keys (ascending, comma-separated); write "
                   "\\xHH for any byte and \\, for a comma (first start only)"),
    KEY_FORM_TUPLE(struct placement_options, form),
    PLACEMENT_KIND("standby", CONFIG_BOOL, standby, "false",
                   "the cluster refuses clients until `standby follow` has filled it; give this to "
                   "every member, and run only this release (first start only)"),
    PLACEMENT_KIND(SETTING_SAFEGUARDS, CONFIG_BOOL, safeguards, "true",
                   "has no effect: the safeguards are always on, and cannot be turned off"),
    PLACEMENT_KIND(SETTING_SPREAD_LEASES, CONFIG_BOOL, spread_leases, "false",
                   "has no effect: the setting `spread-leases` is on unless you turn it off"),
    OPTION_OF(struct placement_options, "backup-user", CONFIG_BOOL, backup_user, "false", "", 0, 0,
              "begin with the user `backup`, who may only back up; give this to every member "
              "(first start only)",
              .flag_only = true),
    PLACEMENT_U64("timestamp-window-ms", timestamp_window_ms, "3000", "ms", 10, 3600000,
                  "how far ahead timestamps are reserved on disk"),
    PLACEMENT_U64("election-timeout-ms", election_timeout_ms, "150", "ms", 100, 60000,
                  "a member calls an election after 1 to 2 times this long without a leader; "
                  "also the leader's lease, so it must exceed a round trip plus a disk sync"),
    PLACEMENT_U64("node-silence-ms", silence_ms, "3000", "ms", 100, 3600000,
                  "a node that is silent for this long counts as down"),
    PLACEMENT_KIND("replace-after", CONFIG_DURATION, replace_after, SETTING_REPLACE_AFTER_DEFAULT,
                   "replace the replicas of a node that has been silent for this long (500ms, 10s, "
                   "10m, 2h); the setting `replace-after` overrides it"),
    PLACEMENT_KIND("paused", CONFIG_WORDS, paused, "none",
                   "schedulers that are paused while this member leads: all, or names from `admin "
                   "schedulers list`; `admin schedulers pause` holds for all members"),
    PLACEMENT_U64("node-heartbeat-ms", node_heartbeat_ms, "1000", "ms", 10, 60000,
                  "how often nodes send heartbeats"),
    PLACEMENT_U64("token-lifetime-s", token_lifetime_s, "3600", "s", 2, 86400,
                  "how long a password login stays valid"),
    OPTION_OF(struct placement_options, "trust-clock", CONFIG_BOOL, trust_clock, "false", "", 0, 0,
              "accept a clock that was refused as too far ahead; use for one start only",
              .flag_only = true),
    PLACEMENT_U64("min-free-bytes", min_free_bytes, "67108864", "bytes", 0, UINT64_C(1) << 50,
                  "refuse to start with less free disk space than this"),
    PLACEMENT_KIND("backup", CONFIG_PATH, backup, "",
                   "write the state of the running placement to this file, and exit"),
    PLACEMENT_KIND("placement", CONFIG_ADDRESSES, placement, "",
                   "with --backup: the members to ask, comma-separated; if empty, --listen"),
    PLACEMENT_KIND("restore", CONFIG_PATH, restore, "",
                   "restore this backup into an empty --data-dir as the only member, and exit; all "
                   "former members must be gone"),
    PLACEMENT_U64("restore-margin-ms", restore_margin_ms, "60000", "ms", 0, 86400000,
                  "with --restore: how far ahead the lost members' clocks may have been"),
    PLACEMENT_KIND("json", CONFIG_BOOL, json, "false",
                   "with --backup or --restore: print one line of JSON instead of text"),
    DAEMON_OPTIONS(struct placement_options),
    SECURITY_SERVER_OPTIONS(struct placement_options),
    COMMON_OPTIONS(struct placement_options),
};

static void note_given(void *target, const char *name, bool on_command_line) {
    struct placement_given *given = &((struct placement_options *)target)->given;
    given->replication_factor |= strcmp(name, "replication-factor") == 0;
    given->birth_nodes |= strcmp(name, "birth-nodes") == 0;
    given->ranges |= strcmp(name, "initial-ranges") == 0 || strcmp(name, "split-keys") == 0;
    given->replace_after |= strcmp(name, "replace-after") == 0;
    given->paused |= strcmp(name, "paused") == 0;
}

static const struct config_table placement_table = {
    .command = "placement",
    .synopsis =
        "Runs a member of the placement driver, which forms the cluster once enough nodes have "
        "registered, hands out node ids and timestamps, and tracks which node leads which range. "
        "The replication factor and the initial ranges are fixed at the first start; later starts "
        "read them from the data directory. Run 1, 3 or 5 members, each with its own directory and "
        "address: the first creates the cluster, and the others --join it.",
    .examples =
        "  flotilla placement --insecure --data-dir p1\n"
        "  flotilla placement --insecure --data-dir p1 --initial-ranges 16\n"
        "  flotilla placement --insecure --data-dir p2 --listen 127.0.0.1:7002 --join "
        "127.0.0.1:7001\n"
        "  flotilla placement --insecure --data-dir p1 --split-keys 'issuer/G,issuer/M,issuer/S'\n"
        "  flotilla placement --backup placement.backup --placement 127.0.0.1:7001\n"
        "  flotilla placement --restore placement.backup --data-dir p1-new\n",
    TABLE_OPTIONS(placement_option_table),
    .given = note_given,
};

struct placement_process {
    struct daemon daemon;
    struct placement_options options;
    struct member_identity identity;
    enum security_past past;
    struct console *console;
    struct member_service *members;
    struct placement_driver *driver;
    struct placement_service *service;
    struct rpc_gateway_service *gateways;
    struct placement_planner_thread *planner_thread;
    struct join_service join;
    struct policy_source *policy;
    struct disk_watch disk;
    struct rpc_turn_hook state_hook; /* hooked in while the member serves */
    bool flags_checked;              /* against the cluster's state */
    bool creates;                    /* the cluster, although it has --join */
};

static struct bootstrap_config bootstrap_of(const struct placement_options *options) {
    return (struct bootstrap_config){.listen = options->daemon.listen,
                                     .advertise = options->advertise,
                                     .members = options->join,
                                     .file = options->bootstrap_file};
}

static enum status check_bootstrap(const struct placement_options *options, struct buf *error) {
    const struct bootstrap_config config = bootstrap_of(options);
    if (options->bootstrap) return bootstrap_check(&config, error);
    if (!options->bootstrap_file[0]) return STATUS_OK;
    buf_printf(error, "--bootstrap-file needs --bootstrap");
    return STATUS_INVALID;
}

static enum status prepare(void *ctx, struct buf *error) {
    const struct placement_options *options = &((struct placement_process *)ctx)->options;
    storage_metrics_register();
    placement_metrics_register();
    if (options->restore[0] && (options->backup[0] || options->join[0])) {
        buf_printf(error, "--restore creates a new group: leave out --backup and --join");
        return STATUS_INVALID;
    }
    if (!options->data_dir[0] && !options->backup[0]) {
        buf_printf(error, "--data-dir is required, except with --backup");
        return STATUS_INVALID;
    }
    const struct slice no_host = http_hosts_first_invalid(options->console_hosts);
    if (no_host.len > 0) {
        buf_printf(error, "--console-hosts: '%.*s' is not a host name; give names like db1.example",
                   (int)no_host.len, (const char *)no_host.data);
        return STATUS_INVALID;
    }
    const bool may_be_alone = options->bootstrap && !strchr(options->join, ',');
    if ((options->join[0] && !may_be_alone) || options->advertise[0]) {
        enum status status =
            advertise_check(options->daemon.listen, options->advertise, "this member", error);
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
        buf_printf(error, "%s--%s '%s' is not valid", error->len ? ": " : "", settings[i].key,
                   settings[i].value);
        return STATUS_INVALID;
    }
    if (!options->safeguards) {
        buf_printf(error, "the safeguards are always on: remove --no-safeguards, or `safeguards: "
                          "false` from the configuration");
        return STATUS_INVALID;
    }
    if (options->split_keys[0] && options->initial_ranges > 0)
        log_warn("option_ignored", "option=--initial-ranges reason=\"--split-keys decides\"");
    return check_bootstrap(options, error);
}

static struct storage_rocksdb_config engine_config(const struct placement_options *options) {
    return (struct storage_rocksdb_config){
        .directory = options->data_dir,
        .block_cache_bytes = BLOCK_CACHE_BYTES,
        .write_buffer_bytes = WRITE_BUFFER_BYTES,
        .min_free_bytes = options->min_free_bytes,
        .before_conversion = cold_upgrade_before_member_converts,
        .way_out_when_damaged =
            "do not repair it or start an empty placement at this address: check the disk, set "
            "the directory aside, and replace this member, or --restore the last backup "
            "(docs/troubleshooting.md, Placement's data is lost)",
    };
}

/* A missing directory is created only after the wait, so that a restore can still put one there. */
static enum status open_with_bootstrap(struct placement_process *process,
                                       const struct storage_rocksdb_config *config,
                                       struct buf *error) {
    struct daemon *daemon = &process->daemon;
    struct bootstrap_config bootstrap = bootstrap_of(&process->options);
    const bool exists = common_is_data_directory(config->directory);
    bool is_fresh = true;
    if (!exists) bootstrap.awaited_dir = config->directory;
    enum status status =
        daemon_admit(daemon, exists ? config : NULL, member_identity_past, error, &process->past);
    if (!status && exists) status = member_identity_is_fresh(daemon->engine, error, &is_fresh);
    if (!status && is_fresh) status = bootstrap_decide(&bootstrap, error, &process->creates);
    if (status || exists) return status;
    return daemon_admit(daemon, config, member_identity_past, error, &process->past);
}

static enum status open_directory(void *ctx, struct buf *error) {
    struct placement_process *process = ctx;
    const struct storage_rocksdb_config config = engine_config(&process->options);
    if (process->options.bootstrap) return open_with_bootstrap(process, &config, error);
    return daemon_admit(&process->daemon, &config, member_identity_past, error, &process->past);
}

/* Who this directory is. SHUTDOWN: a signal came while it joined, perhaps with the answer. */
static enum status settle_identity(struct placement_process *process, struct buf *error) {
    struct member_identity *identity = &process->identity;
    enum status status =
        member_identity_start(process->daemon.engine, process->past, error, identity);
    if (status == STATUS_OK && identity->fresh && process->options.join[0] && !process->creates) {
        status = advertise_check(process->options.daemon.listen, process->options.advertise,
                                 "this member", error);
        if (status == STATUS_OK)
            status = daemon_check_placement(&process->daemon, process->options.join, error);
        if (status == STATUS_OK)
            status = placement_join_cluster(process->daemon.loop, process->options.join, identity,
                                            error);
        if (status == STATUS_OK) status = member_identity_save(process->daemon.engine, identity);
    }
    if (status == STATUS_OK && process->daemon.state == DAEMON_STOPPED) return STATUS_SHUTDOWN;
    if (status != STATUS_OK && status != STATUS_SHUTDOWN)
        buf_printf(error, " (--data-dir %s)", process->options.data_dir);
    return status;
}

static enum status open_driver(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    if (options->form.tuple &&
        !key_form_escape_tuples("--split-keys", &process->options.split_keys, error))
        return STATUS_INVALID;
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
    config.is_born_closed = options->standby;
    config.turns_switches_on = true;
    config.has_backup_user = options->backup_user;
    config.requires_tls = !security_accepts_plaintext();
    config.timestamp_window_ms = options->timestamp_window_ms;
    config.election_ticks = (uint32_t)(options->election_timeout_ms * 1000 / config.tick_us);
    config.silence_ms = options->silence_ms;
    config.node_heartbeat_ms = options->node_heartbeat_ms;
    settings_set(&config.settings, SLICE_LITERAL("replace-after"),
                 slice_from_text(options->replace_after));
    (void)placement_parse_schedulers(slice_from_text(options->paused),
                                     &config.settings.paused); /* checked */
    config.trust_clock = options->trust_clock;
    config.seed = prng_seed_from_system();
    enum status status = placement_driver_open(
        &config, process->daemon.engine, member_service_transport(process->members), clock_system(),
        clock_monotonic_us(clock_system()), error, &process->driver);
    if (status && status != STATUS_INVALID)
        buf_printf(error, " (--data-dir %s)", options->data_dir);
    return status;
}

static void removed(void *ctx, struct slice text) {
    struct placement_process *process = ctx;
    log_error("placement_removed", "member=%" PRIu64 " reason=\"%.*s\"",
              process->identity.member_id, (int)text.len, (const char *)text.data);
    daemon_fail(&process->daemon);
}

static void refused(void *ctx, struct slice text) {
    struct placement_process *process = ctx;
    enum status status =
        member_identity_undo_start(process->daemon.engine, process->past, &process->identity);
    if (status != STATUS_OK)
        fatal("cannot store the member's identity in %s: %s", process->options.data_dir,
              status_text(status));
    log_error("refused", "data_dir=%s reason=\"%.*s\"", process->options.data_dir, (int)text.len,
              (const char *)text.data);
    daemon_fail(&process->daemon);
}

static void checked(void *ctx) {
    struct daemon *daemon = ctx;
    struct buf error = {0};
    if (daemon->state != DAEMON_STARTING) return; /* a signal came first */
    rpc_health_set(daemon->health, "", true);
    if (daemon_ready(daemon, daemon->log_name, &error) != STATUS_OK) {
        log_error("ready_file", "error=\"%s\"", buf_text(&error));
        daemon_fail(daemon);
    }
    buf_done(&error);
}

/* With a wildcard to listen on and nothing to advertise, a lone member is found by those who were
 * told its address, and by itself. */
static enum status start_member(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    const char *bound = (const char *)process->daemon.address.data;
    bool wildcard = advertise_is_wildcard(bound);
    char local[sizeof("127.0.0.1:65535")];
    snprintf(local, sizeof(local), "127.0.0.1:%u", rpc_server_port(process->daemon.server));
    const struct member_self self = {
        .cluster_id = process->identity.cluster_id,
        .member_id = process->identity.member_id ? process->identity.member_id : 1,
        .uuid = process->identity.uuid,
        .incarnation = placement_incarnation(process->identity.starts, prng_seed_from_system()),
        .address = options->advertise[0] ? options->advertise : (wildcard ? "" : bound),
        .name = "",
        .contacts = options->join,
        .local = options->advertise[0] && options->join[0] ? options->advertise
                                                           : (wildcard ? local : bound),
    };
    const struct placement_newcomer newcomer = {.incarnation = self.incarnation,
                                                .address = slice_from_text(self.address),
                                                .contacts = slice_from_text(self.contacts)};
    placement_driver_arrive(process->driver, &newcomer);
    placement_service_start(process->service);
    const struct member_events events = {checked, refused, removed, process};
    return member_service_start(process->members, process->driver, &self, &events, error);
}

static enum status open_member(void *ctx, struct buf *error) {
    struct placement_process *process = ctx;
    enum status status = cold_upgrade_check_cluster(process->daemon.engine, error);
    if (!status) status = settle_identity(process, error);
    if (status) return status;
    process->members =
        member_service_new(process->daemon.loop, process->daemon.server, clock_system());
    status = open_driver(process, error);
    if (!status) status = bootstrap_remove_file(process->options.bootstrap_file, error);
    if (status) return status;
    process->planner_thread = placement_planner_thread_new(process->driver);
    process->service = placement_service_new(process->daemon.loop, process->daemon.server,
                                             process->driver, clock_system());
    process->gateways =
        rpc_gateway_service_new(process->daemon.loop, process->daemon.server, process->driver);
    process->join = (struct join_service){.loop = process->daemon.loop,
                                          .driver = process->driver,
                                          .clock = clock_system(),
                                          .ca_dir = process->options.ca_dir,
                                          .certs_dir = process->options.common.security.certs_dir};
    process->policy =
        policy_source_new(process->daemon.loop, process->daemon.server, process->driver,
                          clock_system(), (uint32_t)process->options.token_lifetime_s);
    process->console = console_new(process->daemon.loop, process->daemon.server, process->driver,
                                   process->options.insecure_console_data);
    status = join_service_add(&process->join, process->daemon.server, error);
    if (!status) status = daemon_listen(&process->daemon, error);
    if (status) return status;
    console_serve_http(process->console, process->daemon.http);
    http_server_allow_hosts(process->daemon.http, process->options.console_hosts);
    http_server_allow_hosts(process->daemon.http, process->options.advertise);
    http_server_allow_hosts(process->daemon.http, process->options.daemon.listen);
    http_server_allow_hosts(process->daemon.http, process->options.daemon.http_listen);
    return start_member(process, error);
}

static void explain_unready(void *ctx, struct buf *reason) {
    const struct placement_process *process = ctx;
    struct placement_member_list list;
    placement_driver_members(process->driver, rpc_loop_now_us(process->daemon.loop), &list);
    if (process->daemon.state > DAEMON_SERVING)
        buf_printf(reason, "draining: this member is handing over the leadership and will stop");
    else if (list.leader == 0 || (list.leader == list.self && !list.serves))
        buf_printf(reason, "no placement leader: this member cannot reach a majority; start the "
                           "others (`flotilla admin members list`), or check the network");
}

static void render_state(void *ctx, struct buf *out) {
    const struct placement_process *process = ctx;
    cluster_metrics_render(process->driver, rpc_loop_now_us(process->daemon.loop), out);
}

static void leave_old_leader(struct placement_process *process) {
    struct buf why = {0};
    cold_upgrade_explain(&why);
    log_error("refused", "data_dir=%s reason=\"an old member leads placement, and %s\"",
              process->options.data_dir, buf_text(&why));
    buf_done(&why);
    daemon_fail(&process->daemon);
}

static void follow_state(struct rpc_turn_hook *hook) {
    struct placement_process *process = CONTAINER_OF(hook, struct placement_process, state_hook);
    enum status status =
        member_identity_follow_version(process->daemon.engine, &process->identity,
                                       placement_driver_cluster_version(process->driver));
    if (status != STATUS_OK)
        fatal("cannot store the member's identity in %s: %s", process->options.data_dir,
              status_text(status));
    if (placement_driver_has_old_leader(process->driver) && process->daemon.state != DAEMON_STOPPED)
        leave_old_leader(process);
    if (!process->flags_checked) /* a member that joins learns the state only by and by */
        process->flags_checked = placement_log_ignored(process->driver, process->options.given);
}

static enum status begin(void *ctx, struct buf *error) {
    struct placement_process *process = ctx;
    disk_watch_start(&process->disk, process->daemon.loop, process->options.data_dir, 0, false,
                     NULL);
    process->state_hook.end_of_turn = follow_state;
    rpc_loop_add_idle_hook(process->daemon.loop, &process->state_hook);
    return STATUS_OK;
}

static void hand_over(void *ctx) {
    member_service_leave(((struct placement_process *)ctx)->members, HAND_OVER_US, daemon_drain,
                         ctx);
}

static void end(void *ctx) {
    struct placement_process *process = ctx;
    if (process->state_hook.end_of_turn)
        rpc_loop_remove_hook(process->daemon.loop, &process->state_hook);
    disk_watch_stop(&process->disk);
    console_stop(process->console);
}

static void close_member(void *ctx) {
    struct placement_process *process = ctx;
    policy_source_free(process->policy);
    member_service_stop(process->members);
}

static void release(void *ctx) {
    struct placement_process *process = ctx;
    console_free(process->console);
    placement_planner_thread_free(process->planner_thread);
    placement_driver_free(process->driver);
    placement_service_free(process->service);
    rpc_gateway_service_free(process->gateways);
    member_service_free(process->members);
}

/* A file that is refused leaves no directory behind. */
static enum status restore(struct placement_process *process, struct buf *error) {
    const struct placement_options *options = &process->options;
    struct placement_backup backup = {0};
    if (log_level_current == LOG_INFO) log_set_level(LOG_ERROR);
    enum status status = placement_backup_load(options->restore, &backup, error);
    if (!status) status = daemon_open_engine(&process->daemon, engine_config(options), error);
    if (!status)
        status = placement_backup_install(&backup, process->daemon.engine,
                                          options->restore_margin_ms, options->json, error);
    placement_state_done(&backup.state);
    return status;
}

static enum status back_up(const struct placement_options *options, struct buf *error) {
    stop_deadline_start("placement");
    enum status status =
        security_apply_client(&options->common.security, &placement_table, options, error);
    if (status) return status == STATUS_BUSY ? STATUS_INVALID : status; /* nothing restarts this */
    return placement_backup_save(options->placement[0] ? options->placement
                                                       : options->daemon.listen,
                                 options->backup, options->json, error);
}

static enum status back_up_or_restore(void *ctx, struct buf *error) {
    struct placement_process *process = ctx;
    const struct placement_options *options = &process->options;
    if (!options->backup[0] && !options->restore[0]) return STATUS_OK;
    enum status status = options->backup[0] ? back_up(options, error) : restore(process, error);
    return status ? status : STATUS_SHUTDOWN;
}

static const struct daemon_role role = {
    .table = &placement_table,
    .principal = PRINCIPAL_PLACEMENT,
    .prepare = prepare,
    .errand = back_up_or_restore,
    .open_directory = open_directory,
    .open = open_member,
    .begin = begin,
    .hand_over = hand_over,
    .end = end,
    .close = close_member,
    .release = release,
    .explain_unready = explain_unready,
    .render_state = render_state,
};

static int cmd_placement(const struct command_args *args) {
    struct placement_process process = {.daemon = {.role = &role,
                                                   .common = &process.options.common,
                                                   .options = &process.options.daemon,
                                                   .log_name = "role=placement"}};
    return daemon_main(&process.daemon, args);
}

const struct command command_placement = {
    .name = "placement",
    .help = "run a member of placement: range map, timestamps, balancing",
    .run = cmd_placement,
    .table = &placement_table,
};
