/* Every reader of versions tells of damage and of failed reads, and keeps to its steps. */
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/storage/harness.h"

enum way { FORWARD, BACKWARD, CHANGES, NEWEST, GET, OLDEST_NOTE, WAYS };

static struct harness harness;
static struct mvcc_pace pace;
static unsigned told; /* rows, by the last read */

static void set_up(void) {
    harness_init(&harness, ENGINE_MEMORY);
}

static void tear_down(void) {
    buf_done(&pace.resume);
    harness_done(&harness);
}

TestSuite(mvcc_faults, .init = set_up, .fini = tear_down);

static bool on_row(void *ctx, struct slice key, uint64_t commit_ts, struct slice value) {
    return ++told > 0;
}

static bool on_newest(void *ctx, struct slice key, const struct mvcc_version *newest) {
    return ++told > 0;
}

static bool on_change(void *ctx, const struct mvcc_change *change) {
    return ++told > 0;
}

/* Of changes those at `ts` and just before; point reads are of the key "k". */
static enum status read_at(enum way way, uint64_t ts, uint64_t steps) {
    const struct mvcc_reader reader = {.engine = harness.engine};
    struct mvcc_history history = {.after = ts - 2, .until = ts};
    struct mvcc_version version;
    size_t bytes;
    told = 0;
    pace.steps_left = steps;
    if (way == CHANGES) return mvcc_each_change(&reader, &history, on_change, NULL, &pace);
    if (way == NEWEST) return mvcc_each_newest(&reader, SLICE_EMPTY, SLICE_EMPTY, on_newest, NULL);
    if (way <= BACKWARD)
        return mvcc_scan(&reader, SLICE_EMPTY, SLICE_EMPTY, ts, way == BACKWARD, on_row, NULL,
                         &pace);
    struct buf value = {0};
    enum status status = way == GET ? mvcc_get(&reader, TEXT("k"), ts, &value, &version)
                                    : mvcc_oldest_note(&reader, TEXT("k"), &value, &bytes);
    buf_done(&value);
    return status;
}

/* Versions first to last of each letter, and what the batch holds. */
static void write_versions(const char *letters, uint64_t first, uint64_t last) {
    for (; *letters; letters++)
        for (uint64_t ts = first; ts <= last; ts++)
            mvcc_put(harness.batch, slice_make(letters, 1), ts, TEXT("value"));
    cr_assert_eq(storage_write(harness.engine, harness.batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_clear(harness.batch);
}

#define AT_5 "\377\377\377\377\377\377\377\372"

Test(mvcc_faults, a_damaged_row_ends_every_read) {
    const struct slice key = SLICE_LITERAL("k\0\1" AT_5), value = TEXT("\1value");
    const struct slice rows[][2] = {{TEXT("k"), value},
                                    {TEXT("kkk" AT_5), value},
                                    {SLICE_LITERAL("kk\0" AT_5), value},
                                    {SLICE_LITERAL("k\0\7\0\1" AT_5), value},
                                    {SLICE_LITERAL("k\0\1x" AT_5), value},
                                    {key, SLICE_EMPTY},
                                    {key, TEXT("\7")},
                                    {key, TEXT("\2value")},
                                    {key, TEXT("\3\7note")}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        storage_batch_delete_range(harness.batch, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
        storage_batch_put(harness.batch, STORAGE_DATA, rows[i][0], rows[i][1]);
        write_versions("az", 5, 5);
        for (enum way way = 0; way < (slice_equal(rows[i][0], key) ? WAYS : GET); way++)
            cr_assert(read_at(way, 5, 999) == STATUS_CORRUPTION && told <= 1, "%zu %d", i, way);
    }
    write_versions("k", 7, 7);
    cr_assert_eq(read_at(CHANGES, 7, 999), STATUS_CORRUPTION, "in the version before");
    write_versions("k", 4, 4);
    cr_assert_eq(read_at(CHANGES, 6, 999), STATUS_CORRUPTION, "behind a sound version");
}

Test(mvcc_faults, a_failed_read_is_never_taken_for_the_end) {
    write_versions("ak", 1, 22);
    write_versions("bz", 1, 1);
    for (enum way way = 0; way < WAYS; way++) {
        enum status status = STATUS_IO;
        for (uint64_t countdown = 0; status != STATUS_OK; countdown++) {
            memory_engine_crash(harness.engine, 0);
            memory_engine_fail(harness.engine, MEMORY_ENGINE_READ, countdown, STATUS_IO);
            status = read_at(way, 11, 999);
            cr_assert_eq(status, memory_engine_failed(harness.engine) ? STATUS_IO : STATUS_OK);
        }
    }
}

/* The engine fails at the first read that no step has paid for. */
Test(mvcc_faults, many_versions_cost_few_steps_and_every_read_costs_one) {
    write_versions("abc", 1, 200);
    for (enum way way = 0; way <= CHANGES; way++) {
        memory_engine_crash(harness.engine, 0);
        cr_assert(read_at(way, 100, 100) == STATUS_OK && pace.steps_left > 0);
        memory_engine_fail(harness.engine, MEMORY_ENGINE_READ, 100 - pace.steps_left, STATUS_IO);
        cr_assert_eq(read_at(way, 100, 100), STATUS_OK);
    }
}

Test(mvcc_faults, without_steps_a_read_ends_after_one_row_or_one_key) {
    write_versions("abc", 5, 6);
    for (enum way way = 0; way <= CHANGES; way++) {
        cr_assert(read_at(way, 6, 0) == STATUS_OK && told == 1);
        for (uint64_t ts = 3; ts <= 9; ts += 6)
            cr_assert(read_at(way, ts, 0) == STATUS_OK && pace.resume.len > 0);
    }
}

Test(mvcc_faults, rows_of_every_size_come_back) {
    static const uint8_t zeros[4096];
    const struct mvcc_reader reader = {.engine = harness.engine};
    struct mvcc_version version;
    struct buf read = {0};
    for (size_t len = 1; len < sizeof(zeros); len += len < 600 ? 1 : 999) {
        const struct slice bytes = slice_make(zeros, len);
        size_t row_bytes = 0;
        mvcc_put_noted(harness.batch, bytes, 1, bytes, bytes);
        write_versions("", 0, 0);
        cr_assert_eq(mvcc_get(&reader, bytes, 1, &read, &version), STATUS_OK);
        cr_assert(slice_equal(version.value, bytes));
        cr_assert_eq(mvcc_oldest_note(&reader, bytes, &read, &row_bytes), STATUS_OK);
        cr_assert(slice_equal(slice_from_buf(&read), bytes) && row_bytes > 2 * len);
    }
    buf_done(&read);
}

Test(mvcc_faults, raw_rows_tell_their_kind_and_note) {
    const struct slice rows[] = {TEXT("\3\1nv"), TEXT("\2"), TEXT("\1\1nv"), SLICE_EMPTY};
    for (size_t i = 0; i < 4; i++) {
        cr_assert_eq(mvcc_row_has_note(rows[i]), i == 0);
        cr_assert_eq(mvcc_row_is_deletion(rows[i]), i == 1);
        cr_assert(slice_equal(mvcc_row_note(rows[i]), TEXT(i == 0 ? "n" : "")));
    }
}
