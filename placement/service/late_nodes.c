#include <inttypes.h>

#include "placement/service/service.h"

/* 0: the range has none. */
static uint64_t unknown_node_of(const struct placement_state *state,
                                const struct placement_descriptor *descriptor) {
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const uint64_t node_id = descriptor->replicas[i].node_id;
        if (!placement_state_node(state, node_id) && placement_state_skipped(state, node_id))
            return node_id;
    }
    return 0;
}

/* Without a leader, the descriptor may be an old one, with a node that was removed since. */
static bool may_name_one(const struct plan_range *row) {
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (row->replicas[i].node == PLAN_NOWHERE) return row->leader != PLAN_NOWHERE;
    return false;
}

static uint64_t find_late_node(struct placement_driver *driver) {
    const struct plan_view *surveyed = &driver->planning.survey.view;
    for (uint32_t i = 0; i < surveyed->range_count; i++) {
        if (!may_name_one(&surveyed->ranges[i])) continue;
        const struct placement_ranges_query query = {.range_id = surveyed->ranges[i].range_id,
                                                     .limit = 1};
        struct placement_range_map map;
        placement_view_page(&driver->view, &query, driver->now_us, driver->config.silence_ms * 1000,
                            &map);
        const uint64_t node_id =
            map.range_count > 0 ? unknown_node_of(&driver->state, map.ranges[0].descriptor) : 0;
        if (node_id) return node_id;
    }
    return 0;
}

void placement_driver_list_late_node(struct placement_driver *driver) {
    if (!driver->planning.survey.orphans ||
        driver->now_us - driver->view.began_us < driver->config.silence_ms * 1000)
        return;
    const struct placement_command command = {.kind = PLACEMENT_NODE_SET,
                                              .node = {.node_id = find_late_node(driver),
                                                       .field = PLACEMENT_NODE_STATE,
                                                       .state = PLACEMENT_NODE_UP}};
    /* If it is dropped, the next round proposes it again. */
    if (command.node.node_id && placement_driver_propose(driver, &command, NULL) == STATUS_OK)
        log_warn("placement_node_missing",
                 "node=%" PRIu64 " reason=\"it joined after placement's backup, and has not "
                 "registered since the restore\"",
                 command.node.node_id);
}
