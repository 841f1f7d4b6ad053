/* Splits a range that its leader keeps whole, once that adds capacity.
 *
 * The split doubles the work of most of the range's writes. It pays only if the leader has no time
 * left, and if the halves can go where there is time: to other workers of its node, or to nodes
 * without a replica. The followers are no help, because they apply every write already. */
#include <stdio.h>

#include "placement/plan/imbalance.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

/* A burst splits nothing, and a node has time to even out its workers first. */
#define SATURATED_MS 30000U
#define IDLE_WORKERS_MIN 2U
/* Above this, a node lacks the CPU time for its idle workers. */
#define IDLE_CPU_PERCENT_MAX 60U
/* A range with less is not what saturates its leader: requests per s, and a part of the load of the
 * node's average worker. */
#define CAUSE_PER_S_MIN 50U
#define CAUSE_PART_MIN 0.25

static bool is_cause(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    const double load = plan_leader_load(round, range) + round->heats[range].writes_per_s;
    const double workers = round->view->nodes[row->leader].workers;
    return plan_leader_load(round, range) >= CAUSE_PER_S_MIN &&
           load * workers >= CAUSE_PART_MIN * round->tallies[row->leader].has[PLAN_MEASURE_LOAD];
}

/* Reads are the exception: only the leader serves them, so a follower could lead one half. */
static bool could_help(const struct plan_round *round, uint32_t range, uint32_t node) {
    const struct plan_range *row = &round->view->ranges[range];
    const struct plan_heat *heat = &round->heats[range];
    struct plan_obstacles obstacles = {0};
    if (node == row->leader) return true;
    if (plan_replica_at(row, node))
        return heat->reads_per_s > heat->writes_per_s && plan_may_lead(round, range, node);
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (plan_may_take(round, range, node, row->replicas[i].node, &obstacles)) return true;
    return false;
}

static bool has_idle_workers(const struct plan_round *round, uint32_t range) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < round->view->node_count && count < IDLE_WORKERS_MIN; i++) {
        const struct plan_node *node = &round->view->nodes[i];
        if (node->cpu_percent <= IDLE_CPU_PERCENT_MAX && could_help(round, range, i))
            count += node->idle_workers;
    }
    return count >= IDLE_WORKERS_MIN;
}

static void split(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    struct plan_operator operator_ = {.range_id = row->range_id,
                                      .scheduler = PLAN_HOT,
                                      .step_count = 1,
                                      .steps = {{.kind = PLAN_STEP_SPLIT}},
                                      .span_version = row->span_version};
    (void)snprintf(operator_.reason, sizeof(operator_.reason),
                   "its keys commit together, but its leader on node %s is saturated while other "
                   "workers are idle",
                   plan_word(round->view, round->view->nodes[row->leader].node_id).text);
    plan_begin(round, range, &operator_);
}

void plan_relieve(struct plan_round *round) {
    if (plan_paused(round, PLAN_HOT)) return;
    for (uint32_t i = 0; i < round->view->range_count; i++)
        if (round->heats[i].saturated_ms >= SATURATED_MS && plan_range_healthy(round, i) &&
            is_cause(round, i) && has_idle_workers(round, i))
            split(round, i);
}
