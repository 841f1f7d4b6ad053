/* The table holds these rules:
 *
 * 1. A write has one attempt at a time. The next begins from ROUTING, or from the batch queue once
 *    the last batch has left the write out.
 * 2. A write parks only between attempts, so it then holds no lock.
 * 3. A write whose outcome is in doubt is not tried again. */
#include "router/coordinator/write_state.h"

#include "base/assert.h"

#define TO(state) (1U << WRITE_##state)

static const struct {
    const char *name;
    unsigned successors; /* beside ENDED, which follows any other state */
} states[WRITE_ENDED + 1] = {
    [WRITE_ROUTING] = {"routing", TO(PARKED) | TO(FORWARDING) | TO(QUEUED) | TO(COMMITTING)},
    [WRITE_PARKED] = {"parked", TO(ROUTING)},
    [WRITE_FORWARDING] = {"forwarding", TO(FORWARDED) | TO(ROUTING)},
    [WRITE_FORWARDED] = {"forwarded", TO(ROUTING)},
    [WRITE_QUEUED] = {"queued", TO(BATCHED) | TO(ROUTING)},
    [WRITE_BATCHED] = {"batched", TO(LEFT_OUT) | TO(IN_DOUBT)},
    [WRITE_LEFT_OUT] = {"left out", TO(QUEUED) | TO(ROUTING)},
    [WRITE_COMMITTING] = {"committing", TO(ROUTING) | TO(IN_DOUBT)},
    [WRITE_IN_DOUBT] = {"in doubt", 0},
    [WRITE_ENDED] = {"ended", 0},
};

const char *write_state_name(enum write_state state) {
    return states[state].name;
}

unsigned write_state_successors(enum write_state state) {
    return state == WRITE_ENDED ? 0 : states[state].successors | TO(ENDED);
}

void write_state_enter(enum write_state *state, enum write_state next) {
    if ((write_state_successors(*state) >> next & 1) == 0)
        assert_fail_u64(__FILE__, __LINE__, "the write's transition is allowed", *state, next);
    *state = next;
}
