/* Inside the table of locks (locks.h). Folder-private.
 *
 * Each lock is one entry, in one of two places:
 * - *Sorted*: in up to three trees, which answer every question.
 * - *Hashed*: by its key alone. The locks of a group begin here, and most never leave, because
 *   writes ask only for single keys. Their part stands for them in two trees of parts.
 *
 * A question that a hashed part cannot answer as a whole sorts its locks first, once. So no answer
 * depends on where a lock is. */
#ifndef FLOTILLA_TXN_LOCKS_LOCK_TABLE_H
#define FLOTILLA_TXN_LOCKS_LOCK_TABLE_H

#include <pthread.h>
#include <stdatomic.h>

#include "txn/locks/lock_index.h"
#include "txn/locks/open_parts.h"

/* Each category of kinds has an index by key, so that a search never passes locks that do not
 * matter to it. */
enum lock_category { EXCLUSIVE, READS, ADDS, CLEARS, INTERVALS, CATEGORIES };

#define SORTED_COUNTERS 8192U

/* The bytes that the lock's slices point to follow it. */
struct lock_entry {
    struct txn_lock lock;
    struct txn_open_part *part; /* whose row has it; NULL: it has a row of its own */
    uint32_t slot;              /* in that part */
    uint16_t add_count;         /* of an ESCROW or ADDED lock */
    bool is_hashed;
    union {
        struct {
            struct idmap_node by_hash; /* each has the hash, and the first of those is in the map */
            struct lock_entry *next_of_hash, *next_of_part;
        };
        struct {
            struct txn_lock_node by_key, by_holder, by_request;
            struct slice reach; /* INTERVALS: the greatest end in the subtree of `by_key` */
        };
    };
    struct txn_adds sums[]; /* ADDS: one, of that subtree */
};

struct txn_locks {
    pthread_mutex_t mutex; /* held for one search or one change */
    _Atomic uint64_t count, bytes;
    struct bytesmap parts; /* by name */
    /* Counts of those that `journal`. A key has a prefix for each zero byte, and they spare the
     * searches of most. */
    _Atomic uint32_t journals_by_len[TXN_KEY_BYTES_MAX];
    /* ---- sorted ---- */
    struct tree by_key[CATEGORIES];
    struct tree by_holder;  /* all but ADDED ones */
    struct tree by_request; /* shared ones of single keys that name a request */
    uint32_t
        sorted_by_hash[SORTED_COUNTERS]; /* counts of them, which spare most searches of keys */
    /* ---- hashed ---- */
    struct idmap by_hash;                      /* of the key */
    struct tree parts_by_key, parts_by_holder; /* no two parts of one holder overlap */
};

static inline struct lock_entry *entry_of(const struct txn_lock *lock) {
    return CONTAINER_OF(lock, struct lock_entry, lock);
}

static inline const struct txn_lock *lock_of(const struct tree_node *node) {
    return txn_lock_node_of(node)->lock;
}

static inline enum lock_category category_of(enum txn_lock_kind kind) {
    if (kind == TXN_LOCK_CLEAR) return CLEARS;
    if (kind >= TXN_LOCK_ESCROW) return ADDS;
    if (kind == TXN_LOCK_INTERVAL) return INTERVALS;
    return kind == TXN_LOCK_READ ? READS : EXCLUSIVE;
}

static inline bool is_indexed_by_request(const struct txn_lock *lock) {
    return lock->request != 0 && lock->kind >= TXN_LOCK_READ && lock->kind != TXN_LOCK_INTERVAL;
}

static inline struct txn_short_key key_of(const struct txn_lock *lock) {
    return (struct txn_short_key){lock->key, lock->key_prefixed};
}

static inline uint64_t hash_of_key(struct txn_short_key key) {
    return checksum64(key.rest);
}

static inline size_t len_slot_of(const struct txn_lock *lock) {
    return lock->key.len % TXN_KEY_BYTES_MAX;
}

/* The place before all locks of the key. */
static inline struct txn_lock place_of(struct slice key) {
    struct txn_short_key stripped = txn_key_shorten(key);
    return (struct txn_lock){.key = stripped.rest, .key_prefixed = stripped.prefixed};
}

/* Of a key in the table, and a whole one. */
static inline int compare_key(struct txn_short_key key, struct slice whole) {
    return txn_short_key_compare(key, txn_key_shorten(whole));
}

static inline bool is_below(const struct txn_lock *lock, struct slice end) {
    return lock && (end.len == 0 || compare_key(key_of(lock), end) < 0);
}

/* ---- locks.c ---- */
int txn_lock_compare(const struct txn_lock *a, const struct txn_lock *b);
struct txn_adds txn_lock_adds(const struct txn_lock *lock); /* of one in the table */
/* A copy that is in no index yet. Only one in a part has its value. */
struct lock_entry *txn_lock_entry_new(struct txn_locks *locks, const struct txn_lock *lock,
                                      struct txn_open_part *part);

/* All that follow need the mutex. */
void txn_lock_entry_sort(struct txn_locks *locks, struct lock_entry *entry);
void txn_locks_sort_part(struct txn_locks *locks, struct txn_open_part *part); /* if it is hashed */
/* The same for all that txn_hashed_overlapping would find. */
void txn_locks_sort_span(struct txn_locks *locks, struct slice start, struct slice end,
                         uint64_t ts);
struct lock_entry *txn_lock_entry_find(const struct txn_locks *locks, const struct txn_lock *lock);
void txn_lock_entry_free(struct txn_locks *locks, struct lock_entry *entry);

/* ---- lock_search.c ---- */
/* Ends a search: releases the mutex, and says whether something was found. */
bool txn_locks_hand_out(struct txn_locks *locks, const struct txn_lock *found, struct arena *arena,
                        struct txn_lock *ret_lock);
/* The test of an index of intervals. `key` points to a slice. */
bool txn_lock_ends_after(const struct txn_lock_node *node, bool subtree, const void *key);

/* ---- heads.c ---- */
/* The lowest timestamp of a lock that stands for a head with this key; UINT64_MAX: none does. */
uint64_t txn_locks_lowest_heading(const struct txn_locks *locks, struct slice key);

/* ---- hashed_parts.c ---- */
void txn_hashed_init(struct txn_locks *locks);
/* Puts all locks of the part into the hash. False: they are not fit for that. */
bool txn_hashed_add(struct txn_locks *locks, struct txn_open_part *part);
void txn_hashed_remove_first(struct txn_locks *locks, struct txn_open_part *part);
/* The locks of a key, in no order: the first, and the next. NULL: there is none. */
struct lock_entry *txn_hashed_on(const struct txn_locks *locks, struct txn_short_key key,
                                 uint64_t hash);
struct lock_entry *txn_hashed_next(const struct lock_entry *entry);
/* A part of at most that timestamp that overlaps [start, end); NULL: there is none. */
struct txn_open_part *txn_hashed_overlapping(const struct txn_locks *locks, struct slice start,
                                             struct slice end, uint64_t ts);
/* By holder and key, the first part that is not wholly before these; NULL: there is none. */
struct txn_open_part *txn_hashed_of_holder(const struct txn_locks *locks, const struct txn_id *id,
                                           struct txn_short_key key);
struct txn_open_part *txn_hashed_next_by_holder(const struct txn_open_part *part); /* or NULL */

#endif
