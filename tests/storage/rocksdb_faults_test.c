/* The real engine on its rare paths: damaged tables, foreign records, failed installations. */
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <unistd.h>

#include "base/prng.h"
#include "storage/limits.h"
#include "storage/mvcc.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "tests/storage/harness.h"

static struct harness harness;

static void set_up(void) {
    harness_init(&harness, ENGINE_ROCKSDB);
}

static void tear_down(void) {
    harness_done(&harness);
}

TestSuite(rocksdb_faults, .init = set_up, .fini = tear_down, .timeout = 120);

static void close_engine(void) {
    storage_batch_free(harness.batch);
    storage_close(harness.engine);
    harness.batch = NULL;
    harness.engine = NULL;
}

/* Leaves the engine closed. */
static enum status try_open(bool read_only_check) {
    const struct storage_rocksdb_config config = {.directory = harness.directory,
                                                  .read_only_check = read_only_check};
    struct buf error = {0};
    close_engine();
    enum status status = storage_rocksdb_open(&config, &error, &harness.engine);
    cr_assert_eq(error.len == 0, status == STATUS_OK);
    buf_done(&error);
    close_engine();
    return status;
}

static void start_anew(void) {
    tear_down();
    set_up();
}

/* How many files of the directory match; `ret_last` gets the path of the last one. */
static size_t find(const char *pattern, char ret_last[128]) {
    glob_t found = {0};
    snprintf(ret_last, 128, "%s/%s", harness.directory, pattern);
    size_t count = glob(ret_last, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    if (count > 0) snprintf(ret_last, 128, "%s", found.gl_pathv[count - 1]);
    globfree(&found);
    return count;
}

static void flip_byte(const char *pattern, off_t at) {
    char path[128];
    uint8_t byte;
    cr_assert_gt(find(pattern, path), 0);
    int fd = open(path, O_RDWR);
    cr_assert_eq(pread(fd, &byte, 1, at), 1);
    byte ^= 1;
    cr_assert_eq(pwrite(fd, &byte, 1, at), 1);
    cr_assert_eq(close(fd), 0);
}

static void flush(enum storage_family family) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    char *error = NULL;
    rocksdb_flush_cf(engine->db, options, engine->families[family], &error);
    cr_assert_null(error);
    rocksdb_flushoptions_destroy(options);
}

static void no_pair(void *ctx, struct slice key, struct slice value) {
    cr_assert_fail("a damaged row was handed over");
}

Test(rocksdb_faults, damaged_row_is_never_taken_for_absent) {
    const char *key = "key.....00000001";
    for (enum storage_family family = 0; family < STORAGE_FAMILY_COUNT; family++) {
        struct buf value = {0};
        start_anew();
        put(&harness, family, key, "value");
        flush(family);
        flip_byte("*.sst", 5);
        cr_assert_eq(try_open(true), STATUS_CORRUPTION, "family %d", family);
        harness_reopen(&harness);
        cr_assert_eq(storage_get(harness.engine, NULL, family, TEXT(key), &value),
                     STATUS_CORRUPTION);
        if (family == STORAGE_DATA)
            cr_assert_eq(storage_get_version(harness.engine, NULL, TEXT(key), no_pair, NULL),
                         STATUS_CORRUPTION);
        struct storage_iterator *rows =
            storage_iterator_new(harness.engine, NULL, family, SLICE_EMPTY, SLICE_EMPTY);
        storage_iterator_seek_first(rows);
        cr_assert_not(storage_iterator_valid(rows));
        cr_assert_eq(storage_iterator_status(rows), STATUS_CORRUPTION);
        storage_iterator_free(rows);
    }
}

Test(rocksdb_faults, every_field_of_the_synced_record_is_checked) {
    close_engine();
    for (off_t at = 0; at < 48; at += 4) {
        flip_byte(STORAGE_ROCKSDB_SYNCED_FILE, at);
        cr_assert_eq(try_open(false), STATUS_CORRUPTION, "byte %d", (int)at);
        flip_byte(STORAGE_ROCKSDB_SYNCED_FILE, at);
    }
    cr_assert_eq(try_open(false), STATUS_OK);
}

static void put_own(struct slice key, struct slice value) {
    storage_rocksdb_batch_put(harness.batch, STORAGE_ROCKSDB_OWN_FAMILY, key, value);
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_SYNCED), STATUS_OK);
}

#define EMPTY_BATCH "\14\0\0\0\0\0\0\0\0\0\0\0\0"

Test(rocksdb_faults, own_records_that_it_does_not_understand_refuse_the_open) {
    const struct slice format = TEXT("format"), mark = TEXT("i12345678");
    const struct {
        struct slice key, value;
        enum status status;
    } cases[] = {
        {format, SLICE_LITERAL("\1\0\0\0"), STATUS_UNSUPPORTED},
        {format, SLICE_LITERAL("\77\0\0\0"), STATUS_UNSUPPORTED},
        {format, SLICE_LITERAL("\3\0\0\0\0"), STATUS_CORRUPTION},
        {mark, SLICE_LITERAL("\1\0" EMPTY_BATCH), STATUS_OK},
        {mark, SLICE_LITERAL("\77\0" EMPTY_BATCH), STATUS_UNSUPPORTED},
        {mark, SLICE_LITERAL("\1\20" EMPTY_BATCH), STATUS_CORRUPTION}, /* no such family */
        {mark, SLICE_LITERAL("\1\2" EMPTY_BATCH), STATUS_IO},          /* its file is gone */
        {mark, SLICE_LITERAL("\1\0" EMPTY_BATCH "x"), STATUS_CORRUPTION},
        {TEXT("i1234"), SLICE_LITERAL("\1\0" EMPTY_BATCH), STATUS_CORRUPTION},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        start_anew();
        put_own(cases[i].key, cases[i].value);
        cr_assert_eq(try_open(false), cases[i].status, "case %zu", i);
    }
}

Test(rocksdb_faults, format_without_a_synced_record_is_upgraded) {
    char path[128];
    put_own(TEXT("format"), SLICE_LITERAL("\2\0\0\0"));
    close_engine();
    for (int life = 0; life < 2; life++) {
        cr_assert_eq(find(STORAGE_ROCKSDB_SYNCED_FILE, path), 1);
        cr_assert_eq(unlink(path), 0);
        cr_assert_eq(try_open(false), life == 0 ? STATUS_OK : STATUS_CORRUPTION);
    }
}

Test(rocksdb_faults, database_of_another_program_is_refused) {
    storage_rocksdb_batch_delete(harness.batch, STORAGE_ROCKSDB_OWN_FAMILY, TEXT("format"));
    put_own(TEXT("theirs"), TEXT("1"));
    cr_assert_eq(try_open(false), STATUS_INVALID);
}

/* Replaces the keys that begin with `letter` in data and meta. */
static struct storage_ingest *prepared(char letter) {
    char next = (char)(letter + 1);
    const struct slice key = slice_make(&letter, 1), end = slice_make(&next, 1);
    const struct storage_span spans[] = {{STORAGE_DATA, key, end}, {STORAGE_META, key, end}};
    struct storage_ingest *ingest;
    cr_assert_eq(storage_ingest_new(harness.engine, &ingest), STATUS_OK);
    for (size_t i = 0; i < 2; i++)
        cr_assert_eq(storage_ingest_add(ingest, spans[i].family, key, TEXT("new")), STATUS_OK);
    cr_assert_eq(storage_ingest_prepare(ingest, spans, 2), STATUS_OK);
    return ingest;
}

static void expect_rows(const char *rows) {
    cr_assert_str_eq(dump(&harness, NULL, STORAGE_DATA, "", "", false), rows);
    cr_assert_str_eq(dump(&harness, NULL, STORAGE_META, "", "", false), rows);
}

Test(rocksdb_faults, installations_side_by_side_keep_apart_and_leave_no_files) {
    char path[128];
    struct storage_ingest *ingests[] = {prepared('a'), prepared('b'), prepared('c')};
    for (size_t i = 0; i < 3; i++) {
        if (i != 1) cr_assert_eq(storage_ingest_install(ingests[i], harness.batch), STATUS_OK);
        storage_ingest_free(ingests[i]);
    }
    expect_rows("a=new c=new");
    cr_assert_eq(find(STORAGE_ROCKSDB_STAGING "/*", path), 0);
}

Test(rocksdb_faults, installation_that_fails_halfway_is_completed_at_the_next_open) {
    char path[128];
    struct storage_ingest *ingest = prepared('a');
    cr_assert_eq(find(STORAGE_ROCKSDB_STAGING "/*-meta.copy", path), 1);
    cr_assert_eq(unlink(path), 0);
    storage_batch_put(harness.batch, STORAGE_RAFT, TEXT("state"), TEXT("new"));
    enum status status = storage_ingest_install(ingest, harness.batch);
    storage_ingest_free(ingest);
    cr_assert_neq(status, STATUS_OK);
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_BUFFERED), status);
    cr_assert_null(get(&harness, NULL, STORAGE_RAFT, "state"));
    cr_assert_eq(try_open(true), STATUS_OK);
    cr_assert_gt(find(STORAGE_ROCKSDB_STAGING "/*", path), 0, "a check changes nothing");
    harness_reopen(&harness);
    expect_rows("a=new");
    cr_assert_str_eq(get(&harness, NULL, STORAGE_RAFT, "state"), "new");
}

/* Once the first is decided, begins the second; once that is, the disk fails. */
static void decide_another(void *ctx, enum storage_rocksdb_ingest_step step) {
    struct storage_ingest **waiting = ctx, *second = *waiting;
    if (step != STORAGE_ROCKSDB_INGEST_MARKED) return;
    *waiting = NULL;
    if (second) cr_assert_eq(storage_ingest_install(second, harness.batch), STATUS_IO);
    (void)storage_rocksdb_stop_writes(storage_rocksdb_of(harness.engine), STATUS_IO, "injected");
    storage_ingest_free(second);
}

Test(rocksdb_faults, all_decided_installations_are_completed) {
    struct storage_ingest *first = prepared('a'), *second = prepared('b');
    storage_rocksdb_of(harness.engine)->ingest_hook =
        (struct storage_rocksdb_ingest_hook){decide_another, &second};
    cr_assert_eq(storage_ingest_install(first, harness.batch), STATUS_IO);
    storage_ingest_free(first);
    expect_rows("");
    harness_reopen(&harness);
    expect_rows("a=new b=new");
}

/* Its file is longer than the saved tail, and than a piece of a copy. */
Test(rocksdb_faults, large_installation_is_completed) {
    static uint8_t noise[3u << 19];
    const struct slice large = slice_make(noise, sizeof(noise));
    const struct storage_span span = {STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY};
    struct storage_ingest *ingest, *none = NULL;
    struct buf value = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (uint8_t)prng_below(&prng, 256);
    storage_rocksdb_of(harness.engine)->ingest_hook =
        (struct storage_rocksdb_ingest_hook){decide_another, &none};
    cr_assert_eq(storage_ingest_new(harness.engine, &ingest), STATUS_OK);
    cr_assert_eq(storage_ingest_add(ingest, STORAGE_DATA, TEXT("a"), large), STATUS_OK);
    cr_assert_eq(storage_ingest_commit(ingest, &span, 1, harness.batch), STATUS_IO);
    storage_ingest_free(ingest);
    harness_reopen(&harness);
    cr_assert_eq(storage_get(harness.engine, NULL, STORAGE_DATA, TEXT("a"), &value), STATUS_OK);
    cr_assert(slice_equal(slice_from_buf(&value), large));
    buf_done(&value);
}

Test(rocksdb_faults, first_failure_stops_every_kind_of_write) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    struct storage_ingest *ingest = prepared('a');
    uint64_t synced = storage_synced_sequence(harness.engine);
    cr_assert_eq(storage_rocksdb_take_write_error(engine, strdup("Disk quota exceeded")),
                 STATUS_NO_SPACE);
    cr_assert_eq(storage_rocksdb_take_write_error(engine, strdup("IO error")), STATUS_NO_SPACE);
    storage_batch_put(harness.batch, STORAGE_DATA, TEXT("k"), TEXT("v"));
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_BUFFERED), STATUS_NO_SPACE);
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_SYNCED), STATUS_NO_SPACE);
    cr_assert_eq(storage_ingest_install(ingest, harness.batch), STATUS_NO_SPACE);
    storage_ingest_free(ingest);
    cr_assert_eq(storage_ingest_new(harness.engine, &ingest), STATUS_NO_SPACE);
    cr_assert_eq(storage_synced_sequence(harness.engine), synced);
    cr_assert_not_null(strstr((const char *)engine->failure_text.data, "Disk quota"));
    harness_reopen(&harness);
    expect_rows("");
}

/* The engine's own thread syncs the record at any time, so only writing to it may fail here. */
Test(rocksdb_faults, write_fails_if_its_sync_cannot_be_noted) {
    int unwritable = open(harness.directory, O_RDONLY);
    cr_assert_geq(dup2(unwritable, storage_rocksdb_of(harness.engine)->synced_record.fd), 0);
    cr_assert_eq(close(unwritable), 0);
    storage_batch_put(harness.batch, STORAGE_DATA, TEXT("k"), TEXT("v"));
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_SYNCED), STATUS_IO);
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_BUFFERED), STATUS_IO);
}

/* Writers of two threads report in any order. */
Test(rocksdb_faults, synced_sequence_never_falls) {
    uint64_t synced = storage_synced_sequence(harness.engine);
    storage_rocksdb_raise_synced(storage_rocksdb_of(harness.engine), synced - 1);
    cr_assert_eq(storage_synced_sequence(harness.engine), synced);
}

Test(rocksdb_faults, open_installations_are_bounded_and_given_back) {
    struct storage_ingest *ingests[STORAGE_INGESTS_MAX + 1];
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i <= STORAGE_INGESTS_MAX; i++)
            cr_assert_eq(storage_ingest_new(harness.engine, &ingests[i]),
                         i < STORAGE_INGESTS_MAX ? STATUS_OK : STATUS_BUSY);
        for (size_t i = 0; i < STORAGE_INGESTS_MAX; i++)
            storage_ingest_free(ingests[i]);
    }
}

static bool reclaims(const char *begin, const char *end) {
    const struct storage_span span = {STORAGE_DATA, TEXT(begin), TEXT(end)};
    return storage_reclaim(harness.engine, &span) == STATUS_OK;
}

/* The lock of the map holds the first compaction up, so that the others wait. */
Test(rocksdb_faults, waiting_reclaims_are_bounded_and_none_is_lost) {
    pthread_mutex_t *map = &storage_rocksdb_of(harness.engine)->forget_map.mutex;
    const char *const keys[] = {"a", "x"};
    for (size_t i = 0; i < 2; i++) {
        storage_batch_clear(harness.batch);
        mvcc_put(harness.batch, TEXT(keys[i]), 1, TEXT("old"));
        mvcc_put(harness.batch, TEXT(keys[i]), 2, TEXT("new"));
        cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_BUFFERED), STATUS_OK);
        flush(STORAGE_DATA);
    }
    storage_set_safe_point(harness.engine, SLICE_EMPTY, SLICE_EMPTY,
                           (struct storage_safe_point){.versions = 2});
    cr_assert_eq(pthread_mutex_lock(map), 0);
    unsigned taken = reclaims("a", "b");
    for (unsigned i = 0; i < 2 * STORAGE_ROCKSDB_RECLAIMS_MAX; i++) {
        char begin[16], end[16];
        snprintf(begin, sizeof(begin), "y%04u", i);
        snprintf(end, sizeof(end), "y%04u+", i);
        taken += reclaims(begin, end);
    }
    cr_assert(reclaims("x", "y0000"), "it joins one that waits");
    cr_assert_eq(pthread_mutex_unlock(map), 0);
    cr_assert(taken == STORAGE_ROCKSDB_RECLAIMS_MAX || taken == STORAGE_ROCKSDB_RECLAIMS_MAX + 1,
              "%u", taken);
    const struct mvcc_reader reader = {.engine = harness.engine};
    struct mvcc_version version;
    struct buf value = {0};
    for (size_t i = 0; i < 2; i++)
        while (mvcc_get(&reader, TEXT(keys[i]), 1, &value, &version) != STATUS_NOT_FOUND)
            usleep(1000); /* the suite's time-out ends it */
    buf_done(&value);
}

/* Rows of this family are not compressed. */
Test(rocksdb_faults, size_of_a_span_is_what_it_takes_on_the_disk) {
    static char value[1000];
    memset(value, 'v', sizeof(value) - 1);
    for (int i = 0; i < 4000; i++) {
        char key[32];
        snprintf(key, sizeof(key), "%04d.00000000", i);
        put(&harness, STORAGE_META, key, value);
    }
    flush(STORAGE_META);
    const struct storage_span head = {STORAGE_META, SLICE_EMPTY, TEXT("1")},
                              tail = {STORAGE_META, TEXT("1"), SLICE_EMPTY},
                              locks = {STORAGE_LOCK, SLICE_EMPTY, SLICE_EMPTY};
    cr_assert_float_eq((double)storage_approximate_bytes(harness.engine, &head), 1e6, 3e5);
    cr_assert_float_eq((double)storage_approximate_bytes(harness.engine, &tail), 3e6, 9e5);
    cr_assert_eq(storage_approximate_bytes(harness.engine, &locks), 0);
}

Test(rocksdb_faults, span_without_an_end_holds_the_greatest_key) {
    static char key[STORAGE_KEY_BYTES_MAX + 1];
    memset(key, 0xff, STORAGE_KEY_BYTES_MAX);
    put(&harness, STORAGE_DATA, key, "v");
    storage_batch_delete_range(harness.batch, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_BUFFERED), STATUS_OK);
    expect_rows("");
}
