/* Cold small neighbours become one range.
 *
 * Only ranges with the same replicas and the same leader can be merged. So the smaller of two
 * follows the other first, replica by replica, then its leadership; then the left one absorbs the
 * right one. Both have been cold, and been known, for some minutes: a range that was split off is
 * not merged back at once, nor one whose clients have paused. */
#include <inttypes.h>
#include <stdio.h>

#include "placement/plan/follow.h"
#include "placement/plan/schedulers.h"

/* What two ranges may have to do together, at any time of the last minutes. A range is split under
 * load at thousands. */
#define COLD_PER_S 50.0
/* Of everything that may be under way: a merge is never urgent. */
#define PART_OF_MOVES 4u

static bool would_split(const struct plan_range *range, uint64_t bytes) {
    return range->merge_bytes_max > 0 && bytes >= range->merge_bytes_max;
}

static bool are_small_and_cold(const struct plan_round *round, uint32_t left) {
    const struct plan_view *view = round->view;
    const struct plan_range *a = &view->ranges[left], *b = a + 1;
    const struct plan_heat *heat = &round->heats[left];
    uint64_t age_ms = view->settings.merge_after_ms;
    if (b->split_kept) return false;
    /* What was cut at the birth of the cluster waits for a load that may be yet to come. */
    if (a->span_version == 1 || b->span_version == 1) return false;
    if (a->bytes + b->bytes > view->settings.merge_bytes || !plan_share_rule(a, b)) return false;
    if (would_split(a, a->bytes + b->bytes) || would_split(b, a->bytes + b->bytes)) return false;
    if (view->now_ms - heat[0].since_ms < age_ms || view->now_ms - heat[1].since_ms < age_ms)
        return false;
    return plan_heat_peak(&heat[0]) + plan_heat_peak(&heat[1]) <= COLD_PER_S;
}

const char *plan_merge_align(const struct plan_view *view, uint32_t left,
                             struct plan_operator *operator_) {
    const struct plan_range *a = &view->ranges[left], *b = a + 1;
    if (a->replica_count != b->replica_count)
        return "their numbers of replicas differ: compare their rules, or wait for a move to end";
    for (uint32_t i = 0; i < 2 * a->replica_count; i++) {
        const struct plan_replica *replica = &a[i % 2].replicas[i / 2];
        if (replica->role != PLAN_VOTER || replica->node == PLAN_NOWHERE ||
            !view->nodes[replica->node].alive ||
            view->nodes[replica->node].state == PLAN_NODE_REMOVING)
            return "a replica of one of them is silent or moving: see `flotilla admin ranges`";
    }
    uint32_t moves = 0;
    for (uint32_t i = 0; i < a->replica_count; i++)
        moves += !plan_replica_at(b, a->replicas[i].node);
    if (moves == 0) return NULL;
    if (a->isolated != b->isolated) return "one is isolated: see `flotilla admin rules get`";
    if (a->rule != b->rule) return "they have different rules: see `flotilla admin rules get`";
    if (moves + 2 > PLAN_STEPS_MAX) return "too many replicas would have to move: move some first";
    if (b->leader == PLAN_NOWHERE) return "the right-hand range has no known leader: try again";
    operator_->step_count = 0;
    plan_follow_add_moves(view, a, b, operator_);
    if (!plan_follow_keeps_isolation(view, a, operator_))
        return "replicas of the right-hand range share a location: move them apart first";
    operator_->steps[operator_->step_count++] =
        (struct plan_step){.kind = PLAN_STEP_LEAD, .to = view->nodes[b->leader].node_id};
    operator_->steps[operator_->step_count++] = (struct plan_step){.kind = PLAN_STEP_MERGE};
    return NULL;
}

/* False: `follower`, one of the two, cannot go where the other is. */
static bool merge(struct plan_round *round, uint32_t left, uint32_t follower) {
    const struct plan_view *view = round->view;
    const struct plan_range *a = &view->ranges[left], *b = a + 1;
    const struct plan_range *follows = &view->ranges[follower], *stays = follows == a ? b : a;
    struct plan_operator operator_ = {.range_id = follows->range_id,
                                      .scheduler = PLAN_MERGE,
                                      .neighbour_range_id = stays->range_id,
                                      .span_version = follows->span_version};
    if (!plan_follow_add_steps(round, follower, follows == a ? left + 1 : left, &operator_))
        return false;
    if (operator_.step_count == 0) {
        operator_.range_id = a->range_id;
        operator_.span_version = a->span_version;
        operator_.neighbour_range_id = b->range_id;
        operator_.steps[operator_.step_count++] = (struct plan_step){PLAN_STEP_MERGE, 0, 0};
        follower = left;
    }
    (void)snprintf(operator_.reason, sizeof(operator_.reason),
                   "ranges %" PRIu64 " and %" PRIu64 " are small and nearly idle", a->range_id,
                   b->range_id);
    plan_begin(round, follower, &operator_);
    return true;
}

void plan_merge(struct plan_round *round) {
    const struct plan_view *view = round->view;
    if (plan_paused(round, PLAN_MERGE) || round->planner->mass_loss) return;
    if (view->settings.merge_bytes == 0) return; /* empty ranges too */
    uint32_t limit = view->settings.moves_max / PART_OF_MOVES + 1;
    for (uint32_t i = 0; i + 1 < view->range_count && round->moves < limit; i++) {
        if (!are_small_and_cold(round, i)) continue;
        if (!plan_range_healthy(round, i) || !plan_range_healthy(round, i + 1)) continue;
        uint32_t smaller = view->ranges[i].bytes < view->ranges[i + 1].bytes ? i : i + 1;
        if (!merge(round, i, smaller) && !merge(round, i, smaller == i ? i + 1 : i)) continue;
        i++; /* the next pair begins behind this one */
    }
}
