/* When a step is over:
 *
 *   step    reached                                   pointless
 *   MOVE    `to` votes, `from` has no replica,        `to` cannot take it any more; `from` has none
 *           no joint configuration                    to give; a repair whose lost node is back;
 *                                                     the range's rule has changed against it
 *   LEAD    `to` leads                                `to` has no voter, or should not lead now
 *   SPLIT   the range's span has changed              never
 *   MERGE   the neighbour is no more                  the span has changed: leaders ignore it
 *
 * What a person wants is not judged by whether a node should, only by whether it can. It waits for
 * a target that is down, until that node is lost or is being removed. */
#include "placement/plan/step.h"

#include <stdarg.h>
#include <stdio.h>

#include "placement/plan/view.h"

static __attribute__((format(printf, 2, 3))) enum plan_verdict
pointless(char why[PLAN_REASON_BYTES_MAX], const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, PLAN_REASON_BYTES_MAX, format, arguments);
    va_end(arguments);
    return PLAN_STEP_POINTLESS;
}

static bool in_joint_configuration(const struct plan_range *range) {
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (range->replicas[i].role == PLAN_CHANGING) return true;
    return false;
}

static enum plan_verdict judge_target(const struct plan_view *view, const struct plan_node *target,
                                      char why[PLAN_REASON_BYTES_MAX]) {
    if (target->state == PLAN_NODE_REMOVING)
        return pointless(why, "node %s is being removed", plan_word(view, target->node_id).text);
    if (plan_is_lost(view, target))
        return pointless(why, "node %s is lost", plan_word(view, target->node_id).text);
    return PLAN_STEP_UNDER_WAY;
}

static enum plan_verdict judge_move(const struct plan_view *view,
                                    const struct plan_operator *operator_, uint32_t range,
                                    char why[PLAN_REASON_BYTES_MAX]) {
    const struct plan_step *step = &operator_->steps[operator_->at];
    const struct plan_range *now = &view->ranges[range];
    uint32_t to = step->to ? plan_node_index(view, step->to) : PLAN_NOWHERE;
    uint32_t from = step->from ? plan_node_index(view, step->from) : PLAN_NOWHERE;
    const struct plan_replica *comes = to == PLAN_NOWHERE ? NULL : plan_replica_at(now, to);
    const struct plan_replica *leaves = from == PLAN_NOWHERE ? NULL : plan_replica_at(now, from);
    if (in_joint_configuration(now)) return PLAN_STEP_UNDER_WAY;
    bool votes = comes && comes->role == PLAN_VOTER;
    if ((!step->to || votes) && !leaves) return PLAN_STEP_REACHED;
    if (step->to && to == PLAN_NOWHERE)
        return pointless(why, "node %s is gone", plan_word(view, step->to).text);
    const bool by_hand = operator_->scheduler == PLAN_BY_HAND;
    if (!step->to && !by_hand && leaves->role == PLAN_VOTER && !plan_has_surplus(view, now))
        return pointless(why, "its rules need this replica after all");
    if (!step->to) return PLAN_STEP_UNDER_WAY;
    if (votes) return judge_target(view, &view->nodes[to], why);
    if (step->from && !leaves)
        return pointless(why, "node %s no longer has a replica", plan_word(view, step->from).text);
    const struct plan_node *target = &view->nodes[to];
    if (by_hand) return judge_target(view, target, why);
    if (!target->alive || target->unfit)
        return pointless(why, "node %s has stopped answering", plan_word(view, step->to).text);
    if (target->state == PLAN_NODE_REMOVING)
        return pointless(why, "node %s is being removed", plan_word(view, step->to).text);
    /* Only a repair may have had to ignore the rule. */
    if (operator_->scheduler != PLAN_REPAIR && !plan_rule_allows(view, now, to, from))
        return pointless(why, "its rule no longer allows node %s", plan_word(view, step->to).text);
    if (operator_->scheduler == PLAN_REPAIR && leaves && view->nodes[from].alive &&
        !view->nodes[from].unfit && view->nodes[from].state != PLAN_NODE_REMOVING)
        return pointless(why, "node %s is back", plan_word(view, step->from).text);
    return PLAN_STEP_UNDER_WAY;
}

static enum plan_verdict judge_lead(const struct plan_view *view,
                                    const struct plan_operator *operator_, uint32_t range,
                                    char why[PLAN_REASON_BYTES_MAX]) {
    uint64_t node_id = operator_->steps[operator_->at].to;
    uint32_t to = plan_node_index(view, node_id);
    if (to == PLAN_NOWHERE) return pointless(why, "node %s is gone", plan_word(view, node_id).text);
    if (view->ranges[range].leader == to) return PLAN_STEP_REACHED;
    const struct plan_replica *replica = plan_replica_at(&view->ranges[range], to);
    if (!replica || replica->role == PLAN_LEARNER)
        return pointless(why, "node %s has no voting replica", plan_word(view, node_id).text);
    const struct plan_node *node = &view->nodes[to];
    if (operator_->scheduler == PLAN_BY_HAND) return judge_target(view, node, why);
    if (!node->alive || node->unfit || node->state != PLAN_NODE_UP)
        return pointless(why, "node %s should no longer lead", plan_word(view, node_id).text);
    /* A drain takes an unfit heir if it has no other. */
    if (node->ailment && operator_->scheduler != PLAN_DRAIN)
        return pointless(why, "node %s has become unfit", plan_word(view, node_id).text);
    return PLAN_STEP_UNDER_WAY;
}

/* A split may have put another range between the two. */
static bool lies_behind(const struct plan_view *view, uint32_t range, uint64_t range_id) {
    for (uint32_t i = range + 1; i < view->range_count; i++)
        if (view->ranges[i].range_id == range_id) return true;
    return false;
}

static enum plan_verdict judge_merge(const struct plan_view *view,
                                     const struct plan_operator *operator_, uint32_t range,
                                     char why[PLAN_REASON_BYTES_MAX]) {
    if (!lies_behind(view, range, operator_->neighbour_range_id)) return PLAN_STEP_REACHED;
    if (view->ranges[range].span_version > operator_->span_version)
        return pointless(why, "the range was split or frozen in the meantime");
    return PLAN_STEP_UNDER_WAY;
}

enum plan_verdict plan_step_judge(const struct plan_view *view,
                                  const struct plan_operator *operator_, uint32_t range,
                                  char why[PLAN_REASON_BYTES_MAX]) {
    switch (operator_->steps[operator_->at].kind) {
    case PLAN_STEP_MOVE:
        return judge_move(view, operator_, range, why);
    case PLAN_STEP_LEAD:
        return judge_lead(view, operator_, range, why);
    case PLAN_STEP_SPLIT:
        return view->ranges[range].span_version > operator_->span_version ? PLAN_STEP_REACHED
                                                                          : PLAN_STEP_UNDER_WAY;
    case PLAN_STEP_MERGE:
        return judge_merge(view, operator_, range, why);
    }
    return PLAN_STEP_UNDER_WAY;
}
