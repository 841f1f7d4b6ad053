#include <inttypes.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "placement/service/service.h"
#include "placement/state/role_copy.h"

#define ROLE_COPY_HEARTBEATS 3U

/* Only a restore skips the ids of nodes (state/backup.h). */
static bool was_restored(const struct placement_state *state) {
    return state->next_node_id > state->node_count + 1;
}

void placement_driver_begin_recall(struct placement_driver *driver) {
    driver->recall = (struct placement_recall){.waits = was_restored(&driver->state)};
}

/* A change of the role is complete only when most nodes have stored it, so most nodes know the last
 * one. If too many stay away, the others must do. */
bool placement_driver_awaits_recall(struct placement_driver *driver) {
    struct placement_recall *recall = &driver->recall;
    if (!recall->waits) return false;
    const struct placement_state *state = &driver->state;
    uint32_t heard = 0;
    for (uint32_t i = 0; i < state->node_count; i++)
        heard += state->nodes[i].state != PLACEMENT_NODE_GONE && !state->nodes[i].unconfirmed;
    if (heard == 0) return true;
    if (!recall->until_us) recall->until_us = driver->now_us + (driver->config.silence_ms * 1000);
    const bool has_majority = 2 * heard > placement_state_present(state);
    recall->waits = !has_majority && driver->now_us < recall->until_us;
    if (!recall->waits && !has_majority)
        log_warn("placement_role_unconfirmed",
                 "heard=%" PRIu32 " reason=\"most nodes are away, and may know of a later switch\"",
                 heard);
    return recall->waits;
}

bool placement_driver_recall(struct placement_driver *driver,
                             const struct placement_register_request *request) {
    const struct placement_state *state = &driver->state;
    struct placement_role_copy copy;
    if (!placement_role_copy_decode(request->role_copy, &copy)) return true;
    const struct placement_node *node = placement_state_node_by_uuid(state, &request->uuid);
    const bool is_first_since_restore = was_restored(state) && (!node || node->unconfirmed);
    if (!is_first_since_restore && copy.phase.number <= state->history.restore_phase) return true;
    const struct placement_command command = {.kind = PLACEMENT_RECALL,
                                              .role_copy = request->role_copy};
    return placement_driver_propose(driver, &command, NULL) == STATUS_OK;
}

void placement_driver_follow_recall(struct placement_driver *driver, struct slice role_copy) {
    const struct placement_history *history = &driver->state.history;
    struct placement_role_copy copy;
    ASSERT(placement_role_copy_decode(role_copy, &copy)); /* as when the command was decoded */
    if (copy.phase.number != history->restore_phase) return;
    driver->timestamps.next = max_u64(driver->timestamps.next, placement_role_copy_floor_ts(&copy));
    driver->planning.outdated = true;
    log_info("placement_role_recalled", "role=%s restoring=%d backups=%" PRIu32,
             cluster_role_name(history->role.role), placement_history_restoring(history),
             copy.hold_count);
}

uint64_t placement_driver_node_with_newer_role(struct placement_driver *driver) {
    const struct placement_state *state = &driver->state;
    for (uint32_t i = 0; driver->serving_term && i < state->node_count; i++) {
        const uint64_t node_id = state->nodes[i].node_id;
        if (placement_view_beats(&driver->view, node_id) &&
            placement_view_alive(&driver->view, node_id, driver->now_us,
                                 driver->config.silence_ms * 1000) &&
            placement_view_node(&driver->view, node_id)->restore_phase >
                state->history.restore_phase)
            return node_id;
    }
    return 0;
}

uint64_t placement_driver_copy_life_ms(const struct placement_driver *driver) {
    return ROLE_COPY_HEARTBEATS * driver->config.node_heartbeat_ms;
}

void placement_driver_outdate_copies(struct placement_driver *driver) {
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        const uint64_t node_id = driver->state.nodes[i].node_id;
        if (!placement_view_beats(&driver->view, node_id)) continue;
        struct placement_view_node *node = placement_view_node(&driver->view, node_id);
        node->sent_generation = node->copied_generation = 0;
    }
}

void placement_driver_allow_for_copies(const struct placement_driver *driver,
                                       struct history_hold *asked) {
    if (asked->kind != HISTORY_HOLD_FEED ||
        !placement_role_copy_takes(asked, driver->state.range_version) || !asked->lifetime_ms)
        return;
    /* A node that has died is awaited until it counts as down. One heartbeat takes the copy to the
     * others, and another is left for the feed's first mark. */
    const uint64_t least_ms = driver->config.silence_ms + (2 * driver->config.node_heartbeat_ms);
    asked->lifetime_ms = max_u64(asked->lifetime_ms, least_ms);
}

bool placement_driver_awaits_copies(struct placement_driver *driver,
                                    const struct history_hold *hold) {
    const struct placement_state *state = &driver->state;
    if (!placement_role_copy_takes(hold, driver->state.range_version)) return false;
    const bool is_of_feed = hold->kind == HISTORY_HOLD_FEED;
    uint32_t live = 0;
    uint32_t copies = 0;
    for (uint32_t i = 0; i < state->node_count; i++) {
        const uint64_t node_id = state->nodes[i].node_id;
        if (state->nodes[i].state == PLACEMENT_NODE_GONE ||
            !placement_view_alive(&driver->view, node_id, driver->now_us,
                                  driver->config.silence_ms * 1000))
            continue;
        live++;
        /* A backup's copy covers only the manifests of the next few heartbeats. */
        if (is_of_feed || placement_view_alive(&driver->view, node_id, driver->now_us,
                                               placement_driver_copy_life_ms(driver) * 1000))
            copies +=
                placement_view_node(&driver->view, node_id)->copied_generation >= hold->generation;
    }
    /* When all nodes are down, a backup still lists what it has read. */
    return 2 * copies <= live && (is_of_feed || live > 0);
}
