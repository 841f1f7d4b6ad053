/* The verdict on a cluster: what is wrong, where, since when, and what to do. `flotilla admin
 * status`, the console and `flotilla top` all show this one.
 *
 * In JSON: findings: [{kind, node (0: none in particular), what, advice, since_ms_ago,
 * since_at_least}], notes: [{kind, node, what, advice}], healthy. */
#ifndef FLOTILLA_PLACEMENT_REPORT_HEALTH_H
#define FLOTILLA_PLACEMENT_REPORT_HEALTH_H

#include "placement/report/finding_kinds.h"
#include "placement/report/report.h"

struct placement_finding {
    enum placement_kind kind;
    uint64_t node_id;      /* 0: it concerns no node in particular */
    const char *node_name; /* its name, or else its id and address; NULL without a node */
    const char *what, *advice;
    struct placement_figure since_ms_ago; /* not of a note */
    bool since_at_least;                  /* it may have begun earlier, when nobody was looking */
};

struct placement_findings {
    struct placement_finding *items;
    size_t count, cap;
};

/* Zeroed: nothing was judged, and so it is not healthy. It borrows nothing from a report. */
struct placement_health {
    bool healthy;
    struct placement_findings findings;
    struct placement_findings notes; /* they do not count against health */
    uint64_t at_ms;                  /* steady clock */
    struct arena arena;              /* has the texts */
};

/* Replaces the verdict in `health` by that on `status`, to which the reader has added its probes
 * and the members. A finding that placement cannot date is counted on from the previous verdict. */
void placement_health_judge(struct placement_health *health, const struct placement_report *status,
                            uint64_t now_ms);
void placement_health_done(struct placement_health *health);

/* health_print.c */
void placement_health_print(const struct placement_health *health, struct buf *lines);
void placement_health_add_json(const struct placement_health *health, cJSON *object);

/* Whether a node that serves has yet to show that it is caught up. That is so for a moment after
 * every split and change of a leader. */
bool placement_is_any_node_unconfirmed(const struct placement_report *status);

/* Whether placement hears and accepts the node, and the reader found it serving. */
bool placement_node_is_healthy(const struct placement_report_node *node);

/* One word for a node in a list, from what the console tells of it. */
enum placement_node_condition {
    PLACEMENT_CONDITION_SERVING,
    PLACEMENT_CONDITION_FAILING, /* placement hears it, but it does not serve */
    PLACEMENT_CONDITION_LATE,
    PLACEMENT_CONDITION_DOWN,
};

struct placement_node_signs {
    bool alive, down, has_problem;
};

enum placement_node_condition placement_node_condition(struct placement_node_signs signs);

#endif
