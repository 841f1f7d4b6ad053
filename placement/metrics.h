/* What the placement driver counts (base/telemetry/metrics.h). */
#ifndef FLOTILLA_PLACEMENT_METRICS_H
#define FLOTILLA_PLACEMENT_METRICS_H

#include "base/telemetry/metrics.h"

#define PLACEMENT_METRICS(X)                                                                       \
    X(placement_timestamps_total, COUNTER, "timestamps", "timestamps handed out")                  \
    X(placement_timestamp_requests_total, COUNTER, "requests", "requests for timestamps answered") \
    X(placement_timestamp_waits_total, COUNTER, "requests",                                        \
      "requests for timestamps that waited for the bound or the lease")                            \
    X(placement_timestamp_bound, GAUGE, "timestamp", "persisted upper bound")                      \
    X(placement_registrations_total, COUNTER, "registrations", "registrations accepted")           \
    X(placement_refusals_total, COUNTER, "registrations", "registrations refused for good")        \
    X(placement_heartbeats_total, COUNTER, "heartbeats", "node heartbeats merged")                 \
    X(placement_operators, GAUGE, "operators", "moves, transfers, splits and merges under way")    \
    X(placement_operators_begun_total, COUNTER, "operators", "operators begun")                    \
    X(placement_operators_finished_total, COUNTER, "operators",                                    \
      "operators that did what they were for")                                                     \
    X(placement_operators_given_up_total, COUNTER, "operators",                                    \
      "operators that were refused, late or pointless")                                            \
    X(placement_clock_ahead_ms, GAUGE, "ms",                                                       \
      "by so much the wall clock is ahead of what is believed of it")                              \
    X(placement_leading, GAUGE, "", "1 while this member serves")

METRICS_DECLARE(PLACEMENT_METRICS)
void placement_metrics_register(void);

#endif
