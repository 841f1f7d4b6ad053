#include "placement/driver/drains.h"

#include <inttypes.h>

#include "placement/report/majority.h"
#include "placement/service/node_names.h"
#include "placement/service/service.h"

static bool is_leaving(const struct placement_driver *driver, uint64_t node_id) {
    const struct placement_node *node = placement_state_node(&driver->state, node_id);
    return node &&
           (node->state == PLACEMENT_NODE_DRAINING || node->state == PLACEMENT_NODE_REMOVING);
}

static bool is_alive(const struct placement_driver *driver, uint64_t node_id) {
    return placement_view_alive(&driver->view, node_id, driver->now_us,
                                driver->config.silence_ms * 1000);
}

/* ---- a second drain ---- */

static bool is_another_leaving(const struct placement_driver *driver, uint64_t node_id) {
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        const uint64_t other = driver->state.nodes[i].node_id;
        if (other != node_id && is_leaving(driver, other)) return true;
    }
    return false;
}

/* A serving leader has applied all entries of earlier terms, so only its own can be on their way.
 */
static bool is_changing_a_node(const struct placement_driver *driver) {
    for (uint32_t i = 0; i < driver->admin_waits.count; i++)
        if (driver->admin_waits.items[i].what == PLACEMENT_ADMIN_NODE_SET) return true;
    return false;
}

/* A leaving voter that must not stop together with the node; 0: there is none. */
static uint64_t find_conflict(const struct placement_driver *driver,
                              const struct placement_descriptor *range, uint64_t node_id) {
    bool stays[PLACEMENT_REPLICAS_MAX] = {0};
    bool votes = false;
    uint64_t leaving = 0;
    for (uint32_t i = 0; i < range->replica_count; i++) {
        const uint64_t id = range->replicas[i].node_id;
        if (range->replicas[i].role == PLACEMENT_LEARNER) continue;
        if (id == node_id)
            votes = true;
        else if (is_leaving(driver, id))
            leaving = id;
        else
            stays[i] = is_alive(driver, id);
    }
    return votes && !placement_has_majority(range, stays) ? leaving : 0;
}

static enum status refuse(struct placement_driver *driver, uint64_t leaving) {
    const bool is_drained =
        placement_state_node(&driver->state, leaving)->state == PLACEMENT_NODE_DRAINING;
    buf_printf(&driver->text,
               ", because node %s is %s and may stop too; nothing was changed: first %srun "
               "`flotilla admin node undrain %" PRIu64 "`, or give --force",
               placement_state_word(&driver->state, leaving).text,
               is_drained ? "drained" : "being removed",
               is_drained ? "" : "wait for the removal or ", leaving);
    return STATUS_INVALID;
}

enum status placement_driver_check_drain(struct placement_driver *driver, uint64_t node_id) {
    if (is_changing_a_node(driver)) {
        buf_printf(&driver->text, "another change of a node is under way; try again");
        return STATUS_BUSY;
    }
    if (!is_another_leaving(driver, node_id)) return STATUS_OK;
    struct placement_status status;
    placement_driver_status(driver, driver->now_us, &status);
    if (!status.complete) {
        buf_printf(&driver->text,
                   "placement does not know yet which nodes have which replicas; try again");
        return STATUS_UNAVAILABLE;
    }
    uint32_t ranges = 0;
    uint64_t leaving = 0;
    for (uint32_t i = 0; i < status.range_count; i++) {
        const uint64_t other = find_conflict(driver, status.ranges[i].descriptor, node_id);
        if (other == 0) continue;
        ranges++;
        leaving = other;
    }
    if (ranges == 0) return STATUS_OK;
    buf_printf(&driver->text, "%u ranges would lose their majority without node %s", ranges,
               placement_state_word(&driver->state, node_id).text);
    return refuse(driver, leaving);
}

/* ---- the removal of a replica ---- */

/* The range's leader makes the same demand of the voters that answer (range/replica_goal.c). */
enum status placement_driver_check_shrinking(struct placement_driver *driver,
                                             const struct plan_view *view,
                                             const struct plan_range *range, uint64_t node_id) {
    uint32_t voters = 0;
    uint32_t staying = 0;
    bool votes = false;
    uint64_t leaving = 0;
    for (uint32_t i = 0; i < range->replica_count; i++) {
        const struct plan_replica *replica = &range->replicas[i];
        if (replica->role == PLAN_LEARNER) continue;
        const uint64_t id = replica->node == PLAN_NOWHERE ? 0 : view->nodes[replica->node].node_id;
        if (id == node_id) {
            votes = true;
            continue;
        }
        voters++;
        if (is_leaving(driver, id))
            leaving = id;
        else
            staying += is_alive(driver, id);
    }
    if (!votes || leaving == 0 || staying > voters / 2 + 1) return STATUS_OK;
    buf_printf(&driver->text,
               "without that replica, one failure could cost the range its majority");
    return refuse(driver, leaving);
}
