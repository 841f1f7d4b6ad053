#include <inttypes.h>

#include "base/assert.h"
#include "placement/metrics.h"
#include "placement/service/service.h"

/* Rounds are close together while ranges are few, and cost little of the thread that also gives
 * out timestamps when they are many. */
#define ROUND_US 200000u
#define ROUND_US_PER_RANGE 100u
#define ROUND_US_MAX 2000000u
/* Ids of operators of one leadership: a newer leader's are higher, so that its orders win. */
#define OPERATORS_PER_TERM 10000000u

void placement_driver_begin_planning(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    ASSERT(!planning->planner);
    planning->planner = planner_new(driver->serving_term * OPERATORS_PER_TERM + 1);
    planning->next_us = driver->now_us + ROUND_US;
    planning->listened_us = driver->now_us;
}

void placement_driver_end_planning(struct placement_driver *driver) {
    planner_free(driver->planning.planner);
    placement_survey_done(&driver->planning.survey);
    driver->planning = (struct placement_planning){0};
}

/* ---- rounds ---- */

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
        log_info("placement_operator_ended",
                 "operator=%" PRIu64 " range=%" PRIu64 " outcome=%s reason=\"%s\"",
                 ended->operator_.operator_id, ended->operator_.range_id, plan_end_name(ended->end),
                 ended->why);
    }
    planning->logged_ended = newest;
}

/* A leader that has no lease, or whose process is paused, takes no heartbeats. That silence is not
 * the nodes', so they get time to be heard again before a round judges them. */
static bool is_round_due(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    if (!placement_driver_may_answer(driver)) return false;
    uint64_t deaf_us = driver->now_us - planning->listened_us;
    uint64_t silence_us = driver->config.silence_ms * 1000;
    planning->listened_us = driver->now_us;
    if (deaf_us > silence_us / 4) {
        uint64_t heard_us = driver->now_us + (deaf_us < silence_us ? deaf_us : silence_us);
        if (heard_us > planning->next_us) planning->next_us = heard_us;
    }
    return driver->now_us >= planning->next_us;
}

void placement_driver_plan(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    struct placement_settings settings;
    if (!is_round_due(driver) || !driver->state.born) return;
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    /* A restore splits first, and fills the empty ranges later. */
    if (placement_history_restoring(&driver->state.history))
        settings.plan.paused |= 1u << PLAN_MERGE;
    placement_survey_take(&planning->survey, &driver->state, &driver->view, &settings,
                          driver->now_us, driver->config.silence_ms * 1000);
    planner_round(planning->planner, &planning->survey.view);
    log_ended(driver);
    log_begun(driver);
    placement_alarms_follow(driver);
    placement_events_of_round(driver);
    metric_set(&metric_placement_operators, planner_operator_count(planning->planner));
    uint64_t pause_us = ROUND_US + (uint64_t)planning->survey.view.range_count * ROUND_US_PER_RANGE;
    planning->next_us = driver->now_us + (pause_us < ROUND_US_MAX ? pause_us : ROUND_US_MAX);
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
