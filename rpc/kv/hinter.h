/* The hints of one pipe at a server. A call that came to its range's leader gets none, and neither
 * does a client that has not asked, or could not use it.
 *
 * A client that cannot follow its hints must not cost much either. So ranges share slots, and a
 * pipe hears of each slot once in a period at most.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_HINTER_H
#define FLOTILLA_RPC_KV_HINTER_H

#include "rpc/kv/hint.h"
#include "rpc/kv/service_internal.h"

#define KV_HINTER_SLOTS 256u
#define KV_HINTER_PERIOD_US 100000u

struct rpc_node_client;

struct kv_hinter {
    const struct kv_caller *caller;
    const struct rpc_node_client *nodes;
    bool needs_address;
    uint16_t told[KV_HINTER_SLOTS]; /* the period in which each slot was used last */
};

/* For the caller's stream. Borrows both. NULL: it gets no hints. Freed by memory_free. */
struct kv_hinter *kv_hinter_new(const struct kv_caller *caller,
                                const struct rpc_node_client *nodes);
/* Whether a request for the key, which arrives now, is likely to get a hint with its answer. */
bool kv_hinter_expects(const struct kv_hinter *hinter, struct slice key);
/* The hint for an answer, which is valid until the arena is reset or the router is called. */
bool kv_hinter_take(struct kv_hinter *hinter, struct slice key, struct arena *arena,
                    struct kv_hint *ret_hint);

#endif
