/* Whatever a table answers is what the engine answers, after any fills, writes and evictions. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "range/read/page.h"
#include "range/read/table.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/seeds.h"

TestSuite(range_table, .timeout = 120);

#define KEYS 24U
#define STEPS 1500U

struct bed {
    struct prng prng;
    struct storage_engine *engine;
    struct range_table table;
    struct arena arena;
    uint64_t ts, hits;
};

static uint32_t draw(struct bed *bed, uint32_t bound) {
    return (uint32_t)prng_below(&bed->prng, bound);
}

/* Every other one is the first key behind its neighbour. */
static struct slice key_at(struct bed *bed, uint32_t number) {
    const uint8_t bytes[] = {(uint8_t)('a' + number / 2), 0};
    return arena_copy(&bed->arena, slice_make(bytes, 1 + number % 2));
}

static uint64_t some_moment(struct bed *bed) {
    return draw(bed, 2) == 0 ? bed->ts : bed->ts - draw(bed, (uint32_t)min_u64(bed->ts, 20));
}

static void write_key(struct bed *bed) {
    const struct slice key = key_at(bed, draw(bed, KEYS));
    struct mvcc_version version = {.commit_ts = ++bed->ts, .kind = MVCC_DELETE};
    struct storage_batch *batch = storage_batch_new(bed->engine);
    if (draw(bed, 2) == 0) {
        version.kind = MVCC_PUT;
        version.value = slice_make(&bed->ts, draw(bed, 3));
        mvcc_put(batch, key, bed->ts, version.value);
    } else {
        mvcc_delete(batch, key, bed->ts);
    }
    cr_assert_eq(storage_write(bed->engine, batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_free(batch);
    (void)range_table_write(&bed->table, key, &version, draw(bed, 8) > 0); /* either is right */
}

static void expect_same_row(const struct range_row *found, const struct range_row *expected) {
    cr_assert_eq(found->version, expected->version);
    cr_assert(slice_equal(found->value, expected->value));
    cr_assert_eq(found->meta.create_ts, expected->meta.create_ts);
}

static struct range_row engine_row(struct bed *bed, struct slice key, uint64_t at) {
    struct buf value = {0};
    struct mvcc_version version = {0};
    const enum status status =
        mvcc_get(&(struct mvcc_reader){bed->engine}, key, at, &value, &version);
    cr_assert(status == STATUS_OK || status == STATUS_NOT_FOUND);
    struct range_row row = {.absent_ts = version.commit_ts};
    if (version.kind == MVCC_PUT)
        row = (struct range_row){.value = arena_copy(&bed->arena, version.value),
                                 .version = version.commit_ts,
                                 .meta = mvcc_meta_resolve(version.meta, version.commit_ts)};
    buf_done(&value);
    return row;
}

static void get_key(struct bed *bed) {
    const struct slice key = key_at(bed, draw(bed, KEYS));
    const uint64_t at = some_moment(bed);
    const struct range_row expected = engine_row(bed, key, at);
    struct range_row found;
    if (range_table_get(&bed->table, &key, 1, at, &found)) {
        expect_same_row(&found, &expected);
        for (uint64_t ts = found.absent_ts; found.version == 0 && ts < at; ts++)
            cr_assert_eq(engine_row(bed, key, ts).version, 0);
        bed->hits++;
    } else if (at == bed->ts) {
        range_table_fill_key(&bed->table, key, &expected);
    }
}

static struct range_reply engine_page(struct bed *bed, const struct range_scan *scan) {
    struct range_legs legs = {.legs = {{scan->start, scan->end}},
                              .count = 1,
                              .keys_min = UINT64_MAX,
                              .arena = &bed->arena};
    struct range_reply page = {0};
    uint64_t steps = 0;
    cr_assert_eq(range_page_read(&(struct mvcc_reader){bed->engine}, scan, &legs, &page, &steps),
                 STATUS_OK);
    return page;
}

static struct range_table_page covered_by(const struct range_scan *scan,
                                          const struct range_reply *page) {
    return (struct range_table_page){.start =
                                         page->more && scan->reverse ? page->resume : scan->start,
                                     .end = page->more && !scan->reverse ? page->resume : scan->end,
                                     .rows = page->rows,
                                     .count = page->row_count,
                                     .reverse = scan->reverse,
                                     .ts = scan->at};
}

/* A page may end early, but it has all rows of what it covers, and it covers something. */
static void expect_true_page(struct bed *bed, const struct range_scan *scan,
                             const struct range_reply *page) {
    const struct range_table_page covered = covered_by(scan, page);
    cr_assert_lt(slice_compare(covered.start, covered.end), 0);
    cr_assert(!page->more || (slice_compare(page->resume, scan->start) > 0 &&
                              slice_compare(page->resume, scan->end) < 0));
    const struct range_scan all = {.start = covered.start,
                                   .end = covered.end,
                                   .at = scan->at,
                                   .steps_max = UINT32_MAX,
                                   .row_limit = KEYS,
                                   .byte_limit = UINT32_MAX,
                                   .reverse = scan->reverse};
    const struct range_reply expected = engine_page(bed, &all);
    cr_assert_eq(page->row_count, expected.row_count);
    for (uint32_t i = 0; i < page->row_count; i++) {
        cr_assert(slice_equal(page->rows[i].key, expected.rows[i].key));
        expect_same_row(&page->rows[i], &expected.rows[i]);
    }
    if (scan->steps_max == UINT32_MAX)
        cr_assert_eq(page->row_count, engine_page(bed, scan).row_count);
}

static void scan_span(struct bed *bed) {
    const uint32_t first = draw(bed, KEYS);
    struct range_scan scan = {.start = key_at(bed, first), .at = some_moment(bed)};
    scan.end = key_at(bed, first + 1 + draw(bed, KEYS - first));
    scan.steps_max = draw(bed, 4) == 0 ? 1 + draw(bed, 8) : UINT32_MAX;
    scan.row_limit = 1 + draw(bed, KEYS / 2);
    scan.byte_limit = draw(bed, 4) == 0 ? 1 + draw(bed, 200) : UINT32_MAX;
    scan.reverse = draw(bed, 2) == 0;
    struct range_reply page = {0};
    uint64_t steps = 0;
    if (range_table_scan(&bed->table, &scan, &bed->arena, &page, &steps)) {
        expect_true_page(bed, &scan, &page);
        bed->hits++;
    } else if (scan.at == bed->ts) {
        page = engine_page(bed, &scan);
        const struct range_table_page covered = covered_by(&scan, &page);
        if (slice_compare(covered.start, covered.end) < 0)
            range_table_fill_page(&bed->table, &covered);
    }
}

static void take_step(struct bed *bed) {
    const uint32_t kind = draw(bed, 20);
    arena_reset(&bed->arena);
    if (kind < 5)
        write_key(bed);
    else if (kind < 10)
        get_key(bed);
    else if (kind < 19)
        scan_span(bed);
    else
        (void)range_table_sweep(&bed->table, draw(bed, KEYS), draw(bed, 8) == 0); /* of no use */
}

Test(range_table, answers_as_the_engine_does) {
    for (uint64_t seed = 1; seed <= seeds_of(60); seed++) {
        struct bed bed = {.engine = memory_engine_new(), .ts = 1};
        prng_init(&bed.prng, seed);
        range_table_init(&bed.table);
        for (uint32_t i = 0; i < STEPS; i++)
            take_step(&bed);
        cr_assert_gt(bed.hits, STEPS / 5, "seed %lu", seed);
        while (bed.table.count > 0)
            (void)range_table_sweep(&bed.table, KEYS, true); /* the count tells */
        cr_assert_eq(bed.table.bytes, 0);
        arena_done(&bed.arena);
        storage_close(bed.engine);
    }
}
