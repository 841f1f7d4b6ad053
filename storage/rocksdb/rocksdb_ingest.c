/* Bulk installation on RocksDB: several families change together, or none, whatever the instant of
 * a crash.
 *
 * For each family that has a span or a key there is one table file, staged beside the database:
 *
 *   ingest/<id, 16 hex digits>-<family name>.sst    range tombstones of the spans, then the pairs
 *
 * RocksDB installs one such file atomically, and the tombstones inside it hide what is older but
 * not the file's own pairs (all have one sequence number). What is left to do is to tie the files
 * and the batch together. A mark in the engine's own family does that:
 *
 *   'i' ‖ id (8, BE)  →  version (1) ‖ families (1, a bit for each) ‖ batch (varint length,
 * RocksDB's form)
 *
 * Commit goes through these states; `-- x --` is a point of no return:
 *
 *   1. finish and fsync the files, their tails and their directory       STAGED
 *   2. write the mark, synced                           -- decided --     MARKED
 *   3. for each family: install the copy of its file                      FAMILY (once each)
 *      and again, as a redo does, for as long as the owner's check asks for it
 *   4. write the batch and the deletion of the mark in one synced write   APPLIED
 *   5. remove the files, when the ingest is freed                         FINISHED
 *
 * Opening the engine copies for each mark what it names and does steps 3 to 5 again, then removes
 * files without a mark.
 *
 * Why every crash instant is right:
 * - Before 2 is durable: no mark, nothing installed; the files are orphans. Old content.
 * - After 2, before 4 is durable: the mark is there, so open redoes 3 and 4. Redoing 3 for a family
 *   that was installed already puts the same content over itself: the tombstones of the new
 *   copy hide the first copy, its pairs are equal. Nobody else writes to the spans while an
 *   installation runs, and at open nobody writes at all, so nothing newer can be lost. The files
 *   are still there, because step 5 is the only one that removes them and comes after 4; they are
 *   complete, because 1 came before 2. The batch is in the mark. New content.
 * - After 4 is durable: no mark; the files are orphans. New content.
 * - A crash in the middle of the redo leaves the mark, and the redo starts again.
 * - Writes before the installation: 2 is a synced write, so they are durable before anything is
 *   installed.
 *
 * RocksDB stamps its sequence number into the file that it installs, and refuses a stamped file the
 * second time. The stamp is among the properties, at the file's end. So the end is saved beside it
 * (.tail), and RocksDB is given a second name of the file (.copy): the content is written once.
 * Only a redo makes a real copy, and puts the saved end over it.
 *
 * A lone table, without spans and without a batch, has nothing to be tied to. It needs no mark, no
 * tail and no copy: RocksDB takes the staged file itself. A kept table has no mark either, but a
 * tail and a copy, since its owner may install it again. Its id is its name, with the top bit set.
 *
 * What others feel of it. RocksDB stops all writes while it installs a file. It would also copy the
 * file and write out a memtable that has rows of the span in that time, or make everybody's syncs
 * wait behind one for all of the file: so it takes a link, memtables with many rows are written
 * out before, and what is staged goes to the disk in small pieces. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/codec.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "storage/limits.h"
#include "storage/metrics.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define MARK_PREFIX 'i'
#define MARK_VERSION 1u
#define KEPT_TABLE (UINT64_C(1) << 63)

/* So much goes to the disk at a time: somebody else's sync waits for it, some milliseconds. */
#define PIECE_BYTES (1u << 20)

/* Holds the properties, the meta-index and the footer of a table: about 1 KiB. */
#define TAIL_BYTES 8192

/* A restore or a load adds table after table. If one of half a piece or more does not shrink by an
 * eighth, so many of the next are not compressed: the attempt is a fifth of a node's work. */
#define PLAIN_TABLES 7

struct storage_rocksdb_ingest {
    struct storage_ingest base;
    struct storage_rocksdb *engine;
    uint64_t id;
    rocksdb_sstfilewriter_t *writers[STORAGE_FAMILY_COUNT]; /* NULL: no file for this family */
    rocksdb_envoptions_t *env_options;
    struct storage_rocksdb_bounds scratch; /* for stored keys */
    uint64_t bytes;                        /* keys and values added */
    uint64_t unsynced;                     /* of them: since the staged file was last synced */
    uint8_t families;                      /* prepared: those that have a file */
    uint64_t worked_us;                    /* for its preparation */
    bool plain;                            /* its table of data is not compressed */
    bool lone;         /* prepared: one file and no spans, so a redo is not provided for yet */
    bool kept;         /* a mark may refer to the files: they must not be removed */
    uint64_t table_id; /* not 0: the files get this id when they are whole, and stay */
};

static void reached(struct storage_rocksdb *engine, enum storage_rocksdb_ingest_step step) {
    if (engine->ingest_hook.reached) engine->ingest_hook.reached(engine->ingest_hook.ctx, step);
}

/* ---- names ---- */

/* Ends with a zero byte. */
static const char *staged_path(struct buf *out, const struct storage_rocksdb *engine, uint64_t id,
                               unsigned family, const char *extension) {
    buf_clear(out);
    buf_printf(out, "%s/" STORAGE_ROCKSDB_STAGING "/%016llx-%s.%s", engine->directory,
               (unsigned long long)id, storage_rocksdb_family_name(family), extension);
    return buf_text(out);
}

static const char *file_path(struct buf *out, const struct storage_rocksdb *engine, uint64_t id,
                             unsigned family) {
    return staged_path(out, engine, id, family, "sst");
}

/* Of the copy that RocksDB takes over. */
static const char *copy_path(struct buf *out, const struct storage_rocksdb *engine, uint64_t id,
                             unsigned family) {
    return staged_path(out, engine, id, family, "copy");
}

static const char *tail_path(struct buf *out, const struct storage_rocksdb *engine, uint64_t id,
                             unsigned family) {
    return staged_path(out, engine, id, family, "tail");
}

static const char *staging_path(struct buf *out, const struct storage_rocksdb *engine) {
    buf_clear(out);
    buf_printf(out, "%s/" STORAGE_ROCKSDB_STAGING, engine->directory);
    return buf_text(out);
}

static void mark_key(struct buf *out, uint64_t id) {
    buf_clear(out);
    buf_append_byte(out, MARK_PREFIX);
    encode_u64_be(out, id);
}

static enum status system_error(struct storage_rocksdb *engine, const char *what,
                                const char *path) {
    int error = errno;
    struct buf text = {0};
    buf_printf(&text, "%s %s: %s", what, path, strerror(error));
    enum status status = error == ENOSPC || error == EDQUOT ? STATUS_NO_SPACE : STATUS_IO;
    (void)storage_rocksdb_stop_writes(engine, status, buf_text(&text));
    buf_done(&text);
    return status;
}

/* ---- staging ---- */

enum status storage_rocksdb_ingest_new(struct storage_engine *base,
                                       struct storage_ingest **ret_ingest) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    enum status status = storage_rocksdb_write_failure(engine);
    if (status != STATUS_OK) return status;
    if (atomic_fetch_add(&engine->open_ingests, 1) >= STORAGE_INGESTS_MAX) {
        atomic_fetch_sub(&engine->open_ingests, 1);
        return STATUS_BUSY;
    }
    struct storage_rocksdb_ingest *ingest = MEMORY_NEW(struct storage_rocksdb_ingest);
    ingest->base.ops = base->ops;
    ingest->engine = engine;
    ingest->id = atomic_fetch_add(&engine->next_ingest_id, 1);
    ingest->env_options = rocksdb_envoptions_create();
    ingest->plain = atomic_load(&engine->plain_tables_left) > 0 &&
                    atomic_fetch_sub(&engine->plain_tables_left, 1) > 0;
    *ret_ingest = &ingest->base;
    return STATUS_OK;
}

static enum status writer_for(struct storage_rocksdb_ingest *ingest, enum storage_family family,
                              rocksdb_sstfilewriter_t **ret_writer) {
    rocksdb_sstfilewriter_t **writer = &ingest->writers[family];
    if (!*writer) {
        *writer = rocksdb_sstfilewriter_create(ingest->env_options,
                                               ingest->plain && family == STORAGE_DATA
                                                   ? ingest->engine->plain_data_options
                                                   : ingest->engine->family_options[family]);
        struct buf path = {0};
        char *error = NULL;
        rocksdb_sstfilewriter_open(*writer, file_path(&path, ingest->engine, ingest->id, family),
                                   &error);
        buf_done(&path);
        enum status status = storage_rocksdb_take_error(ingest->engine, error);
        if (status != STATUS_OK) return status;
    }
    *ret_writer = *writer;
    return STATUS_OK;
}

/* The end of the file's sync would find all of it to be done. */
static enum status sync_piece(struct storage_rocksdb_ingest *ingest, enum storage_family family) {
    struct buf path = {0};
    const char *staged = file_path(&path, ingest->engine, ingest->id, family);
    int fd = open(staged, O_RDONLY | O_CLOEXEC);
    enum status status = STATUS_OK;
    if (fd < 0 || fdatasync(fd) < 0) status = system_error(ingest->engine, "sync", staged);
    if (fd >= 0) (void)close(fd); /* only read */
    buf_done(&path);
    ingest->unsynced = 0;
    return status;
}

enum status storage_rocksdb_ingest_add(struct storage_ingest *base, enum storage_family family,
                                       struct slice key, struct slice value) {
    struct storage_rocksdb_ingest *ingest = CONTAINER_OF(base, struct storage_rocksdb_ingest, base);
    rocksdb_sstfilewriter_t *writer = NULL;
    enum status status = writer_for(ingest, family, &writer);
    if (status != STATUS_OK) return status;
    key = storage_rocksdb_stored_key(ingest->engine, family, key, &ingest->scratch.begin);
    char *error = NULL;
    rocksdb_sstfilewriter_put(writer, (const char *)key.data, key.len, (const char *)value.data,
                              value.len, &error);
    ingest->bytes += key.len + value.len;
    ingest->unsynced += key.len + value.len;
    status = storage_rocksdb_take_error(ingest->engine, error);
    if (status == STATUS_OK && ingest->unsynced >= PIECE_BYTES) status = sync_piece(ingest, family);
    return status;
}

static enum status add_span(struct storage_rocksdb_ingest *ingest,
                            const struct storage_span *span) {
    rocksdb_sstfilewriter_t *writer = NULL;
    enum status status = writer_for(ingest, span->family, &writer);
    if (status != STATUS_OK) return status;
    struct buf behind_all = {0};
    struct slice end = span->end;
    if (end.len == 0) {
        storage_rocksdb_key_behind_all(&behind_all);
        end = slice_from_buf(&behind_all);
    }
    char *error = NULL;
    /* RocksDB 9 asserts that even an empty key has an address. */
    const char *begin = span->begin.len > 0 ? (const char *)span->begin.data : "";
    rocksdb_sstfilewriter_delete_range(writer, begin, span->begin.len, (const char *)end.data,
                                       end.len, &error);
    buf_done(&behind_all);
    return storage_rocksdb_take_error(ingest->engine, error);
}

/* 0: the end of `from`. */
static ssize_t copy_piece(int from, int to, char *buffer) {
    ssize_t got = read(from, buffer, PIECE_BYTES);
    for (ssize_t done = 0; done < got;) {
        ssize_t written = write(to, buffer + done, (size_t)(got - done));
        if (written < 0) return -1;
        done += written;
    }
    return got > 0 && fdatasync(to) < 0 ? -1 : got;
}

/* To so many bytes before the end; they become fewer if the file is shorter. */
static bool seek_end(int fd, off_t *bytes) {
    off_t size = lseek(fd, 0, SEEK_END);
    if (size < *bytes) *bytes = size;
    return size >= 0 && lseek(fd, size - *bytes, SEEK_SET) >= 0;
}

/* Puts the last `bytes` of a file, or all of a shorter one, over the end of another, and syncs
 * that. It is made if it is not there. */
static enum status copy_end(struct storage_rocksdb *engine, const char *from_path,
                            const char *to_path, off_t bytes) {
    char *buffer = memory_alloc(PIECE_BYTES);
    int from = open(from_path, O_RDONLY | O_CLOEXEC);
    int to = from < 0 ? -1 : open(to_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    ssize_t copied = to >= 0 && seek_end(from, &bytes) && seek_end(to, &bytes) ? 1 : -1;
    while (copied > 0)
        copied = copy_piece(from, to, buffer);
    enum status status = copied < 0 ? system_error(engine, "copy", from_path) : STATUS_OK;
    if (from >= 0) (void)close(from); /* only read */
    if (to >= 0) (void)close(to);     /* synced */
    memory_free(buffer);
    return status;
}

/* For a redo: the file as it was before RocksDB stamped it. What is there under the name of the
 * copy may be a table of the database by now. Older versions saved no tail, and left the file
 * unstamped. */
static enum status copy_file(struct storage_rocksdb *engine, uint64_t id, unsigned family) {
    struct buf from_path = {0}, to_path = {0};
    const char *copy = copy_path(&to_path, engine, id, family);
    enum status status = STATUS_OK;
    if (unlink(copy) < 0 && errno != ENOENT) status = system_error(engine, "remove", copy);
    if (status == STATUS_OK)
        status = copy_end(engine, file_path(&from_path, engine, id, family), copy, INT64_MAX);
    const char *tail = tail_path(&from_path, engine, id, family);
    if (status == STATUS_OK && (access(tail, F_OK) == 0 || errno != ENOENT))
        status = copy_end(engine, tail, copy, TAIL_BYTES);
    buf_done(&from_path);
    buf_done(&to_path);
    return status;
}

static enum status link_file(struct storage_rocksdb *engine, uint64_t id, unsigned family) {
    struct buf from_path = {0}, to_path = {0};
    const char *staged = file_path(&from_path, engine, id, family);
    enum status status =
        copy_end(engine, staged, tail_path(&to_path, engine, id, family), TAIL_BYTES);
    if (status == STATUS_OK && link(staged, copy_path(&to_path, engine, id, family)) < 0)
        status = copy_file(engine, id, family); /* a file system without links */
    buf_done(&from_path);
    buf_done(&to_path);
    return status;
}

/* Step 1. RocksDB fsyncs each file as it finishes it. */
static enum status finish_files(struct storage_rocksdb_ingest *ingest) {
    struct storage_rocksdb *engine = ingest->engine;
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT; family++) {
        if (!ingest->writers[family]) continue;
        char *error = NULL;
        rocksdb_sstfilewriter_finish(ingest->writers[family], &error);
        enum status status = storage_rocksdb_take_error(engine, error);
        if (status == STATUS_OK)
            status = storage_rocksdb_spans_flush(engine, (enum storage_family)family);
        if (status != STATUS_OK) return status;
        ingest->families |= (uint8_t)(1u << family);
    }
    return STATUS_OK;
}

/* Only now, so that dropping a table takes no file from under a writer. */
static enum status name_table(const struct storage_rocksdb_ingest *ingest) {
    static const char *const extensions[] = {"tail", "copy", "sst"};
    struct buf from = {0}, to = {0};
    enum status status = STATUS_OK;
    for (size_t i = 0; i < 3 && status == STATUS_OK; i++)
        if (rename(staged_path(&from, ingest->engine, ingest->id, STORAGE_DATA, extensions[i]),
                   staged_path(&to, ingest->engine, ingest->table_id, STORAGE_DATA, extensions[i])))
            status = system_error(ingest->engine, "rename", buf_text(&from));
    buf_done(&from);
    buf_done(&to);
    return status;
}

/* The rest of step 1. */
static enum status provide_for_redo(const struct storage_rocksdb_ingest *ingest) {
    struct storage_rocksdb *engine = ingest->engine;
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT; family++) {
        if (!ingest->writers[family]) continue;
        enum status status = link_file(engine, ingest->id, family);
        if (status != STATUS_OK) return status;
    }
    struct buf path = {0};
    const char *staging = staging_path(&path, engine);
    enum status status = ingest->table_id ? name_table(ingest) : STATUS_OK;
    if (status == STATUS_OK && storage_rocksdb_directory_sync(staging) < 0)
        status = system_error(engine, "sync", staging);
    buf_done(&path);
    if (status == STATUS_OK) reached(engine, STORAGE_ROCKSDB_INGEST_STAGED);
    return status;
}

/* RocksDB's writer has dropped the file from the page cache, and its installer will read it. */
static enum status warm_file(const struct storage_rocksdb_ingest *ingest) {
    struct buf path = {0};
    const char *staged = file_path(&path, ingest->engine, ingest->id, STORAGE_DATA);
    char *buffer = memory_alloc(PIECE_BYTES);
    const int fd = open(staged, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd < 0 ? -1 : 1;
    while (got > 0)
        got = read(fd, buffer, PIECE_BYTES);
    const enum status status = got < 0 ? system_error(ingest->engine, "read", staged) : STATUS_OK;
    if (fd >= 0) (void)close(fd); /* only read */
    memory_free(buffer);
    buf_done(&path);
    return status;
}

static void judge_compression(const struct storage_rocksdb_ingest *ingest) {
    if (ingest->plain || !ingest->writers[STORAGE_DATA] || ingest->bytes < PIECE_BYTES / 2) return;
    uint64_t file_bytes = 0;
    rocksdb_sstfilewriter_file_size(ingest->writers[STORAGE_DATA], &file_bytes);
    if (file_bytes > ingest->bytes / 8 * 7)
        atomic_store(&ingest->engine->plain_tables_left, PLAIN_TABLES);
}

enum status storage_rocksdb_ingest_prepare(struct storage_ingest *base,
                                           const struct storage_span *spans, size_t span_count) {
    struct storage_rocksdb_ingest *ingest = CONTAINER_OF(base, struct storage_rocksdb_ingest, base);
    uint64_t began_us = clock_monotonic_us(clock_system());
    enum status status = storage_rocksdb_write_failure(ingest->engine);
    for (size_t i = 0; i < span_count && status == STATUS_OK; i++) {
        const struct storage_span stored =
            storage_rocksdb_stored_span(ingest->engine, &spans[i], &ingest->scratch);
        status = add_span(ingest, &stored);
    }
    if (status == STATUS_OK) status = finish_files(ingest);
    ingest->lone =
        span_count == 0 && !base->expects_batch && __builtin_popcount(ingest->families) == 1;
    if (status == STATUS_OK && (!ingest->lone || ingest->table_id))
        status = provide_for_redo(ingest);
    if (status == STATUS_OK && base->expects_batch) status = warm_file(ingest);
    if (status != STATUS_OK)
        return storage_rocksdb_stop_writes(ingest->engine, status, "a bulk installation failed");
    if (span_count == 0) judge_compression(ingest);
    if (ingest->table_id) metric_add(&metric_storage_ingested_bytes_total, (int64_t)ingest->bytes);
    ingest->worked_us = clock_monotonic_us(clock_system()) - began_us;
    return STATUS_OK;
}

/* ---- installation ---- */

/* Step 2. */
static enum status write_mark(struct storage_rocksdb *engine, uint64_t id, uint8_t families,
                              struct slice batch) {
    struct buf key = {0}, value = {0};
    mark_key(&key, id);
    encode_u8(&value, MARK_VERSION);
    encode_u8(&value, families);
    encode_bytes(&value, batch);
    rocksdb_writebatch_t *native = rocksdb_writebatch_create();
    rocksdb_writebatch_put_cf(native, engine->families[STORAGE_ROCKSDB_OWN_FAMILY],
                              (const char *)key.data, key.len, (const char *)value.data, value.len);
    enum status status = storage_rocksdb_write_native(engine, native, STORAGE_SYNCED);
    rocksdb_writebatch_destroy(native);
    buf_done(&key);
    buf_done(&value);
    if (status == STATUS_OK) reached(engine, STORAGE_ROCKSDB_INGEST_MARKED);
    return status;
}

/* RocksDB gives the file a sequence number that no record in the log has: without a note, the log
 * would look as if a part of it were missing (rocksdb_wal.c). A failure after the first one leaves
 * it open, and writes stop. */
static enum status note_in_log(struct storage_rocksdb *engine, const char *note,
                               enum storage_durability durability) {
    rocksdb_writebatch_t *native = rocksdb_writebatch_create();
    rocksdb_writebatch_put_log_data(native, note, strlen(note));
    enum status status = storage_rocksdb_write_native(engine, native, durability);
    rocksdb_writebatch_destroy(native);
    return status;
}

/* Step 3 for one family. Without a mark, the notes take the place of the synced steps 2 and 4. */
static enum status install_file(struct storage_rocksdb *engine, uint64_t id, unsigned family,
                                bool marked) {
    enum storage_durability durability = marked ? STORAGE_BUFFERED : STORAGE_SYNCED;
    enum status status = note_in_log(engine, STORAGE_ROCKSDB_NOTE_INSTALLING, durability);
    if (status != STATUS_OK) return status;
    struct buf path = {0};
    const char *table =
        (marked || id & KEPT_TABLE ? copy_path : file_path)(&path, engine, id, family);
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
    char *error = NULL;
    rocksdb_ingest_external_file_cf(engine->db, engine->families[family], &table, 1, options,
                                    &error);
    status = storage_rocksdb_take_write_error(engine, error);
    rocksdb_ingestexternalfileoptions_destroy(options);
    buf_done(&path);
    if (status == STATUS_OK)
        status = note_in_log(engine, STORAGE_ROCKSDB_NOTE_INSTALLED, durability);
    if (status == STATUS_OK) reached(engine, STORAGE_ROCKSDB_INGEST_FAMILY);
    return status;
}

/* Step 4. */
static enum status apply_batch(struct storage_rocksdb *engine, uint64_t id, struct slice batch) {
    struct buf key = {0};
    mark_key(&key, id);
    rocksdb_writebatch_t *native =
        rocksdb_writebatch_create_from((const char *)batch.data, batch.len);
    rocksdb_writebatch_delete_cf(native, engine->families[STORAGE_ROCKSDB_OWN_FAMILY],
                                 (const char *)key.data, key.len);
    enum status status = storage_rocksdb_write_native(engine, native, STORAGE_SYNCED);
    rocksdb_writebatch_destroy(native);
    buf_done(&key);
    if (status == STATUS_OK) reached(engine, STORAGE_ROCKSDB_INGEST_APPLIED);
    return status;
}

/* Step 3. */
static enum status install_files(struct storage_rocksdb *engine, uint64_t id, uint8_t families) {
    enum status status = STATUS_OK;
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT && status == STATUS_OK; family++)
        if (families & 1u << family) status = install_file(engine, id, family, true);
    return status;
}

static enum status redo_files(struct storage_rocksdb *engine, uint64_t id, uint8_t families) {
    enum status status = STATUS_OK;
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT && status == STATUS_OK; family++)
        if (families & 1u << family) status = copy_file(engine, id, family);
    return status == STATUS_OK ? install_files(engine, id, families) : status;
}

/* Steps 3 and 4. The mark stays until the check is content, so a crash leads to a redo. */
static enum status install(const struct storage_rocksdb_ingest *ingest, struct slice batch) {
    enum status status = install_files(ingest->engine, ingest->id, ingest->families);
    while (status == STATUS_OK && ingest->base.check) {
        status = ingest->base.check(ingest->base.check_ctx);
        if (status != STATUS_MISMATCH) break;
        status = redo_files(ingest->engine, ingest->id, ingest->families);
    }
    return status == STATUS_OK ? apply_batch(ingest->engine, ingest->id, batch) : status;
}

/* Step 5. Failing to remove is harmless: open tries again. */
static void remove_files(struct storage_rocksdb *engine, uint64_t id) {
    struct buf path = {0};
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT; family++) {
        (void)unlink(file_path(&path, engine, id, family));
        (void)unlink(copy_path(&path, engine, id, family));
        (void)unlink(tail_path(&path, engine, id, family));
    }
    buf_done(&path);
    reached(engine, STORAGE_ROCKSDB_INGEST_FINISHED);
}

enum status storage_rocksdb_ingest_install(struct storage_ingest *base,
                                           struct storage_batch *batch) {
    struct storage_rocksdb_ingest *ingest = CONTAINER_OF(base, struct storage_rocksdb_ingest, base);
    struct storage_rocksdb *engine = ingest->engine;
    uint64_t began_us = clock_monotonic_us(clock_system());
    struct slice batch_data = storage_rocksdb_batch_data(batch);
    bool marked = !ingest->lone || storage_rocksdb_batch_count(batch) > 0;
    enum status status = marked && ingest->lone ? provide_for_redo(ingest) : STATUS_OK;
    /* From here on the mark may be on the disk, even if writing it is reported as failed. */
    ingest->kept = marked;
    if (status == STATUS_OK && marked)
        status = write_mark(engine, ingest->id, ingest->families, batch_data);
    uint64_t generation = storage_key_filter_begin_write(engine->absent.filter, NULL);
    if (status == STATUS_OK)
        status = marked ? install(ingest, batch_data)
                        : install_file(engine, ingest->id,
                                       (unsigned)__builtin_ctz(ingest->families), false);
    storage_key_filter_end_write(engine->absent.filter, generation);
    if (status != STATUS_OK)
        return storage_rocksdb_stop_writes(engine, status, "a bulk installation failed");
    ingest->kept = false;
    uint64_t took_us = clock_monotonic_us(clock_system()) - began_us;
    metric_add(&metric_storage_ingests_total, 1);
    metric_add(&metric_storage_ingested_bytes_total, (int64_t)ingest->bytes);
    metric_observe(&metric_storage_ingest_latency_us, ingest->worked_us + took_us);
    metric_observe(&metric_storage_ingest_install_us, took_us);
    return STATUS_OK;
}

void storage_rocksdb_ingest_free(struct storage_ingest *base) {
    struct storage_rocksdb_ingest *ingest = CONTAINER_OF(base, struct storage_rocksdb_ingest, base);
    struct storage_rocksdb *engine = ingest->engine;
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT; family++)
        if (ingest->writers[family]) rocksdb_sstfilewriter_destroy(ingest->writers[family]);
    if (!ingest->kept) remove_files(engine, ingest->id);
    rocksdb_envoptions_destroy(ingest->env_options);
    storage_rocksdb_bounds_done(&ingest->scratch);
    atomic_fetch_sub(&engine->open_ingests, 1);
    memory_free(ingest);
}

/* ---- kept tables ---- */

static uint64_t id_of(struct storage_table table) {
    return KEPT_TABLE | (uint64_t)table.owner << 32 | table.number;
}

/* Any other failure shows when the file is used. */
static bool is_missing(const char *path) {
    return access(path, F_OK) < 0 && errno == ENOENT;
}

enum status storage_rocksdb_ingest_keep(struct storage_ingest *base, struct storage_table table,
                                        bool is_plain) {
    struct storage_rocksdb_ingest *ingest = CONTAINER_OF(base, struct storage_rocksdb_ingest, base);
    /* The next open may shorten the engine's keys, but not the table's. */
    if (storage_rocksdb_key_form(ingest->engine) == STORAGE_KEYS_LONG) return STATUS_UNSUPPORTED;
    struct buf path = {0};
    bool is_free = is_missing(file_path(&path, ingest->engine, id_of(table), STORAGE_DATA));
    buf_done(&path);
    if (is_free) ingest->table_id = id_of(table);
    ingest->plain |= is_plain;
    return is_free ? STATUS_OK : STATUS_EXISTS;
}

enum status storage_rocksdb_table_install(struct storage_engine *base, struct storage_table table) {
    struct storage_rocksdb *engine = storage_rocksdb_of(base);
    const uint64_t id = id_of(table);
    uint64_t began_us = clock_monotonic_us(clock_system());
    struct buf path = {0};
    bool is_gone = is_missing(file_path(&path, engine, id, STORAGE_DATA)) ||
                   is_missing(tail_path(&path, engine, id, STORAGE_DATA));
    bool has_copy = !is_missing(copy_path(&path, engine, id, STORAGE_DATA));
    buf_done(&path);
    if (is_gone) return STATUS_NOT_FOUND;
    enum status status = has_copy ? STATUS_OK : copy_file(engine, id, STORAGE_DATA);
    uint64_t generation = storage_key_filter_begin_write(engine->absent.filter, NULL);
    if (status == STATUS_OK) status = install_file(engine, id, STORAGE_DATA, false);
    storage_key_filter_end_write(engine->absent.filter, generation);
    if (status != STATUS_OK)
        return storage_rocksdb_stop_writes(engine, status, "a bulk installation failed");
    metric_add(&metric_storage_ingests_total, 1);
    metric_observe(&metric_storage_ingest_install_us,
                   clock_monotonic_us(clock_system()) - began_us);
    return STATUS_OK;
}

/* A failure only wastes room. */
void storage_rocksdb_table_drop(struct storage_engine *base, struct storage_table table) {
    struct buf path = {0};
    DIR *listing = opendir(staging_path(&path, storage_rocksdb_of(base)));
    buf_done(&path);
    if (!listing) return;
    for (struct dirent *entry; (entry = readdir(listing));) {
        uint64_t id = strtoull(entry->d_name, NULL, 16);
        if (table.number == 0) id &= ~(uint64_t)UINT32_MAX;
        if (id == id_of(table)) (void)unlinkat(dirfd(listing), entry->d_name, 0);
    }
    (void)closedir(listing); /* only read */
}

/* ---- at open ---- */

static enum status redo_mark(struct storage_rocksdb *engine, struct slice key, struct slice value) {
    struct decoder key_decoder = decoder_make(key), decoder = decoder_make(value);
    (void)decode_u8(&key_decoder); /* the prefix, by which the mark was found */
    uint64_t id = decode_u64_be(&key_decoder);
    uint8_t version = decode_u8(&decoder);
    uint8_t families = decode_u8(&decoder);
    struct slice batch = decode_bytes(&decoder);
    if (!decoder_finished(&key_decoder) || !decoder_finished(&decoder)) return STATUS_CORRUPTION;
    if (version != MARK_VERSION) return STATUS_UNSUPPORTED;
    if (families >> STORAGE_FAMILY_COUNT != 0) return STATUS_CORRUPTION;
    enum status status = redo_files(engine, id, families);
    return status == STATUS_OK ? apply_batch(engine, id, batch) : status;
}

/* The marks as they are now: redoing one changes the family that they are in. */
static enum status redo_marks(struct storage_rocksdb *engine) {
    rocksdb_iterator_t *marks = rocksdb_create_iterator_cf(
        engine->db, engine->read_latest, engine->families[STORAGE_ROCKSDB_OWN_FAMILY]);
    const char prefix = MARK_PREFIX;
    enum status status = STATUS_OK;
    rocksdb_iter_seek(marks, &prefix, 1);
    for (; status == STATUS_OK && rocksdb_iter_valid(marks); rocksdb_iter_next(marks)) {
        struct slice key, value;
        key.data = (const uint8_t *)rocksdb_iter_key(marks, &key.len);
        if (key.data[0] != MARK_PREFIX) break;
        value.data = (const uint8_t *)rocksdb_iter_value(marks, &value.len);
        status = redo_mark(engine, key, value);
    }
    if (status == STATUS_OK) {
        char *error = NULL;
        rocksdb_iter_get_error(marks, &error);
        status = storage_rocksdb_take_error(engine, error);
    }
    rocksdb_iter_destroy(marks);
    return status;
}

static enum status remove_orphans(struct storage_rocksdb *engine, const char *staging) {
    DIR *listing = opendir(staging);
    if (!listing) return system_error(engine, "open", staging);
    enum status status = STATUS_OK;
    for (struct dirent *entry; status == STATUS_OK && (entry = readdir(listing));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
        /* A copy may have been stamped. */
        if (strtoull(entry->d_name, NULL, 16) & KEPT_TABLE && !strstr(entry->d_name, ".copy"))
            continue;
        if (unlinkat(dirfd(listing), entry->d_name, 0) < 0)
            status = system_error(engine, "remove", entry->d_name);
    }
    (void)closedir(listing); /* only read */
    return status;
}

enum status storage_rocksdb_make_staging(struct storage_rocksdb *engine) {
    struct buf path = {0};
    const char *staging = staging_path(&path, engine);
    enum status status = STATUS_OK;
    if (mkdir(staging, 0755) < 0) {
        if (errno != EEXIST) status = system_error(engine, "create", staging);
    } else if (storage_rocksdb_directory_sync(engine->directory) < 0) {
        status = system_error(engine, "sync", engine->directory);
    }
    buf_done(&path);
    return status;
}

enum status storage_rocksdb_ingest_recover(struct storage_rocksdb *engine) {
    struct buf path = {0};
    enum status status = redo_marks(engine);
    if (status == STATUS_OK) status = remove_orphans(engine, staging_path(&path, engine));
    if (status == STATUS_OK) reached(engine, STORAGE_ROCKSDB_INGEST_FINISHED);
    buf_done(&path);
    return status;
}
