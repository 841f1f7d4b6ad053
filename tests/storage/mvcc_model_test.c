/* Every way to read versions against a table of them, over keys that are prefixes of each other.
 * However a read is cut into parts, it tells the same. */
#include <inttypes.h>

#include "base/prng.h"
#include "storage/mvcc.h"
#include "tests/storage/harness.h"

enum { KEYS = 8, NEWEST_TS = 24, QUESTIONS = 40 };

struct question {
    struct prng prng;
    struct mvcc_reader reader;
    uint8_t kinds[KEYS][NEWEST_TS + 1]; /* enum mvcc_kind; 0: no such version */
    uint64_t first, end;                /* numbers of keys */
    uint64_t after, until, start_after;
    uint64_t takes; /* changes, in this part */
    struct buf expected, told;
};

/* Ascending; number KEYS is "no end". */
static struct slice key_of(uint64_t number) {
    static const char *const texts[] = {"\0", "k", "k\0", "k\0\1", "k1", "k10", "k11", "\xff", ""};
    static const size_t lengths[] = {1, 1, 2, 3, 2, 3, 3, 1, 0};
    return slice_make(texts[number], lengths[number]);
}

static void fill(struct harness *harness, struct question *question) {
    storage_batch_clear(harness->batch);
    storage_batch_delete_range(harness->batch, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    memset(question->kinds, 0, sizeof(question->kinds));
    for (uint64_t key = 0; key < KEYS; key++) {
        uint64_t density = prng_below(&question->prng, 4);
        for (uint64_t ts = 1; ts <= NEWEST_TS; ts++) {
            if (prng_below(&question->prng, 9) >= density * density) continue;
            uint64_t kind = prng_below(&question->prng, 3);
            struct slice value = slice_make(&ts, sizeof(ts));
            if (kind == 0) mvcc_delete(harness->batch, key_of(key), ts);
            if (kind == 1) mvcc_put(harness->batch, key_of(key), ts, value);
            if (kind == 2) mvcc_put_noted(harness->batch, key_of(key), ts, TEXT("note"), value);
            question->kinds[key][ts] = kind == 0 ? MVCC_DELETE : MVCC_PUT;
        }
    }
    cr_assert_eq(storage_write(harness->engine, harness->batch, STORAGE_BUFFERED), STATUS_OK);
}

static uint64_t visible_at(const struct question *question, uint64_t key, uint64_t ts) {
    while (ts > 0 && !question->kinds[key][ts])
        ts--;
    return ts;
}

static void note(struct buf *out, struct slice key, uint64_t ts, unsigned kind) {
    buf_append(out, key);
    buf_printf(out, "@%" PRIu64 ":%u ", ts, kind);
}

static void expect(struct question *question, uint64_t key, uint64_t ts) {
    note(&question->expected, key_of(key), ts, question->kinds[key][ts]);
}

static bool on_version(void *ctx, struct slice key, const struct mvcc_version *version) {
    struct question *question = ctx;
    size_t len = version->kind == MVCC_PUT ? sizeof(version->commit_ts) : 0;
    cr_assert(slice_equal(version->value, slice_make(&version->commit_ts, len)));
    note(&question->told, key, version->commit_ts, version->kind);
    return true;
}

/* The questions go to a snapshot, after which everything is deleted. */
static void ask_many(struct harness *harness, void (*ask)(struct question *)) {
    struct question question = {.reader.engine = harness->engine};
    prng_init(&question.prng, 1);
    for (int round = 0; round < 10; round++) {
        fill(harness, &question);
        struct storage_snapshot *snapshot = storage_snapshot_new(harness->engine);
        question.reader.snapshot = snapshot;
        storage_batch_clear(harness->batch);
        storage_batch_delete_range(harness->batch, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
        cr_assert_eq(storage_write(harness->engine, harness->batch, STORAGE_BUFFERED), STATUS_OK);
        for (int i = 0; i < QUESTIONS; i++) {
            question.first = prng_below(&question.prng, KEYS);
            question.end = prng_between(&question.prng, question.first + 1, KEYS);
            question.until = prng_between(&question.prng, 0, NEWEST_TS);
            question.after = prng_between(&question.prng, 0, question.until);
            question.start_after = prng_between(&question.prng, 0, question.until);
            buf_clear(&question.expected);
            buf_clear(&question.told);
            ask(&question);
            cr_assert(
                slice_equal(slice_from_buf(&question.told), slice_from_buf(&question.expected)),
                "round %d, question %d", round, i);
        }
        storage_snapshot_free(harness->engine, snapshot);
    }
    buf_done(&question.expected);
    buf_done(&question.told);
}

static bool on_change(void *ctx, const struct mvcc_change *change) {
    struct question *question = ctx;
    return question->takes-- > 0 && on_version(ctx, change->key, &change->before) &&
           on_version(ctx, change->key, &change->version);
}

static void ask_for_changes(struct question *question) {
    for (uint64_t key = question->first; key < question->end; key++)
        for (uint64_t ts = question->after + 1; ts <= question->until; ts++) {
            if (!question->kinds[key][ts]) continue;
            if (key == question->first && ts <= question->start_after) continue;
            expect(question, key, visible_at(question, key, ts - 1));
            expect(question, key, ts);
        }
    struct mvcc_history history = {.end = key_of(question->end),
                                   .after = question->after,
                                   .until = question->until,
                                   .start_after = question->start_after};
    struct mvcc_pace pace = {.resume = buf_from_slice(key_of(question->first))};
    uint64_t steps = 20 * prng_below(&question->prng, 6);
    for (unsigned parts = 0; pace.resume.len > 0; parts++) {
        cr_assert_leq(parts, KEYS * NEWEST_TS, "every part gets further");
        struct buf start = buf_from_slice(slice_from_buf(&pace.resume));
        history.start = slice_from_buf(&start);
        pace.steps_left = steps;
        question->takes = prng_between(&question->prng, 1, 12);
        cr_assert_eq(mvcc_each_change(&question->reader, &history, on_change, question, &pace),
                     STATUS_OK);
        cr_assert(pace.steps_left == 0 || pace.steps_left < steps);
        buf_done(&start);
    }
    buf_done(&pace.resume);
}

ENGINE_TEST(mvcc_tells_each_change_once_wherever_it_resumes) {
    ask_many(harness, ask_for_changes);
}

static bool on_row(void *ctx, struct slice key, uint64_t commit_ts, struct slice value) {
    return on_version(ctx, key, &(struct mvcc_version){commit_ts, MVCC_PUT, value});
}

static void ask_for_rows(struct question *question) {
    bool reverse = prng_below(&question->prng, 2);
    for (uint64_t i = 0; i < question->end - question->first; i++) {
        uint64_t key = reverse ? question->end - 1 - i : question->first + i;
        uint64_t ts = visible_at(question, key, question->until);
        if (question->kinds[key][ts] == MVCC_PUT) expect(question, key, ts);
    }
    struct buf start = buf_from_slice(key_of(question->first));
    struct buf end = buf_from_slice(key_of(question->end));
    struct mvcc_pace pace = {0};
    uint64_t steps = 10 * prng_below(&question->prng, 6);
    for (unsigned parts = 0; parts == 0 || pace.resume.len > 0; parts++) {
        cr_assert_lt(parts, KEYS, "every part gets further");
        pace.steps_left = steps;
        cr_assert_eq(mvcc_scan(&question->reader, slice_from_buf(&start), slice_from_buf(&end),
                               question->until, reverse, on_row, question, &pace),
                     STATUS_OK);
        cr_assert(pace.steps_left == 0 || pace.steps_left < steps);
        buf_assign(reverse ? &end : &start, slice_from_buf(&pace.resume));
    }
    buf_done(&start);
    buf_done(&end);
    buf_done(&pace.resume);
}

ENGINE_TEST(mvcc_tells_each_row_once_wherever_it_resumes) {
    ask_many(harness, ask_for_rows);
}

static void ask_for_newest(struct question *question) {
    for (uint64_t key = question->first; key < question->end; key++) {
        uint64_t ts = visible_at(question, key, NEWEST_TS);
        if (ts > 0) expect(question, key, ts);
    }
    cr_assert_eq(mvcc_each_newest(&question->reader, key_of(question->first), key_of(question->end),
                                  on_version, question),
                 STATUS_OK);
}

ENGINE_TEST(mvcc_tells_the_newest_version_of_each_key) {
    ask_many(harness, ask_for_newest);
}

static void ask_for_one(struct question *question) {
    struct slice key = key_of(question->first);
    uint64_t ts = visible_at(question, question->first, question->until);
    struct mvcc_version version = {0};
    struct buf bytes = {0};
    size_t row_bytes;
    expect(question, question->first, ts);
    cr_assert_eq(mvcc_get(&question->reader, key, question->until, &bytes, &version),
                 ts > 0 ? STATUS_OK : STATUS_NOT_FOUND);
    cr_assert(version.value.len == 0 || version.value.data == bytes.data);
    on_version(question, key, &version);
    cr_assert_eq(mvcc_oldest_note(&question->reader, key, &bytes, &row_bytes),
                 visible_at(question, question->first, NEWEST_TS) ? STATUS_OK : STATUS_NOT_FOUND);
    buf_done(&bytes);
}

ENGINE_TEST(mvcc_point_reads_take_no_longer_key_for_theirs) {
    ask_many(harness, ask_for_one);
}
