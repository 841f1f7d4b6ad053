/* Logs that are kept instead of snapshots (range/snapshot/long_log.c), and snapshots that are sent
 * instead of the log to a full node (shrink.c). */
#include <criterion/criterion.h>
#include <stdio.h>

#include "raft/reluctance.h"
#include "range/disk_room.h"
#include "range/worker/worker.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/cluster.h"

#define SECOND UINT64_C(1000000)
#define MIB (UINT64_C(1) << 20)
#define PLENTY (1000 * MIB)
#define KEPT UINT64_C(20)
#define ROW_BYTES 32768U

static struct cluster *cluster;
static uint64_t straggler;

static void give_room(uint64_t node, uint64_t bytes) {
    range_store_set_disk_room(
        cluster_store(cluster, node),
        (struct range_disk_room){.long_logs = true, .log_bytes = bytes, .spare_bytes = bytes});
}

static void change_rows(enum txn_op_kind kind, uint32_t count) {
    static const uint8_t value[ROW_BYTES];
    for (uint32_t i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "k%u", i); /* it fits */
        struct txn_op op = {.kind = kind, .key = slice_from_text(key)};
        if (kind == TXN_OP_PUT) op.value = slice_make(value, sizeof(value));
        struct buf command = cluster_command(&(struct txn_command){.op_count = 1, .ops = &op});
        (void)cluster_write(cluster, 1, slice_from_buf(&command));
        buf_done(&command);
    }
}

static void write_entries(uint32_t count, size_t value_bytes) {
    static const uint8_t value[ROW_BYTES];
    struct buf command = cluster_put(SLICE_LITERAL("hot"), slice_make(value, value_bytes));
    for (uint32_t i = 0; i < count; i++)
        (void)cluster_write(cluster, 1, slice_from_buf(&command));
    buf_done(&command);
}

static void start_with(struct cluster_config config, uint32_t rows) {
    log_set_level(LOG_NONE);
    config.version = CLUSTER_VERSION_NEWEST;
    config.log_compact_step = 1;
    config.quiesce_ticks = 15;
    cluster = cluster_new(&config);
    straggler = (cluster_wait_leader(cluster, 1) % 3) + 1;
    for (uint64_t node = 1; node <= 3; node++)
        give_room(node, PLENTY);
    change_rows(TXN_OP_PUT, rows);
    cr_assert(cluster_converge(cluster, SECOND));
}

/* A range of so many rows, whose straggler is down. */
static void start(uint32_t rows) {
    struct cluster_config config = cluster_config_default(3);
    config.log_entries_kept = config.log_snapshot_entries = KEPT;
    start_with(config, rows);
    write_entries(100, 1); /* the rows leave the log */
    cluster_kill(cluster, straggler);
}

static void stop(void) {
    cluster_free(cluster);
}

TestSuite(range_long_log, .fini = stop, .timeout = 300);

static uint64_t leader(void) {
    return cluster_wait_leader(cluster, 1);
}

static uint64_t other_follower(void) {
    return 1 + 2 + 3 - leader() - straggler;
}

static struct range_replica *replica_on(uint64_t node) {
    return range_worker_find(range_store_owner(cluster_store(cluster, node), 1), 1);
}

static uint64_t held(uint64_t node) {
    const struct raft_log *log = &replica_on(node)->host.log;
    return log->last_index + 1 - log->first_index;
}

static void bring_back(uint64_t node) {
    cluster_start(cluster, node);
    give_room(node, PLENTY);
}

static bool has_had_snapshot(void) {
    return replica_on(straggler)->snapshots->finished != 0;
}

static bool needs_snapshot(void) {
    bring_back(straggler);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    return has_had_snapshot();
}

Test(range_long_log, a_follower_catches_up_from_it_and_the_idle_range_then_cuts_it) {
    start(32);
    write_entries(RANGE_COMPACT_TURN_MAX + 200, 1);
    cr_assert_not(needs_snapshot());
    cluster_run_us(cluster, SECOND);
    for (uint64_t node = 1; node <= 3; node++) {
        cr_assert_leq(held(node), KEPT);
        cr_assert_eq(cluster_store(cluster, node)->room.held_log_bytes, 0);
        cluster_check_durable(replica_on(node)->worker);
    }
}

Test(range_long_log, it_outlasts_a_change_of_leader_and_a_restart) {
    start(32);
    write_entries(400, 500);
    const uint64_t first = leader();
    const uint64_t second = other_follower();
    range_store_transfer(cluster_store(cluster, first), 1, second);
    cluster_run_us(cluster, SECOND);
    cr_assert_eq(leader(), second);
    cluster_kill(cluster, first);
    bring_back(first);
    cr_assert_geq(replica_on(first)->log_bytes, UINT64_C(400) * 500);
    write_entries(50, 1);
    range_store_transfer(cluster_store(cluster, leader()), 1, first);
    cluster_run_us(cluster, SECOND);
    write_entries(50, 1);
    cr_assert_eq(leader(), first);
    cr_assert_not(needs_snapshot());
}

Test(range_long_log, one_that_has_become_dearer_than_a_snapshot_stays_short) {
    start(2);
    write_entries(50, 1);
    cr_assert_geq(held(leader()), 50);
    range_store_transfer(cluster_store(cluster, leader()), 1, other_follower());
    write_entries(200, 1);
    for (int i = 0; i < 50; i++) {
        write_entries(1, 1);
        cr_assert_leq(held(leader()), KEPT);
    }
    cr_assert(needs_snapshot());
}

Test(range_long_log, each_node_gives_it_up_when_its_disk_fills) {
    start(32);
    write_entries(100, 1);
    give_room(other_follower(), 0);
    cluster_run_us(cluster, SECOND);
    cr_assert(held(other_follower()) <= KEPT && held(leader()) >= 100);
    give_room(leader(), 0);
    cluster_run_us(cluster, SECOND);
    cr_assert_leq(held(leader()), KEPT);
    cr_assert(needs_snapshot());
}

Test(range_long_log, an_erasure_leaves_nothing_of_it) {
    start(32);
    write_entries(100, 1);
    cr_assert_not(needs_snapshot());
    cluster_run_us(cluster, SECOND / 100);
    for (uint64_t node = 1; node <= 3; node++) {
        range_tidy(replica_on(node)->worker, SLICE_LITERAL("hot"));
        cr_assert_eq(held(node), 0);
    }
}

/* Else it would count as caught up, and could be made the leader, long before it can serve. */
Test(range_long_log, a_follower_takes_it_no_faster_than_it_applies_it) {
    struct cluster_config config = cluster_config_default(3);
    config.log_entries_kept = KEPT;
    config.apply_round_commands = 1;
    config.work_us = 200;
    start_with(config, 32);
    cluster_kill(cluster, straggler);
    write_entries(1100, ROW_BYTES);
    bring_back(straggler);
    const uint64_t last = raft_commit_index(replica_on(leader())->raft);
    const struct range_replica *replica = replica_on(straggler);
    for (int step = 0; replica->applied.applied.index < last; step++) {
        cr_assert_lt(step, 10000);
        cr_assert_leq(replica->host.log.last_index - replica->applied.applied.index, 400);
        cluster_run_us(cluster, SECOND / 1000);
    }
    cr_assert_not(has_had_snapshot());
    cluster_run_us(cluster, SECOND);
    cr_assert_gt(memory_engine_reclaims(cluster_engine(cluster, leader()), STORAGE_RAFT), 0);
}

/* A replica ignores TimeoutNow until it has applied its promotion; a reluctant one does the same.
 * Writes would wait for the whole election timeout. */
Test(range_long_log, the_target_of_a_transfer_takes_over_as_soon_as_it_can) {
    struct cluster_config config = cluster_config_default(3);
    config.election_ticks = 100;
    start_with(config, 1);
    raft_set_reluctant(replica_on(straggler)->raft, true);
    range_store_transfer(cluster_store(cluster, leader()), 1, straggler);
    cluster_run_us(cluster, SECOND / 4);
    cr_assert_neq(leader(), straggler);
    raft_set_reluctant(replica_on(straggler)->raft, false);
    cluster_run_us(cluster, SECOND / 4);
    cr_assert_eq(leader(), straggler);
}

/* ---- a full follower, which is stuck behind new data ---- */

static void start_full(void) {
    struct cluster_config config = cluster_config_default(3);
    config.retention_ms = 500;
    start_with(config, 64);
    range_store_set_room(cluster_store(cluster, straggler), RANGE_ROOM_NONE, SLICE_EMPTY);
    cluster_run_us(cluster, SECOND);
    write_entries(1, 1);
}

Test(range_long_log, a_full_follower_gets_deletions_by_a_snapshot) {
    start_full();
    change_rows(TXN_OP_DELETE, 40);
    cr_assert(cluster_converge(cluster, 20 * SECOND));
    cr_assert(has_had_snapshot());
    cr_assert_lt(replica_on(straggler)->figures.approximate_bytes, MIB);
}

Test(range_long_log, a_full_follower_loses_no_log_while_the_range_stays_large) {
    start_full();
    change_rows(TXN_OP_DELETE, 4);
    cr_assert_not(cluster_converge(cluster, 20 * SECOND));
    range_store_set_room(cluster_store(cluster, straggler), RANGE_ROOM_ROOMY, SLICE_EMPTY);
    cr_assert(cluster_converge(cluster, SECOND));
    cr_assert_not(has_had_snapshot());
}

Test(range_long_log, a_snapshot_that_does_not_fit_is_seldom_tried_and_a_later_one_is_taken) {
    start_full();
    give_room(straggler, MIB);
    const uint64_t hash = cluster_hash(cluster, straggler, 1);
    change_rows(TXN_OP_DELETE, 24);
    uint32_t attempts = 0;
    uint64_t last_id = 0;
    for (uint64_t us = 0; us < 20 * SECOND; us += 100) {
        const struct range_snapshot_receive *receive = replica_on(straggler)->snapshots->receive;
        attempts += receive && receive->snapshot_id != last_id;
        if (receive) last_id = receive->snapshot_id;
        cluster_run_us(cluster, 100);
    }
    cr_assert_eq(attempts, 2, "%u", attempts);
    cr_assert_eq(cluster_hash(cluster, straggler, 1), hash);
    change_rows(TXN_OP_DELETE, 60);
    cr_assert(cluster_converge(cluster, 40 * SECOND));
}
