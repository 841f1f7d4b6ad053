/* Looks for a protected row in a span, so that the safeguards (txn/safeguards.h) refuse the
 * span's deletion before that begins. This only says which scan comes next, and its owner sends
 * that. */
#ifndef FLOTILLA_ROUTER_SPAN_CHECK_H
#define FLOTILLA_ROUTER_SPAN_CHECK_H

#include "router/router.h"

/* A zeroed one is over. */
struct router_span_check {
    /* ---- for the owner to read ---- */
    bool scans;         /* false: it is over, and the deletion may begin */
    struct buf refusal; /* of the last answer that has shown a row */
    /* ---- private ---- */
    const struct range_protected_prefix *protected_prefix;
    struct buf start, end; /* what remains to be scanned */
};

/* An empty `end` is no end. If no protected row can lie there, it is over at once. */
void router_span_check_init(struct router_span_check *check,
                            const struct range_protected_prefix *protected_prefix,
                            struct slice start, struct slice end);
/* Afterwards it is over. */
void router_span_check_done(struct router_span_check *check);

/* A request without a deadline, which borrows from the check. It may be sent again. */
struct router_request router_span_check_next(const struct router_span_check *check);
/* Takes its answer, which must be OK. False: the deletion is refused, and `refusal` says why. */
bool router_span_check_take(struct router_span_check *check,
                            const struct router_reply *reply) MUST_CHECK;

#endif
