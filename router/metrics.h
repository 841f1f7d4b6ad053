/* Metrics of the router: where the time of a write goes there (stages.c). */
#ifndef FLOTILLA_ROUTER_METRICS_H
#define FLOTILLA_ROUTER_METRICS_H

#include "base/telemetry/metrics.h"

#define ROUTER_METRICS(X)                                                                       \
    X(router_stage_queue_us, HISTOGRAM, "us",                                                   \
      "time from a write's arrival at the router to its first attempt")                         \
    X(router_stage_retry_us, HISTOGRAM, "us", "time from a write's first attempt to its last")  \
    X(router_stage_node_us, HISTOGRAM, "us", "time from a write's last attempt to its outcome") \
    X(router_stage_total_us, HISTOGRAM, "us", "total time of a write at the router")            \
    X(router_requests_held_back_total, COUNTER, "requests",                                     \
      "requests of heavy clients, and bulk requests, that waited for the sake of others")       \
    X(router_requests_limited_total, COUNTER, "requests",                                       \
      "requests that waited or were refused at their user's limit")                             \
    X(router_transactions_total, COUNTER, "transactions", "writes that span several ranges")    \
    X(router_groups_total, COUNTER, "groups", "transactions that multi-range writes shared")    \
    X(router_group_members_total, COUNTER, "writes", "writes that shared a transaction")        \
    X(router_transactions_queued_total, COUNTER, "transactions",                                \
      "attempts of multi-range writes that waited at the router for a busy node")               \
    X(router_transactions_retried_total, COUNTER, "transactions",                               \
      "multi-range writes that were retried")                                                   \
    X(router_transactions_stalled_total, COUNTER, "transactions",                               \
      "multi-range writes abandoned because a range stalled")                                   \
    X(router_transactions_handed_over_total, COUNTER, "transactions",                           \
      "commits that passed their keys to the next lock for update in one round")                \
    X(router_transactions_recovered_total, COUNTER, "transactions",                             \
      "transactions finished on behalf of another coordinator")

METRICS_DECLARE(ROUTER_METRICS)
void router_metrics_register(void); /* once per process, before threads start */

#endif
