/* A fence keeps new writers out of some intervals, so that a write which depends on all their keys
 * meets no further conflict. Since cluster version 6.
 *
 * It is a transaction of interval guards alone, which its owner rolls back in the end. Its id says
 * what it is:
 *
 *   id   "FENCE" ‖ 0xf1 0x07 0x11 ‖ 8 random bytes
 *
 * 1. Its prewrite judges nothing and meets no lock. It only takes locks of the kind INTERVAL.
 * 2. Its age is 0, so no prewrite waits for it. Its owner may therefore wait for the holders of the
 *    locks that were there before.
 * 3. Some writes pass all fences: a part of high priority, and a command of one range that has a
 *    *pass* among its guards. So the owners of fences do not wait for each other's fences.
 *    The commit of a transaction that has locked an interval has a pass, and the age 0. It passes
 *    locks for update too, whose holders may be waiting at its fence.
 * 4. Safety never rests on a fence. The owner's write has its guards, as it would without one.
 * 5. A fence whose guards have the version 1 *yields*: a leader may refuse it for the sake of
 * writes that wait at other fences (range/locks/fenced_writes.c). */
#ifndef FLOTILLA_TXN_LOCKS_FENCE_H
#define FLOTILLA_TXN_LOCKS_FENCE_H

#include "txn/locks/locks.h"
#include "txn/locks/priority.h"

#define TXN_FENCE_AGE 0U
#define TXN_FENCE_YIELDING_VERSION 1U
#define TXN_FENCE_ID_PREFIX "FENCE\xf1\x07\x11"
#define TXN_FENCE_ID_PREFIX_BYTES (sizeof(TXN_FENCE_ID_PREFIX) - 1)

static inline void txn_id_make_fence(struct txn_id *id) {
    for (size_t i = 0; i < TXN_FENCE_ID_PREFIX_BYTES; i++)
        id->bytes[i] = (uint8_t)TXN_FENCE_ID_PREFIX[i];
}

static inline bool txn_id_is_fence(const struct txn_id *id) {
    return memcmp(id->bytes, TXN_FENCE_ID_PREFIX, TXN_FENCE_ID_PREFIX_BYTES) == 0;
}

static inline bool txn_command_raises_fence(const struct txn_command *command) {
    return command->part && command->part->phase == TXN_PREWRITE && command->op_count == 0 &&
           txn_id_is_fence(&command->part->id);
}

static inline bool txn_fence_yields(const struct txn_command *fence) {
    return fence->guard_count > 0 && fence->guards->version == TXN_FENCE_YIELDING_VERSION;
}

/* A guard that always holds. Any key of the range that the user may read will do. */
static inline struct txn_guard txn_fence_pass(struct slice key) {
    return (struct txn_guard){.kind = TXN_GUARD_UNCHANGED, .key = key, .version = UINT64_MAX};
}

static inline bool txn_command_passes_fences(const struct txn_command *command) {
    if (command->part) return command->part->age < txn_age(TXN_PRIORITY_NORMAL, 0);
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (command->guards[i].kind == TXN_GUARD_UNCHANGED &&
            command->guards[i].version == UINT64_MAX)
            return true;
    return false;
}

/* Whether it is such a commit, or a part of one. */
static inline bool txn_command_holds_interval(const struct txn_command *command) {
    if (command->part) return command->part->age == TXN_FENCE_AGE;
    return txn_command_is_attempt(command) && txn_command_passes_fences(command);
}

/* As txn_locks_covering without `cut`, but it overlooks fences. It lies in locks.c. */
bool txn_locks_covering_but_fences(struct txn_locks *locks, struct slice start, struct slice key,
                                   struct arena *arena, struct txn_lock *ret_lock);

#endif
