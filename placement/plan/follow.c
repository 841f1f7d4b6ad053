#include "placement/plan/follow.h"

#include "base/assert.h"
#include "placement/plan/exposure.h"
#include "placement/plan/target.h"

void plan_follow_add_moves(const struct plan_view *view, const struct plan_range *follows,
                           const struct plan_range *stays, struct plan_operator *operator_) {
    bool taken[PLAN_REPLICAS_MAX] = {false};
    for (uint32_t i = 0; i < follows->replica_count; i++) {
        uint32_t from = follows->replicas[i].node, best = PLAN_NOWHERE, most = 0;
        if (plan_replica_at(stays, from)) continue;
        for (uint32_t j = 0; j < stays->replica_count; j++) {
            uint32_t to = stays->replicas[j].node;
            if (taken[j] || plan_replica_at(follows, to)) continue;
            uint32_t near =
                1 + plan_shared_places(&view->nodes[from], &view->nodes[to], PLAN_LEVELS_MAX);
            if (near <= most) continue;
            best = j;
            most = near;
        }
        ASSERT(best != PLAN_NOWHERE);
        taken[best] = true;
        operator_->steps[operator_->step_count++] = (struct plan_step){
            .kind = PLAN_STEP_MOVE,
            .to = view->nodes[stays->replicas[best].node].node_id,
            .from = view->nodes[from].node_id,
        };
        operator_->bytes += follows->bytes;
    }
}

bool plan_follow_keeps_isolation(const struct plan_view *view, const struct plan_range *follows,
                                 const struct plan_operator *operator_) {
    struct plan_range now = *follows;
    uint32_t levels = view->rules[now.rule].spread_over;
    for (uint32_t i = 0; i < operator_->step_count; i++) {
        uint32_t to = plan_node_index(view, operator_->steps[i].to);
        uint32_t from = plan_node_index(view, operator_->steps[i].from), before = 0, after = 0;
        if (plan_move_exposes(view, &now, to, from)) return false;
        for (uint32_t j = 0; j < now.replica_count; j++) {
            const struct plan_node *other = &view->nodes[now.replicas[j].node];
            if (now.replicas[j].node == from) {
                now.replicas[j].node = to;
                continue;
            }
            before += plan_shared_places(&view->nodes[from], other, levels);
            after += plan_shared_places(&view->nodes[to], other, levels);
        }
        if (after > before) return false;
    }
    return true;
}

bool plan_follow_is_allowed(const struct plan_round *round, uint32_t range,
                            const struct plan_operator *operator_) {
    for (uint32_t i = 0; i < operator_->step_count; i++) {
        struct plan_obstacles obstacles = {0};
        uint32_t to = plan_node_index(round->view, operator_->steps[i].to);
        uint32_t from = plan_node_index(round->view, operator_->steps[i].from);
        if (!plan_may_take(round, range, to, from, &obstacles) ||
            !plan_may_move(round, range, to, from))
            return false;
        if (plan_memory_left_lately(&round->planner->memory, operator_->range_id,
                                    operator_->steps[i].to, round->view->now_ms))
            return false;
    }
    return true;
}

bool plan_follow_add_steps(const struct plan_round *round, uint32_t follower, uint32_t model,
                           struct plan_operator *operator_) {
    const struct plan_view *view = round->view;
    const struct plan_range *follows = &view->ranges[follower];
    const struct plan_range *stays = &view->ranges[model];
    if (follows->replica_count != stays->replica_count ||
        follows->replica_count + 2 > PLAN_STEPS_MAX)
        return false;
    plan_follow_add_moves(view, follows, stays, operator_);
    if (!plan_follow_keeps_isolation(view, follows, operator_) ||
        !plan_follow_is_allowed(round, follower, operator_))
        return false;
    if (operator_->step_count > 0 || follows->leader != stays->leader)
        operator_->steps[operator_->step_count++] =
            (struct plan_step){PLAN_STEP_LEAD, view->nodes[stays->leader].node_id, 0};
    return true;
}
