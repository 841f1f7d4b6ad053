/* Divides a program's heavy load of writes across ranges among the nodes. A group exchanges
 * messages with every node that leads a key of its members. At the leaders of their anchors, writes
 * would form groups that each need all nodes.
 *
 * The leaders of recent writes stand in a ring, in the order of their ids. A write's two leaders
 * are `d` places apart, the short way round, and it goes `d % k` places on from the first. So a
 * node gets only writes of the `k` nodes up to itself and of every `k`-th node beyond it: 5 of 12,
 * or 15 of 100.
 *
 * The Python and TypeScript clients follow the same rules.
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_RPC_KV_LEADER_RING_H
#define FLOTILLA_RPC_KV_LEADER_RING_H

#include <stdint.h>

/* Among fewer nodes, each write goes to the leader of its anchor. */
#define KV_LEADER_RING_NODES_MIN 4u
#define KV_LEADER_RING_NODES_MAX 128u
/* A node that has led no write for so long gets none: it may be slow, drained or gone. */
#define KV_LEADER_RING_IDLE_US 1000000u

/* Zeroed, it is empty. */
struct kv_leader_ring {
    struct kv_ring_node {
        uint64_t id, led_us;
    } nodes[KV_LEADER_RING_NODES_MAX];
    uint32_t count;
    /* A majority vote among the leaders of anchors. The winner keeps its writes, because several
     * routers would take turns at its hot key. */
    uint64_t candidate;
    uint32_t votes;
};

/* The node for a write. `leader` leads its anchor, and `partner` another of its keys; 0: not known.
 */
uint64_t kv_leader_ring_choose(struct kv_leader_ring *ring, uint64_t leader, uint64_t partner,
                               uint64_t now_us);

#endif
