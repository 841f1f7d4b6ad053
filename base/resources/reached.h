/* The limits of calls, streams, transactions and memory that a server can reach.
 *
 * Whoever refuses a request or makes it wait at such a limit calls limit_reached, and nothing else.
 * That counts it in the metric limit_NAME_reached_total, logs it at most once in
 * LIMIT_LOG_INTERVAL_MS, and keeps it for the server's status. Like the log and the metrics this is
 * global, and nothing decides by it. Threads: any. */
#ifndef FLOTILLA_BASE_RESOURCES_REACHED_H
#define FLOTILLA_BASE_RESOURCES_REACHED_H

#include "base/slice.h"

#define LIMIT_LOG_INTERVAL_MS 10000U

#define LIMIT_MORE_MEMORY "raise --memory, or add routers"
#define LIMIT_MORE_NODES "spread the load over more ranges and nodes"
#define LIMIT_LARGER_SHARE "raise --user-share-percent, or have that user ask for less"
#define LIMIT_SLOW_CLIENTS "find the clients that do not read, or raise --memory"

/* Enumerator, name, what has happened, and the way out. */
#define LIMITS(X)                                                                                \
    X(CALLS, calls, "calls were refused because too many were in progress", "add routers")       \
    X(STREAMS, streams, "streams were refused because too many were open", LIMIT_MORE_MEMORY)    \
    X(WATCHES, watches, "watches were refused because too many were open", LIMIT_MORE_MEMORY)    \
    X(TRANSACTIONS, transactions, "transactions were refused because too many were open",        \
      "add routers")                                                                             \
    X(REQUEST_MEMORY, request_memory, "requests were refused for lack of memory",                \
      LIMIT_MORE_MEMORY)                                                                         \
    X(ANSWER_MEMORY, answer_memory, "reads waited for memory for their answers",                 \
      LIMIT_SLOW_CLIENTS)                                                                        \
    X(EVENT_MEMORY, event_memory, "watches waited for memory for their events",                  \
      LIMIT_SLOW_CLIENTS)                                                                        \
    X(STATE_MEMORY, state_memory, "transactions or watches were ended for lack of memory",       \
      LIMIT_MORE_MEMORY)                                                                         \
    X(UNREAD, unread, "calls or streams were ended because their clients did not read",          \
      LIMIT_SLOW_CLIENTS)                                                                        \
    X(USER_STREAMS, user_streams, "streams were refused at a user's share", LIMIT_LARGER_SHARE)  \
    X(USER_MEMORY, user_memory, "requests waited or were refused at a user's share of memory",   \
      LIMIT_LARGER_SHARE)                                                                        \
    X(ROUTER_REQUESTS, router_requests, "requests were refused because the router was full",     \
      "add routers, or raise --outstanding-max")                                                 \
    X(STREAM_QUEUE, stream_queue, "messages were refused by the full queue of a stream",         \
      "check the network and the peer")                                                          \
    X(SESSION_REPLIES, session_replies, "reads waited for a router to take its earlier replies", \
      "find the router or library that reads slowly, and ease its load or add routers")          \
    X(RANGE_REQUESTS, range_requests, "requests were refused because a range was busy",          \
      "unless they waited behind a lock, " LIMIT_MORE_NODES)                                     \
    X(DISK_READS, disk_reads, "reads were refused because too many waited for the disk",         \
      "raise --memory or --disk-threads, or add nodes")                                          \
    X(LOCK_MEMORY, lock_memory, "transactions waited for memory for their locks",                \
      "raise --memory, or run fewer or smaller transactions at a time")                          \
    X(RANGE_WATCHES, range_watches, "watches waited because a worker had too many",              \
      LIMIT_MORE_NODES)

#define LIMIT_ENUMERATOR(upper, name, what, way_out) LIMIT_##upper,
enum limit { LIMITS(LIMIT_ENUMERATOR) LIMIT_COUNT };

struct limit_report {
    const char *name, *what, *way_out; /* static */
    uint64_t count;                    /* since the process began */
    uint64_t ago_ms;                   /* since it was reached last; meaningless at a count of 0 */
};

void limit_reached(enum limit limit);
void limit_reached_by(enum limit limit, struct slice user); /* the log names the user */
struct limit_report limit_report(enum limit limit);
void limit_metrics_register(void); /* once per process, before threads start */

#endif
