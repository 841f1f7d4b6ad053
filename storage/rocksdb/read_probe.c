#include "storage/rocksdb/read_probe.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/numbers.h"

#define BLOCK_BYTES 4096U

static int open_table(DIR *directory) {
    for (const struct dirent *entry; (entry = readdir(directory));) {
        const char *suffix = strrchr(entry->d_name, '.');
        if (!suffix || strcmp(suffix, ".sst") != 0) continue;
        int fd = openat(dirfd(directory), entry->d_name, O_RDONLY | O_CLOEXEC | O_DIRECT);
        if (fd < 0 && errno == EINVAL)
            fd = openat(dirfd(directory), entry->d_name, O_RDONLY | O_CLOEXEC);
        if (fd >= 0) return fd;
    }
    return -1;
}

/* The clock picks the block, so that the device's own cache seldom has it. */
static uint32_t time_read(int fd) {
    _Alignas(BLOCK_BYTES) char block[BLOCK_BYTES];
    struct stat info;
    if (fstat(fd, &info) != 0 || info.st_size == 0) return 0;
    const uint64_t blocks = max_u64((uint64_t)info.st_size / BLOCK_BYTES, 1);
    const uint64_t began_us = clock_monotonic_us(clock_system());
    if (pread(fd, block, sizeof(block), (off_t)(began_us % blocks * BLOCK_BYTES)) <= 0) return 0;
    return (uint32_t)min_u64(clock_monotonic_us(clock_system()) - began_us + 1, UINT32_MAX);
}

uint32_t storage_read_probe(const char *directory) {
    DIR *listing = opendir(directory);
    if (!listing) return 0;
    const int fd = open_table(listing);
    (void)closedir(listing); /* it was only read */
    if (fd < 0) return 0;
    const uint32_t us = time_read(fd);
    (void)close(fd); /* likewise */
    return us;
}
