/* Metrics of the range store. */
#ifndef FLOTILLA_RANGE_METRICS_H
#define FLOTILLA_RANGE_METRICS_H

#include "base/telemetry/busiest.h"
#include "base/telemetry/metrics.h"
#include "range/limits.h"

#define RANGE_METRICS(X)                                                                           \
    X(range_turns_total, COUNTER, "turns", "loop iterations of all workers")                       \
    X(range_synced_turns_total, COUNTER, "turns", "worker iterations that needed an fsync")        \
    X(range_interim_turns_total, COUNTER, "turns", "iterations made during a slow fsync")          \
    X(range_inline_turns_total, COUNTER, "turns",                                                  \
      "iterations of idle workers that ran on the network thread")                                 \
    X(range_turn_us, HISTOGRAM, "us", "duration of a worker's iteration, without its disk write")  \
    X(range_requests_total, COUNTER, "requests",                                                   \
      "requests that workers took from their mailboxes")                                           \
    X(range_refused_busy_total, COUNTER, "requests", "requests refused because of overload")       \
    X(range_refused_late_total, COUNTER, "requests",                                               \
      "requests refused as busy because they could not have met their deadline")                   \
    X(range_refused_no_space_total, COUNTER, "requests",                                           \
      "writes refused because the disk is nearly full")                                            \
    X(range_refused_denied_total, COUNTER, "requests",                                             \
      "requests refused for lack of a permission")                                                 \
    X(range_refused_epoch_total, COUNTER, "requests", "requests refused for a stale epoch")        \
    X(range_refused_not_leader_total, COUNTER, "requests",                                         \
      "requests refused because this replica is not the leader")                                   \
    X(range_refused_locked_total, COUNTER, "requests", "requests sent back because of a lock")     \
    X(range_conflicts_total, COUNTER, "conflicts",                                                 \
      "commits refused because a key was written after their snapshot; see `admin contention`")    \
    X(range_lock_waits_total, COUNTER, "waits", "times that a request waited for a lock")          \
    X(range_reads_from_locks_total, COUNTER, "reads", "reads served from the locks of a commit")   \
    X(range_update_claims, GAUGE, "claims", "locks for update that are held or waited for")        \
    X(range_update_deadlocks_total, COUNTER, "transactions",                                       \
      "transactions that gave way at a lock for update to avoid a deadlock")                       \
    X(range_turns_lost_total, COUNTER, "transactions",                                             \
      "transactions that lost their turn at a key, because they kept it for too long")             \
    X(range_locks, GAUGE, "locks",                                                                 \
      "locks and escrows that transactions hold in this node's replicas")                          \
    X(range_expired_total, COUNTER, "requests", "requests whose deadline passed on this node")     \
    X(range_keys_expired_total, COUNTER, "keys", "keys that this node has expired as a leader")    \
    X(range_overdue_waits_total, COUNTER, "requests",                                              \
      "requests that waited because a key was overdue; expiry is behind")                          \
    X(range_deadline_searches_total, COUNTER, "searches",                                          \
      "searches of a range for keys that expire")                                                  \
    X(range_unknown_total, COUNTER, "requests", "writes answered with an unknown outcome")         \
    X(range_entries_proposed_total, COUNTER, "entries", "log entries proposed")                    \
    X(range_commands_proposed_total, COUNTER, "commands", "commands proposed")                     \
    X(range_commands_applied_total, COUNTER, "commands",                                           \
      "commands applied by this node's replicas")                                                  \
    X(range_row_cache_hits_total, COUNTER, "keys", "keys that writes found in the counter cache")  \
    X(range_row_cache_misses_total, COUNTER, "keys",                                               \
      "existing keys that writes had to read from the storage engine")                             \
    X(range_row_cache_borrowed_bytes, GAUGE, "bytes",                                              \
      "memory that the block cache has lent to the counter cache")                                 \
    X(range_row_cache_bytes, GAUGE, "bytes", "memory that the counter cache has taken")            \
    X(range_renewals_noted_total, COUNTER, "leases",                                               \
      "lease renewals that were kept in memory only")                                              \
    X(range_reads_total, COUNTER, "requests", "reads served")                                      \
    X(range_reads_leased_total, COUNTER, "requests", "reads served under a lease")                 \
    X(range_reads_permitted_total, COUNTER, "requests",                                            \
      "reads served from the rows that leaders keep, without a worker")                            \
    X(range_newest_rows_bytes, GAUGE, "bytes", "memory in which leaders keep their newest rows")   \
    X(range_reads_behind_writes_total, COUNTER, "requests",                                        \
      "gets that waited for a write of their key")                                                 \
    X(range_follower_read_rounds_total, COUNTER, "",                                               \
      "read indexes that followers got from their leaders")                                        \
    X(range_reads_stale_total, COUNTER, "requests", "stale reads served by any replica")           \
    X(range_groups_cut_total, COUNTER, "splits",                                                   \
      "splits inside a group of keys that had twice the range size")                               \
    X(range_surveyed_bytes_total, COUNTER, "bytes",                                                \
      "bytes read to measure ranges, with 64 for each row")                                        \
    X(range_splits_for_load_total, COUNTER, "splits", "splits of ranges because of their load")    \
    X(range_closings_total, COUNTER, "requests", "requests to close a timestamp for watches")      \
    X(range_closings_unproven_total, COUNTER, "watches",                                           \
      "watches whose range was woken because no majority confirmed its leader in time")            \
    X(range_watch_events_total, COUNTER, "events", "events sent to watches")                       \
    X(range_export_bytes_total, COUNTER, "bytes", "rows read for backups")                         \
    X(range_export_scans_total, COUNTER, "pages", "pages of rows for backups that needed a scan")  \
    X(range_apply_latency_us, HISTOGRAM, "us",                                                     \
      "time to apply one batch of entries, including the engine write")                            \
    X(range_commit_latency_us, HISTOGRAM, "us", "time from a command's proposal to its outcome")   \
    X(range_stage_mailbox_us, HISTOGRAM, "us", "time that a write spent in the worker's mailbox")  \
    X(range_stage_gather_us, HISTOGRAM, "us",                                                      \
      "time that a write waited to be batched into a log entry")                                   \
    X(range_stage_timestamp_us, HISTOGRAM, "us", "time that a write waited for its timestamp")     \
    X(range_stage_propose_us, HISTOGRAM, "us",                                                     \
      "time from a write's timestamp until its entry was sent")                                    \
    X(range_stage_fsync_us, HISTOGRAM, "us",                                                       \
      "time for a write's entry to reach the leader's disk")                                       \
    X(range_stage_quorum_us, HISTOGRAM, "us",                                                      \
      "time from sending a write's entry until it is applied")                                     \
    X(range_stage_apply_us, HISTOGRAM, "us", "time to apply the batch that holds a write")         \
    X(range_stage_reply_us, HISTOGRAM, "us",                                                       \
      "time from applying a write until its reply was sent")                                       \
    X(range_stage_total_us, HISTOGRAM, "us", "total time of a write at its leader")                \
    X(range_timestamp_latency_us, HISTOGRAM, "us", "latency of a request to the timestamp oracle") \
    X(range_raft_messages_sent_total, COUNTER, "messages", "Raft messages sent")                   \
    X(range_raft_appends_sent_total, COUNTER, "messages", "appends with entries sent")             \
    X(range_raft_empty_appends_sent_total, COUNTER, "messages",                                    \
      "appends without entries sent: probes and commit notifications")                             \
    X(range_raft_append_responses_sent_total, COUNTER, "messages", "responses to appends sent")    \
    X(range_raft_heartbeats_sent_total, COUNTER, "messages", "per-range heartbeats sent")          \
    X(range_raft_heartbeat_responses_sent_total, COUNTER, "messages",                              \
      "responses to per-range heartbeats sent")                                                    \
    X(range_raft_messages_received_total, COUNTER, "messages", "Raft messages processed")          \
    X(range_raft_messages_dropped_total, COUNTER, "messages",                                      \
      "Raft messages dropped: unknown range, stale replica, or obsolete")                          \
    X(range_raft_messages_refused_total, COUNTER, "messages",                                      \
      "invalid Raft messages, for which the stream was closed")                                    \
    X(range_raft_frames_dropped_total, COUNTER, "frames",                                          \
      "Raft and snapshot frames dropped because the mailbox was full")                             \
    X(range_snapshots_sent_total, COUNTER, "snapshots",                                            \
      "snapshots sent that a follower has installed")                                              \
    X(range_snapshots_failed_total, COUNTER, "snapshots",                                          \
      "snapshots abandoned by this node as their sender")                                          \
    X(range_snapshots_installed_total, COUNTER, "snapshots", "snapshots installed on this node")   \
    X(range_installation_mismatches_total, COUNTER, "installations",                               \
      "snapshots and restored tables that did not read back as they were sent")                    \
    X(range_snapshots_outrun_total, COUNTER, "snapshots",                                          \
      "snapshots that were outrun by writes, so that the log after them was dropped")              \
    X(range_snapshot_followers, GAUGE, "replicas",                                                 \
      "followers that are receiving a snapshot or catching up after one; the log is kept for "     \
      "them")                                                                                      \
    X(range_snapshot_bytes_sent_total, COUNTER, "bytes", "bytes of snapshots sent")                \
    X(range_snapshot_limit_bytes_per_s, GAUGE, "bytes/s",                                          \
      "rate limit of the worker that last sent a snapshot")                                        \
    X(range_log_entries_compacted_total, COUNTER, "entries", "log entries deleted")                \
    X(range_beats_sent_total, COUNTER, "beats",                                                    \
      "node heartbeats sent to other nodes, each covering all ranges")                             \
    X(range_questions_total, COUNTER, "messages",                                                  \
      "requests and responses on whether a replica still belongs to its range")                    \
    X(range_nodes_suspected_total, COUNTER, "nodes",                                               \
      "times that a worker saw another node fall silent or restart")                               \
    X(range_quiet, GAUGE, "ranges", "quiescent replicas, which neither tick nor send heartbeats")  \
    X(range_leaders, GAUGE, "ranges", "ranges led by this node")                                   \
    X(range_split_bytes, GAUGE, "bytes", "the size at which ranges currently split; 0: never")     \
    X(range_splits_total, COUNTER, "ranges", "splits applied by this node's replicas")             \
    X(range_merges_total, COUNTER, "ranges", "merges applied by this node's replicas")             \
    X(range_merges_rolled_back_total, COUNTER, "ranges",                                           \
      "merges rolled back by this node's replicas")                                                \
    X(range_migrations_total, COUNTER, "ranges", "replicas moved to another worker of this node")  \
    X(range_disk_read_us, HISTOGRAM, "us",                                                         \
      "time from a miss of the block cache until the worker has the result")                       \
    X(range_disk_reads_waiting, GAUGE, "reads", "reads that the disk threads have yet to finish")  \
    X(range_keys_swept_total, COUNTER, "keys",                                                     \
      "deleted keys garbage-collected by this node's replicas")                                    \
    X(range_comparisons_total, COUNTER, "ranges", "replica comparisons completed on this node")    \
    X(range_comparisons_damaged_total, COUNTER, "ranges",                                          \
      "comparisons in which replicas differed, or one could not be read")                          \
    X(range_comparisons_incomplete_total, COUNTER, "ranges",                                       \
      "comparisons in which a replica gave no hash")                                               \
    X(range_checksum_bytes_total, COUNTER, "bytes", "bytes read to compare replicas")              \
    X(range_compare_limit_bytes_per_s, GAUGE, "bytes/s", "rate limit in force for comparisons")    \
    X(range_replicas_removed_total, COUNTER, "ranges", "replicas deleted from this node")          \
    X(range_replicas, GAUGE, "ranges", "replicas on this node")

/* Nodes and ranges beyond the numbers have no figures of their own; the others count all. */
#define RANGE_FAMILIES(X)                                                                        \
    X(range_follower_append_us, HISTOGRAM, "us",                                                 \
      "time from sending an append until the follower has it on disk, by follower node", "node", \
      RANGE_LABELLED_NODES_MAX)                                                                  \
    X(range_write_us, HISTOGRAM, "us",                                                           \
      "total time of a write at its leader, for the 64 busiest ranges", "range", BUSIEST_MEMBERS)

METRICS_DECLARE(RANGE_METRICS)
METRIC_FAMILIES_DECLARE(RANGE_FAMILIES)
void range_metrics_register(void);
void range_families_register(void);

#endif
