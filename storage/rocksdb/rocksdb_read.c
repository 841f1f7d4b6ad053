/* Reads, snapshots and iterators of the RocksDB engine. */
#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "storage/metrics.h"
#include "storage/mvcc.h"
#include "storage/rocksdb/rocksdb_internal.h"

/* RocksDB's kBlockCacheTier, and how the text of a read begins that it ends. */
#define READ_TIER_CACHE_ONLY 1
#define INCOMPLETE_TEXT "Result incomplete"
#define DEADLINE_TEXT "Operation timed out: Deadline exceeded"
#define READAHEAD_BYTES (256u << 10)
#define READAHEAD_SPAN_BYTES_MIN (1u << 20)

struct storage_rocksdb_snapshot {
    struct storage_snapshot base;
    const rocksdb_snapshot_t *native; /* NULL: cache_only */
    /* Made once for all reads of this snapshot; only read afterwards, so any thread may use them.
     */
    rocksdb_readoptions_t *read, *version;
};

struct storage_rocksdb_iterator {
    struct storage_iterator base;
    struct storage_rocksdb *engine;
    rocksdb_readoptions_t *options;
    rocksdb_iterator_t *native;
    enum storage_family family;
    struct buf lower, upper;     /* RocksDB borrows them from here */
    struct buf target, long_key; /* the short form of the one, and what `key` may borrow from */
    /* Where it stands. A scan asks for that many times per row. */
    bool valid;
    struct slice key;
    bool cache_only;
    enum status failure; /* of a key's form, or any if cache_only: a seek does not clear it */
};

static struct storage_rocksdb_snapshot *snapshot_of(const struct storage_snapshot *snapshot) {
    return CONTAINER_OF(snapshot, struct storage_rocksdb_snapshot, base);
}

static struct storage_rocksdb_iterator *iterator_of(const struct storage_iterator *iterator) {
    return CONTAINER_OF(iterator, struct storage_rocksdb_iterator, base);
}

/* RocksDB forgets the tier on its way to the partitions of an index, but not the deadline, which it
 * looks at just before it reads a file. */
static void set_cache_only(rocksdb_readoptions_t *options) {
    rocksdb_readoptions_set_read_tier(options, READ_TIER_CACHE_ONLY);
    rocksdb_readoptions_set_deadline(options, 1);
}

static bool is_cache_miss(const char *text) {
    return strncmp(text, INCOMPLETE_TEXT, strlen(INCOMPLETE_TEXT)) == 0 ||
           strncmp(text, DEADLINE_TEXT, strlen(DEADLINE_TEXT)) == 0;
}

/* A block that is not cached is no failure of the engine. */
static enum status take_read_error(struct storage_rocksdb *engine, bool cache_only, char *text) {
    if (!cache_only || !text || !is_cache_miss(text))
        return storage_rocksdb_take_error(engine, text);
    rocksdb_free(text);
    return STATUS_BUSY;
}

static bool is_latest(const struct storage_snapshot *snapshot) {
    return !snapshot || snapshot->cache_only;
}

static enum status get_stored(struct storage_rocksdb *engine,
                              const struct storage_snapshot *snapshot, enum storage_family family,
                              struct slice key, struct buf *ret_value) {
    bool cache_only = snapshot && snapshot->cache_only;
    if (is_latest(snapshot) && storage_rocksdb_absent_knows(&engine->absent, family, key))
        return STATUS_NOT_FOUND;
    char *error = NULL;
    rocksdb_pinnableslice_t *pinned = rocksdb_get_pinned_cf(
        engine->db, snapshot ? snapshot_of(snapshot)->read : engine->read_latest,
        engine->families[family], (const char *)key.data, key.len, &error);
    if (error) return take_read_error(engine, cache_only, error);
    if (!pinned && is_latest(snapshot)) storage_rocksdb_absent_missed(&engine->absent, family, key);
    if (!pinned) return STATUS_NOT_FOUND;
    size_t len = 0;
    const char *value = rocksdb_pinnableslice_value(pinned, &len);
    /* RocksDB "finds" an empty value in a table that it may not open (TableCache::Get). */
    bool known = len > 0 || !cache_only;
    if (known) buf_assign(ret_value, slice_make(value, len));
    rocksdb_pinnableslice_destroy(pinned);
    return known ? STATUS_OK : STATUS_BUSY;
}

enum status storage_rocksdb_get(struct storage_engine *base,
                                const struct storage_snapshot *snapshot, enum storage_family family,
                                struct slice key, struct buf *ret_value) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    if (!storage_key_has_run(family, key))
        return get_stored(engine, snapshot, family, key, ret_value);
    struct buf scratch = {0};
    key = storage_rocksdb_stored_key(engine, family, key, &scratch);
    enum status status = get_stored(engine, snapshot, family, key, ret_value);
    buf_done(&scratch);
    return status;
}

static enum status iterator_error(struct storage_rocksdb *engine, bool cache_only,
                                  const rocksdb_iterator_t *iterator) {
    char *error = NULL;
    rocksdb_iter_get_error(iterator, &error);
    return take_read_error(engine, cache_only, error);
}

static enum status get_stored_version(struct storage_rocksdb *engine,
                                      const struct storage_snapshot *snapshot,
                                      struct slice version_key, storage_pair_fn *pair, void *ctx) {
    ASSERT_CMP(version_key.len, >=, MVCC_VERSION_BYTES);
    if (is_latest(snapshot) &&
        storage_rocksdb_absent_knows(&engine->absent, STORAGE_DATA, version_key))
        return STATUS_NOT_FOUND;
    rocksdb_iterator_t *iterator = rocksdb_create_iterator_cf(
        engine->db, snapshot ? snapshot_of(snapshot)->version : engine->version_latest,
        engine->families[STORAGE_DATA]);
    metric_add(&metric_storage_seeks_total, 1);
    rocksdb_iter_seek(iterator, (const char *)version_key.data, version_key.len);
    enum status status = STATUS_NOT_FOUND;
    if (rocksdb_iter_valid(iterator)) {
        struct slice key, value;
        key.data = (const uint8_t *)rocksdb_iter_key(iterator, &key.len);
        /* The prefix filter only promises not to miss what is there. */
        if (key.len == version_key.len &&
            memcmp(key.data, version_key.data, key.len - MVCC_VERSION_BYTES) == 0) {
            value.data = (const uint8_t *)rocksdb_iter_value(iterator, &value.len);
            pair(ctx, key, value);
            status = STATUS_OK;
        }
    } else {
        enum status error = iterator_error(engine, snapshot && snapshot->cache_only, iterator);
        if (error != STATUS_OK) status = error;
    }
    rocksdb_iter_destroy(iterator);
    if (status == STATUS_NOT_FOUND && is_latest(snapshot))
        storage_rocksdb_absent_missed(&engine->absent, STORAGE_DATA, version_key);
    return status;
}

struct long_read {
    struct slice version_key; /* as it was asked for */
    storage_pair_fn *pair;
    void *ctx;
};

/* The key that was found differs from the one that was asked for only in its version. */
static void hand_over_long(void *ctx, struct slice stored, struct slice value) {
    const struct long_read *read = ctx;
    struct buf key = buf_from_slice(read->version_key);
    memcpy(key.data + key.len - MVCC_VERSION_BYTES, stored.data + stored.len - MVCC_VERSION_BYTES,
           MVCC_VERSION_BYTES);
    read->pair(read->ctx, slice_from_buf(&key), value);
    buf_done(&key);
}

enum status storage_rocksdb_get_version(struct storage_engine *base,
                                        const struct storage_snapshot *snapshot,
                                        struct slice version_key, storage_pair_fn *pair,
                                        void *ctx) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    if (!storage_key_has_run(STORAGE_DATA, version_key))
        return get_stored_version(engine, snapshot, version_key, pair, ctx);
    struct buf scratch = {0};
    struct long_read read = {version_key, pair, ctx};
    struct slice stored = storage_rocksdb_stored_key(engine, STORAGE_DATA, version_key, &scratch);
    enum status status = get_stored_version(engine, snapshot, stored, hand_over_long, &read);
    buf_done(&scratch);
    return status;
}

static struct storage_rocksdb_snapshot *snapshot_new(const rocksdb_snapshot_t *native) {
    struct storage_rocksdb_snapshot *snapshot = MEMORY_NEW(struct storage_rocksdb_snapshot);
    snapshot->native = native;
    snapshot->read = rocksdb_readoptions_create();
    snapshot->version = rocksdb_readoptions_create();
    rocksdb_readoptions_set_prefix_same_as_start(snapshot->version, 1);
    return snapshot;
}

struct storage_snapshot *storage_rocksdb_snapshot_new(struct storage_engine *base) {
    struct storage_rocksdb_snapshot *snapshot =
        snapshot_new(rocksdb_create_snapshot(storage_rocksdb_of(base)->db));
    rocksdb_readoptions_set_snapshot(snapshot->read, snapshot->native);
    rocksdb_readoptions_set_snapshot(snapshot->version, snapshot->native);
    return &snapshot->base;
}

struct storage_snapshot *storage_rocksdb_snapshot_cache_only(struct storage_engine *base) {
    struct storage_rocksdb_snapshot *snapshot = snapshot_new(NULL);
    set_cache_only(snapshot->read);
    set_cache_only(snapshot->version);
    return &snapshot->base;
}

void storage_rocksdb_snapshot_free(struct storage_engine *base, struct storage_snapshot *snapshot) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_snapshot *mine = snapshot_of(snapshot);
    rocksdb_readoptions_destroy(mine->version);
    rocksdb_readoptions_destroy(mine->read);
    if (mine->native) rocksdb_release_snapshot(engine->db, mine->native);
    memory_free(mine);
}

/* The result is valid until the iterator moves. */
static struct slice stored_key(struct storage_rocksdb_iterator *iterator, struct slice key) {
    return storage_rocksdb_stored_key(iterator->engine, iterator->family, key, &iterator->target);
}

/* With its options, but without RocksDB's iterator. */
static struct storage_rocksdb_iterator *iterator_prepare(struct storage_engine *base,
                                                         enum storage_family family,
                                                         struct slice lower, struct slice upper) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_iterator *iterator = MEMORY_NEW(struct storage_rocksdb_iterator);
    iterator->base.ops = base->ops;
    iterator->engine = engine;
    iterator->family = family;
    iterator->lower = buf_from_slice(stored_key(iterator, lower));
    iterator->upper = buf_from_slice(stored_key(iterator, upper));
    iterator->options = rocksdb_readoptions_create();
    /* Across prefixes, so past the prefix filters. */
    rocksdb_readoptions_set_total_order_seek(iterator->options, 1);
    if (lower.len > 0)
        rocksdb_readoptions_set_iterate_lower_bound(
            iterator->options, (const char *)iterator->lower.data, iterator->lower.len);
    if (upper.len > 0)
        rocksdb_readoptions_set_iterate_upper_bound(
            iterator->options, (const char *)iterator->upper.data, iterator->upper.len);
    return iterator;
}

struct storage_iterator *storage_rocksdb_iterator_new_uncached(struct storage_engine *base,
                                                               const struct storage_span *span) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_iterator *iterator =
        iterator_prepare(base, span->family, span->begin, span->end);
    rocksdb_readoptions_set_fill_cache(iterator->options, 0);
    /* Every table is read ahead, also beyond the span. A small one would read mostly that. */
    if (storage_rocksdb_approximate_bytes(base, span) >= READAHEAD_SPAN_BYTES_MIN)
        rocksdb_readoptions_set_readahead_size(iterator->options, READAHEAD_BYTES);
    iterator->native =
        rocksdb_create_iterator_cf(engine->db, iterator->options, engine->families[span->family]);
    return &iterator->base;
}

struct storage_iterator *storage_rocksdb_iterator_new(struct storage_engine *base,
                                                      const struct storage_snapshot *snapshot,
                                                      enum storage_family family,
                                                      struct slice lower, struct slice upper) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_iterator *iterator = iterator_prepare(base, family, lower, upper);
    iterator->cache_only = snapshot && snapshot->cache_only;
    if (iterator->cache_only)
        set_cache_only(iterator->options);
    else if (snapshot)
        rocksdb_readoptions_set_snapshot(iterator->options, snapshot_of(snapshot)->native);
    if (snapshot && snapshot->uncached) rocksdb_readoptions_set_fill_cache(iterator->options, 0);
    iterator->native =
        rocksdb_create_iterator_cf(engine->db, iterator->options, engine->families[family]);
    return &iterator->base;
}

void storage_rocksdb_iterator_free(struct storage_iterator *base) {
    struct storage_rocksdb_iterator *iterator = iterator_of(base);
    rocksdb_iter_destroy(iterator->native);
    rocksdb_readoptions_destroy(iterator->options);
    buf_done(&iterator->lower);
    buf_done(&iterator->upper);
    buf_done(&iterator->target);
    buf_done(&iterator->long_key);
    memory_free(iterator);
}

/* The form was decided before the row was written. */
static void expand_key(struct storage_rocksdb_iterator *iterator) {
    if (storage_rocksdb_key_form(iterator->engine) != STORAGE_KEYS_SHORT) return;
    iterator->valid = storage_key_expand(iterator->family, iterator->key, &iterator->long_key);
    iterator->key = slice_from_buf(&iterator->long_key);
    if (!iterator->valid) iterator->failure = STATUS_CORRUPTION;
}

static void note_position(struct storage_rocksdb_iterator *iterator) {
    iterator->valid = iterator->failure == STATUS_OK && rocksdb_iter_valid(iterator->native);
    if (!iterator->valid && iterator->cache_only && iterator->failure == STATUS_OK)
        iterator->failure = iterator_error(iterator->engine, true, iterator->native);
    if (!iterator->valid) return;
    iterator->key.data = (const uint8_t *)rocksdb_iter_key(iterator->native, &iterator->key.len);
    if (storage_key_has_run(iterator->family, iterator->key)) expand_key(iterator);
}

void storage_rocksdb_iterator_seek_first(struct storage_iterator *iterator) {
    metric_add(&metric_storage_seeks_total, 1);
    rocksdb_iter_seek_to_first(iterator_of(iterator)->native);
    note_position(iterator_of(iterator));
}

void storage_rocksdb_iterator_seek_last(struct storage_iterator *iterator) {
    metric_add(&metric_storage_seeks_total, 1);
    rocksdb_iter_seek_to_last(iterator_of(iterator)->native);
    note_position(iterator_of(iterator));
}

void storage_rocksdb_iterator_seek(struct storage_iterator *iterator, struct slice key) {
    key = stored_key(iterator_of(iterator), key);
    metric_add(&metric_storage_seeks_total, 1);
    rocksdb_iter_seek(iterator_of(iterator)->native, (const char *)key.data, key.len);
    note_position(iterator_of(iterator));
}

void storage_rocksdb_iterator_seek_for_prev(struct storage_iterator *iterator, struct slice key) {
    key = stored_key(iterator_of(iterator), key);
    metric_add(&metric_storage_seeks_total, 1);
    rocksdb_iter_seek_for_prev(iterator_of(iterator)->native, (const char *)key.data, key.len);
    note_position(iterator_of(iterator));
}

void storage_rocksdb_iterator_next(struct storage_iterator *iterator) {
    rocksdb_iter_next(iterator_of(iterator)->native);
    note_position(iterator_of(iterator));
}

void storage_rocksdb_iterator_prev(struct storage_iterator *iterator) {
    rocksdb_iter_prev(iterator_of(iterator)->native);
    note_position(iterator_of(iterator));
}

bool storage_rocksdb_iterator_valid(const struct storage_iterator *iterator) {
    return iterator_of(iterator)->valid;
}

struct slice storage_rocksdb_iterator_key(const struct storage_iterator *iterator) {
    return iterator_of(iterator)->key;
}

struct slice storage_rocksdb_iterator_value(const struct storage_iterator *iterator) {
    size_t len = 0;
    const char *value = rocksdb_iter_value(iterator_of(iterator)->native, &len);
    return slice_make(value, len);
}

enum status storage_rocksdb_iterator_status(const struct storage_iterator *iterator) {
    const struct storage_rocksdb_iterator *mine = iterator_of(iterator);
    if (mine->cache_only || mine->failure != STATUS_OK) return mine->failure;
    return iterator_error(mine->engine, false, mine->native);
}

/* ---- sizes ---- */

uint64_t storage_rocksdb_approximate_bytes(struct storage_engine *base,
                                           const struct storage_span *span) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    struct storage_rocksdb_bounds scratch = {0};
    const struct storage_span stored = storage_rocksdb_stored_span(engine, span, &scratch);
    uint64_t bytes = storage_rocksdb_stored_bytes(engine, &stored);
    storage_rocksdb_bounds_done(&scratch);
    return bytes;
}

uint64_t storage_rocksdb_stored_bytes(struct storage_rocksdb *engine,
                                      const struct storage_span *span) {
    struct buf behind_all = {0};
    struct slice end = span->end;
    if (end.len == 0) {
        storage_rocksdb_key_behind_all(&behind_all);
        end = slice_from_buf(&behind_all);
    }
    const char *begins[] = {(const char *)span->begin.data}, *ends[] = {(const char *)end.data};
    size_t begin_lens[] = {span->begin.len}, end_lens[] = {end.len};
    uint64_t bytes = 0;
    char *error = NULL;
    rocksdb_approximate_sizes_cf(engine->db, engine->families[span->family], 1, begins, begin_lens,
                                 ends, end_lens, &bytes, &error);
    buf_done(&behind_all);
    /* An estimate that cannot be made is remembered for the operator and counts as nothing. */
    if (storage_rocksdb_take_error(engine, error) != STATUS_OK) return 0;
    return bytes;
}
