/* The schedulers, one file each in schedulers/, in the order in which planner.c asks them. */
#ifndef FLOTILLA_PLACEMENT_PLAN_SCHEDULERS_H
#define FLOTILLA_PLACEMENT_PLAN_SCHEDULERS_H

#include "placement/plan/round.h"

/* loss.c: sets and clears planner->mass_loss, which holds back repairs and moves. */
void plan_judge_loss(struct plan_round *round);

void plan_repair(struct plan_round *round);
void plan_drain(struct plan_round *round);
void plan_rules(struct plan_round *round);
void plan_isolate(struct plan_round *round); /* a part of the scheduler `rules` */
void plan_merge(struct plan_round *round);
void plan_consolidate(struct plan_round *round); /* a part of the scheduler `merge` */
void plan_colocate(struct plan_round *round);
void plan_balance_leaders(struct plan_round *round);
void plan_relieve(struct plan_round *round);
void plan_hot(struct plan_round *round);
void plan_balance_replicas(struct plan_round *round);
void plan_few_peers(struct plan_round *round);

/* Before the only step of a person's merge, puts those that bring the range to the nodes of its
 * right neighbour. Returns why the two cannot be merged (static), or NULL. */
const char *plan_merge_align(const struct plan_view *view, uint32_t left,
                             struct plan_operator *operator_);

/* balance.c: the search that all balancing schedulers share: for the steps that gain most
 * (imbalance.h). */

/* Brings the measure nearer to what nodes are due, those first that are furthest from it; does
 * nothing while it is even enough. */
void plan_level(struct plan_round *round, enum plan_scheduler scheduler, enum plan_measure measure);

#endif
