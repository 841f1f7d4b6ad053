#include <stdlib.h>

#include "base/numbers.h"
#include "placement/service/service.h"
#include "placement/state/policy.h"
#include "placement/view/damage.h"

uint64_t placement_driver_roster(const struct placement_driver *driver, struct buf *addresses,
                                 bool *ret_current) {
    const struct placement_members *members = &driver->state.members;
    const char *separator = "";
    for (uint32_t i = 0; i < members->count; i++) {
        if (!placement_driver_member_address(driver, members->items[i].member_id).len) continue;
        buf_printf(addresses, "%s%s", separator, members->items[i].address);
        separator = ",";
    }
    *ret_current = placement_driver_may_answer(driver);
    return *ret_current || !placement_driver_has_moved(driver) ? driver->state.cluster_id : 0;
}

struct cluster_phase placement_driver_phase(const struct placement_driver *driver) {
    return placement_history_phase(&driver->state.history);
}

uint64_t placement_driver_site(const struct placement_driver *driver) {
    return driver->state.site;
}

const struct placement_node_address *placement_driver_addresses(struct placement_driver *driver,
                                                                uint32_t *ret_count) {
    const struct placement_state *state = &driver->state;
    struct placement_node_address *nodes =
        ARENA_NEW_ARRAY(&driver->answer, struct placement_node_address, state->node_count);
    uint32_t count = 0;
    for (uint32_t i = 0; i < state->node_count; i++) {
        if (state->nodes[i].state == PLACEMENT_NODE_GONE || state->nodes[i].unconfirmed) continue;
        /* `flotilla new-identity` has made it void. */
        if (memchr(state->nodes[i].address.data, '#', state->nodes[i].address.len)) continue;
        nodes[count++] = (struct placement_node_address){
            .node_id = state->nodes[i].node_id,
            .incarnation = state->nodes[i].incarnation,
            .address = slice_from_buf(&state->nodes[i].address),
            .name = slice_from_buf(&state->nodes[i].said_name),
        };
    }
    *ret_count = count;
    return nodes;
}

/* Versions of one leadership have its term in front: each leader makes its view anew. */
#define VERSION_BITS 40u

static uint64_t first_version(const struct placement_driver *driver) {
    return driver->serving_term << VERSION_BITS;
}

enum status placement_driver_ranges(struct placement_driver *driver, uint64_t now_us,
                                    const struct placement_ranges_query *query,
                                    struct placement_range_map *ret_map) {
    placement_driver_set_now(driver, now_us);
    if (!placement_driver_may_answer(driver)) return STATUS_NOT_LEADER;
    if (query->accepts_plaintext && !placement_driver_admit_plaintext(driver)) return STATUS_BUSY;
    arena_reset(&driver->answer);
    struct placement_range_map map = {
        .cluster_id = driver->state.cluster_id,
        .cluster_version = driver->state.range_version,
        .version = first_version(driver) + driver->view.version,
        .born = driver->state.born,
        .tls_only_ms = placement_driver_lease_tls_only(driver),
        .unfit = placement_driver_unfit(driver),
    };
    if (!query->without_nodes) map.nodes = placement_driver_addresses(driver, &map.node_count);
    struct placement_ranges_query own = *query;
    uint64_t first = first_version(driver);
    own.since = query->since >> VERSION_BITS == first >> VERSION_BITS ? query->since - first : 0;
    placement_view_page(&driver->view, &own, now_us, driver->config.silence_ms * 1000, &map);
    *ret_map = map;
    return STATUS_OK;
}

/* UINT64_MAX: not reported. */
static uint64_t applied_on(const struct placement_range_entry *entry, uint64_t node_id) {
    for (uint32_t i = 0; i < entry->applied_count; i++)
        if (entry->applied[i].node_id == node_id) return entry->applied[i].index;
    return UINT64_MAX;
}

static uint64_t behind_leader(const struct placement_view *view,
                              const struct placement_range_entry *entry, uint64_t node_id) {
    const uint64_t own = applied_on(entry, node_id);
    if (own == UINT64_MAX) return UINT64_MAX;
    if (node_id == entry->leader_node) return 0;
    const uint64_t due = placement_view_due_index(
        view, placement_view_range(view, entry->descriptor->range_id), node_id);
    return due > own ? due - own : 0;
}

static void count_replica(struct placement_node_status *node, const struct placement_view *view,
                          const struct placement_range_entry *entry) {
    node->replicas++;
    if (entry->leader_node == node->node_id) node->leaders++;
    /* What was reported last says nothing about a node that may have lost its log since. */
    if (!node->alive || node->unreported) node->behind_entries = UINT64_MAX;
    if (!entry->leader_node) return;
    uint64_t behind = behind_leader(view, entry, node->node_id);
    if (behind > node->behind_entries) node->behind_entries = behind;
}

static int compare_node_id(const void *id, const void *node) {
    uint64_t wanted = *(const uint64_t *)id;
    uint64_t found = ((const struct placement_node_status *)node)->node_id;
    return (wanted > found) - (wanted < found);
}

struct placement_node_status *placement_status_node(struct placement_node_status *nodes,
                                                    uint32_t node_count, uint64_t node_id) {
    if (node_count == 0) return NULL;
    return bsearch(&node_id, nodes, node_count, sizeof(nodes[0]), compare_node_id);
}

static void count_replicas(struct placement_node_status *nodes, uint32_t node_count,
                           const struct placement_view *view,
                           const struct placement_range_entry *entry) {
    const struct placement_view_range *range =
        placement_view_range(view, entry->descriptor->range_id);
    struct placement_node_status *leader =
        placement_status_node(nodes, node_count, entry->leader_node);
    if (leader) {
        leader->writes_per_s += range->writes_per_s;
        leader->reads_per_s += range->reads_per_s;
    }
    for (uint32_t i = 0; i < entry->descriptor->replica_count; i++) {
        struct placement_node_status *node =
            placement_status_node(nodes, node_count, entry->descriptor->replicas[i].node_id);
        if (node) count_replica(node, view, entry);
    }
}

/* Birth orders a replica until it was made, but no longer once its range has changed: whoever
 * replaced a node that never came up does not wait for it. */
static uint32_t count_unconfirmed(const struct placement_driver *driver) {
    uint32_t count = driver->state.unconfirmed;
    for (uint32_t i = 0; count > 0 && i < driver->state.range_count; i++) {
        const struct placement_birth_range *range = &driver->state.ranges[i];
        if (!placement_view_changed_since(&driver->view, &range->descriptor)) continue;
        count -= range->descriptor.replica_count - (uint32_t)__builtin_popcount(range->confirmed);
    }
    return count;
}

/* A range that is yet to be split at the borders of rules needs the most that any part does. */
static uint32_t replicas_needed(const struct placement_state *state, struct slice start,
                                struct slice end) {
    uint32_t most = 0;
    do {
        uint32_t replicas =
            placement_options_replicas(&state->options, state->replication_factor, start, end);
        if (replicas > most) most = replicas;
        start = placement_options_border(&state->options, start, end);
    } while (start.len > 0);
    return most;
}

static void count_range(const struct placement_driver *driver,
                        const struct placement_range_entry *entry,
                        struct placement_status *status) {
    const struct placement_descriptor *descriptor = entry->descriptor;
    uint32_t voters = 0, learners = 0;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct placement_replica *replica = &descriptor->replicas[i];
        bool stays = replica->role == PLACEMENT_VOTER || replica->role == PLACEMENT_VOTER_INCOMING;
        if (replica->role == PLACEMENT_LEARNER) learners++;
        if (stays && placement_view_alive(&driver->view, replica->node_id, driver->now_us,
                                          driver->config.silence_ms * 1000))
            voters++;
    }
    if (!entry->leader_node) status->ranges_without_leader++;
    if (voters < replicas_needed(&driver->state, slice_from_buf(&descriptor->start),
                                 slice_from_buf(&descriptor->end)))
        status->ranges_under_replicated++;
    if (learners > 0) status->ranges_with_learners++;
    if (descriptor->joint) status->ranges_joint++;
}

static void node_status(const struct placement_driver *driver, const struct placement_node *node,
                        struct placement_node_status *ret) {
    *ret = (struct placement_node_status){
        .node_id = node->node_id,
        .address = slice_from_buf(&node->address),
        .version = placement_node_program(node).version,
        .name = placement_node_name(node),
        .labels = slice_from_buf(&node->labels),
        .state = node->state,
        .weight_millis = node->weight_millis,
        .range_version = placement_node_program(node).cluster_version,
        .seen_ms_ago = UINT64_MAX,
        /* Also one that died before this member began to lead. */
        .down = !placement_view_alive(&driver->view, node->node_id, driver->now_us,
                                      driver->config.silence_ms * 1000),
    };
    const struct idmap_node *found = idmap_get(&driver->view.nodes, node->node_id);
    if (!found) return;
    const struct placement_view_node *seen =
        CONTAINER_OF(found, const struct placement_view_node, by_id);
    ret->set_back = seen->set_back;
    ret->set_back_ms = placement_alarm_ms(driver, seen->set_back_us);
    ret->disk_full_ms = placement_alarm_ms(driver, seen->disk_full_us);
    ret->ailment = seen->ailment;
    ret->unfit_ms = placement_alarm_ms(driver, seen->unfit_us);
    if (!seen->seen) return;
    ret->seen_ms_ago = (driver->now_us - seen->seen_us) / 1000;
    ret->alive = !ret->down && ret->seen_ms_ago <= 2 * driver->config.node_heartbeat_ms;
    ret->unreported = !ret->down && !seen->complete;
    ret->figures = seen->figures;
}

uint64_t placement_driver_timestamp_ms(const struct placement_driver *driver) {
    struct placement_wall wall = driver->wall; /* a copy, because reading moves it */
    uint64_t wall_ms = placement_wall_read(&wall, driver->now_us, clock_wall_ms(driver->clock));
    uint64_t given_ms = driver->timestamps.next >> PLACEMENT_TIMESTAMP_COUNTER_BITS;
    return wall_ms > given_ms ? wall_ms : given_ms;
}

struct placement_node_status *placement_status_begin(struct placement_driver *driver,
                                                     struct placement_status *ret_status) {
    uint64_t now_us = driver->now_us;
    arena_reset(&driver->answer);
    const struct placement_state *state = &driver->state;
    struct placement_status status = {
        .cluster_id = state->cluster_id,
        .member_id = driver->config.member_id,
        .leader_member = raft_leader(driver->raft),
        .leader_ms = raft_leader(driver->raft) == driver->membership.leader
                         ? (now_us - driver->membership.leader_us) / 1000
                         : 0,
        .serves = placement_driver_may_answer(driver),
        .born = state->born,
        .registered_nodes = placement_state_present(state),
        .birth_nodes = state->birth_nodes,
        .replication_factor = state->replication_factor,
        .replicas_max = placement_options_replicas_max(&state->options, state->replication_factor),
        .range_version = state->range_version,
        .replicas_unconfirmed = count_unconfirmed(driver),
        .timestamp_next = driver->serving_term ? driver->timestamps.next : 0,
        .timestamp_bound = state->timestamp_bound,
        .timestamp_lead_ms = placement_driver_timestamp_lead_ms(driver),
        .timestamps_throttled = placement_driver_is_throttled(driver),
        .clock_ahead_ms = driver->serving_term ? driver->wall.refused_ms : 0,
        .clock_unconfirmed = driver->serving_term && !driver->wall.confirmed,
        .applied_index = driver->applied.index,
        .log_first_index = driver->host.log.first_index,
    };
    if (!state->born) status.nodes_waiting = placement_driver_living(driver, NULL);
    struct placement_node_status *nodes =
        ARENA_NEW_ARRAY(&driver->answer, struct placement_node_status, state->node_count);
    for (uint32_t i = 0; i < state->node_count; i++) {
        if (state->nodes[i].state != PLACEMENT_NODE_GONE)
            node_status(driver, &state->nodes[i], &nodes[status.node_count++]);
    }
    status.counted_ms = placement_driver_timestamp_ms(driver);
    status.restoring = placement_history_restoring(&state->history);
    status.awaits_copy = state->history.restore_id == CONTROL_RESTORE_AWAITED;
    status.is_drill = state->history.restore_id == CONTROL_RESTORE_DRILL;
    status.role = state->history.role;
    status.successor = state->history.successor;
    status.node_with_newer_role = placement_driver_node_with_newer_role(driver);
    placement_driver_describe_standby(driver, &status);
    const struct placement_policy_size policy = placement_policy_size(state);
    status.policy_bytes = policy.bytes;
    status.policy_bytes_max = policy.bytes_max;
    struct placement_settings settings;
    placement_settings_read(&state->options, &driver->config.settings, &settings);
    status.spread_leases = settings.values.spread_leases;
    status.holds = state->history.holds;
    status.hold_count = state->history.hold_count;
    /* Only a member that serves knows how far its clock is to be believed. */
    status.now_ts = (driver->serving_term ? status.counted_ms : clock_wall_ms(driver->clock))
                    << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    status.nodes = nodes;
    for (uint32_t i = 0; i < PLACEMENT_ALARMS; i++)
        status.alarms_ms[i] = placement_alarm_ms(driver, driver->planning.alarms_us[i]);
    if (driver->planning.planner) {
        status.operator_count = planner_operator_count(driver->planning.planner);
        status.problems = planner_problems(driver->planning.planner, &status.problem_count,
                                           &status.problem_total);
        status.unreported_node = driver->planning.survey.missing_node;
    }
    status.complete = driver->planning.survey.view.complete;
    for (uint32_t i = 0; i < status.node_count; i++)
        if (nodes[i].unreported) status.complete = false;
    *ret_status = status;
    return nodes;
}

static void count_load(const struct placement_view_range *range,
                       const struct placement_descriptor *descriptor,
                       struct placement_last_range *last) {
    const bool is_last = descriptor->end.len == 0;
    struct placement_load *load = is_last ? &last->own : &last->others;
    load->data_bytes += range->data_bytes;
    load->writes_per_s += (uint64_t)range->writes_per_s + range->extra_writes_per_s;
    if (!is_last) return;
    last->range_id = descriptor->range_id;
    last->oversized = range->oversized;
}

void placement_status_count(const struct placement_driver *driver,
                            const struct placement_range_entry *entry,
                            struct placement_status *status, struct placement_node_status *nodes) {
    uint64_t range_id = entry->descriptor->range_id;
    const struct placement_view_range *range = placement_view_range(&driver->view, range_id);
    status->range_count++;
    status->ranges_oversized += range->oversized;
    placement_damage_count(&status->damage, range_id, &range->compared, status->counted_ms);
    count_range(driver, entry, status);
    count_load(range, entry->descriptor, &status->last_range);
    count_replicas(nodes, status->node_count, &driver->view, entry);
}

void placement_driver_status(struct placement_driver *driver, uint64_t now_us,
                             struct placement_status *ret_status) {
    uint32_t count;
    placement_driver_set_now(driver, now_us);
    struct placement_node_status *nodes = placement_status_begin(driver, ret_status);
    ret_status->ranges =
        placement_view_entries(&driver->view, now_us, driver->config.silence_ms * 1000, &count);
    for (uint32_t i = 0; i < count; i++)
        placement_status_count(driver, &ret_status->ranges[i], ret_status, nodes);
}

struct access_policy *placement_driver_policy(const struct placement_driver *driver) {
    return driver->state.policy;
}
