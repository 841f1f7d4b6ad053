#include "base/telemetry/process.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"

/* The second number of statm, in pages. */
static uint64_t resident_bytes(void) {
    char line[256];
    FILE *file = fopen("/proc/self/statm", "re");
    if (!file) return 0;
    const char *second = fgets(line, sizeof(line), file) ? strchr(line, ' ') : NULL;
    (void)fclose(file); /* it was only read */
    return second ? strtoull(second, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

static uint64_t used_us(clockid_t clock) {
    struct timespec used;
    ASSERT(clock_gettime(clock, &used) == 0);
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

struct process_usage process_usage(void) {
    return (struct process_usage){.resident_bytes = resident_bytes(),
                                  .processor_us = used_us(CLOCK_PROCESS_CPUTIME_ID)};
}

struct process_disk_usage process_disk_usage(void) {
    const uint64_t block_bytes = 512;
    struct rusage usage;
    ASSERT(getrusage(RUSAGE_SELF, &usage) == 0);
    return (struct process_disk_usage){.read_bytes = (uint64_t)usage.ru_inblock * block_bytes,
                                       .written_bytes = (uint64_t)usage.ru_oublock * block_bytes};
}

uint64_t process_thread_us(void) {
    return used_us(CLOCK_THREAD_CPUTIME_ID);
}

/* The first two numbers of schedstat, in nanoseconds. */
uint64_t process_thread_runnable_us(void) {
    char line[128];
    FILE *file = fopen("/proc/thread-self/schedstat", "re");
    if (!file) return 0;
    char *rest = fgets(line, sizeof(line), file);
    (void)fclose(file); /* it was only read */
    if (!rest) return 0;
    uint64_t running_ns = strtoull(rest, &rest, 10);
    return (running_ns + strtoull(rest, NULL, 10)) / 1000;
}

void process_name_thread(const char *format, ...) {
    char name[16];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(name, sizeof(name), format, arguments); /* A long name is cut. */
    va_end(arguments);
    (void)prctl(PR_SET_NAME, name); /* The thread works without one, too. */
}
