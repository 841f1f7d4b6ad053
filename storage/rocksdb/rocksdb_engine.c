/* Opening, closing and describing the RocksDB engine, and its table of operations. */
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "storage/rocksdb/rocksdb_internal.h"

static void collect_family_names(const char *names[STORAGE_ROCKSDB_FAMILY_COUNT]) {
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        names[family] = storage_rocksdb_family_name(family);
}

/* Says what went wrong and takes RocksDB's text away. */
static enum status open_error(const struct storage_rocksdb_config *config, struct buf *error,
                              char *text) {
    enum status status = storage_rocksdb_classify_open(config->directory, text);
    storage_rocksdb_explain(error, config, status, text);
    rocksdb_free(text);
    return status;
}

static bool is_our_family(const char *name) {
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        if (strcmp(name, storage_rocksdb_family_name(family)) == 0) return true;
    return false;
}

/* Another program's database must not get our families added. */
static enum status check_families(struct storage_rocksdb *engine,
                                  const struct storage_rocksdb_config *config, struct buf *error) {
    if (!storage_rocksdb_directory_has_database(config->directory)) return STATUS_OK;
    size_t count = 0;
    char *text = NULL;
    char **names = rocksdb_list_column_families(engine->options, config->directory, &count, &text);
    if (text) return open_error(config, error, text);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        if (is_our_family(names[i])) continue;
        status = STATUS_INVALID;
        storage_rocksdb_explain(error, config, status, "it holds the database of another program");
    }
    rocksdb_list_column_families_destroy(names, count);
    return status;
}

/* NULL, or RocksDB's error, to be freed. */
static char *try_open(struct storage_rocksdb *engine, const struct storage_rocksdb_config *config) {
    const char *names[STORAGE_ROCKSDB_FAMILY_COUNT];
    collect_family_names(names);
    char *text = NULL;
    const rocksdb_options_t *const *options =
        (const rocksdb_options_t *const *)engine->family_options;
    if (config->read_only_check)
        engine->db = rocksdb_open_for_read_only_column_families(
            engine->options, config->directory, STORAGE_ROCKSDB_FAMILY_COUNT, names, options,
            engine->families, 0, &text);
    else
        engine->db = rocksdb_open_column_families(engine->options, config->directory,
                                                  STORAGE_ROCKSDB_FAMILY_COUNT, names, options,
                                                  engine->families, &text);
    return text;
}

/* A tail that a power cut left torn is forgiven, damage or a missing log is not. */
static enum status open_database(struct storage_rocksdb *engine,
                                 const struct storage_rocksdb_config *config, struct buf *error) {
    struct buf reason = {0};
    bool torn = false;
    enum status status =
        storage_rocksdb_synced_check(engine, config->read_only_check, &reason, &torn);
    if (status != STATUS_OK) storage_rocksdb_explain(error, config, status, buf_text(&reason));
    buf_done(&reason);
    if (status != STATUS_OK) return status;
    storage_rocksdb_set_strict_recovery(engine, !torn);
    char *text = try_open(engine, config);
    return text ? open_error(config, error, text) : STATUS_OK;
}

/* `text`, or else what RocksDB said first. */
static void explain_failure(struct storage_rocksdb *engine,
                            const struct storage_rocksdb_config *config, struct buf *error,
                            enum status status, const char *text) {
    if (!text) text = (const char *)engine->failure_text.data;
    storage_rocksdb_explain(error, config, status, text ? text : "no reason is known");
}

/* Not in a read-only check, which changes nothing. */
static enum status make_staging(struct storage_rocksdb *engine,
                                const struct storage_rocksdb_config *config, struct buf *error) {
    if (config->read_only_check) return STATUS_OK;
    enum status status = storage_rocksdb_make_staging(engine);
    if (status != STATUS_OK) explain_failure(engine, config, error, status, NULL);
    return status;
}

/* ---- the format record ---- */

static enum status own_family_is_empty(struct storage_rocksdb *engine, bool *ret_empty) {
    rocksdb_iterator_t *iterator = rocksdb_create_iterator_cf(
        engine->db, engine->read_latest, engine->families[STORAGE_ROCKSDB_OWN_FAMILY]);
    rocksdb_iter_seek_to_first(iterator);
    *ret_empty = !rocksdb_iter_valid(iterator);
    char *error = NULL;
    rocksdb_iter_get_error(iterator, &error);
    rocksdb_iter_destroy(iterator);
    return storage_rocksdb_take_error(engine, error);
}

/* Ours, and of a version that we know? A database without the record is one that was just made. */
static enum status check_format(struct storage_rocksdb *engine,
                                const struct storage_rocksdb_config *config, struct buf *error,
                                enum storage_rocksdb_format *ret_format) {
    struct buf value = {0};
    enum status status =
        storage_rocksdb_get(&engine->base, NULL, (enum storage_family)STORAGE_ROCKSDB_OWN_FAMILY,
                            SLICE_LITERAL(STORAGE_ROCKSDB_FORMAT_KEY), &value);
    const char *text = NULL;
    bool converts = false;
    if (status == STATUS_OK) {
        struct decoder decoder = decoder_make(slice_from_buf(&value));
        uint32_t version = decode_u32(&decoder);
        if (!decoder_finished(&decoder)) {
            status = STATUS_CORRUPTION;
            text = "its format record is damaged";
        } else if (version < STORAGE_ROCKSDB_FORMAT_WITHOUT_SYNCED ||
                   version > STORAGE_ROCKSDB_FORMAT_SHORT) {
            status = STATUS_UNSUPPORTED;
            text = "its format is unknown to this version";
        } else if (version >= STORAGE_ROCKSDB_FORMAT_LONG && !engine->synced_record.found) {
            status = STATUS_CORRUPTION;
            text = "its file SYNCED is gone, or empty";
        } else {
            *ret_format = (enum storage_rocksdb_format)version;
        }
        converts = version == STORAGE_ROCKSDB_FORMAT_WITHOUT_SYNCED;
    } else if (status == STATUS_NOT_FOUND) {
        bool empty = false;
        status = own_family_is_empty(engine, &empty);
        if (status == STATUS_OK && !empty) {
            status = STATUS_INVALID;
            text = "it holds the database of another program";
        }
    }
    buf_done(&value);
    if (status != STATUS_OK)
        explain_failure(engine, config, error, status, text);
    else if (converts && config->before_conversion)
        status = config->before_conversion(config->conversion_ctx, &engine->base, error);
    return status;
}

/* ---- verification ---- */

static enum status verify_family(struct storage_rocksdb *engine, unsigned family) {
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(options, 1);
    rocksdb_readoptions_set_fill_cache(options, 0);
    rocksdb_readoptions_set_total_order_seek(options, 1);
    rocksdb_iterator_t *iterator =
        rocksdb_create_iterator_cf(engine->db, options, engine->families[family]);
    for (rocksdb_iter_seek_to_first(iterator); rocksdb_iter_valid(iterator);)
        rocksdb_iter_next(iterator);
    char *error = NULL;
    rocksdb_iter_get_error(iterator, &error);
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(options);
    return storage_rocksdb_take_error(engine, error);
}

static enum status verify(struct storage_rocksdb *engine,
                          const struct storage_rocksdb_config *config, struct buf *error) {
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++) {
        enum status status = verify_family(engine, family);
        if (status == STATUS_OK) continue;
        explain_failure(engine, config, error, status, NULL);
        return status;
    }
    return STATUS_OK;
}

/* ---- open and close ---- */

static void release(struct storage_rocksdb *engine) {
    storage_rocksdb_pace_stop(&engine->pace);
    storage_rocksdb_erasing_done(engine);
    storage_rocksdb_reclaiming_done(engine);
    storage_rocksdb_absent_done(&engine->absent);
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        if (engine->db) rocksdb_column_family_handle_destroy(engine->families[family]);
    if (engine->db) rocksdb_close(engine->db);
    storage_rocksdb_pace_done(&engine->pace);
    storage_rocksdb_synced_stop(engine);
    storage_rocksdb_free_options(engine);
    storage_forget_map_done(&engine->forget_map); /* no compaction asks it any more */
    buf_done(&engine->failure_text);
    ASSERT(pthread_mutex_destroy(&engine->mutex) == 0);
    ASSERT(pthread_mutex_destroy(&engine->cache_mutex) == 0);
    ASSERT(pthread_mutex_destroy(&engine->key_form_mutex) == 0);
    ASSERT(pthread_mutex_destroy(&engine->compacting.turn) == 0);
    memory_free(engine->directory);
    memory_free(engine);
}

static enum status recover(struct storage_rocksdb *engine,
                           const struct storage_rocksdb_config *config,
                           enum storage_rocksdb_format format, struct buf *error) {
    /* What was read from the logs stands in tables by now. */
    storage_rocksdb_raise_synced(engine, rocksdb_get_latest_sequence_number(engine->db));
    enum status status = storage_rocksdb_synced_start(engine);
    if (status == STATUS_OK && format < STORAGE_ROCKSDB_FORMAT_LONG) {
        format = STORAGE_ROCKSDB_FORMAT_LONG;
        status = storage_rocksdb_write_format(engine, format, STORAGE_SYNCED);
    }
    if (status == STATUS_OK) status = storage_rocksdb_ingest_recover(engine);
    if (status == STATUS_OK) status = storage_rocksdb_key_form_recover(engine, format);
    if (status != STATUS_OK) explain_failure(engine, config, error, status, NULL);
    return status;
}

enum status storage_rocksdb_open_hooked(const struct storage_rocksdb_config *config,
                                        const struct storage_rocksdb_ingest_hook *hook,
                                        struct buf *error, struct storage_engine **ret_engine) {
    buf_clear(error);
    enum status status = storage_rocksdb_directory_prepare(config, error);
    if (status != STATUS_OK) return status;
    struct storage_rocksdb *engine = MEMORY_NEW(struct storage_rocksdb);
    engine->base.ops = &storage_rocksdb_ops;
    engine->directory = memory_copy_text(config->directory);
    ASSERT(pthread_mutex_init(&engine->mutex, NULL) == 0);
    ASSERT(pthread_mutex_init(&engine->cache_mutex, NULL) == 0);
    ASSERT(pthread_mutex_init(&engine->key_form_mutex, NULL) == 0);
    ASSERT(pthread_mutex_init(&engine->compacting.turn, NULL) == 0);
    ASSERT(pthread_mutex_init(&engine->synced_record.mutex, NULL) == 0);
    engine->synced_record.fd = -1;
    storage_forget_map_init(&engine->forget_map);
    storage_rocksdb_reclaiming_init(&engine->reclaiming);
    storage_rocksdb_erasing_init(&engine->erasing);
    storage_rocksdb_pace_init(&engine->pace);
    storage_rocksdb_absent_init(&engine->absent, config->key_filter_bytes);
    if (hook) engine->ingest_hook = *hook;
    storage_rocksdb_make_options(engine, config);
    status = check_families(engine, config, error);
    if (status == STATUS_OK) status = make_staging(engine, config, error);
    if (status == STATUS_OK) status = open_database(engine, config, error);
    enum storage_rocksdb_format format = STORAGE_ROCKSDB_FORMAT_NONE;
    if (status == STATUS_OK) status = check_format(engine, config, error, &format);
    if (status == STATUS_OK)
        status = config->read_only_check ? verify(engine, config, error)
                                         : recover(engine, config, format, error);
    if (status != STATUS_OK || config->read_only_check) {
        release(engine);
        engine = NULL;
    }
    if (engine) storage_rocksdb_pace_start(engine);
    if (engine) storage_rocksdb_reclaiming_start(engine);
    if (engine) storage_rocksdb_absent_start(engine);
    if (status == STATUS_OK) *ret_engine = engine ? &engine->base : NULL;
    return status;
}

enum status storage_rocksdb_open(const struct storage_rocksdb_config *config, struct buf *error,
                                 struct storage_engine **ret_engine) {
    return storage_rocksdb_open_hooked(config, NULL, error, ret_engine);
}

static void storage_rocksdb_close(struct storage_engine *base) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    ASSERT_CMP(atomic_load(&engine->open_ingests), ==, 0);
    if (storage_rocksdb_write_failure(engine) == STATUS_OK) {
        char *error = NULL;
        rocksdb_flush_wal(engine->db, 1, &error);
        /* Ignored: nothing was promised about buffered writes, and whoever closes cannot act on it.
         */
        if (error) rocksdb_free(error);
    }
    release(engine);
}

/* ---- for the operator ---- */

const struct storage_ops storage_rocksdb_ops = {
    .close = storage_rocksdb_close,
    .batch_new = storage_rocksdb_batch_new,
    .batch_free = storage_rocksdb_batch_free,
    .batch_clear = storage_rocksdb_batch_clear,
    .batch_put = storage_rocksdb_batch_put,
    .batch_delete = storage_rocksdb_batch_delete,
    .batch_delete_range = storage_rocksdb_batch_delete_range,
    .batch_count = storage_rocksdb_batch_count,
    .write = storage_rocksdb_write,
    .get = storage_rocksdb_get,
    .get_version = storage_rocksdb_get_version,
    .snapshot_new = storage_rocksdb_snapshot_new,
    .snapshot_cache_only = storage_rocksdb_snapshot_cache_only,
    .snapshot_free = storage_rocksdb_snapshot_free,
    .empty_cache = storage_rocksdb_empty_cache,
    .resize_cache = storage_rocksdb_resize_cache,
    .cache_use = storage_rocksdb_cache_use,
    .iterator_new = storage_rocksdb_iterator_new,
    .iterator_new_uncached = storage_rocksdb_iterator_new_uncached,
    .iterator_free = storage_rocksdb_iterator_free,
    .iterator_seek_first = storage_rocksdb_iterator_seek_first,
    .iterator_seek_last = storage_rocksdb_iterator_seek_last,
    .iterator_seek = storage_rocksdb_iterator_seek,
    .iterator_seek_for_prev = storage_rocksdb_iterator_seek_for_prev,
    .iterator_next = storage_rocksdb_iterator_next,
    .iterator_prev = storage_rocksdb_iterator_prev,
    .iterator_valid = storage_rocksdb_iterator_valid,
    .iterator_key = storage_rocksdb_iterator_key,
    .iterator_value = storage_rocksdb_iterator_value,
    .iterator_status = storage_rocksdb_iterator_status,
    .ingest_new = storage_rocksdb_ingest_new,
    .ingest_add = storage_rocksdb_ingest_add,
    .ingest_prepare = storage_rocksdb_ingest_prepare,
    .ingest_install = storage_rocksdb_ingest_install,
    .ingest_free = storage_rocksdb_ingest_free,
    .ingest_keep = storage_rocksdb_ingest_keep,
    .table_install = storage_rocksdb_table_install,
    .table_drop = storage_rocksdb_table_drop,
    .set_safe_point = storage_rocksdb_set_safe_point,
    .reclaim = storage_rocksdb_reclaim,
    .approximate_bytes = storage_rocksdb_approximate_bytes,
    .synced_sequence = storage_rocksdb_synced_sequence,
    .allow_short_keys = storage_rocksdb_allow_short_keys,
    .erase_begin = storage_rocksdb_erase_begin,
    .erase_result = storage_rocksdb_erase_result,
};
