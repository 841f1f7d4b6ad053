/* The newest versions of keys that are changed over and over, from round to round: an exposure that
 * every reservation adds to is read from the engine once, not once in every round. Folder-private.
 *
 * Invariant: what is in it equals what the engine would answer, for all keys that commands come
 * for. It hears of every version that is written through its overlay; whoever brings it keys that
 * were written otherwise clears it (txn_apply_forget). So an answer never depends on what happens
 * to be in it. Of keys that have gone elsewhere it may know something old.
 *
 * Entries are appended to a ring, where each overwrites the oldest, and an index finds them by the
 * hash of their key. A key has at most one entry in the index. The index grows a bucket at a time,
 * so a few keys touch little memory, and no call takes longer in a larger cache. */
#ifndef FLOTILLA_TXN_NEWEST_CACHE_H
#define FLOTILLA_TXN_NEWEST_CACHE_H

#include "storage/mvcc.h"

#define TXN_CACHE_BYTES_MIN 512U
#define TXN_CACHE_BYTES_DEFAULT (512U << 10)
#define TXN_CACHE_KEY_BYTES_MAX 256u /* without the prefix of a reserved one */
#define TXN_CACHE_VALUE_BYTES_MAX 64u
#define TXN_CACHE_POSITION_BITS 36U

/* Zeroed, it is empty and has the default size. Positions count the words that were ever appended
 * to the ring. */
struct txn_cache {
    size_t bytes;           /* of index and ring together; 0: the default */
    uint64_t *index, *ring; /* NULL until something is put */
    size_t bucket_count, buckets_max, ring_words;
    uint64_t added;        /* entries, since it was cleared */
    uint64_t oldest, next; /* entries before `oldest` are overwritten or cleared */
};

/* Frees its memory; the cache can be used on. */
void txn_cache_done(struct txn_cache *cache);
void txn_cache_clear(struct txn_cache *cache);
/* `hash` is that of the key, from whoever has it already. False: not known here. The value is
 * borrowed until the cache changes. Never a deletion, but a key without versions is MVCC_DELETE at
 * timestamp 0. */
bool txn_cache_get(const struct txn_cache *cache, uint64_t hash, struct slice user_key,
                   struct mvcc_version *ret_version);
/* A mark that the caller keeps with a key: its journal's head is clear (overlay.h). A new key has
 * it unset. NULL: the key is not known here. Valid until the cache changes. */
bool *txn_cache_head_mark(const struct txn_cache *cache, uint64_t hash, struct slice user_key);
/* Hints that a key will soon be asked for: first for its bucket, and a while later for its entry.
 * Hints for several keys overlap their waits for memory. */
void txn_cache_prefetch_bucket(const struct txn_cache *cache, uint64_t hash);
void txn_cache_prefetch_entry(const struct txn_cache *cache, uint64_t hash);
/* The version is the newest of its key from now on. It comes in when `wanted` and it fits, else
 * what was known of the key goes. */
void txn_cache_update(struct txn_cache *cache, uint64_t hash, struct slice user_key,
                      const struct mvcc_version *version, bool wanted);

#endif
