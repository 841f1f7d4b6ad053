#include "rpc/kv/leader_ring.h"

#include <stdbool.h>
#include <string.h>

#include "base/assert.h"

#define VOTES_TO_WIN 8U

/* Whether the leader has had most of the recent anchors. */
static bool wins_vote(struct kv_leader_ring *ring, uint64_t leader) {
    if (ring->votes == 0) ring->candidate = leader;
    if (leader != ring->candidate)
        ring->votes--;
    else if (ring->votes < 2 * VOTES_TO_WIN)
        ring->votes++;
    return leader == ring->candidate && ring->votes >= VOTES_TO_WIN;
}

static void drop_idle(struct kv_leader_ring *ring, uint64_t now_us) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < ring->count; i++)
        if (now_us < ring->nodes[i].led_us + KV_LEADER_RING_IDLE_US)
            ring->nodes[kept++] = ring->nodes[i];
    ring->count = kept;
}

/* Where the node stands, or would stand. */
static uint32_t place_of(const struct kv_leader_ring *ring, uint64_t id) {
    uint32_t place = 0;
    while (place < ring->count && ring->nodes[place].id < id)
        place++;
    return place;
}

/* False: the ring has no room for it. */
static bool note_leader(struct kv_leader_ring *ring, uint64_t id, uint64_t now_us) {
    const uint32_t place = place_of(ring, id);
    struct kv_ring_node *node = &ring->nodes[place];
    if (place == ring->count || node->id != id) {
        if (ring->count == KV_LEADER_RING_NODES_MAX) return false;
        memmove(node + 1, node, (ring->count - place) * sizeof(*node));
        ring->count++;
    }
    *node = (struct kv_ring_node){.id = id, .led_us = now_us};
    return true;
}

static uint32_t meeting_place(uint32_t count, uint32_t one, uint32_t other) {
    ASSERT(one < count && other < count);
    uint32_t first = one, distance = (other + count - one) % count, step = 1;
    if (2 * distance > count) {
        first = other;
        distance = count - distance;
    }
    while (2 * step * step < count)
        step++;
    return (first + distance % step) % count;
}

uint64_t kv_leader_ring_choose(struct kv_leader_ring *ring, uint64_t leader, uint64_t partner,
                               uint64_t now_us) {
    if (leader == 0 || wins_vote(ring, leader) || partner == 0) return leader;
    drop_idle(ring, now_us);
    if (!note_leader(ring, leader, now_us) || !note_leader(ring, partner, now_us) ||
        ring->count < KV_LEADER_RING_NODES_MIN)
        return leader;
    return ring->nodes[meeting_place(ring->count, place_of(ring, leader), place_of(ring, partner))]
        .id;
}
