/* RocksDB behind storage/engine.h. The only place that knows RocksDB.
 *
 * The directory belongs to one engine in one process. */
#ifndef FLOTILLA_STORAGE_ROCKSDB_ENGINE_H
#define FLOTILLA_STORAGE_ROCKSDB_ENGINE_H

#include "storage/engine.h"

/* What an operator does about a node's directory that is damaged. Never an older copy, never all
 * nodes at once: the others have everything that was acknowledged. */
#define STORAGE_ROCKSDB_NODE_WAY_OUT                                                              \
    "do not repair it or put an older copy in its place: check the disk, set the directory "      \
    "aside, start a new node with an empty one, and give it this node's replicas with `flotilla " \
    "admin range move-replica` (docs/troubleshooting.md, A node's data is lost)"

struct storage_rocksdb_config {
    const char *directory;            /* created when missing, parents included */
    uint64_t block_cache_bytes;       /* 0: 64 MiB */
    uint64_t write_buffer_bytes;      /* all families together; 0: 32 MiB */
    uint64_t stagger;                 /* random; flushes come up to a quarter earlier. 0: none do */
    uint64_t key_filter_bytes;        /* of the filter of absent keys; 0: 2 MiB */
    uint32_t compaction_threads;      /* 0: one */
    uint64_t min_free_bytes;          /* refuse to open below; 0: no check */
    uint64_t reserve_free_bytes;      /* for disk_space_reserve; an erasure leaves that alone */
    const char *way_out_when_damaged; /* for the error text; NULL: that of a node */
    bool read_only_check; /* for tools: read everything, verify every checksum, change nothing,
                           *close; ret_engine becomes NULL */
    /* Asked before a directory of release d9f6cc8c is converted, which that release cannot undo. It
     * may read the engine. Its failure is the open's, with its own `error`. NULL: nobody is. */
    enum status (*before_conversion)(void *ctx, struct storage_engine *engine, struct buf *error);
    void *conversion_ctx;
};

/* Opens, and completes a bulk installation that a crash interrupted.
 * LOCKED: another process has the directory open. INVALID: it holds something else than an engine.
 * UNSUPPORTED: written by a newer version. CORRUPTION: damaged. NO_SPACE, IO.
 * `error` gets one sentence that names the directory and the way out. */
enum status storage_rocksdb_open(const struct storage_rocksdb_config *config, struct buf *error,
                                 struct storage_engine **ret_engine) MUST_CHECK;

#endif
