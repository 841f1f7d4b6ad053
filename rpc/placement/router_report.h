/* flotilla.v1.Placement/ReportRouter: a router sends its figures for the console once a second.
 * Placement cannot ask for them, because routers do not register and need not be reachable from it.
 * The answer brings the one setting that routers need. A report that is lost is not repeated.
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_PLACEMENT_ROUTER_REPORT_H
#define FLOTILLA_RPC_PLACEMENT_ROUTER_REPORT_H

#include "base/telemetry/metrics.h"
#include "rpc/grpc/server/server.h"
#include "rpc/grpc/server/timing.h"

struct placement_client;

struct rpc_router_counts {
    uint64_t elapsed_us, processor_us;
    uint64_t calls;                                   /* unary ones */
    uint64_t write_latency[METRIC_HISTOGRAM_BUCKETS]; /* writes by their time there, in us */
};

/* ---- at a router ---- */

/* Set the first group, whose objects must last until the stop, and zero the rest. */
struct rpc_router_reporter {
    struct rpc_loop *loop;
    struct placement_client *placement; /* the router's own, which follows the leader */
    const char *address, *version;
    bool (*serves)(void *ctx);
    void *ctx;

    struct rpc_timer timer;
    uint64_t started_us;
    void (*left)(void *ctx);       /* not NULL: the last report has been sent */
    struct rpc_router_counts told; /* totals as of the last report */
};

/* The reporter must not move, and must outlive its client of placement. */
void rpc_router_reporter_start(struct rpc_router_reporter *reporter);
/* Sends the next report now, so that a router is known as soon as it serves. Only between the start
 * and the leave does this do anything. */
void rpc_router_reporter_hasten(struct rpc_router_reporter *reporter);
/* Tells placement that the router has stopped. Calls `left` with `ctx`, within a moment. */
void rpc_router_reporter_leave(struct rpc_router_reporter *reporter, void (*left)(void *ctx));
/* A zeroed one is fine. */
void rpc_router_reporter_stop(struct rpc_router_reporter *reporter);

/* ---- at placement ---- */

struct rpc_router_report {
    const char *host, *address, *version; /* any bytes; valid during the callback */
    const char *peer_host;                /* from which the report has come; empty: not known */
    const char *connection;               /* that host with its port; likewise */
    bool serves, insecure;
    uint64_t uptime_ms, streams;
    uint64_t memory_bytes;                  /* resident; 0: not known */
    struct rpc_router_counts counts;        /* since the report before; some time has elapsed */
    struct rpc_client_writes client_writes; /* likewise */
    uint64_t certificate_expiry_s;          /* Unix time; 0: not known */
    bool has_stopped;
};

struct rpc_router_listener {
    /* Returns the setting idle-lock-timeout in ms, which the answer tells the router. */
    uint64_t (*hear)(void *ctx, const struct rpc_router_report *report);
    void *ctx;
};

/* To a server that has not started yet; `listener` must outlive it. */
void rpc_router_reports_serve(struct rpc_server *server, struct rpc_router_listener *listener);

#endif
