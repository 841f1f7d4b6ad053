/* The writes that end several lapsed holds at once. Nothing here sends. Folder-private. */
#ifndef FLOTILLA_LEASES_GIVE_BACK_BATCH_H
#define FLOTILLA_LEASES_GIVE_BACK_BATCH_H

#include "leases/ending.h"
#include "leases/give_backs.h"

struct lease_batch_member {
    struct lease_lapsed_hold hold;
    struct lease_timer timer; /* of that version */
};

/* Its holds have one shape. All of it lies in the arena. */
struct lease_batch {
    struct arena *arena;
    uint32_t count;
    struct lease_batch_member *members; /* the caller makes room */
    struct txn_op *sums;                /* of their adds, by position */
    /* Timers of format 3 have no sums: each add may leave its own entry, and steps follow. */
    bool itemized;
    uint32_t item_count; /* of those adds and steps */
    size_t item_bytes;
    struct lease_waiver waiver; /* of all members; several share only dropped adds */
};

/* Appends the *shape* of a give-back, which is (key (bytes) ‖ flags u8)*: bit 0 says that it
 * subtracts, bit 1 that it is itemized, bit 2 that the owner (bytes) of its steps follows, and bit
 * 3 that it may be dropped. If the sum of give-backs of one shape keeps all their bounds, each
 * would have kept its own in any order. */
void lease_batch_encode_shape(struct buf *out, const struct lease_timer *timer);
/* Reads the keys of a shape, and returns their count. They borrow from it. */
uint32_t lease_batch_shape_keys(struct slice shape, struct slice ret_keys[LEASE_HOLD_ADDS_MAX]);

/* False: the hold cannot share a write with the others. The first one always can. */
bool lease_batch_take(struct lease_batch *batch, const struct lease_batch_member *member);
/* In both commands, guard i is the version of member i's timer. */
struct txn_command lease_batch_give_back(const struct lease_batch *batch);
struct txn_command lease_batch_store_refusal(const struct lease_batch *batch,
                                             struct lease_refusal refusal);
/* The give-back was refused, though not for a version. Returns the position of the add that was
 * refused, among the sums or the first member's adds; or LEASE_NO_ADD. The adds of later members
 * do not count, since an earlier one's step may have deleted their key. */
uint32_t lease_batch_refused_add(const struct lease_batch *batch,
                                 const struct txn_outcome *outcome);
/* As lease_ending_waive. lease_batch_give_back leaves out what is waived. */
enum lease_waived lease_batch_waive(struct lease_batch *batch, uint32_t add,
                                    enum txn_result result);
/* If nothing is waived, this returns what the member would have heard by itself at that moment;
 * DONE: it might have passed. */
enum txn_result lease_batch_refusal_of(const struct lease_batch *batch, uint32_t member,
                                       const struct txn_outcome *outcome);

#endif
