/* Whatever read of a store with several levels fails, and whichever bit of its tables is flipped,
 * a reader gets the right rows or an error. A program of its own, since it replaces pread. */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/prng.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "tests/seeds.h"
#include "tests/storage/harness.h"

#define KEYS 800u
#define KEY_BYTES 13u /* five of the user's key, eight of its version */
#define VALUE_BYTES 300u
#define TABLES_MAX 32

static struct harness harness;
static unsigned generation_of[KEYS];   /* the model; 0: deleted */
static atomic_int reads_until_failure; /* 0: none fails */

/* By its symbol: in this file the name stands for pread64, which RocksDB does not call. */
ssize_t failing_pread(int fd, void *data, size_t len, off_t offset) __asm__("pread");
ssize_t failing_pread(int fd, void *data, size_t len, off_t offset) {
    if (reads_until_failure > 0 && --reads_until_failure == 0) {
        errno = EIO;
        return -1;
    }
    return syscall(SYS_pread64, fd, data, len, offset);
}

/* Made once, because the sweeps compare each row thousands of times. */
static char keys[KEYS][32];
static uint8_t values[KEYS][VALUE_BYTES];

static struct slice key_of(unsigned number) {
    return slice_make(keys[number], KEY_BYTES);
}

static struct slice value_of(unsigned number) {
    return slice_make(values[number], VALUE_BYTES);
}

static void set_generation(unsigned number, unsigned generation) {
    struct prng prng;
    prng_init(&prng, (uint64_t)generation * KEYS + number);
    for (size_t i = 0; i < VALUE_BYTES; i++)
        values[number][i] = (uint8_t)prng_next(&prng);
    generation_of[number] = generation;
}

/* ---- the store ---- */

/* Without a cache, so that every read goes to a file. */
static enum status open_engine(void) {
    const struct storage_rocksdb_config config = {
        .directory = harness.directory, .block_cache_bytes = 1, .write_buffer_bytes = 100 << 10};
    struct buf error = {0};
    enum status status = storage_rocksdb_open(&config, &error, &harness.engine);
    buf_done(&error);
    return status;
}

static void close_engine(void) {
    storage_close(harness.engine);
    harness.engine = NULL;
}

/* One table, as a snapshot's: it replaces the span by every `step`th key. */
static void install(unsigned begin, unsigned end, unsigned step, unsigned generation) {
    struct storage_ingest *ingest;
    cr_assert_eq(storage_ingest_new(harness.engine, &ingest), STATUS_OK);
    for (unsigned i = begin; i < end; i++) {
        set_generation(i, i % step == 0 ? generation : 0);
        if (!generation_of[i]) continue;
        cr_assert_eq(storage_ingest_add(ingest, STORAGE_DATA, key_of(i), value_of(i)), STATUS_OK);
    }
    const struct storage_span span = {STORAGE_DATA, key_of(begin), key_of(end)};
    struct storage_batch *batch = storage_batch_new(harness.engine);
    cr_assert_eq(storage_ingest_commit(ingest, &span, 1, batch), STATUS_OK);
    storage_batch_free(batch);
    storage_ingest_free(ingest);
}

/* Rows all over the keys, and deleted spans: one over rows of the same batch. */
static void overwrite(unsigned generation) {
    struct storage_batch *batch = storage_batch_new(harness.engine);
    for (unsigned i = 0; i < KEYS; i += 37) {
        set_generation(i, generation);
        storage_batch_put(batch, STORAGE_DATA, key_of(i), value_of(i));
    }
    for (unsigned begin = 30; begin + 50 < KEYS; begin += 190) {
        storage_batch_delete_range(batch, STORAGE_DATA, key_of(begin), key_of(begin + 50));
        memset(&generation_of[begin], 0, 50 * sizeof(generation_of[0]));
    }
    cr_assert_eq(storage_write(harness.engine, batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
}

static struct {
    char path[128];
    size_t bytes;
} tables[TABLES_MAX];
static int table_count;

static void list_tables(void) {
    const rocksdb_livefiles_t *files = rocksdb_livefiles(storage_rocksdb_of(harness.engine)->db);
    unsigned levels = 0;
    table_count = 0;
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        if (strcmp(rocksdb_livefiles_column_family_name(files, i), "data") != 0) continue;
        cr_assert_lt(table_count, TABLES_MAX);
        (void)snprintf(tables[table_count].path, sizeof(tables[0].path), "%s%s", harness.directory,
                       rocksdb_livefiles_name(files, i));
        tables[table_count++].bytes = rocksdb_livefiles_size(files, i);
        levels |= 1u << rocksdb_livefiles_level(files, i);
    }
    rocksdb_livefiles_destroy(files);
    cr_assert_geq(__builtin_popcount(levels), 3, "the levels with tables: %#x", levels);
}

static void set_up(void) {
    for (unsigned i = 0; i < KEYS; i++)
        cr_assert_eq(snprintf(keys[i], sizeof(keys[i]), "k%04u--------", i), KEY_BYTES);
    scratch_directory(harness.directory);
    cr_assert_eq(open_engine(), STATUS_OK);
    for (unsigned begin = 0; begin < KEYS; begin += 200)
        install(begin, begin + 199, 1, 1);
    for (unsigned begin = 100; begin < KEYS; begin += 150)
        install(begin, begin + 40, 5, 2);
    overwrite(3);
    close_engine();
    cr_assert_eq(open_engine(), STATUS_OK);
    list_tables();
}

static void tear_down(void) {
    close_engine();
    remove_tree(harness.directory);
}

TestSuite(damage_sweep, .init = set_up, .fini = tear_down, .timeout = 280);

/* ---- readers: each asserts that what it got is right, and returns whether it got all ---- */

static bool scan(int step) {
    struct storage_iterator *rows =
        storage_iterator_new(harness.engine, NULL, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    unsigned i = step > 0 ? 0 : KEYS - 1;
    (step > 0 ? storage_iterator_seek_first : storage_iterator_seek_last)(rows);
    for (; i < KEYS; i += step) {
        if (!generation_of[i]) continue;
        if (!storage_iterator_valid(rows)) break;
        if (!slice_equal(storage_iterator_key(rows), key_of(i)) ||
            !slice_equal(storage_iterator_value(rows), value_of(i)))
            cr_assert_fail("a scan with step %d has missed or changed key %u", step, i);
        (step > 0 ? storage_iterator_next : storage_iterator_prev)(rows);
    }
    cr_assert_not(storage_iterator_valid(rows), "a deleted row is back");
    bool whole = storage_iterator_status(rows) == STATUS_OK;
    cr_assert(!whole || i >= KEYS, "a scan with step %d ends at key %u without an error", step, i);
    storage_iterator_free(rows);
    return whole;
}

static bool scan_forward(void) {
    return scan(1);
}

static bool scan_backward(void) {
    return scan(-1);
}

static void keep_value(void *ctx, struct slice key, struct slice value) {
    buf_assign(ctx, value);
}

static bool get_some(void) {
    struct buf value = {0};
    bool whole = true;
    for (unsigned i = 0; i < KEYS; i += 13) {
        struct slice key = key_of(i);
        enum status status =
            i % 2 ? storage_get(harness.engine, NULL, STORAGE_DATA, key, &value)
                  : storage_get_version(harness.engine, NULL, key, keep_value, &value);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND)
            whole = false;
        else if ((status == STATUS_OK) != (generation_of[i] != 0) ||
                 (status == STATUS_OK && !slice_equal(slice_from_buf(&value), value_of(i))))
            cr_assert_fail("a get of key %u is wrong", i);
    }
    buf_done(&value);
    return whole;
}

static bool (*const readers[])(void) = {scan_forward, scan_backward, get_some};
#define READERS (sizeof(readers) / sizeof(readers[0]))

static bool read_all(void) {
    bool whole = true;
    for (size_t i = 0; i < READERS; i++)
        whole &= readers[i]();
    return whole;
}

/* ---- sweeps ---- */

Test(damage_sweep, each_failed_read_ends_in_all_rows_or_an_error) {
    for (size_t reader = 0; reader < READERS; reader++) {
        unsigned errors = 0;
        for (int nth = 1; reads_until_failure == 0; nth++) {
            reads_until_failure = nth;
            errors += !readers[reader]();
        }
        reads_until_failure = 0;
        cr_assert_gt(errors, 20, "reader %zu has met hardly any failure", reader);
    }
    cr_assert(read_all());
}

static void flip_bit(int table, size_t bit) {
    uint8_t byte = 0;
    int fd = open(tables[table].path, O_RDWR | O_CLOEXEC);
    cr_assert_eq(pread(fd, &byte, 1, (off_t)(bit / 8)), 1, "%s", tables[table].path);
    byte ^= (uint8_t)(1u << bit % 8);
    cr_assert_eq(pwrite(fd, &byte, 1, (off_t)(bit / 8)), 1);
    cr_assert_eq(close(fd), 0);
}

/* The first bit, every block, and densely the end, where filter, range deletions and index lie. */
Test(damage_sweep, each_flipped_bit_ends_in_all_rows_or_an_error) {
    unsigned errors = 0;
    for (int table = 0; table < table_count; table++) {
        size_t bits = tables[table].bytes * 8;
        for (size_t bit = 0; bit<bits; bit += bits - bit> 16000 ? 16001 : 401) {
            flip_bit(table, bit);
            errors += !read_all();
            flip_bit(table, bit);
        }
    }
    cr_assert_gt(errors, 100);
    cr_assert(read_all());
}

/* Some parts of a table are read only when it is opened. */
Test(damage_sweep, a_bit_that_flips_while_the_store_is_closed_is_not_passed_over) {
    unsigned errors = 0;
    for (int table = 0; table < table_count; table += 4) {
        size_t bits = tables[table].bytes * 8;
        for (size_t bit = bits - 12000; bit < bits; bit += 601) {
            close_engine();
            flip_bit(table, bit);
            errors += open_engine() != STATUS_OK || !read_all();
            flip_bit(table, bit);
        }
    }
    cr_assert_gt(errors, 10);
}

Test(damage_sweep, a_compaction_that_meets_a_failed_read_loses_nothing) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    unsigned failed = 0;
    /* The last try has fewer reads than that, and succeeds. */
    for (int nth = 1, left = 0; left == 0; nth += (int)SWEEP_STRIDE * (1 + nth / 8)) {
        reads_until_failure = nth;
        rocksdb_compact_range_cf(engine->db, engine->families[STORAGE_DATA], NULL, 0, NULL, 0);
        left = atomic_exchange(&reads_until_failure, 0);
        failed += left == 0;
        close_engine();
        cr_assert_eq(open_engine(), STATUS_OK);
        engine = storage_rocksdb_of(harness.engine);
        cr_assert(scan_forward(), "after read %d failed", nth);
    }
    cr_assert_gt(failed, seeds_of(15));
}
