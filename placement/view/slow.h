/* Which nodes are slow: those whose syncs have long taken several times as long as most others'.
 * The measure is the median, so that an overloaded cluster has no slow nodes, and at most half of
 * the nodes look slow at a time. Volatile; on the driver's thread. */
#ifndef FLOTILLA_PLACEMENT_SLOW_H
#define FLOTILLA_PLACEMENT_SLOW_H

#include "placement/plan/plan.h"
#include "placement/view/view.h"

/* Sets `slow` in `nodes`, and keeps their history in `view`. `elapsed_ms`: since the last call. */
void placement_slow_judge(struct plan_node *nodes, uint32_t count, struct placement_view *view,
                          uint64_t elapsed_ms);

#endif
