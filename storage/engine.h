/* The engine interface: an ordered, multi-family, crash-safe key-value store. Two implementations
 * with the same semantics: RocksDB (storage/rocksdb/rocksdb_engine.h) and memory
 * (tests/memory_engine/memory_engine.h), the latter for simulation, where a simulated crash loses
 * what was not synced.
 *
 * Semantics that both keep and tests compare:
 * - A batch is atomic over all families and applied in order; after a crash either all of it is
 *   there or nothing.
 * - Writes become visible at once and durable in order: a synced write makes every earlier one
 *   durable.
 * - Snapshots and iterators see the state at their creation.
 * - The first failed write is the last: every later write fails with the same status, because after
 *   a failed write or fsync nothing may be assumed about the disk (a failed fsync is never
 *   retried). The content of the failed write may be there or not after a restart. The caller
 *   stops.
 *
 * Threads: every function may be called from any thread, except that one batch, iterator or ingest
 * belongs to one thread at a time. Errors are IO, NO_SPACE, CORRUPTION. Keys and values are bounded
 * by storage/limits.h; snapshots, iterators, batches and ingests must be freed before
 * storage_close. */
#ifndef FLOTILLA_STORAGE_ENGINE_H
#define FLOTILLA_STORAGE_ENGINE_H

#include "base/slice.h"
#include "base/status.h"

enum storage_family {
    STORAGE_RAFT, /* log entries, hard states, per-range apply state */
    STORAGE_DATA, /* versions of user keys */
    STORAGE_LOCK, /* transaction intents */
    STORAGE_META, /* node identity, range descriptors, request and transaction records */
    STORAGE_FAMILY_COUNT,
};

struct storage_span {
    enum storage_family family;
    struct slice begin, end; /* [begin, end), empty end: no end */
};

enum storage_durability {
    STORAGE_BUFFERED, /* survives a crash of the process, not of the machine, until a later synced
                         write */
    STORAGE_SYNCED,   /* fsynced when the call returns */
};

struct storage_engine; /* each operation goes through its table: storage/engine_impl.h */
struct storage_batch;
struct storage_snapshot;
struct storage_iterator;
struct storage_ingest;

void storage_close(struct storage_engine *engine); /* flushes; NULL is fine */

struct storage_batch *storage_batch_new(struct storage_engine *engine);
void storage_batch_free(struct storage_batch *batch);
void storage_batch_clear(struct storage_batch *batch);
void storage_batch_put(struct storage_batch *batch, enum storage_family family, struct slice key,
                       struct slice value);
void storage_batch_delete(struct storage_batch *batch, enum storage_family family,
                          struct slice key);
/* [begin, end), empty end: no end. Costs a tombstone that every later read of the span has to look
 * at, and perhaps a table that is written early: for dropping ranges and snapshots, not for
 * everyday log compaction. What was deleted costs later reads of the span and beside it next to
 * nothing, and its space comes back as by storage_reclaim. */
void storage_batch_delete_range(struct storage_batch *batch, enum storage_family family,
                                struct slice begin, struct slice end);
size_t storage_batch_count(const struct storage_batch *batch);

/* Leaves the batch as it was; clear it to reuse it. A synced write of an empty batch is just a
 * sync, which keeps no other write waiting. */
enum status storage_write(struct storage_engine *engine, struct storage_batch *batch,
                          enum storage_durability durability) MUST_CHECK;

/* NULL snapshot: the latest state. `ret_value` is replaced. NOT_FOUND. */
enum status storage_get(struct storage_engine *engine, const struct storage_snapshot *snapshot,
                        enum storage_family family, struct slice key,
                        struct buf *ret_value) MUST_CHECK;

/* Receives one pair; the slices are valid during the call, which must not use the engine. */
typedef void storage_pair_fn(void *ctx, struct slice key, struct slice value);

/* The point read of multi-version data: the first key of STORAGE_DATA at or after `version_key`
 * that equals it in everything but its last MVCC_VERSION_BYTES (storage/mvcc.h). Cheaper than an
 * iterator: the engine knows that nothing else is wanted. NOT_FOUND. */
enum status storage_get_version(struct storage_engine *engine,
                                const struct storage_snapshot *snapshot, struct slice version_key,
                                storage_pair_fn *pair, void *ctx) MUST_CHECK;

struct storage_snapshot *storage_snapshot_new(struct storage_engine *engine);
/* For reading much once: its iterators leave no block in the engine's cache. They still use the
 * blocks that are there, until storage_empty_cache. */
struct storage_snapshot *storage_snapshot_new_uncached(struct storage_engine *engine);
void storage_snapshot_free(struct storage_engine *engine, struct storage_snapshot *snapshot);
/* The next reader of each block reads it from its file, and verifies its checksum. Takes as long as
 * freeing the cache does. */
void storage_empty_cache(struct storage_engine *engine);
/* Gives the cache another size. Takes as long as freeing the excess does. */
void storage_resize_cache(struct storage_engine *engine, uint64_t bytes);
struct storage_cache_use {
    uint64_t capacity_bytes, used_bytes; /* both 0: the engine does not count them */
};
struct storage_cache_use storage_cache_use(struct storage_engine *engine);

/* Iterates keys in [lower, upper); an empty `upper` means no end. Bounds are copied. */
struct storage_iterator *storage_iterator_new(struct storage_engine *engine,
                                              const struct storage_snapshot *snapshot,
                                              enum storage_family family, struct slice lower,
                                              struct slice upper);
/* For reading much of the latest state once: it reads ahead, and leaves nothing in the cache. */
struct storage_iterator *storage_iterator_new_uncached(struct storage_engine *engine,
                                                       const struct storage_span *span);
void storage_iterator_free(struct storage_iterator *iterator);
void storage_iterator_seek_first(struct storage_iterator *iterator);
void storage_iterator_seek_last(struct storage_iterator *iterator);
void storage_iterator_seek(struct storage_iterator *iterator, struct slice key); /* first >= key */
void storage_iterator_seek_for_prev(struct storage_iterator *iterator,
                                    struct slice key); /* last <= key */
void storage_iterator_next(struct storage_iterator *iterator);
void storage_iterator_prev(struct storage_iterator *iterator);
bool storage_iterator_valid(const struct storage_iterator *iterator);
struct slice
storage_iterator_key(const struct storage_iterator *iterator); /* until the next move */
struct slice
storage_iterator_value(const struct storage_iterator *iterator); /* until the next move */
/* To be checked whenever valid() turned false: the end, or an error? */
enum status storage_iterator_status(const struct storage_iterator *iterator) MUST_CHECK;

/* Bulk installation of a snapshot: replaces whole key spans by new content, atomically. Additions
 * are staged (SST files on the real engine) and cost no memtable; nothing is visible before the
 * installation. What takes long is done while it is prepared, when everybody may still read and
 * write the old content; the installation itself writes little.
 *
 * A crash before storage_ingest_install returns leaves either the old or the new content (an
 * unfinished one is completed when the engine is opened), together with `batch` (e.g. the range's
 * raft and apply state). While it runs nobody else may write to the spans or to the keys of
 * `batch`, and a reader of them may see one family replaced and the next not yet: the replica
 * serves nothing meanwhile. One that fails has the same two outcomes after a restart, and stops
 * further writes. */

/* BUSY: too many are open (storage/limits.h). */
enum status storage_ingest_new(struct storage_engine *engine,
                               struct storage_ingest **ret_ingest) MUST_CHECK;
/* Keys strictly ascending within a family; families in ascending order. */
enum status storage_ingest_add(struct storage_ingest *ingest, enum storage_family family,
                               struct slice key, struct slice value) MUST_CHECK;
/* After the last addition: what was added will take the place of all that is in `spans`. Every
 * added key must lie in one. Without spans nothing is cleared, and the additions join what is
 * there. Takes as long as it takes to write the additions to the disk. */
enum status storage_ingest_prepare(struct storage_ingest *ingest, const struct storage_span *spans,
                                   size_t span_count) MUST_CHECK;
/* Before it is prepared, for rows of STORAGE_DATA without spans: the installation will have a
 * batch. Preparing then makes what ties the two together, and leaves the table in the page cache.
 */
void storage_ingest_expect_batch(struct storage_ingest *ingest);
/* For an ingest with spans or a batch: the installation calls `check` when the new content can be
 * read, and before it counts as finished. MISMATCH installs the content again, and `check` is
 * called again. Any other error fails the installation. */
void storage_ingest_set_check(struct storage_ingest *ingest, enum status (*check)(void *ctx),
                              void *ctx);
/* Clears the spans, installs what was added, writes `batch` (left as it was); durable on return.
 * The ingest can only be freed afterwards. */
enum status storage_ingest_install(struct storage_ingest *ingest,
                                   struct storage_batch *batch) MUST_CHECK;
/* Both, for who may wait. */
enum status storage_ingest_commit(struct storage_ingest *ingest, const struct storage_span *spans,
                                  size_t span_count, struct storage_batch *batch) MUST_CHECK;
void storage_ingest_free(
    struct storage_ingest *ingest); /* drops what was not committed; NULL is fine */

/* ---- kept tables ----
 * Rows of STORAGE_DATA that wait on the disk, also across restarts, until their owner drops them.
 */

#define STORAGE_TABLE_OWNER_MAX INT32_MAX
struct storage_table {
    uint32_t owner, number;
};

/* Before the first addition. Preparing the ingest, without spans, then keeps its rows under this
 * name. `is_plain`: without compression. It is not installed, only freed. EXISTS: the name is
 * taken. UNSUPPORTED: the engine still has long keys (storage/short_keys.h). */
enum status storage_ingest_keep(struct storage_ingest *ingest, struct storage_table table,
                                bool is_plain) MUST_CHECK;
/* The rows join what is there, durably. The table stays, and can be installed again. NOT_FOUND. */
enum status storage_table_install(struct storage_engine *engine,
                                  struct storage_table table) MUST_CHECK;
/* The number 0 drops all of the owner's tables. */
void storage_table_drop(struct storage_engine *engine, struct storage_table table);

/* ---- forgetting ----
 * Versions that nobody may ask for any more need not be kept. The engine drops them when it
 * rewrites its tables anyway, one here today and another there tomorrow; snapshots of the engine do
 * not hold it back, nor does a crash bring back what was dropped. So whoever names a safe point
 * sees to it that nobody needs what is below: no reader, no open snapshot, no log that is applied
 * again. */
struct storage_safe_point {
    /* Of a key's versions at or below this commit timestamp only the newest is needed (it is never
     * dropped, nor is a deletion). 0: everything is. */
    uint64_t versions;
    /* Request records from before this commit timestamp bind nobody, neither rows of their own nor
     * notes. */
    uint64_t requests;
    /* The ended record of a transaction is void if the date in its id is below `attempts`, or its
     * own timestamp below `marks`. */
    uint64_t attempts, marks;
};
/* For the user keys [start, end), empty end: no end; in place of what was said of them before. Not
 * kept on disk: nothing is dropped after an open until it is said again. */
void storage_set_safe_point(struct storage_engine *engine, struct slice start, struct slice end,
                            struct storage_safe_point point);
/* Much of the span is deleted or may be forgotten: the engine rewrites it soon, in the background.
 * BUSY: so much waits for that already; to be asked again later. */
enum status storage_reclaim(struct storage_engine *engine,
                            const struct storage_span *span) MUST_CHECK;

/* What the span takes on the disk, roughly: compressed, with what is deleted but still there, and
 * without what is only in memory yet. It may read the disk, so no worker calls it. */
uint64_t storage_approximate_bytes(struct storage_engine *engine, const struct storage_span *span);
/* How far compactions have fallen behind. 0: not so far that writers must slow down. 100: they
 * should all but stop. The engine itself delays no write for that until much later. No I/O. */
uint32_t storage_backlog_percent(const struct storage_engine *engine);
/* How long the engine's last trial read of one block from the disk took; 0: not known. Each call
 * asks for another one, which is made in the background. No I/O. */
uint32_t storage_probe_reads(struct storage_engine *engine);
/* A sequence number that every synced write raises and that only grows, over restarts too: all
 * writes up to it survive a power cut. So an engine that opens below a number that it once reported
 * has lost synced writes: it is an older copy, or its disk lost its tail. The number says nothing
 * about another directory. Cheap: no I/O; what is reported right after a synced write
 * covers that write. */
uint64_t storage_synced_sequence(const struct storage_engine *engine);

#endif
