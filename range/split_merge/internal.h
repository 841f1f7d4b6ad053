/* The state of split_merge/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_SPLIT_MERGE_INTERNAL_H
#define FLOTILLA_RANGE_SPLIT_MERGE_INTERNAL_H

#include "range/split_merge/split_merge.h"

/* ---- absorb_entry.c ---- */

struct range_absorb {
    uint64_t merge_id;
    struct raft_log_id freeze;
};

/* The left range's leader, when all replicas of the right one have its log up to the freeze. */
enum status range_absorb_propose(struct range_replica *left, struct raft_log_id freeze) MUST_CHECK;

/* ---- cohesion.c ---- */

/* The commands that a replica has applied as a leader since its last verdict. */
struct range_cohesion_window {
    uint64_t span_version;        /* under another one the window has not begun */
    uint64_t wanted_bytes;        /* for the next verdict */
    uint64_t bytes, parted_bytes; /* of all, and of those that a split would part */
};

/* A leader proposes its verdict, if that has changed. */
void range_cohesion_look(struct range_replica *replica);

/* ---- freeze.c ---- */

/* The right range's leader: for a merge that the left one has begun, or rolled back. */
enum status range_freeze_propose(struct range_replica *right, uint64_t left_id,
                                 const struct range_merge *merge) MUST_CHECK;

/* ---- merge.c ---- */

/* Of a replica. */
struct range_replica_merges {
    struct range_replica *replica;
    struct list_node in_merging; /* worker->merges->merging: its last merge is not over for both */
    struct list_node requests;   /* struct range_pending: who waits for the end of the merge */
    uint64_t since_us;           /* when it was first seen here, by this life of the replica */
    uint64_t retry_us;           /* the right one's leadership was asked to come here */
};

/* Of a worker. */
struct range_worker_merges {
    struct list_node merging;
};

/* ---- split.c ---- */

/* What the entry says. */
struct range_split {
    struct range_epoch epoch; /* that it was made for */
    uint64_t right_id;
    uint64_t leader; /* replica id, in both halves */
    struct slice key;
};

/* ---- split_journals.c ---- */

/* What the disk pool's last search has found. */
struct range_split_verdict {
    uint64_t search_id;   /* a checksum of the split key and the range's end */
    uint64_t until_us;    /* 0: there is none */
    size_t counter_bytes; /* so long a prefix of the key is a counter whose head is cut; 0: none */
};

/* ---- split_size.c ---- */

/* Of a replica. */
struct range_replica_splits {
    uint64_t load_warn_us; /* when it last said that no split helps its load; 0: never */
    uint64_t retry_us;     /* when it may split by itself again */
    uint64_t warn_us;      /* when it may say again that it cannot be split */
    struct range_cohesion_window window;
    struct range_split_verdict journal_verdict;
};

/* split_journals.c. INVALID: the key lies in the head of a journal, as `text` says. BUSY: the rows
 * that tell are being read; ask again. */
enum status range_split_check_journals(struct range_replica *replica, struct slice key,
                                       struct buf *text) MUST_CHECK;

#endif
