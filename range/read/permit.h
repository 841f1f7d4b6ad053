/* A leader's *permit*: its table (table.h), and until when other threads may answer reads from it.
 * Folder-private.
 *
 *  P1  Only a leader has one. It ends with the leadership, with a change of the span or the worker,
 *      and whenever the range gets rows by other means than commands.
 *  P2  Between rounds of applying, the table agrees with the engine.
 *  P3  The worker holds `lock` to change the table, unless it has set `is_paused`. It sets that,
 *      under the lock, for each round. So whoever holds the lock and finds it clear may also read
 *      what only rounds change: the replica's descriptor, range state and applied timestamp, and
 *      the locks of its keys.
 *  P4  No other replica commits a write of these keys before `until_us`. That is withdrawn before
 *      any message leaves that could let one: a vote, a transfer, a change of replicas, or an entry
 *      that is no command, such as a split or an import.
 *  P5  While `until_us` is set, every write that is not applied is one that this leadership has put
 *      in flight on this worker (requests/in_flight.c). */
#ifndef FLOTILLA_RANGE_READ_PERMIT_H
#define FLOTILLA_RANGE_READ_PERMIT_H

#include "range/read/table.h"

#define RANGE_KEY_SAMPLES 16U /* of one tick */

/* A uniform sample (Vitter's algorithm R) that any number of readers add to. */
struct range_key_samples {
    _Atomic uint64_t count;
    struct buf keys[RANGE_KEY_SAMPLES]; /* under the permit's `samples_lock` */
};

/* What was read under a permit since its worker has last looked. */
struct range_permit_use {
    _Atomic uint64_t requests;
    _Atomic uint64_t extra_steps;   /* beyond those of small requests (stats/work.c) */
    struct range_key_samples asked; /* the keys of gets, and where scans begin */
    struct range_key_samples large; /* a key of each request with extra steps */
};

struct range_permit {
    struct idmap_node by_range; /* in store->permits, until it ends */
    pthread_rwlock_t lock;
    _Atomic uint64_t until_us; /* 0: it is withdrawn */
    bool is_paused;
    struct range_replica *replica; /* NULL: it has ended, and its table is being freed */
    struct range_table table;
    pthread_mutex_t samples_lock;
    uint64_t seed; /* of the samples */
    struct range_permit_use use;

    /* The worker's alone: */
    struct list_node in_worker; /* worker->reads->permits, or ->ended */
    struct list_node in_valid;  /* worker->reads->valid, while `until_us` is set */
    uint64_t charged_bytes;     /* to the store's room for rows */
    uint64_t write_credit;      /* how many more writes the table follows (keep.c) */
};

/* Of a store. */
struct range_permits {
    pthread_rwlock_t lock; /* is taken before a permit's */
    struct idmap by_range;
    _Atomic uint32_t count;
};

/* ---- permit.c ---- */

/* The leader's permit, which is made if it has none. */
struct range_permit *range_permit_make(struct range_replica *replica);
/* Of one that has ended, and whose table is empty. */
void range_permit_free(struct range_permit *permit);
/* Any thread. The range's permit, locked for reading, if that is valid at `now_us`. It never waits
 * for a worker. */
struct range_permit *range_permit_enter(struct range_store *store, uint64_t range_id,
                                        uint64_t now_us);
void range_permit_leave(struct range_permit *permit);
/* Around the worker's changes, outside of rounds. */
void range_permit_lock(struct range_permit *permit);
void range_permit_unlock(struct range_permit *permit);

/* ---- permit_use.c ---- */

/* With the permit entered. */
void range_permit_count_key(struct range_permit *permit, struct slice key);
void range_permit_count_request(struct range_permit *permit, struct slice some_key, uint64_t steps);

/* ---- keep.c ---- */

/* The state of a leader when the engine was read for it. */
struct range_fill_basis {
    uint64_t replica_id, permits_ended;
    uint64_t ts; /* the read shows every version up to it; 0: it fills nothing */
};

/* In the turn in which the engine, or its snapshot, is read at `at`. */
struct range_fill_basis range_keep_basis(const struct range_replica *replica, uint64_t at);
/* These offer what the engine has shown to the table. `replica` may be NULL. True: it is kept. */
bool range_keep_row(struct range_replica *replica, const struct range_fill_basis *basis,
                    struct slice key, const struct range_row *row);
void range_keep_page(struct range_replica *replica, const struct range_fill_basis *basis,
                     const struct range_scan *scan, const struct range_reply *page);
/* The table has answered so many keys or scans. */
void range_keep_note_reads(struct range_permit *permit, uint64_t reads);
/* Within a round: the key has got this version. */
void range_keep_write(struct range_permit *permit, struct slice key,
                      const struct mvcc_version *version);

/* ---- neighbours.c ---- */

/* A get has brought this key into the table. */
void range_neighbours_read(struct range_replica *replica, struct slice key, size_t value_len);

#endif
