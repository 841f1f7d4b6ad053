/* Placement's status and its answer about nodes, as their reader holds them. A member has the name
 * and the meaning of its field in the JSON (status_print.c, admin_print.c). Only the fields that a
 * program acts on are here. Texts are escaped as in the JSON, and are empty if there is none.
 *
 * A status that lacks a required field is `unreadable`. */
#ifndef FLOTILLA_PLACEMENT_REPORT_REPORT_H
#define FLOTILLA_PLACEMENT_REPORT_REPORT_H

#include "placement/messages.h"
#include "placement/report/decode.h"
#include "placement/service/node_names.h"
#include "placement/state/members.h"

struct placement_report_stall {
    bool unhealthy;
    struct placement_figure since_ms_ago;
    const char *cause, *what, *advice;
};

struct placement_report_problem {
    uint64_t range;
    const char *text;
};

/* What the reader has learnt by asking the nodes themselves. The reader writes it. */
struct placement_report_probe {
    bool answers;
    bool has_problem; /* it was asked, and does not serve */
    bool disk_at_reserve;
    bool lagging, unconfirmed; /* as a follower, by the word of any leader (range/drain.h) */
    const char *blocker; /* advice that names the holder of a lock for update there; or NULL */
};

struct placement_report_node {
    uint64_t id;
    const char *name, *labels, *address;
    const char *state; /* the one that placement wants */
    bool alive, down, set_back, unreported;
    uint64_t replicas, leaders;
    struct placement_figure seen_ms_ago, set_back_ms;
    struct placement_figure data_bytes, disk_free_bytes, disk_bytes, disk_full_ms;
    const char *unfit;
    struct placement_figure unfit_ms;
    const struct placement_report_stall *stalls;
    size_t stall_count;
    const struct placement_report_problem *problems;
    size_t problem_count;

    struct placement_report_probe probe;
};

struct placement_report_damage {
    uint64_t range, unreadable_node;
    struct placement_figure since_ms_ago;
};

struct placement_report_hold {
    const char *name, *kind, *state;
    struct placement_figure lag_ms;
};

struct placement_report_standby {
    bool known; /* the cluster is a standby */
    uint64_t lag_ms;
    const char *stopped, *stalled;
};

struct placement_report_last_range {
    bool known;
    uint64_t id;
    bool large, busy;
};

struct placement_report_alarms {
    bool known;
    struct placement_figure ranges_without_leader, ranges_under_replicated, problems_total;
    struct placement_figure clock_ahead_ms, members_silent;
};

struct placement_report_shortage {
    bool known; /* too few nodes would remain */
    uint64_t range, replicas, nodes, nodes_away;
    bool by_rule;
};

struct placement_report_advice {
    uint64_t node;
    const char *kind, *what, *advice;
    bool unhealthy;
};

struct placement_report_members {
    uint64_t silent, voting, behind;
};

/* A fault that the reader has found by itself. */
struct placement_report_trouble {
    const char *what, *advice;
};

/* Zeroed: it has no nodes, and may be decoded into or freed. */
struct placement_report {
    struct arena arena;     /* has the texts and lists */
    const char *unreadable; /* static: the name of a field that could not be read; NULL: none */

    /* Of both answers. In the answer about one node, the counts are of that node's ranges. */
    struct placement_report_node *nodes;
    size_t node_count;
    uint64_t ranges_without_leader, ranges_without_majority;
    const uint64_t *missing_nodes;
    size_t missing_node_count;

    /* Of a status. */
    uint64_t member, leader_member;
    struct placement_figure leader_ms;
    struct placement_figure range_version;
    struct placement_flag serves;
    bool born;
    uint64_t replication_factor, replicas_max;
    uint64_t ranges_under_replicated, problems_total, clock_ahead_ms;
    bool clock_unconfirmed;
    bool repair_paused;
    struct placement_figure replace_after_ms;
    const struct placement_report_advice *advice;
    size_t advice_count;
    uint64_t timestamp_lead_ms;
    bool timestamps_throttled;
    bool spread_leases;
    struct placement_report_last_range last_range;
    struct placement_report_alarms alarms_ms;
    uint64_t ranges_damaged;
    const struct placement_report_damage *damaged;
    size_t damaged_count;
    const struct placement_report_hold *holds;
    size_t hold_count;
    uint64_t policy_bytes, policy_bytes_max;
    const char *role, *successor;
    bool restoring, awaits_copy, drill;
    uint64_t node_with_newer_role;
    struct placement_report_standby standby;

    /* Of the answer about nodes. */
    struct placement_flag complete;
    uint64_t quorum_needs, isolation_needs;
    struct placement_report_shortage shortage;
    const struct placement_report_problem *waits;
    size_t wait_count;

    /* What the reader adds to a status, with the functions below. */
    struct placement_report_members members;
    struct placement_report_trouble *troubles;
    size_t trouble_count, trouble_cap;
};

extern const struct placement_shape placement_report_status_shape, placement_report_nodes_shape;

/* Each replaces what `report` held. Nothing borrows from `json`, which may be NULL. */
void placement_report_decode_status(struct placement_report *report, const cJSON *json);
void placement_report_decode_nodes(struct placement_report *report, const cJSON *json);
void placement_report_done(struct placement_report *report);

/* NULL: the report has no such node. */
struct placement_report_node *placement_report_find_node(const struct placement_report *report,
                                                         uint64_t node_id);
/* The node's name, or its id if it has none or is not in the report. */
struct placement_node_word placement_report_word(const struct placement_report *report,
                                                 uint64_t node_id);
/* For a command that is meant to be pasted: the id also if a shell would interpret the name. */
struct placement_node_word placement_report_argument(const struct placement_report *report,
                                                     uint64_t node_id);
/* The subject of the answer about one node; a blank node if the answer has none. */
const struct placement_report_node *placement_report_subject(const struct placement_report *report);
bool placement_report_node_is(const struct placement_report_node *node,
                              enum placement_node_state state);

/* Counts placement's members into `report`, and adds members_silent, members_voting and
 * members_behind to `status`. `list` NULL: no member has answered. */
void placement_report_count_members(struct placement_report *report,
                                    const struct placement_member_list *list, cJSON *status);
/* `what` is escaped and copied; `advice` is static. */
void placement_report_add_trouble(struct placement_report *report, struct slice what,
                                  const char *advice);

#endif
