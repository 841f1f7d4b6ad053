/* Keys that commit together stay in one range, beyond the size and the load that split others. */
#include "base/control/cohesive_size.h"
#include "tests/range/harness/script.h"

#define RANGE 2U
#define ROW_BYTES 500U

static unsigned written;

static void hear_sizes(const char *cohesive_size) {
    struct buf list = {0};
    settings_list_add(&list, SLICE_LITERAL(SETTING_RANGE_SIZE), SLICE_LITERAL("512KiB"));
    if (cohesive_size) settings_list_add(&list, COHESIVE_SIZE_KEY, slice_from_text(cohesive_size));
    range_store_set_settings(solo.store, slice_from_buf(&list));
    buf_done(&list);
}

static void setup(void) {
    script_init();
    solo.store->config.follows_range_size = solo.config.follows_range_size = true;
    hear_sizes("2MiB");
    script_elect(script_create(script_range(RANGE, "c", "t", "v")));
}

TestSuite(range_cohesion, .init = setup, .fini = script_done, .timeout = 120);

static bool is_whole(void) {
    return slice_equal(slice_from_buf(&script_find(RANGE)->descriptor.end), SLICE_LITERAL("t"));
}

/* Fifty writes a second, each of a row under "d" and one under `second`, until the range splits. */
static void write_pairs(char second, unsigned count, size_t row_bytes) {
    const struct slice value = slice_from_text(solo_text('v', row_bytes));
    for (unsigned i = 0; i < count && is_whole(); i++) {
        const unsigned number = 2 * (++written * 7919 % 10007);
        struct txn_op ops[] = {
            {.kind = TXN_OP_PUT, .key = slice_from_text(solo_key('d', number)), .value = value},
            {.kind = TXN_OP_PUT,
             .key = slice_from_text(solo_key(second, number + 1)),
             .value = value}};
        struct range_request request =
            solo_command((struct txn_command){.op_count = 2, .ops = ops});
        request.range_id = RANGE;
        SOLO_EXPECT(script_ask(script_find(RANGE), request), RANGE_REPLY_OK);
        script_forget();
        script_pass(SECOND_US / 50);
    }
}

static void write_kib(char second, unsigned kib) {
    write_pairs(second, kib / 4, 4 * ROW_BYTES);
    script_pass(2 * SECOND_US);
}

static void grow_whole(void) {
    write_kib('e', 800);
    cr_assert(is_whole() && solo_status(RANGE).kept_whole);
}

Test(range_cohesion, independent_keys_split_at_the_range_size) {
    write_kib('d', 600);
    cr_assert_not(is_whole());
}

Test(range_cohesion, keys_that_commit_together_split_at_the_larger_size) {
    write_kib('e', 1900);
    cr_assert(is_whole() && !solo_status(RANGE).oversized);
    write_kib('e', 500);
    cr_assert_not(is_whole());
    cr_assert(script_find(SCRIPT_FIRST_ID)->range_state.cohesive, "until it has its own verdict");
}

Test(range_cohesion, the_verdict_outlasts_a_restart_and_a_trickle_of_other_writes) {
    grow_whole();
    script_restart();
    hear_sizes("2MiB");
    script_elect(script_find(RANGE));
    write_pairs('d', 500, 1);
    cr_assert(is_whole() && solo_status(RANGE).kept_whole);
}

Test(range_cohesion, the_verdict_follows_a_new_workload) {
    grow_whole();
    write_kib('d', 1100);
    cr_assert_not(is_whole());
}

Test(range_cohesion, a_size_that_is_set_for_the_cluster_stands) {
    grow_whole();
    hear_sizes(NULL);
    script_pass(5 * SECOND_US);
    cr_assert_not(is_whole());
}

Test(range_cohesion, a_size_that_is_set_for_the_node_stands) {
    grow_whole();
    solo.store->config.follows_range_size = false;
    solo.store->config.split_bytes = solo.store->settings.range_bytes;
    script_pass(5 * SECOND_US);
    cr_assert_not(is_whole());
}

Test(range_cohesion, an_ordered_split_does_not_wait_for_the_range_to_be_read) {
    grow_whole();
    solo.background_held = true;
    range_store_order(
        solo.store,
        &(struct range_order){.operator_id = 1,
                              .range_id = RANGE,
                              .kind = RANGE_ORDER_SPLIT,
                              .span_version = script_find(RANGE)->descriptor.epoch.span_version});
    script_pass(SECOND_US);
    cr_assert_not(is_whole());
}

Test(range_cohesion, no_verdict_enters_the_log_before_the_node_is_informed) {
    solo.store->is_informed = false;
    write_kib('e', 600);
    cr_assert(is_whole() && !script_find(RANGE)->range_state.cohesive);
}

static void load_whole(void) {
    solo.store->config.split_operations_per_s = 20;
    solo.store->config.weighs_load_splits = true;
    write_pairs('e', 600, 1);
    cr_assert(is_whole() && solo_status(RANGE).kept_whole);
}

Test(range_cohesion, load_splits_only_independent_keys) {
    load_whole();
    write_pairs('d', 1100, 1);
    cr_assert_not(is_whole());
}

Test(range_cohesion, a_load_that_is_set_for_the_node_stands) {
    load_whole();
    solo.store->config.weighs_load_splits = false;
    write_pairs('e', 600, 1);
    cr_assert_not(is_whole());
}

Test(range_cohesion, work_saturates_a_worker_and_a_slow_disk_does_not) {
    struct range_worker *worker = script_find(RANGE)->worker;
    for (uint64_t percent = 20; percent <= 80; percent += 60) {
        for (unsigned second = 0; second < 12; second++) {
            worker->worked_total_us += percent * SECOND_US / 100;
            worker->sync_total_us += (100 - percent) * SECOND_US / 100;
            script_pass(SECOND_US);
        }
        cr_assert_eq(solo_status(RANGE).worker_saturated, percent == 80);
        cr_assert_eq(range_store_idle_workers(solo.store),
                     solo.store->worker_count - (percent == 80));
    }
}
