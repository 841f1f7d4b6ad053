/* A sample names only live keys, counts small spans exactly, and large ones closely and cheaply. */
#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/prng.h"
#include "storage/sample.h"
#include "tests/storage/harness.h"

#define RUN_BYTES 32768U
#define VALUE_BYTES 500U

struct tally {
    const struct mvcc_reader *reader;
    const struct storage_sample *sample;
    struct storage_sample_size size;
    uint64_t steps, calls, largest_bytes;
    uint32_t room; /* for pieces, in this call */
    struct buf last, value;
};

static bool take_piece(void *ctx, struct slice key, struct storage_sample_size size) {
    struct tally *tally = ctx;
    const struct storage_sample *sample = tally->sample;
    struct mvcc_version version;
    if (tally->room-- == 0) return false;
    cr_assert_eq(mvcc_get(tally->reader, key, sample->at, &tally->value, &version), STATUS_OK);
    cr_assert_eq(version.kind, MVCC_PUT);
    cr_assert_gt(slice_compare(key, slice_from_buf(&tally->last)), 0);
    cr_assert_geq(slice_compare(key, sample->start), 0);
    cr_assert(sample->end.len == 0 || slice_compare(key, sample->end) < 0);
    buf_assign(&tally->last, key);
    tally->size.rows += size.rows;
    tally->size.bytes += size.bytes;
    if (size.bytes > tally->largest_bytes) tally->largest_bytes = size.bytes;
    return true;
}

/* To the end of the span, with room for so many pieces in each call. */
static struct tally sample_all(struct harness *harness, struct storage_sample sample,
                               uint32_t room) {
    const struct mvcc_reader reader = {.engine = harness->engine};
    struct tally tally = {.reader = &reader, .sample = &sample};
    struct buf start = {0};
    struct buf resume = {0};
    sample.piece = take_piece;
    sample.ctx = &tally;
    do {
        uint64_t steps;
        tally.room = room;
        cr_assert_eq(storage_sample(&reader, &sample, &resume, &steps), STATUS_OK);
        cr_assert(resume.len == 0 || slice_compare(slice_from_buf(&resume), sample.start) > 0);
        tally.steps += steps;
        tally.calls++;
        buf_assign(&start, slice_from_buf(&resume));
        sample.start = slice_from_buf(&start);
    } while (resume.len > 0);
    buf_done(&start);
    buf_done(&resume);
    buf_done(&tally.last);
    buf_done(&tally.value);
    return (struct tally){.size = tally.size,
                          .steps = tally.steps,
                          .calls = tally.calls,
                          .largest_bytes = tally.largest_bytes};
}

static bool count_row(void *ctx, struct slice key, uint64_t commit_ts, struct slice value) {
    struct storage_sample_size *size = ctx;
    size->rows++;
    size->bytes += key.len + value.len;
    return true;
}

static struct storage_sample_size truth_of(struct harness *harness,
                                           const struct storage_sample *sample) {
    const struct mvcc_reader reader = {.engine = harness->engine};
    struct storage_sample_size size = {0};
    cr_assert_eq(
        mvcc_scan(&reader, sample->start, sample->end, sample->at, false, count_row, &size, NULL),
        STATUS_OK);
    return size;
}

static void write_batch(struct harness *harness) {
    cr_assert_eq(storage_write(harness->engine, harness->batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_clear(harness->batch);
}

/* ---- any keys ---- */

static struct slice odd_key(struct prng *prng, uint8_t bytes[6]) {
    static const uint8_t alphabet[] = {0, 1, '0', '9', 'a', 'F', '/', 0xfe, 0xff};
    const size_t len = prng_between(prng, 1, 6);
    for (size_t i = 0; i < len; i++)
        bytes[i] = alphabet[prng_below(prng, sizeof(alphabet))];
    return slice_make(bytes, len);
}

static void write_history(struct harness *harness, struct prng *prng, uint64_t versions) {
    static const uint8_t value[200];
    uint8_t key[6];
    for (uint64_t ts = 1; ts <= versions; ts++) {
        if (prng_below(prng, 3) == 0)
            mvcc_delete(harness->batch, odd_key(prng, key), ts);
        else
            mvcc_put(harness->batch, odd_key(prng, key), ts,
                     slice_make(value, prng_below(prng, sizeof(value))));
    }
    write_batch(harness);
}

ENGINE_TEST(a_sample_names_live_keys_and_gets_on_whatever_its_bounds) {
    enum { VERSIONS = 1500 };
    struct prng prng;
    prng_init(&prng, 113);
    write_history(harness, &prng, VERSIONS);
    for (uint32_t round = 0; round < 300; round++) {
        if (round == 150) harness_reopen(harness); /* so the rows are in a file */
        uint8_t start[6];
        uint8_t end[6];
        const bool is_exact = round % 3 == 0;
        struct storage_sample sample = {
            .at = prng_between(&prng, 1, VERSIONS),
            .grain_bytes = round % 2 ? STORAGE_SAMPLE_WHOLE : prng_between(&prng, 1, 5000),
            .run_bytes = is_exact ? UINT32_MAX : prng_between(&prng, 1, 2000),
            .steps_max = prng_between(&prng, 1, 2000)};
        if (prng_below(&prng, 2)) sample.start = odd_key(&prng, start);
        if (prng_below(&prng, 2)) sample.end = odd_key(&prng, end);
        if (slice_compare(sample.start, sample.end) >= 0) sample.end = SLICE_EMPTY;
        const struct tally found = sample_all(harness, sample, (uint32_t)prng_between(&prng, 1, 9));
        if (!is_exact) continue;
        const struct storage_sample_size truth = truth_of(harness, &sample);
        cr_assert_eq(found.size.rows, truth.rows, "round %u", round);
        cr_assert_eq(found.size.bytes, truth.bytes, "round %u", round);
    }
}

/* ---- tables ---- */

/* Without a generator the values compress well. */
static void write_rows(struct harness *harness, const char *prefix, uint32_t count, uint64_t ts,
                       struct prng *prng) {
    uint8_t value[VALUE_BYTES] = {0};
    char key[32];
    for (uint32_t i = 0; i < count; i++) {
        for (size_t at = 0; prng && at < sizeof(value); at++)
            value[at] = (uint8_t)prng_next(prng);
        (void)snprintf(key, sizeof(key), "%s%06u", prefix, i); /* it fits */
        mvcc_put(harness->batch, TEXT(key), ts, slice_make(value, sizeof(value)));
        if (i % 1000 == 999) write_batch(harness);
    }
    write_batch(harness);
}

static void delete_rows(struct harness *harness, const char *prefix, uint32_t count, uint64_t ts) {
    char key[32];
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(key, sizeof(key), "%s%06u", prefix, i); /* it fits */
        mvcc_delete(harness->batch, TEXT(key), ts);
    }
    write_batch(harness);
}

static struct storage_sample whole_of(const char *start, const char *end) {
    return (struct storage_sample){.start = TEXT(start),
                                   .end = TEXT(end),
                                   .at = MVCC_TS_MAX,
                                   .grain_bytes = STORAGE_SAMPLE_WHOLE,
                                   .run_bytes = RUN_BYTES,
                                   .steps_max = UINT32_MAX};
}

static void expect_within_half(struct storage_sample_size size, struct storage_sample_size truth) {
    cr_assert(2 * size.bytes < 3 * truth.bytes && 2 * truth.bytes < 3 * size.bytes,
              "%" PRIu64 " bytes for %" PRIu64, size.bytes, truth.bytes);
    cr_assert(2 * size.rows < 3 * truth.rows && 2 * truth.rows < 3 * size.rows,
              "%" PRIu64 " rows for %" PRIu64, size.rows, truth.rows);
}

static void expect_close(struct harness *harness, const char *start, const char *end) {
    struct storage_sample sample = whole_of(start, end);
    const struct storage_sample_size truth = truth_of(harness, &sample);
    const struct tally whole = sample_all(harness, sample, UINT32_MAX);
    expect_within_half(whole.size, truth);
    cr_assert_lt(whole.steps, truth.rows / 4);
    sample.grain_bytes = truth.bytes / 64;
    sample.steps_max = 1000;
    const struct tally fine = sample_all(harness, sample, UINT32_MAX);
    cr_assert_gt(fine.calls, 1);
    cr_assert_leq(fine.largest_bytes, sample.grain_bytes + 2 * VALUE_BYTES);
}

Test(storage_sample, old_versions_deleted_keys_and_compression_do_not_count) {
    struct harness harness;
    struct prng prng;
    prng_init(&prng, 1);
    harness_init(&harness, ENGINE_ROCKSDB);
    write_rows(&harness, "compressible/", 20000, 1, NULL);
    write_rows(&harness, "deleted/", 40000, 1, &prng);
    delete_rows(&harness, "deleted/", 20000, 2);
    for (uint64_t ts = 1; ts <= 3; ts++)
        write_rows(&harness, "versions/", 20000, ts, &prng);
    harness_reopen(&harness);
    write_rows(&harness, "memory/", 12000, 1, &prng);
    expect_close(&harness, "c", "d");
    expect_close(&harness, "d", "e");
    expect_close(&harness, "m", "n");
    expect_close(&harness, "v", "w");
    expect_close(&harness, "", "");
    harness_done(&harness);
}

/* The files know nothing of the later rows, which lie behind and between the earlier ones. */
Test(storage_sample, rows_in_memory_count_beside_a_few_on_the_disk) {
    struct harness harness;
    struct prng prng;
    prng_init(&prng, 1);
    harness_init(&harness, ENGINE_ROCKSDB);
    write_rows(&harness, "a/", 300, 1, &prng);
    write_rows(&harness, "c/", 300, 1, &prng);
    write_rows(&harness, "log/", 600, 1, &prng);
    harness_reopen(&harness);
    write_rows(&harness, "b/", 8000, 2, &prng);
    write_rows(&harness, "log/1", 8000, 2, &prng);
    expect_close(&harness, "a", "d");
    expect_close(&harness, "l", "m");
    harness_done(&harness);
}

/* One row in so many is large: the first of its group, the last, or any. */
static void write_groups(struct harness *harness, const char *prefix, uint32_t group, uint32_t at,
                         struct prng *prng) {
    enum { LARGE_ROWS = 400, LARGE_WORDS = 8000 };
    static uint64_t value[LARGE_WORDS];
    char key[32];
    for (uint32_t i = 0; i < LARGE_ROWS * group; i++) {
        const bool is_large = at < group ? i % group == at : prng_below(prng, group) == 0;
        const size_t words = is_large ? LARGE_WORDS : 2;
        for (size_t word = 0; word < words; word++)
            value[word] = prng_next(prng);
        (void)snprintf(key, sizeof(key), "%s%04u/%03u", prefix, i / group, i % group); /* fits */
        mvcc_put(harness->batch, TEXT(key), 1, slice_make(value, words * sizeof(*value)));
        if (i % 1000 == 999) write_batch(harness);
    }
    write_batch(harness);
}

Test(storage_sample, small_rows_between_large_ones_count) {
    static const struct {
        const char *start, *end;
        uint32_t group, at;
    } spans[] = {{"a", "b", 50, 0}, {"b", "c", 50, 49}, {"c", "d", 50, 50}, {"d", "e", 500, 250}};
    struct harness harness;
    struct prng prng;
    prng_init(&prng, 1);
    harness_init(&harness, ENGINE_ROCKSDB);
    for (size_t i = 0; i < sizeof(spans) / sizeof(*spans); i++) {
        write_groups(&harness, spans[i].start, spans[i].group, spans[i].at, &prng);
        const struct storage_sample sample = whole_of(spans[i].start, spans[i].end);
        const struct storage_sample_size truth = truth_of(&harness, &sample);
        expect_within_half(sample_all(&harness, sample, UINT32_MAX).size, truth);
        harness_reopen(&harness);
        expect_within_half(sample_all(&harness, sample, UINT32_MAX).size, truth);
    }
    harness_done(&harness);
}

Test(storage_sample, live_rows_before_many_deleted_keys_in_memory_are_found) {
    struct harness harness;
    harness_init(&harness, ENGINE_ROCKSDB);
    write_rows(&harness, "queue/", 5000, 1, NULL);
    delete_rows(&harness, "queue/", 5000, 2);
    write_rows(&harness, "queue/", 100, 3, NULL);
    cr_assert_gt(sample_all(&harness, whole_of("q", "r"), UINT32_MAX).size.rows, 0);
    harness_done(&harness);
}

Test(storage_sample, live_rows_behind_many_deleted_keys_are_found) {
    enum { ROWS = 8000, GRAIN_BYTES = 100000 };
    struct harness harness;
    struct prng prng;
    prng_init(&prng, 1);
    harness_init(&harness, ENGINE_ROCKSDB);
    write_rows(&harness, "queue/", ROWS, 1, &prng);
    delete_rows(&harness, "queue/", ROWS - 1500, 2);
    harness_reopen(&harness);
    struct storage_sample sample = {.at = MVCC_TS_MAX,
                                    .grain_bytes = GRAIN_BYTES,
                                    .run_bytes = RUN_BYTES,
                                    .steps_max = UINT32_MAX};
    const struct tally found = sample_all(&harness, sample, UINT32_MAX);
    cr_assert(found.size.rows > 1200 && found.size.rows < 1800, "%" PRIu64, found.size.rows);
    sample.grain_bytes = STORAGE_SAMPLE_WHOLE;
    cr_assert_gt(sample_all(&harness, sample, UINT32_MAX).size.rows, 0);
    harness_done(&harness);
}
