/* An isolated prefix is led by a dedicated node (dedicate.c), and that node leads nothing else.
 *
 * This is a part of the scheduler `rules`, and only a preference: it runs after repairs, drains and
 * the rules' own wishes, and never undoes one of them. What it cannot do is no problem of the
 * cluster, so it is left to the notes of the status (report/isolated.h). */
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

/* Searches in vain per round. */
#define SEARCHES_MAX 3000U

static const char *reason_of(const struct plan_round *round, uint32_t range) {
    return plan_dedicated_node(round, range) != PLAN_NOWHERE
               ? "its keys are isolated, and another node is dedicated to them"
               : "its leader's node is dedicated to an isolated prefix";
}

/* Such a node may have started too recently to lead, but soon will. */
static bool has_wanted_voter(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    for (uint32_t i = 0; i < row->replica_count; i++) {
        const uint32_t node = row->replicas[i].node;
        if (plan_node_answers(round, node) && round->tallies[node].takes &&
            plan_is_wanted_leader(round, range, node))
            return true;
    }
    return false;
}

/* False: no node that should lead the range can take the replica on `from`, even if it waits. */
static bool move_to_leader(struct plan_round *round, uint32_t range, uint32_t from) {
    const struct plan_wish wish = {.range = range, .from = from, .leads = true};
    struct plan_obstacles obstacles;
    const uint32_t to = plan_target_for(round, &wish, &obstacles);
    if (to == PLAN_NOWHERE) return obstacles.busy > 0;
    return plan_move(round, PLAN_RULES, range, to, from, "%s", reason_of(round, range));
}

/* A follower's replica moves if one can, because that interrupts no write. */
static bool bring_replica(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (row->replicas[i].node != row->leader &&
            move_to_leader(round, range, row->replicas[i].node))
            return true;
    return move_to_leader(round, range, row->leader);
}

/* False: the range has nowhere to go. */
static bool hand_over(struct plan_round *round, uint32_t range) {
    const uint32_t heir = plan_heir(round, range);
    if (heir != PLAN_NOWHERE && plan_may_lead(round, range, heir)) {
        /* Beyond the limits: in a later round. */
        (void)plan_transfer(round, PLAN_RULES, range, heir, "%s", reason_of(round, range));
        return true;
    }
    if (has_wanted_voter(round, range) || !plan_range_healthy(round, range) ||
        round->planner->mass_loss || round->searches >= SEARCHES_MAX)
        return true;
    return bring_replica(round, range);
}

static void note_misfit(struct plan_isolated *progress, const struct plan_range *row,
                        bool is_stuck) {
    progress->leaders_to_move++;
    if (!is_stuck || progress->obstacle != PLAN_ISOLATED_UNHINDERED) return;
    progress->obstacle = PLAN_ISOLATED_NO_PLACE;
    progress->stuck_range_id = row->range_id;
}

/* A range that is led on the wrong node holds up its own prefix, and that of the node. */
static void place_leader(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    struct plan_isolated *progress = round->planner->isolated;
    if (row->leader == PLAN_NOWHERE) {
        if (row->isolated) note_misfit(&progress[row->isolated], row, false);
        return;
    }
    if (plan_fits_dedication(round, range, row->leader)) return;
    const bool is_stuck = !plan_paused(round, PLAN_RULES) && plan_range_free(round, range) &&
                          !hand_over(round, range);
    const uint32_t of_node = round->tallies[row->leader].dedicated;
    if (row->isolated) note_misfit(&progress[row->isolated], row, is_stuck);
    if (of_node && of_node != row->isolated) note_misfit(&progress[of_node], row, is_stuck);
}

void plan_isolate(struct plan_round *round) {
    const struct plan_view *view = round->view;
    for (uint32_t i = 0; view->isolated_count > 0 && i < view->range_count; i++)
        place_leader(round, i);
    for (uint32_t prefix = 1; plan_paused(round, PLAN_RULES) && prefix <= view->isolated_count;
         prefix++)
        round->planner->isolated[prefix].obstacle = PLAN_ISOLATED_PAUSED;
}
