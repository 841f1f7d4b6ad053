#include "rpc/kv/shared_router.h"

#include "base/numbers.h"

uint64_t kv_shared_router_choose(struct kv_shared_router *shared, uint64_t leader, uint64_t partner,
                                 uint64_t now_us) {
    if (shared->open > KV_SHARED_ROUTER_WRITES_MAX)
        return kv_leader_ring_choose(&shared->ring, leader, partner, now_us);
    if (now_us < shared->until_us) return shared->node_id;
    if (shared->open > KV_SHARED_ROUTER_LONE_WRITES && leader != 0) {
        shared->node_id = leader;
        shared->period_end_us = now_us + KV_SHARED_ROUTER_PERIOD_US;
        shared->until_us = now_us + KV_SHARED_ROUTER_PATIENCE_US;
    }
    return leader;
}

void kv_shared_router_note_answer(struct kv_shared_router *shared, uint64_t node_id,
                                  uint64_t now_us) {
    if (node_id == shared->node_id && now_us < shared->until_us)
        shared->until_us = min_u64(now_us + KV_SHARED_ROUTER_PATIENCE_US, shared->period_end_us);
}

void kv_shared_router_leave(struct kv_shared_router *shared, uint64_t node_id, uint64_t now_us) {
    if (node_id == shared->node_id) shared->until_us = 0;
    kv_leader_ring_avoid(&shared->ring, node_id, now_us);
}
