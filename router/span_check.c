#include "router/span_check.h"

#include "base/assert.h"

void router_span_check_init(struct router_span_check *check, struct slice start, struct slice end,
                            const uint64_t nonce[2]) {
    const struct slice first = SLICE_LITERAL(ACCESS_LEDGER_PREFIX);
    const struct slice behind = SLICE_LITERAL(ACCESS_LEDGER_END);
    if (slice_compare(start, first) < 0) start = first;
    if (end.len == 0 || slice_compare(end, behind) > 0) end = behind;
    *check = (struct router_span_check){.id = {nonce[0], nonce[1]}};
    if (slice_compare(start, end) >= 0) return;
    check->state = ROUTER_SPAN_CHECK_SCANS;
    buf_assign(&check->start, start);
    buf_assign(&check->end, end);
}

void router_span_check_done(struct router_span_check *check) {
    buf_done(&check->found);
    buf_done(&check->start);
    buf_done(&check->end);
    *check = (struct router_span_check){0};
}

struct router_request router_span_check_next(const struct router_span_check *check) {
    ASSERT(check->state != ROUTER_SPAN_CHECK_OVER);
    if (check->state == ROUTER_SPAN_CHECK_PROBES)
        return (struct router_request){.op = ROUTER_WRITE, .command = &check->probe.command};
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .start = slice_from_buf(&check->start),
                                   .end = slice_from_buf(&check->end),
                                   .keys_only = true,
                                   .row_limit = 1};
}

void router_span_check_take(struct router_span_check *check, const struct router_reply *reply) {
    ASSERT(check->state != ROUTER_SPAN_CHECK_OVER && reply->code == ROUTER_OK);
    const bool scans = check->state == ROUTER_SPAN_CHECK_SCANS;
    if (scans && reply->row_count > 0) {
        check->state = ROUTER_SPAN_CHECK_PROBES;
        buf_assign(&check->found, reply->rows[0].key);
        txn_safeguards_probe_init(&check->probe, slice_make(check->id, sizeof(check->id)),
                                  slice_from_buf(&check->found));
    } else if (scans && reply->more) {
        buf_assign(&check->start, reply->resume);
    } else {
        check->state = ROUTER_SPAN_CHECK_OVER;
    }
}
