/* IMPORT: the range that holds the span's first key gets its share of the rows. */
#include "range/import_message.h"
#include "range/router/core/operations.h"

bool router_import_begin(struct router_call *call, const struct router_request *request) {
    call->anchor = arena_copy(&call->arena, request->start);
    call->end = arena_copy(&call->arena, request->end);
    call->command = arena_copy(&call->arena, request->import);
    return true;
}

void router_import_fill(const struct router_call *call, struct range_request *request) {
    request->start = call->anchor;
    request->end = call->piece_end;
    request->import = call->command;
    if (!slice_equal(call->piece_end, call->end))
        request->import.len -= range_import_bytes_from(call->command, call->piece_end);
}

void router_import_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    const struct router_reply done = {.code = ROUTER_OK,
                                      .more = !slice_equal(call->piece_end, call->end),
                                      .resume = call->piece_end,
                                      .as_of = reply->as_of};
    router_call_finish(call, &done);
}
