#include "txn/newest_cache.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "txn/number.h"
#include "txn/reserved/short_form.h"

/* A slot of the index has the upper bits of a key's hash, and its entry's position. 0: free. */
#define POSITION_MASK ((UINT64_C(1) << TXN_CACHE_POSITION_BITS) - 1)
#define BUCKET_SLOTS 8U
#define ENTRIES_PER_BUCKET 2U /* on average, while the index can grow */
#define WORDS_PER_SLOT 8U     /* so the index is at most an eighth of the cache */
#define WORD_BYTES sizeof(uint64_t)
#define PREFETCHED_ENTRY_BYTES 96U

struct entry {
    uint64_t commit_ts; /* 0: the key has no version */
    uint16_t key_len;
    uint8_t value_len, value_room;
    bool prefixed; /* the key is that of txn_key_shorten */
    bool head_mark;
    uint8_t bytes[]; /* the key, then the value */
};

_Static_assert(sizeof(struct entry) + TXN_CACHE_KEY_BYTES_MAX + TXN_CACHE_VALUE_BYTES_MAX <=
                   TXN_CACHE_BYTES_MIN - TXN_CACHE_BYTES_MIN / WORDS_PER_SLOT,
               "the smallest ring holds the largest entry");

void txn_cache_clear(struct txn_cache *cache) {
    cache->oldest = cache->next;
    cache->added = 0;
}

void txn_cache_done(struct txn_cache *cache) {
    memory_free(cache->index);
    memory_free(cache->ring);
    *cache = (struct txn_cache){.bytes = cache->bytes};
}

static void allocate(struct txn_cache *cache) {
    size_t bytes = cache->bytes > 0 ? cache->bytes : TXN_CACHE_BYTES_DEFAULT;
    ASSERT_CMP(bytes, >=, TXN_CACHE_BYTES_MIN);
    cache->buckets_max = bytes / WORD_BYTES / WORDS_PER_SLOT / BUCKET_SLOTS;
    cache->ring_words = bytes / WORD_BYTES - cache->buckets_max * BUCKET_SLOTS;
    cache->index = memory_alloc(cache->buckets_max * BUCKET_SLOTS * WORD_BYTES);
    cache->ring = memory_alloc(cache->ring_words * WORD_BYTES);
    memset(cache->index, 0, BUCKET_SLOTS * WORD_BYTES);
    cache->bucket_count = cache->oldest = cache->next = 1;
}

static size_t highest_bit(size_t number) {
    return (size_t)1 << (63 - __builtin_clzll(number));
}

/* Linear hashing (Litwin 1980). A slot serves as well as the hash that it was made of. */
static uint64_t *bucket_of(const struct txn_cache *cache, uint64_t hash) {
    size_t half = highest_bit(cache->bucket_count);
    size_t number = hash >> TXN_CACHE_POSITION_BITS & (2 * half - 1);
    return &cache->index[(number < cache->bucket_count ? number : number - half) * BUCKET_SLOTS];
}

/* The new bucket takes its share of one older bucket's slots. */
static void add_bucket(struct txn_cache *cache) {
    uint64_t *added = &cache->index[cache->bucket_count * BUCKET_SLOTS];
    uint64_t *older = added - highest_bit(cache->bucket_count) * BUCKET_SLOTS;
    cache->bucket_count++;
    for (size_t i = 0; i < BUCKET_SLOTS; i++) {
        bool moves = bucket_of(cache, older[i]) == added;
        added[i] = moves ? older[i] : 0;
        if (moves) older[i] = 0;
    }
}

static struct entry *entry_of(const struct txn_cache *cache, uint64_t slot) {
    return (struct entry *)(void *)&cache->ring[(slot & POSITION_MASK) % cache->ring_words];
}

/* NULL: the key has no entry. */
static uint64_t *slot_of(const struct txn_cache *cache, uint64_t hash, struct slice user_key) {
    if (!cache->index) return NULL;
    uint64_t *bucket = bucket_of(cache, hash);
    for (uint64_t *slot = bucket; slot < bucket + BUCKET_SLOTS; slot++) {
        if ((*slot ^ hash) > POSITION_MASK || (*slot & POSITION_MASK) < cache->oldest) continue;
        const struct entry *entry = entry_of(cache, *slot);
        const struct txn_short_key key = {slice_make(entry->bytes, entry->key_len),
                                          entry->prefixed};
        if (txn_short_key_compare(key, txn_key_shorten(user_key)) == 0) return slot;
    }
    return NULL;
}

void txn_cache_prefetch_bucket(const struct txn_cache *cache, uint64_t hash) {
    if (cache->index) memory_prefetch(bucket_of(cache, hash), BUCKET_SLOTS * WORD_BYTES);
}

void txn_cache_prefetch_entry(const struct txn_cache *cache, uint64_t hash) {
    const uint64_t *bucket = cache->index ? bucket_of(cache, hash) : NULL;
    for (size_t i = 0; bucket && i < BUCKET_SLOTS; i++)
        if ((bucket[i] ^ hash) <= POSITION_MASK)
            memory_prefetch(entry_of(cache, bucket[i]), PREFETCHED_ENTRY_BYTES);
}

bool txn_cache_get(const struct txn_cache *cache, uint64_t hash, struct slice user_key,
                   struct mvcc_version *ret_version) {
    const uint64_t *slot = slot_of(cache, hash, user_key);
    if (!slot) return false;
    const struct entry *entry = entry_of(cache, *slot);
    *ret_version =
        (struct mvcc_version){.commit_ts = entry->commit_ts,
                              .kind = entry->commit_ts > 0 ? MVCC_PUT : MVCC_DELETE,
                              .value = slice_make(entry->bytes + entry->key_len, entry->value_len)};
    return true;
}

bool *txn_cache_head_mark(const struct txn_cache *cache, uint64_t hash, struct slice user_key) {
    const uint64_t *slot = slot_of(cache, hash, user_key);
    return slot ? &entry_of(cache, *slot)->head_mark : NULL;
}

/* Returns the position of so many words in one piece. */
static uint64_t take_words(struct txn_cache *cache, size_t words) {
    size_t words_to_end = cache->ring_words - cache->next % cache->ring_words;
    if (words > words_to_end) cache->next += words_to_end;
    cache->next += words;
    if (cache->next - cache->oldest > cache->ring_words)
        cache->oldest = cache->next - cache->ring_words;
    return cache->next - words;
}

/* A free slot counts as older than any entry. */
static uint64_t *oldest_slot(uint64_t *bucket) {
    uint64_t *oldest = bucket;
    for (uint64_t *slot = bucket + 1; slot < bucket + BUCKET_SLOTS; slot++)
        if ((*slot & POSITION_MASK) < (*oldest & POSITION_MASK)) oldest = slot;
    return oldest;
}

/* The entry has room for any number of 64 bits, so a counter keeps it as it grows. */
static uint64_t *add_entry(struct txn_cache *cache, uint64_t hash, struct slice user_key,
                           size_t value_len) {
    if (cache->next + cache->ring_words + TXN_CACHE_BYTES_MIN > POSITION_MASK)
        txn_cache_done(cache);
    if (!cache->index) allocate(cache);
    if (++cache->added > cache->bucket_count * ENTRIES_PER_BUCKET &&
        cache->bucket_count < cache->buckets_max)
        add_bucket(cache);
    size_t room = max_u64(value_len, TXN_NUMBER_TEXT_BYTES_MAX);
    const struct txn_short_key key = txn_key_shorten(user_key);
    size_t bytes = offsetof(struct entry, bytes) + key.rest.len + room;
    uint64_t *slot = oldest_slot(bucket_of(cache, hash));
    *slot = (hash & ~POSITION_MASK) | take_words(cache, (bytes + WORD_BYTES - 1) / WORD_BYTES);
    struct entry *entry = entry_of(cache, *slot);
    entry->key_len = (uint16_t)key.rest.len;
    entry->prefixed = key.prefixed;
    entry->value_room = (uint8_t)room;
    memcpy(entry->bytes, key.rest.data, key.rest.len);
    return slot;
}

/* A deletion does not fit, because a sweep may remove it without telling the cache. */
static bool fits(struct slice user_key, const struct mvcc_version *version) {
    const bool is_deletion = version->kind != MVCC_PUT && version->commit_ts > 0;
    return !is_deletion && version->value.len <= TXN_CACHE_VALUE_BYTES_MAX &&
           txn_key_shorten(user_key).rest.len <= TXN_CACHE_KEY_BYTES_MAX &&
           !mvcc_meta_is_set(&version->meta);
}

void txn_cache_update(struct txn_cache *cache, uint64_t hash, struct slice user_key,
                      const struct mvcc_version *version, bool wanted) {
    bool keep = wanted && fits(user_key, version);
    uint64_t *slot = slot_of(cache, hash, user_key);
    bool head_mark = slot && entry_of(cache, *slot)->head_mark;
    if (slot && (!keep || version->value.len > entry_of(cache, *slot)->value_room)) {
        *slot = 0;
        slot = NULL;
    }
    if (!keep) return;
    if (!slot) slot = add_entry(cache, hash, user_key, version->value.len);
    struct entry *entry = entry_of(cache, *slot);
    entry->head_mark = head_mark;
    entry->commit_ts = version->commit_ts;
    entry->value_len = (uint8_t)version->value.len;
    if (version->value.len > 0)
        memcpy(entry->bytes + entry->key_len, version->value.data, version->value.len);
}
