/* Shared by the files of the RocksDB engine and by its tests; nobody else includes this. */
#ifndef FLOTILLA_STORAGE_ROCKSDB_INTERNAL_H
#define FLOTILLA_STORAGE_ROCKSDB_INTERNAL_H

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

#include "storage/disk_space.h"
#include "storage/engine_impl.h"
#include "storage/erase.h"
#include "storage/forget.h"
#include "storage/rocksdb/key_filter.h"
#include "storage/rocksdb/rocksdb_engine.h"
#include "storage/short_keys.h"

/* RocksDB insists on a family named "default"; it holds the engine's own records. */
#define STORAGE_ROCKSDB_OWN_FAMILY STORAGE_FAMILY_COUNT
#define STORAGE_ROCKSDB_FAMILY_COUNT (STORAGE_FAMILY_COUNT + 1)

/* In that family: "format" → version (4, LE). */
enum storage_rocksdb_format {
    STORAGE_ROCKSDB_FORMAT_NONE = 0,           /* the database was just made */
    STORAGE_ROCKSDB_FORMAT_WITHOUT_SYNCED = 2, /* LONG without the file SYNCED */
    STORAGE_ROCKSDB_FORMAT_LONG = 3,           /* no key is short (storage/short_keys.h) */
    STORAGE_ROCKSDB_FORMAT_SHORTENING = 4,     /* the next open shortens those that are long */
    STORAGE_ROCKSDB_FORMAT_SHORT = 5,          /* every key with a run is short */
};

/* The instants of a bulk installation between which a crash makes a difference (rocksdb_ingest.c).
 */
enum storage_rocksdb_ingest_step {
    STORAGE_ROCKSDB_INGEST_STAGED,  /* the files are complete and durable, nothing refers to them */
    STORAGE_ROCKSDB_INGEST_MARKED,  /* the commit is decided: the mark is durable */
    STORAGE_ROCKSDB_INGEST_FAMILY,  /* one more family is installed */
    STORAGE_ROCKSDB_INGEST_APPLIED, /* the batch is written and the mark is gone, in one write */
    STORAGE_ROCKSDB_INGEST_FINISHED, /* the staged files are gone */
};

/* For tests, which crash there. */
struct storage_rocksdb_ingest_hook {
    void (*reached)(void *ctx, enum storage_rocksdb_ingest_step step);
    void *ctx;
};

/* The file that says how far the database was synced (rocksdb_synced.c). */
struct storage_rocksdb_synced {
    pthread_mutex_t mutex;  /* of all below, once the engine is open */
    int fd;                 /* -1: not open */
    bool found;             /* it was there when the engine was opened */
    bool opening;           /* an open that did not finish may have replaced the logs */
    uint64_t first_log;     /* of the last life */
    uint64_t life_sequence; /* the last number before that log's records */
    uint64_t sequence;      /* everything up to here is synced */
    bool dirty;             /* the file has changed since it was synced */
};

/* Manual compactions (rocksdb_compact.c). Only tests change the fields after the open. */
struct storage_rocksdb_compacting {
    pthread_mutex_t turn;                      /* held by the one that is under way */
    uint64_t slice_bytes_min, slice_bytes_max; /* the latter also bounds automatic compactions */
    uint64_t reserve_bytes;
    enum status (*read_space)(const char *directory, struct disk_space *ret_space);
};

#define STORAGE_ROCKSDB_RECLAIMS_MAX 1024u

/* A span that is to be compacted; empty end: no end. */
struct storage_rocksdb_reclaim {
    enum storage_family family;
    struct buf begin, end;
    bool asked; /* by storage_reclaim; otherwise it was deleted, and may be too small to bother */
};

/* The thread that gives space back (rocksdb_reclaim.c). */
struct storage_rocksdb_reclaiming {
    /* The thread's own: pace.written_bytes when it last tidied, and when that included a flush. */
    uint64_t tidied_bytes, flushed_bytes;
    uint64_t owed_bytes; /* and what must be written before it compacts logs and locks again */
    pthread_t thread;    /* valid when `running` */
    bool running;
    pthread_mutex_t mutex; /* of all below */
    pthread_cond_t changed;
    bool stopping;
    size_t count; /* that wait */
    struct storage_rocksdb_reclaim spans[STORAGE_ROCKSDB_RECLAIMS_MAX];
};

#define STORAGE_ROCKSDB_ERASE_RESULTS 16U

/* The thread that searches and purges, one erasure in its life (rocksdb_erase.c). */
struct storage_rocksdb_erasing {
    _Atomic bool stopping;
    _Atomic bool waits;             /* as STORAGE_ERASE_WAITING says */
    struct storage_erasure erasure; /* the thread's; it borrows the next two */
    struct buf prefix, reserved_start;
    pthread_mutex_t mutex; /* of all below */
    pthread_t thread;      /* valid when `joinable` */
    bool joinable;
    uint32_t newest; /* of `results`, a ring */
    struct {
        uint64_t id;
        struct storage_erase_result result;
    } results[STORAGE_ROCKSDB_ERASE_RESULTS];
};

/* So much of a table goes to the disk at a time: somebody else's sync waits for it. */
#define STORAGE_ROCKSDB_PIECE_BYTES (256u << 10)

/* How fast work in the background may go (rocksdb_pace.c). */
struct storage_rocksdb_pace {
    uint64_t buffer_bytes;          /* of all write buffers; never changes */
    _Atomic uint64_t written_bytes; /* by all batches so far */
    _Atomic bool limited;           /* compactions are; not with a backlog, or on a full disk */
    pthread_mutex_t mutex;          /* of `stopping` */
    pthread_cond_t stopped;
    pthread_t thread; /* valid when `running` */
    bool running, stopping;
};

/* Of one compaction, in bytes; begins as zeros. */
struct storage_rocksdb_bucket {
    uint64_t taken, unpaid;
};

/* The filter of absent keys, and the thread that scans for it (rocksdb_absent.c). */
struct storage_rocksdb_absent {
    struct storage_key_filter *filter;
    _Atomic uint64_t hits;       /* reads that it has answered since the last scan */
    _Atomic int64_t misses_left; /* the read that brings this to 0 asks for a scan */
    pthread_t thread;            /* valid when `running` */
    bool running;
    pthread_mutex_t mutex; /* of all below */
    pthread_cond_t changed;
    bool stopping, wanted;
    enum storage_family family; /* of the scan that is wanted */
    struct buf from;
    uint64_t scans, unpaid_scans;
};

struct storage_rocksdb {
    struct storage_engine base;
    char *directory; /* owned */
    rocksdb_t *db;
    rocksdb_column_family_handle_t *families[STORAGE_ROCKSDB_FAMILY_COUNT];
    rocksdb_options_t *family_options[STORAGE_ROCKSDB_FAMILY_COUNT]; /* also for staged files */
    rocksdb_options_t *options;                                      /* of the whole database */
    rocksdb_cache_t *block_cache;
    pthread_mutex_t cache_mutex; /* held while its capacity changes */

    /* Made once, only read afterwards: shared by all threads. */
    rocksdb_writeoptions_t *buffered, *synced;
    rocksdb_readoptions_t *read_latest;    /* for gets */
    rocksdb_readoptions_t *version_latest; /* for storage_get_version */

    /* The first failure. `failure` is the status that every later write fails with; `failure_text`
     * is written once, under the mutex, before `failure` is set; it ends with a zero byte. */
    _Atomic int failure;
    pthread_mutex_t mutex;
    struct buf failure_text;

    _Atomic uint64_t synced_sequence; /* every write up to here is durable; only grows */

    pthread_mutex_t key_form_mutex; /* held while base.key_form is decided */

    struct storage_rocksdb_synced synced_record;
    struct storage_forget_map forget_map; /* has a lock of its own; outlives the database */
    struct storage_rocksdb_compacting compacting;
    struct storage_rocksdb_reclaiming reclaiming;
    struct storage_rocksdb_erasing erasing;
    uint64_t manifest_bytes_max; /* beyond this size, RocksDB begins a new MANIFEST */
    struct storage_rocksdb_pace pace;
    struct storage_rocksdb_absent absent;

    _Atomic uint64_t next_ingest_id;
    _Atomic uint32_t open_ingests;
    _Atomic int32_t plain_tables_left;     /* that are staged without an attempt to compress them */
    rocksdb_options_t *plain_data_options; /* for those */
    struct storage_rocksdb_ingest_hook ingest_hook; /* unset in production */
};

extern const struct storage_ops storage_rocksdb_ops;

static inline struct storage_rocksdb *storage_rocksdb_of(struct storage_engine *engine) {
    return (struct storage_rocksdb *)(void *)engine; /* `base` is the first member */
}

enum status storage_rocksdb_open_hooked(const struct storage_rocksdb_config *config,
                                        const struct storage_rocksdb_ingest_hook *hook,
                                        struct buf *error,
                                        struct storage_engine **ret_engine) MUST_CHECK;

/* ---- rocksdb_stored_keys.c ----
 * The operations of storage_ops turn their keys into the stored form. All below them, such as the
 * key filter and the queue of spans to reclaim, knows only that form. */

static inline enum storage_key_form storage_rocksdb_key_form(const struct storage_rocksdb *engine) {
    return atomic_load(&engine->base.key_form);
}

struct slice storage_rocksdb_stored_run(struct storage_rocksdb *engine, enum storage_family family,
                                        struct slice key, struct buf *scratch);
/* The result borrows from `key` or from `scratch`. */
static inline struct slice storage_rocksdb_stored_key(struct storage_rocksdb *engine,
                                                      enum storage_family family, struct slice key,
                                                      struct buf *scratch) {
    if (!storage_key_has_run(family, key)) return key;
    return storage_rocksdb_stored_run(engine, family, key, scratch);
}

struct storage_rocksdb_bounds {
    struct buf begin, end;
};
void storage_rocksdb_bounds_done(struct storage_rocksdb_bounds *bounds);
/* The result borrows from `span` or from `scratch`. */
struct storage_span storage_rocksdb_stored_span(struct storage_rocksdb *engine,
                                                const struct storage_span *span,
                                                struct storage_rocksdb_bounds *scratch);

/* ---- rocksdb_cache.c ---- */

void storage_rocksdb_empty_cache(struct storage_engine *base);
void storage_rocksdb_resize_cache(struct storage_engine *base, uint64_t bytes);
struct storage_cache_use storage_rocksdb_cache_use(struct storage_engine *base);

/* ---- rocksdb_key_form.c ---- */

#define STORAGE_ROCKSDB_FORMAT_KEY "format" /* of enum storage_rocksdb_format */

enum status storage_rocksdb_write_format(struct storage_rocksdb *engine,
                                         enum storage_rocksdb_format format,
                                         enum storage_durability durability) MUST_CHECK;
void storage_rocksdb_allow_short_keys(struct storage_engine *base);
/* At open, after installations are completed: finds the form, and converts if that is due. */
enum status storage_rocksdb_key_form_recover(struct storage_rocksdb *engine,
                                             enum storage_rocksdb_format format) MUST_CHECK;

/* ---- rocksdb_status.c ---- */

/* What the text of a RocksDB error means as a status. */
enum status storage_rocksdb_classify(const char *text) MUST_CHECK;
/* Of an open that failed. */
enum status storage_rocksdb_classify_open(const char *directory, const char *text) MUST_CHECK;
/* Takes RocksDB's error away (NULL: OK) and remembers the first one for the operator. */
enum status storage_rocksdb_take_error(struct storage_rocksdb *engine, char *text) MUST_CHECK;
/* The same for a failed write: every later write fails as well. */
enum status storage_rocksdb_take_write_error(struct storage_rocksdb *engine, char *text) MUST_CHECK;
/* Stops further writes, for a reason of our own. Returns the status that holds from now on. */
enum status storage_rocksdb_stop_writes(struct storage_rocksdb *engine, enum status status,
                                        const char *text);
/* OK, or what the first failed write said. */
enum status storage_rocksdb_write_failure(struct storage_rocksdb *engine) MUST_CHECK;
/* Appends to `error` what happened to the directory and the way out. */
void storage_rocksdb_explain(struct buf *error, const struct storage_rocksdb_config *config,
                             enum status status, const char *text);

/* ---- rocksdb_directory.c: before and beside RocksDB ---- */

enum status storage_rocksdb_directory_prepare(const struct storage_rocksdb_config *config,
                                              struct buf *error) MUST_CHECK;
bool storage_rocksdb_directory_holds(const char *directory, const char *name);
bool storage_rocksdb_directory_has_database(const char *directory);
/* Makes the names of a directory durable. 0, or -1 with errno. */
int storage_rocksdb_directory_sync(const char *directory) MUST_CHECK;

/* ---- rocksdb_wal.c ---- */

/* What must be in the logs (rocksdb_synced.c). */
struct storage_rocksdb_wal_bounds {
    uint64_t first_log;        /* older ones hold nothing that is still needed */
    bool first_log_exists;     /* otherwise a later one may be the first */
    bool begins;               /* `begin_sequence` is known */
    uint64_t begin_sequence;   /* the last number before the first log's records */
    uint64_t flushed_sequence; /* where the logs begin at the earliest, if there are no records */
    uint64_t synced_sequence;  /* must be reached */
    bool chained;              /* false: numbers may be missing; only damage is looked for */
};

/* Notes in the log around the installation of a file, which takes a sequence number. */
#define STORAGE_ROCKSDB_NOTE_INSTALLING "flotilla installs a file"
#define STORAGE_ROCKSDB_NOTE_INSTALLED "flotilla installed a file"

/* What a power cut has left behind the last synced write. */
struct storage_rocksdb_wal_end {
    bool torn;                   /* a log ends early */
    uint64_t first_stranded_log; /* it and all later ones follow lost writes; 0: none does */
};

/* Reads all needed logs. OK: they have all that was synced. CORRUPTION or IO: `reason` says what is
 * wrong with which log. */
enum status storage_rocksdb_wal_judge(const char *directory,
                                      const struct storage_rocksdb_wal_bounds *bounds,
                                      struct buf *reason,
                                      struct storage_rocksdb_wal_end *ret_end) MUST_CHECK;
/* Empties that log and all later ones, durably. IO: `reason` says why. */
enum status storage_rocksdb_wal_discard(const char *directory, uint64_t first_log,
                                        struct buf *reason) MUST_CHECK;
/* 0 when there is none. -1 with errno. */
int storage_rocksdb_wal_newest(const char *directory, uint64_t *ret_number) MUST_CHECK;

/* ---- rocksdb_synced.c ---- */

#define STORAGE_ROCKSDB_SYNCED_FILE "SYNCED"

/* Before the database is opened: is everything there that was synced? `ret_torn`: the logs end with
 * an unfinished write. CORRUPTION, UNSUPPORTED, IO: `reason` says why. */
enum status storage_rocksdb_synced_check(struct storage_rocksdb *engine, bool read_only,
                                         struct buf *reason, bool *ret_torn) MUST_CHECK;
/* The database was opened, so all older logs are done with. */
enum status storage_rocksdb_synced_start(struct storage_rocksdb *engine) MUST_CHECK;
/* Writes down how far the database is synced; to be called before that is acknowledged. */
enum status storage_rocksdb_synced_note(struct storage_rocksdb *engine) MUST_CHECK;
/* Syncs what was written down. A failure stops all writes. */
void storage_rocksdb_synced_persist(struct storage_rocksdb *engine);
void storage_rocksdb_synced_stop(struct storage_rocksdb *engine);

/* ---- rocksdb_options.c ---- */

/* Strict: any incomplete or damaged record of the log fails the open. Otherwise replay stops at the
 * first one. */
void storage_rocksdb_set_strict_recovery(struct storage_rocksdb *engine, bool strict);

void storage_rocksdb_make_options(struct storage_rocksdb *engine,
                                  const struct storage_rocksdb_config *config);
void storage_rocksdb_free_options(struct storage_rocksdb *engine);

static inline const char *storage_rocksdb_family_name(unsigned family) {
    return family == STORAGE_ROCKSDB_OWN_FAMILY ? "default"
                                                : storage_family_name((enum storage_family)family);
}

/* Bounds at which RocksDB slows writers down: memtables of a family, tables in its level 0. */
#define STORAGE_ROCKSDB_MEMTABLES_MAX 10
#define STORAGE_ROCKSDB_L0_SLOWDOWN_TRIGGER 200

/* ---- rocksdb_pace.c ---- */

void storage_rocksdb_pace_init(struct storage_rocksdb_pace *pace);
/* Once the database is open. Where no thread can be had, nothing is paced. */
void storage_rocksdb_pace_start(struct storage_rocksdb *engine);
void storage_rocksdb_pace_stop(
    struct storage_rocksdb_pace *pace); /* before the database is closed */
void storage_rocksdb_pace_done(struct storage_rocksdb_pace *pace); /* after */
uint32_t storage_rocksdb_pace_files(void); /* its share of descriptors_for_engine */
/* What waits for a compaction in one family. */
struct storage_rocksdb_backlog {
    uint64_t level0_tables, pending_bytes, live_bytes;
};
/* As storage_backlog_percent. */
uint32_t storage_rocksdb_pace_percent(const struct storage_rocksdb_pace *pace,
                                      struct storage_rocksdb_backlog backlog);
/* Makes RocksDB look whether a compaction is due. */
void storage_rocksdb_wake_compactions(struct storage_rocksdb *engine);
/* A compaction has read so many bytes more. Waits while it is ahead of its rate. */
void storage_rocksdb_pace_compact(struct storage_rocksdb_pace *pace,
                                  struct storage_rocksdb_bucket *bucket, size_t bytes);
/* Takes what is unpaid. Returns the microseconds to wait, should nothing be written meanwhile. */
uint64_t storage_rocksdb_pace_take(struct storage_rocksdb_pace *pace,
                                   struct storage_rocksdb_bucket *bucket, uint64_t now_us);

/* ---- rocksdb_absent.c ---- */

/* Nobody looks for log entries that are not there. */
static inline bool storage_rocksdb_is_filtered(enum storage_family family) {
    return family != STORAGE_RAFT;
}

void storage_rocksdb_absent_init(struct storage_rocksdb_absent *absent, uint64_t filter_bytes);
void storage_rocksdb_absent_start(struct storage_rocksdb *engine);       /* the database is open */
void storage_rocksdb_absent_done(struct storage_rocksdb_absent *absent); /* before it is closed */
/* True: the latest state has neither the key nor, in STORAGE_DATA, another version of it. */
bool storage_rocksdb_absent_knows(struct storage_rocksdb_absent *absent, enum storage_family family,
                                  struct slice key);
/* RocksDB was asked for the key in vain. */
void storage_rocksdb_absent_missed(struct storage_rocksdb_absent *absent,
                                   enum storage_family family, struct slice key);
/* What the thread does then. */
void storage_rocksdb_absent_scan(struct storage_rocksdb *engine, enum storage_family family,
                                 struct slice from);
/* And after that: it scans so many rows more of the family, from its first key onwards. */
void storage_rocksdb_absent_sweep(struct storage_rocksdb *engine, enum storage_family family,
                                  size_t rows);

/* ---- rocksdb_spans.c ---- */

/* A key behind every other of a family: for "no end". */
void storage_rocksdb_key_behind_all(struct buf *out); /* replaces */

/* Both: 0 where RocksDB does not tell. */
uint64_t storage_rocksdb_property(struct storage_rocksdb *engine, unsigned family,
                                  const char *name);
uint64_t storage_rocksdb_level0_tables(struct storage_rocksdb *engine, unsigned family);

/* Writes out the memtables of a family. A failure stops all writes. */
enum status storage_rocksdb_flush(struct storage_rocksdb *engine, unsigned family,
                                  bool wait) MUST_CHECK;
/* Before a batch is written that deletes a span of the family. */
enum status storage_rocksdb_spans_prepare(struct storage_rocksdb *engine,
                                          enum storage_family family) MUST_CHECK;
/* Writes out a memtable of the family that has many rows, and waits for it. */
enum status storage_rocksdb_spans_flush(struct storage_rocksdb *engine,
                                        enum storage_family family) MUST_CHECK;

/* ---- rocksdb_forget.c ---- */

/* Gives the options of a family their filter. */
void storage_rocksdb_forget_configure(struct storage_rocksdb *engine, enum storage_family family);
void storage_rocksdb_set_safe_point(struct storage_engine *engine, struct slice start,
                                    struct slice end, struct storage_safe_point point);

/* ---- rocksdb_compact.c ---- */

enum storage_rocksdb_purpose { STORAGE_ROCKSDB_TO_RECLAIM, STORAGE_ROCKSDB_TO_ERASE };

/* Compacts a span in its stored form, and waits for that. NO_SPACE: a slice did not fit, and its
 * room is free again; the earlier slices stay done. BUSY: no thread could be had. A compaction that
 * fails in another way shows at the next write. */
enum status storage_rocksdb_compact(struct storage_rocksdb *engine, const struct storage_span *span,
                                    enum storage_rocksdb_purpose purpose) MUST_CHECK;
/* NO_SPACE: an erasure may not take any more of the disk. */
enum status storage_rocksdb_check_room_to_erase(struct storage_rocksdb *engine) MUST_CHECK;
/* Deletes the files that RocksDB has lost track of. */
enum status storage_rocksdb_delete_forgotten_files(struct storage_rocksdb *engine) MUST_CHECK;

/* ---- rocksdb_reclaim.c ---- */

void storage_rocksdb_reclaiming_init(struct storage_rocksdb_reclaiming *reclaiming);
void storage_rocksdb_reclaiming_start(struct storage_rocksdb *engine); /* the database is open */
void storage_rocksdb_reclaiming_done(struct storage_rocksdb *engine);  /* before it is closed */
enum status storage_rocksdb_reclaim(struct storage_engine *engine,
                                    const struct storage_span *span) MUST_CHECK;
/* A batch has deleted the span. */
void storage_rocksdb_reclaim_deleted(struct storage_rocksdb *engine,
                                     const struct storage_span *span);
/* What the thread does at intervals. */
void storage_rocksdb_tidy(struct storage_rocksdb *engine);

/* ---- rocksdb_erase.c, rocksdb_purge.c: see storage/erase.h ---- */

void storage_rocksdb_erasing_init(struct storage_rocksdb_erasing *erasing);
void storage_rocksdb_erasing_done(struct storage_rocksdb *engine); /* before it is closed */
enum status storage_rocksdb_erase_begin(struct storage_engine *base,
                                        const struct storage_erasure *erasure) MUST_CHECK;
void storage_rocksdb_erase_result(struct storage_engine *base, uint64_t id,
                                  struct storage_erase_result *ret_result);
/* Takes as long as its compactions, and as the readers that it waits for. SHUTDOWN, or a failure of
 * the disk. */
enum status storage_rocksdb_purge(struct storage_rocksdb *engine,
                                  const struct storage_erasure *erasure) MUST_CHECK;

/* ---- rocksdb_write.c, rocksdb_read.c: see storage/engine.h ---- */

struct storage_batch *storage_rocksdb_batch_new(struct storage_engine *engine);
void storage_rocksdb_batch_free(struct storage_batch *batch);
void storage_rocksdb_batch_clear(struct storage_batch *batch);
void storage_rocksdb_batch_put(struct storage_batch *batch, enum storage_family family,
                               struct slice key, struct slice value);
void storage_rocksdb_batch_delete(struct storage_batch *batch, enum storage_family family,
                                  struct slice key);
void storage_rocksdb_batch_delete_range(struct storage_batch *batch, enum storage_family family,
                                        struct slice begin, struct slice end);
size_t storage_rocksdb_batch_count(const struct storage_batch *batch);
struct slice storage_rocksdb_batch_data(const struct storage_batch *batch); /* RocksDB's own form */
enum status storage_rocksdb_write(struct storage_engine *engine, struct storage_batch *batch,
                                  enum storage_durability durability) MUST_CHECK;
/* RocksDB's own form of a batch, synced. */
enum status storage_rocksdb_write_native(struct storage_rocksdb *engine,
                                         rocksdb_writebatch_t *batch,
                                         enum storage_durability durability) MUST_CHECK;
/* Reports that everything up to `sequence` is durable. */
void storage_rocksdb_raise_synced(struct storage_rocksdb *engine, uint64_t sequence);
uint64_t storage_rocksdb_synced_sequence(const struct storage_engine *engine);

enum status storage_rocksdb_get(struct storage_engine *engine,
                                const struct storage_snapshot *snapshot, enum storage_family family,
                                struct slice key, struct buf *ret_value) MUST_CHECK;
enum status storage_rocksdb_get_version(struct storage_engine *engine,
                                        const struct storage_snapshot *snapshot,
                                        struct slice version_key, storage_pair_fn *pair,
                                        void *ctx) MUST_CHECK;
struct storage_snapshot *storage_rocksdb_snapshot_new(struct storage_engine *engine);
struct storage_snapshot *storage_rocksdb_snapshot_cache_only(struct storage_engine *engine);
void storage_rocksdb_snapshot_free(struct storage_engine *engine,
                                   struct storage_snapshot *snapshot);
struct storage_iterator *storage_rocksdb_iterator_new(struct storage_engine *engine,
                                                      const struct storage_snapshot *snapshot,
                                                      enum storage_family family,
                                                      struct slice lower, struct slice upper);
struct storage_iterator *storage_rocksdb_iterator_new_uncached(struct storage_engine *engine,
                                                               const struct storage_span *span);
void storage_rocksdb_iterator_free(struct storage_iterator *iterator);
void storage_rocksdb_iterator_seek_first(struct storage_iterator *iterator);
void storage_rocksdb_iterator_seek_last(struct storage_iterator *iterator);
void storage_rocksdb_iterator_seek(struct storage_iterator *iterator, struct slice key);
void storage_rocksdb_iterator_seek_for_prev(struct storage_iterator *iterator, struct slice key);
void storage_rocksdb_iterator_next(struct storage_iterator *iterator);
void storage_rocksdb_iterator_prev(struct storage_iterator *iterator);
bool storage_rocksdb_iterator_valid(const struct storage_iterator *iterator);
struct slice storage_rocksdb_iterator_key(const struct storage_iterator *iterator);
struct slice storage_rocksdb_iterator_value(const struct storage_iterator *iterator);
enum status storage_rocksdb_iterator_status(const struct storage_iterator *iterator);
uint64_t storage_rocksdb_approximate_bytes(struct storage_engine *engine,
                                           const struct storage_span *span);
/* The same for a span in its stored form. */
uint64_t storage_rocksdb_stored_bytes(struct storage_rocksdb *engine,
                                      const struct storage_span *span);

/* ---- rocksdb_ingest.c ---- */

#define STORAGE_ROCKSDB_STAGING "ingest" /* the directory of staged files */

enum status storage_rocksdb_ingest_new(struct storage_engine *engine,
                                       struct storage_ingest **ret_ingest) MUST_CHECK;
enum status storage_rocksdb_ingest_add(struct storage_ingest *ingest, enum storage_family family,
                                       struct slice key, struct slice value) MUST_CHECK;
enum status storage_rocksdb_ingest_prepare(struct storage_ingest *ingest,
                                           const struct storage_span *spans,
                                           size_t span_count) MUST_CHECK;
enum status storage_rocksdb_ingest_install(struct storage_ingest *ingest,
                                           struct storage_batch *batch) MUST_CHECK;
void storage_rocksdb_ingest_free(struct storage_ingest *ingest);
enum status storage_rocksdb_ingest_keep(struct storage_ingest *base, struct storage_table table,
                                        bool is_plain) MUST_CHECK;
enum status storage_rocksdb_table_install(struct storage_engine *base,
                                          struct storage_table table) MUST_CHECK;
void storage_rocksdb_table_drop(struct storage_engine *base, struct storage_table table);
/* Before the database is opened, or made: rocksdb_synced.c needs the directory, too. */
enum status storage_rocksdb_make_staging(struct storage_rocksdb *engine) MUST_CHECK;
/* At open: completes what was decided and removes files that nothing refers to. */
enum status storage_rocksdb_ingest_recover(struct storage_rocksdb *engine) MUST_CHECK;

#endif
