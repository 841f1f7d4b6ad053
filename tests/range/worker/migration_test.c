/* Replicas that go from one worker of their node to another: nobody who asks notices. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "range/metrics.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"
#include "tests/seeds.h"
#include "txn/locks/locks.h"

#define SECOND 1000000u
#define WORKERS 3u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_migration, .init = quiet, .timeout = 60);

static struct cluster *cluster_of(uint64_t seed, uint32_t ranges) {
    struct cluster_config config = cluster_config_default(seed);
    config.workers = WORKERS;
    config.quiesce_ticks = seed % 2 == 0 ? 0 : 15;
    config.ranges = ranges;
    struct cluster *cluster = cluster_new(&config);
    for (uint32_t i = 1; i <= ranges; i++)
        cr_assert_neq(cluster_wait_leader(cluster, i), 0);
    cluster_run_us(cluster, SECOND / 10); /* all have applied an entry of their terms */
    return cluster;
}

static struct range_replica *replica_of(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    struct range_store *store = cluster_store(cluster, node);
    return range_worker_find(range_store_owner(store, range_id), range_id);
}

struct migration {
    struct range_store *store;
    uint64_t range_id;
    uint32_t to;
};

static bool is_there(void *ctx) {
    const struct migration *migration = ctx;
    return range_store_owner(migration->store, migration->range_id)->index == migration->to;
}

static struct migration begin(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    struct range_worker *worker = replica_of(cluster, node, range_id)->worker;
    struct migration migration = {cluster_store(cluster, node), range_id,
                                  (worker->index + 1) % WORKERS};
    cr_assert(range_migration_begin(worker, range_id, migration.to));
    return migration;
}

static void migrate(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    struct migration migration = begin(cluster, node, range_id);
    cr_assert(cluster_run_until(cluster, SECOND, is_there, &migration));
}

/* Commands that wait for a timestamp, for the log, and that are yet to come are all done, once, in
 * the same leadership. */
Test(range_migration, commands_go_along) {
    enum { COUNT = 40, ROUNDS = 12 };
    struct cluster *cluster = cluster_of(1, 1);
    uint64_t leader = cluster_leader(cluster, 1);
    uint64_t term = replica_of(cluster, leader, 1)->lead_term;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        struct cluster_call *calls[COUNT];
        struct migration migration = {0};
        for (uint32_t i = 0; i < COUNT; i++) {
            struct buf command = cluster_add(cluster_key(1, "k"), 1, SLICE_EMPTY);
            struct range_request request = {.kind = RANGE_WRITE,
                                            .range_id = 1,
                                            .timeout_us = SECOND,
                                            .command = slice_from_buf(&command)};
            calls[i] = cluster_send(cluster, leader, &request);
            buf_done(&command);
            cluster_run_us(cluster, 100);
            if (i == COUNT / 2) migration = begin(cluster, leader, 1);
        }
        for (uint32_t i = 0; i < COUNT; i++) {
            cr_assert(cluster_await(cluster, calls[i], SECOND));
            cr_assert_eq(calls[i]->reply.code, RANGE_REPLY_OK);
            cluster_call_free(cluster, calls[i]);
        }
        cr_assert(cluster_run_until(cluster, SECOND, is_there, &migration));
    }
    cr_assert_eq(cluster_read_number(cluster, 1, cluster_key(1, "k")), COUNT * ROUNDS);
    cr_assert_eq(replica_of(cluster, leader, 1)->lead_term, term);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

static uint64_t locks_beside(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    return txn_locks_count(replica_of(cluster, node, range_id)->worker->locks);
}

/* A lock and its part go to the other worker's table, and those of other ranges stay. */
Test(range_migration, locks_go_along) {
    struct cluster *cluster = cluster_of(1, 1 + WORKERS);
    const uint64_t moved = 1, stays = 1 + WORKERS; /* at one worker */
    uint64_t commit_ts = cluster_lock(cluster, moved, cluster_key(moved, "k"));
    cluster_lock(cluster, stays, cluster_key(stays, "k"));
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    for (uint64_t node = 1; node <= 3; node++) {
        cr_assert_eq(locks_beside(cluster, node, moved), 2);
        migrate(cluster, node, moved);
        cr_assert_eq(locks_beside(cluster, node, moved), 1);
        cr_assert_eq(locks_beside(cluster, node, stays), 1);
    }
    cluster_release(cluster, moved, cluster_key(moved, "k"), commit_ts);
    cr_assert_eq(cluster_read_number(cluster, moved, cluster_key(moved, "k")), 1);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    for (uint64_t node = 1; node <= 3; node++)
        cr_assert_eq(range_locks_count(cluster_store(cluster, node)), 1);
    cluster_free(cluster);
}

/* Two workers would stand still while they move. */
Test(range_migration, waits_while_its_worker_has_very_many_locks) {
    struct cluster *cluster = cluster_of(1, 1);
    struct txn_locks *locks = replica_of(cluster, 1, 1)->worker->locks;
    struct txn_lock lock = {.key = cluster_key(1, "k"), .kind = TXN_LOCK_READ};
    while (txn_locks_count(locks) <= RANGE_MIGRATION_LOCKS_MAX) {
        lock.ts = lock.locked_ts = lock.ts + 1;
        txn_locks_add(locks, &lock);
    }
    struct migration migration = begin(cluster, 1, 1);
    cr_assert_not(cluster_run_until(cluster, SECOND / 2, is_there, &migration));
    cr_assert_null(txn_locks_remove(locks, &lock));
    cr_assert(cluster_run_until(cluster, SECOND, is_there, &migration));
    cr_assert_eq(locks_beside(cluster, 1, 1), RANGE_MIGRATION_LOCKS_MAX);
    cluster_free(cluster);
}

/* A read that waits for a ReadIndex is answered by the worker that the range went to. */
Test(range_migration, reads_go_along) {
    struct cluster *cluster = cluster_of(2, 1);
    uint64_t leader = cluster_leader(cluster, 1);
    struct slice key = cluster_key(1, "k");
    struct range_request request = {.kind = RANGE_GET,
                                    .range_id = 1,
                                    .timeout_us = 2 * SECOND,
                                    .read_mode = RANGE_READ_INDEX,
                                    .keys = &key,
                                    .key_count = 1};
    for (uint64_t node = 1; node <= 3; node++)
        if (node != leader) cluster_cut(cluster, leader, node, true);
    struct cluster_call *call = cluster_send(cluster, leader, &request);
    cluster_run_us(cluster, 5000);
    cr_assert(!call->done);
    migrate(cluster, leader, 1);
    cluster_heal(cluster);
    cr_assert(cluster_await(cluster, call, SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

static struct cluster_call *read_now(struct cluster *cluster, uint64_t range_id) {
    struct slice key = cluster_key(range_id, "k");
    struct range_request request = {.kind = RANGE_GET,
                                    .range_id = range_id,
                                    .timeout_us = SECOND,
                                    .read_mode = RANGE_READ_AT,
                                    .at = RANGE_AT_NOW,
                                    .keys = &key,
                                    .key_count = 1};
    return cluster_send(cluster, 1, &request);
}

/* A timestamp that was asked for before a read came may be below acknowledged writes. The read
 * takes no such one: at its own worker (range 2), or at the one that it migrates to (range 1). */
Test(range_migration, reads_take_no_timestamp_from_before_they_came) {
    for (uint64_t range_id = 1; range_id <= 2; range_id++) {
        struct cluster_config config = cluster_config_default(7);
        config.nodes = 1;
        config.ranges = 2;
        config.workers = WORKERS;
        config.oracle_us = SECOND / 10;
        struct cluster *cluster = cluster_new(&config);
        cluster_run_us(cluster, SECOND);
        struct cluster_call *early = read_now(cluster, 2);
        cluster_run_us(cluster, SECOND / 50);
        struct cluster_call *late = read_now(cluster, range_id);
        cluster_run_us(cluster, SECOND / 50);
        migrate(cluster, 1, 1);
        cr_assert_eq(replica_of(cluster, 1, 1)->worker, replica_of(cluster, 1, 2)->worker);
        cr_assert_not(early->done);
        cr_assert(cluster_await(cluster, early, SECOND) && cluster_await(cluster, late, SECOND));
        cr_assert(early->reply.code == RANGE_REPLY_OK && late->reply.code == RANGE_REPLY_OK);
        cr_assert_gt(late->reply.as_of, early->reply.as_of);
        cluster_call_free(cluster, early);
        cluster_call_free(cluster, late);
        cluster_free(cluster);
    }
}

/* Whoever watches hears of what is written after the range has gone, and before. */
Test(range_migration, watches_go_along) {
    struct cluster *cluster = cluster_of(3, 1);
    uint64_t leader = cluster_leader(cluster, 1);
    struct buf command = cluster_put(cluster_key(1, "k"), slice_from_text("v"));
    uint64_t before = cluster_write(cluster, 1, slice_from_buf(&command)).commit_ts;
    struct range_watch_question watch = {.position.after = before};
    struct range_request request = {.kind = RANGE_WATCH,
                                    .range_id = 1,
                                    .timeout_us = 5 * SECOND,
                                    .start = cluster_key(1, "k"),
                                    .end = cluster_key(1, "l"),
                                    .watch = &watch};
    struct cluster_call *call = cluster_send(cluster, leader, &request);
    cluster_run_us(cluster, 5000);
    migrate(cluster, leader, 1);
    cr_assert(!call->done);
    uint64_t after = cluster_write(cluster, 1, slice_from_buf(&command)).commit_ts;
    cr_assert(cluster_await(cluster, call, SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cr_assert_eq(call->reply.watch->event_count, 1);
    cr_assert_eq(call->reply.watch->events[0].version, after);
    cluster_call_free(cluster, call);
    buf_done(&command);
    cluster_free(cluster);
}

/* How far it has applied was in a row that it shared with other ranges of its former worker, which
 * go on writing that row anew. */
Test(range_migration, position_survives_power_cuts) {
    struct cluster *cluster = cluster_of(4, 9);
    uint64_t leader = cluster_leader(cluster, 1);
    struct buf command = cluster_add(cluster_key(1, "k"), 1, SLICE_EMPTY);
    (void)cluster_write(cluster, 1, slice_from_buf(&command));
    uint32_t former = range_store_owner(cluster_store(cluster, leader), 1)->index;
    migrate(cluster, leader, 1);
    for (uint32_t i = 0; i < 50; i++)
        for (uint64_t other = 2; other <= 9; other++)
            if (other % WORKERS == former) {
                struct buf add = cluster_add(cluster_key(other, "k"), 1, SLICE_EMPTY);
                (void)cluster_write(cluster, other, slice_from_buf(&add));
                buf_done(&add);
            }
    cluster_crash(cluster, leader);
    cluster_start(cluster, leader);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cr_assert_eq(cluster_read_number(cluster, 1, cluster_key(1, "k")), 1);
    buf_done(&command);
    cluster_free(cluster);
}

/* A worker remembers keys that it has written. Another one has written them since. */
Test(range_migration, forgets_what_others_have_written_since) {
    struct cluster *cluster = cluster_of(5, 1);
    uint64_t leader = cluster_leader(cluster, 1);
    struct buf command = cluster_add(cluster_key(1, "k"), 1, SLICE_EMPTY);
    for (uint32_t i = 1; i <= 2 * WORKERS; i++) {
        (void)cluster_write(cluster, 1, slice_from_buf(&command));
        migrate(cluster, leader, 1);
    }
    cr_assert_eq(cluster_read_number(cluster, 1, cluster_key(1, "k")), 2 * WORKERS);
    buf_done(&command);
    cluster_free(cluster);
}

/* Nothing overtakes what waits in the mailbox of the former owner. */
Test(range_migration, messages_keep_their_order) {
    struct range_owners owners;
    _Atomic uint64_t queued = 1;
    range_owners_init(&owners, WORKERS);
    cr_assert_eq(range_owners_get(&owners, 4), 1);
    range_owners_move(&owners, 4, 2);
    cr_assert_eq(range_owners_get(&owners, 4), 2);
    cr_assert_not(range_owners_settled(&owners, 4));
    cr_assert_not(range_owners_move_messages(&owners, 4, &queued));
    cr_assert_eq(range_owners_route(&owners, 4), 1);
    queued = 0;
    cr_assert(range_owners_move_messages(&owners, 4, &queued));
    cr_assert_eq(range_owners_route(&owners, 4), 2);
    cr_assert(range_owners_settled(&owners, 4));
    range_owners_done(&owners);
}

static uint32_t used_workers(struct range_store *store) {
    uint32_t used = 0;
    for (uint32_t i = 0; i < WORKERS; i++)
        if (store->workers[i]->ranges.count > 0) used++;
    return used;
}

/* As if so many reads had been served in a second: ranges that have something to do are awake. */
static void pretend_reads(struct cluster *cluster, uint64_t node, uint64_t range_id,
                          uint64_t reads) {
    replica_of(cluster, node, range_id)->figures.reads_total += reads;
}

/* All ranges of a node that grew from one are at one worker at first. */
Test(range_migration, work_spreads_over_the_workers) {
    struct cluster *cluster = cluster_of(6, 1);
    uint64_t leader = cluster_leader(cluster, 1);
    uint64_t ids[6] = {1};
    for (uint32_t i = 1; i < 6; i++) {
        char name[2] = {(char)('a' + i), 0};
        struct range_request request = {.kind = RANGE_SPLIT,
                                        .range_id = ids[i - 1],
                                        .timeout_us = SECOND,
                                        .split_key = cluster_key(1, name)};
        struct cluster_call *call = cluster_send(cluster, leader, &request);
        cr_assert(cluster_await(cluster, call, SECOND));
        cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
        ids[i] = call->reply.sibling->range_id;
        cluster_call_free(cluster, call);
        cluster_run_us(cluster, SECOND / 10);
    }
    struct range_store *store = cluster_store(cluster, leader);
    cr_assert_eq(used_workers(store), 1);
    for (uint32_t second = 0; second < 30; second++) {
        for (uint32_t i = 0; i < 6; i++)
            pretend_reads(cluster, leader, ids[i], 1000);
        cluster_run_us(cluster, SECOND);
    }
    for (uint32_t i = 0; i < WORKERS; i++)
        cr_expect_eq(store->workers[i]->ranges.count, 2);
    int64_t moved = metric_range_migrations_total.value;
    for (uint32_t second = 0; second < seeds_of(200); second++) { /* and nothing goes to and fro */
        for (uint32_t i = 0; i < 6; i++)
            pretend_reads(cluster, leader, ids[i], 900 + prng_below(cluster_prng(cluster), 200));
        cluster_run_us(cluster, SECOND);
    }
    cr_expect_eq(metric_range_migrations_total.value, moved);
    cluster_free(cluster);
}

/* A range that has all the work would only take it elsewhere. */
Test(range_migration, single_hot_range_stays) {
    struct cluster *cluster = cluster_of(8, 4);
    uint64_t leader = cluster_leader(cluster, 1);
    uint32_t owner = range_store_owner(cluster_store(cluster, leader), 1)->index;
    for (uint32_t second = 0; second < 100; second++) {
        pretend_reads(cluster, leader, 1, 5000);
        cluster_run_us(cluster, SECOND);
    }
    cr_assert_eq(range_store_owner(cluster_store(cluster, leader), 1)->index, owner);
    cluster_free(cluster);
}

/* A turn may end with entries in the batch of the next one: those that applying has made. */
Test(range_migration, waits_for_what_is_on_its_way_to_the_disk) {
    struct cluster *cluster = cluster_of(1, 1);
    uint64_t leader = cluster_leader(cluster, 1);
    struct range_replica *replica = replica_of(cluster, leader, 1);
    struct raft_log_id id;
    struct buf text = {0};
    cr_assert_eq(range_split_propose(replica, cluster_key(1, "m"), &text, &id), STATUS_OK);
    range_ready_take(replica->worker);
    cr_assert(replica->unsynced);
    struct migration migration = begin(cluster, leader, 1);
    range_migration_follow(replica->worker);
    cr_assert_not(is_there(&migration));
    cr_assert(cluster_run_until(cluster, SECOND, is_there, &migration));
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}
