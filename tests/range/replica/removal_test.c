/* Replicas that are removed while somebody waits for them, or they for something. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_removal, .init = quiet, .timeout = 60);

static struct cluster *five_nodes(struct cluster_config config) {
    config.nodes = 5;
    config.replicas = 3;
    struct cluster *cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, SECOND / 10); /* it has applied an entry of its term */
    return cluster;
}

static struct cluster_call *ask_to_change(struct cluster *cluster,
                                          enum range_replica_change_kind kind, uint64_t node) {
    struct range_replica_change change = {kind, node};
    struct range_request request = {.kind = RANGE_CHANGE_REPLICAS,
                                    .range_id = 1,
                                    .timeout_us = SECOND,
                                    .change_count = 1,
                                    .changes = &change};
    return cluster_send(cluster, cluster_wait_leader(cluster, 1), &request);
}

/* BUSY: the leader has not heard yet that the learner has caught up. Who asks again is served. */
static void change(struct cluster *cluster, enum range_replica_change_kind kind, uint64_t node) {
    enum range_reply_code code = RANGE_REPLY_BUSY;
    for (int i = 0; i < 10 && code == RANGE_REPLY_BUSY; i++) {
        if (i > 0) cluster_run_us(cluster, SECOND / 100);
        struct cluster_call *call = ask_to_change(cluster, kind, node);
        cr_assert(cluster_await(cluster, call, 2 * SECOND));
        code = call->reply.code;
        cluster_call_free(cluster, call);
    }
    cr_assert_eq(code, RANGE_REPLY_OK);
}

/* Whoever waits at a leader that goes hears so at once, not at his deadline, and the truth. */
Test(range_removal, of_a_leader_answers_who_waits_there) {
    enum { WRITE, READ, WATCH, KINDS };
    struct cluster_config config = cluster_config_default(1);
    config.delay_min_us = config.delay_max_us = 3000;
    config.lease_reads = false;
    struct cluster *cluster = five_nodes(config);
    uint64_t leader = cluster_leader(cluster, 1);
    struct slice key = cluster_key(1, "sum");
    struct buf command = cluster_add(key, 1, SLICE_EMPTY);
    struct txn_outcome first = cluster_write(cluster, 1, slice_from_buf(&command));
    struct range_watch_question question = {.position.after = first.commit_ts};
    struct range_request requests[KINDS] = {
        [WRITE] = {.kind = RANGE_WRITE, .command = slice_from_buf(&command)},
        [READ] = {.kind = RANGE_GET, .key_count = 1, .keys = &key},
        [WATCH] = {.kind = RANGE_WATCH, .watch = &question}};
    struct cluster_call *removal = ask_to_change(cluster, RANGE_REMOVE, leader);
    struct cluster_call *calls[10][KINDS];
    for (int i = 0; i < 10; i++) {
        for (int kind = 0; kind < KINDS; kind++) {
            requests[kind].range_id = 1;
            requests[kind].timeout_us = 5 * SECOND;
            calls[i][kind] = cluster_send(cluster, leader, &requests[kind]);
        }
        cluster_run_us(cluster, 1000);
    }
    cr_assert(cluster_await(cluster, removal, SECOND));
    cr_assert_eq(removal->reply.code, RANGE_REPLY_OK);
    cluster_run_us(cluster, SECOND / 10);
    int64_t written = 1;
    for (int i = 0; i < 10; i++) {
        for (int kind = 0; kind < KINDS; kind++) {
            struct cluster_call *call = calls[i][kind];
            cr_assert(call->done, "request %d of kind %d", i, kind);
            enum range_reply_code code = call->reply.code;
            cr_expect(code == RANGE_REPLY_OK || code == RANGE_REPLY_NOT_LEADER ||
                          code == RANGE_REPLY_NO_RANGE || code == RANGE_REPLY_STALE_EPOCH,
                      "request %d of kind %d: %d", i, kind, (int)code);
            written += kind == WRITE && code == RANGE_REPLY_OK ? 1 : 0;
            cluster_call_free(cluster, call);
        }
    }
    cr_expect_eq(cluster_read_number(cluster, 1, key), written);
    cluster_call_free(cluster, removal);
    buf_done(&command);
    cluster_free(cluster);
}

static uint32_t staged(struct cluster *cluster, uint64_t node) {
    return range_store_owner(cluster_store(cluster, node), 1)->snapshots->receive_count;
}

/* It leaves nothing behind that a later replica would meet. */
Test(range_removal, of_a_learner_ends_the_snapshot_that_it_was_to_begin_with) {
    enum { NEW = 4 };
    struct cluster_config config = cluster_config_default(2);
    config.snapshot_bytes_per_s = 200000; /* of some 800 kB */
    struct cluster *cluster = five_nodes(config);
    for (int i = 0; i < 200; i++) {
        char name[16];
        static const uint8_t value[4000];
        (void)snprintf(name, sizeof(name), "%d", i); /* cannot be cut */
        struct buf command = cluster_put(cluster_key(1, name), slice_make(value, sizeof(value)));
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
        buf_done(&command);
    }
    for (int crashes = 0; crashes < 2; crashes++) {
        change(cluster, RANGE_ADD_LEARNER, NEW);
        cluster_run_us(cluster, SECOND);
        cr_assert_eq(staged(cluster, NEW), 1);
        if (crashes) cluster_crash(cluster, NEW);
        change(cluster, RANGE_REMOVE, NEW);
        if (crashes) cluster_start(cluster, NEW);
        cr_assert(cluster_converge(cluster, SECOND));
    }
    change(cluster, RANGE_ADD_LEARNER, NEW);
    cr_assert(cluster_converge(cluster, 20 * SECOND));
    change(cluster, RANGE_PROMOTE, NEW);
    cr_expect_eq(staged(cluster, NEW), 0);
    cluster_free(cluster);
}

static bool remembers(struct cluster *cluster, uint64_t node) {
    return range_worker_find_any(range_store_owner(cluster_store(cluster, node), 1), 1) != NULL;
}

static void confirm_for(struct cluster *cluster, uint64_t node, uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++) {
        range_store_all_current(cluster_store(cluster, node));
        cluster_run_us(cluster, SECOND);
    }
}

/* Neither time nor what was said before the removal is enough. The pause is five seconds. */
Test(range_removal, tombstone_goes_when_nobody_can_ask_for_it) {
    struct cluster_config config = cluster_config_default(9);
    config.workers = 2;
    struct cluster *cluster = five_nodes(config);
    uint64_t node = cluster_leader(cluster, 1) % 3 + 1;
    confirm_for(cluster, node, 20);
    change(cluster, RANGE_REMOVE, node);
    cluster_run_us(cluster, 30 * SECOND);
    confirm_for(cluster, node, 9);
    cr_assert(remembers(cluster, node));
    confirm_for(cluster, node, 4);
    cr_assert_not(remembers(cluster, node));
    cluster_kill(cluster, node);
    cluster_start(cluster, node);
    cr_assert_not(remembers(cluster, node));
    change(cluster, RANGE_ADD_LEARNER, node);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cluster_free(cluster);
}

/* With the descriptor before it would ask for the vote of a replica whose tombstone may be gone. */
Test(range_removal, reported_epoch_survives_a_crash) {
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct cluster *cluster = five_nodes(cluster_config_default(seed));
        uint64_t removed = cluster_leader(cluster, 1) % 3 + 1, node = removed % 3 + 1;
        change(cluster, RANGE_REMOVE, removed);
        cluster_run_us(cluster, 5 * SECOND);
        cluster_crash(cluster, node);
        cluster_start(cluster, node);
        const struct range_replica *replica =
            range_worker_find_any(range_store_owner(cluster_store(cluster, node), 1), 1);
        cr_assert_eq(replica->descriptor.replica_count, 2);
        cluster_free(cluster);
    }
}
