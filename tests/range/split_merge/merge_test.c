/* Merges: one range where two were, with everything that was acknowledged, whoever slept, died or
 * led meanwhile; or both as they were. Ranges 1 and 2 are neighbours. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"
#include "tests/seeds.h"

#define SECOND 1000000u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_merge, .init = quiet, .timeout = 120);

static struct cluster *cluster_of(struct cluster_config config) {
    config.ranges = 2;
    struct cluster *cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cr_assert_neq(cluster_wait_leader(cluster, 2), 0);
    cluster_run_us(cluster, SECOND / 5); /* both have applied an entry of their terms */
    return cluster;
}

static struct cluster_call *ask_to_merge(struct cluster *cluster) {
    struct range_request request = {.kind = RANGE_MERGE,
                                    .range_id = 1,
                                    .timeout_us = 5 * SECOND,
                                    .split_key = cluster_key(2, "")};
    return cluster_send(cluster, cluster_wait_leader(cluster, 1), &request);
}

/* Both are led by one node: then the merge begins at once. */
static void lead_together(struct cluster *cluster) {
    for (int i = 0; i < 20 && cluster_leader(cluster, 1) != cluster_leader(cluster, 2); i++) {
        range_store_transfer(cluster_store(cluster, cluster_wait_leader(cluster, 2)), 2,
                             cluster_wait_leader(cluster, 1));
        cluster_run_us(cluster, SECOND / 5);
    }
    cr_assert_eq(cluster_leader(cluster, 1), cluster_leader(cluster, 2));
}

static enum range_reply_code try_to_merge(struct cluster *cluster) {
    struct cluster_call *call = ask_to_merge(cluster);
    cr_assert(cluster_await(cluster, call, 6 * SECOND));
    enum range_reply_code code = call->reply.code;
    cluster_call_free(cluster, call);
    return code;
}

static void merge(struct cluster *cluster) {
    enum range_reply_code code = RANGE_REPLY_BUSY;
    for (int i = 0; i < 40 && code != RANGE_REPLY_OK; i++) {
        code = try_to_merge(cluster);
        cluster_run_us(cluster, SECOND / 10);
    }
    cr_assert_eq(code, RANGE_REPLY_OK, "code %d", (int)code);
}

static bool is_merged(struct cluster *cluster) {
    struct range_descriptor newest = {0};
    bool merged = cluster_newest(cluster, 1, &newest) && newest.end.len == 0;
    range_descriptor_done(&newest);
    return merged;
}

/* To the range that has the key by now. */
static bool add(struct cluster *cluster, uint64_t range_id, const char *name, const char *id) {
    struct buf command = cluster_add(cluster_key(range_id, name), 1, slice_from_text(id));
    struct txn_outcome outcome =
        cluster_write(cluster, is_merged(cluster) ? 1 : range_id, slice_from_buf(&command));
    cr_assert_eq(outcome.result, TXN_DONE);
    buf_done(&command);
    return outcome.replayed;
}

static int64_t number(struct cluster *cluster, uint64_t range_id, const char *name) {
    return cluster_read_number(cluster, is_merged(cluster) ? 1 : range_id,
                               cluster_key(range_id, name));
}

static struct range_replica *replica_on(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    struct range_store *store = cluster_store(cluster, node);
    return range_worker_find(range_store_owner(store, range_id), range_id);
}

static uint64_t follower_of_both(struct cluster *cluster) {
    for (uint64_t node = 1; node <= 3; node++)
        if (node != cluster_leader(cluster, 1) && node != cluster_leader(cluster, 2)) return node;
    return 0;
}

/* One range has what two had, and takes new writes to the keys of both. */
Test(range_merge, one_range_has_what_both_had) {
    struct cluster *cluster = cluster_of(cluster_config_default(1));
    add(cluster, 1, "a", "");
    add(cluster, 2, "x", "");
    merge(cluster);
    cr_assert(is_merged(cluster));
    cr_assert_eq(number(cluster, 1, "a"), 1);
    cr_assert_eq(number(cluster, 2, "x"), 1);
    add(cluster, 1, "a", "");
    add(cluster, 2, "x", "");
    cr_assert_eq(number(cluster, 2, "x"), 2);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

Test(range_merge, waits_for_a_hold_from_before_the_other_ranges_history) {
    struct cluster *cluster = cluster_of(cluster_config_default(1));
    lead_together(cluster);
    uint64_t node = cluster_leader(cluster, 1);
    struct range_replica *left = replica_on(cluster, node, 1),
                         *right = replica_on(cluster, node, 2);
    struct buf why = {0};
    struct raft_log_id id;
    right->range_state.history_ts = 2; /* no turn sees this */
    range_store_hold_history(cluster_store(cluster, node), 1);
    cr_assert_eq(range_merge_propose(left, cluster_key(2, ""), &why, &id), STATUS_UNAVAILABLE);
    range_store_hold_history(cluster_store(cluster, node), 2);
    cr_assert_eq(range_merge_propose(left, cluster_key(2, ""), &why, &id), STATUS_OK);
    right->range_state.history_ts = 0;
    buf_done(&why);
    cluster_free(cluster);
}

/* What either has forgotten cannot be read; what either has not swept is still to be swept. */
Test(range_merge, keeps_the_stricter_bounds_of_both) {
    for (uint64_t ahead = 1; ahead <= 2; ahead++) {
        struct cluster *cluster = cluster_of(cluster_config_default(ahead));
        uint64_t order[] = {3 - ahead, ahead}, points[2];
        for (int i = 0; i < 2; i++) {
            add(cluster, order[i], "a", "");
            struct range_replica *leader =
                replica_on(cluster, cluster_leader(cluster, order[i]), order[i]);
            points[i] = leader->applied.last_commit_ts;
            struct range_safe_point change = {.safe_point = points[i], .swept = points[i]};
            struct raft_log_id id;
            cr_assert_eq(range_safe_point_propose(leader, &change, &id), STATUS_OK);
        }
        cr_assert_lt(points[0], points[1]);
        merge(cluster);
        for (uint64_t node = 1; node <= 3; node++) {
            const struct range_replica *merged = replica_on(cluster, node, 1);
            cr_assert_eq(merged->range_state.safe_point, points[1]);
            cr_assert_eq(merged->range_state.swept, points[0]);
            cr_assert_eq(merged->applied.last_commit_ts, points[1]);
        }
        cluster_free(cluster);
    }
}

static bool may_propose(void *replica) {
    return range_replica_may_propose(replica);
}

/* Entries that are late or repeated, as after changes of leaders, touch no other merge. */
Test(range_merge, freeze_and_thaw_count_for_their_own_merge_only) {
    static const struct {
        bool freezes;
        uint64_t left_id, merge_id;
        struct range_epoch since; /* added to the epoch of birth */
        uint64_t frozen_for;
    } steps[] = {
        {true, 1, 20, {.conf_version = 1}, 0}, /* for other replicas */
        {false, 1, 21, {0}, 0},                /* overtakes its freeze, */
        {true, 1, 21, {0}, 0},                 /* which is void then */
        {true, 1, 22, {.span_version = 1}, 22},
        {false, 1, 21, {0}, 22},                 /* of the merge before */
        {false, 9, 22, {.span_version = 1}, 22}, /* of another neighbour */
        {false, 1, 23, {.span_version = 2}, 22}, /* of a merge that never froze it */
        {false, 1, 22, {.span_version = 1}, 0},
        {true, 1, 22, {.span_version = 1}, 0}, /* repeated */
    };
    struct cluster *cluster = cluster_of(cluster_config_default(1));
    struct range_replica *right = replica_on(cluster, cluster_leader(cluster, 2), 2);
    const struct range_epoch birth = right->descriptor.epoch;
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        struct range_merge named = {.id = steps[i].merge_id, .right_id = 2, .right_epoch = birth};
        named.right_epoch.span_version += steps[i].since.span_version;
        named.right_epoch.conf_version += steps[i].since.conf_version;
        uint64_t applied = right->applied.applied.index;
        enum status status = steps[i].freezes
                                 ? range_freeze_propose(right, steps[i].left_id, &named)
                                 : range_thaw_propose(right, steps[i].left_id, &named);
        cr_assert_eq(status, STATUS_OK);
        cr_assert(cluster_run_until(cluster, SECOND, may_propose, right));
        cr_assert_eq(right->applied.applied.index, applied + 1, "step %zu", i);
        cr_assert_eq(right->range_state.freeze.merge_id, steps[i].frozen_for, "step %zu", i);
    }
    cluster_free(cluster);
}

/* The two may belong to different workers, on each node. */
Test(range_merge, ranges_of_different_workers_are_merged) {
    struct cluster_config config = cluster_config_default(2);
    config.workers = 2;
    struct cluster *cluster = cluster_of(config);
    add(cluster, 2, "x", "R-1");
    uint64_t commit_ts = cluster_lock(cluster, 2, cluster_key(2, "locked"));
    merge(cluster);
    cluster_release(cluster, 1, cluster_key(2, "locked"), commit_ts);
    cr_assert_eq(number(cluster, 2, "locked"), 1, "the lock has gone to the left range's worker");
    cr_assert(add(cluster, 2, "x", "R-1"));
    add(cluster, 2, "x", "R-2");
    cr_assert_eq(number(cluster, 2, "x"), 2);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

/* A request id is remembered whichever range remembered it, and versions go on growing. */
Test(range_merge, retries_count_once_over_a_merge) {
    struct cluster *cluster = cluster_of(cluster_config_default(3));
    cr_assert_not(add(cluster, 2, "x", "R-1"));
    for (int i = 0; i < 20; i++)
        add(cluster, 2, "x", "");
    uint64_t right_ts = replica_on(cluster, 1, 2)->applied.last_commit_ts;
    merge(cluster);
    cr_assert_geq(replica_on(cluster, cluster_leader(cluster, 1), 1)->applied.last_commit_ts,
                  right_ts);
    cr_assert(add(cluster, 2, "x", "R-1"));
    cr_assert_eq(number(cluster, 2, "x"), 21);
    cluster_free(cluster);
}

/* Who still asks the range that is no more hears who has its keys, and that nothing was changed. */
Test(range_merge, requests_for_the_absorbed_range_hear_who_has_its_keys) {
    struct cluster_config config = cluster_config_default(4);
    config.workers = 2;
    struct cluster *cluster = cluster_of(config);
    merge(cluster);
    struct buf command = cluster_add(cluster_key(2, "x"), 1, SLICE_EMPTY);
    struct range_request request = {.kind = RANGE_WRITE,
                                    .range_id = 2,
                                    .timeout_us = SECOND,
                                    .command = slice_from_buf(&command)};
    struct cluster_call *call = cluster_send(cluster, cluster_leader(cluster, 1), &request);
    cr_assert(cluster_await(cluster, call, SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_STALE_EPOCH);
    cr_assert_eq(call->reply.descriptor->range_id, 1);
    cr_assert_eq(call->reply.descriptor->end.len, 0);
    cluster_call_free(cluster, call);
    buf_done(&command);
    cr_assert_eq(number(cluster, 2, "x"), 0);
    cluster_free(cluster);
}

/* Commands that are under way while the ranges are merged are done once or refused, and the clients
 * hear which. */
Test(range_merge, writes_under_way_are_done_or_refused) {
    struct cluster_config config = cluster_config_default(5);
    config.delay_min_us = config.delay_max_us = 2000;
    struct cluster *cluster = cluster_of(config);
    struct cluster_call *calls[300], *asked = NULL;
    lead_together(cluster);
    struct range_epoch epochs[2] = {cluster_descriptor(cluster, 1)->epoch,
                                    cluster_descriptor(cluster, 2)->epoch};
    for (int i = 0; i < 300; i++) {
        uint64_t range_id = 1 + (uint64_t)i % 2;
        struct buf command = cluster_add(cluster_key(range_id, "x"), 1, SLICE_EMPTY);
        struct range_request request = {.kind = RANGE_WRITE,
                                        .range_id = range_id,
                                        .epoch = epochs[i % 2],
                                        .timeout_us = SECOND,
                                        .command = slice_from_buf(&command)};
        uint64_t leader = cluster_leader(cluster, range_id);
        calls[i] = cluster_send(cluster, leader ? leader : 1, &request);
        if (i == 20) asked = ask_to_merge(cluster);
        cluster_run_us(cluster, 500);
        buf_done(&command);
    }
    cr_assert(cluster_await(cluster, asked, 6 * SECOND));
    cr_assert_eq(asked->reply.code, RANGE_REPLY_OK);
    int64_t done[2] = {0, 0}, refused = 0;
    for (int i = 0; i < 300; i++) {
        cr_assert(cluster_await(cluster, calls[i], 2 * SECOND));
        enum range_reply_code code = calls[i]->reply.code;
        cr_assert(code == RANGE_REPLY_OK || code == RANGE_REPLY_STALE_EPOCH ||
                      code == RANGE_REPLY_BUSY || code == RANGE_REPLY_NO_RANGE ||
                      code == RANGE_REPLY_NOT_LEADER,
                  "code %d", (int)code);
        if (code == RANGE_REPLY_OK)
            done[i % 2]++;
        else
            refused++;
        cluster_call_free(cluster, calls[i]);
    }
    cr_assert_gt(refused, 0);
    cr_assert_eq(number(cluster, 1, "x"), done[0]);
    cr_assert_eq(number(cluster, 2, "x"), done[1]);
    cluster_call_free(cluster, asked);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

/* A merge is not begun while a replica is away: the right range would stand still for nothing. */
Test(range_merge, no_merge_is_begun_while_a_node_is_away) {
    struct cluster *cluster = cluster_of(cluster_config_default(6));
    cluster_kill(cluster, follower_of_both(cluster));
    cluster_run_us(cluster, SECOND);
    for (int i = 0; i < 5; i++) {
        enum range_reply_code code = try_to_merge(cluster);
        cr_assert(code == RANGE_REPLY_UNAVAILABLE || code == RANGE_REPLY_BUSY, "%d", (int)code);
        cluster_run_us(cluster, SECOND / 2);
    }
    cr_assert_eq(replica_on(cluster, cluster_leader(cluster, 1), 1)->range_state.merge.id, 0);
    cluster_free(cluster);
}

struct watched {
    struct cluster *cluster;
    uint64_t node;
};

static bool right_is_frozen(void *ctx) {
    const struct watched *watched = ctx;
    const struct range_replica *right = replica_on(watched->cluster, watched->node, 2);
    return right && right->range_state.freeze.left_id == 1;
}

static bool right_is_free(void *ctx) {
    const struct watched *watched = ctx;
    const struct range_replica *right = replica_on(watched->cluster, watched->node, 2);
    return right && right->range_state.freeze.left_id == 0 &&
           right->descriptor.epoch.span_version > 1;
}

static bool merge_has_begun(void *ctx) {
    const struct watched *watched = ctx;
    return replica_on(watched->cluster, watched->node, 1)->range_state.merge.id != 0;
}

/* From its check of the quorum to the next heartbeat a leader has heard nobody, and refuses. */
static struct cluster_call *begin_merge(struct cluster *cluster) {
    struct watched left = {cluster, cluster_leader(cluster, 1)};
    struct cluster_call *call = ask_to_merge(cluster);
    if (cluster_run_until(cluster, SECOND / 15, merge_has_begun, &left)) return call;
    cr_assert(call->done && call->reply.code == RANGE_REPLY_UNAVAILABLE);
    cluster_call_free(cluster, call);
    call = ask_to_merge(cluster);
    cr_assert(cluster_run_until(cluster, SECOND, merge_has_begun, &left));
    return call;
}

/* Who goes away after the merge has begun holds it up: it is rolled back, and the right range goes
 * on. The next merge takes what was written in between, also on the node that saw only the first
 * one (tikv#6460). */
Test(range_merge, second_merge_after_a_roll_back_has_what_was_written_between) {
    for (uint64_t seed = 10; seed < 20; seed++) {
        struct cluster_config config = cluster_config_default(seed);
        config.workers = 1 + (uint32_t)(seed % 2);
        struct cluster *cluster = cluster_of(config);
        lead_together(cluster);
        uint64_t away = follower_of_both(cluster), leader = cluster_leader(cluster, 2);
        add(cluster, 2, "x", "");
        struct cluster_call *call = ask_to_merge(cluster);
        /* Often before it has the freeze; sometimes after. */
        cluster_run_us(cluster, (seed - 10) * 700);
        cluster_isolate(cluster, away, true);
        cr_assert(cluster_await(cluster, call, 6 * SECOND));
        bool merged = call->reply.code == RANGE_REPLY_OK;
        cluster_call_free(cluster, call);
        if (!merged) {
            struct watched right = {cluster, leader};
            cr_assert(cluster_run_until(cluster, 5 * SECOND, right_is_free, &right));
            for (int i = 0; i < 5; i++)
                add(cluster, 2, "x", "");
            cr_assert_eq(number(cluster, 2, "x"), 6);
            cluster_isolate(cluster, away, false);
            merge(cluster);
            cr_assert_eq(number(cluster, 2, "x"), 6);
        }
        cluster_isolate(cluster, away, false);
        cr_assert(cluster_converge(cluster, 10 * SECOND));
        cluster_free(cluster);
    }
}

/* A follower that has the right range frozen, and sleeps from there on, absorbs it from its log
 * when it is back. */
static void sleep_through_the_end(uint64_t seed, uint32_t log_kept, uint32_t writes) {
    struct cluster_config config = cluster_config_default(seed);
    config.workers = 1 + (uint32_t)(seed % 2);
    if (log_kept > 0) {
        config.log_entries_kept = log_kept;
        config.log_compact_step = log_kept;
        config.log_snapshot_entries = log_kept;
    }
    struct cluster *cluster = cluster_of(config);
    lead_together(cluster);
    struct watched right = {cluster, follower_of_both(cluster)};
    add(cluster, 2, "x", "R-1");
    struct cluster_call *call = begin_merge(cluster);
    cr_assert(cluster_run_until(cluster, SECOND, right_is_frozen, &right));
    cluster_kill(cluster, right.node);
    cr_assert(cluster_await(cluster, call, 6 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cluster_call_free(cluster, call);
    for (uint32_t i = 0; i < writes; i++)
        add(cluster, 1 + i % 2, "x", "");
    cluster_start(cluster, right.node);
    cr_assert(right_is_frozen(&right));
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cr_assert_null(replica_on(cluster, right.node, 2));
    cr_assert(add(cluster, 2, "x", "R-1"));
    cluster_free(cluster);
}

Test(range_merge, follower_that_slept_absorbs_from_its_log) {
    for (uint64_t seed = 30; seed < 34; seed++)
        sleep_through_the_end(seed, 0, 10);
}

/* The same with a log that was cut meanwhile: the snapshot of the whole takes the place of both. */
Test(range_merge, snapshot_takes_the_place_of_the_frozen_neighbour) {
    for (uint64_t seed = 40; seed < 44; seed++)
        sleep_through_the_end(seed, 4, 80);
}

/* The leader of the right range knows that this follower has the freeze in its log; the follower
 * does not know yet that it is committed. */
static bool freeze_is_acknowledged(void *ctx) {
    const struct watched *watched = ctx;
    struct range_replica *leader =
        replica_on(watched->cluster, cluster_leader(watched->cluster, 2), 2);
    struct range_replica *right = replica_on(watched->cluster, watched->node, 2);
    struct raft_view view;
    if (leader->range_state.freeze.left_id == 0) return false;
    raft_view(leader->raft, &view);
    for (uint32_t i = 0; i < view.progress_count; i++)
        if (view.progress[i].id == right->replica_id)
            return view.progress[i].match >= leader->range_state.freeze.at.index;
    return false;
}

/* A replica that was never frozen here goes with the snapshot of the whole, and its node starts
 * again. Its locks leave its worker's table. */
Test(range_merge, snapshot_takes_the_place_of_a_neighbour_that_was_not_frozen) {
    struct cluster_config config = cluster_config_default(50);
    config.delay_min_us = config.delay_max_us = 2000;
    config.log_entries_kept = config.log_compact_step = config.log_snapshot_entries = 4;
    config.workers = 2;
    struct cluster *cluster = cluster_of(config);
    uint64_t commit_ts = cluster_lock(cluster, 2, cluster_key(2, "locked"));
    lead_together(cluster);
    struct watched right = {cluster, follower_of_both(cluster)};
    struct cluster_call *call = begin_merge(cluster);
    cr_assert(cluster_run_until(cluster, SECOND, freeze_is_acknowledged, &right));
    cr_assert_not(right_is_frozen(&right));
    cluster_kill(cluster, right.node);
    cr_assert(cluster_await(cluster, call, 6 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cluster_call_free(cluster, call);
    cluster_release(cluster, 1, cluster_key(2, "locked"), commit_ts);
    for (uint32_t i = 0; i < 80; i++)
        add(cluster, 1 + i % 2, "x", "");
    cluster_start(cluster, right.node);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cr_assert_null(replica_on(cluster, right.node, 2));
    cr_assert_eq(range_locks_count(cluster_store(cluster, right.node)), 0);
    cluster_kill(cluster, right.node);
    cluster_start(cluster, right.node);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cluster_free(cluster);
}

/* Leaders may die at any point: the merge goes on, or is rolled back, and nothing is lost. */
Test(range_merge, leaders_die_at_any_point) {
    for (uint64_t seed = 100; seed < 140; seed += SWEEP_STRIDE) {
        struct cluster_config config = cluster_config_default(seed);
        config.workers = 1 + (uint32_t)(seed % 2);
        struct cluster *cluster = cluster_of(config);
        add(cluster, 2, "x", "R-1");
        lead_together(cluster);
        struct cluster_call *call = ask_to_merge(cluster);
        cluster_run_us(cluster, (seed - 100) * 600);
        uint64_t victim = cluster_leader(cluster, seed % 4 < 2 ? 1 : 2);
        if (victim == 0) victim = 1 + seed % 3;
        cluster_crash(cluster, victim);
        cluster_run_us(cluster, SECOND);
        cluster_start(cluster, victim);
        cluster_run_us(cluster, 5 * SECOND); /* as long as a merge takes to be rolled back */
        cluster_call_free(cluster, call);
        cr_assert(add(cluster, 2, "x", "R-1"));
        add(cluster, 2, "x", "R-2");
        if (!is_merged(cluster)) merge(cluster);
        cr_assert_eq(number(cluster, 2, "x"), 2);
        cr_assert(cluster_converge(cluster, 10 * SECOND));
        cluster_free(cluster);
    }
}

/* Whatever part of the merge was on the disks when the power went, both come back, or the one. */
Test(range_merge, power_cuts_leave_both_or_the_one) {
    for (uint64_t seed = 200; seed < 240; seed += SWEEP_STRIDE) {
        struct cluster_config config = cluster_config_default(seed);
        config.workers = 1 + (uint32_t)(seed % 2);
        struct cluster *cluster = cluster_of(config);
        add(cluster, 1, "a", "");
        add(cluster, 2, "x", "");
        lead_together(cluster);
        struct cluster_call *call = ask_to_merge(cluster);
        cluster_run_us(cluster, (seed - 200) * 900);
        for (uint64_t node = 1; node <= 3; node++)
            cluster_crash(cluster, node);
        for (uint64_t node = 1; node <= 3; node++)
            cluster_start(cluster, node);
        cluster_call_free(cluster, call);
        cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
        cluster_run_us(cluster, 5 * SECOND);
        if (!is_merged(cluster)) merge(cluster);
        cr_assert_eq(number(cluster, 1, "a"), 1);
        cr_assert_eq(number(cluster, 2, "x"), 1);
        cr_assert(cluster_converge(cluster, 10 * SECOND));
        cluster_free(cluster);
    }
}

/* Returns the right half. */
static uint64_t split(struct cluster *cluster, uint64_t range_id, struct slice key) {
    struct range_request request = {
        .kind = RANGE_SPLIT, .range_id = range_id, .timeout_us = 2 * SECOND, .split_key = key};
    struct cluster_call *call =
        cluster_send(cluster, cluster_wait_leader(cluster, range_id), &request);
    cr_assert(cluster_await(cluster, call, 3 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    uint64_t right_id = call->reply.sibling->range_id;
    cluster_call_free(cluster, call);
    return right_id;
}

/* What was merged can be split again, at the same key or another, and merged again. */
Test(range_merge, merged_ranges_split_and_merge_again) {
    struct cluster *cluster = cluster_of(cluster_config_default(7));
    merge(cluster);
    for (int round = 0; round < 5; round++) {
        add(cluster, 2, "x", "");
        uint64_t right = split(cluster, 1, cluster_key(2, ""));
        cr_assert_eq(cluster_read_number(cluster, right, cluster_key(2, "x")), round + 1);
        merge(cluster);
        cr_assert_eq(number(cluster, 2, "x"), round + 1);
    }
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cluster_free(cluster);
}

static void add_to(struct cluster *cluster, uint64_t range_id, struct slice key, int count) {
    struct buf command = cluster_add(key, 1, SLICE_EMPTY);
    for (int i = 0; i < count; i++)
        cr_assert_eq(cluster_write(cluster, range_id, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

static void lead_all_from(struct cluster *cluster, uint64_t node, uint32_t ranges) {
    for (uint64_t range_id = 1; range_id <= ranges; range_id++)
        for (int i = 0; i < 20 && cluster_wait_leader(cluster, range_id) != node; i++) {
            range_store_transfer(cluster_store(cluster, cluster_leader(cluster, range_id)),
                                 range_id, node);
            cluster_run_us(cluster, SECOND / 5);
        }
}

static struct cluster_call *ask_to_merge_at(struct cluster *cluster, uint64_t left,
                                            struct slice key) {
    struct range_request request = {
        .kind = RANGE_MERGE, .range_id = left, .timeout_us = 5 * SECOND, .split_key = key};
    return cluster_send(cluster, cluster_wait_leader(cluster, left), &request);
}

/* Keys that leave a worker with a snapshot, change elsewhere and come back with a merge: nothing
 * that the worker remembers of them counts any more. Ranges 1 and 3 belong to one worker. */
Test(range_merge, worker_forgets_keys_that_a_snapshot_took_from_it) {
    struct cluster_config config = cluster_config_default(60);
    config.ranges = 3;
    config.workers = 2;
    config.log_entries_kept = config.log_compact_step = config.log_snapshot_entries = 4;
    struct cluster *cluster = cluster_new(&config);
    struct slice key = cluster_key(3, "x");
    lead_all_from(cluster, 1, 3);
    add_to(cluster, 3, key, 2);
    cluster_run_us(cluster, SECOND / 5);
    struct cluster_call *call = ask_to_merge_at(cluster, 2, cluster_key(3, ""));
    while (replica_on(cluster, 3, 3)->range_state.freeze.left_id == 0)
        cluster_run_us(cluster, 1000);
    cluster_isolate(cluster, 3, true);
    cr_assert(cluster_await(cluster, call, 6 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cluster_call_free(cluster, call);
    add_to(cluster, 2, key, 80);
    cluster_isolate(cluster, 3, false);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cr_assert_null(replica_on(cluster, 3, 3));
    enum range_reply_code code = RANGE_REPLY_BUSY;
    for (int i = 0; i < 40 && code != RANGE_REPLY_OK; i++) {
        lead_all_from(cluster, 1, 2);
        call = ask_to_merge_at(cluster, 1, cluster_key(2, ""));
        cr_assert(cluster_await(cluster, call, 6 * SECOND));
        code = call->reply.code;
        cluster_call_free(cluster, call);
    }
    cr_assert_eq(code, RANGE_REPLY_OK);
    add_to(cluster, 1, key, 1);
    cr_assert_eq(cluster_read_number(cluster, 1, key), 83);
    cr_assert(cluster_converge(cluster, 10 * SECOND), "its replicas differ");
    cluster_free(cluster);
}

/* The merge cannot end, because a follower is away. Returns who asked for it. */
static struct cluster_call *freeze_right(struct cluster *cluster) {
    lead_together(cluster);
    struct watched right = {cluster, cluster_leader(cluster, 2)};
    cluster_isolate(cluster, follower_of_both(cluster), true);
    struct cluster_call *call = ask_to_merge(cluster);
    cr_assert(cluster_run_until(cluster, SECOND, right_is_frozen, &right));
    cluster_run_us(cluster, SECOND / 20);
    return call;
}

/* Also for who knows the epoch that the freeze has made. */
Test(range_merge, frozen_range_serves_nobody) {
    struct cluster *cluster = cluster_of(cluster_config_default(70));
    struct cluster_call *merging = freeze_right(cluster);
    uint64_t leader = cluster_leader(cluster, 2);
    struct slice key = cluster_key(2, "x");
    struct buf command = cluster_add(key, 1, SLICE_EMPTY);
    struct range_request requests[] = {{.kind = RANGE_WRITE, .command = slice_from_buf(&command)},
                                       {.kind = RANGE_GET, .key_count = 1, .keys = &key},
                                       {.kind = RANGE_SCAN, .start = key}};
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        requests[i].range_id = 2;
        requests[i].epoch = replica_on(cluster, leader, 2)->descriptor.epoch;
        requests[i].timeout_us = SECOND;
        struct cluster_call *call = cluster_send(cluster, leader, &requests[i]);
        cr_assert(cluster_await(cluster, call, SECOND));
        cr_expect_eq(call->reply.code, RANGE_REPLY_BUSY, "request %zu", i);
        cluster_call_free(cluster, call);
    }
    buf_done(&command);
    cluster_call_free(cluster, merging);
    cluster_free(cluster);
}

/* A right replica whose worker is late may stand at the freeze of a merge that was rolled back,
 * when the left one applies the end of the next (tikv#6460). */
Test(range_merge, earlier_freeze_is_not_taken_for_the_one_that_is_absorbed) {
    struct cluster *cluster = cluster_of(cluster_config_default(71));
    struct cluster_call *merging = freeze_right(cluster);
    uint64_t node = cluster_leader(cluster, 1);
    struct range_replica *left = replica_on(cluster, node, 1),
                         *right = replica_on(cluster, node, 2);
    struct buf body = {0};
    cr_assert(range_replica_is_idle(right));
    encode_varint(&body, left->range_state.merge.id);
    encode_varint(&body, right->range_state.freeze.at.index + 3); /* a thaw, a write, a freeze */
    encode_varint(&body, right->range_state.freeze.at.term);
    range_absorb_apply(left, &(struct raft_entry){0}, slice_from_buf(&body));
    cr_expect(left->apply.held);
    cr_expect_eq(right->life, RANGE_ACTIVE);
    buf_done(&body);
    cluster_call_free(cluster, merging);
    cluster_free(cluster);
}

static enum range_reply_code stale_get(struct cluster *cluster, uint64_t node, struct slice key) {
    struct range_request request = {.kind = RANGE_GET,
                                    .range_id = 1,
                                    .timeout_us = SECOND,
                                    .read_mode = RANGE_READ_STALE,
                                    .key_count = 1,
                                    .keys = &key};
    struct cluster_call *call = cluster_send(cluster, node, &request);
    cr_assert(cluster_await(cluster, call, SECOND));
    enum range_reply_code code = call->reply.code;
    cluster_call_free(cluster, call);
    return code;
}

/* The safe point of the one is above a lock of the other. */
Test(range_merge, old_lock_does_not_refuse_stale_reads) {
    struct cluster_config config = cluster_config_default(41);
    config.retention_ms = 1000;
    struct cluster *cluster = cluster_of(config);
    uint64_t locked = cluster_lock(cluster, 2, cluster_key(2, "locked"));
    cr_assert_not(add(cluster, 1, "a", ""));
    cluster_run_us(cluster, 3 * SECOND);
    merge(cluster);
    for (uint64_t node = 1; node <= 3; node++) {
        cr_assert_gt(replica_on(cluster, node, 1)->range_state.safe_point, locked);
        cr_assert_eq(stale_get(cluster, node, cluster_key(1, "a")), RANGE_REPLY_OK);
        cr_assert_eq(stale_get(cluster, node, cluster_key(2, "locked")), RANGE_REPLY_LOCKED);
    }
    cluster_free(cluster);
}
