/* The state of snapshot/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_SNAPSHOT_INTERNAL_H
#define FLOTILLA_RANGE_SNAPSHOT_INTERNAL_H

#include "range/inbox/inbox.h"
#include "range/snapshot/snapshot.h"

/* ---- snapshot_write.c ---- */

#define RANGE_SNAPSHOT_SPANS 3u /* of data, lock, meta */

struct range_snapshot_writer {
    struct storage_ingest *ingest;
    struct buf begin[RANGE_SNAPSHOT_SPANS], end[RANGE_SNAPSHOT_SPANS];
    uint64_t checksum, record_count;
    uint64_t rows_hash, row_bytes; /* of all that is staged */
    enum storage_family last_family;
    struct buf last_key;
    struct buf long_key; /* scratch */
    bool whole;          /* the last chunk was there, the totals fit, and all can be installed */
};

void range_snapshot_writer_done(struct range_snapshot_writer *writer);

/* ---- read_back.c ---- */

/* The hash after one more row, whose key has its long form. It is stored, so it never changes. */
uint64_t range_snapshot_hash_row(uint64_t hash, const struct range_snapshot_item *row);

/* ---- compact.c ---- */

/* Applied entries that a leader keeps although all have them. */
static inline uint64_t range_compact_tail(const struct range_replica *replica) {
    uint64_t kept = replica->worker->store->config.log_entries_kept;
    return kept < RANGE_LOG_TAIL ? kept : RANGE_LOG_TAIL;
}

/* Between apply rounds: cuts towards `target`, which is applied, and writes that. Returns the
 * number of entries, RANGE_COMPACT_TURN_MAX at most. */
uint64_t range_compact_to(struct range_replica *replica, uint64_t target);

/* ---- long_log.c ---- */

bool range_long_log_is_on(const struct range_store *store);
bool range_long_log_lacks_room(const struct range_store *store);
/* The most entries that are cheaper than a snapshot, and have room; 0: long logs are off. */
uint64_t range_long_log_entries_max(const struct range_replica *replica);
/* Of a leader, by `apply.state`: the lowest index behind which the log is worth keeping for a
 * follower; UINT64_MAX: there is none. */
uint64_t range_long_log_needed_index(struct range_replica *replica);
/* Follows `log_bytes`: keeps the node's sum. */
void range_long_log_count(struct range_replica *replica);
/* The same, and has the space of a long log given back. Only between apply rounds: a compaction
 * that began before the cut is written would keep the entries. */
void range_long_log_reclaim(struct range_replica *replica);

/* ---- shrink.c ---- */

/* Of a replica, while another one of its range is on a full node. */
struct range_shrinking {
    uint64_t looked_us;
    uint64_t peak_bytes;      /* of the range, since the last follower moved */
    uint64_t match, moved_us; /* of the last follower, and when it last moved or had everything */
};

/* ---- incoming.c ---- */

/* Of a leader (withhold.c). */
struct range_withholding {
    uint64_t awaited_index, awaited_us; /* the first uncommitted entry, and since when it is that */
    uint64_t logged_term;               /* the last in which a withheld snapshot was logged */
};

/* Of a replica. */
struct range_replica_snapshots {
    struct range_snapshot_receive *receive; /* NULL: none under way */
    uint64_t finished;                      /* id of the last one received whole */
    uint64_t summed_log_bytes;              /* its part of store->room.held_log_bytes */
    uint64_t peak_log_bytes;                /* since the log's space was last reclaimed */
    uint64_t outgrown_term; /* the last in which it led with a log beyond its worth */
    uint64_t rested_us;     /* on a full disk, it takes no snapshot before */
    struct range_shrinking shrinking;
    struct range_withholding withholding;
};

/* Of a worker, those that are sent included. */
struct range_worker_snapshots {
    struct list_node sends;
    _Atomic uint32_t send_count; /* other workers read it */
    struct list_node tails;      /* who has one, and now gets the log behind it */
    struct list_node receives;
    uint32_t receive_count;
    int64_t tokens;     /* bytes that may be sent now; negative: one chunk too many went */
    uint64_t refill_us; /* when tokens were last added */
    uint64_t spare_bytes_per_s;
    uint64_t judged_us, busy_us; /* when that was derived; how long all workers had worked then */
    uint64_t trimmed_range_id;   /* whose log is cut a part at each tick; 0: none */
    uint64_t rested_us;          /* on a full disk, it takes no snapshot before */
};

struct range_snapshot_receive {
    struct list_node link; /* worker->snapshots->receives */
    struct range_worker *worker;
    struct range_replica *replica; /* NULL: a birth, or dropped */
    bool dropped;
    bool born;            /* a birth that has a replica, whose are the keys that it held */
    bool waits_for_batch; /* the birth begins when the turn's log batch is durable */
    uint64_t range_id, snapshot_id, from_node;
    uint64_t term; /* of its leader */
    struct range_apply_state state;
    struct range_descriptor descriptor;
    struct range_state range_state;
    struct raft_conf_state conf; /* once complete */
    struct buf raft_message;
    struct range_job job;
    struct range_snapshot_writer writer;       /* the job's while that is busy, like the next two */
    struct buf staging[RANGE_SNAPSHOT_WINDOW]; /* bodies of the chunks from `staged` on */
    uint32_t staging_count;
    bool damaged;                              /* found while staging */
    struct buf arrived[RANGE_SNAPSHOT_WINDOW]; /* bodies of those that follow */
    uint32_t arrived_count;
    uint64_t staged;             /* sequence: all below are staged, and acknowledged */
    bool complete;               /* all of it is; MSG_SNAPSHOT was stepped, if there is a core */
    struct storage_batch *batch; /* what is installed with the content; NULL: not made */
    struct range_work work;      /* the rest of the ready work that holds the snapshot */
    struct raft_hard_state hard_state; /* that a birth begins with */
    uint32_t mismatches;               /* how often its installation has read back wrong */
    uint64_t heard_us;
    uint64_t bytes_max; /* of its rows, on a full disk (shrink.c); 0: any */
};

static inline struct range_snapshot_receive *range_incoming_of(struct list_node *link) {
    return CONTAINER_OF(link, struct range_snapshot_receive, link);
}

static inline struct range_snapshot_receive *range_incoming_of_job(struct range_job *job) {
    return CONTAINER_OF(job, struct range_snapshot_receive, job);
}

/* ---- snapshot_read.c ---- */

struct range_snapshot_reader {
    struct storage_engine *engine;
    struct storage_snapshot *cut;
    struct buf start, end; /* of the range */
    uint64_t range_id, snapshot_id;
    uint32_t chunk_bytes;              /* a chunk ends with the record that reaches it */
    struct buf short_key;              /* scratch */
    struct storage_iterator *iterator; /* over family_at; NULL: not begun */
    uint32_t family_at;
    struct buf records; /* of the chunk being made */
    uint64_t checksum, record_count;
    uint64_t next; /* sequence of the next chunk */
    bool all;      /* the last chunk was made */
};

/* Takes the engine snapshot. */
void range_snapshot_reader_init(struct range_snapshot_reader *reader, struct storage_engine *engine,
                                const struct range_descriptor *descriptor, uint64_t snapshot_id,
                                uint32_t chunk_bytes);
void range_snapshot_reader_done(struct range_snapshot_reader *reader);
/* Replaces `frame` by the next chunk; not after the last one. What the engine says of reading. */
enum status range_snapshot_reader_next(struct range_snapshot_reader *reader,
                                       struct buf *frame) MUST_CHECK;

/* ---- snapshot_send.c ---- */

/* The log is cut at that index all the same: says for whom, once. */
void range_snapshot_outrun(const struct range_replica *replica, uint64_t index);
/* Ends an offer to that replica which has long been turned away. It holds rows that may have been
 * deleted since, and the place of another range's offer. */
void range_snapshot_withdraw(struct range_replica *replica, uint64_t to_replica);

/* ---- withhold.c ---- */

/* Whether the leader must not send a snapshot to that replica now, because the range is damaged. */
bool range_snapshot_is_withheld(struct range_replica *replica, uint64_t to_replica);

#endif
