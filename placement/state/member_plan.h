/* What the leading member does next so that the Raft configuration follows the members' records. A
 * pure function: the same look gives the same step.
 *
 * Rules:
 * 1. Who has a record and an address is let in as a learner, and gets everything.
 * 2. Learners that have everything are promoted when that makes the number of voters odd: 1+2, 2+1,
 *    3+2. One too many stands by.
 * 3. A voter that leaves is replaced, in one joint step, by one that stands by. Who was replaced at
 *    its address leaves only then; who was removed by command leaves alone if need be.
 * 4. Nobody removes himself: the lead is handed over first.
 * 5. No step leaves a configuration whose majority is not heard (unless a person said so). */
#ifndef FLOTILLA_PLACEMENT_MEMBER_PLAN_H
#define FLOTILLA_PLACEMENT_MEMBER_PLAN_H

#include "placement/state/members.h"
#include "raft/raft.h"

struct placement_member_look {
    uint64_t member_id;
    bool recorded;  /* founders have none until they have said who they are */
    bool addressed; /* its address is known */
    enum placement_member_fate fate;
    bool voter, learner;
    bool heard;  /* lately; the leading member itself too */
    bool caught; /* has nearly all of the log */
};

enum placement_member_step {
    PLACEMENT_STEP_NONE,
    PLACEMENT_STEP_CHANGE, /* of the configuration */
    PLACEMENT_STEP_ERASE,  /* the record of who has left */
    PLACEMENT_STEP_HAND_OVER,
};

struct placement_member_next {
    enum placement_member_step step;
    struct raft_conf_change change; /* CHANGE */
    uint64_t member_id;             /* ERASE: whose; HAND_OVER: to whom */
};

void placement_member_plan(const struct placement_member_look *looks, uint32_t count, uint64_t self,
                           struct placement_member_next *ret_next);
/* The voters that would be left without `leaving` still have a majority that is heard, when
 * whoever stands by takes its place. */
bool placement_member_may_leave(const struct placement_member_look *looks, uint32_t count,
                                uint64_t leaving);

#endif
