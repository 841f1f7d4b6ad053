/* The cluster as the planner is to see it (plan/plan.h), made of replicated records and of what
 * heartbeats have told, and whether that is everything.
 *
 * It is complete when every node that is there has reported all its replicas to this leader of
 * placement, and when the newest descriptor and a leader were once known of every range; a range
 * that nobody leads is waited for a short time only. From then on a range whose newest descriptor
 * is on its way counts as one whose replicas are changing: nothing new is begun there. */
#ifndef FLOTILLA_PLACEMENT_SURVEY_H
#define FLOTILLA_PLACEMENT_SURVEY_H

#include "base/containers/arena.h"
#include "placement/plan/plan.h"
#include "placement/state/settings.h"
#include "placement/state/state.h"
#include "placement/view/view.h"

/* What the ranges of one survey have shown so far. */
struct placement_survey_findings {
    bool unknown; /* the newest descriptor or the leader of a range */
    bool unled, under_replicated, orphans;
    uint64_t current; /* replicas on living nodes that have their range's newest epoch */
};

struct placement_survey {
    struct plan_view view;   /* its arrays are those below */
    struct plan_node *nodes; /* without those that are gone, but see `orphans` */
    struct plan_range *ranges;
    struct plan_rule *rules; /* [0]: where no rule is set */
    struct arena borders;    /* copies: the view borrows nothing from the state */
    uint32_t node_cap, range_cap;
    uint64_t began_us, silence_us;
    uint64_t wall_ms;    /* Unix time when it began, by which splits are kept; the caller sets it */
    uint32_t registered; /* nodes of the state when it began */
    uint64_t epoch_changes; /* of the view when it began */
    struct buf cursor;      /* the key at which it goes on */
    struct placement_survey_findings found;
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
/* Takes the nodes and the rules. `last`: the last whole survey, which may be the same object.
 * `silence_us`: who was not heard for so long is away. */
void placement_survey_begin(struct placement_survey *survey, const struct placement_survey *last,
                            const struct placement_state *state, struct placement_view *view,
                            const struct placement_settings *settings, uint64_t now_us,
                            uint64_t silence_us);
/* Takes up to `ranges_max` more ranges. False: the survey is whole. The view may change between
 * calls, and a range that exists throughout is taken once. The state's nodes and rules must not. */
bool placement_survey_more(struct placement_survey *survey, const struct placement_state *state,
                           struct placement_view *view, uint32_t ranges_max);
/* Nodes and rules only, for who looks at few ranges. */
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

/* symptoms.c: sets the ailments of the survey's nodes, and keeps them and their history in `view`.
 * `elapsed_ms`: since the last call. */
void placement_symptoms_judge(struct placement_survey *survey, struct placement_view *view,
                              uint64_t elapsed_ms);

#endif
