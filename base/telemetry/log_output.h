/* Where the lines of the log go. A pipe, socket or terminal blocks its writer for as long as its
 * reader hangs, so a server hands its lines to a thread, and drops those that find the queue full.
 * A regular file has no reader to wait for. It is written at once, so that a crash loses no line.
 *
 * Threads: any, unless stated. */
#ifndef FLOTILLA_BASE_TELEMETRY_LOG_OUTPUT_H
#define FLOTILLA_BASE_TELEMETRY_LOG_OUTPUT_H

#include "base/log.h"
#include "base/slice.h"
#include "base/status.h"
#include "base/telemetry/metrics.h"

#define LOG_QUEUE_BYTES_MAX ((size_t)256 << 10)

extern struct metric metric_log_lines_dropped_total;

/* From now on, no caller waits for a reader. Call it once. IO with a sentence: the thread cannot
 * start. */
enum status log_output_start(struct buf *error) MUST_CHECK;
/* Finds out whether the log goes to systemd's journal. Call it before there are other threads. */
void log_output_detect_journal(void);
/* What a line of that level begins with: its priority for the journal, such as "<4>", or else "".
 */
const char *log_output_priority(enum log_level level);
void log_output_line(struct slice line); /* with its line ending */
/* Waits until the queue is written, but for a second at most. Call it before the process ends. */
void log_output_flush(void);

/* ---- for log_writer.c ---- */
bool log_output_is_file(void);
void log_output_open_queue(uint8_t *buffers); /* two of LOG_QUEUE_BYTES_MAX, which it keeps */
/* Waits for lines, and writes them. Returns how many were dropped behind those. */
uint64_t log_output_write_queue(void);

#endif
