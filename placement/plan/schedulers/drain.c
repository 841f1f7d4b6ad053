/* Nodes that a person drains lead nothing; nodes that a person removes have no replica either.
 *
 * Leaders go first, then replicas. What cannot go is told with the reason: a drain that stands
 * still in silence is the worst of both (cockroach#18029). */
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

#define SEARCHES_MAX 2000u

static void move_leader(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    const struct plan_node *node = &round->view->nodes[row->leader];
    if (row->damaged) {
        plan_problem(round->planner, node->node_id, row->range_id,
                     "is damaged, so its leader is moved only by hand: see `flotilla admin check`");
        return;
    }
    uint32_t to = plan_heir(round, range);
    (void)plan_transfer(round, PLAN_DRAIN, range, to, "node %s is being %s",
                        plan_word(round->view, node->node_id).text,
                        node->state == PLAN_NODE_DRAINING ? "drained" : "removed");
}

static void move_replica(struct plan_round *round, uint32_t range, uint32_t from) {
    const struct plan_range *row = &round->view->ranges[range];
    uint64_t node_id = round->view->nodes[from].node_id;
    if (plan_live_voters(round, range) < row->replica_count) {
        plan_problem(round->planner, node_id, row->range_id,
                     "waits for its other replicas: one does not answer, or is not a voter");
        return;
    }
    struct plan_obstacles obstacles;
    /* Into a place that has one already rather than not at all: a person wants the node to go. */
    const struct plan_wish wish = {.range = range, .from = from, .crowded = true};
    uint32_t to = plan_target_for(round, &wish, &obstacles);
    if (to != PLAN_NOWHERE) {
        (void)plan_move(round, PLAN_DRAIN, range, to, from, "node %s is being removed",
                        plan_word(round->view, node_id).text);
    } else if (!obstacles.busy) {
        char why[PLAN_REASON_BYTES_MAX];
        plan_obstacles_print(&obstacles, why);
        plan_problem(round->planner, node_id, row->range_id, "cannot leave this node: %s", why);
    }
}

static bool anything_to_drain(const struct plan_view *view) {
    for (uint32_t i = 0; i < view->node_count; i++)
        if (view->nodes[i].state != PLAN_NODE_UP && view->nodes[i].alive) return true;
    return false;
}

static void drain_range(struct plan_round *round, uint32_t range) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[range];
    if (row->leader != PLAN_NOWHERE && view->nodes[row->leader].state != PLAN_NODE_UP &&
        plan_heir(round, range) != PLAN_NOWHERE) {
        if (plan_range_free_if_urgent(round, range, view->nodes[row->leader].node_id))
            move_leader(round, range);
        return;
    }
    if (row->leader != PLAN_NOWHERE && view->nodes[row->leader].state == PLAN_NODE_DRAINING)
        plan_problem(round->planner, view->nodes[row->leader].node_id, row->range_id,
                     "cannot move its leader: no other live replica is allowed to lead");
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t node = row->replicas[i].node;
        if (!plan_node_answers(round, node)) continue;
        if (view->nodes[node].state != PLAN_NODE_REMOVING) continue;
        if (plan_may_move(round, range, PLAN_NOWHERE, node) &&
            plan_range_free_if_urgent(round, range, view->nodes[node].node_id))
            move_replica(round, range, node);
        return;
    }
}

static bool is_drained_voter(const struct plan_round *round, const struct plan_replica *replica) {
    return replica->role == PLAN_VOTER && plan_node_answers(round, replica->node) &&
           round->view->nodes[replica->node].state == PLAN_NODE_DRAINING;
}

/* A node is drained to be stopped: not now, if another is away or drained too, and the quorum needs
 * this one. */
static void warn_of_quorum(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    uint32_t live = plan_live_voters(round, range), voters = 0, drained = 0;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        voters += row->replicas[i].role == PLAN_VOTER;
        drained += is_drained_voter(round, &row->replicas[i]);
    }
    if (live <= voters / 2 || live > voters / 2 + drained || (live == voters && drained < 2))
        return;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        if (!is_drained_voter(round, &row->replicas[i])) continue;
        plan_problem(
            round->planner, round->view->nodes[row->replicas[i].node].node_id, row->range_id, "%s",
            drained > 1 ? "loses its quorum if the drained nodes are stopped: undrain all but one"
                        : "loses its quorum if this node is stopped: start the silent nodes first");
    }
}

static void warn_of_pause(struct plan_round *round, uint32_t node) {
    const struct plan_node *row = &round->view->nodes[node];
    const double *has = round->tallies[node].has;
    enum plan_scheduler scheduler = row->alive ? PLAN_DRAIN : PLAN_REPAIR;
    if (row->state == PLAN_NODE_UP || !plan_paused(round, scheduler)) return;
    if (has[row->state == PLAN_NODE_DRAINING ? PLAN_MEASURE_LEADERS : PLAN_MEASURE_REPLICAS] > 0)
        plan_problem(round->planner, row->node_id, 0,
                     "blocked by a paused scheduler: run `flotilla admin schedulers resume %s`",
                     plan_scheduler_name(scheduler));
}

void plan_drain(struct plan_round *round) {
    for (uint32_t i = 0; i < round->view->node_count; i++)
        warn_of_pause(round, i);
    if (!anything_to_drain(round->view)) return;
    for (uint32_t i = 0; i < round->view->range_count; i++) {
        if (!plan_paused(round, PLAN_DRAIN) && round->searches < SEARCHES_MAX)
            drain_range(round, i);
        warn_of_quorum(round, i);
    }
}
