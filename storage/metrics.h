/* What the real engine counts. The engine in memory counts nothing here: it has no clock. */
#ifndef FLOTILLA_STORAGE_METRICS_H
#define FLOTILLA_STORAGE_METRICS_H

#include "base/telemetry/metrics.h"

#define STORAGE_METRICS(X)                                                                         \
    X(storage_sync_latency_us, HISTOGRAM, "us", "latency of a synced write")                       \
    X(storage_buffered_latency_us, HISTOGRAM, "us", "latency of an unsynced write")                \
    X(storage_written_bytes_total, COUNTER, "bytes",                                               \
      "bytes of batches written, not counting compaction")                                         \
    X(storage_written_operations_total, COUNTER, "operations", "puts and deletes written")         \
    X(storage_syncs_total, COUNTER, "writes", "synced writes")                                     \
    X(storage_seeks_total, COUNTER, "seeks", "searches for a version of a key, or within a span")  \
    X(storage_ingests_total, COUNTER, "ingests", "bulk ingests committed")                         \
    X(storage_ingest_latency_us, HISTOGRAM, "us", "time to prepare and install a bulk ingest")     \
    X(storage_ingest_install_us, HISTOGRAM, "us",                                                  \
      "time to install a bulk ingest, during which its range is blocked")                          \
    X(storage_ingested_bytes_total, COUNTER, "bytes", "bytes of keys and values ingested in bulk") \
    X(storage_compaction_paused_us_total, COUNTER, "us",                                           \
      "time that compactions were paused to spare the disk")                                       \
    X(storage_backlog_percent, GAUGE, "percent",                                                   \
      "how far compactions have fallen behind; above 0, writes are slowed down")                   \
    X(storage_reclaims_total, COUNTER, "spans", "spans compacted to give their space back")        \
    X(storage_reclaims_skipped_total, COUNTER, "spans",                                            \
      "deleted spans left to ordinary compactions, because too many were waiting")                 \
    X(storage_trash_bytes, GAUGE, "bytes",                                                         \
      "size of deleted files that are still being freed gradually")                                \
    X(storage_disk_free_bytes, GAUGE, "bytes", "free space on the disk of the data directory")     \
    X(storage_disk_bytes, GAUGE, "bytes", "size of the disk of the data directory")                \
    X(storage_failures_total, COUNTER, "failures", "storage operations that failed")

METRICS_DECLARE(STORAGE_METRICS)

void storage_metrics_register(void); /* once, before threads start */

#endif
