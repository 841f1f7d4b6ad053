/* A failed assertion is logged through this file, so nothing here asserts. Its mutex and condition
 * are of the default kind, whose calls cannot fail. */
#include "base/telemetry/log_output.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define FLUSH_PATIENCE_S 1

struct metric metric_log_lines_dropped_total = {
    .name = "log_lines_dropped_total",
    .unit = "lines",
    .help = "lines of the log that were dropped because standard error was not read",
    .kind = METRIC_COUNTER};

static int log_fd = STDERR_FILENO;
static bool is_journal;
static _Thread_local bool is_writer; /* its notice of a gap must not be dropped */

/* Callers fill one buffer while the thread writes the other. */
static struct {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    uint8_t *filling, *spare; /* NULL: there is no thread */
    size_t len;
    bool is_writing;
    uint64_t dropped; /* lines, since the log last said so */
} queue = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

void log_set_fd(int fd) {
    log_fd = fd;
}

/* The variable is inherited by processes whose output goes elsewhere, so it names the stream by its
 * device and inode (systemd.exec(5)). */
void log_output_detect_journal(void) {
    const char *journal = getenv("JOURNAL_STREAM");
    struct stat file;
    char stream[sizeof("18446744073709551615:18446744073709551615")];
    is_journal = false;
    if (!journal || fstat(log_fd, &file) != 0) return;
    (void)snprintf(stream, sizeof(stream), "%" PRIu64 ":%" PRIu64, (uint64_t)file.st_dev,
                   (uint64_t)file.st_ino); /* it fits */
    is_journal = strcmp(journal, stream) == 0;
}

const char *log_output_priority(enum log_level level) {
    static const char *const prefixes[] = {[LOG_DEBUG] = "<7>",
                                           [LOG_INFO] = "<6>",
                                           [LOG_WARN] = "<4>",
                                           [LOG_ERROR] = "<3>",
                                           [LOG_NONE] = ""};
    return is_journal ? prefixes[level] : "";
}

/* One write(2) for each line, so that those of processes that share a pipe do not mix. */
static void write_lines(struct slice lines) {
    while (lines.len > 0) {
        const uint8_t *end = memchr(lines.data, '\n', lines.len);
        ssize_t written =
            write(log_fd, lines.data, end ? (size_t)(end - lines.data) + 1 : lines.len);
        if (written > 0)
            lines = slice_make(lines.data + written, lines.len - (size_t)written);
        else if (written < 0 && errno == EAGAIN && is_writer) /* the next write tells a failure */
            (void)poll(&(struct pollfd){.fd = log_fd, .events = POLLOUT}, 1, -1);
        else if (written == 0 || errno != EINTR)
            return; /* nobody is left to tell that the log cannot be written */
    }
}

void log_output_open_queue(uint8_t *buffers) {
    pthread_mutex_lock(&queue.mutex);
    queue.filling = buffers;
    queue.spare = buffers + LOG_QUEUE_BYTES_MAX;
    pthread_mutex_unlock(&queue.mutex);
}

uint64_t log_output_write_queue(void) {
    is_writer = true;
    pthread_mutex_lock(&queue.mutex);
    queue.is_writing = false;
    pthread_cond_broadcast(&queue.changed);
    while (queue.len == 0)
        pthread_cond_wait(&queue.changed, &queue.mutex);
    uint8_t *full = queue.filling;
    size_t len = queue.len;
    uint64_t dropped = queue.dropped;
    queue.filling = queue.spare;
    queue.spare = full;
    queue.len = queue.dropped = 0;
    queue.is_writing = true;
    pthread_mutex_unlock(&queue.mutex);
    write_lines(slice_make(full, len));
    return dropped;
}

bool log_output_is_file(void) {
    struct stat file;
    return fstat(log_fd, &file) == 0 && S_ISREG(file.st_mode);
}

void log_output_line(struct slice line) {
    pthread_mutex_lock(&queue.mutex);
    bool is_queued = queue.filling && !is_writer;
    if (is_queued && queue.len + line.len <= LOG_QUEUE_BYTES_MAX) {
        memcpy(queue.filling + queue.len, line.data, line.len);
        queue.len += line.len;
        pthread_cond_broadcast(&queue.changed);
    } else if (is_queued) {
        queue.dropped++;
        atomic_fetch_add(&metric_log_lines_dropped_total.value, 1);
    }
    pthread_mutex_unlock(&queue.mutex);
    if (!is_queued) write_lines(line);
}

void log_output_flush(void) {
    struct timespec end;
    int late = clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_sec += FLUSH_PATIENCE_S;
    pthread_mutex_lock(&queue.mutex);
    while (!late && (queue.len > 0 || queue.is_writing))
        late = pthread_cond_clockwait(&queue.changed, &queue.mutex, CLOCK_MONOTONIC, &end);
    pthread_mutex_unlock(&queue.mutex);
}
