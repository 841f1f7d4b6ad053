/* SPLIT and MERGE: an operator's wish that a range begins at a key, or that none does. It names the
 * key alone, so it may be sent again: once it has come true, there is nothing left to do.
 * The cache decides whether it has. A caller that has to be sure reads the key first. */
#include "router/core/operations.h"
#include "txn/reserved.h"

bool router_split_begin(struct router_call *call, const struct router_request *request) {
    if (request->split_key.len == 0 || !txn_key_fits(request->split_key, !request->narrowed)) {
        struct buf text = {0};
        buf_printf(&text, "a range must begin at a key of 1 to %u bytes, not %zu",
                   TXN_KEY_BYTES_MAX, request->split_key.len);
        router_call_fail(call, ROUTER_INVALID, slice_from_buf(&text));
        buf_done(&text);
        return false;
    }
    call->anchor = arena_copy(&call->arena, request->split_key);
    return true;
}

static void answer(struct router_call *call, const struct range_descriptor *right) {
    struct router_reply done = {.code = ROUTER_OK, .right = right};
    router_call_finish(call, &done);
}

bool router_split_fit(struct router_part *part, const struct route *route) {
    if (!slice_equal(slice_from_buf(&route->descriptor.start), part->call->anchor)) return true;
    answer(part->call, &route->descriptor);
    return false;
}

enum status router_split_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    if (!slice_equal(slice_from_buf(&reply->sibling->start), call->anchor))
        return STATUS_CORRUPTION;
    router_learn_halves(call->router, part->node_id, reply);
    answer(call, reply->sibling);
    return STATUS_OK;
}

bool router_merge_fit(struct router_part *part, const struct route *route) {
    if (slice_equal(slice_from_buf(&route->descriptor.end), part->call->anchor)) return true;
    /* An earlier attempt may have made the merge, whatever its answer was. */
    const struct router_reply done = {
        .code = ROUTER_OK, .right = &route->descriptor, .found_no_bound = part->range_id == 0};
    router_call_finish(part->call, &done);
    return false;
}

enum status router_merge_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    if (!range_descriptor_contains(reply->descriptor, call->anchor)) return STATUS_CORRUPTION;
    router_learn_halves(call->router, part->node_id, reply);
    answer(call, reply->descriptor);
    return STATUS_OK;
}
