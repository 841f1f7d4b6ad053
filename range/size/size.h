/* How much a range holds, where that is cut in two, and when its garbage is worth a compaction. */
#ifndef FLOTILLA_RANGE_SIZE_H
#define FLOTILLA_RANGE_SIZE_H

#include "range/core/core.h"

/* A group of keys stays whole up to so many times range_size_in_force. */
#define RANGE_GROUP_BYTES_FACTOR 2u

struct range_cut {
    struct buf key;         /* the right part begins here; empty: there is no such cut */
    uint64_t smaller_bytes; /* of the two parts */
};

/* What reading a whole range has found. */
struct range_measure {
    /* Of keys and values in all families, uncompressed, without what the engine may forget.
     * Keys count as storage_key_counted_bytes says. */
    uint64_t bytes;
    struct range_cut between_groups, between_keys; /* each as near to the middle as it can be */
    bool unreadable; /* the reading failed: `bytes` is a guess, and no cut is known */
};

/* ---- size.c ---- */

/* Commands of so many bytes were applied. */
void range_size_written(struct range_replica *replica, uint64_t bytes);
/* Rows of so many bytes were removed, because their keys had been deleted. */
void range_size_swept(struct range_replica *replica, uint64_t bytes);
/* The engine has been told this safe point. */
void range_size_may_forget(struct range_replica *replica, struct storage_safe_point point);
/* It begins to take part, or has another span or other content. The guess is its size meanwhile. */
void range_size_reset(struct range_replica *replica, uint64_t guess_bytes);
/* In place of that, when a snapshot has brought rows of so many bytes. */
void range_size_received(struct range_replica *replica, uint64_t bytes);
/* In place of that, when it has absorbed `right`. */
void range_size_merged(struct range_replica *replica, const struct range_replica *right);
/* After its activation at a start: takes what it remembers. Errors are those of the engine. */
enum status range_size_recall(struct range_replica *replica) MUST_CHECK;
/* Its measure, in memory and on the disk, gives up the cuts at keys with this prefix. */
void range_size_erase(struct range_replica *replica, struct slice prefix,
                      struct storage_batch *batch);
/* Its role may have changed. */
void range_size_look(struct range_replica *replica);

/* The last measure of its present span, valid in this turn. NULL: there is none yet. */
const struct range_measure *range_size_measure(const struct range_replica *replica);
/* Whether the middle of its bytes lies among reserved keys, and it may be cut there. */
bool range_size_spreads(const struct range_replica *replica, const struct range_measure *measure);
/* The node's split_bytes, or the cluster's setting. */
uint64_t range_size_in_force(const struct range_store *store);
/* The size at which this range splits: that one, or more if the range is cohesive. */
uint64_t range_size_limit(const struct range_replica *replica);
/* It leads. During a restore it must also be very large, since a split voids staged tables. */
bool range_size_may_split(const struct range_replica *replica);
/* One that was begun at `since_us` or later. NULL: it is being made; ask again. */
const struct range_measure *range_size_measure_since(struct range_replica *replica,
                                                     uint64_t since_us);

/* Returns a replica that has just been measured, or NULL. */
struct range_replica *range_size_tick(struct range_worker *worker);

/* With the life of the replica, and of the worker. */
void range_size_attach(struct range_replica *replica);
void range_size_move(struct range_replica *replica, struct range_worker *to);
void range_size_detach(struct range_replica *replica);
void range_size_free(struct range_worker *worker);

/* ---- remember.c ---- */

/* Stores what it knows, if that has changed. Not within an apply round. */
void range_size_remember(struct range_replica *replica);
/* Within an apply round: keys were deleted. */
void range_size_deleted(struct range_replica *replica);

#endif
