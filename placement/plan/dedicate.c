/* Which node is dedicated to each isolated prefix.
 *
 * It is the node that leads the prefix's first range, so nothing is stored and a hot range never
 * moves just to reach a node. After a failover, a drain or a transfer by hand, the new leader's
 * node is the dedicated one, and its other leaders move away.
 *
 * 1. A node is dedicated to one prefix at most. The oldest has it, so a new isolation takes
 *    nothing from an earlier one.
 * 2. Only a node in service that the range's rule lets lead is dedicated.
 * 3. At least one node in service stays for all other ranges. */
#include "base/assert.h"
#include "placement/plan/round.h"

static bool may_dedicate(const struct plan_round *round, uint32_t range, uint32_t node) {
    return node != PLAN_NOWHERE && round->tallies[node].takes && !round->tallies[node].dedicated &&
           plan_rule_lets_lead(round, range, node);
}

static bool can_be_led(const struct plan_round *round, uint32_t range) {
    for (uint32_t node = 0; node < round->view->node_count; node++)
        if (may_dedicate(round, range, node)) return true;
    return false;
}

/* `range` is the prefix's first. `*spare`: how many more nodes may be dedicated. */
static void choose_node(struct plan_round *round, uint32_t range, uint32_t *spare) {
    const uint32_t prefix = round->view->ranges[range].isolated;
    const uint32_t node = plan_operators_next_leader(round->planner, round->view, range);
    struct plan_isolated *progress = &round->planner->isolated[prefix];
    progress->range_id = round->view->ranges[range].range_id;
    if (*spare == 0) {
        progress->obstacle = PLAN_ISOLATED_TOO_FEW_NODES;
    } else if (may_dedicate(round, range, node)) {
        progress->node_id = round->view->nodes[node].node_id;
        round->dedicated_nodes[prefix] = node;
        round->tallies[node].dedicated = prefix;
        --*spare;
    } else if (!can_be_led(round, range)) {
        progress->obstacle = PLAN_ISOLATED_NO_PLACE;
        progress->stuck_range_id = progress->range_id;
    }
}

static uint32_t count_spare_nodes(const struct plan_round *round) {
    uint32_t in_service = 0;
    for (uint32_t i = 0; i < round->view->node_count; i++)
        in_service += round->tallies[i].takes;
    return in_service > 0 ? in_service - 1 : 0;
}

void plan_dedicate(struct plan_round *round) {
    const struct plan_view *view = round->view;
    struct planner *planner = round->planner;
    uint32_t spare = count_spare_nodes(round);
    ASSERT_CMP(view->isolated_count, <=, PLAN_ISOLATED_MAX);
    planner->isolated_stamp = view->isolated_stamp;
    for (uint32_t prefix = 0; prefix <= PLAN_ISOLATED_MAX; prefix++) {
        round->dedicated_nodes[prefix] = PLAN_NOWHERE;
        planner->isolated[prefix] = (struct plan_isolated){0};
    }
    if (view->isolated_count == 0) return;
    uint32_t first_ranges[PLAN_ISOLATED_MAX + 1] = {0};
    for (uint32_t i = 0; i < view->range_count; i++)
        if (planner->isolated[view->ranges[i].isolated].range_count++ == 0)
            first_ranges[view->ranges[i].isolated] = i;
    for (uint32_t prefix = 1; prefix <= view->isolated_count; prefix++)
        if (planner->isolated[prefix].range_count > 0)
            choose_node(round, first_ranges[prefix], &spare);
    for (uint32_t i = 0; i < view->range_count; i++)
        round->held[i] = plan_dedicated_node(round, i) != PLAN_NOWHERE;
}

const struct plan_isolated *planner_isolated(const struct planner *planner, uint64_t stamp,
                                             uint32_t number) {
    ASSERT(number > 0 && number <= PLAN_ISOLATED_MAX);
    return stamp == planner->isolated_stamp ? &planner->isolated[number] : NULL;
}

uint32_t plan_dedicated_node(const struct plan_round *round, uint32_t range) {
    return round->dedicated_nodes[round->view->ranges[range].isolated];
}

bool plan_fits_dedication(const struct plan_round *round, uint32_t range, uint32_t node) {
    const uint32_t own = plan_dedicated_node(round, range);
    if (own != PLAN_NOWHERE && plan_rule_lets_lead(round, range, own)) return node == own;
    return !round->tallies[node].dedicated;
}
