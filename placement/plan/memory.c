#include "placement/plan/memory.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"

static void free_all(struct idmap *map) {
    struct idmap_node *node;
    while ((node = idmap_next(map, NULL)))
        memory_free(idmap_remove(map, node->id));
    idmap_done(map);
}

static struct plan_left *oldest_left(const struct plan_memory *memory) {
    return CONTAINER_OF(memory->left_by_age.next, struct plan_left, by_age);
}

static void forget_left(struct plan_memory *memory, struct plan_left *left) {
    list_remove(&left->by_age);
    memory_free(idmap_remove(&memory->left, left->by_pair.id));
}

void plan_memory_done(struct plan_memory *memory) {
    free_all(&memory->resting);
    free_all(&memory->conducts);
    while (memory->left.count > 0)
        forget_left(memory, oldest_left(memory));
    idmap_done(&memory->left);
    *memory = (struct plan_memory){0};
}

void plan_memory_failed(struct plan_memory *memory, const struct plan_operator *failed,
                        uint64_t now_ms, bool urgent, const char *why) {
    uint64_t range_id = failed->range_id;
    struct plan_resting *resting = (struct plan_resting *)idmap_get(&memory->resting, range_id);
    if (!resting) {
        if (memory->resting.count >= PLAN_RESTING_MAX) return;
        resting = MEMORY_NEW(struct plan_resting);
        idmap_put(&memory->resting, &resting->by_range, range_id);
    }
    if (urgent && !resting->urgent) resting->rest_ms = 0;
    resting->urgent = urgent;
    resting->from_node_id = failed->steps[failed->at].from;
    resting->was_removal = failed->steps[failed->at].to == 0;
    resting->rest_ms = resting->rest_ms ? resting->rest_ms * 2 : PLAN_REST_MS;
    if (resting->rest_ms > PLAN_REST_MS_MAX) resting->rest_ms = PLAN_REST_MS_MAX;
    resting->until_ms = now_ms + resting->rest_ms;
    (void)snprintf(resting->why, sizeof(resting->why), "%s", why);
}

void plan_memory_succeeded(struct plan_memory *memory, uint64_t range_id) {
    memory_free(idmap_remove(&memory->resting, range_id));
}

const struct plan_resting *plan_memory_resting(const struct plan_memory *memory, uint64_t range_id,
                                               uint64_t now_ms) {
    const struct plan_resting *resting =
        (const struct plan_resting *)idmap_get(&memory->resting, range_id);
    return resting && resting->until_ms > now_ms ? resting : NULL;
}

void plan_memory_sweep(struct plan_memory *memory, uint64_t now_ms) {
    struct idmap_node *node = idmap_next(&memory->resting, NULL);
    while (node) {
        const struct plan_resting *resting = (const struct plan_resting *)node;
        struct idmap_node *next = idmap_next(&memory->resting, node);
        if (now_ms >= resting->until_ms + PLAN_REST_MS_MAX)
            memory_free(idmap_remove(&memory->resting, node->id));
        node = next;
    }
    while (memory->left.count > 0 && now_ms - oldest_left(memory)->left_ms >= PLAN_RETURN_MS)
        forget_left(memory, oldest_left(memory));
}

static uint64_t pair_of(uint64_t range_id, uint64_t node_id) {
    return (range_id * UINT64_C(0x9e3779b97f4a7c15)) ^ (node_id * UINT64_C(0xc2b2ae3d27d4eb4f));
}

void plan_memory_leaves(struct plan_memory *memory, uint64_t range_id, uint64_t node_id,
                        uint64_t now_ms) {
    uint64_t pair = pair_of(range_id, node_id);
    struct plan_left *left = (struct plan_left *)idmap_get(&memory->left, pair);
    if (left) forget_left(memory, left);
    if (memory->left.count == PLAN_LEFT_MAX) forget_left(memory, oldest_left(memory));
    if (memory->left.count == 0) list_init(&memory->left_by_age);
    left = MEMORY_NEW(struct plan_left);
    left->left_ms = now_ms;
    list_init(&left->by_age);
    list_push_back(&memory->left_by_age, &left->by_age);
    idmap_put(&memory->left, &left->by_pair, pair);
}

bool plan_memory_left_lately(const struct plan_memory *memory, uint64_t range_id, uint64_t node_id,
                             uint64_t now_ms) {
    const struct plan_left *left =
        (const struct plan_left *)idmap_get(&memory->left, pair_of(range_id, node_id));
    return left && now_ms - left->left_ms < PLAN_RETURN_MS;
}

bool plan_memory_forget_outdated(struct plan_memory *memory) {
    size_t before = memory->left.count;
    uint64_t until_ms = memory->upset_ms > memory->shape_ms ? memory->upset_ms : memory->shape_ms;
    while (memory->left.count > 0 && oldest_left(memory)->left_ms <= until_ms)
        forget_left(memory, oldest_left(memory));
    return memory->left.count < before;
}

static struct plan_conduct *conduct_of(struct plan_memory *memory, const struct plan_node *node,
                                       uint64_t started_ms) {
    struct plan_conduct *conduct =
        (struct plan_conduct *)idmap_get(&memory->conducts, node->node_id);
    if (conduct) return conduct;
    conduct = MEMORY_NEW(struct plan_conduct);
    conduct->was_well = true;
    conduct->started_ms = started_ms;
    idmap_put(&memory->conducts, &conduct->by_node, node->node_id);
    return conduct;
}

/* A restart may have changed the node's setting. No reserve is above a quarter of its disk, but a
 * node goes on saying that it is full for a moment after it has room. */
static void note_reserve(struct plan_conduct *conduct, const struct plan_node *node,
                         bool restarted) {
    bool full = node->ailment == PLAN_FULL && node->available_bytes <= node->capacity_bytes / 4;
    if (restarted) conduct->reserve_bytes = 0;
    if (full && (restarted || !conduct->was_full)) conduct->reserve_bytes = node->available_bytes;
    conduct->was_full = full;
}

/* What happens while a node is drained was asked for. */
bool plan_memory_watch(struct plan_memory *memory, const struct plan_node *node, uint64_t now_ms) {
    uint64_t started_ms = now_ms > node->started_ms_ago ? now_ms - node->started_ms_ago : 0;
    struct plan_conduct *conduct = conduct_of(memory, node, started_ms);
    bool well = node->alive && !node->ailment;
    bool restarted = node->alive && started_ms > conduct->started_ms + PLAN_RESTART_MARGIN_MS;
    if (conduct->faults > 0 && now_ms - conduct->fault_ms >= PLAN_FAULT_MS) conduct->faults = 0;
    if (node->state == PLAN_NODE_UP && conduct->was_well && (!well || restarted)) conduct->faults++;
    if (node->state == PLAN_NODE_UP && (!well || restarted)) conduct->fault_ms = now_ms;
    if (restarted) conduct->started_ms = started_ms;
    conduct->was_well = well;
    note_reserve(conduct, node, restarted);
    if (conduct->faults < 2) return true;
    uint64_t probation_ms = PLAN_PROBATION_MS;
    for (uint32_t i = 2; i < conduct->faults && probation_ms < PLAN_PROBATION_MS_MAX; i++)
        probation_ms *= 2;
    if (probation_ms > PLAN_PROBATION_MS_MAX) probation_ms = PLAN_PROBATION_MS_MAX;
    return now_ms - conduct->fault_ms >= probation_ms;
}

uint64_t plan_memory_reserve_bytes(const struct plan_memory *memory, const struct plan_node *node) {
    const struct plan_conduct *conduct =
        (const struct plan_conduct *)idmap_get(&memory->conducts, node->node_id);
    ASSERT(conduct);
    return conduct->reserve_bytes;
}

void plan_memory_receives(struct plan_memory *memory, const struct plan_node *node,
                          uint64_t now_ms) {
    struct plan_conduct *conduct =
        (struct plan_conduct *)idmap_get(&memory->conducts, node->node_id);
    ASSERT(conduct);
    conduct->received = true;
    conduct->received_ms = now_ms;
}

uint64_t plan_memory_received_ms_ago(const struct plan_memory *memory, const struct plan_node *node,
                                     uint64_t now_ms) {
    const struct plan_conduct *conduct =
        (const struct plan_conduct *)idmap_get(&memory->conducts, node->node_id);
    return conduct && conduct->received ? now_ms - conduct->received_ms : UINT64_MAX;
}
