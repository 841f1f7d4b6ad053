/* RENEW: leases whose renewals only their leader's memory holds (docs/internals/leases.md).
 *
 *   request  action u8 ‖ count varint ‖ (lease id u64)*, in ascending unsigned order
 *   reply    ts varint ‖ count varint ‖ (state u8 ‖ ms varint)*
 *
 * The reply is about the first leases of the request: those whose timers lie in the range. */
#ifndef FLOTILLA_RANGE_RENEW_MESSAGE_H
#define FLOTILLA_RANGE_RENEW_MESSAGE_H

#include "base/codec.h"
#include "base/containers/arena.h"

#define RANGE_RENEW_LEASES_MAX 512U
#define RANGE_RENEW_TTL_MS_MAX 10000U /* a longer lease is renewed through the log */
#define RANGE_TIMER_TTL_MS_MAX UINT64_C(9000000000000)

/* In `meta.lease` of a lease's timer row (leases/rows.h). The row thus keeps its value,
 * and any plain write of it takes the mark away. */
enum range_timer_mark {
    RANGE_TIMER_LOGGED = 0,     /* the row's version is the time of the last renewal */
    RANGE_TIMER_IN_MEMORY = 1,  /* leaders may have noted later ones */
    RANGE_TIMER_CHECKPOINT = 2, /* the last renewal was no later than the row's version */
};

enum range_renew_action {
    RANGE_RENEW_OWN = 1, /* those leases that belong to the request's user */
    RANGE_RENEW_ANY = 2,
    RANGE_RENEW_ASK = 3, /* renews none, and tells for how long none has been renewed in memory */
};

struct range_renew_request {
    enum range_renew_action action;
    uint32_t count; /* at least 1 */
    const int64_t *ids;
};

enum range_renewal_state {
    RANGE_RENEWAL_NONE = 0,     /* it was not renewed; ASK: this leader has no note of it */
    RANGE_RENEWAL_NOTED = 1,    /* it was renewed; ASK: this leader has a note */
    RANGE_RENEWAL_UNCACHED = 2, /* not renewed: its timer would have to be read from the disk */
    RANGE_RENEWAL_LOCKED = 3,   /* not renewed: a transaction is writing its timer */
};

struct range_renewal {
    enum range_renewal_state state;
    /* NOTED: the time to live. ASK, in either state: no leader has noted a renewal that was sent in
     * the last so many milliseconds. At most RANGE_RENEW_TTL_MS_MAX. */
    uint32_t ms;
};

struct range_renew_reply {
    uint64_t ts; /* a recent timestamp of the oracle */
    uint32_t count;
    const struct range_renewal *renewals;
};

void range_renew_request_encode(struct buf *out, const struct range_renew_request *request);
void range_renew_reply_encode(struct buf *out, const struct range_renew_reply *reply);
/* Into the arena. A failure is the decoder's. */
const struct range_renew_request *range_renew_request_decode(struct decoder *in,
                                                             struct arena *arena);
const struct range_renew_reply *range_renew_reply_decode(struct decoder *in, struct arena *arena);

/* Makes `key` that of the lease's timer, and returns it. `key` is empty, or has been used for this
 * alone: its long prefix is written once. */
struct slice range_timer_key(struct buf *key, int64_t id);
/* False: it is not the key of a lease's timer. */
bool range_timer_id(struct slice key, int64_t *ret_id);

#endif
