/* What a store may do with the free part of its disk, as whoever watches the disk says. */
#ifndef FLOTILLA_RANGE_DISK_ROOM_H
#define FLOTILLA_RANGE_DISK_ROOM_H

#include <stdbool.h>
#include <stdint.h>

struct range_store;

/* All zeros at the start. */
struct range_disk_room {
    bool long_logs;     /* a log may exceed log_entries_kept and log_bytes_kept, */
    uint64_t log_bytes; /* while all logs together take no more than this */
    /* Free beyond what the engine needs to go on. A full node spends a part on getting room. */
    uint64_t spare_bytes;
};

/* Any thread. It is cheap, and wakes no worker. */
void range_store_set_disk_room(struct range_store *store, struct range_disk_room room);

#endif
