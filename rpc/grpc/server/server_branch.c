/* How the first loop of a server reaches its branches. */
#include "rpc/grpc/server/server_internal.h"

struct branch_visit {
    void (*fn)(struct rpc_server *branch, const void *ctx);
    struct rpc_server *branch;
    const void *ctx;
};

static void visit_branch(void *ctx) {
    const struct branch_visit *visit = ctx;
    visit->fn(visit->branch, visit->ctx);
}

void rpc_server_each_branch(struct rpc_server *server,
                            void (*fn)(struct rpc_server *branch, const void *ctx),
                            const void *ctx) {
    for (struct list_node *at = server->branches.next; at != &server->branches;) {
        struct branch_visit visit = {fn, CONTAINER_OF(at, struct rpc_server, in_branches), ctx};
        at = at->next;
        rpc_loop_call_and_wait(visit.branch->loop, visit_branch, &visit);
    }
}
