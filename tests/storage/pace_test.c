/* The pace of work in the background: the rate of compactions, and the trash. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/rocksdb/rocksdb_internal.h"
#include "storage/rocksdb/trash.h"
#include "tests/storage/harness.h"

static struct storage_rocksdb_pace pace = {.limited = true};
static struct storage_rocksdb_bucket bucket;

static uint64_t wait_us(uint64_t now_us, uint64_t bytes) {
    bucket.unpaid += bytes;
    return storage_rocksdb_pace_take(&pace, &bucket, now_us);
}

Test(pace, a_compaction_waits_for_its_rate_and_saves_nothing_up) {
    cr_assert_eq(wait_us(1000000, 32000), 0);
    cr_assert_eq(wait_us(1000000, 32000), 1000);
    cr_assert_eq(wait_us(1000400, 0), 600);
    cr_assert_eq(wait_us(9000000, 0), 0);
    cr_assert_eq(wait_us(9000000, 32000), 1000);
}

Test(pace, writes_pay_for_compactions_and_a_backlog_lifts_the_limit) {
    cr_assert_eq(wait_us(1000000, 0), 0);
    pace.written_bytes += 750;
    cr_assert_eq(wait_us(1000000, 32000), 250);
    pace.limited = false;
    cr_assert_eq(wait_us(1000000, 1u << 30), 0);
    pace.limited = true;
    cr_assert_eq(wait_us(1000000, 0), 0);
}

Test(pace, the_engine_counts_what_is_written) {
    struct harness harness;
    harness_init(&harness, ENGINE_ROCKSDB);
    uint64_t before = storage_rocksdb_of(harness.engine)->pace.written_bytes;
    put(&harness, STORAGE_META, "key", "value");
    cr_assert_geq(storage_rocksdb_of(harness.engine)->pace.written_bytes, before + 8);
    harness_done(&harness);
}

/* How many values are written before a family's first memtable is full, which begins a new log. */
static uint32_t writes_until_full(uint64_t stagger) {
    struct harness harness = {.kind = ENGINE_ROCKSDB};
    struct buf error = {0};
    char key[16], value[1000] = {0};
    scratch_directory(harness.directory);
    const struct storage_rocksdb_config config = {
        .directory = harness.directory, .write_buffer_bytes = 8U << 20, .stagger = stagger};
    cr_assert_eq(storage_rocksdb_open(&config, &error, &harness.engine), STATUS_OK);
    harness.batch = storage_batch_new(harness.engine);
    const struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    memset(value, 'v', sizeof(value) - 1);
    uint32_t writes = 0;
    for (uint64_t full = 0; full == 0; writes++) {
        (void)snprintf(key, sizeof(key), "%u", writes);
        put(&harness, STORAGE_META, key, value);
        cr_assert_eq(rocksdb_property_int_cf(engine->db, engine->families[STORAGE_META],
                                             "rocksdb.num-immutable-mem-table", &full),
                     0);
    }
    harness_done(&harness);
    return writes;
}

Test(pace, staggered_engines_fill_their_memtables_at_different_times) {
    const uint32_t whole = writes_until_full(0), less = writes_until_full(1U << 20);
    const uint32_t least = writes_until_full(2U << 20);
    cr_assert(least < less && less < whole, "%u %u %u", least, less, whole);
    cr_assert_geq(writes_until_full(UINT64_MAX), least);
}

static uint32_t percent(uint64_t tables, uint64_t pending_gib, uint64_t live_gib) {
    const struct storage_rocksdb_pace usual = {.buffer_bytes = 32u << 20};
    return storage_rocksdb_pace_percent(
        &usual, (struct storage_rocksdb_backlog){tables, pending_gib << 30, live_gib << 30});
}

Test(pace, the_backlog_grows_with_level_0_and_with_the_share_to_compact) {
    cr_assert_eq(percent(20, 8, 10), 0);
    cr_assert_eq(percent(45, 8, 10), 50);
    cr_assert_eq(percent(500, 0, 10), 100);
    cr_assert_eq(percent(21, 20, 10), 50);
    cr_assert_eq(percent(0, 20, 1000), 0);
    cr_assert_eq(percent(0, 5000, 1000), 80);
}

/* ---- the trash ---- */

static char directory[64];
static struct storage_trash *trash;

static void setup(void) {
    scratch_directory(directory);
    cr_assert_eq(chdir(directory), 0);
    trash = storage_trash_new(directory, 2);
}

static void teardown(void) {
    storage_trash_free(trash);
    remove_tree(directory);
}

TestSuite(trash, .init = setup, .fini = teardown);

/* Of 100 bytes. It stays open, to be looked at. */
static int create(const char *name) {
    int fd = open(name, O_WRONLY | O_CREAT, 0600);
    cr_assert_eq(ftruncate(fd, 100), 0);
    storage_trash_scan(trash);
    return fd;
}

static void discard(const char *name) {
    cr_assert_eq(unlink(name), 0);
    storage_trash_scan(trash);
}

static off_t size_of(int fd) {
    struct stat facts;
    cr_assert_eq(fstat(fd, &facts), 0);
    return facts.st_size;
}

Test(trash, deleted_files_shrink_in_their_order) {
    int table = create("000007.sst"), log = create("000008.log");
    discard("000007.sst");
    discard("000008.log");
    storage_trash_release(trash, 30);
    cr_assert(size_of(table) == 70 && size_of(log) == 100);
    storage_trash_release(trash, 80);
    cr_assert(size_of(log) == 90 && storage_trash_bytes(trash) == 90);
}

Test(trash, a_file_with_a_name_is_never_changed) {
    int live = create("000007.sst"), saved = create("000008.sst");
    cr_assert_eq(link("000008.sst", "backup"), 0);
    discard("000008.sst");
    storage_trash_release(trash, 30);
    cr_assert(size_of(live) == 100 && size_of(saved) == 100);
}

Test(trash, holds_only_tables_and_logs_and_only_so_many) {
    static const char *const names[] = {"LOCK", "1.dbtmp", "2.sst", "3.sst", "4.sst"};
    static const uint64_t held[] = {0, 0, 100, 200, 200};
    for (size_t i = 0; i < 5; i++) {
        create(names[i]);
        discard(names[i]);
        cr_assert_eq(storage_trash_bytes(trash), held[i]);
    }
    storage_trash_release(trash, 200);
    create("5.sst");
    discard("5.sst");
    cr_assert_eq(storage_trash_bytes(trash), 100);
}
