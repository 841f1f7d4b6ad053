/* A key's hash chooses one of many small shards, so workers seldom meet, and no call takes longer
 * in a larger cache. A shard is one block: entries in the order of their arrival, and behind them
 * an index with linear probing. A full shard doubles. At its largest it evicts an eighth, oldest
 * first, and gives an entry that has been read a second chance. A loan raises that largest size. */
#include "txn/newest_cache.h"

#include <stdatomic.h>

#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "txn/reserved/short_form.h"

#define SHARD_BYTES_MAX (64U << 10)
/* Each step of a loan adds half of this, which makes sizes that the allocator does not round up. */
#define BORROWING_SHARD_BYTES (16U << 10)
#define LOAN_STEPS_MAX 6U
#define SAMPLED_SHARDS 64U
#define BYTES_PER_SLOT 48U /* so the index is a twelfth of a shard */
#define FREE_SLOTS_SHARE 5U
#define EVICTED_SHARE 8U
#define VALUE_ROOM_MIN 8U /* a counter that outgrows its room gets a new entry */
#define TAG_BITS 16U
#define SHARD_HASH_BITS 32U
#define PREFETCHED_ENTRY_BYTES 80U
#define PREFETCHED_CACHE_BYTES_MIN (4U << 20) /* a smaller one stays in the CPU's caches */
#define LAST_WRITES_SHARE 128U
#define LAST_WRITES_BYTES_MIN 32U
#define LAST_WRITES_BYTES_MAX (1U << 20) /* every write touches it */

struct __attribute__((packed)) entry {
    uint64_t commit_ts;
    uint32_t generation;
    uint16_t tag; /* the lowest bits of the hash */
    uint8_t value_len, value_room;
    uint16_t key_len : 12;
    uint16_t prefixed : 1; /* the key is that of txn_key_shorten */
    uint16_t head_is_clear : 1;
    uint16_t was_read : 1;
    uint16_t is_removed : 1;
    uint8_t bytes[]; /* the key, then the value */
};

struct slot {
    uint16_t tag;
    uint16_t position; /* the offset of the entry, plus 1; 0: the slot is free */
};

struct shard {
    pthread_mutex_t mutex;
    uint8_t *block;
    _Atomic uint32_t bytes;     /* of the block; may be read without the mutex */
    uint32_t used_bytes, count; /* of its entries, with the removed ones */
};

struct txn_cache {
    _Atomic size_t bytes, longest_counter;
    _Atomic uint32_t generation; /* the last one */
    _Atomic bool has_evicted;
    _Atomic uint32_t shard_bytes_max; /* with the loan */
    uint32_t shard_own_bytes, shard_step_bytes, loan_steps_max;
    size_t shard_count;
    struct shard *shards;
    struct txn_last_writes last_writes;
};

_Static_assert(sizeof(struct entry) + TXN_CACHE_KEY_BYTES_MAX + TXN_CACHE_VALUE_BYTES_MAX <=
                   TXN_CACHE_BYTES_MIN - 2 * TXN_CACHE_BYTES_MIN / EVICTED_SHARE,
               "the smallest shard holds the largest entry");
_Static_assert(SHARD_BYTES_MAX <= UINT16_MAX + 1, "a slot can name any entry");
_Static_assert(BORROWING_SHARD_BYTES / 2 * (2 + LOAN_STEPS_MAX) <= SHARD_BYTES_MAX,
               "also with the largest loan");

bool txn_cached_from(const struct mvcc_version *version, struct txn_cached *ret_cached) {
    const struct slice value = version->value;
    const bool is_deletion = version->kind != MVCC_PUT && version->commit_ts > 0;
    if (is_deletion || value.len > TXN_CACHE_VALUE_BYTES_MAX || mvcc_meta_is_set(&version->meta) ||
        version->meta.deadline_ms > 0)
        return false;
    *ret_cached =
        (struct txn_cached){.commit_ts = version->commit_ts, .value_len = (uint8_t)value.len};
    if (value.len > 0) memcpy(ret_cached->value, value.data, value.len);
    return true;
}

/* ---- life ---- */

static uint32_t whole_slots(uint64_t bytes) {
    return (uint32_t)(bytes - bytes % sizeof(struct slot));
}

struct txn_cache *txn_cache_new_borrowing(size_t bytes_max, size_t loan_bytes_max) {
    if (bytes_max == 0) bytes_max = TXN_CACHE_BYTES_DEFAULT;
    ASSERT_CMP(bytes_max, >=, TXN_CACHE_BYTES_MIN);
    struct txn_cache *cache = MEMORY_NEW(struct txn_cache);
    const size_t last_writes_bytes = min_u64(
        max_u64(bytes_max / LAST_WRITES_SHARE, LAST_WRITES_BYTES_MIN), LAST_WRITES_BYTES_MAX);
    txn_last_writes_init(&cache->last_writes, last_writes_bytes);
    bytes_max = max_u64(bytes_max - last_writes_bytes, TXN_CACHE_BYTES_MIN);
    const size_t shard_bytes = loan_bytes_max > 0 ? BORROWING_SHARD_BYTES : SHARD_BYTES_MAX;
    cache->shard_own_bytes = whole_slots(min_u64(bytes_max, shard_bytes));
    cache->shard_step_bytes = whole_slots(cache->shard_own_bytes / 2);
    cache->shard_bytes_max = cache->shard_own_bytes;
    cache->shard_count = max_u64(1, bytes_max / (shard_bytes + sizeof(struct shard)));
    cache->loan_steps_max =
        (uint32_t)min_u64(loan_bytes_max / txn_cache_loan_step_bytes(cache), LOAN_STEPS_MAX);
    cache->shards = memory_zalloc(cache->shard_count * sizeof(struct shard));
    for (size_t i = 0; i < cache->shard_count; i++)
        ASSERT(pthread_mutex_init(&cache->shards[i].mutex, NULL) == 0);
    return cache;
}

void txn_cache_free(struct txn_cache *cache) {
    if (!cache) return;
    for (size_t i = 0; i < cache->shard_count; i++) {
        ASSERT(pthread_mutex_destroy(&cache->shards[i].mutex) == 0);
        memory_free(cache->shards[i].block);
    }
    memory_free(cache->shards);
    txn_last_writes_done(&cache->last_writes);
    memory_free(cache);
}

size_t txn_cache_bytes(const struct txn_cache *cache) {
    return atomic_load(&cache->bytes);
}

struct txn_last_writes *txn_cache_last_writes(struct txn_cache *cache) {
    return &cache->last_writes;
}

uint32_t txn_cache_new_generation(struct txn_cache *cache) {
    const uint32_t generation = atomic_fetch_add(&cache->generation, 1) + 1;
    ASSERT_CMP(generation, >, 0); /* at ten snapshots a second, they last for 13 years */
    return generation;
}

size_t txn_cache_longest_counter(const struct txn_cache *cache) {
    return atomic_load(&cache->longest_counter);
}

void txn_cache_note_counter(struct txn_cache *cache, size_t len) {
    size_t longest = atomic_load(&cache->longest_counter);
    while (longest < len)
        if (atomic_compare_exchange_weak(&cache->longest_counter, &longest, len)) break;
}

/* ---- searching a shard ---- */

static struct shard *shard_of(const struct txn_cache *cache, uint64_t hash) {
    return &cache->shards[(hash >> SHARD_HASH_BITS) * cache->shard_count >> SHARD_HASH_BITS];
}

/* NULL: it has never had an entry, and is not locked. */
static struct shard *lock_if_used(const struct txn_cache *cache, uint64_t hash) {
    struct shard *shard = shard_of(cache, hash);
    if (shard->bytes == 0) return NULL;
    mutex_lock(&shard->mutex);
    return shard;
}

static size_t slot_count(const struct shard *shard) {
    return shard->bytes / BYTES_PER_SLOT;
}

static size_t index_offset(const struct shard *shard) {
    return shard->bytes - slot_count(shard) * sizeof(struct slot);
}

static struct slot *first_slot(const struct shard *shard, uint16_t tag) {
    struct slot *index = (void *)(shard->block + index_offset(shard));
    return &index[tag * slot_count(shard) >> TAG_BITS];
}

static struct slot *next_slot(const struct shard *shard, struct slot *slot) {
    return (uint8_t *)(slot + 1) < shard->block + shard->bytes ? slot + 1 : first_slot(shard, 0);
}

static struct entry *entry_of(const struct shard *shard, const struct slot *slot) {
    return slot->position > 0 ? (void *)(shard->block + slot->position - 1) : NULL;
}

/* The key's slot, or the free one that it would take. */
static struct slot *find(const struct shard *shard, struct txn_cache_key key) {
    const uint16_t tag = (uint16_t)key.hash;
    struct slot *slot = first_slot(shard, tag);
    for (; slot->position > 0; slot = next_slot(shard, slot)) {
        if (slot->tag != tag) continue;
        const struct entry *entry = entry_of(shard, slot);
        const struct txn_short_key own = {slice_make(entry->bytes, entry->key_len),
                                          entry->prefixed};
        if (txn_short_key_compare(own, txn_key_shorten(key.user_key)) == 0) break;
    }
    return slot;
}

/* ---- making room ---- */

static size_t entry_bytes(const struct entry *entry) {
    return sizeof(*entry) + entry->key_len + entry->value_room;
}

/* Whether an entry of that size fits, and leaves so many eighths of the shard free. */
static bool has_room(const struct shard *shard, size_t bytes, size_t eighths) {
    const size_t count_max = slot_count(shard) - slot_count(shard) / FREE_SLOTS_SHARE;
    const size_t usable = EVICTED_SHARE - eighths;
    return shard->used_bytes + bytes <= index_offset(shard) * usable / EVICTED_SHARE &&
           shard->count < count_max * usable / EVICTED_SHARE;
}

/* Drops the removed entries, and evicts others for a new one of `wanted_bytes`, unless that is 0.
 * The index is void afterwards. */
static void compact(struct shard *shard, size_t wanted_bytes) {
    const size_t end = shard->used_bytes;
    ASSERT(shard->block || end == 0);
    for (size_t from = 0, to = 0; from < end;) {
        struct entry *entry = (void *)(shard->block + from);
        const size_t bytes = entry_bytes(entry);
        if (wanted_bytes > 0 && !has_room(shard, wanted_bytes, 1)) {
            if (!entry->was_read) entry->is_removed = true;
            entry->was_read = false;
        }
        if (entry->is_removed) {
            shard->used_bytes -= (uint32_t)bytes;
            shard->count--;
        } else {
            if (to < from) memmove(shard->block + to, entry, bytes);
            to += bytes;
        }
        from += bytes;
    }
}

/* The index is void afterwards. */
static void resize(struct txn_cache *cache, struct shard *shard, size_t bytes) {
    shard->block = memory_realloc(shard->block, bytes);
    if (bytes > shard->bytes)
        atomic_fetch_add(&cache->bytes, bytes - shard->bytes);
    else
        atomic_fetch_sub(&cache->bytes, shard->bytes - bytes);
    shard->bytes = (uint32_t)bytes;
}

static void build_index(struct shard *shard) {
    memset(first_slot(shard, 0), 0, slot_count(shard) * sizeof(struct slot));
    for (size_t at = 0; at < shard->used_bytes;) {
        const struct entry *entry = (void *)(shard->block + at);
        struct slot *slot = first_slot(shard, entry->tag);
        while (slot->position > 0)
            slot = next_slot(shard, slot);
        *slot = (struct slot){entry->tag, (uint16_t)(at + 1)};
        at += entry_bytes(entry);
    }
}

static void make_room(struct txn_cache *cache, struct shard *shard, size_t bytes) {
    const size_t bytes_max = atomic_load(&cache->shard_bytes_max);
    compact(shard, 0);
    while (!has_room(shard, bytes, 1)) {
        if (shard->bytes < bytes_max) {
            const size_t doubled = max_u64(UINT64_C(2) * shard->bytes, TXN_CACHE_BYTES_MIN);
            resize(cache, shard, min_u64(doubled, bytes_max));
        } else {
            compact(shard, bytes);
            atomic_store(&cache->has_evicted, true);
        }
    }
    build_index(shard);
}

/* Any entry that the key has is removed already. */
static struct entry *append(struct txn_cache *cache, struct shard *shard, struct txn_cache_key key,
                            size_t value_len) {
    const struct txn_short_key name = txn_key_shorten(key.user_key);
    const size_t room = max_u64(value_len, VALUE_ROOM_MIN);
    const size_t bytes = sizeof(struct entry) + name.rest.len + room;
    if (!has_room(shard, bytes, 0)) make_room(cache, shard, bytes);
    ASSERT(shard->block);
    *find(shard, key) = (struct slot){(uint16_t)key.hash, (uint16_t)(shard->used_bytes + 1)};
    struct entry *entry = (void *)(shard->block + shard->used_bytes);
    *entry = (struct entry){.tag = (uint16_t)key.hash,
                            .value_room = (uint8_t)room,
                            .key_len = (uint16_t)name.rest.len,
                            .prefixed = name.prefixed};
    if (name.rest.len > 0) memcpy(entry->bytes, name.rest.data, name.rest.len);
    shard->used_bytes += (uint32_t)bytes;
    shard->count++;
    return entry;
}

/* ---- borrowed memory ---- */

uint32_t txn_cache_loan_steps_max(const struct txn_cache *cache) {
    return cache->loan_steps_max;
}

size_t txn_cache_loan_step_bytes(const struct txn_cache *cache) {
    return cache->shard_count * cache->shard_step_bytes;
}

static void shrink(struct txn_cache *cache, struct shard *shard, uint32_t bytes) {
    /* The entries must fit in front of the smaller shard's index before the block is cut. */
    const uint32_t old_bytes = shard->bytes;
    shard->bytes = bytes;
    compact(shard, 0);
    while (!has_room(shard, sizeof(struct entry), 1))
        compact(shard, sizeof(struct entry));
    shard->bytes = old_bytes;
    resize(cache, shard, bytes);
    build_index(shard);
}

void txn_cache_set_loan(struct txn_cache *cache, uint32_t steps) {
    ASSERT_CMP(steps, <=, cache->loan_steps_max);
    const uint32_t bytes = cache->shard_own_bytes + steps * cache->shard_step_bytes;
    if (atomic_exchange(&cache->shard_bytes_max, bytes) <= bytes) return;
    for (size_t i = 0; i < cache->shard_count; i++) {
        struct shard *shard = &cache->shards[i];
        mutex_lock(&shard->mutex);
        if (shard->bytes > bytes) shrink(cache, shard, bytes);
        mutex_unlock(&shard->mutex);
    }
}

bool txn_cache_take_evicted(struct txn_cache *cache) {
    return atomic_exchange(&cache->has_evicted, false);
}

uint32_t txn_cache_take_read_percent(struct txn_cache *cache) {
    const size_t count = min_u64(cache->shard_count, SAMPLED_SHARDS);
    size_t read_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        struct shard *shard = &cache->shards[i];
        mutex_lock(&shard->mutex);
        for (size_t at = 0; at < shard->used_bytes;) {
            struct entry *entry = (void *)(shard->block + at);
            if (entry->was_read) read_bytes += entry_bytes(entry);
            entry->was_read = false;
            at += entry_bytes(entry);
        }
        mutex_unlock(&shard->mutex);
    }
    return (uint32_t)(100 * read_bytes / max_u64(1, count * atomic_load(&cache->shard_bytes_max)));
}

/* ---- keys ---- */

bool txn_cache_get(struct txn_cache *cache, struct txn_cache_key key,
                   struct txn_cached *ret_cached) {
    struct shard *shard = lock_if_used(cache, key.hash);
    if (!shard) return false;
    struct entry *entry = entry_of(shard, find(shard, key));
    const bool is_hit = entry && !entry->is_removed && entry->generation == key.generation;
    if (is_hit) {
        entry->was_read = true;
        ret_cached->commit_ts = entry->commit_ts;
        ret_cached->head_is_clear = entry->head_is_clear;
        ret_cached->value_len = entry->value_len;
        memcpy(ret_cached->value, entry->bytes + entry->key_len, entry->value_len);
    }
    mutex_unlock(&shard->mutex);
    return is_hit;
}

void txn_cache_put(struct txn_cache *cache, struct txn_cache_key key,
                   const struct txn_cached *cached) {
    if (txn_key_shorten(key.user_key).rest.len > TXN_CACHE_KEY_BYTES_MAX) return;
    struct shard *shard = shard_of(cache, key.hash);
    mutex_lock(&shard->mutex);
    struct entry *entry = shard->block ? entry_of(shard, find(shard, key)) : NULL;
    if (entry) entry->is_removed = cached->value_len > entry->value_room;
    if (!entry || entry->is_removed) entry = append(cache, shard, key, cached->value_len);
    entry->generation = key.generation;
    entry->commit_ts = cached->commit_ts;
    entry->head_is_clear = cached->head_is_clear;
    entry->value_len = cached->value_len;
    memcpy(entry->bytes + entry->key_len, cached->value, cached->value_len);
    mutex_unlock(&shard->mutex);
}

void txn_cache_remove(struct txn_cache *cache, struct txn_cache_key key) {
    struct shard *shard = lock_if_used(cache, key.hash);
    if (!shard) return;
    struct entry *entry = entry_of(shard, find(shard, key));
    if (entry) entry->is_removed = true;
    mutex_unlock(&shard->mutex);
}

static void prefetch_slot(struct txn_cache *cache, uint64_t hash) {
    struct shard *shard = lock_if_used(cache, hash);
    if (!shard) return;
    memory_prefetch(first_slot(shard, (uint16_t)hash), sizeof(struct slot));
    mutex_unlock(&shard->mutex);
}

static void prefetch_entry(struct txn_cache *cache, uint64_t hash) {
    struct shard *shard = lock_if_used(cache, hash);
    if (!shard) return;
    struct slot *slot = first_slot(shard, (uint16_t)hash);
    while (slot->position > 0 && slot->tag != (uint16_t)hash)
        slot = next_slot(shard, slot);
    memory_prefetch(entry_of(shard, slot), PREFETCHED_ENTRY_BYTES);
    mutex_unlock(&shard->mutex);
}

void txn_cache_prefetch(struct txn_cache *cache, const uint64_t *hashes, size_t count) {
    for (size_t i = 0; i < count; i++)
        memory_prefetch(shard_of(cache, hashes[i]), sizeof(struct shard));
    if (count == 1 || txn_cache_bytes(cache) < PREFETCHED_CACHE_BYTES_MIN) return;
    for (size_t i = 0; i < count; i++)
        prefetch_slot(cache, hashes[i]);
    for (size_t i = 0; i < count; i++)
        prefetch_entry(cache, hashes[i]);
}
