/* A purge (storage/erase.h): where RocksDB keeps the bytes of a deleted row, and how each goes.
 *
 *   staged files     They go with their installation, which is waited for.
 *   snapshots        A compaction keeps what an older one can see, so those are waited for too.
 *   write-ahead log  Every family is flushed. Logs are neither recycled nor archived.
 *   tables           They are compacted into the last level, the only one that drops deletions and
 *                    deleted spans with their keys. An open iterator keeps the old files.
 *   MANIFEST         It has the first and the last key of every table since it was begun.
 *   LOG              It gets no keys at the level that the engine sets.
 *
 * RocksDB's C API reports no outcome of a compaction, so the directory is what counts. */
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define LOOK_NS 20000000
#define COMPACTIONS_MAX 4U /* of one span */
#define ROOM_LOOKS 50U     /* of pause after one that has found no room */
#define PADDING_KEY_BYTES (512U << 10)

/* Paths of files that are to go. */
struct files {
    char **paths;
    size_t count, cap;
};

/* What the last level with tables holds of a span. */
struct last_level {
    int level;             /* 0: no deeper one has a table */
    struct buf begin, end; /* the span, widened to include the first key of one of its tables */
    struct files tables;   /* that overlap the span */
};

static void files_add(struct files *files, const char *directory, const char *name) {
    struct buf path = {0};
    buf_printf(&path, "%s/%s", directory, name + (name[0] == '/'));
    MEMORY_RESERVE(files->paths, files->cap, files->count + 1);
    files->paths[files->count++] = memory_copy_text(buf_text(&path));
    buf_done(&path);
}

static void files_done(struct files *files) {
    for (size_t i = 0; i < files->count; i++)
        memory_free(files->paths[i]);
    memory_free(files->paths);
    *files = (struct files){0};
}

/* Adds the files whose names match. An operator's own, such as "node.log", would never go. */
static enum status files_list(struct files *files, const char *directory, const char *pattern) {
    struct dirent **entries = NULL;
    int count = scandir(directory, &entries, NULL, NULL);
    if (count < 0) return STATUS_IO;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (fnmatch(pattern, name, FNM_PERIOD | FNM_EXTMATCH) == 0)
            files_add(files, directory, name);
        free(entries[i]);
    }
    free((void *)entries);
    return STATUS_OK;
}

static int compare_paths(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static struct files live_tables(struct storage_rocksdb *engine) {
    struct files tables = {0};
    const rocksdb_livefiles_t *live = rocksdb_livefiles(engine->db);
    for (int i = 0; i < rocksdb_livefiles_count(live); i++)
        files_add(&tables, engine->directory, rocksdb_livefiles_name(live, i));
    rocksdb_livefiles_destroy(live);
    if (tables.count > 0) qsort((void *)tables.paths, tables.count, sizeof(char *), compare_paths);
    return tables;
}

static bool is_among(const struct files *sorted, const char *path) {
    return sorted->count > 0 && bsearch((const void *)&path, (const void *)sorted->paths,
                                        sorted->count, sizeof(char *), compare_paths) != NULL;
}

static bool exists(const char *path) {
    struct stat facts;
    return stat(path, &facts) == 0 || errno != ENOENT;
}

/* ---- waiting ---- */

static enum status failure(struct storage_rocksdb *engine) {
    if (atomic_load(&engine->erasing.stopping)) return STATUS_SHUTDOWN;
    return storage_rocksdb_write_failure(engine);
}

/* `waits` stays set between the pauses of one wait, or the looks would pass for progress. */
static enum status pause_briefly(struct storage_rocksdb *engine) {
    atomic_store(&engine->erasing.waits, true);
    (void)nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL); /* a shorter pause will do */
    return failure(engine);
}

/* Until each file is gone, or is a table of the database. */
static enum status await_gone(struct storage_rocksdb *engine, const struct files *files) {
    struct files live = live_tables(engine);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < files->count && status == STATUS_OK;) {
        if (is_among(&live, files->paths[i]) || !exists(files->paths[i])) {
            i++;
            continue;
        }
        status = pause_briefly(engine);
        files_done(&live);
        live = live_tables(engine);
    }
    atomic_store(&engine->erasing.waits, false);
    files_done(&live);
    return status;
}

static enum status await_staged(struct storage_rocksdb *engine) {
    struct files staged = {0};
    struct buf directory = {0};
    buf_printf(&directory, "%s/" STORAGE_ROCKSDB_STAGING, engine->directory);
    enum status status = files_list(&staged, buf_text(&directory), "*");
    if (status == STATUS_OK) status = await_gone(engine, &staged);
    files_done(&staged);
    buf_done(&directory);
    return status;
}

static enum status await_snapshots(struct storage_rocksdb *engine) {
    const uint64_t sequence = rocksdb_get_latest_sequence_number(engine->db);
    enum status status = STATUS_OK;
    while (status == STATUS_OK) {
        uint64_t oldest = 0; /* there is none */
        if (rocksdb_property_int(engine->db, "rocksdb.oldest-snapshot-sequence", &oldest) != 0)
            status = STATUS_UNSUPPORTED;
        else if (oldest == 0 || oldest >= sequence)
            break;
        else
            status = pause_briefly(engine);
    }
    atomic_store(&engine->erasing.waits, false);
    return status;
}

/* ---- tables ---- */

static struct slice first_key(const rocksdb_livefiles_t *live, int at) {
    size_t len = 0;
    const char *key = rocksdb_livefiles_smallestkey(live, at, &len);
    return slice_make(key, len);
}

static bool overlaps(const rocksdb_livefiles_t *live, int at, const struct storage_span *span) {
    size_t len = 0;
    const char *last = rocksdb_livefiles_largestkey(live, at, &len);
    return slice_compare(slice_make(last, len), span->begin) >= 0 &&
           (span->end.len == 0 || slice_compare(first_key(live, at), span->end) <= 0);
}

/* A manual compaction goes no deeper than the last level that has a key in its span. */
static void find_last_level(struct storage_rocksdb *engine, const struct storage_span *span,
                            struct last_level *last) {
    const rocksdb_livefiles_t *live = rocksdb_livefiles(engine->db);
    const char *family = storage_rocksdb_family_name(span->family);
    const int count = rocksdb_livefiles_count(live);
    struct slice before = SLICE_EMPTY, behind = SLICE_EMPTY; /* the nearest first keys */
    for (int i = 0; i < count; i++)
        if (strcmp(rocksdb_livefiles_column_family_name(live, i), family) == 0 &&
            rocksdb_livefiles_level(live, i) > last->level)
            last->level = rocksdb_livefiles_level(live, i);
    for (int i = 0; i < count; i++) {
        if (strcmp(rocksdb_livefiles_column_family_name(live, i), family) != 0 ||
            rocksdb_livefiles_level(live, i) != last->level)
            continue;
        const struct slice first = first_key(live, i);
        if (slice_compare(first, span->begin) <= 0) {
            if (slice_compare(first, before) > 0) before = first;
        } else if (behind.len == 0 || slice_compare(first, behind) < 0) {
            behind = first;
        }
        if (overlaps(live, i, span))
            files_add(&last->tables, engine->directory, rocksdb_livefiles_name(live, i));
    }
    const bool grows = before.len == 0 && span->end.len > 0 && slice_compare(behind, span->end) > 0;
    buf_assign(&last->begin, before.len > 0 ? before : span->begin);
    buf_assign(&last->end, grows ? behind : span->end);
    rocksdb_livefiles_destroy(live);
}

/* An automatic compaction, or another program, may have taken the room only for a moment. */
static enum status compact(struct storage_rocksdb *engine, const struct storage_span *span) {
    enum status status = storage_rocksdb_compact(engine, span, STORAGE_ROCKSDB_TO_ERASE);
    if (status != STATUS_NO_SPACE) return status;
    status = STATUS_OK;
    for (unsigned look = 0; look < ROOM_LOOKS && status == STATUS_OK; look++)
        status = pause_briefly(engine);
    atomic_store(&engine->erasing.waits, false);
    if (status != STATUS_OK) return status;
    return storage_rocksdb_compact(engine, span, STORAGE_ROCKSDB_TO_ERASE);
}

static bool any_is_live(struct storage_rocksdb *engine, const struct files *tables) {
    struct files live = live_tables(engine);
    bool any = false;
    for (size_t i = 0; i < tables->count; i++)
        any = any || is_among(&live, tables->paths[i]);
    files_done(&live);
    return any;
}

/* Without a last level, another compaction may move a table there unchanged, and ahead of this
 * one. So it takes a second pass. `span` is in its stored form. */
static enum status rewrite(struct storage_rocksdb *engine, const struct storage_span *span) {
    for (unsigned pass = 0; pass < COMPACTIONS_MAX; pass++) {
        struct last_level last = {0};
        find_last_level(engine, span, &last);
        const struct storage_span widened = {span->family, slice_from_buf(&last.begin),
                                             slice_from_buf(&last.end)};
        enum status status = compact(engine, &widened);
        const bool done = (last.level > 0 || pass > 0) && !any_is_live(engine, &last.tables);
        files_done(&last.tables);
        buf_done(&last.begin);
        buf_done(&last.end);
        if (status == STATUS_OK) status = failure(engine);
        if (done || status != STATUS_OK) return status;
    }
    return STATUS_IO;
}

static enum status rewrite_bounds(struct storage_rocksdb *engine, enum storage_family family,
                                  const struct buf *begin, const struct buf *end) {
    struct storage_rocksdb_bounds scratch = {0};
    const struct storage_span span = {family, slice_from_buf(begin), slice_from_buf(end)};
    const struct storage_span stored = storage_rocksdb_stored_span(engine, &span, &scratch);
    enum status status = rewrite(engine, &stored);
    storage_rocksdb_bounds_done(&scratch);
    return status;
}

static enum status rewrite_keys(struct storage_rocksdb *engine, enum storage_family family,
                                const struct storage_erasure *erasure) {
    struct buf begin = {0}, end = {0};
    storage_erase_bounds(family, erasure->prefix, &begin, &end);
    enum status status = rewrite_bounds(engine, family, &begin, &end);
    mvcc_span_bounds(family, erasure->reserved_start, SLICE_EMPTY, &begin, &end);
    if (status == STATUS_OK) status = rewrite_bounds(engine, family, &begin, &end);
    buf_done(&begin);
    buf_done(&end);
    return status;
}

/* Log entries, locks and the node's own records hold keys in their values, wherever they lie. */
static enum status rewrite_tables(struct storage_rocksdb *engine,
                                  const struct storage_erasure *erasure) {
    static const uint8_t user_keyed = MVCC_META_USER_KEYED;
    const struct storage_span spans[] = {{.family = STORAGE_RAFT},
                                         {.family = STORAGE_LOCK},
                                         {STORAGE_META, SLICE_EMPTY, slice_make(&user_keyed, 1)}};
    enum status status = rewrite_keys(engine, STORAGE_DATA, erasure);
    if (status == STATUS_OK) status = rewrite_keys(engine, STORAGE_META, erasure);
    for (size_t i = 0; i < sizeof(spans) / sizeof(spans[0]) && status == STATUS_OK; i++)
        status = rewrite(engine, &spans[i]);
    return status;
}

/* ---- the write-ahead log and the MANIFEST ---- */

/* Deletes a key that the engine's own family never has, and writes that out as a table. This also
 * begins a new write-ahead log, and reports a compaction that has failed. */
static enum status flush_padding(struct storage_rocksdb *engine, size_t key_bytes) {
    enum status status = storage_rocksdb_check_room_to_erase(engine);
    if (status != STATUS_OK) return status;
    char *key = memory_zalloc(key_bytes);
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_writebatch_delete_cf(batch, engine->families[STORAGE_ROCKSDB_OWN_FAMILY], key,
                                 key_bytes);
    status = storage_rocksdb_write_native(engine, batch, STORAGE_SYNCED);
    rocksdb_writebatch_destroy(batch);
    memory_free(key);
    if (status != STATUS_OK) return status;
    return storage_rocksdb_flush(engine, STORAGE_ROCKSDB_OWN_FAMILY, true);
}

static enum status flush_all(struct storage_rocksdb *engine) {
    enum status status = flush_padding(engine, 1);
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT && status == STATUS_OK; family++)
        status = storage_rocksdb_flush(engine, family, true);
    return status;
}

static bool any_exists(const struct files *files) {
    for (size_t i = 0; i < files->count; i++)
        if (exists(files->paths[i])) return true;
    return false;
}

/* RocksDB begins a new MANIFEST only when it opens, or when the old one has grown too large. So
 * tables with a long key fill it up. Their compaction also clears the marks of installations. */
static enum status replace_manifest(struct storage_rocksdb *engine) {
    struct files old = {0};
    enum status status = files_list(&old, engine->directory, "MANIFEST-+([0-9])");
    const uint64_t paddings_max = engine->manifest_bytes_max / PADDING_KEY_BYTES; /* half will do */
    for (uint64_t i = 0; i < paddings_max && status == STATUS_OK && any_exists(&old); i++)
        status = flush_padding(engine, PADDING_KEY_BYTES);
    if (status == STATUS_OK)
        status = rewrite(engine, &(struct storage_span){
                                     .family = (enum storage_family)STORAGE_ROCKSDB_OWN_FAMILY});
    if (status == STATUS_OK) status = await_gone(engine, &old);
    files_done(&old);
    return status;
}

enum status storage_rocksdb_purge(struct storage_rocksdb *engine,
                                  const struct storage_erasure *erasure) {
    struct files old = {0};
    enum status status = await_staged(engine);
    if (status == STATUS_OK) status = await_snapshots(engine);
    if (status == STATUS_OK) status = files_list(&old, engine->directory, "+([0-9]).log");
    if (status == STATUS_OK) status = flush_all(engine);
    if (status == STATUS_OK) status = rewrite_tables(engine, erasure);
    if (status == STATUS_OK) status = replace_manifest(engine);
    if (status == STATUS_OK) status = storage_rocksdb_delete_forgotten_files(engine);
    if (status == STATUS_OK) status = files_list(&old, engine->directory, "+([0-9]).sst");
    if (status == STATUS_OK) status = await_gone(engine, &old);
    if (status == STATUS_OK && storage_rocksdb_directory_sync(engine->directory) < 0)
        status = STATUS_IO;
    files_done(&old);
    return status;
}
