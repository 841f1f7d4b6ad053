/* Locks for update at a real range. Transactions are letters; the earlier one is older. */
#include <criterion/criterion.h>
#include <ctype.h>

#include "base/log.h"
#include "range/limits.h"
#include "tests/range/harness/cluster.h"
#include "txn/locks/fence.h"

#define MOMENT_US 8000u

static struct cluster *cluster;
static struct cluster_call *calls[RANGE_CLAIMS_PER_KEY_MAX + 32];
static uint32_t call_count;

static void start(void) {
    struct cluster_config config = cluster_config_default(1);
    log_set_level(LOG_ERROR);
    cluster = cluster_new(&config);
    cr_assert_neq(cluster_wait_leader(cluster, 1), 0);
    cluster_run_us(cluster, 100000);
}

static void stop(void) {
    for (uint32_t i = 0; i < call_count; i++)
        cluster_call_free(cluster, calls[i]);
    cluster_free(cluster);
}

TestSuite(range_update_locks, .init = start, .fini = stop);

static struct cluster_call *send(struct range_request request) {
    request.range_id = 1;
    return calls[call_count++] = cluster_send(cluster, cluster_wait_leader(cluster, 1), &request);
}

static struct cluster_call *send_claim(struct range_claim claim) {
    struct slice key = SLICE_LITERAL("k");
    return send(
        (struct range_request){.kind = RANGE_GET, .key_count = 1, .keys = &key, .claim = &claim});
}

/* "z" has a high priority. */
static struct cluster_call *say(const char *who, enum range_claim_action action) {
    struct cluster_call *call =
        send_claim((struct range_claim){.action = action,
                                        .holds_others = true,
                                        .priority = who[0] == 'z',
                                        .age = (uint64_t)who[0],
                                        .request_id = slice_from_text(who)});
    (void)cluster_await(cluster, call, MOMENT_US); /* it may wait on */
    return call;
}

static enum range_reply_code code_of(struct cluster_call *call) {
    cr_assert(cluster_await(cluster, call, 1000000));
    return call->reply.code;
}

static uint64_t answer_of(struct cluster_call *call) {
    cr_assert_eq(code_of(call), RANGE_REPLY_OK);
    return call->reply.rows[0].version;
}

static uint64_t acquire(const char *who) {
    return answer_of(say(who, RANGE_CLAIM_ACQUIRE));
}

static struct cluster_call *put(const char *who) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("k")};
    struct buf command = cluster_command(
        &(struct txn_command){.request_id = slice_from_text(who), .op_count = 1, .ops = &op});
    struct cluster_call *call =
        send((struct range_request){.kind = RANGE_WRITE, .command = slice_from_buf(&command)});
    buf_done(&command);
    return call;
}

static struct cluster_call *ask_as(const char *who, struct range_claim claim) {
    claim.action = RANGE_CLAIM_ACQUIRE;
    claim.age = (uint64_t)who[0];
    claim.request_id = slice_from_text(who);
    return send_claim(claim);
}

Test(range_update_locks, a_turn_keeps_others_out_for_a_while_only) {
    cr_assert_eq(answer_of(ask_as("a", (struct range_claim){.is_turn = true})), RANGE_CLAIM_HELD);
    const uint64_t granted_us = cluster_now_us(cluster);
    cr_assert_eq(code_of(put("w")), RANGE_REPLY_LOCKED);
    for (uint32_t i = 0; acquire("b") != RANGE_CLAIM_HELD; i++)
        cr_assert_lt(i, 20);
    const uint64_t kept_us = cluster_now_us(cluster) - granted_us;
    cr_assert(kept_us > RANGE_CLAIM_TURN_US - 50000 && kept_us < RANGE_CLAIM_TURN_US + 100000);
}

Test(range_update_locks, a_turn_that_becomes_a_lock_lasts_and_a_try_does_not_wait) {
    cr_assert_eq(answer_of(ask_as("a", (struct range_claim){.is_turn = true})), RANGE_CLAIM_HELD);
    cr_assert_eq(answer_of(ask_as("a", (struct range_claim){.only_tries = true})),
                 RANGE_CLAIM_HELD);
    cluster_run_us(cluster, 2 * (uint64_t)RANGE_CLAIM_TURN_US);
    struct cluster_call *tried = ask_as("b", (struct range_claim){.only_tries = true});
    cr_assert(cluster_await(cluster, tried, MOMENT_US));
    cr_assert_eq(answer_of(tried), RANGE_CLAIM_WAITING);
    cr_assert_eq(acquire("b"), RANGE_CLAIM_WAITING);
}

Test(range_update_locks, a_waiting_write_follows_the_holders_commit_before_the_release) {
    cr_assert_eq(acquire("a"), RANGE_CLAIM_HELD);
    struct cluster_call *waiting = put("w");
    cr_assert_not(cluster_await(cluster, waiting, MOMENT_US));
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("k")};
    struct buf command = cluster_command(
        &(struct txn_command){.request_id = SLICE_LITERAL("a"), .op_count = 1, .ops = &op});
    struct cluster_call *commit = send((struct range_request){
        .kind = RANGE_WRITE, .holds_claims = true, .command = slice_from_buf(&command)});
    buf_done(&command);
    cr_assert(code_of(commit) == RANGE_REPLY_OK && code_of(waiting) == RANGE_REPLY_OK);
    cr_assert_gt(waiting->reply.outcome.commit_ts, commit->reply.outcome.commit_ts);
}

Test(range_update_locks, go_by_priority_then_as_they_came) {
    cr_assert_eq(acquire("a"), RANGE_CLAIM_HELD);
    cr_assert_eq(acquire("c"), RANGE_CLAIM_WAITING);
    cr_assert_eq(acquire("b"), RANGE_CLAIM_WAITING);
    struct cluster_call *urgent = say("z", RANGE_CLAIM_ACQUIRE);
    cr_assert(!urgent->done);
    say("a", RANGE_CLAIM_RELEASE);
    cr_assert_eq(answer_of(urgent), RANGE_CLAIM_HELD);
    say("z", RANGE_CLAIM_RELEASE);
    cr_assert_eq(acquire("b"), RANGE_CLAIM_WAITING);
    cr_assert_eq(acquire("c"), RANGE_CLAIM_HELD);
}

Test(range_update_locks, writes_of_others_pass_between_two_holders) {
    cr_assert_eq(acquire("a"), RANGE_CLAIM_HELD);
    cr_assert_eq(code_of(put("w")), RANGE_REPLY_LOCKED);
    cr_assert_eq(code_of(put("a")), RANGE_REPLY_OK);
    struct cluster_call *next = say("b", RANGE_CLAIM_ACQUIRE), *write = put("w");
    cluster_run_us(cluster, MOMENT_US);
    say("a", RANGE_CLAIM_RELEASE);
    cr_assert_eq(code_of(write), RANGE_REPLY_OK);
    cr_assert_eq(answer_of(next), RANGE_CLAIM_HELD);
}

static enum range_reply_code code_of_command(struct txn_command command) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("k")};
    command.op_count = 1;
    command.ops = &op;
    struct buf encoded = cluster_command(&command);
    struct cluster_call *call =
        send((struct range_request){.kind = RANGE_WRITE, .command = slice_from_buf(&encoded)});
    buf_done(&encoded);
    return code_of(call);
}

/* Their holder may be waiting at its fence. */
Test(range_update_locks, commit_of_a_locked_interval_passes_them) {
    const struct slice id = SLICE_LITERAL("h");
    struct txn_guard guards[] = {{.kind = TXN_GUARD_ANCHOR, .key = id, .version = UINT64_MAX},
                                 txn_fence_pass(id)};
    struct txn_command whole = {.request_id = id, .guard_count = 1, .guards = guards};
    struct txn_part part = {
        .phase = TXN_PREWRITE, .id = {{1}}, .age = 1, .anchor = id, .key = SLICE_LITERAL("k")};
    cr_assert_eq(acquire("a"), RANGE_CLAIM_HELD);
    cr_assert_eq(code_of_command(whole), RANGE_REPLY_LOCKED);
    cr_assert_eq(code_of_command((struct txn_command){.part = &part}), RANGE_REPLY_LOCKED);
    whole.guard_count = 2;
    part.age = TXN_FENCE_AGE;
    cr_assert_eq(code_of_command(whole), RANGE_REPLY_OK);
    cr_assert_eq(code_of_command((struct txn_command){.part = &part}), RANGE_REPLY_OK);
}

Test(range_update_locks, live_as_long_as_they_are_renewed) {
    for (int i = 0; i < 3; i++) {
        say("a", RANGE_CLAIM_RENEW);
        cluster_run_us(cluster, RANGE_CLAIM_TTL_US * 2 / 3);
        cr_assert_eq(acquire("b"), RANGE_CLAIM_WAITING);
    }
    cluster_run_us(cluster, RANGE_CLAIM_TTL_US / 3);
    cr_assert_eq(acquire("b"), RANGE_CLAIM_HELD);
}

Test(range_update_locks, lower_rank_gives_way_to_a_blocked_holder) {
    cr_assert_eq(acquire("b"), RANGE_CLAIM_HELD);
    say("b", RANGE_CLAIM_BLOCKED);
    cr_assert_eq(acquire("a"), RANGE_CLAIM_WAITING);
    cr_assert_eq(acquire("z"), RANGE_CLAIM_WAITING);
    cr_assert_eq(acquire("c"), RANGE_CLAIM_DEADLOCK);
    say("b", RANGE_CLAIM_UNBLOCKED);
    cr_assert_eq(acquire("c"), RANGE_CLAIM_WAITING);
}

Test(range_update_locks, queue_is_bounded) {
    for (uint32_t i = 0; i < RANGE_CLAIMS_PER_KEY_MAX; i++)
        send_claim((struct range_claim){
            .action = RANGE_CLAIM_ACQUIRE, .age = i, .request_id = SLICE_LITERAL("crowd")});
    cr_assert_eq(code_of(calls[call_count - 1]), RANGE_REPLY_OK);
    cr_assert_eq(code_of(say("a", RANGE_CLAIM_ACQUIRE)), RANGE_REPLY_BUSY);
}

/* ---- intervals ---- */

/* The bounds are two letters. A capital letter for `who` is the same transaction, with other locks.
 */
static struct cluster_call *say_of(char who, const char *bounds, enum range_claim_action action) {
    const char id = (char)tolower(who);
    struct slice start = slice_make(bounds, 1);
    const struct range_claim claim = {.action = action,
                                      .holds_others = who != id,
                                      .priority = id == 'z',
                                      .age = (uint64_t)id,
                                      .request_id = slice_make(&id, 1),
                                      .end = slice_make(bounds + 1, 1)};
    struct cluster_call *call = send(
        (struct range_request){.kind = RANGE_GET, .key_count = 1, .keys = &start, .claim = &claim});
    (void)cluster_await(cluster, call, MOMENT_US); /* it may wait on */
    return call;
}

static uint64_t lock(char who, const char *bounds) {
    return answer_of(say_of(who, bounds, RANGE_CLAIM_ACQUIRE));
}

Test(range_update_locks, intervals_that_overlap_take_turns) {
    cr_assert_eq(lock('a', "dg"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('b', "gk"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('b', "bd"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('A', "df"), RANGE_CLAIM_HELD, "its own is not in its way");
    cr_assert_eq(lock('c', "fg"), RANGE_CLAIM_WAITING);
    struct cluster_call *urgent = say_of('z', "fg", RANGE_CLAIM_ACQUIRE);
    cr_assert_not(urgent->done);
    say_of('a', "dg", RANGE_CLAIM_RELEASE);
    cr_assert(urgent->done && answer_of(urgent) == RANGE_CLAIM_HELD);
    cr_assert_eq(lock('c', "fg"), RANGE_CLAIM_WAITING);
    say_of('z', "fg", RANGE_CLAIM_RELEASE);
    cr_assert_eq(lock('c', "fg"), RANGE_CLAIM_HELD);
}

Test(range_update_locks, wide_interval_is_passed_only_by_a_holder_and_after_a_while) {
    cr_assert_eq(lock('a', "bc"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('b', "az"), RANGE_CLAIM_WAITING);
    cr_assert_eq(lock('A', "de"), RANGE_CLAIM_WAITING);
    cr_assert_eq(lock('c', "fg"), RANGE_CLAIM_WAITING);
    cluster_run_us(cluster, RANGE_CLAIM_RENEW_US);
    cr_assert_eq(lock('A', "de"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('c', "fg"), RANGE_CLAIM_WAITING);
    say_of('a', "bc", RANGE_CLAIM_RELEASE);
    say_of('a', "de", RANGE_CLAIM_RELEASE);
    cr_assert_eq(lock('b', "az"), RANGE_CLAIM_HELD);
}

Test(range_update_locks, of_intervals_in_opposite_orders_the_younger_gives_way) {
    cr_assert_eq(lock('a', "bc"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('b', "de"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('c', "ab"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('B', "ac"), RANGE_CLAIM_WAITING, "the holders are not blocked");
    say_of('a', "bc", RANGE_CLAIM_BLOCKED);
    say_of('b', "de", RANGE_CLAIM_BLOCKED);
    cr_assert_eq(lock('A', "de"), RANGE_CLAIM_WAITING);
    cr_assert_eq(lock('d', "bc"), RANGE_CLAIM_WAITING, "it holds nothing");
    cr_assert_eq(lock('B', "ac"), RANGE_CLAIM_DEADLOCK);
}

Test(range_update_locks, intervals_meet_no_key_no_write_and_no_fence) {
    struct txn_part part = {
        .phase = TXN_PREWRITE, .anchor = SLICE_LITERAL("a"), .key = SLICE_LITERAL("m")};
    struct txn_guard guard = {
        .kind = TXN_GUARD_UNCHANGED, .key = part.key, .end = SLICE_LITERAL("p")};
    txn_id_make_fence(&part.id);
    cr_assert_eq(lock('a', "kn"), RANGE_CLAIM_HELD);
    cr_assert_eq(code_of(put("w")), RANGE_REPLY_OK);
    cr_assert_eq(acquire("b"), RANGE_CLAIM_HELD);
    struct buf fence =
        cluster_command(&(struct txn_command){.guard_count = 1, .guards = &guard, .part = &part});
    struct cluster_call *raised =
        send((struct range_request){.kind = RANGE_WRITE, .command = slice_from_buf(&fence)});
    buf_done(&fence);
    cr_assert(code_of(raised) == RANGE_REPLY_OK && raised->reply.outcome.result == TXN_DONE);
    say_of('a', "kn", RANGE_CLAIM_RELEASE);
    cr_assert_eq(lock('c', "az"), RANGE_CLAIM_HELD);
}

/* As after an election, when a waiter has come first. */
Test(range_update_locks, renewed_interval_is_held_at_once_and_lapses) {
    cr_assert_eq(lock('a', "bd"), RANGE_CLAIM_HELD);
    cr_assert_eq(lock('c', "bc"), RANGE_CLAIM_WAITING);
    say_of('b', "bd", RANGE_CLAIM_RENEW);
    say_of('a', "bd", RANGE_CLAIM_RELEASE);
    cr_assert_eq(lock('c', "bc"), RANGE_CLAIM_WAITING);
    cluster_run_us(cluster, RANGE_CLAIM_TTL_US);
    cr_assert_eq(lock('c', "bc"), RANGE_CLAIM_HELD);
}
