#include "rpc/activity/commits.h"

#include "base/assert.h"
#include "base/memory.h"

void rpc_commits_add(struct rpc_commits *commits, uint64_t id) {
    if (rpc_commits_has(commits, id)) return;
    if (!commits->ring) commits->ring = memory_zalloc(RPC_COMMITS_MAX * sizeof(*commits->ring));
    struct idmap_node *place = &commits->ring[commits->count % RPC_COMMITS_MAX];
    if (commits->count >= RPC_COMMITS_MAX) idmap_remove(&commits->by_id, place->id);
    idmap_put(&commits->by_id, place, id);
    commits->count++;
    ASSERT_CMP(commits->by_id.count, <=, RPC_COMMITS_MAX);
}

bool rpc_commits_has(const struct rpc_commits *commits, uint64_t id) {
    return idmap_get(&commits->by_id, id) != NULL;
}

void rpc_commits_done(struct rpc_commits *commits) {
    idmap_done(&commits->by_id);
    memory_free(commits->ring);
}
