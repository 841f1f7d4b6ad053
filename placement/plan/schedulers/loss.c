/* Whether so much was lost at once that only a person may say what to do.
 *
 * Three nodes in ten, or a whole place out of three, that fall silent within the time of
 * replacement are a cut cable, a dark zone or a bad release far more often than so many broken
 * machines. Copying what they hold would bury the nodes that are left, and be for nothing when they
 * return.
 *
 * It stays so until every lost node is back, or a person removes it (PLAN_NODE_REMOVING): then that
 * node, and no other, is replaced. Or until one alone has been missing for the time of replacement:
 * two of five are one that is dead and one that started again. */
#include <inttypes.h>

#include "placement/plan/schedulers.h"

#define LOST_TENTHS 3u
#define FEW_PLACES 3u

/* Nodes without replicas are no loss any more: they have been replaced. */
static bool is_lost(const struct plan_round *round, uint32_t node) {
    return !round->view->nodes[node].alive && round->tallies[node].has[PLAN_MEASURE_REPLICAS] >= 1;
}

/* Since this node fell silent, and no later than the time of replacement after it. */
static bool is_lost_with(const struct plan_round *round, uint32_t node, uint32_t first) {
    const struct plan_node *nodes = round->view->nodes;
    return is_lost(round, node) && nodes[node].silent_ms <= nodes[first].silent_ms &&
           nodes[first].silent_ms - nodes[node].silent_ms <= round->view->settings.replace_after_ms;
}

/* The place, down to `level`, of a node was lost with it, and there are but few such places. */
static bool is_place_lost(const struct plan_round *round, uint32_t first, uint32_t level) {
    const struct plan_view *view = round->view;
    uint32_t seen[FEW_PLACES], places = 0, inside = 0;
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct plan_node *node = &view->nodes[i];
        uint32_t place = 0;
        if (!node->alive && !is_lost(round, i)) continue;
        if (plan_shared_places(node, &view->nodes[first], level) ==
            plan_shared_places(&view->nodes[first], &view->nodes[first], level)) {
            if (!is_lost_with(round, i, first)) return false;
            inside++;
        }
        while (place < places && memcmp(node->places, view->nodes[seen[place]].places,
                                        level * sizeof(node->places[0])) != 0)
            place++;
        if (place < places) continue;
        if (places == FEW_PLACES) return false;
        seen[places++] = i;
    }
    return places > 1 && inside > 1;
}

/* Of the nodes that a cluster has, how many were lost at once; 0: no more than may be repaired. */
static uint32_t count_mass_loss(const struct plan_round *round, uint32_t present) {
    const struct plan_view *view = round->view;
    uint64_t judged_ms = UINT64_MAX;
    for (uint32_t first = 0; first < view->node_count; first++) {
        uint32_t together = 0;
        /* Nodes that fell silent in the same moment are judged once. */
        if (!is_lost(round, first) || view->nodes[first].silent_ms == judged_ms) continue;
        judged_ms = view->nodes[first].silent_ms;
        for (uint32_t i = 0; i < view->node_count; i++)
            together += is_lost_with(round, i, first);
        if (together > 1 && together * 10 >= present * LOST_TENTHS) return together;
        for (uint32_t level = 1; level <= view->settings.levels && together > 1; level++)
            if (is_place_lost(round, first, level)) return together;
    }
    return 0;
}

static bool is_any_majority_lost(const struct plan_round *round) {
    for (uint32_t i = 0; i < round->view->range_count; i++) {
        const struct plan_range *row = &round->view->ranges[i];
        uint32_t voters = 0, live = 0;
        for (uint32_t j = 0; j < row->replica_count; j++) {
            if (row->replicas[j].role == PLAN_LEARNER) continue;
            voters++;
            live += plan_node_answers(round, row->replicas[j].node);
        }
        if (live <= voters / 2) return true;
    }
    return false;
}

void plan_judge_loss(struct plan_round *round) {
    struct planner *planner = round->planner;
    uint32_t present = 0, waiting = 0;
    for (uint32_t i = 0; i < round->view->node_count; i++) {
        present += round->view->nodes[i].alive || is_lost(round, i);
        waiting += is_lost(round, i) && round->view->nodes[i].state != PLAN_NODE_REMOVING;
    }
    if (waiting > 1) planner->several_lost_ms = planner->now_ms;
    if (waiting == 0 ||
        planner->now_ms - planner->several_lost_ms >= round->view->settings.replace_after_ms)
        planner->mass_loss = false;
    else if (!planner->mass_loss)
        planner->mass_loss = count_mass_loss(round, present) > 0;
    if (!planner->mass_loss) return;
    /* Removing a node moves its replicas, which takes a majority. */
    const char *otherwise =
        is_any_majority_lost(round)
            ? "see `flotilla admin unsafe-recover --help` if they are gone for good"
            : "remove those that are gone for good; nothing else is repaired until then";
    plan_problem(planner, 0, 0,
                 "%" PRIu32 " of %" PRIu32 " nodes were lost at once: bring them back, or %s",
                 waiting, present, otherwise);
}
