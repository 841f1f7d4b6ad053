/* What `flotilla admin check`, `erase` and `unsafe-recover` ask of one node, leader or not. Every
 * request may be repeated. Those that name a range are answered at once and may come to nothing:
 * who asks looks at what has happened, and asks again.
 *
 *   request   kind u8 ‖ range id, check id, node id, floor, span version varints ‖ thaw u8
 *             ‖ start, end: varint length ‖ bytes ‖ [deleted: count u8 ‖ replica id varint*]
 *             ‖ of ERASE_*, in place of that: timestamp varint
 *   reply     CHECKSUM_RESULT: state u8 ‖ unless UNKNOWN: index, hash, rows varints ‖ descriptor
 *             REPLICAS: (replica id, term, last term, last index, last commit timestamp varints ‖
 *                       leads u8 ‖ descriptor)* ‖ tombstones: (0 ‖ range id, replica id varints)*
 *             ERASE_LIST: replicas; ERASE_SEARCH, _PURGE and _RESULT: a result (erasure.h)
 *             others: empty */
#ifndef FLOTILLA_RANGE_MAINTENANCE_H
#define FLOTILLA_RANGE_MAINTENANCE_H

#include "raft/raft.h"
#include "range/protocol/descriptor.h"

/* Leaves terms and epochs room to grow. */
#define RANGE_FLOOR_MAX (UINT64_C(1) << 52)
#define RANGE_BAR_US UINT64_C(30000000)

struct range_store;

enum range_maintenance_kind {
    RANGE_MAINTAIN_CHECKSUM = 1,    /* range_id, check_id: the leader proposes it (checksum.c) */
    RANGE_MAINTAIN_CHECKSUM_RESULT, /* check_id */
    RANGE_MAINTAIN_REPLICAS,
    RANGE_MAINTAIN_FENCE,   /* node_id (fence.c) */
    RANGE_MAINTAIN_RECOVER, /* range_id, floor and all behind it: one step (unsafe_recovery.c) */
    RANGE_MAINTAIN_CREATE,  /* start, end, floor: an empty range, unless this node has such keys */
    RANGE_MAINTAIN_DISCARD, /* range_id, span_version: deletes a replica that has no majority */
    /* All have the prefix in `start`. */
    RANGE_MAINTAIN_ERASE_LIST,
    RANGE_MAINTAIN_ERASE_TIDY,   /* every worker does a part of gc/tidy.c */
    RANGE_MAINTAIN_ERASE_SEARCH, /* check_id, erase_ts: begins one (storage/erase.h) */
    RANGE_MAINTAIN_ERASE_PURGE,  /* likewise */
    RANGE_MAINTAIN_ERASE_RESULT, /* check_id */
    /* floor: the ranges that are recovered with it refuse bookkeeping, until a request
     * with the floor 0, until the setting ledger-bar takes over, or for RANGE_BAR_US. Nothing is
     * stored. */
    RANGE_MAINTAIN_BAR_BOOKKEEPING,
};

struct range_maintenance {
    enum range_maintenance_kind kind;
    uint64_t range_id, check_id, node_id;
    /* Above every term and epoch that the lost replicas may have told anybody of; 0: the range has
     * its majority, and nothing is forced. */
    uint64_t floor;
    uint64_t span_version; /* that the plan has seen: the epoch is raised from no other */
    bool thaw;             /* no left neighbour will ever end a merge that has frozen the range */
    /* Decoded: borrowed from the bytes. RECOVER: keys that newer ranges have; empty start: none. */
    struct slice start, end;
    struct raft_id_set deleted; /* RECOVER: replicas of which surviving nodes have tombstones */
    uint64_t erase_ts;          /* what was deleted up to then is to go */
};

static inline bool range_maintenance_erases(enum range_maintenance_kind kind) {
    return kind >= RANGE_MAINTAIN_ERASE_LIST && kind <= RANGE_MAINTAIN_ERASE_RESULT;
}

enum range_checksum_state {
    RANGE_CHECKSUM_UNKNOWN, /* the entry was not applied here, or long ago */
    RANGE_CHECKSUM_RUNNING,
    RANGE_CHECKSUM_DONE,
    RANGE_CHECKSUM_UNREADABLE, /* the engine has failed to read the range */
};

struct range_checksum {
    enum range_checksum_state state;
    uint64_t index;                     /* of the entry */
    uint64_t hash, rows;                /* DONE */
    struct range_descriptor descriptor; /* at the entry; owned */
};

/* A replica as its node reports it. */
struct range_survivor {
    uint64_t node_id, replica_id, term;
    struct raft_log_id last; /* of its log */
    uint64_t last_commit_ts; /* that it has applied */
    bool leads;
    struct range_descriptor descriptor; /* owned */
};

/* The tombstone of a replica that was removed from its range. */
struct range_deleted {
    uint64_t range_id, node_id, replica_id;
};

struct range_survivors {
    size_t count, cap;
    struct range_survivor *items;
    size_t deleted_count, deleted_cap;
    struct range_deleted *deleted;
};

/* ---- bytes (maintenance_codec.c). Pure; the only error is CORRUPTION. ---- */
void range_maintenance_encode(struct buf *out, const struct range_maintenance *request);
enum status range_maintenance_decode(struct slice bytes,
                                     struct range_maintenance *ret_request) MUST_CHECK;
/* Replaces `result`, whose descriptor is to be freed also after a failure. */
enum status range_checksum_decode(struct slice reply, struct range_checksum *result) MUST_CHECK;
/* Appends those of one node's reply. */
enum status range_survivors_decode(struct slice reply, uint64_t node_id,
                                   struct range_survivors *survivors) MUST_CHECK;
void range_survivors_done(struct range_survivors *survivors);

/* Answers an encoded request. One thread at a time; FENCE and REPLICAS wait for the disk. On
 * failure `reply` gets a sentence: CORRUPTION, INVALID, UNSUPPORTED (by the cluster's version),
 * TOO_LARGE, IO. */
enum status range_store_maintain(struct range_store *store, struct slice bytes,
                                 struct buf *reply) MUST_CHECK;

#endif
