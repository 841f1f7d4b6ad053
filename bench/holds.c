/* An operation's `subject` is its time to live, and its `entry` the id of its hold once it has one.
 */
#include "bench/holds.h"

#include "base/numbers.h"
#include "rpc/kv/kv_client.h"

#define CONFIRMED_TTL_MS 600000U

static bool next(void *ctx, struct bench_op *op) {
    const struct bench_holds *holds = ctx;
    uint64_t now_us = clock_monotonic_us(clock_system());
    op->entry = 0;
    op->subject = CONFIRMED_TTL_MS;
    if (holds->lapse_us == 0) return true;
    op->subject = (max_u64(holds->lapse_us, now_us) - now_us) / 1000;
    return op->subject >= LEASE_TTL_MS_MIN;
}

static void request(void *ctx, const struct bench_op *op, struct router_request *ret_request) {
    struct bench_holds *holds = ctx;
    holds->op = *op;
    holds->request_id[0] = holds->run;
    holds->request_id[1] = op->sequence;
    holds->request_id[2] = op->entry;
    *ret_request = (struct router_request){.op = ROUTER_WRITE};
}

static void submit(void *ctx, uint32_t client, const struct router_request *attempt,
                   router_done_fn *done, void *done_ctx) {
    const struct bench_holds *holds = ctx;
    bool confirms = holds->op.entry != 0;
    struct txn_op add = {.kind = TXN_OP_ADD,
                         .escrow = holds->escrow,
                         .key = holds->counter,
                         .delta = 1,
                         .minimum = INT64_MIN,
                         .maximum = INT64_MAX / 2};
    const struct txn_command command = {
        .request_id = slice_make(holds->request_id, sizeof(holds->request_id)),
        .op_count = confirms ? 0 : 1,
        .ops = &add};
    const struct lease_request hold = {.op = confirms ? LEASE_HOLD_CONFIRM : LEASE_HOLD_RESERVE,
                                       .deadline_us = attempt->deadline_us,
                                       .id = (int64_t)holds->op.entry,
                                       .ttl_ms = confirms ? 0 : holds->op.subject,
                                       .command = &command};
    kv_client_submit_hold(bench_session_connection(holds->session, client), &hold, done, done_ctx);
}

static enum bench_step step(void *ctx, struct bench_op *op, const struct router_reply *reply) {
    const struct bench_holds *holds = ctx;
    const struct kv_lease_answer *answer = kv_client_hold_answer(reply);
    if (answer->result != LEASE_DONE || op->entry != 0 || holds->lapse_us != 0)
        return BENCH_STEP_JUDGE;
    op->entry = (uint64_t)answer->lease.id;
    return BENCH_STEP_NEXT;
}

static bool judge(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                  enum bench_outcome *ret_outcome, struct buf *error) {
    const struct kv_lease_answer *answer = kv_client_hold_answer(reply);
    *ret_outcome = BENCH_DONE;
    if (answer->result == LEASE_DONE) return true;
    buf_printf(error, "the %s was refused: %s", op->entry ? "confirmation" : "reservation",
               answer->outcome ? answer->refusal : "the hold has ended, or its id is taken");
    return false;
}

static void decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {}

struct bench_workload bench_holds_workload(struct bench_holds *holds) {
    return (struct bench_workload){holds, next, request, step, judge, decided};
}

struct bench_target bench_holds_target(struct bench_holds *holds) {
    return (struct bench_target){holds, submit};
}
