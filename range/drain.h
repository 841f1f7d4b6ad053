/* When a node that is told to stop may leave: what it leads is handed over (transfer.c), those that
 * it was handed to are heard, and nothing more can come.
 *
 * Begin, then step every RANGE_DRAIN_POLL_US until it is done. One thread; beside the workers. */
#ifndef FLOTILLA_RANGE_DRAIN_H
#define FLOTILLA_RANGE_DRAIN_H

#include "range/store.h"

#define RANGE_DRAIN_POLL_US 5000u

struct range_drain {
    struct range_store *store;
    uint64_t until_us;        /* whatever is led then stays */
    uint64_t settle_until_us; /* 0: there are leaderships to hand over */
    bool declines_asked;      /* of the store, when nothing was left to hand over */
    uint32_t left;            /* ranges still led that another replica could lead */
    uint32_t kept;            /* ranges led whose other replicas do not keep the leadership */
};

void range_drain_begin(struct range_drain *drain, struct range_store *store, uint64_t until_us);
/* Whether the node may leave: `left` and `kept` say how it went. */
bool range_drain_step(struct range_drain *drain, uint64_t now_us);

/* ---- whether a node may stop ----
 * Which nodes are not caught up, and which nodes a quorum needs for that reason. Only the leader of
 * a range knows, so each node counts the ranges that it leads (stats/lag.c). Any thread. */

/* A voter that lacks more of the committed log is far behind. */
#define RANGE_LAG_ENTRIES_MAX 10000U
#define RANGE_LAG_BYTES_MAX (16U << 20)

/* Counts of ranges. */
struct range_lag {
    uint64_t node_id;
    uint32_t lagging;     /* its voter needs a snapshot, or is far behind */
    uint32_t unconfirmed; /* it lags, is silent, or has not yet acknowledged all that it missed */
    uint32_t needed; /* a voter is unconfirmed, and the others lack a quorum without this node */
};

struct range_lags {
    struct range_lag *items; /* owned; only nodes with a count above 0 */
    uint32_t count;
};

struct range_lags range_store_lags(struct range_store *store);
void range_lags_done(struct range_lags *lags);

#endif
