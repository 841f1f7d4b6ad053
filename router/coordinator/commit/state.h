/* The life of a transaction at its coordinator. Private to router/coordinator/.
 *
 * A state is one round of questions, and ends when the last of them is answered. In the three
 * states that linger no question is open: the next round waits for a request to travel with. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_STATE_H
#define FLOTILLA_ROUTER_COORDINATOR_STATE_H

#include <stdbool.h>

/* It never changes, and decides which transitions are allowed. */
enum coordinator_role {
    COORDINATOR_OWNER,     /* this router began the transaction */
    COORDINATOR_RECOVERER, /* it has met a lock of another router's */
};

enum coordinator_state {
    COORDINATOR_NEW,
    /* ---- undecided ---- */
    COORDINATOR_PREWRITING,    /* every participant is asked to lock its keys */
    COORDINATOR_PUSHING,       /* the anchor is asked whether the owner is alive */
    COORDINATOR_PUSHING_AGAIN, /* once more, when the time to live that was left is over */
    COORDINATOR_CHECKING,      /* participants that did not answer are asked whether they locked */
    COORDINATOR_GIVING_UP,     /* a range has stalled; the open questions end (stall.c) */
    /* ---- the anchor is asked to record a decision, and has the last word ---- */
    COORDINATOR_COMMITTED, /* lingers: all have locked, and the client was told */
    COORDINATOR_COMMITTING,
    COORDINATOR_ABORTING,
    COORDINATOR_ABANDONING, /* as ABORTING, after giving up */
    /* ---- the anchor has recorded a commit ---- */
    COORDINATOR_RECORDED,   /* lingers */
    COORDINATOR_RELEASING,  /* locks become versions */
    COORDINATOR_RELEASED,   /* lingers */
    COORDINATOR_FORGETTING, /* the anchor hears that nobody can ask any more */
    /* ---- it has recorded a roll-back ---- */
    COORDINATOR_ROLLING_BACK,   /* locks are removed */
    COORDINATOR_AWAITING_RANGE, /* likewise after giving up; the client waits for the stalled one */
    COORDINATOR_ENDED,          /* whoever meets a lock that is left goes on */
};

static inline bool coordinator_state_undecided(enum coordinator_state state) {
    return state <= COORDINATOR_GIVING_UP;
}

/* The states that may follow, a bit each. */
unsigned coordinator_successors(enum coordinator_role role, enum coordinator_state state);
/* Moves to `next`. A transition that the role may not make stops the process. */
void coordinator_state_enter(enum coordinator_state *state, enum coordinator_role role,
                             enum coordinator_state next);

#endif
