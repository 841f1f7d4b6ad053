/* Tells a slow range from a silent one. Every timer of the router that repeats work, gives it up or
 * stops limiting it asks here first, because each of those would make a slow node slower still.
 *
 * A range that owes an answer is *slow* while there are signs that the request only stands in a
 * queue. It is *silent* when the last sign is older than the timer's timeout. The signs are:
 *
 * 1. Its leader answers another request of the range.
 * 2. That node answers a request of any range that has waited at least half as long. So a range
 *    without a quorum is still found silent on a busy node, only later by twice the node's *lag*:
 *    the time that its slowest recent answer took.
 * 3. That node answers any request after a long wait. This is no sign for work that keeps locks or
 *    permits, which must give them up in bounded time.
 *
 * A node with a slow disk answers in bursts. So for a write, no timeout is shorter than two of the
 * node's usual writes. */
#ifndef FLOTILLA_ROUTER_CORE_SILENCE_H
#define FLOTILLA_ROUTER_CORE_SILENCE_H

#include "router/core/state.h"

/* What is waited for. A leader whose writes are stuck may still answer reads. */
enum router_awaited {
    ROUTER_AWAITS_READ,
    ROUTER_AWAITS_WRITE,    /* any answer shows that it is of no use to send the write again */
    ROUTER_AWAITS_PROGRESS, /* a write keeps locks or permits: only answers to writes are signs */
};

struct router_wait {
    enum router_awaited awaited;
    uint64_t since_us, timeout_us;
};

/* When the range is silent, unless another sign comes. `route` may be NULL. */
uint64_t router_silent_at_us(const struct router *router, const struct route *route,
                             struct router_wait wait);
/* Whether the range has owed any answer for that timeout, whichever calls are still waiting. */
bool route_is_silent(const struct router *router, const struct route *route, uint64_t timeout_us);
/* False: it has no known leader, is stalled, or is silent for requests or for writes. */
bool route_is_responsive(const struct router *router, const struct route *route,
                         uint64_t timeout_us);

/* Twice the node's lag, for a timer that waits for no one answer. 0 for an unknown node. */
uint64_t router_silence_grace_us(const struct router *router, uint64_t node_id);
/* Two of the node's usual writes, up to a bound. */
uint64_t router_silence_write_us(const struct router *router, uint64_t node_id);

/* ---- signs ---- */
/* A request leaves for the node; not a stale read, which anybody answers. */
void router_silence_sent(struct router *router, struct route *route, uint64_t node_id);
void router_silence_heard(const struct router_part *part, const struct range_reply *reply);
/* Another router has committed a write of this one in the range, which it got at `sent_us`. */
void router_silence_heard_forwarded(struct router *router, struct route *route, uint64_t sent_us);
/* The part's call is over before it was answered. */
void router_silence_late(const struct router_part *part);
/* An answer to an attempt that is not known any more. */
void router_silence_heard_late(struct router *router, uint64_t node_id, uint64_t attempt_id);

#endif
