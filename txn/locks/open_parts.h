/* An open part of a transaction: its record, and the locks that lie in its row (part_rows.h). The
 * table of locks has every such row as one of these, so no command reads one from the engine.
 *
 * Records do not count towards the table's bytes. One without locks lasts only until its router or
 * the collector of records ends it.
 *
 * Threads: only the worker that has its range may use a part. Private to txn/. */
#ifndef FLOTILLA_TXN_LOCKS_OPEN_PARTS_H
#define FLOTILLA_TXN_LOCKS_OPEN_PARTS_H

#include "base/containers/hashmap.h"
#include "base/containers/tree.h"
#include "txn/locks/locks.h"
#include "txn/reserved/short_form.h"

/* What stands for the locks of a part while they are hashed (lock_table.h). */
struct txn_hashed_part {
    struct lock_entry *locks; /* a chain in the order of keys; NULL: it is not hashed */
    uint64_t ts;              /* of all of them */
    size_t writers;           /* how many of them are not for reading */
    struct txn_short_key first, last;
    struct buf first_bytes; /* that lock is the first to go */
    struct tree_node by_key, by_holder;
    struct txn_short_key reach; /* the greatest `last` in the subtree of `by_key`, */
    uint64_t lowest_ts;         /* and its lowest timestamp */
};

struct txn_open_part {
    struct bytesmap_node by_name;
    struct txn_id id;
    struct txn_short_key key;
    struct buf record;       /* empty: it has ended, or lies in `meta` */
    struct txn_lock **locks; /* in the order of the row; they lack the prefix of reserved keys */
    size_t lock_count, lock_cap;
    struct txn_hashed_part hashed;
    bool short_keys;      /* the form of its row; never of an empty one */
    bool stored, changed; /* the engine has its row; it is in txn_apply.changed_parts */
    struct txn_open_part *next_changed;
    uint8_t name[];
};

static inline bool txn_open_part_is_empty(const struct txn_open_part *part) {
    return part->record.len == 0 && part->lock_count == 0;
}

/* NULL: there is none. `scratch` is overwritten. */
struct txn_open_part *txn_open_part_find(struct txn_locks *locks, struct slice key,
                                         const struct txn_id *id, struct buf *scratch);
/* An empty one, where there is none. */
struct txn_open_part *txn_open_part_new(struct txn_locks *locks, struct slice key,
                                        const struct txn_id *id);
void txn_open_part_free(struct txn_locks *locks, struct txn_open_part *part); /* with its locks */
/* Appends a pointer to each part whose key lies in [start, end). It looks at all of the table's. */
void txn_open_parts_list(struct txn_locks *locks, struct slice start, struct slice end,
                         struct buf *out);

/* Copies the lock, with its value. No search finds it until it is published. */
void txn_open_part_add(struct txn_locks *locks, struct txn_open_part *part,
                       const struct txn_lock *lock);
void txn_open_part_publish(struct txn_locks *locks, struct txn_open_part *part, size_t first_slot);
/* Its locks leave it, and stay in the table. */
void txn_open_part_unpack(struct txn_locks *locks, struct txn_open_part *part);

#endif
