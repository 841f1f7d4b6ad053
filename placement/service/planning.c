#include <inttypes.h>

#include "placement/metrics.h"
#include "placement/service/service.h"

#define DAY_MS UINT64_C(86400000)

/* Keeps a split that `flotilla admin operators add split` has made. Only the range's new end tells
 * where its middle was. */
static void keep_manual_split(struct placement_driver *driver, const struct plan_ended *ended) {
    const struct plan_operator *operator_ = &ended->operator_;
    if (ended->end != PLAN_FINISHED || operator_->scheduler != PLAN_BY_HAND ||
        operator_->steps[0].kind != PLAN_STEP_SPLIT ||
        !feature_is_on(FEATURE_KEPT_SPLITS, driver->state.range_version))
        return;
    const struct placement_view_range *range =
        placement_view_range(&driver->view, operator_->range_id);
    if (!range || range->piece_count == 0) return;
    const struct placement_spans *spans = &driver->view.spans;
    const struct placement_descriptor *left =
        &spans->pieces[placement_spans_at(spans, slice_from_buf(&range->start))]->descriptor;
    const uint64_t now_ms = placement_driver_wall_ms(driver);
    const struct placement_command command = {
        .kind = PLACEMENT_KEEP_SPLIT,
        .split = {.key = slice_from_buf(operator_->key.len > 0 ? &operator_->key : &left->end),
                  .now_ms = now_ms,
                  .until_ms = now_ms + (PLACEMENT_KEPT_SPLIT_DAYS * DAY_MS)}};
    if (left->range_id != operator_->range_id ||
        !placement_kept_split_is_valid(command.split.key) ||
        placement_driver_propose(driver, &command, NULL) != STATUS_OK)
        log_warn("placement_split_not_kept", "range=%" PRIu64, operator_->range_id);
}

/* ---- the log ---- */

static void log_begun(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    const struct plan_operator *operator_;
    while ((operator_ = planner_next(planning->planner, &planning->logged_begun))) {
        metric_add(&metric_placement_operators_begun_total, 1);
        placement_event_operator(driver, operator_, NULL);
        log_info("placement_operator",
                 "operator=%" PRIu64 " range=%" PRIu64 " by=%s to_node=%" PRIu64
                 " from_node=%" PRIu64 " reason=\"%s\"",
                 operator_->operator_id, operator_->range_id,
                 plan_scheduler_name(operator_->scheduler), operator_->steps[0].to,
                 operator_->steps[0].from, operator_->reason);
    }
}

static void log_ended(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    uint64_t cursor = 0, newest = planning->logged_ended;
    const struct plan_ended *ended;
    while ((ended = planner_ended(planning->planner, &cursor)) &&
           ended->number > planning->logged_ended) {
        if (ended->number > newest) newest = ended->number;
        metric_add(ended->end == PLAN_FINISHED ? &metric_placement_operators_finished_total
                                               : &metric_placement_operators_given_up_total,
                   1);
        placement_event_operator(driver, &ended->operator_, ended);
        keep_manual_split(driver, ended);
        log_info("placement_operator_ended",
                 "operator=%" PRIu64 " range=%" PRIu64 " outcome=%s reason=\"%s\"",
                 ended->operator_.operator_id, ended->operator_.range_id, plan_end_name(ended->end),
                 ended->why);
    }
    planning->logged_ended = newest;
}

void placement_driver_log_operators(struct placement_driver *driver) {
    log_ended(driver);
    log_begun(driver);
    metric_set(&metric_placement_operators, planner_operator_count(driver->planning.planner));
}

/* ---- orders ---- */

static struct placement_order order_of(const struct plan_operator *operator_) {
    static const enum placement_order_kind kinds[] = {
        [PLAN_STEP_MOVE] = PLACEMENT_ORDER_MOVE,
        [PLAN_STEP_LEAD] = PLACEMENT_ORDER_LEAD,
        [PLAN_STEP_SPLIT] = PLACEMENT_ORDER_SPLIT,
        [PLAN_STEP_MERGE] = PLACEMENT_ORDER_MERGE,
    };
    const struct plan_step *step = &operator_->steps[operator_->at];
    return (struct placement_order){
        .operator_id = operator_->operator_id,
        .range_id = operator_->range_id,
        .kind = kinds[step->kind],
        .to_node = step->to,
        .from_node = step->from,
        .force = operator_->force,
        .key = slice_from_buf(&operator_->key),
        .span_version = operator_->span_version,
    };
}

void placement_driver_add_orders(struct placement_driver *driver, uint64_t node_id,
                                 struct placement_heartbeat_reply *reply) {
    struct placement_order *orders =
        ARENA_NEW_ARRAY(&driver->answer, struct placement_order, PLACEMENT_ORDERS_MAX);
    const struct plan_operator *operator_;
    uint64_t cursor = 0;
    while (reply->order_count < PLACEMENT_ORDERS_MAX &&
           (operator_ = planner_next(driver->planning.planner, &cursor))) {
        const struct placement_view_range *range =
            placement_view_range(&driver->view, operator_->range_id);
        if (range && range->leader_node == node_id)
            orders[reply->order_count++] = order_of(operator_);
    }
    reply->orders = orders;
}

void placement_driver_take_refusals(struct placement_driver *driver,
                                    const struct placement_heartbeat_request *request) {
    for (uint32_t i = 0; i < request->refusal_count; i++) {
        const struct placement_order_refusal *refusal = &request->refusals[i];
        if (planner_end(driver->planning.planner, refusal->operator_id, PLAN_REFUSED,
                        refusal->text) != STATUS_OK)
            log_debug("placement_refusal_late", "operator=%" PRIu64 " node=%" PRIu64,
                      refusal->operator_id, request->node_id);
    }
}
