/* Ends the leases and holds whose time is up. Every node has a reaper, on its router's thread. It
 * works for the ranges that its node leads; two that work at once do no harm. */
#ifndef FLOTILLA_LEASES_REAPER_H
#define FLOTILLA_LEASES_REAPER_H

#include "base/clock.h"
#include "base/telemetry/metrics.h"
#include "leases/leases.h"

#define LEASE_GRACE_MS UINT64_C(10000)

#define LEASE_METRICS(X)                                                                   \
    X(lease_timers, GAUGE, "timers", "leases and holds whose expiry this node tracks")     \
    X(lease_expired_total, COUNTER, "timers", "leases that expired and holds that lapsed") \
    X(lease_refused_holds, GAUGE, "holds", "holds whose give-back was refused")

METRICS_DECLARE(LEASE_METRICS)
void lease_metrics_register(void); /* once per process, before threads start */

struct lease_reaper;
struct range_store;

struct lease_reaper *lease_reaper_new(const struct lease_env *env);
/* Lets it notice an oracle that has leapt far ahead of the time of day. The clock is borrowed. */
void lease_reaper_set_clock(struct lease_reaper *reaper, const struct clock *clock);
/* Before router_free, and not from a router's callback. The memory goes with the last reply. */
void lease_reaper_free(struct lease_reaper *reaper);
/* Returns when the next turn is due. Not from a router's callback. The owner flushes the router. */
uint64_t lease_reaper_turn(struct lease_reaper *reaper, struct range_store *store);

#endif
