/* What the load commands share: options of the load itself, and a run from start to verdict. */
#ifndef FLOTILLA_CMD_BENCH_H
#define FLOTILLA_CMD_BENCH_H

#include <stdio.h>

#include "bench/report.h"
#include "bench/session.h"
#include "bench/stages.h"
#include "program/common.h"
#include "rpc/grpc/loop.h"

struct load_options {
    char *target, *router, *endpoints, *leaders;
    uint64_t clients, connections, in_flight, count, duration_s, warm_up_s, rate, burst, timeout_ms,
        settle_s, seed;
    bool unary, etcd_remembers, spreads, progress, verify, stages;
    char *json, *placement;
};

/* Entries for the option table of a struct with a member `load`. */
#define LOAD_ENTRY(type, name, kind, field, ...) \
    OPTION_OF(type, name, kind, load.field, __VA_ARGS__)
#define LOAD_OPTIONS(type)                                                                         \
    LOAD_ENTRY(type, "target", CONFIG_CHOICE, target, "flotilla", "flotilla|etcd", 0, 0,           \
               "the system to load: flotilla, or etcd for comparison"),                            \
        LOAD_ENTRY(type, "router", CONFIG_ADDRESSES, router, "127.0.0.1:7000", "", 0, 0,           \
                   "addresses of routers or nodes, comma-separated"),                              \
        LOAD_ENTRY(type, "endpoints", CONFIG_ADDRESSES, endpoints, "", "", 0, 0,                   \
                   "etcd: addresses of its members, comma-separated"),                             \
        LOAD_ENTRY(                                                                                \
            type, "spread", CONFIG_BOOL, spreads, "true", "", 0, 0,                                \
            "spread the connections over all addresses, instead of using the first that answers"), \
        LOAD_ENTRY(                                                                                \
            type, "leaders", CONFIG_CHOICE, leaders, "shared", "shared|own|off", 0, 0,             \
            "send each request to its leader. shared: over the connections that are spread "       \
            "already; own: each connection adds its own to every node; off, as with "              \
            "--unary and --no-spread: the servers forward"),                                       \
        LOAD_ENTRY(type, "etcd-remember", CONFIG_BOOL, etcd_remembers, "false", "", 0, 0,          \
                   "etcd: start each reservation from the revision that the client wrote last, "   \
                   "without reading it"),                                                          \
        LOAD_ENTRY(type, "clients", CONFIG_U64, clients, "8", "", 1, BENCH_CLIENTS_MAX,            \
                   "number of clients"),                                                           \
        LOAD_ENTRY(type, "connections", CONFIG_U64, connections, "0", "", 0, BENCH_CLIENTS_MAX,    \
                   "number of connections that the clients share; 0: one per client"),             \
        LOAD_ENTRY(type, "in-flight", CONFIG_U64, in_flight, "32", "", 1, BENCH_IN_FLIGHT_MAX,     \
                   "requests in flight per client; 1: one at a time"),                             \
        LOAD_ENTRY(type, "unary", CONFIG_BOOL, unary, "false", "", 0, 0,                           \
                   "make one gRPC call per request instead of using the Pipe stream"),             \
        LOAD_ENTRY(type, "duration-s", CONFIG_U64, duration_s, "10", "s", 0, 86400,                \
                   "how long to issue operations; 0: until --count is reached"),                   \
        LOAD_ENTRY(type, "warm-up-s", CONFIG_U64, warm_up_s, "0", "s", 0, 3600,                    \
                   "run the load for this long before measuring"),                                 \
        LOAD_ENTRY(type, "count", CONFIG_U64, count, "0", "", 0, UINT64_C(1000000000),             \
                   "stop after this many operations, or when the duration ends; 0: no limit"),     \
        LOAD_ENTRY(type, "rate", CONFIG_U64, rate, "0", "/s", 0, 10000000,                         \
                   "operations per second in an open loop, with latency measured from the "        \
                   "scheduled time; 0: closed loop"),                                              \
        LOAD_ENTRY(type, "burst", CONFIG_U64, burst, "1", "", 1, BENCH_IN_FLIGHT_MAX,              \
                   "with --rate: schedule operations in bursts of this size"),                     \
        LOAD_ENTRY(type, "timeout-ms", CONFIG_U64, timeout_ms, "2000", "ms", 1, 600000,            \
                   "deadline of each attempt; operations with an unknown outcome are retried"),    \
        LOAD_ENTRY(type, "settle-s", CONFIG_U64, settle_s, "30", "s", 0, 3600,                     \
                   "how long to keep retrying operations with an unknown outcome after the run"),  \
        LOAD_ENTRY(type, "seed", CONFIG_U64, seed, "1", "", 0, UINT64_MAX,                         \
                   "random seed for keys and amounts"),                                            \
        LOAD_ENTRY(type, "verify", CONFIG_BOOL, verify, "true", "", 0, 0,                          \
                   "at the end, verify the data against what was acknowledged"),                   \
        LOAD_ENTRY(type, "progress", CONFIG_BOOL, progress, "true", "", 0, 0,                      \
                   "print a line of progress each second on standard error"),                      \
        LOAD_ENTRY(type, "stages", CONFIG_BOOL, stages, "false", "", 0, 0,                         \
                   "break the latency of the measured writes down by stage"),                      \
        LOAD_ENTRY(type, "placement", CONFIG_ADDRESSES, placement, "127.0.0.1:7001", "", 0, 0,     \
                   "with --stages: addresses of placement's members, to find the nodes"),          \
        LOAD_ENTRY(type, "json", CONFIG_PATH, json, "", "", 0, 0,                                  \
                   "also write the final JSON line to this file")

/* What every connection takes in flight at least, whatever --in-flight says. */
#define LOAD_RUN_IN_FLIGHT_MIN 64u

/* A workload at work: from the options to the figures. */
struct load_run {
    const char *command;
    const char *unit;
    const struct load_options *options;
    struct rpc_loop *loop;
    struct bench_session *session;
    struct bench_target target; /* the session's, unless a workload has put its own here */
    struct signals *signals;
    struct bench_totals before;        /* at the last progress line */
    uint64_t conflicts;                /* of the measured load */
    struct bench_stages *stages;       /* of the measured load; NULL: not asked for */
    struct bench_stages_client client; /* with them; count 0: the load was more than writes */
};

/* INVALID with a sentence: options that do not go together. UNAVAILABLE: nobody takes connections
 * at the addresses. To be closed in either case. */
enum status load_run_open(struct load_run *run, const char *command, const char *unit,
                          const struct load_options *options, struct buf *error) MUST_CHECK;
void load_run_close(struct load_run *run);
/* The engine's configuration as the options say. */
struct bench_load_config load_run_config(const struct load_run *run);
/* Runs a load to its end; an answer that no retry can mend is written to `error`. */
struct bench_load *load_run_once(struct load_run *run, const struct bench_load_config *config,
                                 const struct bench_workload *workload, struct buf *error);
/* Runs a workload that opens `what`, such as "accounts", to its end. `error` tells of a failure. */
void load_run_prepare(struct load_run *run, struct bench_workload workload, uint32_t in_flight,
                      const char *what, struct buf *error);
/* The load that the options describe, after the warm-up if they ask for one. Tells on standard
 * error when measuring begins and ends, so that another program can read the processes' accounts.
 */
struct bench_load *load_run_measure(struct load_run *run, const struct bench_workload *workload,
                                    struct buf *error);
/* The final JSON line on standard output and in --json; with "stages" when they were asked for. */
enum status load_run_report(const struct load_run *run, struct bench_result *result,
                            struct buf *error) MUST_CHECK;
/* Prints the final line, and writes it to `path` unless that is empty. Frees the object. */
enum status bench_print_json_take(cJSON *object, const char *path, struct buf *error) MUST_CHECK;

/* ---- the end of a run whose data is verified, in this order; text goes to standard error ---- */

void load_run_print_summary(const struct load_run *run, const struct bench_load *load);
/* Feeds every row under the prefix. Errors are those of bench_session_scan. */
enum status load_run_scan(const struct load_run *run, struct slice prefix, bench_row_fn *row,
                          void *ctx, struct buf *error) MUST_CHECK;
void load_print_verdict(const char *unit, const struct verdict *verdict);
/* Prints the final line. True: that has worked, and the verdict is clean. */
bool load_run_conclude(const struct load_run *run, const struct bench_load *load,
                       const struct verdict *verdict, struct buf *error);

/* Reads the whole issuer/ span and holds it against the ledger. */
enum status bench_verify_ledger(struct bench_session *session, struct verifier *verifier,
                                uint64_t timeout_us, struct buf *error) MUST_CHECK;

/* bench_stages.c: reading where the time of writes went from the processes of a cluster. */

struct stages_source {
    struct rpc_loop *loop; /* not running; turned while waiting */
    const char *router;    /* one or several, comma-separated; nodes may be among them */
    const char *placement; /* knows where the nodes are */
};

/* All that router and nodes have counted so far; the caller frees it (memory_free). UNAVAILABLE
 * with a sentence: somebody did not answer. */
enum status stages_fetch(const struct stages_source *source, struct bench_stages **ret_stages,
                         struct buf *error) MUST_CHECK;
void stages_print(FILE *out, const struct bench_stages *stages,
                  const struct bench_stages_client *client);

#endif
