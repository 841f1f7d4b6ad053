/* The state of read/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_READ_INTERNAL_H
#define FLOTILLA_RANGE_READ_INTERNAL_H

#include "base/numbers.h"
#include "range/read/intervals.h"
#include "range/read/read.h"
#include "storage/mvcc.h"

struct txn_lock;

/* ---- closed_ts.c ---- */

/* Every version of the keys of a GET, SCAN or WATCH at or below this is there, and none will come:
 * the timestamp of the range's last command, or below the lowest lock on those keys. Like the next
 * function, it uses the worker's arena. */
uint64_t range_closed_ts_of(const struct range_replica *replica,
                            const struct range_request *request);
/* The lock that holds back the closed timestamp of a SCAN or WATCH. False: there is none. */
bool range_closed_ts_obstacle(const struct range_replica *replica,
                              const struct range_request *request, struct txn_lock *ret_lock);

/* ---- closing.c ---- */

/* Of a worker. */
struct range_closings {
    struct list_node timed;   /* requests that wait for the oracle, or for their turn */
    struct list_node probing; /* requests that wait for other nodes */
    struct idmap by_number;   /* all of them */
    uint64_t number;          /* of the last request; each run starts at random */
    uint32_t question_count;  /* in those that wait */
};

/* ---- counted.c ---- */

#define RANGE_COUNTED_MAX 32U /* of a worker */

/* The state whose keys are counted. */
struct range_count_key {
    uint64_t range_id, replica_id;
    uint64_t ts; /* 0: the count is not to be remembered */
};

struct range_counted {
    struct range_count_key key;
    struct buf start, end; /* empty end: no end */
    uint64_t count;
};

void range_counted_done(struct range_worker *worker);

/* ---- effects.c ---- */

/* Of a worker. */
struct range_worker_effects {
    uint8_t *ring;  /* NULL until there is an effect */
    size_t bytes;   /* of the ring */
    uint64_t end;   /* position behind the newest; positions only grow, and 0 is none */
    uint64_t first; /* no earlier position is in the ring */
    bool followed;  /* by a backup, once: the ring is larger, and has request records too */
};

/* Of a replica. */
struct range_replica_effects {
    uint64_t newest;     /* position; 0: none is known */
    uint64_t highest_ts; /* no version of the range is above it */
    uint64_t lost_ts;    /* a search from below it is known to need effects that are forgotten */
    uint64_t unnoted_ts; /* no request record that the chain lacks is above it */
    bool observed;       /* false: `highest_ts` is unknown, but for the last command's timestamp */
};

/* A search for the versions of [start, end) with timestamps in (after, until]. */
struct range_effects_search {
    struct slice start, end; /* empty end: no end */
    uint64_t after, until;
    uint32_t most;
    bool records;  /* it seeks request records as well */
    bool unsorted; /* any order will do */
    /* Its results: */
    struct range_effect *found; /* in the arena, in order of time, then of keys */
    uint32_t count;
    uint64_t passed; /* effects that were looked at, those of other keys included */
};

/* A backup follows ranges of this worker. It invalidates the keys of earlier results. */
void range_effects_follow(struct range_worker *worker);

/* False: some are forgotten by now, or there are more than `most`. */
bool range_effects_find(const struct range_replica *replica, struct arena *arena,
                        struct range_effects_search *search);

/* The question whether some keys have any version above a timestamp. */
struct range_effects_suspect {
    struct range_interval keys;
    uint64_t after;
    bool suspected; /* the answer; true: they have one, or their effects are forgotten */
};

/* Answers all of them in one pass, and returns how many effects it has looked at. It reorders the
 * pointers. */
uint64_t range_effects_sift(const struct range_replica *replica,
                            struct range_effects_suspect **suspects, uint32_t count);

/* ---- export.c ---- */

/* The EXPORT's index is applied. It is answered, or waits for a lock. */
void range_export_serve(struct range_pending *pending, const struct range_request *request);
/* Answers a watch that exports with its rows up to `closed`, frees it, and adds to `steps`. False:
 * there is nothing for it yet. */
bool range_export_tell(struct range_pending *pending, const struct range_request *request,
                       uint64_t closed, uint64_t *steps);

/* ---- read.c ---- */

/* Reads that share one ReadIndex context. */
struct range_read_round {
    uint64_t context; /* 0: unused */
    uint64_t asked_us;
    struct list_node reads; /* struct range_pending */
};

/* Of a replica. */
struct range_replica_reads {
    struct range_replica *replica;
    struct list_node unindexed; /* wait for a ReadIndex round */
    struct range_read_round rounds[RANGE_READ_ROUNDS_MAX];
    uint32_t round_first, round_count; /* a ring */
    struct list_node indexed;          /* know their index, wait for it to be applied */
    struct list_node in_reading;       /* worker->reads->reading: one of them is filled */
    struct range_permit *permit;       /* NULL: it keeps no rows (permit.h) */
    uint64_t permits_ended;            /* calls of range_permit_end */
};

/* Of one worker. Each holds up to RANGE_REPLY_BYTES_MAX. */
#define RANGE_PAGES_AHEAD_MAX 2u
#define RANGE_PAGE_ENDS_MAX 16U /* scans whose progress a worker follows */

/* Of a worker. */
#define RANGE_DELETIONS_MAX 8U /* of one round; scans find the others */

/* The keys that one command has deleted (deletions.c). */
struct range_deletion {
    uint64_t range_id;
    uint32_t keys;
    struct buf first, last; /* the lowest and the highest */
};

struct range_worker_reads {
    struct list_node reading;
    uint32_t misses, gets;     /* of the cache, among recent gets; and gets so far (rows.c) */
    uint64_t steps;            /* that reads have taken in this turn */
    bool left;                 /* some could be served, were it not for the steps */
    uint64_t context;          /* last one given out */
    struct list_node timed;    /* struct range_pending: wait for the oracle (read_at.c) */
    uint64_t writers_until_us; /* snapshot scans leave their long pages to the pool */
    uint64_t share_until_us;   /* snapshot scans keep to RANGE_SCAN_SHARE_STEPS */
    uint64_t page_ends[RANGE_PAGE_ENDS_MAX]; /* hashes, in a ring (scan_ahead.c) */
    uint32_t scans_total;
    struct range_page_ahead *ahead[RANGE_PAGES_AHEAD_MAX]; /* or NULL (scan_ahead.c) */
    struct range_counted counted[RANGE_COUNTED_MAX];       /* a ring (counted.c) */
    uint64_t counted_total;
    struct range_deletion deletions[RANGE_DELETIONS_MAX]; /* of the round of applying at hand */
    uint32_t deletion_count;
    struct list_node permits, ended; /* struct range_permit; the first in the order of eviction */
    struct list_node valid;          /* the permits that may have readers */
    uint64_t entry_count;            /* of all their tables */
    uint32_t neighbour_reads;        /* in the disk pool (neighbours.c) */
    uint64_t hand_owed;              /* steps of eviction, in parts of one (keep.c) */
};

/* ---- read_at.c ---- */

/* The replica does not lead any more: its reads do not wait any longer. */
void range_read_at_refuse(struct range_replica *replica);

/* ---- read_index.c ---- */

/* The index that a read may be served at under the lease; false without a lease. */
bool range_read_lease_index(struct range_replica *replica, uint64_t *ret_index);
/* The replica is among those of its worker that read, as long as a read waits there. */
void range_read_follow(struct range_replica *replica);

bool range_read_round_is_open(const struct range_replica *replica, uint64_t context);

/* It had an index before it waited for a lock. */
void range_read_again(struct range_pending *pending);

/* ---- rows.c ---- */

struct range_get {
    const struct slice *keys;
    uint32_t key_count;
    uint64_t at;                         /* it sees versions up to this commit timestamp */
    const struct range_row **from_locks; /* as range_announced_read returns them; NULL: none */
    struct slice record_id;              /* as in range_request */
};

/* A get ends early when its reply is full or its steps are spent. The router asks for the rest. */
struct range_tally {
    uint64_t steps;
    size_t bytes;
};

static inline bool range_tally_has_room(const struct range_tally *tally, uint64_t steps_max) {
    return tally->bytes < RANGE_REPLY_BYTES_MAX && tally->steps < steps_max;
}

static inline void range_tally_add(struct range_tally *tally, const struct range_row *row) {
    tally->bytes += RANGE_ROW_BYTES + row->value.len;
    tally->steps += RANGE_GET_STEPS + row->value.len / MVCC_STEP_BYTES;
}

/* Sets `since_ts` in the reply to a get, once that has its rows. */
static inline void range_rows_date(struct range_reply *reply) {
    for (uint32_t i = 0; reply->is_part && i < reply->row_count; i++)
        reply->since_ts =
            max_u64(reply->since_ts, max_u64(reply->rows[i].version, reply->rows[i].absent_ts));
}

struct range_scan {
    struct slice start, end; /* within the range; empty end: no end */
    uint64_t at, steps_max;
    uint64_t sample_bytes; /* as in range_request */
    uint32_t row_limit, byte_limit;
    bool reverse, keys_only;
    bool is_of_users;       /* it has an end, and shows no reserved key */
    bool is_snapshot;       /* the next page will be read at the same timestamp */
    bool clipped;           /* a lock has ended the span early, so there is more behind it */
    bool is_load;           /* it counts as work of its range */
    bool is_beside_writers; /* the worker itself takes only RANGE_SCAN_SHARE_STEPS for it */
};

/* These fill `reply` with rows and send it, in this turn or a later one. They return how many keys
 * are read, and whether the scan is: 0 and false mean that the client was told BUSY. */
uint32_t range_rows_get(struct range_replica *replica, struct range_client *client,
                        struct range_reply *reply, const struct range_get *get);
bool range_rows_scan(struct range_replica *replica, struct range_client *client,
                     const struct range_reply *reply, const struct range_scan *scan);

/* ---- sample.c ---- */

/* As range_rows_scan, for a scan with `sample_bytes`. */
bool range_sample_scan(struct range_replica *replica, struct range_client *client,
                       const struct range_reply *reply, const struct range_scan *scan);

/* ---- watch_events.c ---- */

struct range_watch_task {
    struct slice start, end;
    bool previous_values, with_meta;
    struct range_watch_position at; /* behind which it is told */
    uint64_t until;                 /* and up to which commit timestamp */
    uint64_t safe_point;
    /* If `at` is below the safe point: what the range's summary says of the keys that are left. */
    uint64_t floor, removed_ts;
    const struct range_effect *effects; /* all that lie between them, in order; none: it scans */
    uint32_t effect_count;
};

/* Answers the watch, in this turn or a later one, and frees it. Returns this turn's steps. */
uint64_t range_watch_tell(struct range_pending *pending, const struct range_watch_task *question);

/* ---- watch.c ---- */

/* Of a replica. */
struct range_replica_watches {
    struct range_replica *replica;
    /* Each struct range_pending is in one of four lists: */
    struct list_node arrived; /* to be sifted */
    struct list_node due;     /* to be looked at */
    struct list_node asleep;  /* until something happens to its keys; also in `index` */
    struct list_node ahead;   /* its position is of a replica that has applied more */
    struct tree index;        /* struct range_sleeper (watch_index.c) */
    struct tree exporting;    /* in place of `index`, for those that export */
    struct idmap by_call;     /* all of them, by their sessions and call ids */
    uint64_t sleepers_total;
    uint32_t behind_locks;       /* sleepers */
    struct list_node in_changed; /* worker->watches->changed */
};

/* Of a worker. */
struct range_worker_watches {
    struct list_node changed; /* replicas whose watches are to be looked at */
    uint64_t steps;           /* made for them in this turn */
    struct range_closings closings;
};

void range_watch_closed(struct range_pending *pending);           /* its index is applied */
bool range_watch_ends_by_demotion(struct range_pending *pending); /* true: it has been refused */

/* ---- watch_index.c ---- */

void range_watch_index_init(struct range_replica_watches *watches);
/* The watch has seen everything up to the closed timestamp of the request's keys. `behind_lock`:
 * that is below the range's last command. */
void range_watch_sleep(struct range_pending *pending, const struct range_request *request,
                       bool behind_lock);
/* NULL: that request of the session is not asleep here. */
struct range_pending *range_watch_find_asleep(const struct range_replica *replica,
                                              const struct range_session *session,
                                              uint64_t call_id);
/* These three are for a watch that is asleep. The router of one that is closed by rounds learns its
 * progress from them (closing.c), so the watch's deadline need not wake the range. */
bool range_watch_is_behind_lock(const struct range_pending *pending);
bool range_watch_is_closed_by_rounds(const struct range_pending *pending);
void range_watch_set_closed_by_rounds(struct range_pending *pending, bool closed);
/* The command that is being applied changes the key or its locks: the key's watches become due. */
void range_watch_wake_key(struct range_replica *replica, struct slice key);
void range_watch_wake_span(struct range_replica *replica, struct slice first, struct slice last);
/* The same for the head of its journal at that timestamp. */
void range_watch_wake_head(struct range_replica *replica, struct slice counter, uint64_t ts);
/* Likewise for its records or its locks for reading, which concern only watches that export. */
void range_watch_wake_exporting(struct range_replica *replica, struct slice key);

#endif
