/* CLOSE: one attempt, to the node that has the questions. It is neither redirected nor repeated,
 * and its answer says nothing about who leads. */
#include "router/core/operations.h"

bool router_close_begin(struct router_call *call, const struct router_request *request) {
    const struct range_close_request *close = request->close;
    struct range_close_question *questions =
        ARENA_NEW_ARRAY(&call->arena, struct range_close_question, close->count);
    memcpy(questions, close->questions, close->count * sizeof(*questions));
    call->close = arena_alloc(&call->arena, sizeof(*call->close));
    *call->close = *close;
    call->close->questions = questions;
    if (close->witnessed_count > 0) {
        uint64_t *witnessed = ARENA_NEW_ARRAY(&call->arena, uint64_t, close->witnessed_count);
        memcpy(witnessed, close->witnessed, close->witnessed_count * sizeof(*witnessed));
        call->close->witnessed = witnessed;
    }
    call->range_id = questions[0].range_id; /* it selects the worker */
    call->to_node = request->to_node;
    return true;
}

void router_close_dispatch(struct router_part *part, struct route *route) {
    struct router_call *call = part->call;
    if (part->attempt.id == 0 && router_node_usable(call->router, call->to_node))
        router_part_send(part, route, call->to_node);
    else
        router_call_fail(call, ROUTER_UNAVAILABLE, SLICE_LITERAL("the node cannot be reached"));
}

enum status router_close_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    if (reply->code != RANGE_REPLY_OK) {
        router_call_fail(call,
                         reply->code == RANGE_REPLY_INVALID ? ROUTER_INVALID : ROUTER_UNAVAILABLE,
                         SLICE_LITERAL("the node has refused to close a timestamp"));
        return STATUS_OK;
    }
    if (reply->kind != RANGE_CLOSE || reply->close->count != call->close->count ||
        reply->close->standing_count != call->close->witnessed_count)
        return STATUS_CORRUPTION;
    router_call_finish(call, &(struct router_reply){.code = ROUTER_OK, .close = reply->close});
    return STATUS_OK;
}
