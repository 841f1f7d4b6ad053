#include "base/numbers.h"
#include "placement/service/service.h"
#include "placement/state/role_copy.h"

/* The permitted point runs a quarter of the retention ahead of what a node wants to forget, and
 * rises in steps of an eighth. So without a hold it does not delay the node. */
#define STEPS_PER_RETENTION 8u
#define STEPS_AHEAD 2u
#define YOUNG_SCAN_DIVISOR 16U /* of the retention; the rest is for slow pages */
#define QUICK_HEARTBEAT_MS 100u
#define STANDBY_HEARTBEAT_MS 250U /* a promotion waits for one */
#define ROLE_COPY_STEP_MS 2000U
#define ROLE_COPY_AHEAD_MS                                                 \
    10000U /* a restore's usual margin covers an oracle that is less ahead \
            */

static void raise_permitted(struct placement_driver *driver, uint64_t retention_ms) {
    if (driver->permit_index > driver->applied.index || placement_driver_awaits_recall(driver))
        return;
    uint64_t now_ms = placement_driver_timestamp_ms(driver);
    uint64_t step_ms = min_u64(retention_ms, now_ms) / STEPS_PER_RETENTION;
    uint64_t kept_ms = step_ms * (STEPS_PER_RETENTION - STEPS_AHEAD);
    struct placement_command command = {.kind = PLACEMENT_PERMIT};
    struct placement_permit *permit = &command.permit;
    permit->now_ts = now_ms << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    const struct role_record *role = &driver->state.history.role;
    const uint64_t present_ms = role->role == CLUSTER_STANDBY
                                    ? role->moment_ts >> PLACEMENT_TIMESTAMP_COUNTER_BITS
                                    : now_ms;
    if (retention_ms && present_ms > kept_ms)
        permit->wanted_ts = (present_ms - kept_ms) << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    const bool shows_uptime =
        placement_history_is_uptime_due(&driver->state.history, permit->now_ts);
    if (!shows_uptime && !placement_history_is_due(&driver->state.history, *permit,
                                                   step_ms << PLACEMENT_TIMESTAMP_COUNTER_BITS))
        return;
    /* Taking a timestamp keeps all later ones above the point, even if the clock goes back. After
     * a failure, the next heartbeat tries again. */
    struct raft_log_id id;
    if (placement_timestamps_take(&driver->timestamps, now_ms, 1, &permit->now_ts) &&
        placement_driver_propose(driver, &command, &id) == STATUS_OK)
        driver->permit_index = id.index;
}

/* A restore waits for the nodes at both ends, and a node should hear every step. */
static uint64_t pause_ms_max(const struct placement_history *history,
                             const struct placement_heartbeat_request *request,
                             uint64_t retention_ms) {
    if (request->restore_phase < history->restore_phase) return PLACEMENT_EAGER_HEARTBEAT_MS;
    if (placement_history_restoring(history)) return QUICK_HEARTBEAT_MS;
    uint64_t most_ms = history->role.role == CLUSTER_STANDBY ? STANDBY_HEARTBEAT_MS : UINT64_MAX;
    if (retention_ms == 0) return most_ms;
    return min_u64(max_u64(retention_ms / STEPS_PER_RETENTION, QUICK_HEARTBEAT_MS), most_ms);
}

/* In the memory of the answer under way. */
static struct slice role_copy(struct placement_driver *driver) {
    const uint64_t now_ms = placement_driver_timestamp_ms(driver);
    const bool is_ahead = now_ms > clock_wall_ms(driver->clock) + ROLE_COPY_AHEAD_MS;
    const uint64_t until_ms = now_ms + placement_driver_copy_life_ms(driver);
    const uint64_t rounded_ms = until_ms - (until_ms % ROLE_COPY_STEP_MS) + ROLE_COPY_STEP_MS;
    const uint64_t until_ts = rounded_ms << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    struct buf bytes = {0};
    placement_role_copy_encode(&bytes, &driver->state, until_ts, is_ahead ? until_ts : 0);
    const struct slice copy = arena_copy(&driver->answer, slice_from_buf(&bytes));
    buf_done(&bytes);
    return copy;
}

/* A node's next heartbeat stands for its receipt of a copy. A new hold waits for that. */
static void note_copied_holds(const struct placement_state *state, struct placement_view_node *node,
                              struct placement_heartbeat_reply *reply) {
    const struct placement_history *history = &state->history;
    node->copied_generation = node->sent_generation;
    for (uint32_t i = 0; i < history->hold_count; i++)
        if (placement_role_copy_takes(&history->holds[i], state->range_version))
            node->sent_generation = max_u64(node->sent_generation, history->holds[i].generation);
    if (node->copied_generation < node->sent_generation)
        reply->next_heartbeat_ms = PLACEMENT_EAGER_HEARTBEAT_MS;
}

void placement_driver_tell_history(struct placement_driver *driver,
                                   const struct placement_heartbeat_request *request,
                                   struct placement_heartbeat_reply *reply) {
    const struct placement_history *history = &driver->state.history;
    /* A node that has yet to hear the setting reports a retention that is about to end. */
    struct cluster_settings settings = {.retention_ms = request->retention_ms};
    settings_set_list(&settings, reply->settings);
    raise_permitted(driver, settings.retention_ms);
    driver->young_scan_ms =
        settings.retention_ms ? settings.retention_ms / YOUNG_SCAN_DIVISOR : UINT64_MAX;
    struct placement_view_node *node = placement_view_node(&driver->view, request->node_id);
    node->restore_phase = request->restore_phase;
    node->stored_phase = request->stored_phase;
    reply->permitted_ts = history->permitted_ts;
    reply->wall_ms = placement_driver_wall_ms(driver);
    reply->phase = placement_history_phase(history);
    reply->role_copy = role_copy(driver);
    note_copied_holds(&driver->state, node, reply);
    reply->next_heartbeat_ms = (uint32_t)min_u64(
        reply->next_heartbeat_ms, pause_ms_max(history, request, settings.retention_ms));
}

/* One node whose disk hangs must not keep a promotion from ending. */
uint64_t placement_driver_node_behind_restore(struct placement_driver *driver) {
    const struct placement_state *state = &driver->state;
    uint32_t live = 0;
    uint32_t stored = 0;
    uint64_t unstored_id = 0;
    for (uint32_t i = 0; i < state->node_count; i++) {
        const uint64_t node_id = state->nodes[i].node_id;
        if (state->nodes[i].state == PLACEMENT_NODE_GONE ||
            !placement_view_alive(&driver->view, node_id, driver->now_us,
                                  driver->config.silence_ms * 1000))
            continue;
        const struct placement_view_node *node = placement_view_node(&driver->view, node_id);
        if (node->restore_phase < state->history.restore_phase) return node_id;
        live++;
        if (node->stored_phase >= state->history.restore_phase)
            stored++;
        else
            unstored_id = node_id;
    }
    return 2 * stored <= live ? unstored_id : 0;
}
