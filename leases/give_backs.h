/* Gives back holds that have lapsed, in batches (docs/internals/leases.md). The owner decides
 * when a hold is due. Everything runs on the router's thread, and the owner flushes the router. */
#ifndef FLOTILLA_LEASES_GIVE_BACKS_H
#define FLOTILLA_LEASES_GIVE_BACKS_H

#include "leases/leases.h"

/* A failure is no fate: the hold stays here, and is tried again. */
enum lease_give_back_fate {
    LEASE_GIVE_BACK_DONE,
    LEASE_GIVE_BACK_REFUSED,   /* the timer is closed, and has the refusal */
    LEASE_GIVE_BACK_STALE,     /* the timer is gone, unreadable, or has another version */
    LEASE_GIVE_BACK_WITHDRAWN, /* by the owner, who may hand it in again */
};

struct lease_lapsed_hold {
    int64_t id;
    uint64_t version; /* of the timer that has run out */
};

struct lease_give_back_report {
    struct lease_lapsed_hold hold;
    enum lease_give_back_fate fate;
    enum txn_result refusal;  /* REFUSED */
    struct slice refused_key; /* likewise; valid during the report */
};

/* Comes once for each hold that was taken, from a router's callback or from `turn`. The hold is no
 * longer here by then. It may call `add`, and nothing else of this header. */
typedef void lease_give_back_fn(void *ctx, const struct lease_give_back_report *report);

struct lease_give_backs;

struct lease_give_backs *lease_give_backs_new(const struct lease_env *env,
                                              lease_give_back_fn *report, void *ctx);
/* Nothing is reported afterwards. Before router_free, and not from a router's callback. The memory
 * goes with the last reply. */
void lease_give_backs_free(struct lease_give_backs *give_backs);
/* Takes any number of holds, at about 64 bytes each, and sends nothing. False: a hold with this id
 * is still here, whatever its version, and nothing has changed. */
bool lease_give_backs_add(struct lease_give_backs *give_backs, struct lease_lapsed_hold hold);
/* No further write begins for any hold that is here now. Each is reported as WITHDRAWN in the
 * following turns, unless a write that is under way decides it. For an outage, after which holds
 * get a grace, and for the end of a lead. A router's callback may call it, but no report. */
void lease_give_backs_withdraw(struct lease_give_backs *give_backs);
/* Begins a bounded amount of work, which then goes on with the router's replies. Call it after
 * adding, and about every 50 ms while the count is not 0. Not from a router's callback. */
void lease_give_backs_turn(struct lease_give_backs *give_backs);
size_t
lease_give_backs_count(const struct lease_give_backs *give_backs); /* of holds that are here */

#endif
