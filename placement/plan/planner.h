/* What the planner remembers from round to round. Known to placement/plan/ only. */
#ifndef FLOTILLA_PLACEMENT_PLAN_PLANNER_H
#define FLOTILLA_PLACEMENT_PLAN_PLANNER_H

#include "base/containers/hashmap.h"
#include "placement/plan/heat.h"
#include "placement/plan/memory.h"
#include "placement/plan/plan.h"

/* An operator under way, and where its range stands in the view of this round. */
struct plan_entry {
    struct idmap_node by_range;
    struct plan_operator operator_;
    uint32_t range; /* index into the view's ranges; PLAN_NOWHERE: not there */
};

/* Whether a measure is being evened out. Begun only when it is clearly uneven, and ended when
 * little is left or nothing helps, so that small changes of load and size move nothing. */
struct plan_unrest {
    bool on;
    double accepted;         /* an unevenness that nothing helped against: it has to grow, or … */
    uint64_t accepted_ended; /* … some operator to end after this one, or … */
    uint32_t accepted_held;  /* … fewer ranges to be held by colocation, or … */
    uint64_t accepted_ms;    /* … some time to pass after this, until it is tried again */
};

/* What few_peers.c remembers. */
struct plan_gathering {
    bool on;                /* a node had too many peers, and not all have few enough yet */
    uint32_t least_excess;  /* peers beyond that, over all nodes: the fewest since it began */
    uint32_t moves_in_vain; /* since they were so few */
    uint64_t members;       /* a hash of the nodes that stay */
    uint64_t next_ms;       /* nothing is looked at before */
    uint32_t node;          /* that had its turn last */
};

struct planner {
    uint64_t next_operator_id;
    uint64_t rounds, first_round_ms;
    uint64_t now_ms; /* of the last round */
    struct idmap by_range;
    struct plan_entry **entries; /* owned; ascending by operator id */
    uint32_t entry_count, entry_cap;

    struct plan_ended ended[PLAN_ENDED_MAX]; /* a ring: ended_total says where it is */
    uint64_t ended_total;

    struct plan_problem problems[PLAN_PROBLEMS_MAX];
    uint32_t problem_count, problem_total;

    struct plan_isolated isolated[PLAN_ISOLATED_MAX + 1]; /* by plan_range.isolated; 0 is unused */
    uint64_t isolated_stamp; /* of the view that they are of; 0: none */

    struct plan_memory memory;
    struct plan_heats heats;
    struct plan_unrest unrest[4]; /* by enum plan_measure */
    struct plan_gathering gathering;
    uint64_t eligibility;     /* a hash of which nodes and ranges the last round could use */
    bool mass_loss;           /* loss.c */
    uint64_t several_lost_ms; /* when more than one node was missing last */
    /* Where rules.c goes on, so that a rule that cannot be met holds up no other. */
    uint32_t next_ruled_range;
};

/* ---- operators.c ---- */

/* Takes over `operator_`, gives it an id and its times. The range has none. */
struct plan_entry *plan_operators_add(struct planner *planner,
                                      const struct plan_operator *operator_);
/* The same for one that has both; its id is the highest so far. */
struct plan_entry *plan_operators_keep(struct planner *planner,
                                       const struct plan_operator *operator_);
/* Leaves no trace. The operator's key stays the caller's. */
void plan_operators_remove(struct planner *planner, struct plan_entry *entry);
void plan_operators_end(struct planner *planner, struct plan_entry *entry, enum plan_end end,
                        const char *why);
struct plan_entry *plan_operators_of(const struct planner *planner, uint64_t range_id);
struct plan_entry *plan_operators_find(const struct planner *planner, uint64_t operator_id);
/* The node that leads the range once its operator has ended. */
uint32_t plan_operators_next_leader(const struct planner *planner, const struct plan_view *view,
                                    uint32_t range);
void plan_operators_done(struct planner *planner);

/* ---- problems.c ---- */

void plan_problem(struct planner *planner, uint64_t node_id, uint64_t range_id, const char *format,
                  ...) __attribute__((format(printf, 4, 5)));

#endif
