/* Every node has as many bytes and replicas as it is due; a disk that is nearly full is relieved
 * whether or not that makes anything more even. */
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

#define OVERFULL_FRACTION 0.95

static bool is_overfull(const struct plan_node *node) {
    if (node->alive && node->ailment == PLAN_FULL) return true; /* its reserve may be larger */
    return node->capacity_bytes > 0 && node->alive &&
           (double)node->available_bytes < (1 - OVERFULL_FRACTION) * (double)node->capacity_bytes;
}

/* Its largest replicas first: each costs the same trouble. */
static bool relieve(struct plan_round *round, uint32_t node) {
    const struct plan_view *view = round->view;
    uint32_t largest = PLAN_NOWHERE;
    for (uint32_t i = round->seat_starts[node]; i < round->seat_starts[node + 1]; i++) {
        uint32_t range = round->seats[i];
        if (largest != PLAN_NOWHERE && view->ranges[range].bytes <= view->ranges[largest].bytes)
            continue;
        if (plan_range_movable(round, range)) largest = range;
    }
    if (largest == PLAN_NOWHERE) return false;
    struct plan_obstacles obstacles;
    uint32_t to = plan_target(round, largest, node, &obstacles);
    if (to != PLAN_NOWHERE)
        return plan_move(round, PLAN_BALANCE_REPLICAS, largest, to, node, "node %s is nearly full",
                         plan_word(round->view, view->nodes[node].node_id).text);
    if (!obstacles.busy) {
        char why[PLAN_REASON_BYTES_MAX];
        plan_obstacles_print(&obstacles, why);
        plan_problem(round->planner, view->nodes[node].node_id, view->ranges[largest].range_id,
                     "its disk is nearly full, and no replica can move: %s", why);
    }
    return false;
}

void plan_balance_replicas(struct plan_round *round) {
    if (plan_paused(round, PLAN_BALANCE_REPLICAS) || round->planner->mass_loss) return;
    for (uint32_t i = 0; i < round->view->node_count; i++) {
        if (!is_overfull(&round->view->nodes[i])) continue;
        plan_seat(round);
        while (relieve(round, i))
            ;
    }
    if (round->view->filling) return;
    plan_level(round, PLAN_BALANCE_REPLICAS, PLAN_MEASURE_BYTES);
    plan_level(round, PLAN_BALANCE_REPLICAS, PLAN_MEASURE_REPLICAS);
}
