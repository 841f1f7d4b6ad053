/* The table of a write's transitions, judged by its rules rather than by a second copy of it. */
#include "router/coordinator/write_state.h"

#include <criterion/criterion.h>
#include <signal.h>

#include "base/log.h"

#define IN(state) (1U << WRITE_##state)
/* An attempt may yet apply the write. */
#define OPEN (IN(FORWARDED) | IN(BATCHED) | IN(COMMITTING))

/* The states to which one or more transitions lead from `from`, without entering `avoided`. */
static unsigned reach(unsigned from, unsigned avoided) {
    unsigned reached = 0;
    for (unsigned step = 0; step <= WRITE_ENDED; step++)
        for (unsigned state = 0; state <= WRITE_ENDED; state++)
            if ((from | reached) >> state & 1) reached |= write_state_successors(state) & ~avoided;
    return reached;
}

Test(write_state, a_write_has_one_attempt_at_a_time) {
    cr_assert_eq(reach(OPEN, IN(ROUTING) | IN(LEFT_OUT)) & OPEN, 0);
}

Test(write_state, a_batched_write_is_tried_again_only_if_it_was_left_out) {
    cr_assert_eq(reach(IN(BATCHED), IN(LEFT_OUT)), IN(IN_DOUBT) | IN(ENDED));
}

Test(write_state, a_write_that_was_left_out_is_in_doubt_only_after_another_attempt) {
    cr_assert_eq(reach(IN(LEFT_OUT), OPEN) & IN(IN_DOUBT), 0);
}

Test(write_state, a_write_parks_only_between_attempts) {
    cr_assert_eq(reach(~IN(ROUTING), IN(ROUTING)) & IN(PARKED), 0);
}

Test(write_state, a_write_in_doubt_is_not_tried_again) {
    cr_assert_eq(reach(IN(IN_DOUBT), 0), IN(ENDED));
}

Test(write_state, every_state_is_used_and_may_meet_the_deadline) {
    cr_assert_eq(reach(IN(ROUTING), 0), 2 * IN(ENDED) - 1);
    for (unsigned state = 0; state < WRITE_ENDED; state++)
        cr_assert(write_state_successors(state) & IN(ENDED), "%s", write_state_name(state));
    cr_assert_eq(write_state_successors(WRITE_ENDED), 0);
}

Test(write_state, forbidden_transition_stops_the_process, .signal = SIGABRT) {
    enum write_state state = WRITE_FORWARDED;
    log_set_level(LOG_NONE);
    write_state_enter(&state, WRITE_QUEUED);
}
