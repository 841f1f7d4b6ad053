/* Large writes and fences (router/bulk.h). Both are transactions even within one range. */
#include "router/bulk.h"

#include "router/coordinator/commit/commit.h"
#include "txn/locks/fence.h"
#include "txn/safeguards.h"

static struct coordinator_client *take_over(struct router_coordinator *coordinator,
                                            struct router_call *call) {
    struct coordinator_client *client = coordinator_client(coordinator, call);
    client->member.unbatched = true;
    client->member.cause = ROUTER_UNBATCHED_STEPS;
    return client;
}

bool router_coordinator_begin_bulk(struct router_coordinator *coordinator,
                                   struct router_call *call) {
    const struct coordinator_client *client = coordinator_client_of(call);
    if (!client || (!client->fence && client->large.cut_count == 0)) return false;
    router_coordinator_begin(coordinator, call);
    return true;
}

/* ---- large writes ---- */

/* The prewrites are the router's own requests, which may name reserved keys, and which it does not
 * judge by the safeguards. */
static enum status check_operations(const struct router *router, const struct txn_command *whole,
                                    struct buf *error) {
    const struct txn_op *raw = txn_safeguards_refused_op(whole);
    if (raw) {
        range_protected_explain(router->config.protected_prefix, raw->key, error);
        return STATUS_INVALID;
    }
    enum status status = STATUS_OK;
    for (uint32_t i = 0; status == STATUS_OK && i < whole->op_count; i++) {
        const struct txn_command one = {
            .reserved = whole->reserved, .op_count = 1, .ops = &whole->ops[i]};
        ASSERT(!txn_op_traits(one.ops->kind)->reads);
        status = txn_command_check(&one, error);
    }
    return status;
}

/* The call has the write's guards, and its first operation, which names the anchor. */
void coordinator_submit_large(struct router_coordinator *coordinator,
                              const struct router_request *request, router_done_fn *done,
                              void *ctx) {
    const struct txn_command *whole = request->command;
    ASSERT(whole->op_count > 1 && whole->request_id.len > 0 && !txn_command_is_attempt(whole));
    struct buf error = {0};
    if (check_operations(coordinator->router, whole, &error) != STATUS_OK) {
        done(ctx, &(struct router_reply){.code = ROUTER_INVALID, .text = slice_from_buf(&error)});
        buf_done(&error);
        return;
    }
    struct txn_command head = *whole;
    struct router_request shortened = *request;
    head.op_count = 1;
    shortened.command = &head;
    struct router_call *call =
        router_call_start(coordinator->router, &shortened, CALL_CLIENT, 0, done, ctx);
    if (!call) return;
    take_over(coordinator, call)->large =
        (struct coordinator_large){.ops = whole->ops,
                                   .op_count = whole->op_count,
                                   .cuts = request->keys,
                                   .cut_count = request->key_count};
}

/* ---- fences ---- */

static void on_fence_down(void *ctx, const struct router_reply *reply) {
    struct router_fence *fence = ctx;
    const struct router_fence was = *fence;
    *fence = (struct router_fence){0};
    if (was.standing) coordinator_give_up(was.standing);
    if (was.fell)
        was.fell(was.ctx, reply);
    else if (was.settled && !was.standing)
        was.settled(was.ctx);
}

void router_coordinator_submit_fence(struct router_coordinator *coordinator,
                                     const struct router_request *request,
                                     struct router_fence *fence) {
    struct router_call *call =
        router_call_start(coordinator->router, request, CALL_CLIENT, 0, on_fence_down, fence);
    if (!call) return;
    call->age = TXN_FENCE_AGE;
    fence->call = call;
    take_over(coordinator, call)->fence = fence;
}

void coordinator_fence_mark(const struct router_fence *fence, struct router_transaction *attempt) {
    if (attempt->coordinator->router->now_us >= fence->yields_until_us) return;
    for (uint32_t i = 0; i < attempt->participant_count; i++) {
        const struct txn_command *part = &attempt->participants[i].command;
        for (uint32_t at = 0; at < part->guard_count; at++)
            part->guards[at].version = TXN_FENCE_YIELDING_VERSION;
    }
}

void coordinator_fence_keep(struct router_fence *fence, uint64_t life_us) {
    struct router *router = fence->call->router;
    router_timer_set(router, &fence->call->deadline, router->now_us + life_us);
}

/* The end of its call rolls the fence back. The time for which it has stood is no latency. */
void router_coordinator_lower_fence(struct router_fence *fence) {
    struct router_call *call = fence->call;
    if (fence->standing)
        call->begun_us = call->first_sent_us = call->last_sent_us = call->router->now_us;
    fence->settled = NULL;
    router_call_answer(call, &(struct txn_outcome){.result = TXN_DONE});
}
