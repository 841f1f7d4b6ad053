/* The real engine's tables: their space comes back, and their partitions hide no row. */
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/numbers.h"
#include "base/prng.h"
#include "storage/metrics.h"
#include "storage/mvcc.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "storage/view.h"
#include "tests/storage/harness.h"

#define MIB (UINT64_C(1) << 20)
#define ROW_BYTES 65536u
#define ROWS 128u

static struct harness harness;

static void set_up(void) {
    harness_init(&harness, ENGINE_ROCKSDB);
}

static void tear_down(void) {
    harness_done(&harness);
}

TestSuite(rocksdb_space, .init = set_up, .fini = tear_down, .timeout = 120);

static void write_batch(void) {
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_clear(harness.batch);
}

static void flush(enum storage_family family) {
    write_batch();
    cr_assert_eq(storage_rocksdb_flush(storage_rocksdb_of(harness.engine), family, true),
                 STATUS_OK);
}

static struct slice key_of(uint32_t number) {
    static struct buf key;
    buf_clear(&key);
    buf_printf(&key, "row/%012u", number);
    return slice_from_buf(&key);
}

/* 8 MiB that do not compress. */
static void fill(enum storage_family family) {
    static uint64_t value[ROW_BYTES / sizeof(uint64_t)];
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t row = 0; row < ROWS; row++) {
        for (size_t i = 0; i < sizeof(value) / sizeof(value[0]); i++)
            value[i] = prng_next(&prng);
        storage_batch_put(harness.batch, family, key_of(row), slice_make(value, sizeof(value)));
    }
    flush(family);
}

/* Of tables and write-ahead logs. */
static uint64_t disk_bytes(void) {
    struct buf pattern = {0};
    glob_t found;
    uint64_t bytes = 0;
    buf_printf(&pattern, "%s/[0-9]*", storage_rocksdb_of(harness.engine)->directory);
    cr_assert_eq(glob(buf_text(&pattern), 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct stat file;
        if (stat(found.gl_pathv[i], &file) == 0) bytes += (uint64_t)file.st_size;
    }
    globfree(&found);
    buf_done(&pattern);
    return bytes;
}

/* The suite's time-out ends the wait. */
static void await_empty_disk(void) {
    while (disk_bytes() > MIB)
        usleep(10000);
}

Test(rocksdb_space, tidying_frees_deleted_logs_and_locks_also_after_a_restart) {
    for (unsigned restart = 0; restart < 2; restart++) {
        fill(STORAGE_RAFT);
        fill(STORAGE_LOCK);
        put(&harness, STORAGE_META, "identity", "holds the oldest write-ahead log");
        for (uint32_t row = 0; row < ROWS; row++) {
            storage_batch_delete(harness.batch, STORAGE_RAFT, key_of(row));
            storage_batch_delete(harness.batch, STORAGE_LOCK, key_of(row));
        }
        write_batch();
        if (restart) harness_reopen(&harness);
        cr_assert_gt(disk_bytes(), 16 * MIB);
        storage_rocksdb_tidy(storage_rocksdb_of(harness.engine));
        await_empty_disk();
        cr_assert_not_null(get(&harness, NULL, STORAGE_META, "identity"));
    }
}

Test(rocksdb_space, tidying_leaves_logs_that_stay_alone_for_a_while) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    const int64_t compactions[] = {1, 1, 1, 2};
    fill(STORAGE_RAFT);
    for (size_t i = 0; i < 4; i++) {
        put(&harness, STORAGE_META, "key", "value");
        storage_rocksdb_tidy(engine);
        cr_assert_eq(metric_storage_reclaims_total.value, compactions[i], "turn %zu", i);
    }
}

Test(rocksdb_space, a_deleted_span_is_compacted_unasked) {
    fill(STORAGE_DATA);
    fill(STORAGE_META);
    harness_reopen(&harness);
    cr_assert_gt(disk_bytes(), 16 * MIB);
    storage_batch_delete_range(harness.batch, STORAGE_DATA, TEXT("row/"), TEXT("row0"));
    storage_batch_delete_range(harness.batch, STORAGE_META, TEXT("row/"), SLICE_EMPTY);
    write_batch();
    await_empty_disk();
}

/* ---- a disk that holds nothing but the engine ---- */

#define RESERVE_BYTES (2 * MIB)
#define KEPT_BYTES (RESERVE_BYTES + 3 * MIB) /* with the margin of an erasure */

static _Atomic uint64_t capacity_bytes, peak_bytes, looks;

static enum status read_small_disk(const char *directory, struct disk_space *ret_space) {
    const uint64_t used = disk_space_of_files(directory), capacity = capacity_bytes;
    if (used > peak_bytes) peak_bytes = used;
    *ret_space = (struct disk_space){capacity - min_u64(capacity, used), capacity};
    looks++;
    return STATUS_OK;
}

static enum status rewrite_data(void) {
    return storage_rocksdb_compact(storage_rocksdb_of(harness.engine),
                                   &(struct storage_span){STORAGE_DATA}, STORAGE_ROCKSDB_TO_ERASE);
}

/* Eight tables in the last level. Returns what the directory holds. */
static uint64_t fill_small_disk(uint64_t free_bytes) {
    fill(STORAGE_DATA);
    harness_reopen(&harness);
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    char *error = NULL;
    rocksdb_set_options_cf(engine->db, engine->families[STORAGE_DATA], 1,
                           (const char *[]){"target_file_size_base"}, (const char *[]){"1048576"},
                           &error);
    cr_assert_null(error);
    for (int pass = 0; pass < 2; pass++) /* the first may only move the table */
        cr_assert_eq(rewrite_data(), STATUS_OK);
    const uint64_t used = disk_space_of_files(engine->directory);
    capacity_bytes = used + free_bytes;
    engine->compacting.slice_bytes_min = MIB;
    engine->compacting.slice_bytes_max = KEPT_BYTES - RESERVE_BYTES;
    engine->compacting.reserve_bytes = RESERVE_BYTES;
    engine->compacting.read_space = read_small_disk;
    return used;
}

Test(rocksdb_space, a_span_that_exceeds_the_room_is_compacted_in_slices) {
    const uint64_t used = fill_small_disk(KEPT_BYTES + 5 * MIB);
    cr_assert_eq(rewrite_data(), STATUS_OK);
    cr_assert_lt(peak_bytes, used + 5 * MIB);
}

/* Another program fills the disk just after the compaction has measured it. */
static enum status read_filling_disk(const char *directory, struct disk_space *ret_space) {
    if (looks == 1) capacity_bytes = MIB;
    return read_small_disk(directory, ret_space);
}

Test(rocksdb_space, a_cancelled_compaction_leaves_nothing_behind_and_harms_no_later_one) {
    const uint64_t used = fill_small_disk(0);
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    enum status status = STATUS_OK;
    engine->compacting.read_space = read_filling_disk;
    for (looks = 0; looks < 2;) { /* until the guard has had a look */
        looks = 0;
        capacity_bytes = 100 * MIB;
        status = rewrite_data();
    }
    cr_assert_eq(status, STATUS_NO_SPACE);
    while (disk_bytes() > used)
        usleep(10000);
    capacity_bytes = 100 * MIB;
    storage_batch_delete_range(harness.batch, STORAGE_DATA, TEXT("row/"), TEXT("row0"));
    flush(STORAGE_DATA);
    await_empty_disk();
}

Test(rocksdb_space, the_reserve_is_for_reclaiming_and_not_for_erasing) {
    fill_small_disk(RESERVE_BYTES / 2);
    cr_assert_eq(rewrite_data(), STATUS_NO_SPACE);
    storage_batch_delete_range(harness.batch, STORAGE_DATA, TEXT("row/"), TEXT("row0"));
    write_batch();
    await_empty_disk();
}

Test(rocksdb_space, a_span_that_found_no_room_is_reclaimed_later) {
    fill_small_disk(0);
    storage_batch_delete_range(harness.batch, STORAGE_DATA, TEXT("row/"), TEXT("row0"));
    write_batch();
    while (looks == 0)
        usleep(1000);
    capacity_bytes = 100 * MIB;
    await_empty_disk();
}

/* Enough keys for a dozen partitions of the filter, so that versions lie across their borders. */
enum { KEYS = 40000, VERSIONS = 3 };

static void fill_versions(void) {
    for (uint32_t key = 0; key < KEYS; key++)
        for (uint64_t version = 1; version <= VERSIONS; version++)
            mvcc_put(harness.batch, key_of(key), 2 * version, key_of(key));
    flush(STORAGE_DATA);
}

Test(rocksdb_space, every_version_is_found_through_the_partitions) {
    const struct mvcc_reader reader = {.engine = harness.engine};
    struct mvcc_version found;
    struct buf value = {0};
    uint32_t wrong = 0;
    fill_versions();
    for (uint32_t key = 0; key < KEYS; key++)
        for (uint64_t version = 1; version <= VERSIONS; version++)
            wrong += mvcc_get(&reader, key_of(key), 2 * version + 1, &value, &found) != STATUS_OK ||
                     found.commit_ts != 2 * version;
    cr_assert_eq(wrong, 0);
    buf_done(&value);
}

Test(rocksdb_space, a_miss_reads_a_few_blocks_and_a_cache_only_view_reads_none) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    struct mvcc_reader reader = {.engine = storage_cache_only_new(harness.engine)};
    struct mvcc_version found;
    struct buf value = {0};
    fill_versions();
    /* Out of level 0, whose partitions stay in the cache. */
    rocksdb_compact_range_cf(engine->db, engine->families[STORAGE_DATA], NULL, 0, NULL, 0);
    storage_empty_cache(harness.engine);
    uint64_t before = rocksdb_cache_get_usage(engine->block_cache);
    cr_assert_eq(mvcc_get(&reader, key_of(KEYS / 2), MVCC_TS_MAX, &value, &found), STATUS_BUSY);
    cr_assert_eq(rocksdb_cache_get_usage(engine->block_cache), before);
    storage_close(reader.engine);
    reader.engine = harness.engine;
    cr_assert_eq(mvcc_get(&reader, key_of(KEYS / 2), MVCC_TS_MAX, &value, &found), STATUS_OK);
    cr_assert_gt(rocksdb_cache_get_usage(engine->block_cache), before);
    cr_assert_lt(rocksdb_cache_get_usage(engine->block_cache), before + 20000);
    buf_done(&value);
}

Test(rocksdb_space, a_small_row_shares_no_block_with_a_large_value) {
    enum { LARGE_BYTES = 100000, NEIGHBOURS = 20 };
    static const uint8_t large[LARGE_BYTES];
    const struct mvcc_reader reader = {.engine = harness.engine};
    struct mvcc_version found;
    struct buf value = {0};
    for (uint32_t key = 0; key < NEIGHBOURS; key++)
        mvcc_put(harness.batch, key_of(key), 2,
                 key % 2 ? slice_make(large, LARGE_BYTES) : TEXT("the title of a document"));
    flush(STORAGE_DATA);
    const uint64_t before = storage_cache_use(harness.engine).used_bytes;
    for (uint32_t key = 0; key < NEIGHBOURS; key += 2)
        cr_assert_eq(mvcc_get(&reader, key_of(key), MVCC_TS_MAX, &value, &found), STATUS_OK);
    cr_assert_lt(storage_cache_use(harness.engine).used_bytes, before + LARGE_BYTES);
    buf_done(&value);
}
