/* A target in memory, with delays and failures from a seed. Several jobs may share one. */
#ifndef FLOTILLA_TESTS_BACKUP_MEMORY_OBJECTS_H
#define FLOTILLA_TESTS_BACKUP_MEMORY_OBJECTS_H

#include "base/prng.h"
#include "layers/backup/objects.h"

struct memory_object {
    char name[BACKUP_NAME_BYTES_MAX];
    struct buf bytes;
    uint64_t put; /* which of the store's puts has made it; 0: every listing has it */
};

/* May be changed at any time. */
struct memory_faults {
    double refused;        /* the share of calls that fail without effect */
    double reply_lost;     /* ... that take effect and report a timeout */
    double late;           /* ... that report a timeout and take effect afterwards */
    bool full;             /* puts fail with NO_SPACE */
    uint64_t delay_us_max; /* of each call */
    size_t page_names;     /* of a listing; 0 for the port's maximum */
    uint64_t
        unlisted_puts; /* listings lack so many of the last ones, back to a folder's last removal */
    const char *unreadable; /* gets of names with this prefix fail with IO; NULL: none */
};

struct memory_objects {
    struct backup_objects objects;
    struct memory_faults faults;
    struct memory_objects
        *twin; /* gets every put and removal, and has faults of its own; or NULL */
    struct memory_object *items; /* by name */
    size_t count, cap;
    uint64_t calls_made, bytes_read, puts;
    struct memory_call *calls;
    struct prng prng;
};

struct memory_objects *memory_objects_new(uint64_t seed);
/* The objects as they are now, without faults and calls. */
struct memory_objects *memory_objects_copy(const struct memory_objects *store);
void memory_objects_free(struct memory_objects *store);

/* Completes the calls that are due, cancelled ones too. Returns when it is next due: `now_us` if
 * callbacks made new calls, UINT64_MAX if there are none. */
uint64_t memory_objects_tick(struct memory_objects *store, uint64_t now_us);

/* Direct access, to inspect and to damage. */
struct buf *memory_objects_find(struct memory_objects *store, const char *name);
void memory_objects_set(struct memory_objects *store, const char *name, struct slice bytes);
void memory_objects_erase(struct memory_objects *store, const char *name);

#endif
