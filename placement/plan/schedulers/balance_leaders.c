/* Every node leads as many ranges as it is due. A transfer costs writes a few milliseconds. */
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

/* The last one too, which evenness would not care about. */
static void evict_from_unfit_nodes(struct plan_round *round) {
    const struct plan_view *view = round->view;
    for (uint32_t i = 0; i < view->range_count; i++) {
        uint32_t from = view->ranges[i].leader;
        if (from == PLAN_NOWHERE || !view->nodes[from].ailment || !plan_range_free(round, i))
            continue;
        uint32_t to = plan_heir(round, i);
        if (to == PLAN_NOWHERE || !plan_may_lead_if_needed(round, i, to)) continue;
        if (!plan_transfer(round, PLAN_BALANCE_LEADERS, i, to, "node %s is unfit: %s",
                           plan_word(round->view, view->nodes[from].node_id).text,
                           plan_ailment_words(view->nodes[from].ailment)->what))
            return;
    }
}

void plan_balance_leaders(struct plan_round *round) {
    if (plan_paused(round, PLAN_BALANCE_LEADERS)) return;
    evict_from_unfit_nodes(round);
    plan_level(round, PLAN_BALANCE_LEADERS, PLAN_MEASURE_LEADERS);
}
