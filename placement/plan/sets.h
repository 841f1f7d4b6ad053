/* Sets of ranges that commit together: the connected components of the view's partners. */
#ifndef FLOTILLA_PLACEMENT_PLAN_SETS_H
#define FLOTILLA_PLACEMENT_PLAN_SETS_H

#include "placement/plan/plan.h"

/* A larger component is a workload for the whole cluster, and no set. */
#define PLAN_SET_RANGES_MAX 32u

struct plan_set {
    uint32_t count;                       /* at least two */
    uint32_t ranges[PLAN_SET_RANGES_MAX]; /* indices into the view, ascending */
};

/* The caller frees the result, which may be NULL if there is no set. */
struct plan_set *plan_sets_find(const struct plan_view *view, uint32_t *ret_count);

#endif
