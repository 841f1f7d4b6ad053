#include "rpc/kv/leader_ring.h"

#include <stdbool.h>
#include <string.h>

#include "base/assert.h"

/* The nodes' counts are halved when their mean reaches this. */
#define MEAN_WRITES_MAX 64U

/* Where the node stands, or would stand. */
static uint32_t place_of(const struct kv_leader_ring *ring, uint64_t id) {
    uint32_t place = 0;
    while (place < ring->count && ring->nodes[place].id < id)
        place++;
    return place;
}

static struct kv_ring_node *find(struct kv_leader_ring *ring, uint64_t id) {
    const uint32_t place = place_of(ring, id);
    return place < ring->count && ring->nodes[place].id == id ? &ring->nodes[place] : NULL;
}

/* NULL: there is no room. */
static struct kv_ring_node *find_or_add(struct kv_leader_ring *ring, uint64_t id) {
    struct kv_ring_node *node = find(ring, id);
    if (node || ring->count == KV_LEADER_RING_NODES_MAX) return node;
    const uint32_t place = place_of(ring, id);
    node = &ring->nodes[place];
    memmove(node + 1, node, (ring->count++ - place) * sizeof(*node));
    *node = (struct kv_ring_node){.id = id};
    return node;
}

static uint32_t all_writes(const struct kv_leader_ring *ring) {
    uint32_t writes = 0;
    for (uint32_t i = 0; i < ring->count; i++)
        writes += ring->nodes[i].writes;
    return writes;
}

static void age(struct kv_leader_ring *ring, uint64_t now_us) {
    const bool halves = all_writes(ring) >= MEAN_WRITES_MAX * ring->count;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < ring->count; i++) {
        if (halves) ring->nodes[i].writes /= 2;
        if (now_us < ring->nodes[i].led_us + KV_LEADER_RING_PERIOD_US)
            ring->nodes[kept++] = ring->nodes[i];
    }
    ring->count = kept;
}

/* It has half as many writes again as the mean, so it may lead a hot key. The ring would give those
 * writes to a few routers, which would take turns at the key. */
static bool is_hot(const struct kv_leader_ring *ring, const struct kv_ring_node *node) {
    return 2 * node->writes * ring->count > 3 * all_writes(ring);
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
    age(ring, now_us);
    struct kv_ring_node *one = leader != 0 ? find_or_add(ring, leader) : NULL;
    if (!one) return leader;
    one->led_us = now_us;
    one->writes++;
    /* Only the hint for an anchor is corrected by a reply, so a partner keeps nobody in the ring.
     */
    struct kv_ring_node *other = find(ring, partner);
    if (!other) return leader;
    other->writes++;
    if (ring->count < KV_LEADER_RING_NODES_MIN || is_hot(ring, one) || is_hot(ring, other))
        return leader;
    const struct kv_ring_node *chosen =
        &ring->nodes[meeting_place(ring->count, place_of(ring, leader), place_of(ring, partner))];
    return now_us < chosen->avoided_until_us ? leader : chosen->id;
}

void kv_leader_ring_avoid(struct kv_leader_ring *ring, uint64_t node_id, uint64_t now_us) {
    struct kv_ring_node *node = find(ring, node_id);
    if (node) node->avoided_until_us = now_us + KV_LEADER_RING_PERIOD_US;
}
