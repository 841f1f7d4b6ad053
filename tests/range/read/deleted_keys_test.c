/* A queue with more consumed jobs than a command has steps: guards and scans get past them, and do
 * not walk over them again. */
#include "base/numbers.h"
#include "base/prng.h"
#include "range/read/legs.h"
#include "range/read/read.h"
#include "tests/range/harness/solo.h"
#include "txn/intervals/dead_spans.h"

#define PER_WRITE (TXN_COMMAND_STEPS_MAX / 4 + 1)

SOLO_SUITE(range_deleted_keys);

static uint64_t write_batch(enum txn_op_kind kind, uint32_t batch) {
    struct txn_op *ops = ARENA_NEW_ARRAY(&solo.arena, struct txn_op, PER_WRITE);
    for (uint32_t i = 0; i < PER_WRITE; i++)
        ops[i] = (struct txn_op){.kind = kind,
                                 .key = slice_from_text(solo_key('a', batch * PER_WRITE + i))};
    return solo_write(solo_command((struct txn_command){.op_count = PER_WRITE, .ops = ops}));
}

/* The worker knows nothing of them afterwards. Returns the time of the last deletion. */
static uint64_t consume_jobs(void) {
    uint64_t last_ts = 0;
    for (uint32_t batch = 0; batch < 4; batch++) {
        write_batch(TXN_OP_PUT, batch);
        last_ts = write_batch(TXN_OP_DELETE, batch);
    }
    txn_apply_forget(solo_replica(SOLO_LEFT)->worker->apply.txn);
    return last_ts;
}

static const struct range_reply *ask_unchanged(uint64_t version) {
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED,
                              .key = SLICE_LITERAL("a"),
                              .end = SLICE_LITERAL("b"),
                              .version = version};
    return solo_ask(solo_command((struct txn_command){.guard_count = 1, .guards = &guard}));
}

static void expect_result(const struct range_reply *reply, enum txn_result result) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(reply->outcome.result, result);
}

static void expect_from_pool(const struct range_reply *reply, enum txn_result result) {
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo.disk_held = false;
    solo_settle();
    solo.disk_held = true;
    expect_result(reply, result);
}

static void expect_first(const struct range_reply *page, const char *value) {
    SOLO_EXPECT(page, RANGE_REPLY_OK);
    cr_assert_gt(page->row_count, 0);
    cr_assert(slice_equal(page->rows[0].value, slice_from_text(value)));
}

Test(range_deleted_keys, the_pool_judges_a_guard_over_them_once) {
    solo_start();
    uint64_t deleted_ts = consume_jobs(), job_ts = solo_write(solo_put("az", "job"));
    solo_write(solo_put("b", "later"));
    range_effects_forget(solo_replica(SOLO_LEFT));
    solo.disk_held = true;
    expect_from_pool(ask_unchanged(job_ts), TXN_DONE);
    expect_result(ask_unchanged(job_ts), TXN_DONE);
    expect_from_pool(ask_unchanged(deleted_ts - 1), TXN_REFUSED_GUARD);
}

Test(range_deleted_keys, a_scan_passes_them_once_and_finds_a_key_that_returns) {
    const struct range_reply *page = NULL;
    solo_start();
    consume_jobs();
    solo_write(solo_put("az", "job"));
    for (uint32_t tries = 0; tries < 20 && !(page && page->row_count > 0); tries++)
        page = solo_ask(solo_scan("a", "b"));
    expect_first(page, "job");
    solo_write(solo_put(solo_key('a', 10000), "again"));
    expect_first(solo_ask(solo_scan("a", "b")), "again");
}

/* Returns how many pages it took to find `rows` rows. */
static uint32_t scan_to_the_end(struct range_request scan, uint32_t rows) {
    uint32_t pages = 0;
    for (bool more = true; more; pages++) {
        const struct range_reply *page = solo_ask(scan);
        SOLO_EXPECT(page, RANGE_REPLY_OK);
        rows -= page->row_count;
        more = page->more;
        *(scan.reverse ? &scan.end : &scan.start) = page->resume;
    }
    cr_assert_eq(rows, 0);
    return pages;
}

static void expect_one_pass_between_two_jobs(bool reverse) {
    struct range_request scan = solo_scan("a", "b");
    scan.reverse = reverse;
    cr_assert_gt(scan_to_the_end(scan, 2), 4);
    cr_assert_eq(scan_to_the_end(scan, 2), 1);
}

static void start_with_two_jobs(void) {
    solo_start();
    solo_write(solo_put("a", "stuck"));
    solo_write(solo_put("az", "job"));
    consume_jobs();
}

Test(range_deleted_keys, a_scan_passes_them_once_behind_a_row) {
    start_with_two_jobs();
    expect_one_pass_between_two_jobs(false);
}

Test(range_deleted_keys, backwards_too) {
    start_with_two_jobs();
    expect_one_pass_between_two_jobs(true);
}

Test(range_deleted_keys, also_if_the_pool_reads_every_page) {
    start_with_two_jobs();
    memory_engine_set_cache(solo.engine, 1000, 0);
    expect_one_pass_between_two_jobs(false);
}

Test(range_deleted_keys, a_page_from_the_pool_hides_no_key_that_was_written_meanwhile) {
    solo_start();
    consume_jobs();
    memory_engine_set_cache(solo.engine, 1000, 0);
    solo.disk_held = true;
    SOLO_EXPECT(solo_ask(solo_scan("a", "b")), SOLO_WAITS);
    memory_engine_set_cache(solo.engine, 0, 0);
    solo_write(solo_put(solo_key('a', 100), "again"));
    solo.disk_held = false;
    solo_settle();
    expect_first(solo_ask(solo_scan("a", "b")), "again");
}

/* More batches than a page has legs, so their spans must come to touch. */
static void expect_no_first_pass(bool from_the_back) {
    enum { BATCHES = RANGE_LEGS_MAX + 2 };
    solo_start();
    solo_write(solo_put("az", "job"));
    for (uint32_t i = 0; i < BATCHES; i++) {
        const uint32_t batch = from_the_back ? BATCHES - 1 - i : i;
        write_batch(TXN_OP_PUT, batch);
        write_batch(TXN_OP_DELETE, batch);
    }
    cr_assert_eq(scan_to_the_end(solo_scan("a", "b"), 1), 1);
}

Test(range_deleted_keys, of_large_writes_need_no_first_pass) {
    expect_no_first_pass(false);
}

Test(range_deleted_keys, nor_do_those_of_a_stack) {
    expect_no_first_pass(true);
}

/* Returns how many rows the pool has read from the disk. The worker has yet to hear of it. */
static uint64_t run_pool(void) {
    const uint64_t before = memory_engine_disk_reads(solo.engine, STORAGE_DATA);
    solo.disk_held = false;
    solo_deliver();
    solo.disk_held = true;
    return memory_engine_disk_reads(solo.engine, STORAGE_DATA) - before;
}

Test(range_deleted_keys, are_remembered_also_if_the_engine_has_not_cached_them) {
    struct txn_op ops[2];
    solo.config.read_steps_max = 100;
    solo_start();
    for (uint32_t i = 0; i < 2; i++) {
        solo_write(solo_put(solo_key('a', i), "job"));
        ops[i] = (struct txn_op){.kind = TXN_OP_DELETE, .key = slice_from_text(solo_key('a', i))};
    }
    memory_engine_set_cache(solo.engine, 1000, 0);
    solo.disk_held = true;
    const struct range_reply *reply =
        solo_ask(solo_command((struct txn_command){.op_count = 2, .ops = ops}));
    run_pool();
    solo_settle();
    expect_result(reply, TXN_DONE);
    cr_assert_geq(run_pool(), 4);
    memory_engine_set_cache(solo.engine, 0, 0);
    solo_settle();
    struct txn_dead_spans *dead = txn_apply_dead_spans(solo_replica(SOLO_LEFT)->worker->apply.txn);
    cr_assert_gt(slice_compare(txn_dead_spans_skip(dead, ops[0].key, MVCC_TS_MAX), ops[1].key), 0);
}

Test(range_deleted_keys, of_large_writes_hide_no_key_between_them_and_no_past) {
    solo_start();
    const uint32_t followed[] = {100, PER_WRITE - 1}; /* within a batch, and between two */
    for (uint32_t i = 0; i < 2; i++) {
        struct buf key = {0};
        buf_printf(&key, "%s+", solo_key('a', followed[i]));
        solo_write(solo_put(buf_text(&key), "stuck"));
        buf_done(&key);
    }
    struct range_request past = solo_scan("a", "b");
    past.read_mode = RANGE_READ_AT;
    for (uint32_t batch = 0; batch < 2; batch++) {
        past.at = write_batch(TXN_OP_PUT, batch);
        write_batch(TXN_OP_DELETE, batch);
    }
    scan_to_the_end(solo_scan("a", "b"), 2);
    scan_to_the_end(past, PER_WRITE + 2);
}

enum { KEYS = 60, WRITES = 1500 };

/* The keys that had a value after each write, as bits. */
static struct { uint64_t ts, present; } states[WRITES];

static uint64_t scan_as_bits(struct range_request scan) {
    uint64_t present = 0;
    for (bool more = true; more;) {
        const struct range_reply *page = solo_ask(scan);
        SOLO_EXPECT(page, RANGE_REPLY_OK);
        for (uint32_t i = 0; i < page->row_count; i++)
            present += UINT64_C(1) << page->rows[i].value.len;
        more = page->more;
        *(scan.reverse ? &scan.end : &scan.start) = page->resume;
    }
    return present;
}

Test(range_deleted_keys, change_the_rows_of_no_scan) {
    struct prng prng;
    uint64_t present = 0;
    prng_init(&prng, 1);
    solo.config.read_steps_max = 100;
    solo_start();
    for (uint32_t write = 0; write < WRITES; write++) {
        const uint32_t key = (uint32_t)prng_between(&prng, 1, KEYS - 1);
        const uint64_t bit = UINT64_C(1) << key;
        states[write].ts = solo_write(solo_put(solo_key('a', key), solo_text('v', key)));
        present |= bit;
        if (prng_below(&prng, 8) > 0) {
            states[write].ts = solo_write(solo_put(solo_key('a', key), NULL));
            present &= ~bit;
        }
        states[write].present = present;
        solo.next_ts += prng_below(&prng, 200) << MVCC_TS_COUNTER_BITS;

        const uint32_t first = (uint32_t)prng_below(&prng, KEYS);
        const uint32_t end = (uint32_t)prng_between(&prng, first + 1, KEYS);
        const uint32_t seen = write - (uint32_t)prng_below(&prng, min_u64(write + 1, 20));
        struct range_request scan = solo_scan(solo_key('a', first), solo_key('a', end));
        scan.reverse = prng_below(&prng, 2) == 0;
        scan.row_limit = (uint32_t)prng_below(&prng, 4);
        scan.read_mode = RANGE_READ_AT;
        scan.at = states[seen].ts;
        const uint64_t asked = (UINT64_C(1) << end) - (UINT64_C(1) << first);
        cr_assert_eq(scan_as_bits(scan), states[seen].present & asked, "write %u", write);
    }
}
