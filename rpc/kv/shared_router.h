/* Chooses the node that gets a program's writes across ranges. Such writes form groups at their
 * router (router/coordinator/batch/lane.h), and one router makes fewer and larger groups than
 * several.
 *
 * While few are open, each goes to the leader of its anchor. When a crowd is open, the next write's
 * leader becomes the shared router for a second. So programs choose different nodes, as their keys
 * do, and a program with a hot anchor chooses that key's leader.
 *
 * The Python and TypeScript clients follow the same rules.
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_RPC_KV_SHARED_ROUTER_H
#define FLOTILLA_RPC_KV_SHARED_ROUTER_H

#include "rpc/kv/leader_ring.h"

/* With so many open writes or fewer, a router would form no group. */
#define KV_SHARED_ROUTER_LONE_WRITES 8u
/* So many keep one router busy. Further ones are divided (leader_ring.h). */
#define KV_SHARED_ROUTER_WRITES_MAX 256u
#define KV_SHARED_ROUTER_PERIOD_US 1000000u
/* A node that answers none of them for so long is left early. */
#define KV_SHARED_ROUTER_PATIENCE_US 200000u

/* Zeroed, no node is chosen. */
struct kv_shared_router {
    uint32_t open; /* writes across ranges, at any node; the owner counts them */
    uint64_t node_id;
    uint64_t period_end_us;
    uint64_t until_us; /* the choice ends then, unless the node answers */
    struct kv_leader_ring ring;
};

/* The node for a write that `open` counts already. `leader` leads its anchor, and `partner` is
 * another node that leads one of its keys; 0: not known. */
uint64_t kv_shared_router_choose(struct kv_shared_router *shared, uint64_t leader, uint64_t partner,
                                 uint64_t now_us);
void kv_shared_router_note_answer(struct kv_shared_router *shared, uint64_t node_id,
                                  uint64_t now_us);
/* The node is full, or has failed a write. The next write that would go there chooses anew. */
void kv_shared_router_leave(struct kv_shared_router *shared, uint64_t node_id, uint64_t now_us);

#endif
