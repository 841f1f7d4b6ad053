/* What a person or placement wants of a range's replicas, and the next step towards it from where
 * the range stands now. A pure function: whoever asks looks at the range, takes one step, and looks
 * again. So a move that was interrupted anywhere, or whose last step has an unknown outcome, goes
 * on from the descriptor and from nothing else. */
#ifndef FLOTILLA_RANGE_REPLICA_GOAL_H
#define FLOTILLA_RANGE_REPLICA_GOAL_H

#include "range/protocol/request.h"
#include "range/protocol/unfit_nodes.h"

/* Node `to` shall have a voter, node `from` no replica; 0: none such. At least one is not 0, and
 * they differ. */
struct range_replica_goal {
    uint64_t to, from;
    bool force; /* a removal may leave the range one failure from standing still */
    const struct range_unfit_nodes *unfit; /* that get the leadership last; may be NULL */
};

enum range_replica_step_kind {
    RANGE_STEP_DONE,     /* the goal is reached */
    RANGE_STEP_REFUSED,  /* it cannot be reached: text */
    RANGE_STEP_UNSAFE,   /* not while others are away; refused if it stays so: text */
    RANGE_STEP_WAIT,     /* the range does something by itself first: text */
    RANGE_STEP_TRANSFER, /* leadership to `transfer_to` */
    RANGE_STEP_CHANGE,   /* `changes`, as one */
};

struct range_replica_step {
    enum range_replica_step_kind kind;
    uint64_t transfer_to;
    uint32_t change_count;
    struct range_replica_change changes[2];
    char text[256]; /* what the step is, for people */
};

void range_replica_goal_next(const struct range_replica_goal *goal,
                             const struct range_replicas *now, struct range_replica_step *ret_step);

const char *range_replica_role_name(enum range_replica_role role);
/* Of a replica; NULL: the leader has not told. */
const struct range_replica_progress *
range_replica_progress_of(const struct range_replicas *now,
                          const struct range_replica_ref *replica);
uint64_t range_replica_lag(const struct range_replicas *now,
                           const struct range_replica_progress *progress);

#endif
