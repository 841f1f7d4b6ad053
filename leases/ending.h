/* The guards and operations with which a hold ends, whoever ends it. Nothing here sends.
 * Folder-private. A function that appends needs lease_ending_room in both of the command's arrays.
 */
#ifndef FLOTILLA_LEASES_ENDING_H
#define FLOTILLA_LEASES_ENDING_H

#include "leases/rows.h"
#include "txn/safeguards.h"

#define LEASE_IMPOSSIBLE_VERSION 1U /* no row has it */

#define LEASE_NO_ADD UINT32_MAX /* in place of the position of a timer's add */

/* What a give-back goes without. The arrays follow the timer's adds. */
struct lease_waiver {
    bool steps;
    bool entries[LEASE_HOLD_ADDS_MAX]; /* in the journal */
    /* The add has `give_back_if_exists`, and its key was absent after the reservation. The amount
     * went with that key, so it stays dropped even if the key comes back. */
    bool adds[LEASE_HOLD_ADDS_MAX];
};

static inline uint32_t lease_ending_room(const struct lease_timer *timer) {
    return LEASE_HOLD_END_OPS + timer->add_count + timer->step_count + timer->on_release.count +
           timer->on_lapse.count;
}

/* Whether a refusal's index is that of an operation. */
static inline bool lease_refusal_is_of_op(enum txn_result result) {
    return (result >= TXN_REFUSED_EXISTS && result <= TXN_REFUSED_BOUND) ||
           (result >= TXN_REFUSED_MISSING && result <= TXN_REFUSED_JOURNAL_BOUND);
}

static inline bool lease_confirms_part(const struct lease_request *request) {
    return request->keep.count > 0 || request->keeps_amount;
}

/* Holds while the hold that was read is open. `marker_version` is of the same moment as the timer,
 * and matters only if that is plain. */
struct txn_guard lease_ending_guard(struct arena *arena, int64_t id,
                                    const struct lease_timer *timer, uint64_t marker_version);
/* Appends the end of the request's hold, the give-back of what is not kept, and the steps. Of the
 * request only the amounts count. False: they do not fit the hold, or the command already writes a
 * key that a step inserts. */
bool lease_ending_confirm(struct txn_command *command, struct arena *arena, int64_t id,
                          const struct lease_timer *timer, const struct lease_request *request,
                          const struct lease_waiver *waiver, struct buf *error);

/* An insert would become the anchor, so it is appended as a put with a guard. The adds are escrows,
 * so that they leave no numbers in the outcome. */
void lease_ending_add_steps(struct txn_command *command, struct lease_steps steps);
/* That guard cannot see the operations before it. False: one of `earlier` writes such a key, and a
 * sentence is appended to `error`, unless that is NULL. */
bool lease_ending_may_follow(struct lease_steps earlier, struct lease_steps steps,
                             struct buf *error);

/* Whether a write with these operations has failed as the safeguards make it fail. */
static inline bool lease_ending_met_safeguards(const struct router_reply *reply,
                                               struct lease_steps sent) {
    return reply->code == ROUTER_INVALID && reply->reason != REASON_STANDBY &&
           txn_ops_lacking_consent(sent.ops, sent.count);
}

/* In whose name a give-back is sent. Steps go in the owner's, since only their nodes can tell
 * whether they would block a journal. Without steps it is the router's, which nobody denies. */
static inline struct slice lease_ending_user(const struct lease_env *env,
                                             const struct lease_timer *timer,
                                             struct lease_steps steps,
                                             const struct lease_waiver *waiver) {
    return env->has_users && steps.count > 0 && !waiver->steps ? timer->owner : SLICE_EMPTY;
}

/* Appends the timer's adds. None counts a deleted key as 0, which would bring back seats of a show
 * that is cancelled. */
void lease_ending_add_give_back(struct txn_command *command, const struct lease_timer *timer,
                                const struct lease_waiver *waiver, bool escrow);
/* The position of the add that a give-back has as its operation `index`; or LEASE_NO_ADD. */
uint32_t lease_ending_add_at(const struct lease_timer *timer, const struct lease_waiver *waiver,
                             uint32_t index);
/* The refusal of an add, or of LEASE_NO_ADD. */
struct lease_refusal lease_ending_refusal(const struct lease_timer *timer, uint32_t add,
                                          enum txn_result result);

enum lease_waived {
    LEASE_WAIVED_NOTHING,
    LEASE_WAIVED_ADD,
    LEASE_WAIVED_STEPS,
    LEASE_WAIVED_ENTRY
};

/* A write that ends one hold with these steps was refused, though not for the timer's version: by
 * an add of its give-back, or by LEASE_NO_ADD. If anything is waived now, it is worth another. A
 * waived ENTRY must be audited first (audit.h). */
enum lease_waived lease_ending_waive(struct lease_waiver *waiver, const struct lease_timer *timer,
                                     struct lease_steps steps, uint32_t add,
                                     enum txn_result result);
/* The part of that which holds for all timers of one shape. True: the add is dropped now. */
bool lease_ending_drop(struct lease_waiver *waiver, const struct lease_timer *timer, uint32_t add,
                       enum txn_result result);

/* A write under the user's request id gets only one verdict, so it cannot try a give-back and then
 * drop it. It reads these keys first. Returns their count, at most the timer's `add_count`. */
uint32_t lease_ending_droppable_keys(const struct lease_timer *timer, struct slice *ret_keys);
/* The reply has the rows of those keys from `*row` on, which is moved behind them. A key that a
 * short reply lacks counts as present. */
void lease_ending_drop_absent(struct lease_waiver *waiver, const struct lease_timer *timer,
                              const struct router_reply *reply, uint32_t *row);

#endif
