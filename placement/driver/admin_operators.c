/* Turns an administrator's request to move, lead, split, merge or scatter a range into an operator
 * of the planner, and one to keep a split into a command. */
#include "placement/driver/internal.h"
#include "placement/service/node_names.h"

#include <inttypes.h>

#include "base/config/quantity.h"
#include "placement/admin.h"
#include "placement/driver/drains.h"
#include "placement/plan/view.h"
#include "placement/report/admin_ranges.h"
#include "placement/service/service.h"

static bool is_kind(const struct placement_admin_request *request, const char *kind) {
    return slice_equal(request->key, slice_from_text(kind));
}

/* An operator with such a target would end at once, after it has displaced a repair. */
static bool is_lost(const struct plan_view *view, uint64_t node_id) {
    const uint32_t node = plan_node_index(view, node_id);
    return node != PLAN_NOWHERE && plan_is_lost(view, &view->nodes[node]);
}

/* 0: `driver->text` says why there are none. */
static uint32_t steps_of(struct placement_driver *driver, const struct plan_range *range,
                         const struct placement_admin_request *request,
                         struct plan_step steps[PLAN_STEPS_MAX]) {
    uint64_t to = request->to_node, from = request->from_node;
    const struct placement_node *target = to ? placement_state_node(&driver->state, to) : NULL;
    steps[0] = (struct plan_step){.to = to, .from = from};
    if (is_kind(request, "scatter") && !to && !from) {
        uint32_t count =
            placement_scatter(&driver->planning.survey.view, range, driver->now_us, steps);
        if (!count) buf_printf(&driver->text, "no node may lead it: `flotilla admin rules check`");
        return count;
    }
    if (target && target->state == PLACEMENT_NODE_REMOVING)
        buf_printf(&driver->text, "node %s is being removed: undrain it first",
                   placement_state_word(&driver->state, to).text);
    else if (is_lost(&driver->planning.survey.view, to))
        buf_printf(&driver->text, "node %s is lost: start it first, or choose another node",
                   placement_state_word(&driver->state, to).text);
    else if (request->value.len > PLACEMENT_KEY_BYTES_MAX)
        buf_printf(&driver->text, "a key may have at most %u bytes", PLACEMENT_KEY_BYTES_MAX);
    else if (is_kind(request, "move") && to != from)
        steps[0].kind = PLAN_STEP_MOVE;
    else if (is_kind(request, "lead") && to && !from)
        steps[0].kind = PLAN_STEP_LEAD;
    else if (is_kind(request, "split") && !to && !from)
        steps[0].kind = PLAN_STEP_SPLIT;
    else if (is_kind(request, "merge") && !to && !from)
        steps[0].kind = PLAN_STEP_MERGE;
    else
        buf_printf(&driver->text, "an operator must be move (--from one node, --to another, or "
                                  "both), lead (--to), split, merge or scatter");
    return driver->text.len ? 0 : 1;
}

static bool is_same(const struct plan_operator *operator_, const struct plan_step *step,
                    const struct placement_admin_request *request) {
    return operator_->scheduler == PLAN_BY_HAND && operator_->step_count == 1 &&
           operator_->steps[0].kind == step->kind && operator_->steps[0].to == step->to &&
           operator_->steps[0].from == step->from && operator_->force == request->force &&
           slice_equal(slice_from_buf(&operator_->key), request->value);
}

enum status placement_driver_begin_operator(struct placement_driver *driver,
                                            const struct placement_admin_request *request,
                                            uint64_t *ret_id) {
    struct planner *planner = driver->planning.planner;
    const struct plan_view *view = &driver->planning.survey.view;
    struct plan_step steps[PLAN_STEPS_MAX];
    uint32_t at = 0;
    while (at < view->range_count && view->ranges[at].range_id != request->range_id)
        at++;
    if (at == view->range_count) {
        buf_printf(&driver->text, "placement knows no range %" PRIu64 ": `flotilla admin ranges`",
                   request->range_id);
        return STATUS_NOT_FOUND;
    }
    uint32_t count = steps_of(driver, &view->ranges[at], request, steps);
    if (!count) return STATUS_INVALID;
    const struct plan_operator *earlier = planner_operator(planner, request->range_id);
    if (earlier && count == 1 && is_same(earlier, &steps[0], request)) {
        *ret_id = earlier->operator_id;
        return STATUS_OK;
    }
    const bool shrinks = is_kind(request, "move") && !request->to_node && !request->force;
    if (shrinks && placement_driver_check_shrinking(driver, view, &view->ranges[at],
                                                    request->from_node) != STATUS_OK)
        return STATUS_INVALID;
    enum status status = planner_add(planner, view, request->range_id, steps, count, request->value,
                                     request->force, &driver->text, ret_id);
    if (status == STATUS_EXISTS && earlier)
        buf_printf(&driver->text, ": wait, or `flotilla admin operators cancel %" PRIu64 "`",
                   earlier->operator_id);
    /* By the next round the lead may have moved, and the event could not say from where. */
    if (status == STATUS_OK) placement_driver_log_operators(driver);
    return status;
}

enum status placement_driver_prepare_split(struct placement_driver *driver,
                                           const struct placement_admin_request *request,
                                           struct placement_command *ret_command) {
    uint64_t ms;
    if (!placement_kept_split_is_valid(request->start)) {
        buf_printf(&driver->text, "the key of a split has 1 to %u bytes", PLACEMENT_KEY_BYTES_MAX);
        return STATUS_INVALID;
    }
    if (quantity_parse_ms(request->value, &ms) || ms > SETTING_YEAR_MS) {
        buf_printf(&driver->text, "--for must be a time from 0s to 365d");
        return STATUS_INVALID;
    }
    const uint64_t now_ms = placement_driver_wall_ms(driver);
    const struct placement_kept_splits *splits = &driver->state.options.splits;
    if (request->is_delegated && ms > 0 &&
        placement_kept_splits_rest_ms(splits, request->start, now_ms) == 0 &&
        placement_kept_splits_are_half_full(splits, now_ms)) {
        buf_printf(&driver->text, "so many splits are kept that a further one needs the permission "
                                  "admin on the whole cluster");
        return STATUS_TOO_LARGE;
    }
    *ret_command = (struct placement_command){
        .kind = PLACEMENT_KEEP_SPLIT,
        .split = {.key = request->start, .now_ms = now_ms, .until_ms = now_ms + ms}};
    return STATUS_OK;
}
