/* What may happen while a snapshot is read, staged and installed beside the turns of a worker. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "raft/message_codec.h"
#include "range/formats/snapshot.h"
#include "range/metrics.h"
#include "range/worker/worker.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u
#define ENTRIES 600 /* more than compaction leaves */

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_install, .init = quiet, .timeout = 60);

static int64_t add(struct cluster *cluster, uint64_t range_id, const char *name, int count) {
    for (int i = 0; i < count; i++) {
        struct buf command = cluster_add(cluster_key(range_id, name), 1, SLICE_EMPTY);
        cr_assert_eq(cluster_write(cluster, range_id, slice_from_buf(&command)).result, TXN_DONE);
        buf_done(&command);
    }
    return count;
}

static struct range_replica *replica_on(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    return range_worker_find_any(range_store_owner(cluster_store(cluster, node), range_id),
                                 range_id);
}

struct place {
    struct cluster *cluster;
    uint64_t node;
};

static bool installs(void *ctx) {
    const struct place *place = ctx;
    return replica_on(place->cluster, place->node, 1)->life == RANGE_INSTALLING;
}

/* Two ranges of one worker. A follower of the first is about to install a snapshot, for which it
 * waits; the sum of "before" is 5, and of "sum" ENTRIES. */
static struct cluster *installing(uint64_t seed, struct cluster_config *config,
                                  uint64_t *ret_node) {
    *config = cluster_config_default(seed);
    config->ranges = 2;
    config->log_entries_kept = 20;
    struct cluster *cluster = cluster_new(config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, SECOND / 10);
    uint64_t node = cluster_leader(cluster, 1) % config->nodes + 1;
    add(cluster, 1, "before", 5);
    cluster_run_us(cluster, SECOND / 10);
    cluster_isolate(cluster, node, true);
    add(cluster, 1, "sum", ENTRIES);
    cluster_heal(cluster);
    struct place place = {cluster, node};
    cr_assert(cluster_run_until(cluster, 10 * SECOND, installs, &place));
    cluster_hold_background(cluster, node, true);
    cluster_run_us(cluster, 10000);
    cr_assert(installs(&place));
    *ret_node = node;
    return cluster;
}

static void let_install(struct cluster *cluster, uint64_t node) {
    cluster_hold_background(cluster, node, false);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cr_expect_eq(cluster_read_number(cluster, 1, cluster_key(1, "before")), 5);
    cr_expect_eq(cluster_read_number(cluster, 1, cluster_key(1, "sum")), ENTRIES);
    cr_expect_eq(replica_on(cluster, node, 1)->life, RANGE_ACTIVE);
}

/* That is what it is beside the turns for. */
Test(range_install, does_not_hold_up_other_ranges_of_the_worker) {
    uint64_t node = 0;
    struct cluster_config config;
    struct cluster *cluster = installing(1, &config, &node);
    range_store_transfer(cluster_store(cluster, cluster_wait_leader(cluster, 2)), 2, node);
    cluster_run_us(cluster, SECOND);
    cr_assert_eq(cluster_leader(cluster, 2), node);
    uint64_t began_us = cluster_now_us(cluster);
    add(cluster, 2, "sum", 100);
    cr_expect_lt(cluster_now_us(cluster) - began_us, 100 * 2000, "two milliseconds each at most");
    cr_expect_eq(replica_on(cluster, node, 1)->life, RANGE_INSTALLING);
    cr_expect_not(range_worker_pending(range_store_worker(cluster_store(cluster, node), 0)),
                  "its worker may sleep");
    let_install(cluster, node);
    cluster_free(cluster);
}

/* A part of the content is old then, and a part is new. */
Test(range_install, lets_reads_wait) {
    uint64_t node = 0;
    struct cluster_config config;
    struct cluster *cluster = installing(2, &config, &node);
    struct slice key = cluster_key(1, "sum");
    struct range_request request = {.kind = RANGE_GET,
                                    .range_id = 1,
                                    .read_mode = RANGE_READ_STALE,
                                    .timeout_us = 5 * SECOND,
                                    .key_count = 1,
                                    .keys = &key};
    struct cluster_call *call = cluster_send(cluster, node, &request);
    cluster_run_us(cluster, SECOND);
    cr_assert_not(call->done);
    cluster_hold_background(cluster, node, false);
    cr_assert(cluster_await(cluster, call, SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cr_expect_gt(call->reply.rows[0].version, 0, "it shows the new content");
    let_install(cluster, node);
    cluster_free(cluster);
}

/* The row of apply states that a replica shares with others is written anew by them while its
 * snapshot is not in. Without a row of its own it would apply again what it has applied. */
Test(range_install, leaves_a_definite_position_for_a_crash_before_it) {
    for (uint64_t seed = 3; seed < 6; seed++) {
        uint64_t node = 0;
        struct cluster_config config;
        struct cluster *cluster = installing(seed, &config, &node);
        add(cluster, 2, "sum", 2 * RANGE_POSITION_SLOTS);
        uint64_t applied = replica_on(cluster, node, 1)->applied.applied.index;
        if (seed % 2 == 0)
            cluster_crash(cluster, node);
        else
            cluster_kill(cluster, node);
        cluster_start(cluster, node);
        cr_expect_eq(replica_on(cluster, node, 1)->applied.applied.index, applied);
        let_install(cluster, node);
        cluster_free(cluster);
    }
}

/* Nobody else writes to what is being installed: who is removed meanwhile goes afterwards. */
Test(range_install, delays_the_end_of_a_replica_that_is_removed) {
    uint64_t node = 0;
    struct cluster_config config;
    struct cluster *cluster = installing(6, &config, &node);
    uint64_t leader = cluster_leader(cluster, 1);
    struct range_replica_change remove = {RANGE_REMOVE, node};
    struct range_request request = {.kind = RANGE_CHANGE_REPLICAS,
                                    .range_id = 1,
                                    .timeout_us = 5 * SECOND,
                                    .change_count = 1,
                                    .changes = &remove};
    struct cluster_call *call = cluster_send(cluster, leader, &request);
    cr_assert(cluster_await(cluster, call, 5 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    range_remove_tell(replica_on(cluster, leader, 1), node,
                      replica_on(cluster, node, 1)->replica_id);
    cluster_run_us(cluster, SECOND);
    cr_expect_eq(replica_on(cluster, node, 1)->life, RANGE_INSTALLING);
    cluster_hold_background(cluster, node, false);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cluster_run_us(cluster, SECOND);
    cr_expect_eq(replica_on(cluster, node, 1)->life, RANGE_TOMBSTONE);
    cluster_free(cluster);
}

/* The leader's end: what is read then is for nobody. */
Test(range_install, forgets_what_was_being_read_by_a_leader_that_lost) {
    struct cluster_config config = cluster_config_default(7);
    config.log_entries_kept = 20;
    struct cluster *cluster = cluster_new(&config);
    uint64_t leader = cluster_wait_leader(cluster, 1), node = leader % 3 + 1;
    cr_assert_neq(leader, 0);
    cluster_run_us(cluster, SECOND / 10);
    cluster_isolate(cluster, node, true);
    add(cluster, 1, "sum", ENTRIES);
    cluster_hold_background(cluster, leader, true);
    cluster_heal(cluster);
    cluster_run_us(cluster, SECOND);
    struct range_worker *worker = range_store_worker(cluster_store(cluster, leader), 0);
    cr_assert(range_store_has_work(cluster_store(cluster, leader)), "a chunk waits to be read");
    cluster_isolate(cluster, leader, true);
    cluster_run_us(cluster, 2 * SECOND);
    cr_expect_eq(worker->snapshots->send_count, 1);
    cluster_hold_background(cluster, leader, false);
    cluster_run_us(cluster, SECOND);
    cr_expect_eq(worker->snapshots->send_count, 0);
    cluster_heal(cluster);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cr_expect_eq(cluster_read_number(cluster, 1, cluster_key(1, "sum")), ENTRIES);
    cluster_free(cluster);
}

static struct cluster_call *ask(struct cluster *cluster, const struct range_request *request) {
    uint64_t leader = cluster_wait_leader(cluster, request->range_id);
    struct cluster_call *call = cluster_send(cluster, leader, request);
    cr_assert(cluster_await(cluster, call, 5 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK, "%d: %.*s", (int)call->reply.code,
                 (int)call->reply.text.len, (const char *)call->reply.text.data);
    return call;
}

/* What a node that slept through a split holds of the right half goes when the left one is
 * installed: here nobody would come any more to put it away. */
Test(range_install, takes_away_what_belongs_to_a_right_half) {
    struct cluster_config config = cluster_config_default(8);
    config.log_entries_kept = 4;
    config.log_compact_step = 4;
    struct cluster *cluster = cluster_new(&config);
    uint64_t away = cluster_wait_leader(cluster, 1) % 3 + 1;
    cluster_run_us(cluster, SECOND / 10);
    add(cluster, 1, "x", 5);
    cluster_run_us(cluster, SECOND / 10);
    cluster_kill(cluster, away);
    struct cluster_call *call =
        ask(cluster, &(struct range_request){.kind = RANGE_SPLIT,
                                             .range_id = 1,
                                             .timeout_us = 2 * SECOND,
                                             .split_key = cluster_key(1, "m")});
    const struct range_descriptor *right = call->reply.sibling;
    struct range_replica_change remove = {RANGE_REMOVE, away};
    cluster_run_us(cluster, SECOND);
    ask(cluster, &(struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                         .range_id = right->range_id,
                                         .epoch = right->epoch,
                                         .timeout_us = 2 * SECOND,
                                         .change_count = 1,
                                         .changes = &remove});
    add(cluster, 1, "a", 60);
    cluster_start(cluster, away);
    cr_assert(cluster_converge(cluster, 20 * SECOND));
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(STORAGE_DATA, slice_from_buf(&right->start), slice_from_buf(&right->end),
                     &begin, &end);
    struct storage_span span = {STORAGE_DATA, slice_from_buf(&begin), slice_from_buf(&end)};
    cr_expect_eq(memory_engine_hash(cluster_engine(cluster, away), &span), 0);
    buf_done(&begin);
    buf_done(&end);
    cluster_free(cluster);
}
