#include "router/span_check.h"

#include "base/assert.h"
#include "txn/safeguards.h"

void router_span_check_init(struct router_span_check *check,
                            const struct range_protected_prefix *protected_prefix,
                            struct slice start, struct slice end) {
    const struct slice first = SLICE_LITERAL(TXN_PROTECTED_PREFIX);
    const struct slice behind = SLICE_LITERAL(TXN_PROTECTED_END);
    if (slice_compare(start, first) < 0) start = first;
    if (end.len == 0 || slice_compare(end, behind) > 0) end = behind;
    *check = (struct router_span_check){.protected_prefix = protected_prefix};
    if (slice_compare(start, end) >= 0) return;
    check->scans = true;
    buf_assign(&check->start, start);
    buf_assign(&check->end, end);
}

void router_span_check_done(struct router_span_check *check) {
    buf_done(&check->refusal);
    buf_done(&check->start);
    buf_done(&check->end);
    *check = (struct router_span_check){0};
}

struct router_request router_span_check_next(const struct router_span_check *check) {
    ASSERT(check->scans);
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .start = slice_from_buf(&check->start),
                                   .end = slice_from_buf(&check->end),
                                   .keys_only = true,
                                   .row_limit = 1};
}

bool router_span_check_take(struct router_span_check *check, const struct router_reply *reply) {
    ASSERT(check->scans && reply->code == ROUTER_OK);
    if (reply->row_count > 0) {
        buf_clear(&check->refusal);
        range_protected_explain(check->protected_prefix, reply->rows[0].key, &check->refusal);
        return false;
    }
    check->scans = reply->more;
    if (reply->more) buf_assign(&check->start, reply->resume);
    return true;
}
