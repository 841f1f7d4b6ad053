/* What the leading member does next about the others. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "placement/state/member_plan.h"

static struct placement_member_look looks[9];
static uint32_t look_count;
static struct placement_member_next next;

static void begin(void) {
    look_count = 0;
}

TestSuite(placement_member_plan, .init = begin);

static struct placement_member_look *add(bool voter, bool learner) {
    struct placement_member_look *look = &looks[look_count++];
    *look = (struct placement_member_look){.member_id = look_count,
                                           .recorded = true,
                                           .addressed = true,
                                           .voter = voter,
                                           .learner = learner,
                                           .heard = true,
                                           .caught = true};
    return look;
}

static void voters(uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        (void)add(true, false);
}

static struct placement_member_look *learner(void) {
    return add(false, true);
}

/* "+4 -2": what becomes of whom. */
static const char *plan(uint64_t self) {
    static char text[64];
    char *at = text;
    *at = '\0';
    placement_member_plan(looks, look_count, self, &next);
    if (next.step == PLACEMENT_STEP_ERASE) sprintf(text, "erase %d", (int)next.member_id);
    if (next.step == PLACEMENT_STEP_HAND_OVER) sprintf(text, "lead %d", (int)next.member_id);
    for (uint32_t i = 0; next.step == PLACEMENT_STEP_CHANGE && i < next.change.count; i++) {
        static const char signs[] = {'+', '-', '=', '~'};
        at += sprintf(at, "%s%c%d", i ? " " : "", signs[next.change.changes[i].kind],
                      (int)next.change.changes[i].id);
    }
    return text;
}

/* A newcomer listens first, and only when others can reach it. */
Test(placement_member_plan, newcomers_begin_as_learners) {
    voters(1);
    struct placement_member_look *newcomer = add(false, false);
    newcomer->addressed = false;
    cr_assert_str_eq(plan(1), "");
    newcomer->addressed = true;
    cr_assert_str_eq(plan(1), "~2");
}

/* 1+2, 2+1, 3+2: an even number of voters bears no more losses than one fewer. */
Test(placement_member_plan, voters_become_an_odd_number) {
    voters(1);
    (void)learner();
    cr_assert_str_eq(plan(1), "");
    (void)learner();
    cr_assert_str_eq(plan(1), "+2 +3");
    begin();
    voters(2);
    (void)learner();
    cr_assert_str_eq(plan(1), "+3");
    begin();
    voters(3);
    (void)learner();
    cr_assert_str_eq(plan(1), "");
    (void)learner();
    cr_assert_str_eq(plan(1), "+4 +5");
    begin();
    voters(5);
    (void)learner();
    (void)learner();
    cr_assert_str_eq(plan(1), "");
}

/* A voter without the log would count for nothing, and hold up every commit that needs it. */
Test(placement_member_plan, who_lacks_entries_is_not_promoted) {
    voters(2);
    struct placement_member_look *behind = learner();
    behind->caught = false;
    cr_assert_str_eq(plan(1), "");
    behind->caught = true;
    behind->heard = false;
    cr_assert_str_eq(plan(1), "");
}

/* One joint step: there is no moment with fewer voters than before. */
Test(placement_member_plan, who_stands_by_takes_the_place_of_who_leaves) {
    voters(3);
    (void)learner();
    looks[1].fate = PLACEMENT_MEMBER_REMOVED;
    cr_assert_str_eq(plan(1), "+4 -2");
}

/* The directory at its address is another: it waits for that one; a command does not wait. */
Test(placement_member_plan, who_was_replaced_goes_when_the_other_has_everything) {
    voters(3);
    looks[2].fate = PLACEMENT_MEMBER_REPLACED;
    looks[2].heard = false;
    cr_assert_str_eq(plan(1), "");
    learner()->caught = false;
    cr_assert_str_eq(plan(1), "");
    looks[3].caught = true;
    cr_assert_str_eq(plan(1), "+4 -3");
    look_count = 3;
    looks[2].fate = PLACEMENT_MEMBER_REMOVED;
    cr_assert_str_eq(plan(1), "-3");
}

/* A removal that was allowed may have become fatal since. */
Test(placement_member_plan, nobody_leaves_whose_vote_is_needed) {
    voters(3);
    looks[1].fate = PLACEMENT_MEMBER_REMOVED;
    looks[2].heard = false;
    cr_assert_str_eq(plan(1), "");
    cr_assert_not(placement_member_may_leave(looks, look_count, 2));
    cr_assert(placement_member_may_leave(looks, look_count, 3));
    looks[1].fate = PLACEMENT_MEMBER_FORCED;
    cr_assert_str_eq(plan(1), "-2");
}

/* With the change just committed, those who stay may need the leaver's answer. */
Test(placement_member_plan, a_leader_hands_over_before_it_goes) {
    voters(3);
    looks[0].fate = PLACEMENT_MEMBER_REMOVED;
    looks[1].heard = false;
    cr_assert_str_eq(plan(1), "lead 3");
    cr_assert_str_eq(plan(3), "");
    looks[1].heard = true;
    cr_assert_str_eq(plan(3), "-1");
    begin();
    voters(1);
    looks[0].fate = PLACEMENT_MEMBER_REMOVED;
    (void)learner();
    cr_assert_str_eq(plan(1), "+2");
}

Test(placement_member_plan, records_go_when_their_members_are_out) {
    voters(3);
    add(false, false)->fate = PLACEMENT_MEMBER_REMOVED;
    cr_assert_str_eq(plan(1), "erase 4");
}

Test(placement_member_plan, the_lead_goes_to_a_voter_that_stays_and_has_everything) {
    voters(3);
    looks[0].fate = PLACEMENT_MEMBER_REMOVED;
    looks[1].fate = PLACEMENT_MEMBER_REPLACED;
    looks[2].caught = false;
    cr_assert_str_eq(plan(1), "");
    learner()->fate = PLACEMENT_MEMBER_REPLACED;
    cr_assert_str_eq(plan(1), "-4", "others need not wait for the leader");
}

Test(placement_member_plan, a_learner_that_leaves_makes_nobody_vote) {
    voters(3);
    learner()->fate = PLACEMENT_MEMBER_REMOVED;
    (void)learner();
    cr_assert_str_eq(plan(1), "-4");
    cr_assert_str_eq(plan(5), "");
    cr_assert_str_eq(plan(9), "");
}

Test(placement_member_plan, who_stands_by_counts_as_one_voter_that_is_heard) {
    voters(3);
    looks[2].heard = false;
    learner()->caught = false;
    cr_assert_not(placement_member_may_leave(looks, look_count, 2));
    looks[3].caught = true;
    cr_assert(placement_member_may_leave(looks, look_count, 2));
    add(true, false)->heard = false;
    cr_assert_not(placement_member_may_leave(looks, look_count, 2));
}

Test(placement_member_plan, no_more_are_promoted_than_make_five) {
    voters(3);
    for (int i = 0; i < 3; i++)
        (void)learner();
    cr_assert_str_eq(plan(1), "+4 +5");
    looks[0].fate = looks[1].fate = PLACEMENT_MEMBER_REMOVED;
    cr_assert_str_eq(plan(1), "lead 3");
}

Test(placement_member_plan, a_member_that_is_behind_makes_no_majority_for_a_removal) {
    voters(3);
    looks[1].caught = false;
    cr_assert_not(placement_member_may_leave(looks, look_count, 3));
    cr_assert(placement_member_may_leave(looks, look_count, 2));
}
