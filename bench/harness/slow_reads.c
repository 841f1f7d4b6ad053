/* A slow disk for LD_PRELOAD (slow_reads.py). While the file that SLOW_READS_FILE names exists,
 * each pread takes SLOW_READS_US microseconds longer, and appends its thread's name to the file. */
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define THREAD_NAME_BYTES 16u

/* False: reads are fast at present. */
static bool note_read(const char *path) {
    int file = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (file < 0) return false;
    char line[THREAD_NAME_BYTES + 1] = {0};
    (void)prctl(PR_GET_NAME, line); /* the name stays empty */
    size_t len = strlen(line);
    line[len++] = '\n';
    bool noted = write(file, line, len) == (ssize_t)len;
    return close(file) == 0 && noted;
}

static ssize_t read_slowly(int file, void *bytes, size_t len, off64_t offset) {
    const char *path = getenv("SLOW_READS_FILE");
    const char *delay_us = getenv("SLOW_READS_US");
    if (path && delay_us && note_read(path))
        (void)usleep((useconds_t)strtoul(delay_us, NULL, 10)); /* a signal only shortens it */
    return syscall(SYS_pread64, file, bytes, len, offset);
}

/* The names are given to the assembler, because the headers may map one onto the other. */
ssize_t slow_pread(int file, void *bytes, size_t len, off_t offset) __asm__("pread");
ssize_t slow_pread64(int file, void *bytes, size_t len, off64_t offset) __asm__("pread64");

ssize_t slow_pread(int file, void *bytes, size_t len, off_t offset) {
    return read_slowly(file, bytes, len, offset);
}

ssize_t slow_pread64(int file, void *bytes, size_t len, off64_t offset) {
    return read_slowly(file, bytes, len, offset);
}
