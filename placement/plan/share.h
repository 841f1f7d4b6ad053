/* What each node is due.
 *
 * Of the ranges of a rule every node gets the same part, as far as that can be: replicas of a range
 * are spread over places as evenly as the places allow, one node has one replica of a range, and no
 * disk is planned to be filled above DISK_FRACTION. Shares that ignored this could not be reached,
 * and balancing would never come to rest. */
#ifndef FLOTILLA_PLACEMENT_PLAN_SHARE_H
#define FLOTILLA_PLACEMENT_PLAN_SHARE_H

#include "placement/plan/round.h"

/* Sets what each node is due of every measure, and its scales. */
void plan_share(struct plan_round *round);

#endif
