#include "placement/plan/exposure.h"

#define VOTERS_MAX (PLAN_REPLICAS_MAX + 1)

static bool have_same_levels(const struct plan_node *a, const struct plan_node *b) {
    for (uint32_t i = 0; i < PLAN_LEVELS_MAX; i++)
        if ((a->places[i] == 0) != (b->places[i] == 0)) return false;
    return true;
}

bool plan_has_missing_labels(const struct plan_view *view) {
    for (uint32_t i = 1; i < view->node_count; i++)
        if (!have_same_levels(&view->nodes[0], &view->nodes[i])) return true;
    return false;
}

/* Whether `other` may be in the place of `node`. Without the label, `node` stands for a place that
 * no label names. */
static bool may_be_with(const struct plan_node *node, const struct plan_node *other,
                        uint32_t level) {
    for (uint32_t i = 0; i < level; i++)
        if (node->places[i] != 0 && other->places[i] != 0 && node->places[i] != other->places[i])
            return false;
    return other->places[level] == 0 || other->places[level] == node->places[level];
}

static uint32_t most_together(const struct plan_node *const *voters, uint32_t count,
                              uint32_t level) {
    uint32_t most = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t together = 0;
        for (uint32_t j = 0; j < count; j++)
            together += may_be_with(voters[i], voters[j], level);
        if (together > most) most = together;
    }
    return most;
}

uint32_t plan_exposure(const struct plan_view *view, const struct plan_range *range, uint32_t to,
                       uint32_t from) {
    const struct plan_node *voters[VOTERS_MAX];
    uint32_t count = 0;
    if (to != PLAN_NOWHERE) voters[count++] = &view->nodes[to];
    for (uint32_t i = 0; i < range->replica_count; i++) {
        const uint32_t node = range->replicas[i].node;
        if (range->replicas[i].role != PLAN_LEARNER && node != PLAN_NOWHERE && node != from)
            voters[count++] = &view->nodes[node];
    }
    uint32_t exposure = 0;
    uint32_t most = count;
    for (uint32_t level = 0; level < view->rules[range->rule].spread_over; level++) {
        const uint32_t together = most_together(voters, count, level);
        if (together < most) most = together; /* a place has no more than the wider one */
        exposure = exposure * (VOTERS_MAX + 1) + most;
    }
    return exposure;
}

bool plan_move_exposes(const struct plan_view *view, const struct plan_range *range, uint32_t to,
                       uint32_t from) {
    for (uint32_t i = 0; i < range->replica_count; i++) {
        const uint32_t node = range->replicas[i].node;
        if (node != PLAN_NOWHERE && !have_same_levels(&view->nodes[node], &view->nodes[to]))
            return plan_exposure(view, range, to, from) > plan_exposure(view, range, from, from);
    }
    return false;
}
