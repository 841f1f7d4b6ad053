/* The ids of the latest transactions that may have committed through this process. A client that
 * has not heard its answer keeps renewing its locks, and so looks like one that is still open.
 * Zeroed: there are none. Not thread-safe. */
#ifndef FLOTILLA_RPC_ACTIVITY_COMMITS_H
#define FLOTILLA_RPC_ACTIVITY_COMMITS_H

#include "base/containers/hashmap.h"

#define RPC_COMMITS_MAX 65536U /* one more displaces the oldest */

struct rpc_commits {
    struct idmap by_id;
    struct idmap_node *ring; /* owned; NULL until the first */
    uint64_t count;          /* ever */
};

void rpc_commits_add(struct rpc_commits *commits, uint64_t id);
bool rpc_commits_has(const struct rpc_commits *commits, uint64_t id);
void rpc_commits_done(struct rpc_commits *commits);

#endif
