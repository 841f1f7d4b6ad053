/* The tables hold these rules of tests/models/transactions.pml, each with its broken variant:
 *
 * 1. An owner that has told "committed" never gives up (GIVES_UP_AFTER_TELLING_ITS_CLIENT).
 * 2. An owner that has given up commits only if the anchor says so (COMMITS_AFTER_GIVING_UP).
 * 3. A recoverer never gives up (RECOVERY_GIVES_UP).
 * 4. A recoverer acts on a commit only when it is recorded (RECOVERY_ACTS_BEFORE_THE_RECORD).
 *
 * And only the owner forgets: a recoverer cannot know whether it still wants the outcome. */
#include "router/coordinator/commit/state.h"

#include "base/assert.h"

#define TO(state) (1u << COORDINATOR_##state)
/* The anchor has told the outcome. */
#define TO_OUTCOME (TO(RECORDED) | TO(ROLLING_BACK))
#define TO_OUTCOME_GIVEN_UP (TO(RECORDED) | TO(AWAITING_RANGE))

static const unsigned owner[COORDINATOR_ENDED + 1] = {
    [COORDINATOR_NEW] = TO(PREWRITING) | TO(GIVING_UP) | TO(ENDED),
    [COORDINATOR_PREWRITING] =
        TO(COMMITTED) | TO(ABORTING) | TO(CHECKING) | TO(GIVING_UP) | TO(ROLLING_BACK) | TO(ENDED),
    [COORDINATOR_CHECKING] =
        TO(COMMITTED) | TO(ABORTING) | TO(CHECKING) | TO(GIVING_UP) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_GIVING_UP] = TO(ABANDONING) | TO_OUTCOME_GIVEN_UP | TO(ENDED),
    [COORDINATOR_COMMITTED] = TO(COMMITTING),
    [COORDINATOR_COMMITTING] = TO(COMMITTING) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_ABORTING] = TO(ABORTING) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_ABANDONING] = TO(ABANDONING) | TO_OUTCOME_GIVEN_UP | TO(ENDED),
    [COORDINATOR_RECORDED] = TO(RELEASING),
    [COORDINATOR_RELEASING] = TO(RELEASED) | TO(ENDED),
    [COORDINATOR_RELEASED] = TO(FORGETTING),
    [COORDINATOR_FORGETTING] = TO(ENDED),
    [COORDINATOR_ROLLING_BACK] = TO(ENDED),
    [COORDINATOR_AWAITING_RANGE] = TO(ENDED),
};

static const unsigned recoverer[COORDINATOR_ENDED + 1] = {
    [COORDINATOR_NEW] = TO(PUSHING),
    [COORDINATOR_PUSHING] =
        TO(PUSHING_AGAIN) | TO(COMMITTING) | TO(CHECKING) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_PUSHING_AGAIN] = TO(COMMITTING) | TO(CHECKING) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_CHECKING] = TO(COMMITTING) | TO(ABORTING) | TO(CHECKING) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_COMMITTING] = TO(COMMITTING) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_ABORTING] = TO(ABORTING) | TO_OUTCOME | TO(ENDED),
    [COORDINATOR_RECORDED] = TO(RELEASING),
    [COORDINATOR_RELEASING] = TO(ENDED),
    [COORDINATOR_ROLLING_BACK] = TO(ENDED),
};

unsigned coordinator_successors(enum coordinator_role role, enum coordinator_state state) {
    return role == COORDINATOR_OWNER ? owner[state] : recoverer[state];
}

void coordinator_state_enter(enum coordinator_state *state, enum coordinator_role role,
                             enum coordinator_state next) {
    if ((coordinator_successors(role, *state) >> next & 1) == 0)
        assert_fail_u64(__FILE__, __LINE__, "the transition is allowed", *state, next);
    *state = next;
}
