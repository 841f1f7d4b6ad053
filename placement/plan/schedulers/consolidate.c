/* Once the range size has grown, neighbours merge until the cluster has no more ranges than it
 * wants (sizes.h). Unlike those of merge.c, these ranges may be large and busy. So the smallest
 * pair goes first, few go at a time, and a range rests for merge-after between two merges. */
#include <inttypes.h>
#include <stdio.h>

#include "base/numbers.h"
#include "placement/plan/follow.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/sizes.h"

/* A node splits a range after ten seconds of load, which the reported average of a minute shows as
 * a seventh of it. A merged range must have stayed below that. */
#define SPLIT_LOAD_DIVISOR 10.0
/* Stands in for the threshold of nodes that never split by load. */
#define SPLIT_OPERATIONS_PER_S_MAX 20000U
/* A merge begins only while no more replicas move than one for so many nodes. */
#define NODES_PER_MOVE 16U

static double merged_load_max(const struct plan_view *view) {
    uint64_t per_s = SPLIT_OPERATIONS_PER_S_MAX;
    for (uint32_t i = 0; i < view->node_count; i++)
        if (view->nodes[i].split_operations_per_s > 0)
            per_s = min_u64(per_s, view->nodes[i].split_operations_per_s);
    return (double)per_s / SPLIT_LOAD_DIVISOR;
}

/* Growth alone leaves up to half as many ranges again as are wanted. A merge to more than half the
 * size would soon be undone there, so it is only for a cluster that has more. */
static uint64_t merged_bytes_max(const struct plan_view *view, uint32_t wanted) {
    uint64_t quarter_bytes = view->settings.range_bytes / 4;
    return 2 * (uint64_t)view->range_count > 3 * (uint64_t)wanted ? 3 * quarter_bytes
                                                                  : 2 * quarter_bytes;
}

/* A leader reports less if it has a smaller size of its own, or has not measured the range yet. */
static bool is_ready(const struct plan_round *round, uint32_t range) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[range];
    return row->merge_bytes_max >= view->settings.range_bytes / 2 &&
           view->now_ms - round->heats[range].span_ms >= view->settings.merge_after_ms &&
           plan_range_healthy(round, range);
}

static bool may_merge(const struct plan_round *round, uint32_t left, double load_max) {
    const struct plan_range *ranges = &round->view->ranges[left];
    const struct plan_heat *heats = &round->heats[left];
    return !ranges[1].begins_at_birth_key && !ranges[1].split_kept &&
           plan_share_rule(&ranges[0], &ranges[1]) &&
           plan_heat_long_peak(&heats[0]) + plan_heat_long_peak(&heats[1]) <= load_max &&
           is_ready(round, left) && is_ready(round, left + 1);
}

/* The left range follows the right one and absorbs it. That is one operator, so that no balancing
 * comes between the steps. False: it cannot follow. */
static bool prepare(const struct plan_round *round, uint32_t left, struct plan_operator *ret) {
    const struct plan_view *view = round->view;
    const struct plan_range *follows = &view->ranges[left];
    const struct plan_range *stays = follows + 1;
    struct plan_operator operator_ = {.range_id = follows->range_id,
                                      .scheduler = PLAN_MERGE,
                                      .neighbour_range_id = stays->range_id,
                                      .span_version = follows->span_version};
    if (!plan_follow_add_steps(round, left, left + 1, &operator_)) return false;
    operator_.steps[operator_.step_count++] = (struct plan_step){.kind = PLAN_STEP_MERGE};
    *ret = operator_;
    return true;
}

static uint32_t count_merges(const struct planner *planner) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < planner->entry_count; i++)
        count += planner->entries[i]->operator_.scheduler == PLAN_MERGE;
    return count;
}

void plan_consolidate(struct plan_round *round) {
    const struct plan_view *view = round->view;
    const uint32_t wanted = plan_ranges_wanted(view);
    if (plan_paused(round, PLAN_MERGE) || round->planner->mass_loss || view->merge_bytes_set)
        return;
    if (wanted == 0 || view->settings.range_bytes <= PLAN_RANGE_BYTES_MIN) return;
    if (view->range_count <= (uint64_t)wanted + count_merges(round->planner)) return;
    if (round->moves > view->node_count / NODES_PER_MOVE) return;
    const double load_max = merged_load_max(view);
    struct plan_operator operator_ = {0};
    uint64_t least_bytes = merged_bytes_max(view, wanted);
    uint32_t best = PLAN_NOWHERE;
    for (uint32_t i = 0; i + 1 < view->range_count; i++) {
        uint64_t bytes = view->ranges[i].bytes + view->ranges[i + 1].bytes;
        if (bytes >= least_bytes || !may_merge(round, i, load_max)) continue;
        if (!prepare(round, i, &operator_)) continue;
        least_bytes = bytes;
        best = i;
    }
    if (best == PLAN_NOWHERE) return;
    (void)snprintf(operator_.reason, sizeof(operator_.reason),
                   "ranges %" PRIu64 " and %" PRIu64 " fit into one, and the cluster has %" PRIu32
                   " ranges where its workers need %" PRIu32,
                   operator_.range_id, operator_.neighbour_range_id, view->range_count, wanted);
    plan_begin(round, best, &operator_);
}
