/* EXPORT and IMPORT go to the range that holds the span's first key. It gives one page, or gets its
 * share of the rows. A part of a table goes to the given node instead, in a single attempt. */
#include "range/protocol/import_message.h"
#include "router/core/operations.h"

bool router_export_begin(struct router_call *call, const struct router_request *request) {
    call->start = arena_copy(&call->arena, request->start);
    call->end = arena_copy(&call->arena, request->end);
    call->export = arena_alloc(&call->arena, sizeof(*call->export));
    *call->export = *request->export;
    call->export->within = arena_copy(&call->arena, request->export->within);
    return true;
}

void router_export_fill(const struct router_call *call, struct range_request *request) {
    request->start = call->start;
    request->end = call->piece_end;
    request->export = call->export;
}

static bool was_asked_for(const struct router_call *call, struct slice key) {
    return slice_compare(key, call->start) >= 0 &&
           (call->piece_end.len == 0 || slice_compare(key, call->piece_end) < 0);
}

bool router_export_rows_are_sound(const struct router_call *call, struct slice rows) {
    struct decoder in = decoder_make(rows);
    struct range_export_row last, row;
    if (!range_export_row_decode(&in, &last)) return true;
    if (!was_asked_for(call, last.key)) return false;
    for (; range_export_row_decode(&in, &row); last = row)
        if (range_export_row_compare(&last, &row) >= 0) return false;
    return was_asked_for(call, last.key);
}

enum status router_export_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    struct range_export_answer answer = *reply->export;
    if (!router_export_rows_are_sound(call, answer.rows)) return STATUS_CORRUPTION;
    if (answer.next_key.len > 0 && !was_asked_for(call, answer.next_key)) return STATUS_CORRUPTION;
    if (answer.next_key.len == 0 && !slice_equal(call->piece_end, call->end))
        answer.next_key = call->piece_end;
    router_call_finish(call, &(struct router_reply){.code = ROUTER_OK, .export = &answer});
    return STATUS_OK;
}

bool router_import_begin(struct router_call *call, const struct router_request *request) {
    call->anchor = arena_copy(&call->arena, request->start);
    call->end = arena_copy(&call->arena, request->end);
    call->command = arena_copy(&call->arena, request->import);
    call->to_node = request->to_node;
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

enum status router_stage_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_reply told = {.code = ROUTER_UNAVAILABLE, .text = reply->text};
    if (reply->code == RANGE_REPLY_OK && reply->kind != RANGE_IMPORT) return STATUS_CORRUPTION;
    if (reply->code == RANGE_REPLY_OK) told = (struct router_reply){.as_of = reply->as_of};
    if (reply->code == RANGE_REPLY_NO_RANGE || reply->code == RANGE_REPLY_STALE_EPOCH)
        told = (struct router_reply){.as_of = RANGE_IMPORT_CHANGED};
    if (reply->code == RANGE_REPLY_BUSY) told.code = ROUTER_BUSY;
    router_call_finish(part->call, &told);
    return STATUS_OK;
}
