/* The flags of `flotilla node`. */
#ifndef FLOTILLA_SERVER_NODE_OPTIONS_H
#define FLOTILLA_SERVER_NODE_OPTIONS_H

#include "server/daemon.h"

struct node_options {
    struct common_options common;
    struct daemon_options daemon;
    char *data_dir, *advertise, *advertise_client, *placement, *name, *labels, *join_token;
    uint64_t disk_threads;
    uint64_t workers, slow_ms, tick_ms, heartbeat_ms, election_timeout_ms, quiesce_ms, drain_ms;
    uint64_t loop_threads;
    bool lease_reads, serve_clients, testing_short_retention;
    bool split_bytes_given, split_operations_given;
    bool retention_given, request_window_given; /* until the log has said that it is overridden */
    bool reserve_given, log_limit_given;
    uint64_t lease_drift_ppm, log_entries_kept, log_bytes_kept, snapshot_bytes_per_s, split_bytes,
        split_operations_per_s, retention_s, request_window_s;
    uint64_t compare_period_s, compare_bytes_per_s;
    uint64_t compaction_threads;
    uint64_t block_cache_bytes, write_buffer_bytes, min_free_bytes, reserve_free_bytes;
};

extern const struct config_table node_table;

/* What the table's bounds cannot say. INVALID, with the reason in `error`. */
enum status node_options_check(const struct node_options *options, struct buf *error);

#endif
