/* Asks whether the safeguards (txn/safeguards.h) allow the deletion of a span, before that begins.
 * A scan looks for one row of a ledger in the span, and a probe asks that row's leader. Neither
 * changes anything. This only says which request comes next, and its owner sends that. */
#ifndef FLOTILLA_ROUTER_SPAN_CHECK_H
#define FLOTILLA_ROUTER_SPAN_CHECK_H

#include "router/router.h"
#include "txn/safeguards.h"

/* A zeroed one is over. It must not move. */
struct router_span_check {
    /* ---- for the owner to read ---- */
    enum { ROUTER_SPAN_CHECK_OVER, ROUTER_SPAN_CHECK_SCANS, ROUTER_SPAN_CHECK_PROBES } state;
    struct buf found; /* the key of a ledger's row in the span; empty: none so far */
    /* ---- private ---- */
    struct buf start, end; /* what remains to be scanned */
    uint64_t id[2];
    struct txn_safeguards_probe probe;
};

/* An empty `end` is no end. `nonce` is random. If no ledger can lie there, it is over at once. */
void router_span_check_init(struct router_span_check *check, struct slice start, struct slice end,
                            const uint64_t nonce[2]);
/* Afterwards it is over. */
void router_span_check_done(struct router_span_check *check);

/* A request without a deadline, which borrows from the check. It may be sent again. */
struct router_request router_span_check_next(const struct router_span_check *check);
/* Takes its answer, which must be OK. A refusal by the safeguards is INVALID. */
void router_span_check_take(struct router_span_check *check, const struct router_reply *reply);

#endif
