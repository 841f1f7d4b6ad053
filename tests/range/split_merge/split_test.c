/* Splits: two ranges where one was, with everything that was acknowledged, whoever slept, died or
 * was replaced meanwhile. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "raft/message_codec.h"
#include "range/formats/raft_frame.h"
#include "range/metrics.h"
#include "range/protocol/key_group.h"
#include "range/worker/worker.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_split, .init = quiet, .timeout = 60);

static struct cluster *cluster_of(struct cluster_config config) {
    struct cluster *cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, SECOND / 10); /* it has applied an entry of its term */
    return cluster;
}

static struct cluster_call *ask_to_split(struct cluster *cluster, uint64_t range_id,
                                         struct slice key) {
    struct range_request request = {
        .kind = RANGE_SPLIT, .range_id = range_id, .timeout_us = 2 * SECOND, .split_key = key};
    return cluster_send(cluster, cluster_wait_leader(cluster, range_id), &request);
}

/* Returns the id of the right half. */
static uint64_t split(struct cluster *cluster, uint64_t range_id, struct slice key) {
    struct cluster_call *call = ask_to_split(cluster, range_id, key);
    cr_assert(cluster_await(cluster, call, 3 * SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_OK);
    cr_assert_eq(call->reply.descriptor->range_id, range_id);
    uint64_t right = call->reply.sibling->range_id;
    cluster_call_free(cluster, call);
    return right;
}

static int64_t add(struct cluster *cluster, uint64_t range_id, const char *name, const char *id) {
    struct buf command = cluster_add(cluster_key(1, name), 1, slice_from_text(id));
    struct txn_outcome outcome = cluster_write(cluster, range_id, slice_from_buf(&command));
    cr_assert_eq(outcome.result, TXN_DONE);
    buf_done(&command);
    return outcome.replayed;
}

static int64_t number(struct cluster *cluster, uint64_t range_id, const char *name) {
    return cluster_read_number(cluster, range_id, cluster_key(1, name));
}

/* The rows stay where they are, and each half answers for its own. */
Test(range_split, both_halves_have_what_was_written) {
    struct cluster *cluster = cluster_of(cluster_config_default(1));
    add(cluster, 1, "a", "");
    add(cluster, 1, "x", "");
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    cr_assert_eq(number(cluster, 1, "a"), 1);
    cr_assert_eq(number(cluster, right, "x"), 1);
    add(cluster, 1, "a", "");
    add(cluster, right, "x", "");
    cr_assert_eq(number(cluster, 1, "a"), 2);
    cr_assert_eq(number(cluster, right, "x"), 2);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

/* No election: the leader of the whole leads both halves, and nobody waits for a time-out. */
Test(range_split, right_half_serves_at_once) {
    struct cluster *cluster = cluster_of(cluster_config_default(2));
    uint64_t leader = cluster_leader(cluster, 1);
    uint64_t right = split(cluster, 1, cluster_key(1, "m")), begun_us = cluster_now_us(cluster);
    add(cluster, right, "x", "");
    cr_assert_eq(cluster_leader(cluster, right), leader);
    cr_assert_lt(cluster_now_us(cluster) - begun_us, 40000);
    cluster_free(cluster);
}

/* Who asks for the whole span hears of both halves, and that nothing was changed. */
Test(range_split, requests_for_the_whole_hear_of_both_halves) {
    struct cluster *cluster = cluster_of(cluster_config_default(3));
    struct range_epoch old = cluster_descriptor(cluster, 1)->epoch;
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    struct buf command = cluster_add(cluster_key(1, "x"), 1, SLICE_EMPTY);
    struct range_request request = {.kind = RANGE_WRITE,
                                    .range_id = 1,
                                    .epoch = old,
                                    .timeout_us = SECOND,
                                    .command = slice_from_buf(&command)};
    struct cluster_call *call = cluster_send(cluster, cluster_leader(cluster, 1), &request);
    cr_assert(cluster_await(cluster, call, SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_STALE_EPOCH);
    cr_assert_eq(call->reply.descriptor->range_id, 1);
    cr_assert_eq(call->reply.sibling->range_id, right);
    cluster_call_free(cluster, call);
    buf_done(&command);
    cr_assert_eq(number(cluster, right, "x"), 0);
    cluster_free(cluster);
}

/* A request id is remembered by the half that has its key. */
Test(range_split, retries_count_once_over_a_split) {
    struct cluster *cluster = cluster_of(cluster_config_default(4));
    cr_assert_not(add(cluster, 1, "x", "R-1"));
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    cr_assert(add(cluster, right, "x", "R-1"));
    cr_assert_eq(number(cluster, right, "x"), 1);
    cluster_free(cluster);
}

static struct txn_outcome put_both(struct cluster *cluster, uint64_t range_id, const char *id) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = cluster_key(1, "a")},
                           {.kind = TXN_OP_PUT, .key = cluster_key(1, "x")}};
    struct txn_command command = {.request_id = slice_from_text(id), .op_count = 2, .ops = ops};
    struct buf encoded = cluster_command(&command);
    struct txn_outcome outcome = cluster_write(cluster, range_id, slice_from_buf(&encoded));
    buf_done(&encoded);
    return outcome;
}

/* What was done before a split came between its keys is known where the first one is. */
Test(range_split, retries_over_both_halves_hear_what_happened) {
    struct cluster *cluster = cluster_of(cluster_config_default(14));
    cr_assert_eq(put_both(cluster, 1, "R-1").result, TXN_DONE);
    split(cluster, 1, cluster_key(1, "m"));
    struct txn_outcome again = put_both(cluster, 1, "R-1");
    cr_assert(again.result == TXN_DONE && again.replayed);
    cr_assert_eq(put_both(cluster, 1, "R-2").result, TXN_REFUSED_WRONG_RANGE);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

/* Commands that wait or are under way while the range is split are done once or refused, and the
 * clients hear which. */
Test(range_split, writes_under_way_are_done_or_refused) {
    struct cluster_config config = cluster_config_default(5);
    config.delay_min_us = config.delay_max_us = 3000;
    struct cluster *cluster = cluster_of(config);
    struct cluster_call *calls[60];
    struct cluster_call *asked = NULL;
    uint64_t leader = cluster_leader(cluster, 1);
    struct range_epoch whole = cluster_descriptor(cluster, 1)->epoch;
    for (int i = 0; i < 60; i++) {
        struct buf command = cluster_add(cluster_key(1, i % 2 ? "a" : "x"), 1, SLICE_EMPTY);
        struct range_request request = {.kind = RANGE_WRITE,
                                        .range_id = 1,
                                        .epoch = whole,
                                        .timeout_us = SECOND,
                                        .command = slice_from_buf(&command)};
        calls[i] = cluster_send(cluster, leader, &request);
        if (i == 20) asked = ask_to_split(cluster, 1, cluster_key(1, "m"));
        cluster_run_us(cluster, 500);
        buf_done(&command);
    }
    cr_assert(cluster_await(cluster, asked, 3 * SECOND));
    cr_assert_eq(asked->reply.code, RANGE_REPLY_OK);
    int done[2] = {0, 0}, refused = 0;
    for (int i = 0; i < 60; i++) {
        cr_assert(cluster_await(cluster, calls[i], 2 * SECOND));
        enum range_reply_code code = calls[i]->reply.code;
        cr_assert(code == RANGE_REPLY_OK || code == RANGE_REPLY_STALE_EPOCH, "code %d", (int)code);
        if (code == RANGE_REPLY_OK) {
            cr_assert_eq(calls[i]->reply.outcome.result, TXN_DONE);
            done[i % 2]++;
        } else {
            refused++;
        }
        cluster_call_free(cluster, calls[i]);
    }
    cr_assert_gt(refused, 0);
    cr_assert_eq(number(cluster, 1, "a"), done[1]);
    cr_assert_eq(number(cluster, asked->reply.sibling->range_id, "x"), done[0]);
    cluster_call_free(cluster, asked);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

/* A follower that was away applies the split from the log, and both halves go on with it. */
Test(range_split, follower_that_slept_has_both_halves) {
    struct cluster *cluster = cluster_of(cluster_config_default(6));
    uint64_t away = cluster_leader(cluster, 1) % 3 + 1;
    cluster_kill(cluster, away);
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    for (int i = 0; i < 50; i++)
        add(cluster, i % 2 ? 1 : right, i % 2 ? "a" : "x", "");
    cluster_start(cluster, away);
    cr_assert(cluster_converge(cluster, 10 * SECOND));
    cluster_free(cluster);
}

/* The same with a log that was cut meanwhile: a snapshot of the left half leaves the keys of the
 * right one to nobody, until that one's leader sends a snapshot, too. */
Test(range_split, follower_that_needs_snapshots_has_both_halves) {
    struct cluster_config config = cluster_config_default(7);
    config.log_entries_kept = 4;
    config.log_compact_step = 4;
    struct cluster *cluster = cluster_of(config);
    uint64_t away = cluster_leader(cluster, 1) % 3 + 1;
    add(cluster, 1, "x", "");
    cluster_kill(cluster, away);
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    for (int i = 0; i < 60; i++)
        add(cluster, i % 2 ? 1 : right, i % 2 ? "a" : "x", "");
    cluster_start(cluster, away);
    cr_assert(cluster_converge(cluster, 20 * SECOND));
    cluster_free(cluster);
}

/* Whatever part of the split was on the disks when the power went, both halves come back whole. */
Test(range_split, power_cuts_leave_the_whole_or_both_halves) {
    for (uint64_t seed = 100; seed < 130; seed++) {
        struct cluster *cluster = cluster_of(cluster_config_default(seed));
        add(cluster, 1, "a", "");
        add(cluster, 1, "x", "");
        struct cluster_call *call = ask_to_split(cluster, 1, cluster_key(1, "m"));
        cluster_run_us(cluster, (seed - 100) * 150);
        for (uint64_t node = 1; node <= 3; node++)
            cluster_crash(cluster, node);
        for (uint64_t node = 1; node <= 3; node++)
            cluster_start(cluster, node);
        cluster_call_free(cluster, call);
        cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
        struct range_descriptor newest = {0};
        cluster_run_us(cluster, SECOND);
        cr_assert(cluster_newest(cluster, 1, &newest));
        if (newest.end.len == 0) { /* then the client may ask again */
            uint64_t right = split(cluster, 1, cluster_key(1, "m"));
            cr_assert_eq(number(cluster, right, "x"), 1);
        }
        cr_assert(cluster_converge(cluster, 10 * SECOND));
        range_descriptor_done(&newest);
        cluster_free(cluster);
    }
}

/* Keys that are no inner ones are refused, with the bounds; nothing is changed. */
Test(range_split, a_split_lies_inside) {
    struct cluster *cluster = cluster_of(cluster_config_default(8));
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    struct cluster_call *call = ask_to_split(cluster, right, cluster_key(1, "m"));
    cr_assert(cluster_await(cluster, call, SECOND));
    cr_assert_eq(call->reply.code, RANGE_REPLY_INVALID);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

/* As if a replica of the range asked the node for the vote of its own, which is yet to be born. */
static void ask_for_vote(struct range_worker *worker, uint64_t range_id, uint64_t from, uint64_t to,
                         uint64_t term) {
    struct raft_message vote = {.kind = RAFT_MSG_VOTE, .from = from, .to = to, .term = term};
    struct buf bytes = {0};
    range_raft_frame_begin(&bytes);
    range_raft_frame_add(&bytes, range_id, 2, &vote);
    range_step_frame(worker, from, slice_from_buf(&bytes));
    buf_done(&bytes);
}

/* A node without its right half has voted there for one that is lost now. The third replica has
 * missed that election, and can learn of its term from nobody else. */
Test(range_split, candidate_learns_the_term_from_an_unborn_voter) {
    struct cluster_config config = cluster_config_default(7);
    config.log_entries_kept = 4;
    config.log_compact_step = 4;
    struct cluster *cluster = cluster_of(config);
    uint64_t lost = cluster_leader(cluster, 1), away = lost % 3 + 1, third = away % 3 + 1;
    cluster_kill(cluster, away);
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    add(cluster, right, "x", "");
    for (int i = 0; i < 60; i++)
        add(cluster, 1, "a", "");
    cluster_kill(cluster, lost);
    cluster_start(cluster, away);
    struct range_worker *worker = range_store_owner(cluster_store(cluster, away), right);
    ask_for_vote(worker, right, lost, away, RANGE_INITIAL_TERM + 2);
    cr_assert_not(list_empty(&worker->ballots->cast));
    cr_assert_eq(cluster_wait_leader(cluster, right), third);
    add(cluster, right, "x", "");
    cr_assert_eq(number(cluster, right, "x"), 2);
    cluster_free(cluster);
}

/* A message may have lain in the mailbox of the worker that owned the range's id before the split
 * gave it to another one: that worker must not vote behind the replica's back. */
Test(range_split, former_owner_of_an_id_does_not_vote) {
    struct cluster_config config = cluster_config_default(10);
    config.workers = 2;
    struct cluster *cluster = cluster_of(config);
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    if (right % 2 == 1) right = split(cluster, 1, cluster_key(1, "g")); /* range 1's worker is 1 */
    cr_assert_eq(right % 2, 0);
    cluster_run_us(cluster, SECOND / 10);
    struct range_store *store = cluster_store(cluster, 1);
    struct range_worker *former = store->workers[0];
    cr_assert(range_store_owner(store, right) != former);
    ask_for_vote(former, right, 2, 1, 99);
    cr_assert(list_empty(&former->ballots->cast));
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

struct place {
    struct range_worker *worker;
    uint64_t range_id;
};

static bool holds_range(void *ctx) {
    const struct place *place = ctx;
    return range_worker_find_any(place->worker, place->range_id) != NULL;
}

static bool has_synced_ballots(void *ctx) {
    const struct range_worker *worker = ctx;
    return list_empty(&worker->ballots->cast);
}

static bool has_proposed_split(void *ctx) {
    const struct range_replica *replica = ctx;
    return replica->exclusive_index > replica->applied.applied.index;
}

/* The parent's leader may have voted in the right half's group before it applies the split itself.
 * Then it does not lead there from birth, and does not vote again in that term. */
Test(range_split, who_has_voted_keeps_to_it) {
    struct cluster *cluster = cluster_of(cluster_config_default(13));
    uint64_t right = split(cluster, 1, cluster_key(1, "m")) + 1;
    uint64_t leader = cluster_leader(cluster, 1), other = leader % 3 + 1;
    struct range_worker *worker = cluster_store(cluster, leader)->workers[0];
    struct cluster_call *call = ask_to_split(cluster, 1, cluster_key(1, "c"));
    cr_assert(cluster_run_until(cluster, SECOND, has_proposed_split, range_worker_find(worker, 1)));
    ask_for_vote(worker, right, other, leader, RANGE_INITIAL_TERM + 2);
    struct place here = {worker, right};
    cr_assert(cluster_run_until(cluster, SECOND, holds_range, &here));
    cluster_run_us(cluster, 1000);
    const struct range_replica *replica = range_worker_find(worker, right);
    cr_assert(replica && !replica->leads);
    cr_assert_eq(replica->host.written.term, RANGE_INITIAL_TERM + 2);
    cr_assert_eq(replica->host.written.vote, other);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

/* A vote that the worker of the range's id has on the way to the disk while the split gives the
 * range to another one is told to nobody. It must not replace the vote of the replica either: after
 * a crash that one would vote a second time in the same term. */
Test(range_split, late_vote_of_the_former_owner_replaces_nothing) {
    struct cluster_config config = cluster_config_default(12);
    config.workers = 2;
    config.sync_us = 5000;
    struct cluster *cluster = cluster_of(config);
    uint64_t right = split(cluster, 1, cluster_key(1, "m")) + 1;
    if (right % 2 == 1) right = split(cluster, 1, cluster_key(1, "g")) + 1;
    uint64_t leader = cluster_leader(cluster, 1), node = leader % 3 + 1, other = node % 3 + 1;
    struct range_worker **workers = cluster_store(cluster, node)->workers;
    struct place there = {cluster_store(cluster, leader)->workers[1], right};
    struct place here = {workers[1], right};
    struct cluster_call *call = ask_to_split(cluster, 1, cluster_key(1, "c"));
    cr_assert(cluster_run_until(cluster, SECOND, holds_range, &there));
    cr_assert_not(holds_range(&here));
    ask_for_vote(workers[0], right, other, node, RANGE_INITIAL_TERM + 2);
    cr_assert(cluster_run_until(cluster, SECOND, holds_range, &here));
    cr_assert_not(has_synced_ballots(workers[0]));
    cr_assert(cluster_run_until(cluster, SECOND, has_synced_ballots, workers[0]));
    const struct range_replica *replica = range_worker_find_any(workers[1], right);
    struct raft_hard_state state;
    cr_assert_eq(raft_host_read_hard_state(&replica->host, &state), STATUS_OK);
    cr_assert_eq(state.term, RANGE_INITIAL_TERM + 1);
    cr_assert_eq(state.vote, leader);
    cluster_call_free(cluster, call);
    cluster_free(cluster);
}

/* Who knows that the right half's replica was removed here goes on answering for it; another worker
 * would take the replica for one that is yet to be born. */
Test(range_split, removed_half_stays_with_its_tombstone) {
    struct cluster_config config = cluster_config_default(11);
    config.workers = 2;
    struct cluster *cluster = cluster_of(config);
    uint64_t right = split(cluster, 1, cluster_key(1, "m"));
    if (right % 2 == 0) right = split(cluster, 1, cluster_key(1, "g")); /* the next is even */
    uint64_t leader = cluster_leader(cluster, 1);
    struct range_store *store = cluster_store(cluster, leader % 3 + 1);
    range_owners_note_gone(store->owners, right + 1, 3);
    cr_assert_eq(split(cluster, 1, cluster_key(1, "c")), right + 1);
    cluster_run_us(cluster, SECOND / 10);
    cr_assert(range_store_owner(store, right + 1) == store->workers[0]);
    cluster_free(cluster);
}

/* A range that grows is cut by its leader, again and again, between groups of keys. */
Test(range_split, ranges_that_grow_split_by_themselves) {
    struct cluster_config config = cluster_config_default(9);
    config.split_bytes = 4096;
    struct cluster *cluster = cluster_of(config);
    uint8_t value[100] = {0};
    for (int i = 0; i < 200; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "issuer/%02d/%d", i % 20, i);
        struct buf command = cluster_put(slice_from_text(key), slice_make(value, sizeof(value)));
        uint64_t holder = 0;
        for (uint64_t id = 1; id <= CLUSTER_RANGES_MAX && !holder; id++) {
            struct range_descriptor newest = {0};
            if (cluster_newest(cluster, id, &newest) &&
                range_descriptor_contains(&newest, slice_from_text(key)))
                holder = id;
            range_descriptor_done(&newest);
        }
        cr_assert_eq(cluster_write(cluster, holder, slice_from_buf(&command)).result, TXN_DONE);
        buf_done(&command);
        cluster_run_us(cluster, 20000);
    }
    cluster_run_us(cluster, 5 * SECOND);
    uint32_t ranges = 0;
    for (uint64_t id = 1; id <= CLUSTER_RANGES_MAX; id++) {
        struct range_descriptor newest = {0};
        if (cluster_newest(cluster, id, &newest)) {
            ranges++;
            struct slice start = slice_from_buf(&newest.start);
            cr_assert(slice_equal(range_key_group(start), start));
        }
        range_descriptor_done(&newest);
    }
    cr_assert_geq(ranges, 5);
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    cluster_free(cluster);
}

/* Adds to the keys in turn, some forty times a second, until the range is split or the time is
 * over. Returns whether it was split. */
static bool load(struct cluster *cluster, const char *const *keys, uint32_t count) {
    uint64_t end_us = cluster_now_us(cluster) + 15 * SECOND;
    int64_t before = metric_range_splits_for_load_total.value;
    for (uint32_t i = 0; cluster_now_us(cluster) < end_us; i++) {
        if (metric_range_splits_for_load_total.value > before) return true;
        struct buf command = cluster_add(slice_from_text(keys[i % count]), 1, SLICE_EMPTY);
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
        buf_done(&command);
        cluster_run_us(cluster, SECOND / 50);
    }
    return false;
}

/* Two issuers that share a range's load get a range each; one that has it all stays where it is. */
Test(range_split, load_of_several_keys_is_cut_and_that_of_one_is_not) {
    static const char *const alone[] = {"issuer/1/exposure"};
    static const char *const both[] = {"issuer/1/exposure", "issuer/2/exposure"};
    struct cluster_config config = cluster_config_default(31);
    config.split_operations_per_s = 20;
    struct cluster *cluster = cluster_of(config);
    cr_assert_not(load(cluster, alone, 1));
    cr_assert(load(cluster, both, 2));
    cluster_run_us(cluster, SECOND);
    struct range_descriptor newest = {0};
    cr_assert(cluster_newest(cluster, 1, &newest));
    cr_assert(slice_equal(slice_from_buf(&newest.end), SLICE_LITERAL("issuer/2/")));
    range_descriptor_done(&newest);
    cluster_free(cluster);
}

/* No cut halves this load. */
Test(range_split, a_hot_issuer_is_cut_off_from_its_neighbours) {
    for (uint32_t side = 0; side < 2; side++) {
        const char *keys[12] = {side ? "issuer/3/exposure" : "issuer/1/exposure"};
        for (uint32_t i = 1; i < 12; i++)
            keys[i] = "issuer/2/exposure";
        struct cluster_config config = cluster_config_default(31);
        config.split_operations_per_s = 20;
        struct cluster *cluster = cluster_of(config);
        cr_assert(load(cluster, keys, 12));
        cluster_run_us(cluster, SECOND);
        struct range_descriptor newest = {0};
        cr_assert(cluster_newest(cluster, 1, &newest));
        cr_assert(slice_equal(slice_from_buf(&newest.end),
                              slice_from_text(side ? "issuer/3/" : "issuer/2/")));
        range_descriptor_done(&newest);
        cluster_free(cluster);
    }
}
