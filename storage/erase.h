/* Erasing: taking out of an engine's files what was deleted or overwritten under a prefix.
 *
 * A *search* counts the rows that still have such data. A *purge* searches, rewrites every file
 * that may hold rows which are deleted or may be forgotten (forget.h), and waits until the old
 * files are gone. It removes nothing that a reader could see. Both run in the background, one at a
 * time, and leave no state on the disk.
 *
 * Threads: any. */
#ifndef FLOTILLA_STORAGE_ERASE_H
#define FLOTILLA_STORAGE_ERASE_H

#include <stdatomic.h>

#include "storage/forget.h"

struct storage_erasure {
    uint64_t id;         /* chosen at random; not 0 */
    struct slice prefix; /* of user keys; not empty */
    /* From this user key on, a row counts if the prefix occurs anywhere in its key or value. */
    struct slice reserved_start;
    uint64_t ts; /* what was deleted or overwritten up to this timestamp is to go */
    bool purges;
    /* Whether a reserved key's value may have data of the prefix without naming it. Such a row
     * counts as a record if it was written up to `ts`. NULL: none may. */
    bool (*is_opaque)(struct slice key, struct slice value);
};

/* Never renumbered, like the phases: both are sent to other processes. */
enum storage_erase_count {
    STORAGE_ERASE_LIVE,        /* keys that have a value */
    STORAGE_ERASE_RESERVED,    /* reserved keys that have one */
    STORAGE_ERASE_LATER,       /* rows that were written or replaced after `ts` */
    STORAGE_ERASE_HISTORY,     /* rows that wait for the safe point, or for a sweep */
    STORAGE_ERASE_NOTED,       /* old versions that stay for the request record in their note */
    STORAGE_ERASE_RECORDS,     /* records of requests and transactions, and opaque rows */
    STORAGE_ERASE_LOCKS,       /* rows of `lock` in which the prefix occurs */
    STORAGE_ERASE_FORGETTABLE, /* rows that the next compaction may drop */
    STORAGE_ERASE_COUNTS,
};

enum storage_erase_phase {
    STORAGE_ERASE_UNKNOWN, /* it has not begun, or the engine has been reopened since */
    STORAGE_ERASE_WORKING,
    STORAGE_ERASE_WAITING, /* for a reader of old files, or for a staged installation */
    STORAGE_ERASE_DONE,
    STORAGE_ERASE_FAILED,  /* the engine could not read or write */
    STORAGE_ERASE_NO_ROOM, /* the disk is too full to rewrite the files */
};

struct storage_erase_result {
    enum storage_erase_phase phase;
    /* DONE. A purge counts before it rewrites, but the forgettable rows afterwards. */
    uint64_t counts[STORAGE_ERASE_COUNTS];
    uint64_t newest_ts; /* the safe point that the rows of HISTORY wait for */
};

/* BUSY: another is under way. UNSUPPORTED: the engine has no files. The erasure is copied. */
enum status storage_erase_begin(struct storage_engine *engine,
                                const struct storage_erasure *erasure) MUST_CHECK;
/* The results of the last few are kept. */
struct storage_erase_result storage_erase_result(struct storage_engine *engine, uint64_t id);

/* ---- for engines ---- */

/* The bounds of all rows of a family that belong to keys with the prefix, and of all bounds of
 * deleted spans that begin with it. */
void storage_erase_bounds(enum storage_family family, struct slice prefix, struct buf *ret_begin,
                          struct buf *ret_end);

struct storage_erase_host {
    struct storage_engine *engine;
    struct storage_forget_map *map;
    const _Atomic bool *stopping;
    enum status (*purge)(struct storage_engine *engine, const struct storage_erasure *erasure);
};

/* A whole search or purge, which replaces the result even if it fails. SHUTDOWN: `stopping` was
 * set. Other errors are the engine's. */
enum status storage_erase_run(const struct storage_erase_host *host,
                              const struct storage_erasure *erasure,
                              struct storage_erase_result *result) MUST_CHECK;

#endif
