/* The reads that judge a command's guards on versions, where memory cannot (version_guards.h).
 *
 * A walk may have millions of keys, so it stops after some work and goes on later, on any thread.
 * The command's replica applies nothing in between. Behind the guards, it searches the protected
 * keys that the command would clear without consent.
 *
 * Invariants:
 * 1. The verdict is that of the first guard that does not hold, with the first key that was written
 *    in it. It does not depend on where the walk has stopped, or on who went on with it.
 * 2. Unless its keys cost steps, a walk passes each key once, however many intervals have it. Only
 *    the interval that fails may pass some again.
 * 3. It keeps no value. */
#ifndef FLOTILLA_TXN_WALK_H
#define FLOTILLA_TXN_WALK_H

#include "txn/evaluate.h"

struct txn_overlay;

/* On all of a command's guards on versions. */
struct txn_verdict {
    enum txn_result result; /* DONE: they hold */
    uint32_t index;         /* of the guard that refuses; REFUSED_PROTECTED: of the clear */
    struct slice key;       /* the first one that was written in its interval; else empty */
};

/* A guard of the command, as the walk has to judge it. */
struct txn_walked_guard {
    uint32_t index;
    struct txn_guard guard; /* an interval may begin later than the command's */
    bool deleted_are_free;  /* where keys cost steps */
    bool is_protected;      /* `index` is that of a clear, which a key with a value refuses */
};

struct txn_walk_plan {
    const struct txn_span *span;
    uint64_t commit_ts; /* of the command */
    uint64_t steps_max; /* of the command; the walk ends once keys have cost more */
    const struct txn_walked_guard *guards; /* in the command's order */
    uint32_t count;
    struct txn_verdict otherwise; /* if all of them hold; it has no key */
};

/* Copies what it needs of the plan. */
struct txn_walk *txn_walk_new(const struct txn_walk_plan *plan);
void txn_walk_free(struct txn_walk *walk); /* NULL is fine */
uint64_t txn_walk_commit_ts(const struct txn_walk *walk);
bool txn_walk_is_over(const struct txn_walk *walk);

/* Does a turn's share of the work, within a round. BUSY: `view` lacks a row. What the walk has
 * found until then is kept. Adds its work to the round's `steps`. */
enum status txn_walk_in_round(struct txn_walk *walk, struct txn_overlay *overlay,
                              struct storage_engine *view, uint64_t *steps) MUST_CHECK;
/* Does a larger share, on any thread. The engine holds the state before the walk's command. */
enum status txn_walk_on(struct txn_walk *walk, struct storage_engine *engine) MUST_CHECK;

/* Of a walk that is over. The key is borrowed from it. */
struct txn_verdict txn_walk_verdict(const struct txn_walk *walk);
/* Likewise: stores the steps that the keys of each guard have cost, at the guard's index. */
void txn_walk_tell_steps(const struct txn_walk *walk, uint64_t *steps);
/* Likewise, before its command has written anything. */
void txn_walk_note_dead(const struct txn_walk *walk, struct txn_dead_spans *dead);

/* How a guard on one key's version ends, if that is the key's newest version. */
enum txn_result txn_version_guard_result(const struct txn_span *span, const struct txn_guard *guard,
                                         const struct mvcc_version *newest);

#endif
