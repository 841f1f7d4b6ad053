/* The status of placement for people and for programs.
 *
 * JSON, one object on one line:
 *   cluster_id (16 hex digits), member, leader_member, born, replication_factor, birth_nodes,
 *   registered_nodes, ranges_without_leader, ranges_under_replicated, ranges_with_learners,
 *   ranges_joint, replicas_unconfirmed, timestamp_next, timestamp_bound, clock_ahead_ms,
 *   range_version (that every node understands), operators (under way), problems_total,
 *   problems: [{range (0: none in particular), text}], of no node in particular,
 *   nodes:  [{id, name, labels, state (up, draining, removing), address, version, range_version,
 * alive, down (neither: late, may be either), set_back, seen_ms_ago (null: never), replicas,
 * leaders, behind_entries, data_bytes, disk_free_bytes, disk_bytes, writes_per_s, reads_per_s
 * (null: not known), set_back_ms, disk_full_ms (for how long), problems,
 * unfit (full, slow-disk, bad-link or lag; empty: it is fit), unfit_ms,
 * unreported (its present process has not yet reported all its replicas),
 * weight (null: not set), processors (null: not known)}],
 *   replicas_max (of the strongest rule, and so of the cluster's own rows),
 *   leader_ms (for how long leader_member has been what it is),
 *   clock_unconfirmed (no majority of the members and nodes has shown the leader's time yet),
 *   serves (this member leads and holds its lease),
 *   alarms_ms: {name of a count: for how long it has been above 0}
 *   ranges_oversized (they have twice the size of a range, and are not cut),
 *   ranges_damaged, ranges_never_compared, oldest_comparison_ms_ago (null: there was none),
 *   damaged: [{range, unreadable_node (0: the replicas differ), since_ms_ago}]
 *   stalls.h has the field `stalls` of each node
 *   policy_bytes, policy_bytes_max (of users and roles)
 *   role (primary, standby, demoted),
 *   standby: null or {moment_version, lag_ms, stopped (or null), stalled (or null)}
 *   successor (null, or the id of the cluster that has replaced this one), awaits_copy, drill,
 *   node_with_newer_role (0: none has a role that a restored placement lacks),
 *   timestamp_lead_ms (over the leader's wall clock),
 *   timestamps_throttled (requests have waited for the clock in the last seconds),
 *   safeguards (true),
 *   restoring, and the fields of holds.h, last_range.h and majority.h
 * Not the ranges: there may be any number of them, and placement tells them in pages.
 * Keys are text in which any byte but printable ASCII, and the backslash, is \xHH. Whole numbers
 * above 2^53, as the timestamps are, are strings (base/json.h). */
#include "placement/report/status_print.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/table.h"
#include "placement/placement.h"
#include "placement/report/last_range.h"
#include "placement/report/majority.h"
#include "placement/report/stalls.h"
#include "placement/service/node_names.h"

/* The version of ranges from which they compare their replicas (range/store.h). */

const char *placement_node_state_name(enum placement_node_state state) {
    static const char *const names[] = {
        [PLACEMENT_NODE_UP] = "up",
        [PLACEMENT_NODE_DRAINING] = "draining",
        [PLACEMENT_NODE_REMOVING] = "removing",
        [PLACEMENT_NODE_GONE] = "forgotten",
    };
    return names[state];
}

struct placement_holds placement_status_holds(const struct placement_status *status) {
    return (struct placement_holds){status->holds, status->hold_count, status->now_ts};
}

static bool sizes_known(const struct placement_node_status *node) {
    return node->alive && node->figures.capacity_bytes > 0;
}

static void add_state(struct table *table, const struct placement_node_status *node) {
    struct buf state = {0};
    if (node->set_back)
        buf_printf(&state, "REFUSED");
    else if (!node->alive)
        buf_printf(&state, node->seen_ms_ago == UINT64_MAX ? "UNSEEN"
                           : node->down                    ? "DOWN"
                                                           : "LATE");
    if (state.len == 0 || node->state != PLACEMENT_NODE_UP)
        buf_printf(&state, "%s%s", state.len ? "," : "", placement_node_state_name(node->state));
    table_add(table, slice_from_buf(&state));
    buf_done(&state);
}

/* What stands in the way of a drain or a repair. `node_id` 0: of no node in particular. */
static void print_problems(const struct placement_status *status, uint64_t node_id,
                           struct buf *out) {
    for (uint32_t i = 0; i < status->problem_count; i++) {
        const struct plan_problem *problem = &status->problems[i];
        if (problem->node_id != node_id) continue;
        buf_printf(out, "PROBLEM: ");
        if (node_id) buf_printf(out, "node %s: ", placement_status_word(status, node_id).text);
        if (problem->range_id) buf_printf(out, "range %" PRIu64 ": ", problem->range_id);
        buf_printf(out, "%s\n", problem->text);
    }
}

static void print_notes(const struct placement_status *status, struct buf *out) {
    for (uint32_t i = 0; i < status->node_count; i++) {
        const struct placement_node_status *node = &status->nodes[i];
        if (node->set_back)
            buf_printf(out, "node %s has a data directory that was set back in time\n",
                       placement_status_word(status, node->node_id).text);
        else if (!node->alive && node->seen_ms_ago != UINT64_MAX)
            buf_printf(out, "node %s was last heard from %.1f s ago\n",
                       placement_status_word(status, node->node_id).text,
                       (double)node->seen_ms_ago / 1000);
        if (node->weight_millis > 0)
            buf_printf(out, "node %s has the weight %g for its share of the leaders\n",
                       placement_status_word(status, node->node_id).text,
                       node->weight_millis / 1000.0);
        print_problems(status, node->node_id, out);
    }
}

void placement_status_print_nodes(const struct placement_status *status, struct buf *out) {
    static const struct table_column columns[] = {
        {"ID", TABLE_NUMBER},
        {"NAME", TABLE_TEXT},
        {"ADDRESS", TABLE_TEXT},
        {"STATE", TABLE_TEXT},
        {"VERSION", TABLE_TEXT},
        {"LABELS", TABLE_TEXT},
        {0},
    };
    struct table table = {.columns = columns};
    for (uint32_t i = 0; i < status->node_count; i++) {
        const struct placement_node_status *node = &status->nodes[i];
        table_add_number(&table, node->node_id);
        table_add(&table, slice_equal(node->name, node->address) ? SLICE_LITERAL("-") : node->name);
        table_add(&table, node->address);
        add_state(&table, node);
        table_add(&table, node->version);
        table_add(&table, node->labels.len ? node->labels : SLICE_LITERAL("-"));
    }
    table_print_take(&table, out);
    print_notes(status, out);
}

static void print_load(const struct placement_status *status, struct buf *out) {
    static const struct table_column columns[] = {
        {"ID", TABLE_NUMBER},
        {"NODE", TABLE_TEXT},
        {"STATE", TABLE_TEXT},
        {"REPLICAS", TABLE_NUMBER},
        {"LEADERS", TABLE_NUMBER},
        {"LAG", TABLE_NUMBER},
        {"DATA", TABLE_NUMBER},
        {"FREE", TABLE_NUMBER},
        {"WRITES/S", TABLE_NUMBER},
        {"READS/S", TABLE_NUMBER},
        {0},
    };
    struct table table = {.columns = columns};
    for (uint32_t i = 0; i < status->node_count; i++) {
        const struct placement_node_status *node = &status->nodes[i];
        /* Before a size is measured, 0 would read as no data. */
        bool flushed = sizes_known(node) && node->figures.data_bytes > 0;
        table_add_number(&table, node->node_id);
        table_add(&table, node->name);
        add_state(&table, node);
        table_add_number(&table, node->replicas);
        table_add_number(&table, node->leaders);
        table_add_number(&table, node->behind_entries);
        table_add_size(&table, flushed ? node->figures.data_bytes : UINT64_MAX);
        table_add_size(&table, sizes_known(node) ? node->figures.available_bytes : UINT64_MAX);
        table_add_number(&table, node->alive ? node->writes_per_s : UINT64_MAX);
        table_add_number(&table, node->alive ? node->reads_per_s : UINT64_MAX);
    }
    table_print_take(&table, out);
    print_notes(status, out);
}

/* Why the cluster doesn't use what the newest of its programs can do. */
static void print_held_back(const struct placement_status *status, struct buf *out) {
    bool newer = false;
    for (uint32_t i = 0; i < status->node_count; i++)
        if (status->nodes[i].range_version > status->range_version) newer = true;
    if (!status->born || !newer) return;
    buf_printf(out,
               "cluster version %u; an upgrade is not finalized: `flotilla admin upgrade status`\n",
               status->range_version);
}

static void print_comparisons(const struct placement_status *status, struct buf *out) {
    const struct placement_damage *damage = &status->damage;
    buf_printf(out, "replicas compared in %u of %u ranges", damage->compared, status->range_count);
    if (damage->compared > 0)
        buf_printf(out, ", at most %" PRIu64 " s ago", (damage->oldest_ms_ago + 999) / 1000);
    if (damage->damaged > 0) buf_printf(out, "; DAMAGED %u", damage->damaged);
    buf_printf(out, "\n");
}

void placement_status_print(const struct placement_status *status, struct buf *out) {
    if (!status->cluster_id) {
        buf_printf(out,
                   "cluster not formed yet (placement member %" PRIu64 ", leader %" PRIu64 ")\n",
                   status->member_id, status->leader_member);
        return;
    }
    buf_printf(out, "Cluster:     %016" PRIx64 ", replication factor %u\n", status->cluster_id,
               status->replication_factor);
    buf_printf(out,
               "Placement:   answered by member %" PRIu64 ", leader %" PRIu64
               ", applied index %" PRIu64 "\n",
               status->member_id, status->leader_member, status->applied_index);
    buf_printf(out, "Timestamps:  next %" PRIu64 ", bound %" PRIu64 "\n", status->timestamp_next,
               status->timestamp_bound);
    if (status->born)
        buf_printf(out,
                   "Ranges:      %u in all, %u without a leader, %u under-replicated\n"
                   "Replicas:    %u not created yet; %u ranges with learners, %u in a joint "
                   "configuration\n",
                   status->range_count, status->ranges_without_leader,
                   status->ranges_under_replicated, status->replicas_unconfirmed,
                   status->ranges_with_learners, status->ranges_joint);
    else
        buf_printf(out,
                   "Ranges:      none yet; %u of the first %u nodes are up, %u have registered\n",
                   status->nodes_waiting, status->birth_nodes, status->registered_nodes);
    if (status->born && status->problems) {
        buf_printf(out, "Consistency: ");
        print_comparisons(status, out);
        buf_printf(out, "Operators:   %u running, %u problems\n", status->operator_count,
                   status->problem_total);
        print_problems(status, 0, out);
    }
    const struct placement_holds holds = placement_status_holds(status);
    placement_holds_print_summary(&holds, out);
    if (status->leader_member == status->member_id && !status->serves)
        buf_printf(
            out,
            "NO LEASE: this member leads but cannot serve, so this report may be out of date\n");
    if (status->born && status->unreported_node)
        buf_printf(out, "node %s has not reported all of its replicas yet\n",
                   placement_status_word(status, status->unreported_node).text);
    if (status->ranges_oversized > 0)
        buf_printf(out,
                   "OVERSIZED: %u ranges are too large and are not split; `flotilla admin ranges` "
                   "names them\n",
                   status->ranges_oversized);
    print_held_back(status, out);
    if (status->clock_ahead_ms)
        buf_printf(out,
                   "CLOCK REFUSED: placement's clock %s %" PRIu64
                   " s ahead%s; timestamps ignore it\n",
                   status->clock_unconfirmed ? "is" : "has jumped", status->clock_ahead_ms / 1000,
                   status->clock_unconfirmed
                       ? " of its last timestamps, and too few servers have confirmed it"
                       : "");
    buf_printf(out, "\n");
    print_load(status, out);
}

/* ---- JSON ---- */

static void add_damage(const struct placement_damage *damage, cJSON *object) {
    json_add_u64(object, "ranges_damaged", damage->damaged);
    json_add_u64(object, "ranges_never_compared", damage->never_compared);
    json_add_known(object, "oldest_comparison_ms_ago",
                   damage->compared > 0 ? damage->oldest_ms_ago : UINT64_MAX);
    cJSON *list = json_add_array(object, "damaged");
    for (uint32_t i = 0; i < damage->damaged && i < PLACEMENT_DAMAGED_NAMED_MAX; i++) {
        cJSON *range = json_add_object(list, NULL);
        json_add_u64(range, "range", damage->named[i].range_id);
        json_add_u64(range, "unreadable_node", damage->named[i].unreadable_node);
        json_add_u64(range, "since_ms_ago", damage->named[i].since_ms_ago);
    }
}

static void add_problems(const struct placement_status *status, uint64_t node_id, cJSON *list) {
    for (uint32_t i = 0; i < status->problem_count; i++) {
        const struct plan_problem *problem = &status->problems[i];
        if (problem->node_id != node_id) continue;
        cJSON *object = json_add_object(list, NULL);
        json_add_u64(object, "range", problem->range_id);
        json_add_text(object, "text", problem->text);
    }
}

static void add_millis(cJSON *object, const char *name, uint32_t millis) {
    if (millis > 0)
        json_add_decimal(object, name, millis / 1000.0, 3);
    else
        json_add_null(object, name);
}

void placement_status_add_node(const struct placement_status *status,
                               const struct placement_node_status *node, cJSON *nodes) {
    cJSON *object = json_add_object(nodes, NULL);
    json_add_u64(object, "id", node->node_id);
    json_add_escaped(object, "name", node->name);
    json_add_escaped(object, "labels", node->labels);
    json_add_text(object, "state", placement_node_state_name(node->state));
    json_add_escaped(object, "address", node->address);
    json_add_escaped(object, "version", node->version);
    json_add_u64(object, "range_version", node->range_version);
    json_add_bool(object, "alive", node->alive);
    json_add_bool(object, "down", node->down);
    json_add_bool(object, "set_back", node->set_back);
    json_add_known(object, "seen_ms_ago", node->seen_ms_ago);
    json_add_u64(object, "replicas", node->replicas);
    json_add_u64(object, "leaders", node->leaders);
    json_add_known(object, "behind_entries", node->behind_entries);
    bool known = sizes_known(node);
    json_add_known(object, "data_bytes", known ? node->figures.data_bytes : UINT64_MAX);
    json_add_known(object, "disk_free_bytes", known ? node->figures.available_bytes : UINT64_MAX);
    json_add_known(object, "disk_bytes", known ? node->figures.capacity_bytes : UINT64_MAX);
    json_add_known(object, "writes_per_s", node->alive ? node->writes_per_s : UINT64_MAX);
    json_add_known(object, "reads_per_s", node->alive ? node->reads_per_s : UINT64_MAX);
    json_add_u64(object, "set_back_ms", node->set_back_ms);
    json_add_u64(object, "disk_full_ms", node->disk_full_ms);
    placement_stalls_add_json(node, object);
    add_problems(status, node->node_id, json_add_array(object, "problems"));
    json_add_text(object, "unfit", plan_ailment_words((enum plan_ailment)node->ailment)->name);
    json_add_u64(object, "unfit_ms", node->unfit_ms);
    json_add_bool(object, "unreported", node->unreported);
    add_millis(object, "weight", node->weight_millis);
    add_millis(object, "processors", node->figures.processor_millis);
}

static void add_role(const struct placement_status *status, cJSON *object) {
    json_add_text(object, "role", cluster_role_name(status->role.role));
    json_add_bool(object, "awaits_copy", status->awaits_copy);
    json_add_bool(object, "drill", status->is_drill);
    json_add_u64(object, "node_with_newer_role", status->node_with_newer_role);
    char successor[24];
    snprintf(successor, sizeof(successor), "%016" PRIx64, status->successor);
    if (status->successor)
        json_add_text(object, "successor", successor);
    else
        json_add_null(object, "successor");
    if (status->role.role != CLUSTER_STANDBY) {
        json_add_null(object, "standby");
        return;
    }
    cJSON *standby = json_add_object(object, "standby");
    json_add_u64(standby, "moment_version", status->role.moment_ts);
    json_add_u64(standby, "lag_ms", status->standby_lag_ms);
    if (status->role.trouble[0])
        json_add_text(standby, "stopped", status->role.trouble);
    else
        json_add_null(standby, "stopped");
    json_add_escaped_or_null(standby, "stalled", status->standby_stall);
}

static void add_alarms(const struct placement_status *status, cJSON *object) {
    static const char *const names[PLACEMENT_ALARMS] = {
        [PLACEMENT_ALARM_NO_LEADER] = "ranges_without_leader",
        [PLACEMENT_ALARM_UNDER_REPLICATED] = "ranges_under_replicated",
        [PLACEMENT_ALARM_PROBLEMS] = "problems_total",
        [PLACEMENT_ALARM_CLOCK] = "clock_ahead_ms",
        [PLACEMENT_ALARM_MEMBER] = "members_silent",
    };
    for (uint32_t i = 0; i < PLACEMENT_ALARMS; i++)
        json_add_u64(object, names[i], status->alarms_ms[i]);
}

cJSON *placement_status_json(const struct placement_status *status) {
    char cluster_id[24];
    cJSON *object = json_object();
    snprintf(cluster_id, sizeof(cluster_id), "%016" PRIx64, status->cluster_id);
    json_add_text(object, "cluster_id", cluster_id);
    json_add_u64(object, "member", status->member_id);
    json_add_u64(object, "leader_member", status->leader_member);
    json_add_bool(object, "serves", status->serves);
    json_add_bool(object, "born", status->born);
    json_add_u64(object, "replication_factor", status->replication_factor);
    json_add_u64(object, "replicas_max", status->replicas_max);
    json_add_u64(object, "birth_nodes", status->birth_nodes);
    json_add_u64(object, "registered_nodes", status->registered_nodes);
    json_add_u64(object, "ranges_without_leader", status->ranges_without_leader);
    json_add_u64(object, "ranges_under_replicated", status->ranges_under_replicated);
    json_add_u64(object, "ranges_oversized", status->ranges_oversized);
    json_add_u64(object, "ranges_with_learners", status->ranges_with_learners);
    json_add_u64(object, "ranges_joint", status->ranges_joint);
    json_add_u64(object, "replicas_unconfirmed", status->replicas_unconfirmed);
    json_add_u64(object, "timestamp_next", status->timestamp_next);
    json_add_u64(object, "timestamp_bound", status->timestamp_bound);
    json_add_u64(object, "timestamp_lead_ms", status->timestamp_lead_ms);
    json_add_bool(object, "timestamps_throttled", status->timestamps_throttled);
    json_add_u64(object, "clock_ahead_ms", status->clock_ahead_ms);
    json_add_bool(object, "clock_unconfirmed", status->clock_unconfirmed);
    json_add_u64(object, "range_version", status->range_version);
    json_add_u64(object, "operators", status->operator_count);
    json_add_u64(object, "problems_total", status->problem_total);
    json_add_u64(object, "leader_ms", status->leader_ms);
    json_add_u64(object, "policy_bytes", status->policy_bytes);
    json_add_u64(object, "policy_bytes_max", status->policy_bytes_max);
    json_add_bool(object, "restoring", status->restoring);
    add_role(status, object);
    json_add_bool(object, "safeguards", true);
    placement_last_range_add_json(status, object);
    const struct placement_holds holds = placement_status_holds(status);
    placement_holds_add_json(&holds, object);
    placement_majority_add_json(status, 0, object);
    add_damage(&status->damage, object);
    add_alarms(status, json_add_object(object, "alarms_ms"));
    add_problems(status, 0, json_add_array(object, "problems"));
    cJSON *nodes = json_add_array(object, "nodes");
    for (uint32_t i = 0; i < status->node_count; i++)
        placement_status_add_node(status, &status->nodes[i], nodes);
    return object;
}
