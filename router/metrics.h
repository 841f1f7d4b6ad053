/* Metrics of the router: where the time of a write goes there (stages.c). */
#ifndef FLOTILLA_ROUTER_METRICS_H
#define FLOTILLA_ROUTER_METRICS_H

#include "base/telemetry/metrics.h"

#define ROUTER_METRICS(X)                                                                          \
    X(router_stage_queue_us, HISTOGRAM, "us",                                                      \
      "time from a write's arrival at the router to its first attempt")                            \
    X(router_stage_retry_us, HISTOGRAM, "us", "time from a write's first attempt to its last")     \
    X(router_stage_node_us, HISTOGRAM, "us", "time from a write's last attempt to its outcome")    \
    X(router_stage_total_us, HISTOGRAM, "us", "total time of a write at the router")               \
    X(router_requests_held_back_total, COUNTER, "requests",                                        \
      "requests of heavy clients, and bulk requests, that were throttled in favour of others")     \
    X(router_requests_limited_total, COUNTER, "requests",                                          \
      "requests that waited or were refused at their user's limit")                                \
    X(router_plaintext_looks_total, COUNTER, "writes",                                             \
      "users' writes that first looked their idempotency key up among those of plaintext callers") \
    X(router_transactions_total, COUNTER, "transactions", "attempts of writes across ranges")      \
    X(router_groups_total, COUNTER, "groups",                                                      \
      "batches of multi-range writes, each of which is one transaction")                           \
    X(router_group_members_total, COUNTER, "writes", "multi-range writes that were batched")       \
    X(router_forwards_total, COUNTER, "writes",                                                    \
      "multi-range writes forwarded to another node, to join its batches")                         \
    X(router_forwards_returned_total, COUNTER, "writes",                                           \
      "forwarded writes that came back because no batch could decide them")                        \
    X(router_forwards_lost_total, COUNTER, "writes",                                               \
      "forwarded writes that were repeated because their outcome did not arrive")                  \
    X(router_gathered_total, COUNTER, "writes", "forwarded writes that this router decided")       \
    X(router_alone_quiet_total, COUNTER, "writes",                                                 \
      "multi-range writes left unbatched because few others were in progress")                     \
    X(router_alone_steps_total, COUNTER, "writes",                                                 \
      "multi-range writes left unbatched because they have over 16 operations or guards")          \
    X(router_alone_bytes_total, COUNTER, "writes",                                                 \
      "multi-range writes left unbatched because their keys and values exceed 8 KiB")              \
    X(router_alone_guard_total, COUNTER, "writes",                                                 \
      "multi-range writes left unbatched because they guard a key that they change, or use "       \
      "`unchanged` or a comparison")                                                               \
    X(router_alone_operation_total, COUNTER, "writes",                                             \
      "multi-range writes left unbatched because they change a key twice, put for etcd, or add a " \
      "huge amount")                                                                               \
    X(router_alone_transaction_total, COUNTER, "writes",                                           \
      "multi-range writes left unbatched because they commit a transaction that is large, has "    \
      "scanned or locked, or overwrites a hot key")                                                \
    X(router_alone_priority_total, COUNTER, "writes",                                              \
      "multi-range writes left unbatched because writes of other priorities want their key")       \
    X(router_alone_contention_total, COUNTER, "writes",                                            \
      "multi-range writes left unbatched because a key stayed locked, or the check of its "        \
      "bound stayed undecided")                                                                    \
    X(router_alone_sent_back_total, COUNTER, "writes",                                             \
      "multi-range writes left unbatched because they are a repeat, read a value of over 8 KiB, "  \
      "or meet a journal's refusal")                                                               \
    X(router_alone_trouble_total, COUNTER, "writes",                                               \
      "multi-range writes left unbatched because a range was silent, changing or without a "       \
      "leader, or their deadline was near")                                                        \
    X(router_transactions_queued_total, COUNTER, "transactions",                                   \
      "attempts of multi-range writes that waited at the router for a busy node")                  \
    X(router_transactions_retried_total, COUNTER, "transactions",                                  \
      "multi-range writes that were retried")                                                      \
    X(router_transactions_stalled_total, COUNTER, "transactions",                                  \
      "multi-range writes abandoned because a range stalled")                                      \
    X(router_transactions_handed_over_total, COUNTER, "transactions",                              \
      "commits that passed their keys to the next lock for update in one round trip")              \
    X(router_transactions_recovered_total, COUNTER, "transactions",                                \
      "transactions finished on behalf of another coordinator")

METRICS_DECLARE(ROUTER_METRICS)
void router_metrics_register(void); /* once per process, before threads start */

#endif
