/* The consistency check: each replica hashes its range as it is at one entry of the log.
 *
 *   CHECKSUM := check id u64 ‖ [mode u8, from RANGE_VERSION_FINALIZED on]
 *
 * The entry takes a snapshot of the engine, which is hashed beside the turns, a portion at a time.
 * Rows that an engine may have dropped by the range's safe point are left out, so it does not
 * matter which replica has compacted. Results stay in memory until later ones need their place.
 *
 * Paced jobs take turns, the oldest first, and together read compare_bytes_per_s. They wait between
 * their portions without a thread, so a snapshot waits for one portion at most. */
#ifndef FLOTILLA_RANGE_CHECKSUM_H
#define FLOTILLA_RANGE_CHECKSUM_H

#include <pthread.h>
#include <stdatomic.h>

#include "range/maintenance.h"

/* Under way or remembered, on one node. With so many under way a further check gets no result. */
#define RANGE_CHECKSUMS_MAX 16u
/* Of them, paced ones under way: the other places are for `admin check`. */
#define RANGE_CHECKSUMS_PACED_MAX 12u

struct range_checksum_job;
struct range_replica;
struct range_worker;

/* Never renumbered: they are in logs. */
enum range_checksum_mode {
    RANGE_CHECKSUM_ALONE = 0, /* not written; no verdict follows */
    RANGE_CHECKSUM_AT_ONCE,   /* for `admin check`, with a verdict (compare.h) */
    RANGE_CHECKSUM_PACED,     /* in the background, with a verdict */
};

struct range_checksum_entry {
    uint64_t check_id;
    enum range_checksum_mode mode;
};

/* Of a store. */
struct range_checksums {
    pthread_mutex_t lock; /* of all below, and of the jobs' results */
    struct range_checksum_job *jobs[RANGE_CHECKSUMS_MAX];
    uint32_t next;            /* the place that was taken longest ago */
    uint64_t begun;           /* jobs so far */
    _Atomic uint32_t paced;   /* paced jobs under way; read without the lock */
    uint64_t next_portion_us; /* no paced portion begins before */
    uint64_t emptied_us;      /* when a job last emptied the engine's cache; 0: never */
};

void range_checksums_init(struct range_checksums *checksums);
void range_checksums_done(struct range_checksums *checksums);
/* Any thread. Replaces `ret_result`. */
void range_checksums_get(struct range_checksums *checksums, uint64_t check_id,
                         struct range_checksum *ret_result);
/* Keys of the descriptor are being hashed: the engine must hear of no higher safe point. */
bool range_checksums_read(struct range_checksums *checksums,
                          const struct range_descriptor *descriptor);

uint32_t range_checksums_paced(struct range_checksums *checksums);
/* A paced job ends without a result, at its next portion. */
void range_checksums_cancel(struct range_checksums *checksums, uint64_t check_id);
/* Hands the next paced portion over, when it is this worker's and its time has come. */
void range_checksums_tick(struct range_worker *worker);

/* A range is due this long after its last comparison; the rest of the period is for the queue. */
static inline uint64_t range_checksum_cycle_ms(uint64_t period_ms) {
    return period_ms - period_ms / 4;
}

/* False: the replica may not propose now. */
bool range_checksum_propose(struct range_replica *replica, uint64_t check_id,
                            enum range_checksum_mode mode);
/* struct range_entry_type */
enum status range_checksum_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_checksum_alone(struct slice body);
/* Of a body that has passed range_checksum_check. */
struct range_checksum_entry range_checksum_entry_of(struct slice body);
/* Applies the entry at `index`. */
void range_checksum_begin(struct range_replica *replica, uint64_t index,
                          struct range_checksum_entry check);

#endif
