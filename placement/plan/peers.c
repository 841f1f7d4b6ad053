#include "placement/plan/peers.h"

#include "base/assert.h"
#include "base/memory.h"
#include "placement/plan/view.h"

/* The nodes that have a range. */
struct holders {
    uint32_t count;
    uint32_t nodes[PLAN_REPLICAS_MAX + PLAN_STEPS_MAX];
};

/* The first peer that is not below `node`. */
static uint32_t lower_bound(const struct plan_node_peers *own, uint32_t node) {
    uint32_t low = 0;
    uint32_t high = own->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (own->items[middle].node < node)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint32_t plan_peers_shared(const struct plan_peers *peers, uint32_t a, uint32_t b) {
    const struct plan_node_peers *own = &peers->nodes[a];
    uint32_t at = lower_bound(own, b);
    return at < own->count && own->items[at].node == b ? own->items[at].ranges : 0;
}

static void share(struct plan_node_peers *own, uint32_t node) {
    uint32_t at = lower_bound(own, node);
    if (at == own->count || own->items[at].node != node) {
        MEMORY_RESERVE(own->items, own->cap, own->count + 1);
        memmove(&own->items[at + 1], &own->items[at], (own->count++ - at) * sizeof(own->items[0]));
        own->items[at] = (struct plan_peer){.node = node};
    }
    own->items[at].ranges++;
}

static void unshare(struct plan_node_peers *own, uint32_t node) {
    uint32_t at = lower_bound(own, node);
    ASSERT(at < own->count && own->items[at].node == node);
    if (--own->items[at].ranges > 0) return;
    memmove(&own->items[at], &own->items[at + 1], (--own->count - at) * sizeof(own->items[0]));
}

static void each_pair(struct plan_peers *peers, const struct holders *holders,
                      void (*change)(struct plan_node_peers *own, uint32_t node)) {
    for (uint32_t i = 0; i < holders->count; i++)
        for (uint32_t j = 0; j < holders->count; j++)
            if (i != j) change(&peers->nodes[holders->nodes[i]], holders->nodes[j]);
}

static void take_out(struct holders *holders, uint32_t node) {
    for (uint32_t i = 0; i < holders->count; i++)
        if (holders->nodes[i] == node) holders->nodes[i] = holders->nodes[--holders->count];
}

static void put_in(struct holders *holders, uint32_t node) {
    take_out(holders, node);
    if (node != PLAN_NOWHERE) holders->nodes[holders->count++] = node;
}

/* Once the operator has ended; `entry` may be NULL. */
static void find_holders(const struct plan_view *view, const struct plan_range *range,
                         const struct plan_entry *entry, struct holders *ret_holders) {
    ret_holders->count = 0;
    for (uint32_t i = 0; i < range->replica_count; i++)
        put_in(ret_holders, range->replicas[i].node);
    if (!entry) return;
    for (uint32_t i = entry->operator_.at; i < entry->operator_.step_count; i++) {
        const struct plan_step *step = &entry->operator_.steps[i];
        if (step->kind != PLAN_STEP_MOVE) continue;
        take_out(ret_holders, plan_node_index(view, step->from));
        put_in(ret_holders, plan_node_index(view, step->to));
    }
}

void plan_peers_count(struct plan_peers *peers, const struct planner *planner,
                      const struct plan_view *view) {
    uint64_t followers = 0;
    peers->nodes = memory_zalloc((view->node_count + 1) * sizeof(peers->nodes[0]));
    peers->node_count = view->node_count;
    for (uint32_t i = 0; i < view->range_count; i++) {
        const struct plan_range *range = &view->ranges[i];
        struct holders holders;
        find_holders(view, range, plan_operators_of(planner, range->range_id), &holders);
        each_pair(peers, &holders, share);
        followers += view->rules[range->rule].replicas - 1;
    }
    if (view->range_count > 0)
        peers->followers = (uint32_t)((followers + view->range_count / 2) / view->range_count);
}

void plan_peers_done(struct plan_peers *peers) {
    for (uint32_t i = 0; i < peers->node_count; i++)
        memory_free(peers->nodes[i].items);
    memory_free(peers->nodes);
    *peers = (struct plan_peers){0};
}

void plan_peers_follow(struct plan_peers *peers, const struct plan_view *view,
                       const struct plan_entry *entry, bool has_begun) {
    struct holders holders;
    if (!peers->nodes) return;
    find_holders(view, &view->ranges[entry->range], has_begun ? NULL : entry, &holders);
    each_pair(peers, &holders, unshare);
    find_holders(view, &view->ranges[entry->range], has_begun ? entry : NULL, &holders);
    each_pair(peers, &holders, share);
}
