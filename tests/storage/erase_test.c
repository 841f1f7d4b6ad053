/* Searches and purges of the real engine, judged by the bytes of its files. */
#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "storage/erase.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "tests/storage/harness.h"

/* Nothing in them repeats, so compression leaves them as they are. */
#define NAME "Zq7XwJv3KpTy9Bm"
#define SECRET "Hd4RnLc8VgWf2Ys"
#define PREFIX "m/" NAME "/"
#define RESERVED "z"
#define NOW_TS 100U

static struct harness harness;

static void set_up(void) {
    harness_init(&harness, ENGINE_ROCKSDB);
}

static void tear_down(void) {
    harness_done(&harness);
}

TestSuite(storage_erase, .init = set_up, .fini = tear_down, .timeout = 250);

static void commit(void) {
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_clear(harness.batch);
}

static void put_version(const char *key, uint64_t ts, const char *value) {
    mvcc_put(harness.batch, TEXT(key), ts, TEXT(value));
    commit();
}

/* As a sweep does. */
static void remove_version(const char *key, uint64_t ts) {
    struct buf row = {0};
    mvcc_encode_version_key(&row, TEXT(key), ts);
    storage_batch_delete(harness.batch, STORAGE_DATA, slice_from_buf(&row));
    commit();
    buf_done(&row);
}

static void flush(unsigned family) {
    cr_assert_eq(storage_rocksdb_flush(storage_rocksdb_of(harness.engine), family, true),
                 STATUS_OK);
}

static bool file_has(const char *name, const char *text) {
    char path[512], block[4096];
    struct buf bytes = {0};
    (void)snprintf(path, sizeof(path), "%s/%s", storage_rocksdb_of(harness.engine)->directory,
                   name);
    FILE *file = fopen(path, "rb");
    if (!file) return false; /* it has just been deleted */
    for (size_t len = sizeof(block); len == sizeof(block);) {
        len = fread(block, 1, sizeof(block), file);
        buf_append(&bytes, slice_make(block, len));
    }
    cr_assert_eq(fclose(file), 0);
    bool has = bytes.len > 0 && memmem(bytes.data, bytes.len, text, strlen(text));
    buf_done(&bytes);
    return has;
}

/* Among the files whose names contain `part`. */
static bool files_have(const char *part, const char *text) {
    DIR *directory = opendir(storage_rocksdb_of(harness.engine)->directory);
    bool has = false;
    cr_assert(directory);
    for (struct dirent *entry; !has && (entry = readdir(directory));)
        has = strstr(entry->d_name, part) && file_has(entry->d_name, text);
    cr_assert_eq(closedir(directory), 0);
    return has;
}

static bool is_opaque(struct slice key, struct slice value) {
    return slice_equal(value, TEXT("result"));
}

static enum status begin(uint64_t id, bool purges) {
    const struct storage_erasure erasure = {.id = id,
                                            .prefix = TEXT(PREFIX),
                                            .reserved_start = TEXT(RESERVED),
                                            .ts = NOW_TS,
                                            .purges = purges,
                                            .is_opaque = is_opaque};
    return storage_erase_begin(harness.engine, &erasure);
}

/* Until it is in that phase, or over. */
static struct storage_erase_result await_phase(uint64_t id, enum storage_erase_phase phase) {
    struct storage_erase_result result;
    for (;; usleep(1000)) {
        result = storage_erase_result(harness.engine, id);
        if (result.phase == phase || result.phase >= STORAGE_ERASE_DONE) break;
    }
    cr_assert_eq(result.phase, phase);
    return result;
}

static struct storage_erase_result run(uint64_t id, bool purges) {
    cr_assert_eq(begin(id, purges), STATUS_OK);
    return await_phase(id, STORAGE_ERASE_DONE);
}

static void assert_gone(void) {
    cr_assert_not(files_have("", NAME));
    cr_assert_not(files_have("", SECRET));
}

/* Each row that has the prefix is counted once, by what keeps it. */
Test(storage_erase, a_search_tells_rows_apart) {
    put_version("m/other", 10, PREFIX);
    put_version(PREFIX "live", 10, "forgettable");
    put_version(PREFIX "live", 20, "history");
    put_version(PREFIX "live", 60, "later");
    put_version(PREFIX "live", NOW_TS + 1, "live");
    mvcc_put_noted(harness.batch, TEXT(PREFIX "noted"), 10, TEXT("note"), TEXT("first"));
    put_version(PREFIX "noted", 20, "live");
    mvcc_delete(harness.batch, TEXT(PREFIX "deleted"), 70);
    put_version(RESERVED "hold", 10, "a step on " PREFIX "key");
    put_version(RESERVED "other", 10, "a step elsewhere");
    put(&harness, STORAGE_LOCK, "a part", "with " PREFIX "key");
    storage_set_safe_point(harness.engine, SLICE_EMPTY, SLICE_EMPTY,
                           (struct storage_safe_point){.versions = 50});
    const struct storage_erase_result result = run(1, false);
    const uint64_t expected[STORAGE_ERASE_COUNTS] = {
        [STORAGE_ERASE_LIVE] = 2,       [STORAGE_ERASE_RESERVED] = 1, [STORAGE_ERASE_LATER] = 1,
        [STORAGE_ERASE_HISTORY] = 2,    [STORAGE_ERASE_NOTED] = 1,    [STORAGE_ERASE_LOCKS] = 1,
        [STORAGE_ERASE_FORGETTABLE] = 1};
    for (unsigned i = 0; i < STORAGE_ERASE_COUNTS; i++)
        cr_assert_eq(result.counts[i], expected[i], "count %u", i);
    cr_assert_eq(result.newest_ts, 70);
}

/* Until it may be forgotten, also if it is deleted later. One from after the erasure never counts.
 */
Test(storage_erase, an_opaque_row_counts_as_a_record) {
    mvcc_put_noted(harness.batch, TEXT(RESERVED "live"), 10, TEXT("note"), TEXT("result"));
    mvcc_delete(harness.batch, TEXT(RESERVED "deleted"), NOW_TS + 1);
    put_version(RESERVED "deleted", 10, "result");
    put_version(RESERVED "later", NOW_TS + 1, "result");
    put_version(RESERVED "plain", 10, "none");
    const struct storage_erase_result result = run(1, false);
    for (unsigned i = 0; i < STORAGE_ERASE_COUNTS; i++)
        cr_assert_eq(result.counts[i], i == STORAGE_ERASE_RECORDS ? 2 : 0, "count %u", i);
}

/* Tables of every family, the write-ahead log and the MANIFEST; live rows stay. */
Test(storage_erase, a_purge_leaves_no_file_with_deleted_rows) {
    put_version(PREFIX "key", 10, SECRET);
    put_version(RESERVED "hold", 10, PREFIX SECRET);
    put_version(RESERVED "hold", 20, "ended");
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT; family++) {
        if (family == STORAGE_RAFT || family == STORAGE_LOCK) put(&harness, family, "row", SECRET);
        flush(family);
        if (family == STORAGE_RAFT || family == STORAGE_LOCK) erase(&harness, family, "row");
    }
    remove_version(PREFIX "key", 10);
    storage_set_safe_point(harness.engine, SLICE_EMPTY, SLICE_EMPTY,
                           (struct storage_safe_point){.versions = 50});
    cr_assert(files_have("MANIFEST", NAME) && files_have(".log", NAME));
    cr_assert(files_have(".sst", SECRET));
    cr_assert_eq(run(1, true).counts[STORAGE_ERASE_FORGETTABLE], 0);
    assert_gone();
    harness_reopen(&harness);
    cr_assert(files_have(".sst", "ended"));
}

/* A deletion outlives a compaction that ends above a table which merely surrounds its key. */
Test(storage_erase, a_purge_reaches_the_last_level) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    char *error = NULL;
    for (unsigned i = 0; i < 2000; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "%c%u", i % 2 ? 'a' : 'y', i * 2654435761U);
        put_version(key, 10, key);
    }
    rocksdb_compact_range_cf(engine->db, engine->families[STORAGE_DATA], NULL, 0, NULL, 0);
    /* With so small a first level, the next table is compacted into one above the last. */
    rocksdb_set_options_cf(engine->db, engine->families[STORAGE_DATA], 2,
                           (const char *[]){"max_bytes_for_level_base", "disable_auto_compactions"},
                           (const char *[]){"8192", "true"}, &error);
    cr_assert_null(error);
    put_version(PREFIX "key", 10, SECRET);
    remove_version(PREFIX "key", 10);
    run(1, true);
    assert_gone();
}

/* Both keep deleted rows on the disk. Meanwhile no other erasure begins. */
Test(storage_erase, a_purge_waits_for_snapshots_and_iterators) {
    for (uint64_t id = 1; id <= 2; id++) {
        put_version(PREFIX "key", 10, SECRET);
        flush(STORAGE_DATA);
        struct storage_snapshot *snapshot = id == 1 ? storage_snapshot_new(harness.engine) : NULL;
        struct storage_iterator *iterator =
            id == 2
                ? storage_iterator_new(harness.engine, NULL, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY)
                : NULL;
        if (iterator) storage_iterator_seek_first(iterator);
        remove_version(PREFIX "key", 10);
        cr_assert_eq(begin(id, true), STATUS_OK);
        await_phase(id, STORAGE_ERASE_WAITING);
        cr_assert_eq(begin(9, false), STATUS_BUSY);
        cr_assert(files_have(".sst", SECRET));
        if (snapshot) storage_snapshot_free(harness.engine, snapshot);
        if (iterator) storage_iterator_free(iterator);
        await_phase(id, STORAGE_ERASE_DONE);
        assert_gone();
    }
}

/* Such an open leaves a log behind, which RocksDB would delete only hours later. */
Test(storage_erase, a_purge_ends_after_an_open_that_recovered_nothing) {
    put_version(PREFIX "key", 10, SECRET);
    remove_version(PREFIX "key", 10);
    harness_reopen(&harness);
    harness_reopen(&harness);
    run(1, true);
    assert_gone();
}

/* Their names are much like those of the engine's, but they never go. */
Test(storage_erase, a_purge_does_not_wait_for_an_operators_files) {
    static const char *const names[] = {"node.log", "2027-01.log", "000009.sst.bak",
                                        "MANIFEST-000005.bak"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        char path[512];
        (void)snprintf(path, sizeof(path), "%s/%s", storage_rocksdb_of(harness.engine)->directory,
                       names[i]);
        FILE *file = fopen(path, "w");
        cr_assert(file && fclose(file) == 0);
    }
    run(1, true);
}

static enum status read_full_disk(const char *directory, struct disk_space *ret_space) {
    *ret_space = (struct disk_space){.free_bytes = 1, .total_bytes = UINT32_MAX};
    return STATUS_OK;
}

/* The engine takes writes all the same, and purges once there is room. */
Test(storage_erase, a_purge_is_refused_without_room) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    put_version(PREFIX "key", 10, SECRET);
    engine->compacting.read_space = read_full_disk;
    cr_assert_eq(begin(1, true), STATUS_OK);
    await_phase(1, STORAGE_ERASE_NO_ROOM);
    remove_version(PREFIX "key", 10);
    engine->compacting.read_space = disk_space_read;
    run(2, true);
    assert_gone();
}

/* A node may stop at any moment of a purge. */
Test(storage_erase, closing_ends_a_purge) {
    put_version(PREFIX "key", 10, SECRET);
    remove_version(PREFIX "key", 10);
    cr_assert_eq(begin(1, true), STATUS_OK);
    harness_reopen(&harness);
    cr_assert_eq(storage_erase_result(harness.engine, 1).phase, STORAGE_ERASE_UNKNOWN);
    run(1, true);
    assert_gone();
}
