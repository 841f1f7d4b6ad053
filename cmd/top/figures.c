#include "cmd/top/figures.h"

static const struct placement_field finding_fields[] = {
    {PLACEMENT_VALUE(struct top_finding, node)},
    {PLACEMENT_VALUE(struct top_finding, what)},
    {PLACEMENT_VALUE(struct top_finding, advice)},
};
static const struct placement_shape finding_shape =
    PLACEMENT_SHAPE(struct top_finding, finding_fields);

static const struct placement_field unavailable_fields[] = {
    {PLACEMENT_VALUE(struct top_range, id)},
    {PLACEMENT_VALUE(struct top_range, start)},
    {PLACEMENT_VALUE(struct top_range, end)},
    {PLACEMENT_VALUE(struct top_range, availability)},
    {PLACEMENT_LIST(struct top_range, nodes, node_count, placement_u64_shape)},
    {PLACEMENT_LIST(struct top_range, live, live_count, placement_flag_shape)},
};
static const struct placement_shape unavailable_shape =
    PLACEMENT_SHAPE(struct top_range, unavailable_fields);

static const struct placement_field availability_fields[] = {
    {PLACEMENT_VALUE(struct top_availability, no_majority)},
    {PLACEMENT_VALUE(struct top_availability, no_leader)},
    {PLACEMENT_LIST(struct top_availability, unavailable, unavailable_count, unavailable_shape)},
};
static const struct placement_shape availability_shape =
    PLACEMENT_SHAPE(struct top_availability, availability_fields);

static const struct placement_field load_fields[] = {
    {PLACEMENT_VALUE(struct top_load, writes_per_s)},
    {PLACEMENT_VALUE(struct top_load, reads_per_s)},
    {PLACEMENT_VALUE(struct top_load, write_p50_us)},
    {PLACEMENT_VALUE(struct top_load, write_p99_us)},
    {PLACEMENT_VALUE(struct top_load, client_write_p50_us)},
    {PLACEMENT_VALUE(struct top_load, client_write_p99_us)},
    {PLACEMENT_VALUE(struct top_load, nodes_missing)},
};
static const struct placement_shape load_shape = PLACEMENT_SHAPE(struct top_load, load_fields);

static const struct placement_field name_fields[] = {
    {PLACEMENT_VALUE(struct top_node_name, id)},
    {PLACEMENT_VALUE(struct top_node_name, name)},
};
static const struct placement_shape name_shape = PLACEMENT_SHAPE(struct top_node_name, name_fields);

static const struct placement_field overview_fields[] = {
    {PLACEMENT_VALUE(struct top_overview, cluster_id)},
    {PLACEMENT_VALUE(struct top_overview, member_leads)},
    {PLACEMENT_VALUE(struct top_overview, healthy)},
    {PLACEMENT_VALUE(struct top_overview, insecure)},
    {PLACEMENT_OBJECT(struct top_overview, availability, availability_shape)},
    {PLACEMENT_LIST(struct top_overview, findings, finding_count, finding_shape)},
    {PLACEMENT_LIST(struct top_overview, notes, note_count, finding_shape)},
    {PLACEMENT_VALUE(struct top_overview, nodes_alive)},
    {PLACEMENT_VALUE(struct top_overview, node_count)},
    {PLACEMENT_VALUE(struct top_overview, range_count)},
    {PLACEMENT_VALUE(struct top_overview, data_bytes)},
    {PLACEMENT_VALUE(struct top_overview, operators)},
    {PLACEMENT_OBJECT(struct top_overview, load, load_shape)},
    {PLACEMENT_LIST(struct top_overview, node_names, node_name_count, name_shape)},
};
static const struct placement_shape overview_shape =
    PLACEMENT_SHAPE(struct top_overview, overview_fields);

static const struct placement_field activity_fields[] = {
    {PLACEMENT_VALUE(struct top_activity, writes_per_s)},
    {PLACEMENT_VALUE(struct top_activity, reads_per_s)},
    {PLACEMENT_VALUE(struct top_activity, write_p99_us)},
    {PLACEMENT_VALUE(struct top_activity, processors)},
    {PLACEMENT_VALUE(struct top_activity, memory_bytes)},
};
static const struct placement_shape activity_shape =
    PLACEMENT_SHAPE(struct top_activity, activity_fields);

static const struct placement_field node_fields[] = {
    {PLACEMENT_VALUE(struct top_node, id)},
    {PLACEMENT_VALUE(struct top_node, name)},
    {PLACEMENT_VALUE(struct top_node, state)},
    {PLACEMENT_VALUE(struct top_node, alive)},
    {PLACEMENT_VALUE(struct top_node, down)},
    {PLACEMENT_VALUE(struct top_node, problem)},
    {PLACEMENT_VALUE(struct top_node, leaders)},
    {PLACEMENT_VALUE(struct top_node, disk_free_bytes)},
    {PLACEMENT_OBJECT(struct top_node, activity, activity_shape)},
};
static const struct placement_shape node_shape = PLACEMENT_SHAPE(struct top_node, node_fields);

static const struct placement_field nodes_fields[] = {
    {PLACEMENT_VALUE(struct top_nodes, total)},
    {PLACEMENT_LIST(struct top_nodes, nodes, count, node_shape)},
};
static const struct placement_shape nodes_shape = PLACEMENT_SHAPE(struct top_nodes, nodes_fields);

static const struct placement_field range_fields[] = {
    {PLACEMENT_VALUE(struct top_range, id)},
    {PLACEMENT_VALUE(struct top_range, start)},
    {PLACEMENT_VALUE(struct top_range, end)},
    {PLACEMENT_VALUE(struct top_range, availability)},
    {PLACEMENT_LIST(struct top_range, nodes, node_count, placement_u64_shape)},
    {PLACEMENT_LIST(struct top_range, live, live_count, placement_flag_shape)},
    {PLACEMENT_VALUE(struct top_range, leader_node)},
    {PLACEMENT_VALUE(struct top_range, writes_per_s)},
    {PLACEMENT_VALUE(struct top_range, reads_per_s)},
    {PLACEMENT_VALUE(struct top_range, bytes)},
};
static const struct placement_shape range_shape = PLACEMENT_SHAPE(struct top_range, range_fields);

static const struct placement_field ranges_fields[] = {
    {PLACEMENT_LIST(struct top_ranges, ranges, count, range_shape)},
};
static const struct placement_shape ranges_shape =
    PLACEMENT_SHAPE(struct top_ranges, ranges_fields);

static const struct placement_field key_fields[] = {
    {PLACEMENT_VALUE(struct top_key, key)},         {PLACEMENT_VALUE(struct top_key, operations)},
    {PLACEMENT_VALUE(struct top_key, range)},       {PLACEMENT_VALUE(struct top_key, ranges)},
    {PLACEMENT_VALUE(struct top_key, leader_node)}, {PLACEMENT_VALUE(struct top_key, leader_name)},
    {PLACEMENT_VALUE(struct top_key, isolated)},    {PLACEMENT_VALUE(struct top_key, rest)},
    {PLACEMENT_VALUE(struct top_key, dedicated)},
};
static const struct placement_shape key_shape = PLACEMENT_SHAPE(struct top_key, key_fields);

static const struct placement_field column_fields[] = {
    {PLACEMENT_VALUE(struct top_column, begin_ms)},
    {PLACEMENT_VALUE(struct top_column, end_ms)},
    {PLACEMENT_VALUE(struct top_column, nodes_missing)},
};
static const struct placement_shape column_shape =
    PLACEMENT_SHAPE(struct top_column, column_fields);

static const struct placement_field heat_map_fields[] = {
    {PLACEMENT_VALUE(struct top_heat_map, operations)},
    {PLACEMENT_VALUE(struct top_heat_map, restricted)},
    {PLACEMENT_LIST(struct top_heat_map, hottest, hottest_count, key_shape)},
    {PLACEMENT_LIST(struct top_heat_map, columns, column_count, column_shape)},
};
const struct placement_shape top_heat_map_shape =
    PLACEMENT_SHAPE(struct top_heat_map, heat_map_fields);

static const struct placement_field blocker_fields[] = {
    {PLACEMENT_VALUE(struct top_blocker, key)},
    {PLACEMENT_VALUE(struct top_blocker, waiting)},
};
static const struct placement_shape blocker_shape =
    PLACEMENT_SHAPE(struct top_blocker, blocker_fields);

static const struct placement_field contention_fields[] = {
    {PLACEMENT_LIST(struct top_contention, blockers, blocker_count, blocker_shape)},
    {PLACEMENT_OBJECT(struct top_contention, conflicts, top_heat_map_shape)},
};
const struct placement_shape top_contention_shape =
    PLACEMENT_SHAPE(struct top_contention, contention_fields);

static const struct placement_field figures_fields[] = {
    {PLACEMENT_OBJECT(struct top_figures, overview, overview_shape)},
    {PLACEMENT_OBJECT(struct top_figures, nodes, nodes_shape)},
    {PLACEMENT_OBJECT(struct top_figures, ranges, ranges_shape)},
    {PLACEMENT_OBJECT(struct top_figures, heat_map, top_heat_map_shape)},
    {PLACEMENT_OBJECT(struct top_figures, contention, top_contention_shape)},
};
const struct placement_shape top_figures_shape =
    PLACEMENT_SHAPE(struct top_figures, figures_fields);
