/* The part of `flotilla admin status` that names the paused ledgers.
 *
 * In JSON: paused_ledgers: [{name (null: the user may not read it), cause, version, advice,
 * abandoned (its command has died)}], and paused_ledgers_complete, which is false unless every node
 * has told all of its own. */
#ifndef FLOTILLA_LEDGER_RPC_PAUSED_REPORT_H
#define FLOTILLA_LEDGER_RPC_PAUSED_REPORT_H

#include "base/json.h"
#include "rpc/grpc/client.h"

struct ledger_question {
    struct rpc_loop *loop;
    struct rpc_client *const *nodes; /* NULL for one that does not answer */
    uint32_t node_count;
    uint64_t timeout_us; /* of all pages */
    void *ctx;
    /* A timestamp of the oracle, by which markers are judged; 0: none is. It is asked for only if a
     * marker is of a command, and may block. */
    uint64_t (*now_ts)(void *ctx);
    /* Such a ledger gets no line. The texts are borrowed. */
    void (*abandoned)(void *ctx, const char *what, const char *advice);
};

/* Asks the nodes at once, completes `status`, and appends the same for people to `lines`. */
void ledger_report_paused(const struct ledger_question *question, cJSON *status, struct buf *lines);

#endif
