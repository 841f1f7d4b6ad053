/* Requests that meet shared locks at a real range; the test is the coordinator. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "range/contention.h"
#include "range/limits.h"
#include "range/orphans.h"
#include "tests/range/harness/cluster.h"
#include "txn/group/group.h"
#include "txn/locks/fence.h"
#include "txn/locks/locks.h"

#define SECOND 1000000u
#define MOMENT 15000u /* for a request to come to its end, or to its lock */

static struct cluster *cluster;
static struct cluster_call *calls[32];
static uint32_t call_count;

static void start(void) {
    struct cluster_config config = cluster_config_default(1);
    config.retention_ms = 60000; /* timestamps follow the time */
    log_set_level(LOG_ERROR);
    cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, SECOND / 10);
}

static void stop(void) {
    for (uint32_t i = 0; i < call_count; i++)
        cluster_call_free(cluster, calls[i]);
    cluster_free(cluster);
}

TestSuite(range_lock_wait, .fini = stop);

/* To range 1, unless it names another. */
static struct cluster_call *send(struct range_request request) {
    if (request.range_id == 0) request.range_id = 1;
    request.timeout_us = SECOND;
    struct cluster_call *call =
        cluster_send(cluster, cluster_wait_leader(cluster, request.range_id), &request);
    (void)cluster_await(cluster, call, MOMENT); /* the tests look at `done` */
    return calls[call_count++] = call;
}

static struct cluster_call *send_take(uint64_t range_id, struct buf command) {
    struct cluster_call *call = send((struct range_request){
        .kind = RANGE_WRITE, .range_id = range_id, .command = slice_from_buf(&command)});
    buf_done(&command);
    return call;
}

/* The greater id is the younger transaction. */
static struct txn_part part_of(uint8_t id, enum txn_phase phase) {
    struct slice key = SLICE_LITERAL("k");
    return (struct txn_part){
        .phase = phase, .id = {{id}}, .anchor = SLICE_LITERAL("a"), .key = key, .from = key};
}

/* Id 0: as a command of one range. */
static struct cluster_call *escrow(uint8_t id) {
    struct txn_part part = part_of(id, TXN_PREWRITE);
    struct txn_op op = {
        .kind = TXN_OP_ADD, .escrow = true, .key = part.key, .delta = 1, .maximum = 99};
    struct txn_command command = {.op_count = 1, .ops = &op, .part = id > 0 ? &part : NULL};
    return send_take(1, cluster_command(&command));
}

static uint64_t done_at(const struct cluster_call *call) {
    cr_assert(call->done && call->reply.code == RANGE_REPLY_OK, "code %d", call->reply.code);
    cr_assert_eq(call->reply.outcome.result, TXN_DONE);
    return call->reply.outcome.commit_ts;
}

static void release(uint8_t id, uint64_t commit_ts) {
    struct txn_part part = part_of(id, TXN_RELEASE);
    part.commit_ts = commit_ts;
    cr_assert_eq(done_at(send_take(1, cluster_command(&(struct txn_command){.part = &part}))),
                 commit_ts);
}

static struct cluster_call *get(void) {
    struct slice key = SLICE_LITERAL("k");
    return send((struct range_request){.kind = RANGE_GET, .key_count = 1, .keys = &key});
}

/* The transaction commits above all that this range had seen when the read came. */
Test(range_lock_wait, plain_read_waits_for_earlier_escrows_alone) {
    start();
    uint64_t commit_ts = done_at(escrow(1)) + 1000;
    cluster_set_oracle(cluster, commit_ts + 1);
    struct cluster_call *read = get();
    cr_assert_gt(done_at(escrow(2)), commit_ts);
    cr_assert_not(read->done);
    release(1, commit_ts);
    cr_assert(cluster_await(cluster, read, MOMENT) && read->reply.code == RANGE_REPLY_OK);
    cr_assert(slice_equal(read->reply.rows[0].value, SLICE_LITERAL("1")));
}

Test(range_lock_wait, escrows_do_not_overtake_a_write_that_waits) {
    start();
    uint64_t commit_ts = done_at(escrow(1));
    struct cluster_call *put = send_take(1, cluster_put(SLICE_LITERAL("k"), SLICE_LITERAL("7")));
    cr_assert_eq(escrow(2)->reply.code, RANGE_REPLY_LOCKED);
    cr_assert_not(put->done);
    release(1, commit_ts);
    cr_assert(cluster_await(cluster, put, MOMENT));
    cr_assert_lt(done_at(put), done_at(escrow(2)));
}

static void lock_in_turn(uint8_t id, struct txn_op *ops) {
    struct txn_part part = part_of(id, TXN_PREWRITE);
    struct txn_command command = {.op_count = 1, .ops = &ops[id % 2], .part = &part};
    done_at(send_take(1, cluster_command(&command)));
}

Test(range_lock_wait, group_does_not_wait_for_ever_while_others_take_its_keys_in_turns) {
    start();
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("k")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("l")}};
    struct txn_part part = part_of(1, TXN_PREWRITE);
    struct buf shares = {0};
    for (uint16_t member = 0; member < 2; member++)
        txn_share_encode(&shares, &(struct txn_share){.member = member, .positions = 1}, 2);
    part.members = 2;
    part.patience = TXN_WAITS;
    part.shares = slice_from_buf(&shares);
    lock_in_turn(2, ops);
    struct cluster_call *group = send_take(
        1, cluster_command(&(struct txn_command){.op_count = 2, .ops = ops, .part = &part}));
    buf_done(&shares);
    cr_assert_not(group->done);
    for (uint8_t id = 3; id < 14; id++) {
        lock_in_turn(id, ops);
        release(id - 1, 0);
        cluster_run_us(cluster, MOMENT);
    }
    cr_assert(group->done && group->reply.code == RANGE_REPLY_LOCKED);
}

/* They arrive in any order, and gather for few entries. */
Test(range_lock_wait, write_meets_the_first_lock_of_its_own_entry) {
    start();
    struct txn_part part = part_of(1, TXN_PREWRITE);
    struct txn_op op = {.kind = TXN_OP_PUT, .key = part.key};
    uint64_t leader = cluster_leader(cluster, 1);
    for (int i = 0; i < 30; i++) {
        struct buf command = cluster_command(
            &(struct txn_command){.op_count = 1, .ops = &op, .part = i == 15 ? &part : NULL});
        struct range_request request = {.kind = RANGE_WRITE,
                                        .range_id = 1,
                                        .timeout_us = SECOND,
                                        .command = slice_from_buf(&command)};
        calls[call_count++] = cluster_send(cluster, leader, &request);
        buf_done(&command);
    }
    cluster_run_us(cluster, SECOND / 2);
    for (int i = 0; i < 30; i++)
        cr_assert(calls[i]->reply.code == RANGE_REPLY_LOCKED ||
                  done_at(calls[i]) <= done_at(calls[15]));
}

Test(range_lock_wait, interval_outlives_a_split_and_a_restart) {
    start();
    struct txn_part part = part_of(1, TXN_PREWRITE);
    struct txn_guard guard = {
        .kind = TXN_GUARD_UNCHANGED, .key = part.key, .end = SLICE_LITERAL("p")};
    struct txn_command command = {.guard_count = 1, .guards = &guard, .part = &part};
    cr_assert_gt(done_at(send_take(1, cluster_command(&command))), 0);
    struct cluster_call *split =
        send((struct range_request){.kind = RANGE_SPLIT, .split_key = SLICE_LITERAL("m")});
    cr_assert(cluster_await(cluster, split, SECOND) && split->reply.code == RANGE_REPLY_OK);
    release(1, 0); /* of the left half */
    for (uint64_t node = 1; node <= 3; node++) {
        cluster_crash(cluster, node);
        cluster_start(cluster, node);
    }
    cr_assert(cluster_converge(cluster, 5 * SECOND));
    struct cluster_call *put =
        send_take(split->reply.sibling->range_id, cluster_put(SLICE_LITERAL("n"), SLICE_EMPTY));
    cr_assert(cluster_await(cluster, put, SECOND));
    cr_assert_eq(put->reply.code, RANGE_REPLY_LOCKED);
}

/* So that a router settles them side by side; the young one is left alone. */
Test(range_lock_wait, old_locks_are_named_together) {
    start();
    for (uint8_t id = 1; id <= 20; id++)
        cr_assert_gt(done_at(escrow(id)), 0);
    cluster_run_us(cluster, SECOND);
    cr_assert_gt(done_at(escrow(21)), 0);
    struct cluster_call *read = get();
    cr_assert(cluster_await(cluster, read, SECOND) && read->reply.code == RANGE_REPLY_LOCKED);
    struct decoder in = decoder_make(read->reply.text);
    struct txn_lock lock;
    uint32_t named = 0;
    while (txn_lock_decode_next(&in, &lock) == STATUS_OK)
        named |= 1u << (lock.id.bytes[0] - 1);
    cr_assert_eq(named, (1u << 20) - 1);
}

static bool sweep_finds(uint64_t node, struct range_orphan_sweep *sweep) {
    struct buf locks = {0};
    range_orphans_sweep(cluster_store(cluster, node), sweep, &locks);
    bool found = locks.len > 0;
    buf_done(&locks);
    return found;
}

Test(range_lock_wait, second_sweep_of_the_leader_finds_a_lock_that_nobody_meets) {
    start();
    cr_assert_gt(done_at(escrow(1)), 0);
    cluster_run_us(cluster, SECOND);
    for (uint64_t node = 1; node <= 3; node++) {
        struct range_orphan_sweep sweep = {0};
        cr_assert_not(sweep_finds(node, &sweep));
        cr_assert_eq(sweep_finds(node, &sweep), node == cluster_leader(cluster, 1));
    }
}

/* Commits three large values; whether the answer says that locks are left. */
static bool large_release_stops_early(void) {
    static uint8_t value[TXN_VALUE_BYTES_MAX];
    struct txn_part part = part_of(1, TXN_PREWRITE);
    struct txn_op ops[3];
    for (size_t i = 0; i < 3; i++)
        ops[i] = (struct txn_op){.kind = TXN_OP_PUT,
                                 .key = slice_make("kkk", i + 1),
                                 .value = slice_make(value, sizeof(value))};
    struct cluster_call *call = send_take(
        1, cluster_command(&(struct txn_command){.op_count = 3, .ops = ops, .part = &part}));
    cr_assert(cluster_await(cluster, call, SECOND));
    release(1, done_at(call));
    return calls[call_count - 1]->reply.outcome.index > 0;
}

Test(range_lock_wait, release_has_a_budget) {
    start();
    cr_assert(large_release_stops_early());
}

/* What an attempt hears after a put under its id. */
static enum txn_result attempt_after_a_put(void) {
    struct slice id = SLICE_LITERAL("k");
    struct txn_op op = {.kind = TXN_OP_PUT, .key = id};
    struct txn_guard anchor = {.kind = TXN_GUARD_ANCHOR, .key = id};
    const struct txn_command put = {.request_id = id, .op_count = 1, .ops = &op};
    const struct txn_command attempt = {.request_id = id, .guard_count = 1, .guards = &anchor};
    cr_assert_gt(done_at(send_take(1, cluster_command(&put))), 0);
    const struct cluster_call *call = send_take(1, cluster_command(&attempt));
    cr_assert(call->done && call->reply.code == RANGE_REPLY_OK);
    return call->reply.outcome.result;
}

Test(range_lock_wait, leader_marks_the_record_of_a_plain_write) {
    start();
    cr_assert_eq(attempt_after_a_put(), TXN_REFUSED_REQUEST_ID_REUSED);
}

static void count_wait(void *ctx, const struct range_contention *wait) {
    cr_assert(wait->range_id == 1 && wait->reads && wait->holder.data[0] == 7);
    cr_assert(slice_equal(wait->key, SLICE_LITERAL("k")));
    ++*(uint32_t *)ctx;
}

static uint32_t count_waits(void) {
    uint32_t count = 0;
    cluster_run_us(cluster, MOMENT);
    range_store_contention(cluster_store(cluster, cluster_leader(cluster, 1)), count_wait, &count);
    return count;
}

Test(range_lock_wait, operators_see_who_waits) {
    start();
    cr_assert_gt(done_at(escrow(7)), 0);
    cr_assert_not(get()->done);
    cr_assert_eq(count_waits(), 1);
    release(7, 0);
    cr_assert_eq(count_waits(), 0);
}

static struct cluster_call *lock_interval(struct txn_part part) {
    struct txn_guard guard = {
        .kind = TXN_GUARD_UNCHANGED, .key = part.key, .end = SLICE_LITERAL("p")};
    return send_take(1, cluster_command(&(struct txn_command){
                            .guard_count = 1, .guards = &guard, .part = &part}));
}

Test(range_lock_wait, write_with_a_pass_does_not_go_on_to_wait_for_a_fence) {
    start();
    struct txn_part fence = part_of(2, TXN_PREWRITE);
    txn_id_make_fence(&fence.id);
    uint64_t commit_ts = done_at(escrow(1));
    done_at(lock_interval(fence));
    struct txn_op op = {.kind = TXN_OP_PUT, .key = fence.key};
    struct txn_guard pass = txn_fence_pass(op.key);
    struct txn_command command = {.guard_count = 1, .guards = &pass, .op_count = 1, .ops = &op};
    struct cluster_call *passing = send_take(1, cluster_command(&command));
    struct cluster_call *plain = send_take(1, cluster_put(op.key, SLICE_LITERAL("7")));
    cr_assert_not(passing->done);
    release(1, commit_ts);
    cr_assert(cluster_await(cluster, passing, MOMENT));
    done_at(passing);
    cr_assert(cluster_await(cluster, plain, SECOND));
    cr_assert_eq(plain->reply.code, RANGE_REPLY_LOCKED);
}

/* ---- fences that follow each other ---- */

static struct txn_part fence_part(uint8_t number, enum txn_phase phase) {
    struct txn_part part = part_of(0, phase);
    txn_id_make_fence(&part.id);
    part.id.bytes[sizeof(part.id.bytes) - 1] = number;
    return part;
}

/* Up to "p". */
static enum range_reply_code raise_fence(uint8_t number, const char *start, bool yields) {
    struct txn_part part = fence_part(number, TXN_PREWRITE);
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED,
                              .key = slice_from_text(start),
                              .end = SLICE_LITERAL("p"),
                              .version = yields ? TXN_FENCE_YIELDING_VERSION : 0};
    part.key = guard.key;
    const struct cluster_call *call = send_take(
        1,
        cluster_command(&(struct txn_command){.guard_count = 1, .guards = &guard, .part = &part}));
    cr_assert(call->done);
    return call->reply.code;
}

static void lower_fence(uint8_t number) {
    struct txn_part part = fence_part(number, TXN_RELEASE);
    done_at(send_take(1, cluster_command(&(struct txn_command){.part = &part})));
}

Test(range_lock_wait, fence_yields_to_a_write_that_waits_within_it) {
    start();
    cr_assert_eq(raise_fence(1, "k", true), RANGE_REPLY_OK);
    struct cluster_call *write = send_take(1, cluster_put(SLICE_LITERAL("k"), SLICE_LITERAL("7")));
    cr_assert_eq(raise_fence(2, "k", true), RANGE_REPLY_LOCKED);
    cr_assert_eq(raise_fence(3, "l", true), RANGE_REPLY_OK);
    cr_assert_eq(raise_fence(4, "k", false), RANGE_REPLY_OK);
    lower_fence(1);
    lower_fence(4);
    cr_assert(cluster_await(cluster, write, MOMENT));
    done_at(write);
    cr_assert_eq(raise_fence(2, "k", true), RANGE_REPLY_OK);
}

Test(range_lock_wait, fence_yields_for_a_moment_to_writes_that_were_woken) {
    start();
    struct txn_part fence = fence_part(1, TXN_PREWRITE);
    const struct range_claim claim = {.action = RANGE_CLAIM_AWAIT,
                                      .for_write = true,
                                      .request_id = slice_make(&fence.id, sizeof(fence.id)),
                                      .sleepers = 1};
    cr_assert_eq(raise_fence(1, "k", true), RANGE_REPLY_OK);
    struct cluster_call *awaiting = send((struct range_request){
        .kind = RANGE_GET, .keys = &fence.key, .key_count = 1, .claim = &claim});
    lower_fence(1);
    cr_assert(cluster_await(cluster, awaiting, MOMENT));
    cr_assert_eq(raise_fence(2, "k", true), RANGE_REPLY_LOCKED);
    cluster_run_us(cluster, RANGE_LOCK_PATIENCE_US);
    cr_assert_eq(raise_fence(2, "k", true), RANGE_REPLY_OK);
}
