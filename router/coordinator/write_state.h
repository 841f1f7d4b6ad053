/* The life of a write at the coordinator, over all its attempts. Private to router/coordinator/.
 *
 * The state says who has the write, and so what moves it on. Its deadline ends it in any state.
 *
 *   state       the write                                       what moves it on
 *   ROUTING     is the core's: admitted, routed, sent, paused   the core (core/state.h)
 *   PARKED      is blocked in a wait queue                      that queue, or the end of its pause
 *   FORWARDING  is about to be sent to a batching proxy         the next flush of the router
 *   FORWARDED   is at the proxy                                 its answer, or an alarm
 *   QUEUED      is in a batch queue                             the flush of that queue
 *   BATCHED     is in a batch                                   the batch's transaction
 *   LEFT_OUT    is not applied by its batch, but has locks      likewise, once they are released
 *   COMMITTING  has a transaction of its own                    that transaction
 *   IN_DOUBT    has outlived a transaction without an outcome   nothing: it ends as UNKNOWN
 *
 * Invariants, which check.c verifies:
 * 1. Whatever the last column names is under way, or has its alarm set.
 * 2. The write's part is PART_HELD exactly in the states from FORWARDING to IN_DOUBT.
 * 3. The write has a transaction exactly while it is BATCHED, LEFT_OUT or COMMITTING.
 * 4. The write is `uncertain` while it is FORWARDED, BATCHED, COMMITTING or IN_DOUBT.
 * 5. A write that is IN_DOUBT is in no wait queue, so nobody waits for its deadline. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_WRITE_STATE_H
#define FLOTILLA_ROUTER_COORDINATOR_WRITE_STATE_H

#include <stdbool.h>

enum write_state {
    WRITE_ROUTING,
    WRITE_PARKED,
    WRITE_FORWARDING,
    WRITE_FORWARDED,
    WRITE_QUEUED,
    WRITE_BATCHED,
    WRITE_LEFT_OUT,
    WRITE_COMMITTING,
    WRITE_IN_DOUBT,
    WRITE_ENDED,
};

/* Whether the core leaves the write alone. */
static inline bool write_state_is_held(enum write_state state) {
    return state >= WRITE_FORWARDING && state <= WRITE_IN_DOUBT;
}

const char *write_state_name(enum write_state state);
/* The states that may follow, a bit each. */
unsigned write_state_successors(enum write_state state);
/* Moves to `next`. A transition that the table lacks stops the process. */
void write_state_enter(enum write_state *state, enum write_state next);

#endif
