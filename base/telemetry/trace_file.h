/* A sink of traces (trace.h) that writes them to a rotated file, a line of OTLP JSON each (otlp.h).
 *
 * Who emits only copies the trace into a queue; a thread encodes and writes. What finds the queue
 * full, or cannot be written, is lost and counted.
 *
 * Threads: open and close while nothing emits. */
#ifndef FLOTILLA_BASE_TRACE_FILE_H
#define FLOTILLA_BASE_TRACE_FILE_H

#include "base/status.h"
#include "base/telemetry/metrics.h"
#include "base/telemetry/otlp.h"

#define TRACE_FILE_QUEUE_MAX 256u /* traces */
#define TRACE_FILES_KEPT 3u       /* rotated ones */

struct trace_file;

struct trace_file_config {
    const char *path;              /* copied */
    uint64_t bytes_max;            /* it is rotated at this size */
    struct otlp_resource resource; /* its texts are borrowed until the close */
    uint64_t seed;                 /* of the ids of traces and spans */
};

/* IO with a sentence: the file cannot be written. */
enum status trace_file_open(const struct trace_file_config *config, struct buf *error,
                            struct trace_file **ret_file) MUST_CHECK;
void trace_file_close(struct trace_file *file); /* writes what waits; NULL is fine */

#define TRACE_FILE_METRICS(X)                                                        \
    X(trace_file_written_total, COUNTER, "traces", "traces written to --trace-file") \
    X(trace_file_lost_total, COUNTER, "traces",                                      \
      "traces dropped because the queue was full or the disk failed")

METRICS_DECLARE(TRACE_FILE_METRICS)
void trace_file_metrics_register(void); /* before threads start */

#endif
