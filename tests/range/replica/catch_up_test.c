/* What a replica keeps in memory about its keys (locks, effects, newest versions) is right however
 * it came by them: from the log, by a snapshot, after a restart, or by a merge. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u
#define MISSED 40u /* writes: more than a short log keeps */

enum way { BY_LOG, BY_SNAPSHOT, BY_RESTART, BY_MERGE, WAYS };

/* The keys are those of range 2. */
struct story {
    enum way way;
    struct cluster *cluster;
    uint64_t node;     /* misses what is written */
    uint64_t range_id; /* has the keys by now */
};

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_catch_up, .init = quiet, .timeout = 60);

static struct story begin(enum way way) {
    struct cluster_config config = cluster_config_default(1);
    config.ranges = config.workers = 2;
    if (way == BY_SNAPSHOT)
        config.log_entries_kept = config.log_compact_step = config.log_snapshot_entries = 4;
    struct cluster *cluster = cluster_new(&config);
    return (struct story){way, cluster, cluster_wait_leader(cluster, 2) % 3 + 1, 2};
}

static struct txn_outcome add(struct cluster *cluster, uint64_t range_id, struct slice key) {
    struct buf command = cluster_add(key, 1, SLICE_EMPTY);
    struct txn_outcome outcome = cluster_write(cluster, range_id, slice_from_buf(&command));
    cr_assert_eq(outcome.result, TXN_DONE);
    buf_done(&command);
    return outcome;
}

static void fall_behind(const struct story *story) {
    cr_assert(cluster_converge(story->cluster, SECOND));
    cluster_isolate(story->cluster, story->node, true);
    for (uint32_t i = 0; i < MISSED; i++)
        add(story->cluster, 2, cluster_key(2, "n"));
}

static void lead(const struct story *story, uint64_t range_id) {
    struct cluster *cluster = story->cluster;
    for (int i = 0; i < 20 && cluster_wait_leader(cluster, range_id) != story->node; i++) {
        range_store_transfer(cluster_store(cluster, cluster_leader(cluster, range_id)), range_id,
                             story->node);
        cluster_run_us(cluster, SECOND / 5);
    }
    cr_assert_eq(cluster_leader(cluster, range_id), story->node);
}

static struct cluster_call *ask(const struct story *story, struct range_request request) {
    request.range_id = story->range_id;
    request.timeout_us = SECOND;
    struct cluster_call *call = cluster_send(story->cluster, story->node, &request);
    cr_assert(cluster_await(story->cluster, call, 2 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK, "way %d: code %d", story->way, call->reply.code);
    return call;
}

static void catch_up_and_lead(struct story *story) {
    struct cluster *cluster = story->cluster;
    cluster_heal(cluster);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    struct range_worker *worker = range_store_owner(cluster_store(cluster, story->node), 2);
    cr_assert_eq(range_worker_find(worker, 2)->snapshots->finished != 0, story->way == BY_SNAPSHOT);
    if (story->way == BY_RESTART) {
        cluster_kill(cluster, story->node);
        cluster_start(cluster, story->node);
    }
    lead(story, 2);
    if (story->way != BY_MERGE) return;
    lead(story, 1);
    story->range_id = 1;
    struct range_request merge = {.kind = RANGE_MERGE, .split_key = cluster_key(2, "")};
    cluster_call_free(cluster, ask(story, merge));
}

Test(range_catch_up, locks_are_those_of_the_leader) {
    for (enum way way = BY_LOG; way < WAYS; way++) {
        struct story story = begin(way);
        uint64_t released = cluster_lock(story.cluster, 2, cluster_key(2, "released"));
        fall_behind(&story);
        cluster_release(story.cluster, 2, cluster_key(2, "released"), released);
        uint64_t held = cluster_lock(story.cluster, 2, cluster_key(2, "held"));
        catch_up_and_lead(&story);
        struct txn_locks *locks =
            range_store_owner(cluster_store(story.cluster, story.node), story.range_id)->locks;
        cr_assert_eq(txn_locks_count(locks), 1, "way %d", way);
        cr_assert_eq(txn_locks_lowest(locks, SLICE_EMPTY, SLICE_EMPTY), held, "way %d", way);
        add(story.cluster, story.range_id, cluster_key(2, "released"));
        cr_assert(cluster_converge(story.cluster, SECOND));
        cluster_free(story.cluster);
    }
}

Test(range_catch_up, watches_and_writes_see_what_was_missed) {
    for (enum way way = BY_LOG; way < WAYS; way++) {
        struct story story = begin(way);
        add(story.cluster, 1, cluster_key(1, "n"));
        add(story.cluster, 2, cluster_key(2, "n"));
        struct range_watch_question question = {
            .position.after = add(story.cluster, 2, cluster_key(2, "n")).commit_ts};
        fall_behind(&story);
        catch_up_and_lead(&story);
        struct range_request watch = {
            .kind = RANGE_WATCH, .start = cluster_key(2, ""), .watch = &question};
        struct cluster_call *call = ask(&story, watch);
        cr_assert_eq(call->reply.watch->event_count, MISSED, "way %d", way);
        cluster_call_free(story.cluster, call);
        add(story.cluster, story.range_id, cluster_key(2, "n"));
        cr_assert_eq(cluster_read_number(story.cluster, story.range_id, cluster_key(2, "n")),
                     MISSED + 3, "way %d", way);
        cluster_free(story.cluster);
    }
}
