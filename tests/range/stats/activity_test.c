/* What a node tells the console: each write once, keys by their share, and none that is secret. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"
#include "txn/journal/entry.h"

static void put(struct cluster *cluster, const char *name) {
    struct buf command = cluster_put(cluster_key(1, name), SLICE_LITERAL("v"));
    (void)cluster_write(cluster, 1, slice_from_buf(&command)); /* asserts that it was decided */
    buf_done(&command);
}

Test(range_activity, a_write_counts_once_at_its_leader) {
    struct cluster_config config = cluster_config_default(1);
    struct cluster *cluster = cluster_new(&config);
    uint64_t leader = cluster_wait_leader(cluster, 1);
    for (int i = 0; i < 5; i++)
        put(cluster, "group/secret");
    cr_assert(cluster_converge(cluster, 1000000));
    for (uint64_t node = 1; node <= 3; node++) {
        struct range_activity activity;
        range_store_take_activity(cluster_store(cluster, node), &activity);
        const struct key_counts *keys = &activity.keys[RANGE_WRITES];
        cr_assert_eq(activity.operations[RANGE_WRITES], node == leader ? 5 : 0);
        cr_assert_eq(keys->count, node == leader);
        if (node == leader)
            cr_assert(slice_equal(key_count_key(keys->items), SLICE_LITERAL("r0001/group/secret")));
        range_activity_done(&activity);
        range_store_take_activity(cluster_store(cluster, node), &activity);
        cr_assert_eq(activity.operations[RANGE_WRITES], 0, "it was taken");
    }
    cluster_free(cluster);
}

static void expect_sampled_as(struct range_store *store, struct slice first, struct slice second,
                              struct slice record) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = first}, {.kind = TXN_OP_PUT, .key = second}};
    const struct txn_command command = {.op_count = 2, .ops = ops};
    for (int i = 0; i < 100; i++)
        range_activity_write(store->workers[0], &command, &(struct txn_outcome){0});
    struct range_activity activity;
    range_store_take_activity(store, &activity);
    const struct key_counts *keys = &activity.keys[RANGE_WRITES];
    cr_assert_eq(keys->count, record.len > 0 ? 1 : 2);
    cr_assert(slice_equal(key_count_key(keys->items), record.len > 0 ? record : first));
    range_activity_done(&activity);
}

Test(range_activity, fields_that_are_written_together_count_as_their_record_but_rows_do_not) {
    struct cluster_config config = cluster_config_default(4);
    struct cluster *cluster = cluster_new(&config);
    struct range_store *store = cluster_store(cluster, 1);
#define EXPECT(first, second, record) \
    expect_sampled_as(store, SLICE_LITERAL(first), SLICE_LITERAL(second), SLICE_LITERAL(record))
    EXPECT("issuer/A/exposure", "issuer/A/r17", "issuer/A/");
    EXPECT("fs/inode/7/mode", "fs/inode/7/size", "fs/inode/7/");
    EXPECT("\2i\0\2A\0\2sum\0", "\2i\0\2A\0\25\7", "\2i\0\2A\0");
    EXPECT("fs/inode/7/size", "fs/inode/8/size", "");
    EXPECT("\2fs\0\2inode\0\25\7", "\2fs\0\2inode\0\25\10", "");
    EXPECT("issuer/A/exposure", "party/B/exposure", "");
#undef EXPECT
    cluster_free(cluster);
}

/* The early key must not count for more because samples were cheap then. */
Test(range_activity, samples_are_bounded_and_fair) {
    struct cluster_config config = cluster_config_default(2);
    struct cluster *cluster = cluster_new(&config);
    struct range_store *store = cluster_store(cluster, 1);
    struct range_worker_activity *noted = store->workers[0]->activity;
    for (int i = 0; i < 400000; i++) {
        if (range_activity_count(noted, RANGE_READS))
            range_activity_sample(noted, RANGE_READS, slice_from_text(i < 100000 ? "a" : "b"));
        if (i % 1000 == 0) cr_assert_lt(noted->samplers[RANGE_READS].count, RANGE_SAMPLES_MAX);
    }
    struct range_activity activity;
    range_store_take_activity(store, &activity);
    cr_assert_eq(activity.keys[RANGE_READS].count, 2);
    cr_assert_float_eq(activity.keys[RANGE_READS].items[0].count, 100000, 25000);
    cr_assert_float_eq(activity.keys[RANGE_READS].items[1].count, 300000, 25000);
    range_activity_done(&activity);
    cluster_free(cluster);
}

Test(range_activity, a_journal_counts_towards_its_counter) {
    struct cluster_config config = cluster_config_default(3);
    struct cluster *cluster = cluster_new(&config);
    struct range_store *store = cluster_store(cluster, 1);
    struct range_worker_activity *noted = store->workers[0]->activity;
    struct arena arena = {0};
    for (uint64_t version = 1; version <= 4; version++) {
        struct slice key =
            txn_journal_key(&arena, SLICE_LITERAL("cash"), (struct txn_journal_name){version, 0});
        key.len += version % 2; /* directly behind the entry */
        if (range_activity_count(noted, RANGE_READS))
            range_activity_sample(noted, RANGE_READS, key);
    }
    struct range_activity activity;
    range_store_take_activity(store, &activity);
    cr_assert_eq(activity.keys[RANGE_READS].count, 1);
    cr_assert(slice_equal(key_count_key(activity.keys[RANGE_READS].items), SLICE_LITERAL("cash")));
    range_activity_done(&activity);
    arena_done(&arena);
    cluster_free(cluster);
}

static void expect_slow_write(struct cluster *cluster, const char *key) {
    struct range_activity activity;
    uint64_t sum_us = 0;
    put(cluster, "secret");
    range_store_take_activity(cluster_store(cluster, cluster_leader(cluster, 1)), &activity);
    cr_assert_eq(activity.slow_count, 1);
    cr_assert_str_eq(activity.slow[0].key, key);
    for (uint32_t i = 0; i < RANGE_SLOW_STAGES; i++)
        sum_us += activity.slow[0].stage_us[i];
    cr_assert(sum_us >= 5000 && sum_us == activity.slow[0].total_us);
    range_activity_done(&activity);
}

Test(range_activity, the_key_of_a_slow_write_is_redacted_as_in_the_log) {
    struct cluster_config config = cluster_config_default(3);
    config.sync_us = 5000;
    config.slow_us = 2000;
    log_set_level(LOG_NONE);
    struct cluster *cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    expect_slow_write(cluster, "redacted:12B");
    log_set_user_keys(true);
    expect_slow_write(cluster, "r0001/secret");
    cluster_free(cluster);
}
