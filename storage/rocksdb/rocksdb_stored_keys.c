/* Keys and spans in the form that the engine stores (rocksdb_key_form.c). */
#include "base/mutex.h"
#include "storage/rocksdb/rocksdb_internal.h"

struct slice storage_rocksdb_stored_run(struct storage_rocksdb *engine, enum storage_family family,
                                        struct slice key, struct buf *scratch) {
    if (storage_rocksdb_key_form(engine) == STORAGE_KEYS_UNDECIDED) {
        mutex_lock(&engine->key_form_mutex);
        if (storage_rocksdb_key_form(engine) == STORAGE_KEYS_UNDECIDED)
            atomic_store(&engine->base.key_form, STORAGE_KEYS_LONG);
        mutex_unlock(&engine->key_form_mutex);
    }
    if (storage_rocksdb_key_form(engine) == STORAGE_KEYS_LONG) return key;
    storage_key_shorten(family, key, scratch);
    return slice_from_buf(scratch);
}

struct storage_span storage_rocksdb_stored_span(struct storage_rocksdb *engine,
                                                const struct storage_span *span,
                                                struct storage_rocksdb_bounds *scratch) {
    return (struct storage_span){
        span->family,
        storage_rocksdb_stored_key(engine, span->family, span->begin, &scratch->begin),
        storage_rocksdb_stored_key(engine, span->family, span->end, &scratch->end)};
}

void storage_rocksdb_bounds_done(struct storage_rocksdb_bounds *bounds) {
    buf_done(&bounds->begin);
    buf_done(&bounds->end);
}
