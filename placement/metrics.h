/* What the placement driver counts (base/telemetry/metrics.h). */
#ifndef FLOTILLA_PLACEMENT_METRICS_H
#define FLOTILLA_PLACEMENT_METRICS_H

#include "base/telemetry/metrics.h"

#define PLACEMENT_METRICS(X)                                                                       \
    X(placement_timestamps_total, COUNTER, "timestamps", "timestamps handed out")                  \
    X(placement_timestamp_requests_total, COUNTER, "requests", "requests for timestamps answered") \
    X(placement_timestamp_waits_total, COUNTER, "requests",                                        \
      "timestamp requests that waited for the persisted bound, the lease or the clock")            \
    X(placement_timestamp_throttled_us_total, COUNTER, "us",                                       \
      "time in which timestamp requests waited for the clock, because demand exceeded its rate")   \
    X(placement_timestamp_lead_ms, GAUGE, "ms", "how far timestamps are ahead of the wall clock")  \
    X(placement_timestamp_bound, GAUGE, "timestamp", "persisted upper bound of the timestamps")    \
    X(placement_registrations_total, COUNTER, "registrations", "node registrations accepted")      \
    X(placement_refusals_total, COUNTER, "registrations",                                          \
      "node registrations refused permanently")                                                    \
    X(placement_heartbeats_total, COUNTER, "heartbeats", "node heartbeats processed")              \
    X(placement_operators, GAUGE, "operators",                                                     \
      "moves, leader transfers, splits and merges in progress")                                    \
    X(placement_operators_begun_total, COUNTER, "operators", "operators started")                  \
    X(placement_operators_finished_total, COUNTER, "operators", "operators that succeeded")        \
    X(placement_operators_given_up_total, COUNTER, "operators",                                    \
      "operators abandoned because they were refused, timed out or became unnecessary")            \
    X(placement_operators_withdrawn_total, COUNTER, "operators",                                   \
      "operators not started because the cluster changed while they were planned")                 \
    X(placement_clock_ahead_ms, GAUGE, "ms",                                                       \
      "how far the wall clock is ahead of the time that placement trusts")                         \
    X(placement_leading, GAUGE, "", "1 while this member leads and serves")

METRICS_DECLARE(PLACEMENT_METRICS)
void placement_metrics_register(void);

#endif
