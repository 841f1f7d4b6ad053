/* The thread that searches and purges (storage/erase.h), and the results that it has left. */
#include "base/assert.h"
#include "base/log.h"
#include "base/mutex.h"
#include "storage/rocksdb/rocksdb_internal.h"

void storage_rocksdb_erasing_init(struct storage_rocksdb_erasing *erasing) {
    ASSERT(pthread_mutex_init(&erasing->mutex, NULL) == 0);
}

void storage_rocksdb_erasing_done(struct storage_rocksdb *engine) {
    struct storage_rocksdb_erasing *erasing = &engine->erasing;
    atomic_store(&erasing->stopping, true);
    if (erasing->joinable) {
        rocksdb_disable_manual_compaction(engine->db); /* ends one that is under way */
        ASSERT(pthread_join(erasing->thread, NULL) == 0);
    }
    buf_done(&erasing->prefix);
    buf_done(&erasing->reserved_start);
    ASSERT(pthread_mutex_destroy(&erasing->mutex) == 0);
}

static enum status purge(struct storage_engine *base, const struct storage_erasure *erasure) {
    return storage_rocksdb_purge(storage_rocksdb_of(base), erasure);
}

static void *run(void *ctx) {
    struct storage_rocksdb *engine = ctx;
    struct storage_rocksdb_erasing *erasing = &engine->erasing;
    struct storage_erase_result result = {0};
    const struct storage_erase_host host = {&engine->base, &engine->forget_map, &erasing->stopping,
                                            purge};
    const enum status status = storage_erase_run(&host, &erasing->erasure, &result);
    if (status != STATUS_OK && status != STATUS_SHUTDOWN)
        log_warn("storage_erase_failed",
                 "reason=\"%s\" advice=\"check the disk and its free space\"", status_text(status));
    mutex_lock(&erasing->mutex);
    erasing->results[erasing->newest].result = result;
    mutex_unlock(&erasing->mutex);
    return NULL;
}

/* Under the mutex, which the last thread does not take again. */
static enum status start(struct storage_rocksdb *engine, const struct storage_erasure *erasure) {
    struct storage_rocksdb_erasing *erasing = &engine->erasing;
    if (erasing->joinable) ASSERT(pthread_join(erasing->thread, NULL) == 0);
    buf_assign(&erasing->prefix, erasure->prefix);
    buf_assign(&erasing->reserved_start, erasure->reserved_start);
    erasing->erasure = *erasure;
    erasing->erasure.prefix = slice_from_buf(&erasing->prefix);
    erasing->erasure.reserved_start = slice_from_buf(&erasing->reserved_start);
    erasing->joinable = pthread_create(&erasing->thread, NULL, run, engine) == 0;
    if (!erasing->joinable) return STATUS_BUSY;
    erasing->newest = (erasing->newest + 1) % STORAGE_ROCKSDB_ERASE_RESULTS;
    erasing->results[erasing->newest].id = erasure->id;
    erasing->results[erasing->newest].result =
        (struct storage_erase_result){.phase = STORAGE_ERASE_WORKING};
    return STATUS_OK;
}

enum status storage_rocksdb_erase_begin(struct storage_engine *base,
                                        const struct storage_erasure *erasure) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_erasing *erasing = &engine->erasing;
    mutex_lock(&erasing->mutex);
    bool busy = erasing->results[erasing->newest].result.phase == STORAGE_ERASE_WORKING;
    enum status status = busy ? STATUS_BUSY : start(engine, erasure);
    mutex_unlock(&erasing->mutex);
    return status;
}

void storage_rocksdb_erase_result(struct storage_engine *base, uint64_t id,
                                  struct storage_erase_result *ret_result) {
    struct storage_rocksdb_erasing *erasing = &storage_rocksdb_of(base)->erasing;
    mutex_lock(&erasing->mutex);
    for (unsigned i = 0; i < STORAGE_ROCKSDB_ERASE_RESULTS; i++)
        if (erasing->results[i].id == id) *ret_result = erasing->results[i].result;
    if (ret_result->phase == STORAGE_ERASE_WORKING && atomic_load(&erasing->waits))
        ret_result->phase = STORAGE_ERASE_WAITING;
    mutex_unlock(&erasing->mutex);
}
