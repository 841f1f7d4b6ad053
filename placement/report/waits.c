#include "placement/report/waits.h"

#include <inttypes.h>

#include "placement/plan/view.h"
#include "placement/service/node_names.h"

#define RANGES_NAMED_MAX 3U
/* Most operators end sooner, and are not worth a line. */
#define LASTING_MS 1000U

static bool is_alive(const struct placement_driver *driver, uint64_t node_id) {
    return node_id != 0 && placement_view_alive(&driver->view, node_id, driver->now_us,
                                                driver->config.silence_ms * 1000);
}

static struct placement_node_word word_of(const struct placement_driver *driver, uint64_t node_id) {
    return placement_state_word(&driver->state, node_id);
}

/* Appends nothing, and returns false, if the node can do its part. */
static bool say_unable_target(const struct placement_driver *driver, const struct plan_step *step,
                              struct buf *text) {
    const struct plan_view *view = &driver->planning.survey.view;
    const uint32_t node = plan_node_index(view, step->to);
    if (node == PLAN_NOWHERE) return false;
    if (!is_alive(driver, step->to)) {
        buf_printf(text, "node %s, which is down", word_of(driver, step->to).text);
        return true;
    }
    const enum plan_ailment ailment = view->nodes[node].ailment;
    if (ailment == PLAN_FIT || (step->kind == PLAN_STEP_MOVE && ailment != PLAN_FULL)) return false;
    buf_printf(text, "node %s, which is unfit: %s", word_of(driver, step->to).text,
               plan_ailment_words(ailment)->what);
    return true;
}

bool placement_say_operator_wait(const struct placement_driver *driver,
                                 const struct plan_operator *operator_, struct buf *text) {
    const struct plan_step *step = &operator_->steps[operator_->at];
    const struct placement_view_range *range =
        placement_view_range(&driver->view, operator_->range_id);
    if (!range || !is_alive(driver, range->leader_node)) {
        buf_printf(text, "the range to elect a leader");
        return true;
    }
    if (say_unable_target(driver, step, text)) return true;
    switch (step->kind) {
    case PLAN_STEP_MOVE:
        if (step->to)
            buf_printf(text, "node %s to receive a snapshot and catch up",
                       word_of(driver, step->to).text);
        else
            buf_printf(text, "the other voters to be ready for the removal of node %s",
                       word_of(driver, step->from).text);
        break;
    case PLAN_STEP_LEAD:
        buf_printf(text, "node %s to catch up and take the lead", word_of(driver, step->to).text);
        break;
    case PLAN_STEP_SPLIT:
        buf_printf(text, "node %s to split the range", word_of(driver, range->leader_node).text);
        break;
    case PLAN_STEP_MERGE:
        buf_printf(text, "all replicas of both ranges to be ready for the merge");
        break;
    }
    return false;
}

static void add_wait(cJSON *list, uint64_t range_id, struct buf *text) {
    cJSON *object = json_add_object(list, NULL);
    json_add_u64(object, "range", range_id);
    json_add_text(object, "text", buf_text(text));
    buf_clear(text);
}

/* A range has one operator at a time. And a change of its leader would start a copy anew. */
static void say_operator(const struct placement_driver *driver,
                         const struct plan_operator *operator_, struct buf *text) {
    buf_printf(text, "has operator %" PRIu64 " (%s), which waits for ", operator_->operator_id,
               plan_scheduler_name(operator_->scheduler));
    (void)placement_say_operator_wait(driver, operator_, text); /* either kind holds the node */
    if (operator_->scheduler != PLAN_DRAIN && operator_->scheduler != PLAN_REPAIR)
        buf_printf(text, "; `flotilla admin operators cancel %" PRIu64 "` gives it up",
                   operator_->operator_id);
}

static bool holds_up(const struct placement_range_entry *range, const struct placement_node *node) {
    if (node->state == PLACEMENT_NODE_DRAINING) return range->leader_node == node->node_id;
    return node->state == PLACEMENT_NODE_REMOVING &&
           placement_descriptor_on_node(range->descriptor, node->node_id);
}

static bool has_problem(const struct placement_status *status, uint64_t node_id) {
    for (uint32_t i = 0; i < status->problem_count; i++)
        if (status->problems[i].node_id == node_id) return true;
    return false;
}

static void say_turn(const struct placement_status *status, struct buf *text) {
    if (status->problem_total > status->problem_count)
        buf_printf(text, "placement has too many problems to list: see `flotilla admin status`");
    else if (status->operator_count > 0)
        buf_printf(
            text,
            "is queued behind the operators of other ranges: see `flotilla admin operators list`");
    else
        buf_printf(text, "waits for placement's next round of planning");
}

void placement_add_node_waits(const struct placement_driver *driver,
                              const struct placement_status *status,
                              const struct placement_node *node, cJSON *json) {
    cJSON *list = json_add_array(json, "waits");
    struct buf text = {0};
    uint32_t named = 0;
    bool has_work = false;
    bool has_operator = false;
    for (uint32_t i = 0; i < status->range_count && named < RANGES_NAMED_MAX; i++) {
        const struct placement_range_entry *range = &status->ranges[i];
        if (!holds_up(range, node)) continue;
        const uint64_t range_id = range->descriptor->range_id;
        const struct plan_operator *operator_ =
            planner_operator(driver->planning.planner, range_id);
        has_work = true;
        if (operator_) {
            has_operator = true;
            if (operator_->began_ms + LASTING_MS <= driver->now_us / 1000)
                say_operator(driver, operator_, &text);
        } else if (!range->leader_node) {
            buf_printf(&text, "waits for the election of a leader");
        } else if (range->descriptor->joint) {
            buf_printf(&text, "waits for an earlier change of its replicas to end");
        }
        if (text.len == 0) continue;
        add_wait(list, range_id, &text);
        named++;
    }
    if (has_work && !has_operator && named == 0 && !has_problem(status, node->node_id)) {
        say_turn(status, &text);
        add_wait(list, 0, &text);
    }
    buf_done(&text);
}
