/* The part of `flotilla admin status` that names the paused ledgers.
 *
 * In JSON: paused_ledgers: [{name (null: the user may not read it), cause, version, advice}], and
 * paused_ledgers_complete, which is false unless every node has told all of its own. */
#ifndef FLOTILLA_RPC_NODE_PAUSED_REPORT_H
#define FLOTILLA_RPC_NODE_PAUSED_REPORT_H

#include "base/json.h"
#include "rpc/grpc/client.h"

struct rpc_ledger_question {
    struct rpc_loop *loop;
    struct rpc_client *const *nodes; /* NULL for one that does not answer */
    uint32_t node_count;
    uint64_t timeout_us; /* of all pages */
};

/* Asks the nodes at once, completes `status`, and appends the same for people to `lines`.
 * Returns whether they have met any ledger, paused or not. */
bool rpc_node_report_paused_ledgers(const struct rpc_ledger_question *question, cJSON *status,
                                    struct buf *lines);

#endif
