/* When ranges are measured, cut and compacted for what they hold. */
#include <signal.h>
#include <stdio.h>

#include "base/assert.h"
#include "range/metrics.h"
#include "range/size/size.h"
#include "tests/range/harness/script.h"

#define KIB UINT64_C(1024)
#define SPLIT_BYTES (64 * KIB)
#define RANGE 2u

TestSuite(range_size, .init = script_init, .fini = script_done, .timeout = 120);

static void lead(uint64_t split_bytes) {
    solo.store->config.split_bytes = solo.config.split_bytes = split_bytes;
    script_elect(script_create(script_range(RANGE, "c", "t", "v")));
}

static void lead_with_retention(void) {
    solo.store->settings.retention_ms = solo.config.retention_ms = 1000;
    solo.oracle_ignores_time = false;
    lead(0);
}

static void apply(const char *key, struct txn_op op) {
    op.key = slice_from_text(key);
    struct range_request request = solo_command((struct txn_command){.op_count = 1, .ops = &op});
    request.range_id = RANGE;
    SOLO_EXPECT(script_ask(script_find(RANGE), request), RANGE_REPLY_OK);
}

struct rows {
    const char *prefix;
    unsigned first, count;
    size_t value_bytes; /* 0: they are deleted */
};

static void write_rows(struct rows rows) {
    struct slice value = slice_from_text(solo_text('v', rows.value_bytes));
    for (unsigned i = rows.first; i < rows.first + rows.count; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "%s%04u", rows.prefix, i); /* it fits */
        apply(key, (struct txn_op){.kind = value.len ? TXN_OP_PUT : TXN_OP_DELETE, .value = value});
    }
}

static void add(const char *key, unsigned times) {
    for (unsigned i = 0; i < times; i++)
        apply(key, (struct txn_op){
                       .kind = TXN_OP_ADD, .delta = 1, .minimum = INT64_MIN, .maximum = INT64_MAX});
}

/* Where the first range ends after a while. */
static const char *end_soon(void) {
    script_pass(2 * SECOND_US);
    return buf_text(&script_find(RANGE)->descriptor.end);
}

static bool is_cut_in(const char *prefix) {
    return strncmp(end_soon(), prefix, strlen(prefix)) == 0 && strlen(end_soon()) > strlen(prefix);
}

/* ---- cuts ---- */

Test(range_size, groups_part_at_the_size_of_a_range) {
    lead(SPLIT_BYTES);
    write_rows((struct rows){"d/1/", 0, 40, KIB});
    write_rows((struct rows){"e/1/", 0, 20, KIB});
    cr_assert_str_eq(end_soon(), "t");
    cr_assert_geq(solo_status(RANGE).approximate_bytes, 60 * KIB);
    cr_assert_eq(solo_status(RANGE).merge_bytes_max, SPLIT_BYTES / 2);
    write_rows((struct rows){"e/1/", 20, 4, KIB});
    cr_assert_str_eq(end_soon(), "e/1/");
    cr_assert_lt(solo_status(RANGE).approximate_bytes, 42 * KIB);
    cr_assert_lt(solo_status(SCRIPT_FIRST_ID).approximate_bytes, 26 * KIB);
}

Test(range_size, a_split_waits_for_the_end_of_a_restore) {
    lead(0);
    write_rows((struct rows){"d/1/", 0, 40, KIB});
    write_rows((struct rows){"e/1/", 0, 40, KIB});
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    solo.store->config.split_bytes = solo.config.split_bytes = SPLIT_BYTES;
    script_pass(20 * SECOND_US);
    cr_assert_str_eq(end_soon(), "t");
    range_store_set_phase(solo.store, (struct cluster_phase){2});
    script_pass(20 * SECOND_US);
    cr_assert_str_eq(end_soon(), "e/1/");
}

Test(range_size, a_group_is_cut_at_twice_that_and_a_crumb_is_not_cut_off) {
    lead(SPLIT_BYTES);
    write_rows((struct rows){"c", 0, 1, 1});
    write_rows((struct rows){"d/1/", 0, 120, KIB});
    cr_assert_str_eq(end_soon(), "t");
    cr_assert_not(solo_status(RANGE).oversized);
    write_rows((struct rows){"d/1/", 120, 10, KIB});
    cr_assert(is_cut_in("d/1/006"), "%s", end_soon());
}

Test(range_size, a_group_with_a_hot_add_is_cut_once_the_node_is_informed) {
    lead(SPLIT_BYTES);
    solo.store->is_informed = false;
    add("d/1/exposure", 50);
    write_rows((struct rows){"d/1/", 0, 130, KIB});
    cr_assert_str_eq(end_soon(), "t");
    range_store_set_informed(solo.store);
    cr_assert(is_cut_in("d/1/"));
    cr_assert_not(solo_status(RANGE).oversized);
}

Test(range_size, the_versions_of_one_key_are_reported) {
    lead(SPLIT_BYTES);
    for (unsigned i = 0; i < 130; i++)
        write_rows((struct rows){"d", 0, 1, KIB});
    cr_assert_str_eq(end_soon(), "t");
    cr_assert(solo_status(RANGE).oversized);
}

Test(range_size, a_replica_that_cannot_be_read_is_not_cut_and_goes_on) {
    lead(SPLIT_BYTES);
    write_rows((struct rows){"d", 0, 70, KIB});
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, STATUS_CORRUPTION);
    cr_assert_str_eq(end_soon(), "t");
    cr_assert(range_size_measure(script_find(RANGE))->unreadable);
    cr_assert_geq(solo_status(RANGE).approximate_bytes, 70 * KIB);
}

/* ---- measuring ---- */

static void expect_the_survey(const char *reason) {
    cr_assert_not_null(strstr(reason, "range 2: read for its size failed"), "%s", reason);
}

Test(range_size, a_failing_disk_stops_the_process, .signal = SIGABRT) {
    lead(SPLIT_BYTES);
    write_rows((struct rows){"d", 0, 70, KIB});
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, STATUS_IO);
    fatal_set_handler(expect_the_survey);
    script_pass(SECOND_US);
}

Test(range_size, after_a_restart_a_large_range_is_read_slowly_and_not_merged_meanwhile) {
    lead(0);
    write_rows((struct rows){"d", 0, 512, 16 * KIB});
    script_restart();
    script_pass(SECOND_US / 2);
    cr_assert_geq(solo_status(RANGE).approximate_bytes, 1024 * KIB);
    cr_assert_eq(solo_status(RANGE).merge_bytes_max, 1);
    script_pass(3 * SECOND_US);
    cr_assert_eq(solo_status(RANGE).merge_bytes_max, 0);
    struct range_worker_sizes *sizes = script_find(RANGE)->worker->sizes;
    cr_assert(!sizes->survey && list_empty(&sizes->urgent) && list_empty(&sizes->leisurely));
}

static int64_t surveyed_in(uint64_t us) {
    int64_t before = atomic_load(&metric_range_surveyed_bytes_total.value);
    script_pass(us);
    return atomic_load(&metric_range_surveyed_bytes_total.value) - before;
}

Test(range_size, a_measure_and_its_cuts_outlive_a_restart) {
    lead(100 * SPLIT_BYTES);
    write_rows((struct rows){"d/1/", 0, 512, 16 * KIB});
    script_pass(5 * SECOND_US);
    uint64_t bytes = solo_status(RANGE).approximate_bytes;
    script_restart();
    cr_assert_eq(solo_status(RANGE).approximate_bytes, bytes);
    cr_assert_eq(solo_status(RANGE).merge_bytes_max, 50 * SPLIT_BYTES);
    script_elect(script_find(RANGE));
    cr_assert_eq(surveyed_in(5 * SECOND_US), 0);
    solo.store->config.split_bytes = 60 * SPLIT_BYTES;
    cr_assert(is_cut_in("d/1/02"), "%s", end_soon());
}

Test(range_size, a_restart_knows_that_no_key_was_deleted_and_misses_no_deletion) {
    lead(0);
    write_rows((struct rows){"d", 0, 4, KIB});
    script_pass(SECOND_US);
    script_restart();
    cr_assert_eq(script_find(RANGE)->last_deletion_ts, 0);
    script_elect(script_find(RANGE));
    write_rows((struct rows){"d", 0, 1, 0});
    uint64_t deleted_ts = script_find(RANGE)->applied.last_commit_ts;
    script_restart();
    cr_assert_geq(script_find(RANGE)->last_deletion_ts, deleted_ts);
}

/* Each retention calls for another survey, although next to nothing was written. */
Test(range_size, a_trickle_of_writes_does_not_keep_the_node_reading) {
    lead_with_retention();
    write_rows((struct rows){"d", 0, 16, 512 * KIB});
    script_pass(3 * SECOND_US);
    script_restart();
    script_elect(script_find(RANGE));
    int64_t bytes = 0;
    for (unsigned i = 0; i < 30; i++) {
        write_rows((struct rows){"s", 0, 1, 1});
        bytes += surveyed_in(SECOND_US);
    }
    cr_assert_gt((uint64_t)bytes, 8 * KIB * KIB);
    cr_assert_lt((uint64_t)bytes, 14 * KIB * KIB);
}

/* The expiry of attempts raises the bound of request records too, each time by a little. */
Test(range_size, each_step_of_the_expiry_does_not_read_a_busy_range_again) {
    solo.store->settings.request_window_ms = 80000;
    solo.store->config.attempt_life_ms = 1000;
    solo.oracle_ignores_time = false;
    script_jump(100 * SECOND_US);
    lead(0);
    write_rows((struct rows){"d", 0, 1, 64 * KIB});
    int64_t bytes = 0;
    for (unsigned i = 0; i < 50; i++) {
        write_rows((struct rows){"s", 0, 1, 1});
        bytes += surveyed_in(SECOND_US / 2);
    }
    cr_assert_geq((uint64_t)bytes, 2 * (64 * KIB), "but each eighth of the window does");
    cr_assert_lt((uint64_t)bytes, 6 * (64 * KIB));
}

Test(range_size, the_setting_counts_unless_the_node_has_its_own_size) {
    lead(1024 * SPLIT_BYTES);
    solo.store->settings.range_bytes = SPLIT_BYTES;
    write_rows((struct rows){"d", 0, 70, KIB});
    cr_assert_str_eq(end_soon(), "t");
    solo.store->config.follows_range_size = true;
    cr_assert(is_cut_in("d"));
}

Test(range_size, a_small_range_is_read_again_when_it_has_quadrupled) {
    lead(1024 * SPLIT_BYTES);
    write_rows((struct rows){"d", 0, 1, 512 * KIB});
    script_pass(SECOND_US);
    write_rows((struct rows){"d", 1, 3, 400 * KIB});
    script_pass(SECOND_US);
    cr_assert_lt(range_size_measure(script_find(RANGE))->bytes, 600 * KIB);
    cr_assert_gt(solo_status(RANGE).approximate_bytes, 1700 * KIB);
    write_rows((struct rows){"d", 4, 1, 400 * KIB});
    script_pass(SECOND_US);
    cr_assert_gt(range_size_measure(script_find(RANGE))->bytes, 2100 * KIB);
}

Test(range_size, a_replica_may_go_while_it_is_read) {
    struct range_replica *replica = script_follower(RANGE, "c", "t");
    struct range_worker_sizes *sizes = replica->worker->sizes;
    solo.background_held = true;
    script_pass(2 * TICK_US);
    cr_assert(sizes->job.busy && sizes->replica == replica);
    script_remove(replica);
    solo.background_held = false;
    script_pass(2 * TICK_US);
    cr_assert_null(sizes->survey);
}

/* ---- garbage ---- */

/* With a small write every tenth of a second, so that the range never rests. An open iterator keeps
 * the engine from forgetting anything, and makes it answer BUSY. */
static uint32_t reclaims_under_trickle(void) {
    uint32_t before = memory_engine_reclaims(solo.engine, STORAGE_DATA);
    struct storage_iterator *open =
        storage_iterator_new(solo.engine, NULL, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    for (unsigned i = 0; i < 80; i++) {
        write_rows((struct rows){"s", 0, 1, 1});
        script_pass(SECOND_US / 10);
    }
    storage_iterator_free(open);
    return memory_engine_reclaims(solo.engine, STORAGE_DATA) - before;
}

Test(range_size, deleted_rows_are_compacted_under_a_trickle_and_after_a_restart) {
    lead_with_retention();
    write_rows((struct rows){"d", 0, 12, 512 * KIB});
    script_restart();
    script_pass(SECOND_US);
    cr_assert_eq(reclaims_under_trickle(), 0);
    write_rows((struct rows){"d", 0, 12, 0});
    cr_assert_gt(reclaims_under_trickle(), 0);
    cr_assert_lt(solo_status(RANGE).approximate_bytes, 8 * KIB);
    cr_assert_eq(memory_engine_reclaims(solo.engine, STORAGE_META), 0);
}

Test(range_size, rows_that_small_ones_replace_are_compacted_too) {
    lead_with_retention();
    write_rows((struct rows){"d", 0, 12, 512 * KIB});
    script_pass(3 * SECOND_US);
    write_rows((struct rows){"d", 0, 12, 1});
    cr_assert_gt(reclaims_under_trickle(), 1, "it asks again");
}

Test(range_size, a_little_garbage_in_much_data_is_left_alone) {
    lead_with_retention();
    write_rows((struct rows){"d", 0, 40, 512 * KIB});
    script_pass(5 * SECOND_US);
    write_rows((struct rows){"d", 0, 9, 0});
    cr_assert_eq(reclaims_under_trickle(), 0);
    write_rows((struct rows){"d", 9, 3, 0});
    cr_assert_gt(reclaims_under_trickle() + reclaims_under_trickle(), 0,
                 "what was swept before adds up");
}

/* Its compaction would need more room than the reserve keeps free. */
Test(range_size, the_table_of_a_large_snapshot_is_rewritten_at_once) {
    lead(0);
    range_size_received(script_find(RANGE), 512 * KIB * KIB);
    cr_assert_eq(memory_engine_reclaims(solo.engine, STORAGE_DATA), 0);
    range_size_received(script_find(RANGE), 4096 * KIB * KIB);
    cr_assert_eq(memory_engine_reclaims(solo.engine, STORAGE_DATA), 1);
}

/* Reading gigabytes between any two merges would hold them up for hours. */
Test(range_size, the_sizes_of_merged_ranges_add_up_if_both_are_known) {
    lead(0);
    struct range_replica *left = script_find(RANGE);
    struct range_replica *right = script_create(script_range(4, "t", "x", "v"));
    range_size_received(left, 3 * KIB * KIB);
    range_size_received(right, 2 * KIB * KIB);
    range_size_merged(left, right);
    cr_assert(left->figures.size_measured && left->figures.approximate_bytes == 5 * KIB * KIB);
    range_size_reset(right, 2 * KIB * KIB);
    range_size_merged(left, right);
    cr_assert_not(left->figures.size_measured);
}

/* Each tick brings more than an ordinary step of the survey reads. */
Test(range_size, a_range_that_grows_fast_at_its_end_splits) {
    lead(0);
    write_rows((struct rows){"d", 0, 6, 512 * KIB});
    range_size_reset(script_find(RANGE), 0);
    solo.store->config.split_bytes = 4096 * KIB;
    for (unsigned i = 1; i <= 12; i++) {
        if (!slice_equal(slice_from_buf(&script_find(RANGE)->descriptor.end), SLICE_LITERAL("t")))
            return;
        write_rows((struct rows){"d", 6 * i, 6, 512 * KIB});
        script_jump(TICK_US);
    }
    cr_assert_fail("the survey never ends");
}
