/* Divides a program's heavy load of writes across ranges among the nodes. A group exchanges
 * messages with every node that leads a key of its members. At the leaders of their anchors, writes
 * would form groups that each need all nodes.
 *
 * The leaders of recent anchors stand in a ring, in the order of their ids. A write's two leaders
 * are `d` places apart, the short way round, and it goes `d % k` places on from the first, where
 * `k` is the square root of half the nodes. So a node gets only writes of the `k` nodes up to
 * itself and of every `k`-th node beyond it: 5 of 12, or 15 of 100.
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
/* A node that has led no anchor for so long leaves the ring: it may be slow, drained or gone. One
 * that has failed a write is avoided as long. */
#define KV_LEADER_RING_PERIOD_US 1000000u

struct kv_ring_node {
    uint64_t id;
    uint64_t led_us, avoided_until_us;
    uint32_t writes; /* recent ones of which it has led a key */
};

/* Zeroed, it is empty. */
struct kv_leader_ring {
    struct kv_ring_node nodes[KV_LEADER_RING_NODES_MAX];
    uint32_t count;
};

/* The node for a write. `leader` leads its anchor, and `partner` another key; 0: not known. */
uint64_t kv_leader_ring_choose(struct kv_leader_ring *ring, uint64_t leader, uint64_t partner,
                               uint64_t now_us);
/* For a while, that node's share goes to the leaders of the anchors. */
void kv_leader_ring_avoid(struct kv_leader_ring *ring, uint64_t node_id, uint64_t now_us);

#endif
