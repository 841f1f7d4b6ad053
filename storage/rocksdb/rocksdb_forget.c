/* Forgetting on the real engine: a compaction filter for the families that hold versions and
 * request records.
 *
 * A filter is made for each compaction (and for each part of one that runs in parallel), and sees
 * the rows of its tables in order. RocksDB keeps a row that a filter drops as a deletion as long as
 * older tables may hold the same key; it asks no filter about deletions, and none when it writes
 * out a memtable. */
#include "base/memory.h"
#include "storage/rocksdb/rocksdb_internal.h"

struct filter_source {
    struct storage_rocksdb *engine;
    enum storage_family family;
};

struct filter_state {
    struct storage_forget_judge judge;
    struct storage_rocksdb *engine;
    struct storage_rocksdb_bucket bucket;
    struct buf long_key;
};

/* The judge must not see the deleted long rows of a converted engine: it would take each for a
 * newer version of its own short copy. While the engine opens, the form is not known yet. */
static bool drops_run(struct filter_state *own, struct slice key, struct slice value) {
    enum storage_key_form form = storage_rocksdb_key_form(own->engine);
    if (form == STORAGE_KEYS_LONG) return storage_forget_judge_drops(&own->judge, key, value);
    return form == STORAGE_KEYS_SHORT &&
           storage_key_expand(own->judge.family, key, &own->long_key) &&
           storage_forget_judge_drops(&own->judge, slice_from_buf(&own->long_key), value);
}

static unsigned char filter_row(void *state, int level, const char *key, size_t key_len,
                                const char *value, size_t value_len, char **new_value,
                                size_t *new_value_len, unsigned char *value_changed) {
    struct filter_state *own = state;
    storage_rocksdb_pace_compact(&own->engine->pace, &own->bucket, key_len + value_len);
    if (storage_key_has_run(own->judge.family, slice_make(key, key_len)))
        return drops_run(own, slice_make(key, key_len), slice_make(value, value_len));
    return storage_forget_judge_drops(&own->judge, slice_make(key, key_len),
                                      slice_make(value, value_len));
}

static void filter_free(void *state) {
    struct filter_state *own = state;
    storage_forget_judge_done(&own->judge);
    buf_done(&own->long_key);
    memory_free(state);
}

static const char *filter_name(void *state) {
    return "flotilla.forget";
}

static rocksdb_compactionfilter_t *filter_new(void *state, rocksdb_compactionfiltercontext_t *ctx) {
    const struct filter_source *source = state;
    struct filter_state *own = MEMORY_NEW(struct filter_state);
    own->engine = source->engine;
    storage_forget_judge_init(&own->judge, &source->engine->forget_map, source->family);
    rocksdb_compactionfilter_t *filter =
        rocksdb_compactionfilter_create(own, filter_free, filter_row, filter_name);
    rocksdb_compactionfilter_set_ignore_snapshots(filter, 1); /* it knows no other way */
    return filter;
}

void storage_rocksdb_forget_configure(struct storage_rocksdb *engine, enum storage_family family) {
    struct filter_source *source = MEMORY_NEW(struct filter_source);
    *source = (struct filter_source){.engine = engine, .family = family};
    rocksdb_options_set_compaction_filter_factory(
        engine->family_options[family],
        rocksdb_compactionfilterfactory_create(source, memory_free, filter_new, filter_name));
}

void storage_rocksdb_set_safe_point(struct storage_engine *base, struct slice start,
                                    struct slice end, struct storage_safe_point point) {
    storage_forget_map_set(&storage_rocksdb_of(base)->forget_map, start, end, point);
}
