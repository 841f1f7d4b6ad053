/* The search that all balancing schedulers share: for the steps that gain most (imbalance.h). */
#ifndef FLOTILLA_PLACEMENT_PLAN_BALANCE_H
#define FLOTILLA_PLACEMENT_PLAN_BALANCE_H

#include "placement/plan/round.h"

/* Brings the measure nearer to what nodes are due, those first that are furthest from it; does
 * nothing while it is even enough. */
void plan_level(struct plan_round *round, enum plan_scheduler scheduler, enum plan_measure measure);

#endif
