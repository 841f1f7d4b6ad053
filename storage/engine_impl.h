/* What an engine implements. Only engines and storage/engine.c include this.
 *
 * Each object starts with the struct below of its kind; an implementation embeds it as `base` and
 * finds itself with CONTAINER_OF. The meaning, the threads and the errors of each operation are
 * those of the function of the same name in storage/engine.h. */
#ifndef FLOTILLA_STORAGE_ENGINE_IMPL_H
#define FLOTILLA_STORAGE_ENGINE_IMPL_H

#include <pthread.h>
#include <stdatomic.h>

#include "storage/engine.h"

/* How an engine stores keys with a run (storage/short_keys.h). */
enum storage_key_form { STORAGE_KEYS_UNDECIDED, STORAGE_KEYS_LONG, STORAGE_KEYS_SHORT };

struct storage_engine {
    const struct storage_ops *ops;
    _Atomic bool short_keys_allowed;        /* never taken back */
    _Atomic enum storage_key_form key_form; /* changes once at most; written by the engine */
    _Atomic uint32_t backlog_percent;       /* written by the engine */
    _Atomic uint32_t read_probe_us;         /* likewise, */
    _Atomic bool read_probe_wanted;         /* after it has cleared this */
    _Atomic uint64_t read_probe_began_us;   /* of the probe under way; 0: none is */
    struct storage_engine *viewed;          /* of a view, which has that one's clears */
    struct storage_clears *_Atomic clears;  /* clears/clears.c */
    pthread_mutex_t clears_lock; /* for changes, and to take a reference; begins as zeros */
};

struct storage_batch {
    const struct storage_ops *ops;
};

struct storage_snapshot {
    const struct storage_engine *engine; /* for asserting that it is used with its own engine */
    bool uncached;                       /* storage_snapshot_new_uncached */
    bool cache_only;                     /* storage_ops.snapshot_cache_only */
    struct storage_clears *clears;       /* of its moment */
};

struct storage_iterator {
    const struct storage_ops *ops;
};

struct storage_ingest {
    const struct storage_ops *ops;
    enum storage_family last_family; /* of the last key added; written by storage_ingest_add */
    struct buf last_key;             /* the last key added; valid when any */
    bool any;                        /* something was added */
    bool expects_batch;
    bool prepared;                   /* nothing more may be added */
    bool committed;                  /* it was to be installed; nothing more may be done */
    enum status (*check)(void *ctx); /* storage_ingest_set_check; or NULL */
    void *check_ctx;
};

struct storage_erasure;
struct storage_erase_result;

struct storage_ops {
    void (*close)(struct storage_engine *engine);

    struct storage_batch *(*batch_new)(struct storage_engine *engine);
    void (*batch_free)(struct storage_batch *batch);
    void (*batch_clear)(struct storage_batch *batch);
    void (*batch_put)(struct storage_batch *batch, enum storage_family family, struct slice key,
                      struct slice value);
    void (*batch_delete)(struct storage_batch *batch, enum storage_family family, struct slice key);
    void (*batch_delete_range)(struct storage_batch *batch, enum storage_family family,
                               struct slice begin, struct slice end);
    size_t (*batch_count)(const struct storage_batch *batch);

    enum status (*write)(struct storage_engine *engine, struct storage_batch *batch,
                         enum storage_durability durability);
    enum status (*get)(struct storage_engine *engine, const struct storage_snapshot *snapshot,
                       enum storage_family family, struct slice key, struct buf *ret_value);
    enum status (*get_version)(struct storage_engine *engine,
                               const struct storage_snapshot *snapshot, struct slice version_key,
                               storage_pair_fn *pair, void *ctx);

    struct storage_snapshot *(*snapshot_new)(struct storage_engine *engine);
    /* Stands for the latest state, and holds nothing back. Its reads are as storage_cache_only_new
     * says (storage/view.h). */
    struct storage_snapshot *(*snapshot_cache_only)(struct storage_engine *engine);
    void (*snapshot_free)(struct storage_engine *engine, struct storage_snapshot *snapshot);
    void (*empty_cache)(struct storage_engine *engine); /* NULL: it has none */
    /* Both NULL: its cache has no size. */
    void (*resize_cache)(struct storage_engine *engine, uint64_t bytes);
    struct storage_cache_use (*cache_use)(struct storage_engine *engine);

    struct storage_iterator *(*iterator_new)(struct storage_engine *engine,
                                             const struct storage_snapshot *snapshot,
                                             enum storage_family family, struct slice lower,
                                             struct slice upper);
    /* NULL: it has no cache. */
    struct storage_iterator *(*iterator_new_uncached)(struct storage_engine *engine,
                                                      const struct storage_span *span);
    void (*iterator_free)(struct storage_iterator *iterator);
    void (*iterator_seek_first)(struct storage_iterator *iterator);
    void (*iterator_seek_last)(struct storage_iterator *iterator);
    void (*iterator_seek)(struct storage_iterator *iterator, struct slice key);
    void (*iterator_seek_for_prev)(struct storage_iterator *iterator, struct slice key);
    void (*iterator_next)(struct storage_iterator *iterator);
    void (*iterator_prev)(struct storage_iterator *iterator);
    bool (*iterator_valid)(const struct storage_iterator *iterator);
    struct slice (*iterator_key)(const struct storage_iterator *iterator);
    struct slice (*iterator_value)(const struct storage_iterator *iterator);
    enum status (*iterator_status)(const struct storage_iterator *iterator);

    enum status (*ingest_new)(struct storage_engine *engine, struct storage_ingest **ret_ingest);
    enum status (*ingest_add)(struct storage_ingest *ingest, enum storage_family family,
                              struct slice key, struct slice value);
    enum status (*ingest_prepare)(struct storage_ingest *ingest, const struct storage_span *spans,
                                  size_t span_count);
    enum status (*ingest_install)(struct storage_ingest *ingest, struct storage_batch *batch);
    void (*ingest_free)(struct storage_ingest *ingest);
    enum status (*ingest_keep)(struct storage_ingest *ingest, struct storage_table table,
                               bool is_plain);
    enum status (*table_install)(struct storage_engine *engine, struct storage_table table);
    void (*table_drop)(struct storage_engine *engine, struct storage_table table);

    void (*set_safe_point)(struct storage_engine *engine, struct slice start, struct slice end,
                           struct storage_safe_point point);
    enum status (*reclaim)(struct storage_engine *engine, const struct storage_span *span);
    uint64_t (*approximate_bytes)(struct storage_engine *engine, const struct storage_span *span);
    uint64_t (*synced_sequence)(const struct storage_engine *engine);
    void (*allow_short_keys)(struct storage_engine *engine); /* NULL: it keeps the long form */
    /* Of storage/erase.h; both NULL: it has no files. An unknown id leaves the result alone. */
    enum status (*erase_begin)(struct storage_engine *engine,
                               const struct storage_erasure *erasure);
    void (*erase_result)(struct storage_engine *engine, uint64_t id,
                         struct storage_erase_result *ret_result);
};

/* "raft", "data", "lock", "meta": also the names of the real engine's column families, so they are
 * on disk and never change. */
const char *storage_family_name(enum storage_family family);

/* The engine that a view shows. */
static inline struct storage_engine *storage_engine_owner(struct storage_engine *engine) {
    while (engine->viewed)
        engine = engine->viewed;
    return engine;
}

#endif
