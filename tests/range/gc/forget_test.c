/* Forgetting: history is as long as the retention, on every replica, and what is needed stays. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_forget, .init = quiet, .timeout = 60);

static struct cluster *new_cluster(uint64_t seed, uint64_t retention_ms) {
    struct cluster_config config = cluster_config_default(seed);
    config.retention_ms = retention_ms;
    config.quiesce_ticks = 15;
    struct cluster *cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, SECOND / 10);
    return cluster;
}

static void write_key(struct cluster *cluster, const char *name, enum txn_op_kind kind,
                      const char *request_id) {
    struct txn_op op = {
        .kind = kind, .key = cluster_key(1, name), .value = slice_from_text("value")};
    struct txn_command command = {
        .request_id = slice_from_text(request_id), .op_count = 1, .ops = &op};
    struct buf encoded = cluster_command(&command);
    cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&encoded)).result, TXN_DONE);
    buf_done(&encoded);
}

/* Rows of the data family, after the engine was given every chance to drop some. */
static size_t count_rows(struct cluster *cluster, uint64_t node) {
    struct storage_engine *engine = cluster_engine(cluster, node);
    size_t count = 0;
    struct storage_batch *empty = storage_batch_new(engine);
    cr_assert_eq(storage_write(engine, empty, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(empty);
    cr_assert_eq(storage_reclaim(engine, &(struct storage_span){.family = STORAGE_DATA}),
                 STATUS_OK);
    cr_assert_eq(storage_reclaim(engine, &(struct storage_span){.family = STORAGE_META}),
                 STATUS_OK);
    struct storage_iterator *iterator =
        storage_iterator_new(engine, NULL, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    for (storage_iterator_seek_first(iterator); storage_iterator_valid(iterator);
         storage_iterator_next(iterator))
        count++;
    storage_iterator_free(iterator);
    return count;
}

static const struct range_replica *replica_on(struct cluster *cluster, uint64_t node) {
    struct range_store *store = cluster_store(cluster, node);
    return range_worker_find(range_store_owner(store, 1), 1);
}

/* A key that is overwritten costs the disk of its retention; then of one version. */
Test(range_forget, superseded_versions_go_after_the_retention) {
    struct cluster *cluster = new_cluster(1, 2000);
    for (int i = 0; i < 20; i++)
        write_key(cluster, "a", TXN_OP_PUT, "");
    cluster_run_us(cluster, SECOND);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(count_rows(cluster, node), 20, "too early");
    cluster_run_us(cluster, 4 * SECOND);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(count_rows(cluster, node), 1);
    cr_assert(cluster_converge(cluster, SECOND));
    cluster_free(cluster);
}

/* A queue that was emptied leaves nothing behind. A retry of what filled it is still known. */
Test(range_forget, deleted_keys_go_with_everything) {
    struct cluster *cluster = new_cluster(2, 1000);
    char name[16];
    write_key(cluster, "a", TXN_OP_PUT, "");
    for (int i = 0; i < 50; i++) {
        (void)snprintf(name, sizeof(name), "q%02d", i);
        write_key(cluster, name, TXN_OP_INSERT, name);
        write_key(cluster, name, TXN_OP_DELETE, "");
    }
    cluster_run_us(cluster, 5 * SECOND);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(count_rows(cluster, node), 1);
    write_key(cluster, "q07", TXN_OP_INSERT, "q07");
    cr_assert_not(cluster_read(cluster, 1, cluster_key(1, "q07"), &(struct buf){0}),
                  "it was done before, and deleted since");
    cr_assert(cluster_converge(cluster, SECOND));
    cluster_free(cluster);
}

/* A range without history is left alone: nothing is in its log, nobody is woken. */
Test(range_forget, ranges_come_to_rest) {
    struct cluster *cluster = new_cluster(3, 1000);
    struct range_status before, after;
    write_key(cluster, "a", TXN_OP_PUT, "");
    write_key(cluster, "a", TXN_OP_DELETE, "");
    cluster_run_us(cluster, 10 * SECOND);
    cr_assert(cluster_status(cluster, 1, 1, &before));
    cr_assert(before.quiet);
    cluster_run_us(cluster, 20 * SECOND);
    cr_assert(cluster_status(cluster, 1, 1, &after));
    cr_assert(after.quiet);
    cr_assert_eq(before.applied_index, after.applied_index);
    cr_assert_lt(after.applied_index, RANGE_INITIAL_INDEX + 12);
    cluster_free(cluster);
}

/* Who holds history, as a back-up does, finds it. */
Test(range_forget, history_that_is_held_stays) {
    struct cluster *cluster = new_cluster(4, 1000);
    for (uint64_t node = 1; node <= 3; node++)
        range_store_hold_history(cluster_store(cluster, node), 1);
    for (int i = 0; i < 5; i++)
        write_key(cluster, "a", TXN_OP_PUT, "");
    cluster_run_us(cluster, 5 * SECOND);
    cr_assert_eq(count_rows(cluster, 1), 5);
    for (uint64_t node = 1; node <= 3; node++)
        range_store_hold_history(cluster_store(cluster, node), 0);
    cluster_run_us(cluster, 5 * SECOND);
    cr_assert_eq(count_rows(cluster, 1), 1);
    cluster_free(cluster);
}

static uint64_t durable_safe_point(struct cluster *cluster, uint64_t node) {
    uint8_t key[RANGE_RECORD_KEY_BYTES];
    struct buf bytes = {0};
    struct range_replica_record record;
    range_record_key(key, 1);
    cr_assert_eq(memory_engine_peek(cluster_engine(cluster, node), true, STORAGE_META,
                                    slice_make(key, sizeof(key)), &bytes),
                 STATUS_OK);
    cr_assert_eq(range_replica_record_decode(slice_from_buf(&bytes), &record), STATUS_OK);
    range_descriptor_done(&record.descriptor);
    buf_done(&bytes);
    return record.range_state.safe_point;
}

/* What an engine drops does not come back with a power cut, the position does go back: so it hears
 * only of safe points that are durable. */
Test(range_forget, engines_hear_of_durable_safe_points_only) {
    struct cluster *cluster = new_cluster(5, 200);
    uint64_t told = 0;
    for (int i = 0; i < 3000; i++) {
        if (i % 40 == 0) write_key(cluster, "a", TXN_OP_PUT, "");
        cluster_run_us(cluster, 500);
        for (uint64_t node = 1; node <= 3; node++) {
            told = replica_on(cluster, node)->forgetting->engine_safe_point;
            cr_assert_leq(told, durable_safe_point(cluster, node));
        }
    }
    cr_assert_gt(told, 0);
    cluster_free(cluster);
}

/* A sync of one worker says nothing of what another one has applied since. */
Test(range_forget, migration_neither_hastens_nor_loses_a_safe_point) {
    struct cluster_config config = cluster_config_default(10);
    config.retention_ms = 200;
    config.workers = 2;
    struct cluster *cluster = cluster_new(&config);
    uint32_t migrations = 0;
    for (int i = 0; i < 3000; i++) {
        if (i < 1000 && i % 200 == 0) write_key(cluster, "a", TXN_OP_PUT, "");
        cluster_run_us(cluster, 1000);
        for (uint64_t node = 1; node <= 3; node++) {
            const struct range_replica *replica = replica_on(cluster, node);
            cr_assert_leq(replica->forgetting->engine_safe_point,
                          durable_safe_point(cluster, node));
            if (i < 1500 && i % 30 == 0)
                migrations += range_migration_begin(replica->worker, 1, 1 - replica->worker->index);
        }
    }
    cr_assert_gt(migrations, 100);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(count_rows(cluster, node), 1);
    cluster_free(cluster);
}

/* A transaction may commit as early as at its lock, in a busy range as in an idle one. */
Test(range_forget, safe_point_stays_below_the_lowest_lock) {
    for (int busy = 0; busy < 2; busy++) {
        struct cluster *cluster = new_cluster(11, 200);
        const char *names[] = {"y", "x"};
        uint64_t locked[2];
        for (int i = 0; i < 2; i++)
            locked[i] = cluster_lock(cluster, 1, cluster_key(1, names[i]));
        for (int i = 0; i < 2; i++) {
            for (int step = 0; step < 20; step++) {
                if (busy) write_key(cluster, "a", TXN_OP_PUT, "");
                cluster_run_us(cluster, SECOND / 20);
            }
            cr_assert_lt(replica_on(cluster, 1)->range_state.safe_point, locked[i]);
            cluster_release(cluster, 1, cluster_key(1, names[i]), locked[i]);
        }
        cluster_run_us(cluster, SECOND);
        cr_assert_gt(replica_on(cluster, 1)->range_state.safe_point, locked[1]);
        cluster_free(cluster);
    }
}

/* The engine's snapshots do not keep what it may drop: it hears of nothing new while one is read.
 */
Test(range_forget, a_snapshot_under_way_holds_the_engine_back) {
    struct cluster_config config = cluster_config_default(6);
    config.retention_ms = 500;
    config.log_entries_kept = config.log_compact_step = 1;
    config.log_snapshot_entries = 100000;
    struct cluster *cluster = cluster_new(&config);
    uint64_t leader = cluster_wait_leader(cluster, 1), follower = leader % 3 + 1;
    cluster_isolate(cluster, follower, true);
    for (int i = 0; i < 20; i++)
        write_key(cluster, "a", TXN_OP_PUT, "");
    cluster_drop_snapshots(cluster, true);
    cluster_heal(cluster);
    cluster_run_us(cluster, SECOND / 5);
    cr_assert(range_snapshot_reads(replica_on(cluster, leader)->worker,
                                   &replica_on(cluster, leader)->descriptor));
    uint64_t told = replica_on(cluster, leader)->forgetting->engine_safe_point;
    for (int i = 0; i < 20; i++) {
        write_key(cluster, "a", TXN_OP_PUT, "");
        cluster_run_us(cluster, SECOND / 10);
    }
    const struct range_replica *replica = replica_on(cluster, leader);
    cr_assert_gt(replica->range_state.safe_point, told);
    cr_assert_eq(replica->forgetting->engine_safe_point, told);
    cluster_drop_snapshots(cluster, false);
    cr_assert(cluster_converge(cluster, 20 * SECOND));
    cluster_free(cluster);
}

static void write_many(struct cluster *cluster, enum txn_op_kind kind, uint32_t from,
                       uint32_t count) {
    char names[100][16];
    struct txn_op ops[100];
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "q%05u", from + i);
        ops[i] = (struct txn_op){.kind = kind, .key = slice_from_text(names[i])};
    }
    struct txn_command command = {.op_count = count, .ops = ops};
    struct buf encoded = cluster_command(&command);
    cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&encoded)).result, TXN_DONE);
    buf_done(&encoded);
}

/* While a leader hands over it proposes nothing. What its search finds then is looked for again. */
Test(range_forget, a_search_that_was_disturbed_leaves_nothing) {
    struct cluster *cluster = new_cluster(8, 2000);
    uint64_t leader = cluster_leader(cluster, 1), other = leader % 3 + 1;
    write_key(cluster, "a", TXN_OP_PUT, "");
    for (uint32_t i = 0; i < 5000; i += 100) {
        write_many(cluster, TXN_OP_PUT, i, 100);
        write_many(cluster, TXN_OP_DELETE, i, 100);
    }
    while (replica_on(cluster, leader)->forgetting->sweep_safe_point == 0)
        cluster_run_us(cluster, 1000);
    cluster_isolate(cluster, other, true);
    range_store_transfer(cluster_store(cluster, leader), 1, other);
    cluster_run_us(cluster, SECOND / 2);
    cr_assert_eq(cluster_leader(cluster, 1), leader);
    cluster_isolate(cluster, other, false);
    cluster_run_us(cluster, 10 * SECOND);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(count_rows(cluster, node), 1);
    cluster_free(cluster);
}

/* An entry removes a bounded number of keys. Should others have come between them meanwhile, some
 * are left, and nobody claims that there are none. */
Test(range_forget, keys_that_came_in_between_hide_nothing) {
    struct cluster *cluster = new_cluster(9, 1000);
    for (uint32_t i = 0; i < RANGE_SWEEP_APPLIED_MAX; i += 100)
        write_many(cluster, TXN_OP_PUT, i, 100);
    write_key(cluster, "a", TXN_OP_PUT, "");
    write_key(cluster, "a", TXN_OP_DELETE, "");
    struct range_replica *leader =
        (struct range_replica *)replica_on(cluster, cluster_leader(cluster, 1));
    while (leader->range_state.safe_point < leader->applied.last_commit_ts)
        cluster_run_us(cluster, 1000);
    struct buf last = buf_from_slice(cluster_key(1, "a"));
    struct range_safe_point change = {.swept = leader->range_state.safe_point,
                                      .first = slice_from_text("q"),
                                      .last = slice_from_buf(&last)};
    struct raft_log_id id;
    cr_assert_eq(range_safe_point_propose(leader, &change, &id), STATUS_OK);
    cluster_run_us(cluster, 5 * SECOND);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(count_rows(cluster, node), (RANGE_SWEEP_APPLIED_MAX / 100 + 1) * 100);
    buf_done(&last);
    cluster_free(cluster);
}

/* Who gets the keys with a snapshot does not know what was deleted among them, and looks. */
Test(range_forget, deletions_that_came_with_a_snapshot_are_swept) {
    struct cluster_config config = cluster_config_default(7);
    char name[16];
    config.retention_ms = 2000;
    config.log_entries_kept = config.log_compact_step = config.log_snapshot_entries = 4;
    struct cluster *cluster = cluster_new(&config);
    uint64_t leader = cluster_wait_leader(cluster, 1), follower = leader % 3 + 1;
    write_key(cluster, "a", TXN_OP_PUT, "");
    write_key(cluster, "b", TXN_OP_PUT, "");
    write_key(cluster, "b", TXN_OP_DELETE, "");
    cluster_run_us(cluster, 5 * SECOND);
    cr_assert_eq(count_rows(cluster, follower), 1);
    cluster_isolate(cluster, follower, true);
    for (int i = 0; i < 50; i++) {
        (void)snprintf(name, sizeof(name), "q%02d", i);
        write_key(cluster, name, TXN_OP_PUT, "");
        write_key(cluster, name, TXN_OP_DELETE, "");
    }
    cluster_isolate(cluster, follower, false);
    cr_assert(cluster_converge(cluster, SECOND));
    cr_assert_neq(replica_on(cluster, follower)->snapshots->finished, 0);
    for (int i = 0; i < 10 && cluster_wait_leader(cluster, 1) != follower; i++) {
        range_store_transfer(cluster_store(cluster, cluster_leader(cluster, 1)), 1, follower);
        cluster_run_us(cluster, SECOND / 20);
    }
    cr_assert_eq(cluster_leader(cluster, 1), follower);
    cluster_run_us(cluster, 6 * SECOND);
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(count_rows(cluster, node), 1);
    cluster_free(cluster);
}

/* One range that takes no entries does not keep the others of its worker from forgetting. */
Test(range_forget, goes_on_beside_a_range_that_is_stuck) {
    struct cluster_config config = cluster_config_default(1);
    config.retention_ms = 1000;
    config.nodes = config.replicas = config.workers = 1;
    config.ranges = 2;
    struct cluster *cluster = cluster_new(&config);
    struct buf command = cluster_put(cluster_key(2, "a"), SLICE_LITERAL("value"));
    cr_assert_eq(cluster_write(cluster, 2, slice_from_buf(&command)).result, TXN_DONE);
    range_worker_find(replica_on(cluster, 1)->worker, 2)->exclusive_index = UINT64_MAX;
    write_key(cluster, "a", TXN_OP_PUT, "");
    cluster_run_us(cluster, 4 * SECOND);
    cr_assert_gt(replica_on(cluster, 1)->range_state.safe_point, 0);
    buf_done(&command);
    cluster_free(cluster);
}
