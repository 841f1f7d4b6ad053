/* WRITE: one command, or a transaction when its keys lie in several ranges. */
#include "range/router/internal.h"
#include "range/router/metrics.h"

/* A queued write is woken when its turn has come; it looks by itself only so often. */
#define LOOK_AGAIN_US 1000000u

static struct router_part *part_of(const struct router_call *call) {
    return CONTAINER_OF(call->parts.next, struct router_part, in_call);
}

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    router_submit_after(ctx, request, 0, done, done_ctx);
}

static uint64_t port_now_us(void *ctx) {
    return ((const struct router *)ctx)->now_us;
}

/* Others wait for the write, so its back-off ends. One of a single range pauses only briefly. */
static void on_turn(struct router_key_wait *wait) {
    struct router_part *part = part_of(CONTAINER_OF(wait, struct router_call, key_wait));
    if (wait->claims && part->fits) return;
    if (wait->claims) part->pauses = 0;
    if (part->state == PART_PAUSED) router_part_pause(part, 0);
}

void router_write_init(struct router *router) {
    router->key_waits = (struct router_key_waits){
        .port = {router, port_submit, port_now_us}, .prng = &router->prng, .wake = on_turn};
}

void router_write_claim_keys(struct router_call *call) {
    const struct router_refused_write write = {.command = call->command,
                                               .age = call->age,
                                               .begun_us = call->begun_us,
                                               .one_range = part_of(call)->fits};
    router_key_wait_claim(&call->router->key_waits, &call->key_wait, &write);
}

bool router_write_begin(struct router_call *call, const struct router_request *request) {
    struct router *router = call->router;
    const struct txn_command *command = request->command;
    struct buf error = {0};
    if (txn_command_check(command, &error) != STATUS_OK) {
        router_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
        buf_done(&error);
        return false;
    }
    ASSERT_CMP(command->commit_ts, ==, 0); /* the range's leader stamps it */
    buf_clear(&router->encoded);
    txn_command_encode(&router->encoded, command);
    call->command = arena_copy(&call->arena, slice_from_buf(&router->encoded));
    call->anchor = arena_copy(&call->arena, txn_command_anchor(command));
    if (!command->part) call->age = txn_age(request->priority, ++router->logical_ts);
    call->phase = command->part ? command->part->phase : 0;
    call->has_request_id = command->request_id.len > 0 || command->part != NULL;
    (void)router_part_new(call); /* the call's list has it */
    return true;
}

/* Its range was split since the transaction was cut: that begins anew. */
static void give_back_part(struct router_call *call) {
    const struct txn_outcome outcome = {.result = TXN_REFUSED_WRONG_RANGE};
    struct router_reply reply = {.code = ROUTER_OK, .outcome = &outcome};
    router_call_finish(call, &reply);
}

static void refuse_too_many_pieces(struct router_call *call) {
    struct buf text = {0};
    buf_printf(&text,
               "the write has more than %u guards and operations, as an interval counts once "
               "for each range that it lies in; guard fewer or shorter intervals",
               TXN_COMMAND_PARTS_MAX);
    if (router_call_uncertain(call))
        router_call_abandon(call, slice_from_buf(&text));
    else
        router_call_fail(call, ROUTER_INVALID, slice_from_buf(&text));
    buf_done(&text);
}

static void begin_transaction(struct router_part *part, const struct txn_command *command) {
    struct router_call *call = part->call;
    struct router *router = call->router;
    if (call->phase != 0) {
        give_back_part(call);
    } else if (!router_intervals_fit(&router->cache, command)) {
        refuse_too_many_pieces(call);
    } else if (part->uncertain && !call->has_request_id) {
        router_call_abandon(call, SLICE_LITERAL("the range was split while it was written to"));
    } else if (!router_key_wait_take_turn(&router->key_waits, &call->key_wait, call->age,
                                          command)) {
        router_part_pause(part, LOOK_AGAIN_US);
    } else if (!router_transaction_begin(part, &call->missing)) {
        part->state = PART_UNROUTED;
        list_push_back(&router->unrouted, &part->link);
        router_want_refresh(router);
    } else {
        metric_add(&metric_router_transactions_total, 1);
    }
}

bool router_write_fit(struct router_part *part, const struct route *route) {
    struct router_call *call = part->call;
    const struct range_descriptor *range = &route->descriptor;
    if (call->key_wait.claims) router_key_wait_note_attempt(&call->key_wait);
    if (part->fits && part->range_id == range->range_id &&
        part->sent.span_version == range->epoch.span_version)
        return true;
    struct txn_command command;
    enum status status = txn_command_decode(call->command, &call->router->scratch, &command);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    part->fits =
        txn_command_within(&command, slice_from_buf(&range->start), slice_from_buf(&range->end));
    if (part->fits) return true;
    begin_transaction(part, &command);
    return false;
}

enum status router_write_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    struct router *router = call->router;
    if (reply->outcome.result == TXN_REFUSED_WRONG_RANGE && call->phase != TXN_PREWRITE) {
        /* The range was split before the command was evaluated: nothing happened. */
        router_want_refresh(router);
        router_part_pause(part, router_backoff_us(router, router->config.backoff_min_us,
                                                  router->config.backoff_max_us, part->pauses++));
        return STATUS_OK;
    }
    if (reply->outcome.commit_ts > router->logical_ts)
        router->logical_ts = reply->outcome.commit_ts;
    struct router_reply done = {.code = ROUTER_OK, .outcome = &reply->outcome};
    router_call_finish(call, &done);
    return STATUS_OK;
}
