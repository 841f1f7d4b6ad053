/* The engine in memory, for simulation and tests: same semantics, faults on request, deterministic.
 */
#ifndef FLOTILLA_TESTS_MEMORY_ENGINE_H
#define FLOTILLA_TESTS_MEMORY_ENGINE_H

#include "storage/engine.h"

struct storage_engine *memory_engine_new(void);
/* When it drops what it may (storage_set_safe_point): engines with other seeds do so at other
 * moments. */
void memory_engine_seed(struct storage_engine *engine, uint64_t seed);
/* As a power cut: everything after the last synced write is gone, except that the first
 * `keep_writes` unsynced writes survive (a torn tail: the log is cut at a write boundary). Open
 * snapshots, iterators and ingests must have been freed. */
void memory_engine_crash(struct storage_engine *engine, size_t keep_writes);
size_t memory_engine_unsynced_writes(const struct storage_engine *engine);
uint64_t memory_engine_rows_written(struct storage_engine *engine); /* puts and deletes */
/* How many synced writes had rows. In RocksDB, all other writers wait for the disk then. */
uint64_t memory_engine_syncs_with_rows(struct storage_engine *engine);

/* ---- a block cache that misses ---- */
#define MEMORY_ENGINE_CACHE_SLOTS_MAX 256u
/* So many of a thousand rows are on disk alone; which ones changes with the writes. A cache of
 * `slots` rows keeps those that were read from there. At first no row is on disk alone. */
void memory_engine_set_cache(struct storage_engine *engine, uint32_t cold_per_mille,
                             uint32_t slots);
/* From now on, storage_cache_use reports a large cache that is empty. */
void memory_engine_make_cache_roomy(struct storage_engine *engine);
/* How many reads of the family have waited for the disk so far. */
uint64_t memory_engine_disk_reads(struct storage_engine *engine, enum storage_family family);
/* How often storage_empty_cache was called. */
uint64_t memory_engine_cache_emptyings(struct storage_engine *engine);

/* ---- faults ---- */
enum memory_engine_operation {
    MEMORY_ENGINE_READ = 1,
    MEMORY_ENGINE_WRITE = 2, /* nothing of it happens; staging for an ingest is a write, too */
    MEMORY_ENGINE_SYNC = 4,  /* of a synced write or an ingest: written, but not synced */
};
/* After `countdown` more of these operations, each of them fails with `status`; 0 countdown: now.
 * Takes the place of the fault before; STATUS_OK: none. A crash ends it, too. */
void memory_engine_fail(struct storage_engine *engine, unsigned operations, uint64_t countdown,
                        enum status status);
/* The same of every read and write. */
void memory_engine_fail_after(struct storage_engine *engine, uint64_t countdown,
                              enum status status);
/* Installations that go wrong in silence. Each takes the lowest bit of `pattern`, and is spoilt if
 * that is set. So does each repetition, and the redo of a spoilt one that has failed. */
enum memory_engine_spoiling {
    MEMORY_ENGINE_LOSES_ALL,
    MEMORY_ENGINE_LOSES_LAST_ROW,
    MEMORY_ENGINE_CHANGES_LAST_VALUE,
    MEMORY_ENGINE_KEEPS_OLD_ROWS,
    MEMORY_ENGINE_SPOILING_COUNT,
};
void memory_engine_spoil(struct storage_engine *engine, enum memory_engine_spoiling how,
                         uint64_t pattern);
/* An operation has failed since the engine was made, or since the last crash. */
bool memory_engine_failed(const struct storage_engine *engine);
/* The process that used the engine ended in the midst of its work: its open snapshots, iterators
 * and ingests are void, and never used nor freed again. */
size_t memory_engine_kept_tables(struct storage_engine *engine);

void memory_engine_abandon(struct storage_engine *engine);

/* A look from outside of the process, at what a crash would leave (durable) or at the latest state:
 * no fault is met, none is counted. NOT_FOUND. */
enum status memory_engine_peek(struct storage_engine *engine, bool durable,
                               enum storage_family family, struct slice key,
                               struct buf *ret_value) MUST_CHECK;
/* Likewise at the durable rows with a prefix, in order. `pair` must not use the engine. */
void memory_engine_peek_durable(struct storage_engine *engine, enum storage_family family,
                                struct slice prefix, storage_pair_fn *pair, void *ctx);
/* Likewise at the first row of a span in the latest state. False: it has none. */
bool memory_engine_peek_first(struct storage_engine *engine, const struct storage_span *span,
                              struct buf *ret_key, struct buf *ret_value);
/* A hash over all visible content of a span: equal content, equal hash. */
uint64_t memory_engine_hash(struct storage_engine *engine, const struct storage_span *span);
/* Without what may be forgotten below a safe point: equal however much of it is gone already. */
uint64_t memory_engine_hash_above(struct storage_engine *engine, const struct storage_span *span,
                                  struct storage_safe_point point);

/* How many overwritten or deleted values of a family it still holds. */
size_t memory_engine_stale_versions(struct storage_engine *engine, enum storage_family family);

/* How often storage_reclaim was called. It is BUSY while an iterator of the family is open. */
uint32_t memory_engine_reclaims(struct storage_engine *engine, enum storage_family family);

#endif
