/* What the kernel knows of this process: getrusage(2), and /proc/self as proc(5) describes it. */
#include "base/telemetry/prometheus.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/resources/descriptors.h"

/* Fields of /proc/self/stat. */
enum {
    STAT_NAME = 2,
    STAT_THREADS = 20,
    STAT_START_TICKS = 22,
    STAT_VIRTUAL_BYTES,
    STAT_RSS_PAGES
};

static void render(struct buf *out, const char *name, const char *type, const char *help,
                   double value) {
    prometheus_describe(out, name, type, help);
    buf_printf(out, "%s %.15g\n", name, value);
}

static void render_processor_time(struct buf *out) {
    struct rusage usage;
    ASSERT(getrusage(RUSAGE_SELF, &usage) == 0);
    render(out, "process_cpu_seconds_total", "counter", "processor time, user and system",
           (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
               (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6);
}

static void render_descriptors(struct buf *out) {
    render(out, "process_max_fds", "gauge", "limit on open files", descriptors_limit());
    DIR *directory = opendir("/proc/self/fd");
    if (!directory) return;
    int count = -1; /* one is the directory's own */
    for (const struct dirent *entry; (entry = readdir(directory));)
        count += entry->d_name[0] != '.';
    (void)closedir(directory); /* It was only read. */
    render(out, "process_open_fds", "gauge", "open files", count);
}

static bool read_stat(double fields[STAT_RSS_PAGES + 1]) {
    char line[1024];
    FILE *file = fopen("/proc/self/stat", "re");
    if (!file) return false;
    bool has_line = fgets(line, sizeof(line), file) != NULL;
    (void)fclose(file); /* It was only read. */
    /* The name stands in parentheses, and may have blanks. */
    const char *at = has_line ? strrchr(line, ')') : NULL;
    for (int field = STAT_NAME + 1; at && field <= STAT_RSS_PAGES; field++) {
        at = strchr(at + 1, ' ');
        if (at) fields[field] = strtod(at, NULL);
    }
    return at != NULL;
}

static double now_s(clockid_t clock) {
    struct timespec now;
    ASSERT(clock_gettime(clock, &now) == 0);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* The start time is made once: queries count its changes as restarts. */
static void render_age(double start_since_boot_s, struct buf *out) {
    static _Atomic int64_t start_unix_s;
    double uptime_s = now_s(CLOCK_BOOTTIME) - start_since_boot_s;
    if (start_unix_s == 0) start_unix_s = (int64_t)(now_s(CLOCK_REALTIME) - uptime_s);
    render(out, "process_start_time_seconds", "gauge", "Unix time at which the process started",
           (double)start_unix_s);
    render(out, "process_uptime_seconds", "gauge", "time since the process started", uptime_s);
}

void prometheus_render_process(struct buf *out) {
    render_processor_time(out);
    render_descriptors(out);
    double fields[STAT_RSS_PAGES + 1];
    if (!read_stat(fields)) return;
    render(out, "process_resident_memory_bytes", "gauge", "resident memory",
           fields[STAT_RSS_PAGES] * (double)sysconf(_SC_PAGESIZE));
    render(out, "process_virtual_memory_bytes", "gauge", "virtual memory",
           fields[STAT_VIRTUAL_BYTES]);
    render(out, "process_threads", "gauge", "threads", fields[STAT_THREADS]);
    render_age(fields[STAT_START_TICKS] / (double)sysconf(_SC_CLK_TCK), out);
}
