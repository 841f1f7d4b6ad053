/* The cluster as the planner is to see it (plan/plan.h), made of replicated records and of what
 * heartbeats have told, and whether that is everything.
 *
 * It is complete when every node that is there has reported all its replicas to this leader of
 * placement, and when the newest descriptor and a leader were once known of every range; a range
 * that nobody leads is waited for a short time only. From then on a range whose newest descriptor
 * is on its way counts as one whose replicas are changing: nothing new is begun there. */
#ifndef FLOTILLA_PLACEMENT_SURVEY_H
#define FLOTILLA_PLACEMENT_SURVEY_H

#include "placement/plan/plan.h"
#include "placement/state/settings.h"
#include "placement/state/state.h"
#include "placement/view/view.h"

struct placement_survey {
    struct plan_view view;   /* its arrays are those below */
    struct plan_node *nodes; /* without those that are gone, but see `orphans` */
    struct plan_range *ranges;
    struct plan_rule *rules; /* [0]: where no rule is set */
    uint32_t node_cap, range_cap;
    uint64_t number;       /* of surveys taken */
    bool settled;          /* every range was known once */
    uint64_t reported_us;  /* since when all nodes have reported; 0: they have not */
    uint64_t missing_node; /* one that has not; 0: none */
    bool all_current;      /* every node is there, and none has a replica that is outdated */
    /* A range has a replica on a forgotten node: a move ended that placement had not heard of. The
     * next survey shows forgotten nodes as dead and being removed, so that it is repaired. */
    bool orphans;
};

/* Zeroes are an empty one. */
void placement_survey_done(struct placement_survey *survey);
/* `silence_us`: who was not heard for so long is away. */
void placement_survey_take(struct placement_survey *survey, const struct placement_state *state,
                           struct placement_view *view, const struct placement_settings *settings,
                           uint64_t now_us, uint64_t silence_us);
/* The same of nodes and rules only, for who looks at few ranges. */
void placement_survey_nodes(struct placement_survey *survey, const struct placement_state *state,
                            struct placement_view *view, const struct placement_settings *settings,
                            uint64_t now_us, uint64_t silence_us);
/* Fills `row`. False: its newest descriptor, or who leads it, is not known and may be soon. */
bool placement_survey_range(const struct placement_survey *survey,
                            const struct placement_state *state,
                            const struct placement_view_range *range,
                            const struct placement_descriptor *descriptor, struct plan_range *row);

/* "zone=a" as a level, from 1 on, and a place of it. False: no such level is in use. */
bool placement_survey_place(const struct placement_settings *settings, struct slice label,
                            uint32_t *ret_level, uint32_t *ret_place);

/* slow.c: which nodes are slow: those whose syncs have long taken several times as long as most
 * others'. The measure is the median, so that an overloaded cluster has no slow nodes, and at most
 * half of the nodes look slow at a time. Volatile; on the driver's thread. */

/* Sets `slow` in `nodes`, and keeps their history in `view`. `elapsed_ms`: since the last call. */
void placement_slow_judge(struct plan_node *nodes, uint32_t count, struct placement_view *view,
                          uint64_t elapsed_ms);

#endif
