/* The time of each client's call at a node or router, from the arrival of its request to its
 * answer: the histogram client_call_us, by kind and outcome. Slow writes are also kept for the
 * console.
 *
 * The server times the unary methods that have a kind. A service whose stream carries calls times
 * each of them itself. What a server does for a call is never timed here, so each counts once.
 *
 * A call that is not slow costs two atomic additions, and no lock or allocation. Threads: any. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_TIMING_H
#define FLOTILLA_RPC_GRPC_SERVER_TIMING_H

#include "base/access/caller.h"
#include "base/telemetry/metrics.h"
#include "rpc/grpc/server/call_kind.h"
#include "rpc/grpc/status.h"

enum rpc_outcome {
    RPC_OUTCOME_OK,
    RPC_OUTCOME_REFUSED, /* by a guard, bound, conflict or permission, or as invalid */
    RPC_OUTCOME_BUSY,
    RPC_OUTCOME_TIMEOUT,
    RPC_OUTCOME_FAILED, /* unavailable, cut off, or the outcome is unknown */
    RPC_OUTCOMES,
};

struct rpc_timing {
    enum rpc_call_kind kind;
    const char *method; /* static; a name or a path */
    uint64_t arrived_us;
};

/* Before threads start. `slow_us` 0: no write is slow. */
void rpc_timing_register(uint64_t slow_us);

enum rpc_outcome rpc_outcome_from_code(enum rpc_code code);
/* Records the call unless it is UNTIMED, and makes it so. `account` names the client, or is NULL.
 */
void rpc_timing_end(struct rpc_timing *timing, enum rpc_outcome outcome,
                    const struct account *account, uint64_t now_us);

/* ---- for the handler of a unary call, before it answers ---- */

struct rpc_call;
/* The request shows that the call is of another kind than its method. */
void rpc_call_set_kind(struct rpc_call *call, enum rpc_call_kind kind);
/* The answer will have the code OK, but does not say "done". That refuses a change; a read has only
 * found nothing. */
void rpc_call_mark_refused(struct rpc_call *call);

/* ---- for the console ---- */

#define RPC_SLOW_WRITES_MAX 16U /* between two takings; further ones are only counted */

struct rpc_slow_write {
    uint64_t at_us; /* of its answer */
    uint64_t total_us;
    char method[32]; /* without its service */
    char kind[16], outcome[16];
    struct caller caller;
};

struct rpc_client_writes {
    uint64_t latency[METRIC_HISTOGRAM_BUCKETS]; /* writes of all outcomes by their time, in us */
    uint32_t slow_count;
    struct rpc_slow_write slow[RPC_SLOW_WRITES_MAX];
};

/* The writes that this process has answered since the last taking. */
void rpc_timing_take_writes(struct rpc_client_writes *ret_writes);

#endif
