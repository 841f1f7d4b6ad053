/* What this member has promised to leaders, remembered over restarts (raft/README.md, L5).
 *
 * A member that starts keeps still for the longest promise that an earlier process may have given.
 * That is PLACEMENT_PROMISE_USUAL_US unless a record says more. The record is on disk before a
 * longer promise is given, and is lowered only when all longer promises are over.
 *
 * STORAGE_META, key 0x00 ‖ 'e':  version u8 (1) ‖ microseconds varint */
#ifndef FLOTILLA_PLACEMENT_PROMISE_H
#define FLOTILLA_PLACEMENT_PROMISE_H

#include "base/slice.h"
#include "base/status.h"

#define PLACEMENT_PROMISE_USUAL_US 150000u

struct placement_driver;

struct placement_promise {
    uint64_t grace_us;     /* what earlier processes may have promised */
    uint64_t lowers_at_us; /* when the record falls to the own time-out; 0: it is no higher */
};

/* Before the Raft core starts. IO, NO_SPACE, CORRUPTION: `error` says what and the way out. */
enum status placement_promise_open(struct placement_driver *driver, struct buf *error) MUST_CHECK;
/* Once the core has started, and then in every turn. */
void placement_promise_follow(struct placement_driver *driver);

#endif
