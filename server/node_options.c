#include "server/node_options.h"

#include <inttypes.h>
#include <string.h>

#include "base/control/settings.h"
#include "range/limits.h"
#include "range/store.h"
#include "server/client_loops.h"
#include "server/startup.h"

#define NODE_U64(...) DAEMON_U64(struct node_options, __VA_ARGS__)
#define NODE_KIND(...) DAEMON_KIND(struct node_options, __VA_ARGS__)

static const struct config_option node_option_table[] = {
    NODE_KIND("data-dir", CONFIG_PATH, data_dir, NULL,
              "directory of this node's data; created when missing"),
    NODE_KIND("listen", CONFIG_LISTEN, daemon.listen, "127.0.0.1:7101",
              "address to serve on; port 0 picks a free port; 0.0.0.0 includes IPv6"),
    NODE_KIND("advertise", CONFIG_ADDRESS, advertise, "",
              "address at which others reach this node; if empty, the bound address, unless that "
              "is a wildcard such as 0.0.0.0"),
    NODE_KIND("advertise-client", CONFIG_ADDRESS, advertise_client, "",
              "address at which clients reach this node, so that they can send it the requests for "
              "the ranges that it leads; if empty, only clients that were given its address do so"),
    NODE_KIND("placement", CONFIG_ADDRESSES, placement, "127.0.0.1:7001",
              "addresses of placement's members, comma-separated"),
    NODE_KIND(
        "name", CONFIG_TEXT, name, "",
        "name of this node; if empty, its address, or the name that `admin node rename` gave it"),
    NODE_KIND("labels", CONFIG_LABELS, labels, "",
              "location of this node, such as region=eu,zone=a,rack=7; replicas are spread over "
              "these labels"),
    NODE_KIND(
        "join-token", CONFIG_WORDS, join_token, "",
        "token from `flotilla admin join-token`, with which a new node fills its --certs-dir"),
    NODE_KIND("ready-file", CONFIG_PATH, daemon.ready_file, "",
              "file to write the bound address to, once this node serves"),
    NODE_KIND(
        "serve-clients", CONFIG_BOOL, serve_clients, "true",
        "also act as a router: serve clients at the same address, for every range of the cluster"),
    DAEMON_MEMORY_OPTION(struct node_options),
    NODE_U64("workers", workers, CONFIG_AUTO, "threads", 1, RANGE_WORKERS_MAX,
             "number of threads that run ranges; auto: one per two CPUs"),
    NODE_U64("compaction-threads", compaction_threads, CONFIG_AUTO, "threads", 1, 64,
             "number of threads that rewrite table files; auto: one per four CPUs"),
    CLIENT_LOOPS_OPTION(struct node_options, "one for every four CPUs"),
    NODE_U64("disk-threads", disk_threads, "32", "threads", RANGE_DISK_THREADS_MIN,
             RANGE_DISK_THREADS_MAX,
             "threads that read what is not in the block cache; up to as many reads wait for the "
             "disk at once"),
    NODE_U64("tick-ms", tick_ms, "10", "ms", 1, 1000, "interval of Raft's clock ticks"),
    NODE_U64("heartbeat-ms", heartbeat_ms, "50", "ms", 1, 10000,
             "interval between a leader's heartbeats"),
    NODE_U64(
        "election-timeout-ms", election_timeout_ms, "150", "ms", 10, 60000,
        "followers start an election after a random silence of between one and two times this"),
    NODE_U64("quiesce-ms", quiesce_ms, "150", "ms", 0, 3600000,
             "a range that is idle for this long quiesces, and stops its heartbeats; 0: never"),
    NODE_U64("drain-ms", drain_ms, "3000", "ms", 0, 600000,
             "how long a stopping node may take to hand over its leaderships"),
    NODE_KIND(
        "lease-reads", CONFIG_BOOL, lease_reads, "true",
        "serve reads under the leader's lease; if false, each read needs a round trip to a quorum"),
    NODE_U64("lease-drift-ppm", lease_drift_ppm, "10000", "ppm", 0, 500000,
             "the largest difference between the rates of two nodes' clocks that leases tolerate"),
    NODE_U64("slow-ms", slow_ms, "1000", "ms", 0, 600000,
             "log writes slower than this, with the time of each stage; 0: none"),
    NODE_U64("log-entries-kept", log_entries_kept, "20000", "entries", 1, 1000000000,
             "number of applied log entries to keep for followers that are behind, per range or, "
             "if it is larger, per 512 MiB of it"),
    NODE_U64("log-bytes-kept", log_bytes_kept, "33554432", "bytes", 1024, UINT64_C(1) << 40,
             "bytes of applied log to keep likewise for followers that are behind; the limit "
             "reached first applies. If neither flag is given, more is kept while that is cheaper "
             "than a snapshot and the disk has space"),
    NODE_U64("snapshot-bytes-per-s", snapshot_bytes_per_s, CONFIG_AUTO, "bytes/s", 1024,
             UINT64_C(1) << 40,
             "rate limit for the snapshots that this node sends; auto: 32 MiB/s, and more while "
             "the node has time to spare"),
    NODE_U64(
        "compare-period-s", compare_period_s, "86400", "s", 0, 365 * 86400ULL,
        "compare the replicas of every range that this node leads within this period; 0: never"),
    NODE_U64("compare-bytes-per-s", compare_bytes_per_s, CONFIG_AUTO, "bytes/s", 1024,
             UINT64_C(1) << 40,
             "rate limit for reading replicas to compare them; auto: enough for the node's data, "
             "and at least 8 MiB/s"),
    NODE_U64("retention-s", retention_s, SETTING_RETENTION_S_DEFAULT, "s", 0,
             SETTING_RETENTION_MS_MAX / 1000,
             "how long to keep versions after they are replaced or deleted; 0: forever, otherwise "
             "at least 600, twice the longest transaction. The setting `retention` overrides it"),
    NODE_U64("request-window-s", request_window_s, SETTING_REQUEST_WINDOW_S_DEFAULT, "s", 0, 0,
             "how long the ranges that this node leads remember request ids, 1200 to 86400. A "
             "write that is retried later may be applied twice. The setting `request-window` "
             "overrides it"),
    NODE_KIND(
        "testing-short-retention", CONFIG_BOOL, testing_short_retention, "false",
        "for tests of garbage collection: allow a short --retention-s and --request-window-s; "
        "longer transactions then fail, and later retries are applied again"),
    NODE_U64("split-bytes", split_bytes, "134217728", "bytes", 0, UINT64_C(1) << 40,
             "split a range that this node leads when it grows beyond this size; 0: never. Without "
             "this flag, the setting `range-size` applies"),
    NODE_U64("split-operations-per-s", split_operations_per_s, "20000", "/s", 0, 1000000000,
             "split a range by load when it exceeds this rate for ten seconds; 0: never. Without "
             "this flag, keys that commit together are separated only if that adds capacity"),
    NODE_U64(
        "block-cache-bytes", block_cache_bytes, CONFIG_AUTO, "bytes", 1048576, UINT64_C(1) << 40,
        "size of the storage engine's block cache, with the rows that leaders keep; auto: what the "
        "other shares of --memory leave"),
    NODE_U64(
        "write-buffer-bytes", write_buffer_bytes, CONFIG_AUTO, "bytes", 1048576, UINT64_C(1) << 40,
        "memory for writes not yet in table files; auto: a sixteenth of --memory, up to 32 MiB, "
        "or up to 128 MiB on a node that starts with over 128 GiB of data"),
    NODE_U64("min-free-bytes", min_free_bytes, "67108864", "bytes", 0, UINT64_C(1) << 50,
             "refuse to start with less free disk space than this"),
    NODE_U64("reserve-free-bytes", reserve_free_bytes, "1073741824", "bytes", 0, UINT64_C(1) << 50,
             "refuse new data and hand over leaderships below this much free disk space, capped at "
             "a quarter of the disk; the default grows with automatic write buffers; 0: never"),
    DAEMON_OPTIONS(struct node_options),
    DAEMON_ETCD_OPTIONS(struct node_options),
    DAEMON_TRACE_OPTIONS(struct node_options),
    SECURITY_SERVER_OPTIONS(struct node_options),
    COMMON_OPTIONS(struct node_options),
};

static void note_given(void *target, const char *name, bool on_command_line) {
    struct node_options *options = target;
    options->split_bytes_given |= strcmp(name, "split-bytes") == 0;
    options->split_operations_given |= strcmp(name, "split-operations-per-s") == 0;
    options->retention_given |= strcmp(name, "retention-s") == 0;
    options->request_window_given |= strcmp(name, "request-window-s") == 0;
    options->reserve_given |= strcmp(name, "reserve-free-bytes") == 0;
    options->log_limit_given |=
        strcmp(name, "log-entries-kept") == 0 || strcmp(name, "log-bytes-kept") == 0;
}

const struct config_table node_table = {
    .command = "node",
    .synopsis =
        "Runs a node: it keeps replicas of ranges in its data directory, takes part in their Raft "
        "groups, and serves routers and clients. At its first start it registers with the "
        "placement driver, which gives it an id; the data directory belongs to that cluster and id "
        "from then on. On SIGTERM it hands over its leaderships and stops.",
    .examples =
        "  flotilla node --insecure --data-dir n1 --listen 127.0.0.1:7101\n"
        "  flotilla node --insecure --data-dir n2 --listen 127.0.0.1:7102 --name left --labels "
        "zone=a\n"
        "  flotilla node --data-dir /var/lib/flotilla --listen 0.0.0.0:7101 --certs-dir certs \\\n"
        "      --advertise db1.example:7101 --placement p1.example:7001\n",
    TABLE_OPTIONS(node_option_table),
    .given = note_given,
};

enum status node_options_check(const struct node_options *options, struct buf *error) {
    if (options->heartbeat_ms < options->tick_ms) {
        buf_printf(error, "--heartbeat-ms (%" PRIu64 ") must be at least --tick-ms (%" PRIu64 ")",
                   options->heartbeat_ms, options->tick_ms);
        return STATUS_INVALID;
    }
    if (options->election_timeout_ms < 2 * options->heartbeat_ms) {
        buf_printf(error,
                   "--election-timeout-ms (%" PRIu64
                   ") must be at least twice --heartbeat-ms (%" PRIu64
                   "), or one late heartbeat costs an election",
                   options->election_timeout_ms, options->heartbeat_ms);
        return STATUS_INVALID;
    }
    const uint64_t retention_s_min = SETTING_RETENTION_MS_MIN / 1000;
    if (options->retention_s > 0 && options->retention_s < retention_s_min &&
        !options->testing_short_retention) {
        buf_printf(error,
                   "--retention-s (%" PRIu64 ") must be 0 or at least %" PRIu64
                   ", or the safe point may pass an open transaction",
                   options->retention_s, retention_s_min);
        return STATUS_INVALID;
    }
    const uint32_t window_s_min =
        options->testing_short_retention ? 1 : SETTING_REQUEST_WINDOW_MS_MIN / 1000;
    const uint32_t window_s_max = SETTING_REQUEST_WINDOW_MS_MAX / 1000;
    if (options->request_window_s < window_s_min || options->request_window_s > window_s_max) {
        buf_printf(error, "--request-window-s (%" PRIu64 ") must be %" PRIu32 " to %" PRIu32,
                   options->request_window_s, window_s_min, window_s_max);
        if (options->request_window_s < window_s_min)
            buf_printf(error, ", or a request that is still under way may be applied twice");
        return STATUS_INVALID;
    }
    enum status status =
        advertise_check_client(options->advertise_client, options->serve_clients, error);
    if (status != STATUS_OK) return status;
    return advertise_check(options->daemon.listen, options->advertise, "this node", error);
}
