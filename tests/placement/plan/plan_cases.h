/* Single decisions of the planner. Clusters and operators are written as short texts.
 *
 * Nodes, one letter each: u up, a away for a moment, l lost, f unfit, s slow, n new, d draining,
 * r removing, x removing and away, o overfull.
 * Ranges, between spaces: the ids of their nodes, the leader first; 0 is an unknown node. Behind an
 * id, ' marks a learner and * a joint configuration.
 * Operators, between spaces: the range and its steps. "1:+4-3>4" moves a replica of range 1 from
 * node 3 to node 4, which then leads; M is a merge, S a split. */
#ifndef FLOTILLA_TESTS_PLACEMENT_PLAN_CASES_H
#define FLOTILLA_TESTS_PLACEMENT_PLAN_CASES_H

#include "placement/plan/round.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/step.h"
#include "placement/plan/target.h"
#include "tests/placement/harness/tables.h"
#include "tests/placement/plan/plan_fixture.h"

extern struct cluster given;

/* Replaces the cluster. Its rule wants three replicas, and only this scheduler runs. */
void give(enum plan_scheduler scheduler, const char *nodes, const char *ranges);
/* The widest place of each node, as a digit. Replicas are spread over these. */
void give_zones(const char *zones);
void given_done(void);
/* The operators under way; valid until the next call. */
const char *given_operators(void);
/* The same after a round. */
const char *planned(void);
uint32_t given_problems(void);

#endif
