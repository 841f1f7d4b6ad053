/* Removing what was deleted, and what it must not take along. */
#include "txn/sweep.h"

#include <stdio.h>

#include "tests/txn/harness.h"

static struct txn_outcome run_op(struct range_under_test *range, const char *request_id,
                                 enum txn_op_kind kind, const char *key) {
    struct build build;
    build_begin(&build, request_id);
    if (kind == TXN_OP_DELETE)
        build_delete(&build, key);
    else
        build_insert(&build, key, "value");
    struct txn_outcome outcome = range_run(range, &build);
    range_end_round(range);
    return outcome;
}

static void sweep(struct range_under_test *range, uint32_t keys_max, struct txn_sweep *ret_sweep) {
    cr_assert_eq(txn_sweep(range->engine, &range->span, keys_max, range->batch, ret_sweep),
                 STATUS_OK);
    cr_assert_eq(storage_write(range->engine, range->batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_clear(range->batch);
}

static size_t count_rows(struct range_under_test *range, enum storage_family family) {
    size_t count = 0;
    struct storage_iterator *iterator =
        storage_iterator_new(range->engine, NULL, family, SLICE_EMPTY, SLICE_EMPTY);
    for (storage_iterator_seek_first(iterator); storage_iterator_valid(iterator);
         storage_iterator_next(iterator))
        count++;
    storage_iterator_free(iterator);
    return count;
}

/* A queue that was emptied leaves nothing behind; what was deleted above the safe point, and what
 * lives, stays. */
Test(txn_sweep, removes_deleted_keys_with_all_their_rows) {
    struct range_under_test range;
    struct txn_sweep result = {0};
    range_init(&range);
    (void)run_op(&range, "", TXN_OP_INSERT, "a");
    (void)run_op(&range, "", TXN_OP_DELETE, "a");
    (void)run_op(&range, "", TXN_OP_INSERT, "b");
    (void)run_op(&range, "", TXN_OP_INSERT, "c");
    range.span.safe_point = run_op(&range, "", TXN_OP_DELETE, "c").commit_ts;
    (void)run_op(&range, "", TXN_OP_INSERT, "d");
    (void)run_op(&range, "", TXN_OP_DELETE, "d");
    sweep(&range, 100, &result);
    cr_assert(result.looked_at == 4 && result.found == 2 && result.next.len == 0);
    cr_assert(slice_equal(slice_from_buf(&result.first), text("a")));
    cr_assert(slice_equal(slice_from_buf(&result.last), text("c")));
    cr_assert_eq(count_rows(&range, STORAGE_DATA), 3, "of b and d");
    txn_sweep_done(&result);
    range_done(&range);
}

/* Nobody is held up by a sweep: it says where to go on. */
Test(txn_sweep, stops_after_so_many_keys) {
    struct range_under_test range;
    struct txn_sweep result = {0};
    range_init(&range);
    (void)run_op(&range, "", TXN_OP_INSERT, "a");
    (void)run_op(&range, "", TXN_OP_INSERT, "b");
    (void)run_op(&range, "", TXN_OP_INSERT, "c");
    range.span.safe_point = run_op(&range, "", TXN_OP_DELETE, "c").commit_ts;
    sweep(&range, 2, &result);
    cr_assert(result.looked_at == 2 && result.found == 0);
    cr_assert(slice_equal(slice_from_buf(&result.next), text("c")));
    txn_sweep_done(&result);
    range_done(&range);
}

/* A replica that never compacted has a thousand rows of a key where another has two. */
Test(txn_sweep, removes_a_key_of_any_number_of_rows) {
    struct range_under_test range;
    struct txn_sweep result = {0};
    range_init(&range);
    (void)run_op(&range, "id", TXN_OP_INSERT, "a");
    for (int i = 0; i < 500; i++) {
        (void)run_op(&range, "", TXN_OP_DELETE, "a");
        (void)run_op(&range, "", TXN_OP_INSERT, "a");
    }
    (void)run_op(&range, "", TXN_OP_INSERT, "b");
    range.span.safe_point = run_op(&range, "", TXN_OP_DELETE, "a").commit_ts;
    sweep(&range, 100, &result);
    cr_assert(result.found == 1 && result.looked_at == 2);
    cr_assert_eq(count_rows(&range, STORAGE_DATA), 1);
    cr_assert(run_op(&range, "id", TXN_OP_INSERT, "a").replayed);
    txn_sweep_done(&result);
    range_done(&range);
}

/* The note that says "done" goes with its row; a retry must hear so for the whole window. */
Test(txn_sweep, keeps_the_record_of_a_request_that_still_binds) {
    struct range_under_test range;
    struct txn_sweep result = {0};
    range_init(&range);
    (void)run_op(&range, "id", TXN_OP_INSERT, "a");
    range.span.safe_point = run_op(&range, "", TXN_OP_DELETE, "a").commit_ts;
    sweep(&range, 100, &result);
    cr_assert_eq(count_rows(&range, STORAGE_DATA), 0);
    cr_assert_eq(count_rows(&range, STORAGE_META), 1);
    cr_assert(run_op(&range, "id", TXN_OP_INSERT, "a").replayed, "not done twice");
    cr_assert_null(range_value(&range, "a"));

    /* When it binds nobody any more it is not kept. */
    range.next_ts += (uint64_t)(TXN_REQUEST_WINDOW_MS + 2) << MVCC_TS_COUNTER_BITS;
    (void)run_op(&range, "old", TXN_OP_INSERT, "b");
    (void)run_op(&range, "", TXN_OP_DELETE, "b");
    range.next_ts += (uint64_t)(TXN_REQUEST_WINDOW_MS + 2) << MVCC_TS_COUNTER_BITS;
    range.span.safe_point = range.next_ts++;
    sweep(&range, 100, &result);
    cr_assert_eq(count_rows(&range, STORAGE_DATA), 0);
    cr_assert_eq(count_rows(&range, STORAGE_META), 1, "that of a: the engine drops it one day");
    txn_sweep_done(&result);
    range_done(&range);
}

/* A record may be dropped here and be there on another replica: so never while it still binds. */
Test(txn_sweep, keeps_records_to_the_last_millisecond_of_their_window) {
    struct range_under_test range;
    struct txn_sweep result = {0};
    uint64_t first_ms = 5000, last_ms = first_ms + TXN_REQUEST_WINDOW_MS;
    range_init(&range);
    range.next_ts = first_ms << MVCC_TS_COUNTER_BITS;
    uint64_t inserted = run_op(&range, "id", TXN_OP_INSERT, "a").commit_ts;
    (void)run_op(&range, "", TXN_OP_DELETE, "a");
    range.next_ts = last_ms << MVCC_TS_COUNTER_BITS;
    range.span.safe_point = range.next_ts++;
    cr_assert_leq(txn_safe_point(range.span.safe_point, range.span.expiry).requests, inserted);
    sweep(&range, 100, &result);
    cr_assert(run_op(&range, "id", TXN_OP_INSERT, "a").replayed);
    txn_sweep_done(&result);
    range_done(&range);
}

static enum txn_result ask_unchanged(struct range_under_test *range, const char *key,
                                     const char *end, uint64_t version) {
    struct build build;
    build_begin(&build, "");
    build_unchanged(&build, key, end, version);
    return range_run(range, &build).result;
}

/* What came and went unseen must not be taken for "nothing happened". */
Test(txn_sweep, guards_from_before_the_safe_point_are_too_old) {
    struct range_under_test range;
    struct txn_sweep result = {0};
    range_init(&range);
    uint64_t before = run_op(&range, "", TXN_OP_INSERT, "b").commit_ts;
    (void)run_op(&range, "", TXN_OP_INSERT, "a");
    uint64_t deleted = run_op(&range, "", TXN_OP_DELETE, "a").commit_ts;
    cr_assert_eq(ask_unchanged(&range, "a", "", before), TXN_REFUSED_GUARD);
    range_end_round(&range);
    range.span.safe_point = deleted;
    sweep(&range, 100, &result);
    cr_assert_eq(ask_unchanged(&range, "a", "", before), TXN_REFUSED_TOO_OLD);
    cr_assert_eq(ask_unchanged(&range, "a", "c", before), TXN_REFUSED_TOO_OLD);
    cr_assert_eq(ask_unchanged(&range, "a", "", deleted), TXN_DONE);
    cr_assert_eq(ask_unchanged(&range, "a", "c", deleted), TXN_DONE);
    cr_assert_eq(ask_unchanged(&range, "b", "", before), TXN_DONE, "it is there: that tells");
    cr_assert_eq(ask_unchanged(&range, "b", "", before - 1), TXN_REFUSED_GUARD);
    txn_sweep_done(&result);
    range_done(&range);
}

Test(txn_sweep, search_changes_nothing_and_begins_its_result_anew) {
    struct range_under_test range;
    struct txn_sweep result = {0};
    range_init(&range);
    (void)run_op(&range, "", TXN_OP_INSERT, "a");
    (void)run_op(&range, "", TXN_OP_INSERT, "b");
    range.span.safe_point = run_op(&range, "", TXN_OP_DELETE, "a").commit_ts;
    for (uint32_t keys = 1; keys <= 2; keys++) {
        cr_assert_eq(txn_sweep(range.engine, &range.span, keys, NULL, &result), STATUS_OK);
        cr_assert(result.looked_at == keys && result.found == 1 && result.next.len == 2 - keys);
    }
    txn_sweep_done(&result);
    range_done(&range);
}

/* A key that is too short, and a note that is cut. */
Test(txn_sweep, stops_at_a_damaged_row) {
    for (int i = 0; i < 2; i++) {
        struct range_under_test range;
        struct txn_sweep result = {0};
        range_init(&range);
        if (i == 0)
            storage_batch_put(range.batch, STORAGE_DATA,
                              slice_make("aaaaaaaaaaaa", MVCC_VERSION_BYTES), text("?"));
        if (i == 1) mvcc_put_noted(range.batch, text("b"), 1, text("\7cut"), text("1"));
        mvcc_delete(range.batch, text("b"), 2);
        range.span.safe_point = run_op(&range, "", TXN_OP_INSERT, "c").commit_ts;
        cr_assert_eq(txn_sweep(range.engine, &range.span, 9, range.batch, &result),
                     STATUS_CORRUPTION);
        txn_sweep_done(&result);
        range_done(&range);
    }
}

static void sweep_with_fault(enum status fault) {
    enum status status = fault;
    for (uint64_t reads = 0; status != STATUS_OK; reads++) {
        struct range_under_test range;
        struct txn_sweep result = {0};
        range_init(&range);
        (void)run_op(&range, "first", TXN_OP_INSERT, "a");
        (void)run_op(&range, "second", TXN_OP_DELETE, "a");
        range.span.safe_point = run_op(&range, "", TXN_OP_INSERT, "b").commit_ts;
        memory_engine_fail(range.engine, MEMORY_ENGINE_READ, reads, fault);
        status = txn_sweep(range.engine, &range.span, 9, range.batch, &result);
        cr_assert_eq(status, memory_engine_failed(range.engine) ? fault : STATUS_OK);
        txn_sweep_done(&result);
        range_done(&range);
    }
}

Test(txn_sweep, every_failed_read_comes_through) {
    sweep_with_fault(STATUS_IO);
}

Test(txn_sweep, corruption_comes_through) {
    sweep_with_fault(STATUS_CORRUPTION);
}
