#include "placement/service/service.h"

static void follow(uint64_t *since_us, bool holds, uint64_t now_us) {
    if (!holds)
        *since_us = 0;
    else if (*since_us == 0)
        *since_us = now_us;
}

static void follow_node(struct placement_driver *driver, const struct plan_node *node) {
    struct placement_view_node *seen = placement_view_node(&driver->view, node->node_id);
    uint64_t least_bytes = node->capacity_bytes / 100 * PLACEMENT_DISK_FREE_PERCENT_MIN;
    follow(&seen->set_back_us, node->unfit, driver->now_us);
    follow(&seen->disk_full_us, node->available_bytes < least_bytes, driver->now_us);
}

void placement_alarms_follow(struct placement_driver *driver) {
    const struct plan_view *view = &driver->planning.survey.view;
    uint32_t told, problems;
    (void)planner_problems(driver->planning.planner, &told, &problems); /* only their number */
    bool holds[PLACEMENT_ALARMS] = {
        [PLACEMENT_ALARM_NO_LEADER] = driver->planning.survey.found.unled,
        [PLACEMENT_ALARM_UNDER_REPLICATED] = driver->planning.survey.found.under_replicated,
        [PLACEMENT_ALARM_PROBLEMS] = problems > 0,
        [PLACEMENT_ALARM_CLOCK] = driver->wall.refused_ms > 0,
        [PLACEMENT_ALARM_MEMBER] = placement_driver_misses_member(driver),
    };
    for (uint32_t i = 0; i < PLACEMENT_ALARMS; i++)
        follow(&driver->planning.alarms_us[i], holds[i], driver->now_us);
    for (uint32_t i = 0; i < view->node_count; i++)
        follow_node(driver, &view->nodes[i]);
}

uint64_t placement_alarm_ms(const struct placement_driver *driver, uint64_t since_us) {
    return since_us ? (driver->now_us - since_us) / 1000 : 0;
}
