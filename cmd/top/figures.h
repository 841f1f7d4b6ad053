/* What `flotilla top` shows of the console's answers. A member has the name and the meaning of its
 * field in docs/console/api.md. What an answer does not tell is unknown or empty
 * (placement/report/decode.h). */
#ifndef FLOTILLA_CMD_TOP_FIGURES_H
#define FLOTILLA_CMD_TOP_FIGURES_H

#include "placement/report/decode.h"

struct top_finding {
    uint64_t node;
    const char *what, *advice;
};

struct top_range {
    uint64_t id;
    const char *start, *end, *availability;
    const uint64_t *nodes;
    size_t node_count;
    const struct placement_flag *live; /* in the order of `nodes` */
    size_t live_count;
    /* The overview's unavailable ranges lack the rest. */
    uint64_t leader_node;
    struct placement_decimal writes_per_s, reads_per_s, bytes;
};

struct top_availability {
    bool known;
    uint64_t no_majority, no_leader;
    const struct top_range *unavailable;
    size_t unavailable_count;
};

struct top_load {
    bool known;
    struct placement_decimal writes_per_s, reads_per_s, write_p50_us, write_p99_us;
    struct placement_decimal client_write_p50_us, client_write_p99_us;
    uint64_t nodes_missing;
};

struct top_node_name {
    uint64_t id;
    const char *name;
};

struct top_overview {
    bool known;
    const char *cluster_id;
    bool member_leads, healthy, insecure;
    struct top_availability availability;
    const struct top_finding *findings, *notes;
    size_t finding_count, note_count;
    struct placement_decimal nodes_alive, node_count, range_count, data_bytes, operators;
    struct top_load load;
    const struct top_node_name *node_names;
    size_t node_name_count;
};

struct top_activity {
    bool known;
    struct placement_decimal writes_per_s, reads_per_s, write_p99_us, processors, memory_bytes;
};

struct top_node {
    uint64_t id;
    const char *name, *state, *problem;
    bool alive, down;
    struct placement_decimal leaders, disk_free_bytes;
    struct top_activity activity;
};

struct top_nodes {
    bool known;
    uint64_t total;
    const struct top_node *nodes;
    size_t count;
};

struct top_ranges {
    bool known;
    const struct top_range *ranges;
    size_t count;
};

struct top_key {
    const char *key;
    uint64_t operations;
    struct placement_figure range;
    uint64_t ranges, leader_node;
    const char *leader_name;
    bool isolated, dedicated, rest;
};

struct top_column {
    uint64_t begin_ms, end_ms, nodes_missing;
};

struct top_heat_map {
    bool known;
    uint64_t operations;
    bool restricted;
    const struct top_key *hottest;
    size_t hottest_count;
    const struct top_column *columns;
    size_t column_count;
};

struct top_blocker {
    const char *key;
    uint64_t waiting;
};

struct top_contention {
    bool known;
    const struct top_blocker *blockers;
    size_t blocker_count;
    struct top_heat_map conflicts;
};

/* Only the overview is known while no member of placement leads. */
struct top_figures {
    struct top_overview overview;
    struct top_nodes nodes;
    struct top_ranges ranges;
    struct top_heat_map heat_map;
    struct top_contention contention;
};

extern const struct placement_shape top_figures_shape, top_heat_map_shape, top_contention_shape;

#endif
