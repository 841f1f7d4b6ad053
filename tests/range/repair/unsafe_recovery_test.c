/* Unsafe recovery, driven as the command drives it. Ranges 1 and 2 are neighbours on nodes 1 to 3,
 * and node 1 leads both. */
#include <criterion/criterion.h>

#include "base/memory.h"
#include "range/unsafe_plan.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"
#include "tests/seeds.h"

#define SECOND 1000000u
#define HOP_US 1000u
#define FLOOR 1000u
#define NODES_MAX 5u

static struct cluster *cluster;
static uint64_t lost_ids[NODES_MAX];
static uint32_t node_count = 4;
static struct range_unsafe_loss loss;
static struct range_survivors survivors;
static struct range_unsafe_step *steps;
static size_t step_count;

static void drop_plan(void) {
    range_survivors_done(&survivors);
    memory_free(steps);
    steps = NULL;
}

TestSuite(range_unsafe, .fini = drop_plan, .timeout = 240);

static void add(uint64_t range_id, struct slice key) {
    struct buf command = cluster_add(key, 1, SLICE_EMPTY);
    cr_assert_eq(cluster_write(cluster, range_id, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

static void start(uint64_t seed) {
    struct cluster_config config = cluster_config_default(seed);
    log_set_level(LOG_NONE);
    config.nodes = node_count;
    config.replicas = 3;
    config.ranges = 2;
    config.workers = 1 + seed % 2;
    config.quiesce_ticks = 15;
    config.delay_min_us = config.delay_max_us = HOP_US;
    cluster = cluster_new(&config);
    loss = (struct range_unsafe_loss){.node_ids = lost_ids, .floor = FLOOR};
    for (uint64_t range = 1; range <= 2; range++) {
        add(range, cluster_key(range, "x"));
        range_store_transfer(cluster_store(cluster, cluster_leader(cluster, range)), range, 1);
        cluster_run_us(cluster, SECOND / 10);
        cr_assert_eq(cluster_leader(cluster, range), 1);
    }
}

static void lose(uint64_t node) {
    cluster_kill(cluster, node);
    lost_ids[loss.count++] = node;
}

static void lose_all_but(uint64_t survivor) {
    for (uint64_t node = 1; node <= 3; node++)
        if (node != survivor) lose(node);
}

static void ask(uint64_t node, struct range_maintenance request) {
    struct buf bytes = {0}, reply = {0};
    range_maintenance_encode(&bytes, &request);
    cr_assert_eq(range_store_maintain(cluster_store(cluster, node), slice_from_buf(&bytes), &reply),
                 STATUS_OK);
    cr_assert_eq(range_survivors_decode(slice_from_buf(&reply), node, &survivors), STATUS_OK);
    buf_done(&bytes);
    buf_done(&reply);
}

static void ask_all(struct range_maintenance request) {
    for (uint64_t node = 1; node <= node_count; node++)
        if (!range_unsafe_is_lost(&loss, node)) ask(node, request);
}

static void fence(void) {
    for (size_t i = 0; i < loss.count; i++)
        ask_all((struct range_maintenance){.kind = RANGE_MAINTAIN_FENCE, .node_id = lost_ids[i]});
}

/* True: all keys are in ranges without lost replicas. */
static bool take_steps(void) {
    bool done = true;
    drop_plan();
    ask_all((struct range_maintenance){.kind = RANGE_MAINTAIN_REPLICAS});
    steps = range_unsafe_plan(&survivors, &loss, &step_count);
    for (size_t i = 0; i < step_count; i++) {
        if (!steps[i].waits &&
            (steps[i].verdict == RANGE_UNSAFE_FORCE || steps[i].verdict == RANGE_UNSAFE_SHRINK))
            ask(steps[i].chosen->node_id, steps[i].request);
        done = done && steps[i].verdict == RANGE_UNSAFE_INTACT;
    }
    cluster_run_us(cluster, SECOND / 10);
    return done;
}

static void recover(void) {
    cluster_run_us(cluster, SECOND / 2);
    fence();
    for (int round = 0; !take_steps(); round++)
        cr_assert_lt(round, 100, "seed %d", (int)cluster_config_of(cluster)->seed);
}

/* The key has one owner, which has kept its value and takes a write. */
static void expect_served(uint64_t born_in, int64_t value) {
    uint32_t owners = 0;
    for (size_t i = 0; i < step_count; i++) {
        uint64_t range_id = steps[i].descriptor->range_id;
        if (!range_descriptor_contains(steps[i].descriptor, cluster_key(born_in, "x"))) continue;
        add(range_id, cluster_key(born_in, "x"));
        cr_assert_eq(cluster_read_number(cluster, range_id, cluster_key(born_in, "x")), value + 1);
        owners++;
    }
    cr_assert_eq(owners, 1);
}

static void finish(int64_t left_value) {
    expect_served(1, left_value);
    expect_served(2, 1);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cluster_free(cluster);
}

static struct range_replica *replica_on(uint64_t node, uint64_t range_id) {
    return range_worker_find(range_store_owner(cluster_store(cluster, node), range_id), range_id);
}

Test(range_unsafe, a_new_history_begins_above_the_lost_one) {
    start(1);
    cluster_kill(cluster, 2);
    add(1, cluster_key(1, "x"));
    uint64_t lost_ts = replica_on(1, 1)->applied.last_commit_ts;
    lose_all_but(2);
    cluster_start(cluster, 2);
    recover();
    cr_assert_gt(replica_on(2, 1)->range_state.history_ts, lost_ts);
    finish(1);
}

/* Nobody waits for the answer. */
static void begin_in(uint64_t range_id, struct range_request request, uint64_t run_us) {
    request.range_id = range_id;
    request.timeout_us = 5 * SECOND;
    request.epoch = replica_on(1, range_id)->descriptor.epoch;
    struct cluster_call *call = cluster_send(cluster, 1, &request);
    cluster_run_us(cluster, run_us);
    cluster_call_free(cluster, call);
}

static void begin(struct range_request request, uint64_t run_us) {
    begin_in(1, request, run_us);
}

static void begin_change(struct range_replica_change *changes, uint32_t count, uint64_t run_us) {
    begin((struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                 .change_count = count,
                                 .changes = changes},
          run_us);
}

static void add_learner(void) {
    struct range_replica_change change = {RANGE_ADD_LEARNER, 4};
    begin((struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                 .change_count = 1,
                                 .changes = &change},
          SECOND);
    add(1, cluster_key(1, "y"));
}

static void begin_move(uint64_t from, uint64_t run_us) {
    struct range_replica_change changes[] = {{RANGE_PROMOTE, 4}, {RANGE_REMOVE, from}};
    add_learner();
    begin((struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                 .change_count = 2,
                                 .changes = changes},
          run_us);
}

Test(range_unsafe, at_every_moment_of_a_merge) {
    uint32_t frozen = 0, merged = 0;
    for (uint64_t moment = 0; moment < 60; moment += SWEEP_STRIDE) {
        uint64_t survivor = moment % 3 + 1;
        start(moment);
        begin((struct range_request){.kind = RANGE_MERGE, .split_key = cluster_key(2, "")},
              moment * HOP_US / 2);
        lose_all_but(survivor);
        frozen += replica_on(survivor, 2) && replica_on(survivor, 2)->range_state.freeze.left_id;
        recover();
        merged += step_count == 1;
        finish(1);
    }
    cr_assert(frozen > 0 && merged > 0 && merged < 60, "%u %u", frozen, merged);
}

/* tikv#12627: the survivor has the right range's FREEZE, and nothing of it in the left one. */
Test(range_unsafe, a_freeze_whose_merge_was_lost_is_thawed) {
    start(1);
    lose_all_but(3);
    struct range_replica *right = replica_on(3, 2);
    right->range_state.freeze =
        (struct range_freeze){.left_id = 1, .merge_id = 99, .at = right->applied.applied};
    struct storage_batch *batch = storage_batch_new(right->worker->store->engine);
    range_replica_put_record(right, batch);
    cr_assert_eq(storage_write(right->worker->store->engine, batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
    recover();
    finish(1);
}

Test(range_unsafe, at_every_moment_of_a_split) {
    uint32_t unapplied = 0;
    for (uint64_t moment = 0; moment < 18; moment++) {
        uint64_t survivor = moment % 3 + 1;
        start(moment);
        begin((struct range_request){.kind = RANGE_SPLIT, .split_key = cluster_key(1, "m")},
              moment * HOP_US / 3);
        lose_all_but(survivor);
        cluster_run_us(cluster, SECOND / 10);
        bool whole =
            range_descriptor_contains(&replica_on(survivor, 1)->descriptor, cluster_key(1, "x"));
        recover();
        unapplied += whole && step_count == 3;
        finish(1);
    }
    cr_assert_gt(unapplied, 0);
}

/* The survivor leads, follows, or is the one that leaves. */
Test(range_unsafe, at_every_moment_of_a_joint_configuration) {
    uint32_t joint = 0;
    for (uint64_t moment = 0; moment < 36; moment++) {
        start(moment);
        begin_move(3, moment * HOP_US / 4);
        lose_all_but(moment % 3 + 1);
        cluster_run_us(cluster, SECOND / 10);
        joint += replica_on(4, 1)->descriptor.joint;
        recover();
        finish(1);
    }
    cr_assert_gt(joint, 0);
}

Test(range_unsafe, the_last_copy_does_not_follow_its_own_removal) {
    for (int joint = 0; joint < 2; joint++) {
        start(1);
        if (joint)
            begin_move(3, 2 * HOP_US + HOP_US / 2);
        else
            begin_change(&(struct range_replica_change){RANGE_REMOVE, 3}, 1,
                         2 * HOP_US + HOP_US / 2);
        lose_all_but(3);
        lose(4);
        cr_assert_gt(raft_last_id(replica_on(3, 1)->raft).index,
                     replica_on(3, 1)->applied.applied.index);
        recover();
        finish(1);
    }
}

/* One survivor or two, all of them on their way out. Without node 1 the two become a majority. */
Test(range_unsafe, a_range_that_was_leaving_its_survivors_stays) {
    struct range_replica_change changes[] = {
        {RANGE_PROMOTE, 4}, {RANGE_REMOVE, 3}, {RANGE_REMOVE, 2}, {RANGE_REMOVE, 1}};
    uint32_t joint[3] = {0};
    for (uint64_t moment = 0; moment < 36; moment++) {
        uint32_t more = moment % 3;
        start(moment / 3);
        add_learner();
        begin((struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                     .change_count = 2 + more,
                                     .changes = changes},
              moment * HOP_US / 6);
        lose(1);
        lose(4);
        if (more == 0) lose(2);
        cluster_run_us(cluster, SECOND / 10);
        if (!replica_on(3, 1)) { /* it had left */
            cluster_free(cluster);
            continue;
        }
        bool was_joint = replica_on(3, 1)->descriptor.joint;
        joint[more] += was_joint;
        recover();
        if (was_joint) cr_assert_geq(steps[0].descriptor->epoch.span_version, FLOOR);
        finish(1);
    }
    cr_assert(joint[0] > 0 && joint[1] > 0 && joint[2] > 0);
}

/* Node 2 has applied its removal. Node 3, which was to go as well or not, has missed that. */
Test(range_unsafe, a_voter_that_has_deleted_itself_is_not_waited_for) {
    struct range_replica_change changes[] = {
        {RANGE_PROMOTE, 4}, {RANGE_REMOVE, 2}, {RANGE_REMOVE, 3}};
    uint32_t joint[2] = {0};
    for (uint64_t moment = 0; moment < 24; moment++) {
        uint32_t both = moment % 2;
        start(moment / 2);
        add_learner();
        begin_change(changes, 2 + both, moment * HOP_US / 4);
        cluster_isolate(cluster, 3, true);
        cluster_run_us(cluster, SECOND);
        cr_assert_null(replica_on(2, 1));
        joint[both] += replica_on(3, 1)->descriptor.joint;
        lose(1);
        lose(4);
        fence();
        cr_assert_not(take_steps());
        cluster_heal(cluster);
        recover();
        finish(1);
    }
    cr_assert(joint[0] > 0 && joint[1] > 0);
}

/* Range 1 moves from nodes 1 and 2 to 4 and 5. Node 3 misses all of that, or a part. */
Test(range_unsafe, two_deleted_voters_are_not_waited_for) {
    struct range_replica_change changes[] = {
        {RANGE_PROMOTE, 4}, {RANGE_PROMOTE, 5}, {RANGE_REMOVE, 1}, {RANGE_REMOVE, 2}};
    node_count = 5;
    for (uint64_t moment = 0; moment < 12; moment++) {
        start(moment);
        cluster_isolate(cluster, 3, moment < 2); /* then it lists no lost node */
        begin_change(&(struct range_replica_change){RANGE_ADD_LEARNER, 5}, 1, SECOND);
        add_learner();
        begin_change(changes, 4, moment * HOP_US / 2);
        cluster_isolate(cluster, 3, true);
        cluster_run_us(cluster, 3 * SECOND);
        cr_assert(!replica_on(1, 1) && !replica_on(2, 1));
        lose(4);
        lose(5);
        cluster_heal(cluster);
        recover();
        cr_assert_eq(steps[0].descriptor->replica_count, 1);
        finish(1);
    }
}

/* Node 4 has the tombstone of a replica that node 3 has never heard of. */
Test(range_unsafe, replica_ids_of_the_lost_history_are_not_used_again) {
    start(1);
    cluster_isolate(cluster, 3, true);
    add_learner();
    begin_change(&(struct range_replica_change){RANGE_REMOVE, 4}, 1, 3 * SECOND);
    cr_assert_null(replica_on(4, 1));
    lose_all_but(3);
    cluster_heal(cluster);
    recover();
    const struct range_request repair = {.kind = RANGE_CHANGE_REPLICAS,
                                         .range_id = 1,
                                         .epoch = replica_on(3, 1)->descriptor.epoch,
                                         .change_count = 1,
                                         .changes =
                                             &(struct range_replica_change){RANGE_ADD_LEARNER, 4}};
    struct cluster_call *call = cluster_send(cluster, 3, &repair);
    cluster_run_us(cluster, 5 * SECOND);
    cluster_call_free(cluster, call);
    cr_assert(replica_on(4, 1));
    finish(1);
}

/* Node 2 is not lost, so the fence alone does not show that node 3 has no majority. */
Test(range_unsafe, a_leader_that_is_forced_past_a_deleted_voter_serves_nothing) {
    const struct range_maintenance outdated = {
        .kind = RANGE_MAINTAIN_RECOVER, .range_id = 1, .node_id = 2, .floor = FLOOR};
    start(1);
    cluster_isolate(cluster, 3, true);
    begin_move(2, SECOND);
    lose(1);
    lose(4);
    fence();
    ask(3, outdated);
    cr_assert_eq(cluster_wait_leader(cluster, 1), 3);
    struct buf command = cluster_add(cluster_key(1, "x"), 1, SLICE_EMPTY);
    const struct range_request write = {.kind = RANGE_WRITE,
                                        .range_id = 1,
                                        .epoch = replica_on(3, 1)->descriptor.epoch,
                                        .command = slice_from_buf(&command)};
    struct cluster_call *call = cluster_send(cluster, 3, &write);
    cr_assert(cluster_await(cluster, call, SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_BUSY);
    cluster_call_free(cluster, call);
    buf_done(&command);
    cluster_free(cluster);
}

/* Node 3 is being removed, alone or in a joint step. Node 4 stays, and waits for its snapshot. */
Test(range_unsafe, the_last_copy_outlasts_a_learner_without_data) {
    struct range_replica_change changes[] = {{RANGE_REMOVE, 3}, {RANGE_REMOVE, 2}};
    for (uint32_t count = 1; count <= 2; count++) {
        start(count);
        cluster_drop_snapshots(cluster, true);
        add_learner();
        begin_change(changes, count, 2 * HOP_US + HOP_US / 2);
        lose_all_but(3);
        fence();
        for (int round = 0; round < 20; round++)
            cr_assert_not(take_steps());
        cr_assert(replica_on(3, 1) && !replica_on(4, 1));
        cluster_drop_snapshots(cluster, false);
        cluster_run_us(cluster, 30 * SECOND);
        recover();
        finish(1);
    }
}

/* Node 3 misses all of it: the keys from `key` on are split off range 1, and copied to node 4. */
static uint64_t split_off_to_node_4(struct slice key) {
    struct range_replica_change changes[] = {
        {RANGE_ADD_LEARNER, 4}, {RANGE_PROMOTE, 4}, {RANGE_REMOVE, 3}};
    begin((struct range_request){.kind = RANGE_SPLIT, .split_key = key}, SECOND / 10);
    uint64_t right_id = replica_on(1, 1)->sibling.range_id;
    for (uint32_t i = 0; i < 3; i++)
        begin_in(right_id,
                 (struct range_request){
                     .kind = RANGE_CHANGE_REPLICAS, .change_count = 1, .changes = &changes[i]},
                 SECOND);
    cr_assert(replica_on(4, right_id));
    return right_id;
}

/* Node 3 has all of range 1 as it was; node 4 has a newer [m, t). Nobody has the newer [t, …). */
Test(range_unsafe, a_range_that_missed_splits_cedes_only_what_newer_ones_have) {
    for (uint64_t seed = 0; seed < 2; seed++) {
        start(seed);
        add(1, cluster_key(1, "a"));
        add(1, cluster_key(1, "n"));
        cluster_run_us(cluster, SECOND / 10);
        cluster_isolate(cluster, 3, true);
        begin((struct range_request){.kind = RANGE_SPLIT, .split_key = cluster_key(1, "t")},
              SECOND);
        uint64_t middle = split_off_to_node_4(cluster_key(1, "m"));
        add(middle, cluster_key(1, "n"));
        cluster_run_us(cluster, SECOND / 10);
        lose_all_but(3);
        cluster_heal(cluster);
        recover();
        cluster_crash(cluster, 3);
        cluster_start(cluster, 3);
        recover();
        cr_assert_eq(step_count, 4);
        cr_assert_not(range_descriptor_contains(steps[0].descriptor, cluster_key(1, "n")));
        cr_assert_eq(cluster_read_number(cluster, 1, cluster_key(1, "a")), 1);
        cr_assert_eq(cluster_read_number(cluster, middle, cluster_key(1, "n")), 2);
        finish(1);
    }
}

/* Node 3 falls behind in the middle of a merge. The others finish it, and split elsewhere. */
Test(range_unsafe, a_half_done_merge_meets_a_newer_range) {
    uint32_t frozen = 0;
    for (uint64_t moment = 0; moment < 60; moment += SWEEP_STRIDE) {
        start(moment);
        begin((struct range_request){.kind = RANGE_MERGE, .split_key = cluster_key(2, "")},
              moment * HOP_US / 2);
        cluster_isolate(cluster, 3, true);
        cluster_run_us(cluster, 3 * SECOND);
        uint64_t cut_in = replica_on(1, 2) ? 1 : 1 + moment / 2 % 2;
        frozen += !replica_on(1, 2) && replica_on(3, 2);
        add(split_off_to_node_4(cluster_key(cut_in, "m")), cluster_key(cut_in, "x"));
        cluster_run_us(cluster, SECOND / 10);
        lose_all_but(3);
        cluster_heal(cluster);
        recover();
        expect_served(cut_in, 2);
        expect_served(3 - cut_in, 1);
        cluster_free(cluster);
    }
    cr_assert_gt(frozen, 0);
}

/* A router with an old map would write to keys that it is about to cede. */
Test(range_unsafe, a_forced_leader_serves_nothing_before_the_plan_has_seen_it) {
    const struct range_maintenance outdated = {
        .kind = RANGE_MAINTAIN_RECOVER, .range_id = 1, .floor = FLOOR};
    start(1);
    lose_all_but(3);
    fence();
    for (int i = 0; i < 3; i++) {
        ask(3, outdated);
        cluster_run_us(cluster, SECOND);
    }
    cr_assert_eq(cluster_leader(cluster, 1), 3);
    struct buf command = cluster_add(cluster_key(1, "x"), 1, SLICE_EMPTY);
    const struct range_request write = {.kind = RANGE_WRITE,
                                        .range_id = 1,
                                        .epoch = replica_on(3, 1)->descriptor.epoch,
                                        .command = slice_from_buf(&command)};
    struct cluster_call *call = cluster_send(cluster, 3, &write);
    cluster_run_us(cluster, SECOND);
    cluster_call_free(cluster, call);
    buf_done(&command);
    recover();
    finish(1);
}

Test(range_unsafe, the_most_recent_log_wins_be_it_a_learners) {
    start(1);
    add_learner();
    cluster_isolate(cluster, 3, true);
    add(1, cluster_key(1, "x"));
    cluster_run_us(cluster, SECOND / 10);
    lose_all_but(3);
    cluster_heal(cluster);
    recover();
    finish(2);
}

/* Even if the wrong one is forced. */
Test(range_unsafe, no_survivor_is_outvoted) {
    start(1);
    struct range_replica_change change = {RANGE_PROMOTE, 4};
    add_learner();
    begin((struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                 .change_count = 1,
                                 .changes = &change},
          SECOND / 10);
    cluster_isolate(cluster, 3, true);
    add(1, cluster_key(1, "x"));
    lose_all_but(3);
    fence();
    ask(3,
        (struct range_maintenance){.kind = RANGE_MAINTAIN_RECOVER, .range_id = 1, .floor = FLOOR});
    cr_assert_eq(cluster_wait_leader(cluster, 1), 0);
    cluster_heal(cluster);
    recover();
    finish(2);
}

Test(range_unsafe, a_replica_that_missed_its_removal_is_not_revived) {
    start(1);
    cluster_isolate(cluster, 3, true);
    begin_move(3, SECOND / 10);
    add(1, cluster_key(1, "x"));
    cluster_run_us(cluster, SECOND / 10);
    lose_all_but(3);
    cluster_heal(cluster);
    recover();
    expect_served(1, 2);
    cr_assert(!replica_on(3, 1) || !replica_on(3, 1)->leads);
    cluster_free(cluster);
}

/* The client knows the epoch behind a split of which nothing survives. */
Test(range_unsafe, outdates_what_was_told_of_the_lost_history) {
    start(1);
    cluster_isolate(cluster, 3, true);
    begin((struct range_request){.kind = RANGE_SPLIT, .split_key = cluster_key(1, "m")}, SECOND);
    lose_all_but(3);
    recover();
    cr_assert_geq(steps[0].descriptor->epoch.span_version, FLOOR);
    cr_assert_geq(steps[0].chosen->term, FLOOR);
    finish(1);
}

Test(range_unsafe, lost_nodes_are_not_heard_even_after_a_restart) {
    start(1);
    lose_all_but(3);
    fence();
    cluster_crash(cluster, 3);
    for (uint64_t node = 1; node <= 3; node++)
        cluster_start(cluster, node);
    add(1, cluster_key(1, "x")); /* the two go on among themselves */
    cluster_run_us(cluster, SECOND);
    cluster_kill(cluster, 1);
    cluster_kill(cluster, 2);
    recover();
    finish(1);
}

static enum range_reply_code watch_from_now(void) {
    const struct range_watch_question question = {.position.after = RANGE_WATCH_FROM_NOW};
    const struct range_descriptor *range = &replica_on(1, 1)->descriptor;
    const struct range_request watch = {.kind = RANGE_WATCH,
                                        .range_id = 1,
                                        .epoch = range->epoch,
                                        .end = slice_from_buf(&range->end),
                                        .watch = &question};
    struct cluster_call *call = cluster_send(cluster, 1, &watch);
    cr_assert(cluster_await(cluster, call, SECOND));
    enum range_reply_code code = call->reply.code;
    cluster_call_free(cluster, call);
    return code;
}

/* The range cannot tell whether it has its majority only because a forced leader committed it. */
Test(range_unsafe, watches_wait_while_a_lost_replica_is_listed) {
    start(1);
    lose(3);
    fence();
    cr_assert_eq(watch_from_now(), RANGE_REPLY_BUSY);
    recover();
    cr_assert_eq(watch_from_now(), RANGE_REPLY_OK);
    cr_assert_eq(replica_on(1, 1)->range_state.history_ts, 0);
    finish(1);
}

Test(range_unsafe, a_majority_is_not_forced) {
    start(1);
    lose(1);
    recover();
    cr_assert_lt(steps[0].chosen->term, FLOOR);
    finish(1);
}

Test(range_unsafe, keys_without_a_survivor_get_one_empty_range) {
    start(1);
    lose_all_but(4);
    cr_assert_not(take_steps());
    cr_assert_eq(steps[0].verdict, RANGE_UNSAFE_GAP);
    fence();
    for (int round = 0; round < 4; round++) { /* each worker first asks the oracle */
        ask(4, steps[0].request);
        ask(4, steps[0].request);
        cluster_run_us(cluster, SECOND / 10);
    }
    recover();
    cr_assert_eq(survivors.count, 1);
    cr_assert_gt(replica_on(4, steps[0].descriptor->range_id)->range_state.history_ts, 0);
    expect_served(2, 0);
    cluster_free(cluster);
}

/* ---- the plan alone: node 1 survives, node 2 is lost ---- */

static void survives(const char *start_key, const char *end_key, uint64_t span_version) {
    survivors.items = memory_realloc(survivors.items, ++survivors.count * sizeof(*survivors.items));
    survivors.items[survivors.count - 1] = (struct range_survivor){
        .node_id = 1,
        .replica_id = 1,
        .descriptor = {.range_id = survivors.count,
                       .start = buf_from_slice(slice_from_text(start_key)),
                       .end = buf_from_slice(slice_from_text(end_key)),
                       .epoch = {1, span_version},
                       .replica_count = 2,
                       .replicas = {{1, 1, RANGE_VOTER}, {2, 2, RANGE_VOTER}}}};
}

Test(range_unsafe, no_key_gets_two_owners) {
    survives("", "d", 5);
    survives("b", "d", 3); /* was absorbed */
    survives("d", "k", 1); /* has missed a split */
    survives("g", "k", 2);
    survives("p", "t", 1);
    const enum range_unsafe_verdict expected[] = {RANGE_UNSAFE_FORCE, RANGE_UNSAFE_FORCE,
                                                  RANGE_UNSAFE_FORCE, RANGE_UNSAFE_GAP,
                                                  RANGE_UNSAFE_FORCE, RANGE_UNSAFE_GAP};
    lost_ids[0] = 2;
    loss = (struct range_unsafe_loss){.node_ids = lost_ids, .count = 1};
    steps = range_unsafe_plan(&survivors, &loss, &step_count);
    cr_assert_eq(step_count, 6);
    for (size_t i = 0; i < step_count; i++) {
        cr_expect_eq(steps[i].verdict, expected[i], "step %zu", i);
        if (i > 0) cr_expect(slice_equal(steps[i - 1].end, steps[i].start), "step %zu", i);
        cr_expect_eq(steps[i].request.thaw, i == 0, "its left neighbour may yet absorb it");
    }
}

/* One replica has the left half by a snapshot, another has yet to apply the split. An empty range
 * would outdate the right half, all of whose data is there. */
Test(range_unsafe, a_gap_waits_for_a_replica_that_still_has_its_keys) {
    survives("", "d", 2);
    survives("", "k", 1);
    survives("k", "p", 1);
    survivors.items[1].descriptor.range_id = 1;
    for (uint64_t replica_id = 2; replica_id <= 3; replica_id++) { /* 3 is no member */
        survivors.items[1].node_id = survivors.items[1].replica_id = replica_id;
        memory_free(steps);
        steps = range_unsafe_plan(&survivors, &loss, &step_count);
        cr_assert_eq(step_count, 4);
        for (size_t i = 0; i < step_count; i++)
            cr_expect_eq(steps[i].waits, i == 1 && replica_id == 2, "step %zu", i);
    }
}

/* Node 3 has the merged range. Node 1 has the right one, and a left one that may yet absorb it. */
Test(range_unsafe, an_absorbed_replica_is_discarded_once_nobody_needs_it) {
    survives("", "", 3);
    survives("", "d", 1);
    survives("d", "", 2);
    survivors.items[0].node_id = survivors.items[0].replica_id = 3;
    survivors.items[0].descriptor.replicas[1] = (struct range_replica_ref){3, 3, RANGE_VOTER};
    survivors.items[1].descriptor.range_id = 1;
    lost_ids[0] = 2;
    loss = (struct range_unsafe_loss){.node_ids = lost_ids, .count = 1};
    steps = range_unsafe_plan(&survivors, &loss, &step_count);
    bool waits;
    cr_assert_not(range_unsafe_is_obsolete(&survivors, 1, steps, step_count, &loss, &waits));
    cr_assert(range_unsafe_is_obsolete(&survivors, 2, steps, step_count, &loss, &waits) && waits);
    survivors.items[1].replica_id = 9; /* it was removed */
    cr_assert(range_unsafe_is_obsolete(&survivors, 2, steps, step_count, &loss, &waits) && !waits);
}

/* Node 3 has never got its replica. */
Test(range_unsafe, a_voter_without_a_tombstone_is_not_waited_for) {
    survives("", "", 1);
    struct range_descriptor *descriptor = &survivors.items[0].descriptor;
    descriptor->replicas[descriptor->replica_count++] =
        (struct range_replica_ref){3, 3, RANGE_VOTER};
    lost_ids[0] = 2;
    loss = (struct range_unsafe_loss){.node_ids = lost_ids, .count = 1};
    steps = range_unsafe_plan(&survivors, &loss, &step_count);
    cr_assert(steps[0].verdict == RANGE_UNSAFE_FORCE && steps[0].request.node_id == 3);
}
