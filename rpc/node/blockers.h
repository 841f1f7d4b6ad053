/* The holders at the heads of the chains of waits: those that keep others waiting, and wait for
 * nobody themselves. `flotilla admin contention`, the status and the console all show these.
 *
 * A chain may cross nodes, so the waits of all nodes are added first. A node lists only some of
 * very many waits, so fewer may be counted than there are. Not thread-safe. */
#ifndef FLOTILLA_RPC_NODE_BLOCKERS_H
#define FLOTILLA_RPC_NODE_BLOCKERS_H

#include "base/containers/arena.h"
#include "base/json.h"
#include "range/contention.h"

struct rpc_blocker {
    uint64_t id;      /* of its transaction, as in `flotilla admin activity` */
    uint64_t node_id; /* of `key` */
    struct slice key; /* the one that is waited for longest */
    struct caller client;
    bool for_update;  /* so it can be ended */
    bool in_interval; /* it has locked an interval, in which `key` lies */
    uint64_t held_us, longest_wait_us;
    uint64_t waiting; /* requests behind it, directly or through others */
};

/* Zeroed: nobody waits. */
struct rpc_blockers {
    struct rpc_blocker *items; /* after rpc_blockers_find; the one with most waiting first */
    size_t count;
    struct rpc_blocked *waits;
    size_t wait_count, wait_cap;
    struct arena arena;
};

/* Copies what it needs of a wait, which the caller has redacted. */
void rpc_blockers_add(struct rpc_blockers *blockers, uint64_t node_id,
                      const struct range_contention *wait);
/* Once, after the last wait. */
void rpc_blockers_find(struct rpc_blockers *blockers);
void rpc_blockers_done(struct rpc_blockers *blockers);

/* For the status: a sentence on the worst blocker behind the waits at that node, with the way out.
 * It names no key, and lies in the blockers' arena. NULL: no lock for update is waited for there.
 */
const char *rpc_blockers_advise(struct rpc_blockers *blockers, uint64_t node_id);
/* Appends lines for people. */
void rpc_blockers_print(const struct rpc_blockers *blockers, struct buf *out);
/* Adds `blockers`: [{id, client, node, key, in_interval, held_ms, waiting, longest_wait_ms,
 * end_command}]. */
void rpc_blockers_add_json(const struct rpc_blockers *blockers, size_t count_max, cJSON *object);

#endif
