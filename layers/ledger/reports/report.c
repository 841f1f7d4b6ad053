#include "layers/ledger/reports/report.h"

#include "layers/ledger/rows/marker.h"

static bool is_preparing(const struct range_row *marker) {
    return marker->version > 0 &&
           ledger_marker_decode(marker->value).kind == LEDGER_MARKER_PREPARING;
}

static void on_snapshot(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_report *report = call->report;
    report->snapshot = reply->as_of;
    if (report->is_first_page)
        report->start.began = is_preparing(reply->rows) ? 0 : report->snapshot;
    if (report->start.moment == 0) report->start.moment = report->snapshot;
    if (report->start.moment > report->snapshot) {
        ledger_call_fail(call, &(struct router_reply){
                                   ROUTER_UNAVAILABLE,
                                   .text = SLICE_LITERAL(
                                       "this cluster has not yet reached the cursor's moment")});
        return;
    }
    call->reply.at = report->start.moment;
    call->reply.exact = !report->start.ends_early;
    report->then(call);
}

static void take_snapshot(struct ledger_call *call, uint64_t at) {
    const struct slice marker = ledger_prefix(&call->arena, call->request->ledger);
    ledger_call_get(call, at, &marker, 1, on_snapshot);
}

static void on_moment(struct ledger_call *call) {
    call->report->start.moment = call->page->closing.at;
    call->report->start.ends_early = call->page->ends_early;
    take_snapshot(call, call->page->as_of);
}

/* A statement of no account checks the moments and waits for them, as any statement would. */
static void await_moment(struct ledger_call *call) {
    const struct router_statement_request nothing = {
        .key = ledger_account_key(call, LEDGER_ROW_AVAILABLE, SLICE_EMPTY),
        .after = call->request->after,
        .until = call->request->until,
        .balance_only = true};
    ledger_call_read_journal(call, &nothing, on_moment);
}

void ledger_report_begin(struct ledger_call *call, struct slice index, ledger_step_fn *then) {
    const struct ledger_request *request = call->request;
    struct ledger_report *report = arena_alloc(&call->arena, sizeof(*report));
    *report = (struct ledger_report){.index = index, .then = then};
    call->report = report;
    if (request->cursor.len > 0 &&
        !ledger_position_decode(&call->arena, request->cursor, &report->start)) {
        ledger_call_refuse(call, LEDGER_INVALID, "the cursor is not from a page of this list");
        return;
    }
    report->is_first_page = report->start.moment == 0;
    if (report->is_first_page && (request->after > 0 || request->until > 0))
        await_moment(call);
    else
        take_snapshot(call, LEDGER_NEW_SNAPSHOT);
}

uint32_t ledger_report_limit(const struct ledger_call *call) {
    return call->request->limit > 0 ? call->request->limit : LEDGER_PAGE_DEFAULT;
}

void ledger_report_scan(struct ledger_call *call, uint64_t at, uint32_t limit,
                        ledger_reply_fn *then) {
    const struct ledger_report *report = call->report;
    struct ledger_span span = ledger_span_of(&call->arena, report->index);
    struct buf start = buf_from_slice(report->index);
    buf_append(&start, report->start.key);
    span.start = slice_from_buf(&start);
    ledger_call_scan(call, at, span, limit, then);
    buf_done(&start);
}

void ledger_report_continue_at(struct ledger_call *call, struct slice key, uint64_t after) {
    const struct slice index = call->report->index;
    struct ledger_position next = call->report->start;
    ASSERT(slice_has_prefix(key, index));
    next.key = slice_make(key.data + index.len, key.len - index.len);
    next.after = after;
    call->reply.cursor = ledger_position_encode(&call->arena, &next);
}
