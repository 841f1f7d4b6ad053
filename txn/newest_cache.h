/* The newest versions of keys that are changed or guarded over and over: a counter is read from the
 * engine once, and not in every round. All workers of a node share one cache. Threads: any.
 *
 * An entry belongs to a *generation*, and is found only under that one. Each replica has a
 * generation, which both halves of a split keep. A replica takes a new one when it gains keys, or
 * when its rows are written in another way than by commands. That forgets its span at no cost.
 *
 * Invariant: between a replica's rounds, the entries of its generation and span equal what the
 * engine would answer, because every round puts or removes each key that it has written. So no
 * outcome depends on what happens to be cached. */
#ifndef FLOTILLA_TXN_NEWEST_CACHE_H
#define FLOTILLA_TXN_NEWEST_CACHE_H

#include "storage/mvcc.h"
#include "txn/last_writes.h"

#define TXN_CACHE_BYTES_MIN 512U
#define TXN_CACHE_BYTES_DEFAULT (512U << 10)
#define TXN_CACHE_KEY_BYTES_MAX 256u /* without the prefix of a reserved one */
#define TXN_CACHE_VALUE_BYTES_MAX 64u

struct txn_cache;

struct txn_cache_key {
    struct slice user_key;
    uint64_t hash; /* bytesmap_hash */
    uint32_t generation;
};

/* What the cache knows of a key. */
struct txn_cached {
    uint64_t commit_ts; /* 0: the key has no version */
    bool head_is_clear; /* its journal has no live key in its head; false says nothing */
    uint8_t value_len;
    uint8_t value[TXN_CACHE_VALUE_BYTES_MAX];
};

/* False: the version is large, tracked or expiring, or is a deletion, which a sweep may remove
 * unnoticed. A key without versions is MVCC_DELETE at timestamp 0. */
bool txn_cached_from(const struct mvcc_version *version, struct txn_cached *ret_cached);

/* It takes memory as it fills, up to `bytes_max`; 0: the default. A small share of that is the
 * table of last writes. It may also borrow up to `loan_bytes_max`, in steps of half its own size.
 */
struct txn_cache *txn_cache_new_borrowing(size_t bytes_max, size_t loan_bytes_max);
void txn_cache_free(struct txn_cache *cache);
size_t txn_cache_bytes(const struct txn_cache *cache);
struct txn_last_writes *txn_cache_last_writes(struct txn_cache *cache);
/* Never 0, and never the same twice. */
uint32_t txn_cache_new_generation(struct txn_cache *cache);

/* ---- borrowed memory (cache_loan.h decides how much) ---- */

uint32_t txn_cache_loan_steps_max(const struct txn_cache *cache);
size_t txn_cache_loan_step_bytes(const struct txn_cache *cache);
/* With fewer steps than before, it evicts and frees the excess before it returns. One thread at a
 * time. */
void txn_cache_set_loan(struct txn_cache *cache, uint32_t steps);
/* Whether it has evicted for a new entry since the last call. */
bool txn_cache_take_evicted(struct txn_cache *cache);
/* How much of its memory holds entries that were read since the last call, by a sample. */
uint32_t txn_cache_take_read_percent(struct txn_cache *cache);

/* ---- keys ---- */

/* The length of the longest key whose head any worker has found clear. */
size_t txn_cache_longest_counter(const struct txn_cache *cache);
void txn_cache_note_counter(struct txn_cache *cache, size_t len);

/* False: not known here. */
bool txn_cache_get(struct txn_cache *cache, struct txn_cache_key key,
                   struct txn_cached *ret_cached);
/* These two replace what any generation knew of the key. A key that is too long is not kept. */
void txn_cache_put(struct txn_cache *cache, struct txn_cache_key key,
                   const struct txn_cached *cached);
void txn_cache_remove(struct txn_cache *cache, struct txn_cache_key key);

/* A hint that keys with these hashes will be asked for next. It overlaps their waits for memory. */
void txn_cache_prefetch(struct txn_cache *cache, const uint64_t *hashes, size_t count);

#endif
