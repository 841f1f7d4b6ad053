/* The engine in memory. Each write gets the next sequence; a snapshot or iterator is a pinned
 * sequence; what is synced is a sequence, too. So a power cut is one roll-back to a sequence.
 *
 * Invariants:
 * 1. synced <= sequence; the writes between them are those that a crash may take.
 * 2. No version that a pinned sequence, or any sequence from `synced` on, sees is ever freed.
 * 3. Everything below the mutex; slices handed out point at versions that a pin keeps.
 *
 * Here: its life, faults, and what tests look at. memory_write.c, memory_read.c and
 * memory_ingest.c have the rest, as their RocksDB twins do. */
#include "tests/memory_engine/memory_engine.h"

#include "base/codec.h"
#include "base/memory.h"
#include "tests/memory_engine/memory_internal.h"

static const struct storage_ops memory_engine_ops;

/* The functions of memory_engine.h could be handed an engine of another kind. */
static struct memory_engine *checked(const struct storage_engine *base) {
    ASSERT(base->ops == &memory_engine_ops);
    return memory_engine_of((struct storage_engine *)base);
}

struct storage_engine *memory_engine_new(void) {
    struct memory_engine *engine = MEMORY_NEW(struct memory_engine);
    engine->base.ops = &memory_engine_ops;
    ASSERT(pthread_mutex_init(&engine->mutex, NULL) == 0);
    list_init(&engine->pins);
    list_init(&engine->kept);
    memory_forgetting_init(&engine->forgetting);
    for (int family = 0; family < STORAGE_FAMILY_COUNT; family++)
        memory_table_init(&engine->tables[family]);
    return &engine->base;
}

static void memory_close(struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    ASSERT(list_empty(&engine->pins));
    ASSERT_CMP(engine->open_ingests, ==, 0);
    for (int family = 0; family < STORAGE_FAMILY_COUNT; family++)
        memory_table_done(&engine->tables[family]);
    memory_forgetting_done(&engine->forgetting);
    memory_kept_done(engine);
    ASSERT(pthread_mutex_destroy(&engine->mutex) == 0);
    memory_free(engine);
}

/* ---- the cache ---- */

void memory_engine_set_cache(struct storage_engine *base, uint32_t cold_per_mille, uint32_t slots) {
    struct memory_engine *engine = checked(base);
    ASSERT_CMP(slots, <=, MEMORY_ENGINE_CACHE_SLOTS_MAX);
    memory_lock(engine);
    engine->cache.cold_per_mille = cold_per_mille;
    engine->cache.slots = slots;
    memset(engine->cache.rows, 0, sizeof(engine->cache.rows));
    memory_unlock(engine);
}

void memory_engine_make_cache_roomy(struct storage_engine *base) {
    checked(base)->cache.is_roomy = true;
}

static struct storage_cache_use memory_cache_use(struct storage_engine *base) {
    return (struct storage_cache_use){.capacity_bytes = checked(base)->cache.is_roomy << 30};
}

static void memory_empty_cache(struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    memset(engine->cache.rows, 0, sizeof(engine->cache.rows));
    engine->cache.emptyings++;
    memory_unlock(engine);
}

uint64_t memory_engine_rows_written(struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    uint64_t rows = engine->rows_written;
    memory_unlock(engine);
    return rows;
}

uint64_t memory_engine_syncs_with_rows(struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    uint64_t syncs = engine->syncs_with_rows;
    memory_unlock(engine);
    return syncs;
}

uint64_t memory_engine_cache_emptyings(struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    uint64_t emptyings = engine->cache.emptyings;
    memory_unlock(engine);
    return emptyings;
}

uint64_t memory_engine_disk_reads(struct storage_engine *base, enum storage_family family) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    uint64_t reads = engine->cache.disk_reads[family];
    memory_unlock(engine);
    return reads;
}

/* ---- faults ---- */

void memory_engine_fail(struct storage_engine *base, unsigned operations, uint64_t countdown,
                        enum status status) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    engine->faulty = operations;
    engine->fault = status;
    engine->fault_countdown = countdown;
    memory_unlock(engine);
}

void memory_engine_fail_after(struct storage_engine *base, uint64_t countdown, enum status status) {
    memory_engine_fail(base, MEMORY_ENGINE_READ | MEMORY_ENGINE_WRITE, countdown, status);
}

bool memory_engine_failed(const struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    bool failed = engine->failed;
    memory_unlock(engine);
    return failed;
}

void memory_engine_abandon(struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    while (list_pop_front(&engine->pins) != NULL) {
    }
    engine->open_ingests = 0;
    memset(engine->forgetting.open_iterators, 0, sizeof(engine->forgetting.open_iterators));
    memory_unlock(engine);
}

void memory_engine_crash(struct storage_engine *base, size_t keep_writes) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    ASSERT(list_empty(&engine->pins));
    ASSERT_CMP(engine->open_ingests, ==, 0);
    uint64_t unsynced = engine->sequence - engine->synced;
    uint64_t survives = engine->synced + (keep_writes < unsynced ? keep_writes : unsynced);
    for (int family = 0; family < STORAGE_FAMILY_COUNT; family++) {
        memory_table_check(&engine->tables[family]);
        memory_table_roll_back(&engine->tables[family], survives);
        memory_table_prune(&engine->tables[family], survives);
        memory_table_check(&engine->tables[family]);
    }
    engine->sequence = engine->synced = survives;
    engine->stale_after_prune = 0;
    engine->forgetting.erasure_id = 0;
    /* The process that comes back has a disk that works, until it is told otherwise. */
    engine->fault = engine->write_failure = STATUS_OK;
    engine->failed = false;
    memory_unlock(engine);
}

size_t memory_engine_unsynced_writes(const struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    size_t unsynced = engine->sequence - engine->synced;
    memory_unlock(engine);
    return unsynced;
}

/* ---- looking at it ---- */

static uint64_t memory_approximate_bytes(struct storage_engine *base,
                                         const struct storage_span *span) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    uint64_t bytes =
        memory_table_approximate_bytes(&engine->tables[span->family], span->begin, span->end);
    memory_unlock(engine);
    return bytes;
}

static uint64_t hash_span(struct memory_engine *engine, const struct storage_span *span,
                          struct storage_forget_judge *judge) {
    uint64_t hash = 0;
    const struct memory_node *node =
        memory_table_first_from(&engine->tables[span->family], span->begin);
    for (; node; node = memory_table_next(node)) {
        struct slice key = memory_node_key(node);
        if (span->end.len > 0 && slice_compare(key, span->end) >= 0) break;
        memory_node_prefetch(node);
        const struct memory_version *version = memory_node_visible(node, engine->sequence);
        if (!version) continue;
        struct slice value = slice_make(version->data, version->len);
        if (judge && storage_forget_judge_drops(judge, key, value)) continue;
        /* Lengths go in as well, so that moving a byte from a value to the next key changes it. */
        hash = checksum64_seeded(key, hash ^ key.len);
        hash = checksum64_seeded(value, hash ^ value.len);
    }
    return hash;
}

uint64_t memory_engine_hash(struct storage_engine *base, const struct storage_span *span) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    uint64_t hash = hash_span(engine, span, NULL);
    memory_unlock(engine);
    return hash;
}

uint64_t memory_engine_hash_above(struct storage_engine *base, const struct storage_span *span,
                                  struct storage_safe_point point) {
    struct memory_engine *engine = checked(base);
    struct storage_forget_map everywhere;
    struct storage_forget_judge judge;
    storage_forget_map_init(&everywhere);
    storage_forget_map_set(&everywhere, SLICE_EMPTY, SLICE_EMPTY, point);
    storage_forget_judge_init(&judge, &everywhere, span->family);
    memory_lock(engine);
    uint64_t hash = hash_span(engine, span, &judge);
    memory_unlock(engine);
    storage_forget_judge_done(&judge);
    storage_forget_map_done(&everywhere);
    return hash;
}

enum status memory_engine_peek(struct storage_engine *base, bool durable,
                               enum storage_family family, struct slice key,
                               struct buf *ret_value) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    enum status status =
        memory_get_at(engine, durable ? engine->synced : engine->sequence, family, key, ret_value);
    memory_unlock(engine);
    return status;
}

void memory_engine_peek_durable(struct storage_engine *base, enum storage_family family,
                                struct slice prefix, storage_pair_fn *pair, void *ctx) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    const struct memory_node *node = memory_table_first_from(&engine->tables[family], prefix);
    for (; node && slice_has_prefix(memory_node_key(node), prefix);
         node = memory_table_next(node)) {
        const struct memory_version *version = memory_node_visible(node, engine->synced);
        if (version) pair(ctx, memory_node_key(node), slice_make(version->data, version->len));
    }
    memory_unlock(engine);
}

bool memory_engine_peek_first(struct storage_engine *base, const struct storage_span *span,
                              struct buf *ret_key, struct buf *ret_value) {
    struct memory_engine *engine = checked(base);
    const struct memory_version *version = NULL;
    memory_lock(engine);
    const struct memory_node *node =
        memory_table_first_from(&engine->tables[span->family], span->begin);
    for (; !version && node && memory_span_contains(span, memory_node_key(node));
         node = memory_table_next(node)) {
        version = memory_node_visible(node, engine->sequence);
        if (!version) continue;
        buf_assign(ret_key, memory_node_key(node));
        buf_assign(ret_value, slice_make(version->data, version->len));
    }
    memory_unlock(engine);
    return version != NULL;
}

static uint64_t memory_synced_sequence(const struct storage_engine *base) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    uint64_t synced = engine->synced;
    memory_unlock(engine);
    return synced;
}

size_t memory_engine_stale_versions(struct storage_engine *base, enum storage_family family) {
    struct memory_engine *engine = checked(base);
    memory_lock(engine);
    size_t count = engine->tables[family].stale_versions;
    memory_unlock(engine);
    return count;
}

static const struct storage_ops memory_engine_ops = {
    .close = memory_close,
    .batch_new = memory_batch_new,
    .batch_free = memory_batch_free,
    .batch_clear = memory_batch_clear,
    .batch_put = memory_batch_put,
    .batch_delete = memory_batch_delete,
    .batch_delete_range = memory_batch_delete_range,
    .batch_count = memory_batch_count,
    .write = memory_write,
    .get = memory_get,
    .get_version = memory_get_version,
    .snapshot_new = memory_snapshot_new,
    .snapshot_cache_only = memory_snapshot_cache_only,
    .snapshot_free = memory_snapshot_free,
    .empty_cache = memory_empty_cache,
    .cache_use = memory_cache_use,
    .iterator_new = memory_iterator_new,
    .iterator_free = memory_iterator_free,
    .iterator_seek_first = memory_iterator_seek_first,
    .iterator_seek_last = memory_iterator_seek_last,
    .iterator_seek = memory_iterator_seek,
    .iterator_seek_for_prev = memory_iterator_seek_for_prev,
    .iterator_next = memory_iterator_next,
    .iterator_prev = memory_iterator_prev,
    .iterator_valid = memory_iterator_valid,
    .iterator_key = memory_iterator_key,
    .iterator_value = memory_iterator_value,
    .iterator_status = memory_iterator_status,
    .ingest_new = memory_ingest_new,
    .ingest_add = memory_ingest_add,
    .ingest_prepare = memory_ingest_prepare,
    .ingest_install = memory_ingest_install,
    .ingest_free = memory_ingest_free,
    .ingest_keep = memory_ingest_keep,
    .table_install = memory_kept_install,
    .table_drop = memory_kept_drop,
    .set_safe_point = memory_set_safe_point,
    .reclaim = memory_reclaim,
    .erase_begin = memory_erase_begin,
    .erase_result = memory_erase_result,
    .approximate_bytes = memory_approximate_bytes,
    .synced_sequence = memory_synced_sequence,
};
