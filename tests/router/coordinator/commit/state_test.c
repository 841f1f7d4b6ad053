/* The table of the coordinator's transitions, judged by the rules of tests/models/transactions.pml
 * rather than by a second copy of it. */
#include "router/coordinator/commit/state.h"

#include <criterion/criterion.h>
#include <signal.h>

#include "base/log.h"

#define IN(state) (1u << COORDINATOR_##state)
#define OWNER COORDINATOR_OWNER
#define RECOVERER COORDINATOR_RECOVERER
#define GIVEN_UP (IN(GIVING_UP) | IN(ABANDONING) | IN(AWAITING_RANGE))
#define ROLLED_BACK (IN(ROLLING_BACK) | IN(AWAITING_RANGE))

/* The states to which one or more transitions lead from `from`, without entering `avoided`. */
static unsigned reach(enum coordinator_role role, unsigned from, unsigned avoided) {
    unsigned reached = 0;
    for (unsigned step = 0; step <= COORDINATOR_ENDED; step++)
        for (unsigned state = 0; state <= COORDINATOR_ENDED; state++)
            if ((from | reached) >> state & 1)
                reached |= coordinator_successors(role, state) & ~avoided;
    return reached;
}

Test(coordinator_state, owner_that_told_committed_never_asks_for_a_roll_back) {
    cr_assert_eq(reach(OWNER, IN(COMMITTED), 0) & (GIVEN_UP | IN(ABORTING)), 0);
}

Test(coordinator_state, who_asked_for_a_roll_back_commits_only_by_the_record) {
    for (enum coordinator_role role = OWNER; role <= RECOVERER; role++) {
        unsigned reached = reach(role, GIVEN_UP | IN(ABORTING), 0);
        cr_assert_eq(reached & (IN(COMMITTED) | IN(COMMITTING)), 0);
        cr_assert_neq(reached & IN(RECORDED), 0);
    }
}

Test(coordinator_state, recoverer_never_gives_up_nor_tells_a_commit_nor_forgets) {
    unsigned forbidden = GIVEN_UP | IN(PREWRITING) | IN(COMMITTED) | IN(FORGETTING);
    cr_assert_eq(reach(RECOVERER, IN(NEW), 0) & forbidden, 0);
}

Test(coordinator_state, commit_is_recorded_then_released_then_forgotten) {
    for (enum coordinator_role role = OWNER; role <= RECOVERER; role++)
        cr_assert_eq(reach(role, IN(NEW), IN(RECORDED)) & IN(RELEASING), 0);
    cr_assert_eq(reach(OWNER, IN(NEW), IN(RELEASING)) & IN(FORGETTING), 0);
    cr_assert_eq(reach(OWNER, IN(NEW), IN(RELEASED)) & IN(FORGETTING), 0);
}

Test(coordinator_state, recorded_outcome_is_final) {
    for (enum coordinator_role role = OWNER; role <= RECOVERER; role++) {
        unsigned clean_up = IN(RELEASING) | IN(RELEASED) | IN(FORGETTING) | IN(ENDED);
        cr_assert_eq(reach(role, IN(RECORDED), 0) & ~clean_up, 0);
        cr_assert_eq(reach(role, ROLLED_BACK, 0), IN(ENDED));
    }
}

Test(coordinator_state, every_state_is_used_and_leads_to_the_end) {
    unsigned used = 0;
    for (enum coordinator_role role = OWNER; role <= RECOVERER; role++) {
        unsigned reached = IN(NEW) | reach(role, IN(NEW), 0);
        for (unsigned state = 0; state < COORDINATOR_ENDED; state++)
            cr_assert_eq((reach(role, 1u << state, 0) & IN(ENDED)) != 0, reached >> state & 1,
                         "role %d, state %u", role, state);
        cr_assert_eq(reach(role, IN(ENDED), 0), 0);
        used |= reached;
    }
    cr_assert_eq(used, 2 * IN(ENDED) - 1);
}

Test(coordinator_state, forbidden_transition_stops_the_process, .signal = SIGABRT) {
    enum coordinator_state state = COORDINATOR_CHECKING;
    log_set_level(LOG_NONE);
    coordinator_state_enter(&state, RECOVERER, COORDINATOR_GIVING_UP);
}
