#include "placement/report/report.h"

#include <ctype.h>
#include <string.h>

#include "base/memory.h"
#include "placement/report/status_print.h"

/* ---- names; a required one is always in its object ---- */

static const struct placement_field stall_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_stall, unhealthy), .required = true},
    {PLACEMENT_VALUE(struct placement_report_stall, since_ms_ago)},
    {PLACEMENT_VALUE(struct placement_report_stall, cause)},
    {PLACEMENT_VALUE(struct placement_report_stall, what)},
    {PLACEMENT_VALUE(struct placement_report_stall, advice)},
};
static const struct placement_shape stall_shape =
    PLACEMENT_SHAPE(struct placement_report_stall, stall_fields);

static const struct placement_field problem_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_problem, range)},
    {PLACEMENT_VALUE(struct placement_report_problem, text)},
};
static const struct placement_shape problem_shape =
    PLACEMENT_SHAPE(struct placement_report_problem, problem_fields);

static const struct placement_field node_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_node, id), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, name), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, labels)},
    {PLACEMENT_VALUE(struct placement_report_node, address), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, state), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, alive), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, down), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, set_back), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, unreported)},
    {PLACEMENT_VALUE(struct placement_report_node, replicas), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, leaders), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, seen_ms_ago)},
    {PLACEMENT_VALUE(struct placement_report_node, set_back_ms)},
    {PLACEMENT_VALUE(struct placement_report_node, data_bytes)},
    {PLACEMENT_VALUE(struct placement_report_node, disk_free_bytes), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, disk_bytes), .required = true},
    {PLACEMENT_VALUE(struct placement_report_node, disk_full_ms)},
    {PLACEMENT_VALUE(struct placement_report_node, unfit)},
    {PLACEMENT_VALUE(struct placement_report_node, unfit_ms)},
    {PLACEMENT_LIST(struct placement_report_node, stalls, stall_count, stall_shape)},
    {PLACEMENT_LIST(struct placement_report_node, problems, problem_count, problem_shape)},
};
static const struct placement_shape node_shape =
    PLACEMENT_SHAPE(struct placement_report_node, node_fields);

static const struct placement_field damage_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_damage, range)},
    {PLACEMENT_VALUE(struct placement_report_damage, unreadable_node)},
    {PLACEMENT_VALUE(struct placement_report_damage, since_ms_ago)},
};
static const struct placement_shape damage_shape =
    PLACEMENT_SHAPE(struct placement_report_damage, damage_fields);

static const struct placement_field hold_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_hold, name)},
    {PLACEMENT_VALUE(struct placement_report_hold, kind)},
    {PLACEMENT_VALUE(struct placement_report_hold, state)},
    {PLACEMENT_VALUE(struct placement_report_hold, lag_ms)},
};
static const struct placement_shape hold_shape =
    PLACEMENT_SHAPE(struct placement_report_hold, hold_fields);

static const struct placement_field standby_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_standby, lag_ms), .required = true},
    {PLACEMENT_VALUE(struct placement_report_standby, stopped)},
    {PLACEMENT_VALUE(struct placement_report_standby, stalled)},
};
static const struct placement_shape standby_shape =
    PLACEMENT_SHAPE(struct placement_report_standby, standby_fields);

static const struct placement_field last_range_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_last_range, id)},
    {PLACEMENT_VALUE(struct placement_report_last_range, large)},
    {PLACEMENT_VALUE(struct placement_report_last_range, busy)},
};
static const struct placement_shape last_range_shape =
    PLACEMENT_SHAPE(struct placement_report_last_range, last_range_fields);

static const struct placement_field advice_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_advice, node)},
    {PLACEMENT_VALUE(struct placement_report_advice, kind)},
    {PLACEMENT_VALUE(struct placement_report_advice, what)},
    {PLACEMENT_VALUE(struct placement_report_advice, advice)},
    {PLACEMENT_VALUE(struct placement_report_advice, unhealthy)},
};
static const struct placement_shape advice_shape =
    PLACEMENT_SHAPE(struct placement_report_advice, advice_fields);

static const struct placement_field alarms_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_alarms, ranges_without_leader)},
    {PLACEMENT_VALUE(struct placement_report_alarms, ranges_under_replicated)},
    {PLACEMENT_VALUE(struct placement_report_alarms, problems_total)},
    {PLACEMENT_VALUE(struct placement_report_alarms, clock_ahead_ms)},
    {PLACEMENT_VALUE(struct placement_report_alarms, members_silent)},
};
static const struct placement_shape alarms_shape =
    PLACEMENT_SHAPE(struct placement_report_alarms, alarms_fields);

static const struct placement_field status_fields[] = {
    {PLACEMENT_VALUE(struct placement_report, member), .required = true},
    {PLACEMENT_VALUE(struct placement_report, leader_member), .required = true},
    {PLACEMENT_VALUE(struct placement_report, leader_ms), .required = true},
    {PLACEMENT_VALUE(struct placement_report, range_version), .required = true},
    {PLACEMENT_VALUE(struct placement_report, serves)},
    {PLACEMENT_VALUE(struct placement_report, born), .required = true},
    {PLACEMENT_VALUE(struct placement_report, replication_factor), .required = true},
    {PLACEMENT_VALUE(struct placement_report, replicas_max)},
    {PLACEMENT_VALUE(struct placement_report, ranges_without_leader), .required = true},
    {PLACEMENT_VALUE(struct placement_report, ranges_without_majority)},
    {PLACEMENT_LIST(struct placement_report, missing_nodes, missing_node_count,
                    placement_u64_shape)},
    {PLACEMENT_VALUE(struct placement_report, ranges_under_replicated), .required = true},
    {PLACEMENT_VALUE(struct placement_report, problems_total), .required = true},
    {PLACEMENT_VALUE(struct placement_report, clock_ahead_ms), .required = true},
    {PLACEMENT_VALUE(struct placement_report, clock_unconfirmed)},
    {PLACEMENT_VALUE(struct placement_report, repair_paused)},
    {PLACEMENT_VALUE(struct placement_report, replace_after_ms)},
    {PLACEMENT_LIST(struct placement_report, advice, advice_count, advice_shape)},
    {PLACEMENT_VALUE(struct placement_report, timestamp_lead_ms)},
    {PLACEMENT_VALUE(struct placement_report, timestamps_throttled)},
    {PLACEMENT_VALUE(struct placement_report, spread_leases)},
    {PLACEMENT_OBJECT(struct placement_report, last_range, last_range_shape)},
    {PLACEMENT_OBJECT(struct placement_report, alarms_ms, alarms_shape)},
    {PLACEMENT_VALUE(struct placement_report, ranges_damaged)},
    {PLACEMENT_LIST(struct placement_report, damaged, damaged_count, damage_shape)},
    {PLACEMENT_LIST(struct placement_report, holds, hold_count, hold_shape)},
    {PLACEMENT_VALUE(struct placement_report, policy_bytes)},
    {PLACEMENT_VALUE(struct placement_report, policy_bytes_max)},
    {PLACEMENT_VALUE(struct placement_report, role)},
    {PLACEMENT_VALUE(struct placement_report, successor)},
    {PLACEMENT_VALUE(struct placement_report, restoring)},
    {PLACEMENT_VALUE(struct placement_report, awaits_copy)},
    {PLACEMENT_VALUE(struct placement_report, drill)},
    {PLACEMENT_VALUE(struct placement_report, node_with_newer_role)},
    {PLACEMENT_OBJECT(struct placement_report, standby, standby_shape)},
    {PLACEMENT_LIST(struct placement_report, nodes, node_count, node_shape), .required = true},
};
const struct placement_shape placement_report_status_shape =
    PLACEMENT_SHAPE(struct placement_report, status_fields);

static const struct placement_field shortage_fields[] = {
    {PLACEMENT_VALUE(struct placement_report_shortage, range)},
    {PLACEMENT_VALUE(struct placement_report_shortage, replicas)},
    {PLACEMENT_VALUE(struct placement_report_shortage, nodes)},
    {PLACEMENT_VALUE(struct placement_report_shortage, nodes_away)},
    {PLACEMENT_VALUE(struct placement_report_shortage, by_rule)},
};
static const struct placement_shape shortage_shape =
    PLACEMENT_SHAPE(struct placement_report_shortage, shortage_fields);

static const struct placement_field nodes_fields[] = {
    {PLACEMENT_LIST(struct placement_report, nodes, node_count, node_shape)},
    {PLACEMENT_VALUE(struct placement_report, complete)},
    {PLACEMENT_VALUE(struct placement_report, quorum_needs)},
    {PLACEMENT_VALUE(struct placement_report, isolation_needs)},
    {PLACEMENT_VALUE(struct placement_report, ranges_without_leader)},
    {PLACEMENT_VALUE(struct placement_report, ranges_without_majority)},
    {PLACEMENT_LIST(struct placement_report, missing_nodes, missing_node_count,
                    placement_u64_shape)},
    {PLACEMENT_OBJECT(struct placement_report, shortage, shortage_shape)},
    {PLACEMENT_LIST(struct placement_report, waits, wait_count, problem_shape)},
};
const struct placement_shape placement_report_nodes_shape =
    PLACEMENT_SHAPE(struct placement_report, nodes_fields);

/* ---- decoding ---- */

static struct placement_decode_faults decode(struct placement_report *report, const cJSON *json,
                                             const struct placement_shape *shape) {
    struct arena arena = {0};
    placement_report_done(report);
    struct placement_decode_faults faults = placement_decode(json, shape, &arena, report);
    report->arena = arena;
    return faults;
}

void placement_report_decode_status(struct placement_report *report, const cJSON *json) {
    struct placement_decode_faults faults = decode(report, json, &placement_report_status_shape);
    report->unreadable = faults.mistyped ? faults.mistyped : faults.missing;
}

/* Nothing is required here, since a forgotten node has only an id, a name and a state. */
void placement_report_decode_nodes(struct placement_report *report, const cJSON *json) {
    struct placement_decode_faults faults = decode(report, json, &placement_report_nodes_shape);
    report->unreadable = faults.mistyped;
    report->role = "";
    report->successor = "";
    report->standby.stopped = "";
    report->standby.stalled = "";
}

void placement_report_done(struct placement_report *report) {
    arena_done(&report->arena);
    memory_free(report->troubles);
    *report = (struct placement_report){0};
}

/* ---- nodes ---- */

struct placement_report_node *placement_report_find_node(const struct placement_report *report,
                                                         uint64_t node_id) {
    for (size_t i = 0; i < report->node_count; i++)
        if (report->nodes[i].id == node_id) return &report->nodes[i];
    return NULL;
}

struct placement_node_word placement_report_word(const struct placement_report *report,
                                                 uint64_t node_id) {
    const struct placement_report_node *node = placement_report_find_node(report, node_id);
    const bool is_named = node && strcmp(node->name, node->address) != 0;
    return placement_node_word(node_id, is_named ? slice_from_text(node->name) : SLICE_EMPTY);
}

struct placement_node_word placement_report_argument(const struct placement_report *report,
                                                     uint64_t node_id) {
    const struct placement_node_word word = placement_report_word(report, node_id);
    bool is_plain = isalnum((unsigned char)word.text[0]);
    for (const char *at = word.text; *at; at++)
        if (!isalnum((unsigned char)*at) && !strchr("-_.", *at)) is_plain = false;
    return is_plain ? word : placement_node_word(node_id, SLICE_EMPTY);
}

const struct placement_report_node *
placement_report_subject(const struct placement_report *report) {
    static const struct placement_report_node blank = {
        .name = "", .labels = "", .address = "", .state = "", .unfit = ""};
    return report->node_count > 0 ? &report->nodes[0] : &blank;
}

bool placement_report_node_is(const struct placement_report_node *node,
                              enum placement_node_state state) {
    return strcmp(node->state, placement_node_state_name(state)) == 0;
}

/* ---- what the reader adds ---- */

void placement_report_count_members(struct placement_report *report,
                                    const struct placement_member_list *list, cJSON *status) {
    struct placement_report_members members = {0};
    bool leader_answers = list && list->serves;
    if (!leader_answers) members.silent = 1;
    for (uint32_t i = 0; leader_answers && i < list->count; i++) {
        const struct placement_member_status *member = &list->members[i];
        members.silent += !member->alive;
        members.voting += member->voter;
        members.behind +=
            member->voter && member->alive && member->behind_entries > PLACEMENT_MEMBER_LAG_MAX;
    }
    report->members = members;
    json_add_u64(status, "members_silent", members.silent);
    json_add_u64(status, "members_voting", members.voting);
    json_add_u64(status, "members_behind", members.behind);
}

void placement_report_add_trouble(struct placement_report *report, struct slice what,
                                  const char *advice) {
    struct buf escaped = {0};
    json_append_escaped(&escaped, what);
    MEMORY_RESERVE(report->troubles, report->trouble_cap, report->trouble_count + 1);
    report->troubles[report->trouble_count++] = (struct placement_report_trouble){
        arena_copy_text(&report->arena, slice_from_buf(&escaped)), advice};
    buf_done(&escaped);
}
