/* Measures placement's timestamp oracle as one worker of a node uses it: one ask at a time. */
#ifndef FLOTILLA_RPC_TIMESTAMP_PROBE_H
#define FLOTILLA_RPC_TIMESTAMP_PROBE_H

#include "base/telemetry/histogram.h"
#include "rpc/grpc/client.h"

struct rpc_timestamp_probe {
    const char *address; /* of the leading member */
    uint64_t cluster_id;
    uint32_t batch; /* timestamps of each ask */
    uint64_t duration_us;
    /* ---- results, without the first ask, which connects ---- */
    uint64_t timestamps, elapsed_us;
    struct histogram latency_us;
};

/* Runs the loop on this thread for the duration. UNAVAILABLE with a sentence in `error`: the member
 * is away or does not lead, or a timestamp went back. */
enum status rpc_timestamp_probe_run(struct rpc_loop *loop, struct rpc_timestamp_probe *probe,
                                    struct buf *error) MUST_CHECK;

#endif
