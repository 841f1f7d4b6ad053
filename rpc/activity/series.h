/* Activities that have no stream, but are a series of calls: the pages of a scan of one snapshot,
 * and the claims and the commit of a transaction that runs in its client (libflotilla).
 *
 * Such calls may come to any loop of any server. So the id follows from the calls alone, the table
 * is one for the process, and an operator's end is told to every server. It takes effect at the
 * next call. A series lapses when its calls stop, and none is unanswered.
 *
 * Threads: any loop's. */
#ifndef FLOTILLA_RPC_ACTIVITY_SERIES_H
#define FLOTILLA_RPC_ACTIVITY_SERIES_H

#include "range/protocol/claim.h"
#include "rpc/activity/table.h"

enum rpc_series_step {
    RPC_SERIES_PAGE,
    RPC_SERIES_ACQUIRE,
    RPC_SERIES_RENEW,      /* of an idle transaction */
    RPC_SERIES_RENEW_BUSY, /* of one that has taken a step since the last, or waits for a lock */
    RPC_SERIES_RELEASE,
    RPC_SERIES_COMMIT,
};

/* What an answer means for its series. */
enum rpc_series_answer {
    RPC_SERIES_GOES_ON,
    RPC_SERIES_OVER,
    RPC_SERIES_MAY_HAVE_COMMITTED, /* it is over too, and can no longer be ended */
};

/* Borrowed. */
struct rpc_series_call {
    enum rpc_series_step step;
    uint64_t id;         /* 0: a commit that does not say which attempt it is */
    uint64_t request_id; /* a checksum of a transaction's */
    const struct caller *client;
    struct rpc_activity_view view; /* only its keys; none: they are as before */
};

/* REASON_NONE: the call may go on. Otherwise its series has been ended, and it must be refused.
 * A commit without an id gets that of the open series with its request id, if there is one. */
enum reason rpc_series_admit(struct rpc_loop *loop, struct rpc_series_call *call);
/* Of each PAGE, ACQUIRE and COMMIT with an id that was admitted. */
void rpc_series_answered(struct rpc_loop *loop, uint64_t id, enum rpc_series_answer answer);
/* For an activity that is a series of streams, each of which is in its loop's table. */
bool rpc_series_was_ended(struct rpc_loop *loop, uint64_t id, uint64_t within_us);

#endif
