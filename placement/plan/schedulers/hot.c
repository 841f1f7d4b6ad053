/* Load. First leaders are handed to followers with room, which costs next to nothing. What is left
 * are writes, which every replica applies, and hot ranges whose replicas are all on the same few
 * nodes: then replicas move, each only when that gains more than copying it costs.
 *
 * A range whose load is on one key can't be split. It is led apart from other such ranges,
 * and the rest make room for it: its leader is due fewer of them (share.c). */
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

static void lead_apart(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    uint32_t best = PLAN_NOWHERE;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t node = row->replicas[i].node;
        if (node == PLAN_NOWHERE || !plan_may_lead(round, range, node) ||
            !plan_has_room_to_lead(round, range, node))
            continue;
        if (best == PLAN_NOWHERE || round->tallies[node].has[PLAN_MEASURE_LOAD] <
                                        round->tallies[best].has[PLAN_MEASURE_LOAD])
            best = node;
    }
    if (best != PLAN_NOWHERE) /* beyond the limits: in a later round */
        (void)plan_transfer(round, PLAN_HOT, range, best,
                            "it has a hot key, and node %s leads another hot range",
                            plan_word(round->view, round->view->nodes[row->leader].node_id).text);
}

void plan_hot(struct plan_round *round) {
    if (plan_paused(round, PLAN_HOT)) return;
    for (uint32_t i = 0; i < round->view->range_count; i++)
        if (plan_hot_key_load(round, i) > 0 && plan_range_free(round, i)) lead_apart(round, i);
    plan_level(round, PLAN_HOT, PLAN_MEASURE_LOAD);
}
