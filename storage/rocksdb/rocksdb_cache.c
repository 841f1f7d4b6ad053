/* The size of the block cache. */
#include "base/mutex.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define SHRINK_STEP_BYTES ((size_t)4 << 20)

/* It shrinks in steps, because readers wait while one step frees its blocks. */
static void set_capacity(rocksdb_cache_t *cache, size_t bytes) {
    for (size_t now = rocksdb_cache_get_capacity(cache); now > bytes + SHRINK_STEP_BYTES;) {
        now -= SHRINK_STEP_BYTES;
        rocksdb_cache_set_capacity(cache, now);
    }
    rocksdb_cache_set_capacity(cache, bytes);
}

/* RocksDB has no read that passes its cache by. */
void storage_rocksdb_empty_cache(struct storage_engine *base) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    mutex_lock(&engine->cache_mutex);
    const size_t capacity_bytes = rocksdb_cache_get_capacity(engine->block_cache);
    set_capacity(engine->block_cache, 0);
    set_capacity(engine->block_cache, capacity_bytes);
    mutex_unlock(&engine->cache_mutex);
}

void storage_rocksdb_resize_cache(struct storage_engine *base, uint64_t bytes) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    mutex_lock(&engine->cache_mutex);
    set_capacity(engine->block_cache, bytes);
    mutex_unlock(&engine->cache_mutex);
}

struct storage_cache_use storage_rocksdb_cache_use(struct storage_engine *base) {
    rocksdb_cache_t *cache = storage_rocksdb_of(base)->block_cache;
    return (struct storage_cache_use){.capacity_bytes = rocksdb_cache_get_capacity(cache),
                                      .used_bytes = rocksdb_cache_get_usage(cache)};
}
