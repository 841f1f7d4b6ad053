/* A router on a loop with everything it needs: its connections to the nodes and to placement. What
 * `flotilla router` serves from, what a node serves clients from beside its store, and what a
 * program uses that skips the hop (`flotilla admin`, libflotilla).
 * Threads: the loop thread. */
#ifndef FLOTILLA_CMD_ROUTER_RUNTIME_H
#define FLOTILLA_CMD_ROUTER_RUNTIME_H

#include "router/router.h"
#include "rpc/grpc/loop.h"
#include "rpc/placement/placement_client.h"

struct router_runtime;
struct rpc_node_client;

struct router_runtime_config {
    const char *placement; /* addresses of the members, comma-separated */
    /* Somebody else's client for these members, which outlives the last turn of the loop. NULL: an
     * own one. */
    struct placement_client *client;
    bool beside_store; /* idle until router_runtime_set_store */
    bool has_own_hold; /* its owner keeps the history that its scans need */
    struct router_config router;
    /* Called whenever a range map has come; `ranges` 0: the cluster is not born yet. NULL: none. */
    void (*mapped)(void *ctx, bool born);
    /* Called whenever a question for the first range map has failed, with why. Once more, with an
     * empty text, when the map has come. NULL: none. */
    void (*unmapped)(void *ctx, struct slice why);
    void *ctx;
};

/* INVALID with a sentence: an address is unreadable. */
enum status router_runtime_new(struct rpc_loop *loop, const struct router_runtime_config *config,
                               struct buf *error, struct router_runtime **ret_runtime) MUST_CHECK;
/* The store of this process, as node `node_id`: what it leads is asked without the network, and
 * its orphan locks are resolved, and the records that dead routers left in its engine ended. */
void router_runtime_set_store(struct router_runtime *runtime, uint64_t node_id,
                              struct range_store *store, struct storage_engine *engine);
/* The same without those chores, for all but one of a node's routers. */
void router_runtime_use_store(struct router_runtime *runtime, uint64_t node_id,
                              struct range_store *store);
/* Before range_store_free. NULL is fine, and a runtime without a store. */
void router_runtime_unset_store(struct router_runtime *runtime);
/* Every outstanding request is answered first (see router_free). NULL is fine. */
void router_runtime_free(struct router_runtime *runtime);
struct router *router_runtime_router(struct router_runtime *runtime);
const struct rpc_node_client *router_runtime_nodes(const struct router_runtime *runtime);
struct placement_client *router_runtime_placement(struct router_runtime *runtime);
/* Appends why no range map has ever come; nothing when one has. */
void router_runtime_explain_unmapped(const struct router_runtime *runtime, struct buf *reason);
bool router_runtime_mapped(const struct router_runtime *runtime); /* a range map has come */
/* For a request that ended with `code` and `text`. If it failed because no range map has ever come,
 * replaces `text` by the cause. Returns `code`, or DENIED if placement refuses this user. */
enum router_code router_runtime_explain(const struct router_runtime *runtime, enum router_code code,
                                        struct buf *text);

#endif
