/* How full the disk of a directory is. */
#ifndef FLOTILLA_STORAGE_DISK_SPACE_H
#define FLOTILLA_STORAGE_DISK_SPACE_H

#include <stdint.h>

#include "base/status.h"

struct disk_space {
    uint64_t free_bytes;  /* for this process: without what is reserved for root */
    uint64_t total_bytes; /* of the file system, on the same terms: used and free */
};

/* Any thread; also sets the metrics storage_disk_*. IO: the directory cannot be asked. */
enum status disk_space_read(const char *directory, struct disk_space *ret_space) MUST_CHECK;

/* What a node keeps free. That is a quarter at most, so that small disks keep most of their room.
 */
static inline uint64_t disk_space_reserve(const struct disk_space *space, uint64_t wanted_bytes) {
    return wanted_bytes < space->total_bytes / 4 ? wanted_bytes : space->total_bytes / 4;
}

/* The size of the files in the directory itself; 0 if it cannot be read. */
uint64_t disk_space_of_files(const char *directory);

#endif
