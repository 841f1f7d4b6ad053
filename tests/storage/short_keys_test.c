/* Keys that begin with a run of 0xff: their short form, and the engine that changes over to it. */
#include "storage/short_keys.h"

#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/log.h"
#include "base/prng.h"
#include "storage/limits.h"
#include "storage/metrics.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "tests/seeds.h"
#include "tests/storage/children.h"
#include "tests/storage/harness.h"

#define RESERVED_RUN 4096U
#define BUFFERS 8U

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(short_keys, .init = quiet, .timeout = 120);

/* Valid for the next few calls. */
static struct buf *next_buffer(void) {
    static struct buf buffers[BUFFERS];
    static unsigned next;
    struct buf *buffer = &buffers[next++ % BUFFERS];
    buf_clear(buffer);
    return buffer;
}

static struct slice user_key(size_t run, struct slice rest) {
    struct buf *key = next_buffer();
    buf_reserve(key, run + 1);
    memset(key->data, 0xff, run);
    key->len = run;
    buf_append(key, rest);
    return slice_from_buf(key);
}

static struct slice row_key(enum storage_family family, struct slice key, uint64_t ts) {
    struct buf *row = next_buffer();
    if (family == STORAGE_META) buf_append_byte(row, MVCC_META_USER_KEYED);
    mvcc_encode_version_key(row, key, ts);
    return slice_from_buf(row);
}

static enum storage_family any_family(struct prng *prng) {
    return (enum storage_family)prng_between(prng, STORAGE_DATA, STORAGE_META);
}

static struct slice any_row_key(struct prng *prng, enum storage_family family) {
    static const size_t runs[] = {0, 1, 2, 3, 255, 256, 512, 513, RESERVED_RUN, RESERVED_RUN + 1};
    static const uint8_t bytes[] = {0, 2, 't', 0xfe};
    size_t run = runs[prng_below(prng, sizeof(runs) / sizeof(runs[0]))];
    struct slice rest =
        slice_make(&bytes[prng_below(prng, sizeof(bytes))], prng_below(prng, 4) > 0);
    return row_key(family, user_key(run, rest), prng_between(prng, 1, 2));
}

/* ---- the form ---- */

static struct slice short_form(enum storage_family family, struct slice key) {
    if (!storage_key_has_run(family, key)) return key;
    struct buf *stored = next_buffer();
    struct buf expanded = {0};
    storage_key_shorten(family, key, stored);
    cr_assert(storage_key_expand(family, slice_from_buf(stored), &expanded));
    cr_assert(slice_equal(slice_from_buf(&expanded), key));
    cr_assert_not(storage_key_expand(family, key, &expanded), "a long key passes for a short one");
    buf_done(&expanded);
    return slice_from_buf(stored);
}

static int order(struct slice a, struct slice b) {
    int difference = slice_compare(a, b);
    return (difference > 0) - (difference < 0);
}

/* Also that of bounds, which may end anywhere in a key. */
Test(short_keys, keep_their_order) {
    struct prng prng;
    prng_init(&prng, 1);
    for (uint64_t i = 0; i < seeds_of(20000); i++) {
        enum storage_family family = any_family(&prng);
        struct slice a = any_row_key(&prng, family);
        struct slice b = any_row_key(&prng, family);
        if (i % 2) b.len -= prng_below(&prng, b.len < 14 ? b.len : 14);
        cr_assert_eq(order(short_form(family, a), short_form(family, b)), order(a, b));
    }
}

/* Snapshots bring them from other nodes. */
Test(short_keys, are_refused_unless_a_key_has_that_form) {
    const struct slice flawed[] = {
        SLICE_LITERAL("\xff\xff\x00\x02"),         SLICE_LITERAL("\xff\xfe\x00\x02\x02"),
        SLICE_LITERAL("\xff\xff\x01\x02\x02"),     SLICE_LITERAL("\xff\xff\x00\x02\x01"),
        SLICE_LITERAL("\xff\xff\x00\x02\x02\xff"), SLICE_LITERAL("\xff\xff\x00\x42\x00x")};
    struct buf key = {0};
    for (size_t i = 0; i < sizeof(flawed) / sizeof(flawed[0]); i++)
        cr_assert_not(storage_key_expand(STORAGE_DATA, flawed[i], &key), "case %zu", i);
    const struct slice longest = SLICE_LITERAL("\xff\xff\x00\x42\x00");
    cr_assert(storage_key_expand(STORAGE_LOCK, longest, &key) && key.len == STORAGE_KEY_BYTES_MAX);
    cr_assert_not(storage_key_expand(STORAGE_RAFT, longest, &key));
    cr_assert_not(storage_key_expand(STORAGE_META, longest, &key));
    buf_done(&key);
}

/* ---- RocksDB against the engine in memory, which knows only the long form ---- */

struct twins {
    struct harness sides[2];
    struct prng prng;
};

static void write_batch(struct harness *harness) {
    cr_assert_eq(storage_write(harness->engine, harness->batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_clear(harness->batch);
}

static struct storage_span any_span(struct prng *prng) {
    struct storage_span span = {.family = any_family(prng)};
    struct slice a = any_row_key(prng, span.family);
    struct slice b = any_row_key(prng, span.family);
    span.begin = order(a, b) < 0 ? a : b;
    span.end = order(a, b) < 0 ? b : a;
    if (order(a, b) == 0 || prng_below(prng, 8) == 0) span.end = SLICE_EMPTY;
    return span;
}

static void change(struct harness *harness, const struct storage_span *span, uint64_t choice) {
    struct slice value = slice_make(&choice, sizeof(choice));
    struct storage_ingest *ingest = NULL;
    if (choice % 64 == 0) {
        cr_assert_eq(storage_ingest_new(harness->engine, &ingest), STATUS_OK);
        cr_assert_eq(storage_ingest_add(ingest, span->family, span->begin, value), STATUS_OK);
        cr_assert_eq(storage_ingest_commit(ingest, span, 1, harness->batch), STATUS_OK);
        storage_ingest_free(ingest);
    } else if (choice % 64 == 1) {
        storage_batch_delete_range(harness->batch, span->family, span->begin, span->end);
    } else if (choice % 64 < 10) {
        storage_batch_delete(harness->batch, span->family, span->begin);
    } else {
        storage_batch_put(harness->batch, span->family, span->begin, value);
        if (span->end.len > 0) storage_batch_put(harness->batch, span->family, span->end, value);
    }
    write_batch(harness);
}

static void note_pair(void *seen, struct slice key, struct slice value) {
    encode_bytes(seen, key);
    encode_bytes(seen, value);
}

static void note_rows(struct storage_iterator *rows, void (*move)(struct storage_iterator *),
                      size_t count, struct buf *seen) {
    for (; count > 0 && storage_iterator_valid(rows); count--, move(rows))
        note_pair(seen, storage_iterator_key(rows), storage_iterator_value(rows));
    cr_assert_eq(storage_iterator_status(rows), STATUS_OK);
    encode_u8(seen, 0);
}

static void observe(struct storage_engine *engine, const struct storage_span *span,
                    struct slice key, struct buf *seen) {
    encode_zigzag(seen, storage_get(engine, NULL, span->family, key, seen));
    if (span->family == STORAGE_DATA)
        encode_zigzag(seen, storage_get_version(engine, NULL, key, note_pair, seen));
    struct storage_iterator *rows =
        storage_iterator_new(engine, NULL, span->family, span->begin, span->end);
    storage_iterator_seek(rows, key);
    note_rows(rows, storage_iterator_next, 3, seen);
    storage_iterator_seek_for_prev(rows, key);
    note_rows(rows, storage_iterator_prev, 3, seen);
    storage_iterator_free(rows);
    rows = storage_iterator_new_uncached(engine, span);
    storage_iterator_seek_first(rows);
    note_rows(rows, storage_iterator_next, SIZE_MAX, seen);
    storage_iterator_free(rows);
}

static void compare(struct twins *twins, const struct storage_span *span) {
    struct slice key = any_row_key(&twins->prng, span->family);
    struct buf seen[2] = {{0}, {0}};
    for (int side = 0; side < 2; side++)
        observe(twins->sides[side].engine, span, key, &seen[side]);
    cr_assert(slice_equal(slice_from_buf(&seen[0]), slice_from_buf(&seen[1])));
    buf_done(&seen[0]);
    buf_done(&seen[1]);
}

static void live(struct twins *twins, enum storage_key_form form) {
    for (enum storage_family family = STORAGE_DATA; family <= STORAGE_META; family++)
        compare(twins, &(struct storage_span){.family = family});
    for (int step = 0; step < 300; step++) {
        struct storage_span span = any_span(&twins->prng);
        uint64_t choice = prng_next(&twins->prng);
        change(&twins->sides[0], &span, choice);
        change(&twins->sides[1], &span, choice);
        span = any_span(&twins->prng);
        compare(twins, &span);
    }
    cr_assert_eq(twins->sides[1].engine->key_form, form);
}

Test(short_keys, are_invisible_before_and_after_the_conversion) {
    for (uint64_t seed = 1; seed <= seeds_of(2); seed++) {
        struct twins twins;
        struct harness *real = &twins.sides[1];
        prng_init(&twins.prng, seed);
        harness_init(&twins.sides[0], ENGINE_MEMORY);
        harness_init(real, ENGINE_ROCKSDB);
        live(&twins, STORAGE_KEYS_LONG);
        harness_reopen(real);
        storage_allow_short_keys(real->engine);
        live(&twins, STORAGE_KEYS_LONG);
        for (int life = 0; life < 2; life++) {
            harness_reopen(real);
            live(&twins, STORAGE_KEYS_SHORT);
        }
        harness_done(&twins.sides[0]);
        harness_done(real);
    }
}

/* ---- when the form changes ---- */

static uint32_t format_of(struct storage_engine *engine) {
    struct buf *value = next_buffer();
    cr_assert_eq(
        storage_rocksdb_get(engine, NULL, STORAGE_ROCKSDB_OWN_FAMILY, TEXT("format"), value),
        STATUS_OK);
    struct decoder in = decoder_make(slice_from_buf(value));
    return decode_u32(&in);
}

static bool has_version(struct storage_engine *engine, struct slice key, uint64_t ts) {
    struct mvcc_version version;
    enum status status =
        mvcc_get(&(struct mvcc_reader){.engine = engine}, key, ts, next_buffer(), &version);
    return status == STATUS_OK && version.commit_ts == ts;
}

/* Such is the engine of every new node. */
Test(short_keys, are_stored_at_once_where_no_key_had_a_run) {
    struct harness harness;
    harness_init(&harness, ENGINE_ROCKSDB);
    mvcc_put(harness.batch, user_key(1, TEXT("a")), 1, TEXT("value"));
    write_batch(&harness);
    harness_reopen(&harness);
    cr_assert_eq(format_of(harness.engine), 3, "the last release could not open it");
    storage_allow_short_keys(harness.engine);
    cr_assert_eq(format_of(harness.engine), STORAGE_ROCKSDB_FORMAT_SHORT);
    int64_t before = metric_storage_written_bytes_total.value;
    mvcc_put(harness.batch, user_key(RESERVED_RUN, TEXT("timer")), 1, TEXT("value"));
    write_batch(&harness);
    cr_assert_lt(metric_storage_written_bytes_total.value - before, 50);
    harness_reopen(&harness);
    cr_assert(has_version(harness.engine, user_key(RESERVED_RUN, TEXT("timer")), 1));
    harness_done(&harness);
}

/* A worker may be filling a batch when the node hears of the finalization. */
Test(short_keys, wait_for_the_next_open_if_a_long_one_is_on_its_way) {
    struct harness harness;
    harness_init(&harness, ENGINE_ROCKSDB);
    mvcc_put(harness.batch, user_key(RESERVED_RUN, TEXT("timer")), 1, TEXT("value"));
    storage_allow_short_keys(harness.engine);
    write_batch(&harness);
    for (uint32_t format = STORAGE_ROCKSDB_FORMAT_SHORTENING;
         format <= STORAGE_ROCKSDB_FORMAT_SHORT; format++) {
        cr_assert_eq(format_of(harness.engine), format);
        cr_assert(has_version(harness.engine, user_key(RESERVED_RUN, TEXT("timer")), 1));
        harness_reopen(&harness);
    }
    harness_done(&harness);
}

/* ---- forgetting ---- */

/* The deleted long row of the key 0xff 0xff sorts right before its short copy, and must not pass
 * for a newer version. */
Test(short_keys, are_forgotten_by_the_safe_points_of_their_long_forms) {
    struct harness harness;
    harness_init(&harness, ENGINE_ROCKSDB);
    for (uint64_t ts = 1; ts <= 2; ts++) {
        mvcc_put(harness.batch, user_key(2, SLICE_EMPTY), ts, TEXT("value"));
        mvcc_put(harness.batch, user_key(RESERVED_RUN, TEXT("a")), ts, TEXT("value"));
        mvcc_put(harness.batch, user_key(RESERVED_RUN, TEXT("t")), ts, TEXT("value"));
    }
    write_batch(&harness);
    storage_allow_short_keys(harness.engine);
    harness_reopen(&harness);
    storage_set_safe_point(harness.engine, SLICE_EMPTY, user_key(RESERVED_RUN, TEXT("o")),
                           (struct storage_safe_point){.versions = 2});
    const struct storage_span span = {STORAGE_DATA, user_key(2, SLICE_EMPTY),
                                      user_key(RESERVED_RUN, TEXT("z"))};
    cr_assert_eq(storage_reclaim(harness.engine, &span), STATUS_OK);
    while (has_version(harness.engine, user_key(RESERVED_RUN, TEXT("a")), 1))
        usleep(10000);
    cr_assert_not(has_version(harness.engine, user_key(2, SLICE_EMPTY), 1));
    cr_assert(has_version(harness.engine, user_key(2, SLICE_EMPTY), 2));
    cr_assert(has_version(harness.engine, user_key(RESERVED_RUN, TEXT("a")), 2));
    cr_assert(has_version(harness.engine, user_key(RESERVED_RUN, TEXT("t")), 1));
    const struct storage_span reserved = {.family = STORAGE_DATA,
                                          .begin = user_key(RESERVED_RUN, SLICE_EMPTY)};
    cr_assert_gt(storage_approximate_bytes(harness.engine, &reserved), 0);
    harness_done(&harness);
}

/* ---- a conversion that is cut short ---- */

#define ROWS 600U
#define VALUE_BYTES 8192U /* so that they take five batches */
#define SMALL_RUN 16U     /* the index of a table keeps long keys whole, and would pass the limit */
#define CUT_SHORT 77

static struct slice numbered_key(uint32_t number) {
    const uint8_t name[] = {'t', (uint8_t)(number >> 8), (uint8_t)number};
    return row_key(STORAGE_DATA, user_key(SMALL_RUN, slice_make(name, sizeof(name))), 1);
}

static struct slice numbered_value(uint32_t number) {
    static uint8_t value[VALUE_BYTES];
    memcpy(value, &number, sizeof(number));
    return slice_make(value, sizeof(value));
}

static void crash_when_marked(void *ctx, enum storage_rocksdb_ingest_step step) {
    if (step == STORAGE_ROCKSDB_INGEST_MARKED) _exit(CUT_SHORT);
}

/* The long rows come by an installation that the next open has to complete first. */
static int leave_long_rows(void *directory) {
    struct storage_engine *engine = child_open(directory);
    struct storage_ingest *ingest = NULL;
    CHILD_CHECK(storage_ingest_new(engine, &ingest) == STATUS_OK);
    for (uint32_t i = 0; i < ROWS; i++)
        CHILD_CHECK(storage_ingest_add(ingest, STORAGE_DATA, numbered_key(i), numbered_value(i)) ==
                    STATUS_OK);
    storage_allow_short_keys(engine);
    storage_rocksdb_of(engine)->ingest_hook.reached = crash_when_marked;
    const struct storage_span all = {.family = STORAGE_DATA};
    return storage_ingest_commit(ingest, &all, 1, storage_batch_new(engine)) != STATUS_OK;
}

/* The log takes one batch, and half of the next. */
static int open_with_file_limit(void *directory) {
    const struct rlimit limit = {3 << 19, 3 << 19};
    CHILD_CHECK(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && setrlimit(RLIMIT_FSIZE, &limit) == 0);
    struct storage_engine *engine = NULL;
    enum status status = storage_rocksdb_open(
        &(struct storage_rocksdb_config){.directory = directory}, next_buffer(), &engine);
    CHILD_CHECK(status == STATUS_OK || status == STATUS_IO);
    return status == STATUS_OK ? 0 : CUT_SHORT;
}

static int check_rows(void *directory) {
    struct storage_engine *engine = child_open(directory);
    struct storage_iterator *rows =
        storage_iterator_new(engine, NULL, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    CHILD_CHECK(engine->key_form == STORAGE_KEYS_SHORT);
    storage_iterator_seek_first(rows);
    for (uint32_t i = 0; i < ROWS; i++, storage_iterator_next(rows))
        CHILD_CHECK(storage_iterator_valid(rows) &&
                    slice_equal(storage_iterator_key(rows), numbered_key(i)) &&
                    slice_equal(storage_iterator_value(rows), numbered_value(i)));
    CHILD_CHECK(!storage_iterator_valid(rows) && storage_iterator_status(rows) == STATUS_OK);
    return 0;
}

Test(short_keys, conversion_goes_on_where_it_was_cut_short) {
    char directory[64];
    scratch_directory(directory);
    cr_assert_eq(child_run(leave_long_rows, directory), CUT_SHORT);
    int failures = 0;
    int code = 0;
    while ((code = child_run(open_with_file_limit, directory)) == CUT_SHORT)
        cr_assert_lt(++failures, 10, "it begins anew each time");
    cr_assert_eq(code, 0);
    cr_assert_geq(failures, 3);
    cr_assert_eq(child_run(check_rows, directory), 0);
    remove_tree(directory);
}
