/* Groups: small writes, the *members*, that share one transaction (docs/internals/groups.md,
 * tests/models/groups.pml). From cluster version 5 on; with guards or reserved keys, from 6 on.
 *
 * The transaction commits as any other does, but each member has a fate of its own. A prewrite
 * gives a *verdict* on each member's *share* of its range. The *decision* is a function of all
 * verdicts, so the owner and every recoverer reach the same one. FINISH and RELEASE carry it.
 *
 * A prewrite takes a block of timestamps, one per member, and is stamped with the last. So the
 * commit timestamp is the end of a block too, and each member commits at its place in that.
 *
 *   member count  u8; in a *large* group, from cluster version 7 on: 0 ‖ varint
 *   shares    (member % 128 u8 ‖ in a large group: member / 128 u8 ‖ positions u8 ‖
 *              with bit 7 of the first byte: guard positions u8, not 0 ‖
 *              request id (bytes) ‖ with an id: fingerprint u64)*
 *   verdicts  (member varint ‖ follows u8 ‖ positions u8 ‖ outcome)*
 *   decision  outcome*, one per member, without timestamps
 *   excerpt   0xff ‖ member count ‖ ((2 × members passed over + 1, if an outcome follows) varint ‖
 *              that outcome, unless it is DONE without numbers)*
 *
 * From cluster version 8 on, a member may have positions from 8 to 15. Its share then has the flag
 * of guards, two zero bytes in place of both positions, and behind them both as varints. A verdict
 * with such positions has 4 added to `follows`, and its positions as a varint.
 *
 * From cluster version 7 on, the owner's RELEASE has only an *excerpt* of the decision, with the
 * members of its own part. It leaves the locks of other parts alone.
 *
 * From cluster version 10 on, a member may be an attempt (txn/attempt.h) that has read single keys.
 * Its request lies in the share that has its ANCHOR guard. Its conflict is a refusal by a guard,
 * whose record is provisional.
 *
 * From that version on, a member may also put or insert a user's key with a lease.
 *
 * A refusal by a guard has 2 as `follows`.
 *
 * Shares and verdicts are in the order of their members. Beside DONE and refusals, an outcome may
 * leave its member out: LOCKED if a later group may have more luck, ENDED if it must go alone.
 *
 * Threads: any. */
#ifndef FLOTILLA_TXN_GROUP_GROUP_H
#define FLOTILLA_TXN_GROUP_GROUP_H

#include "txn/command.h"
#include "txn/reserved.h"

/* It has the prewrite's next operations and guards, one for each bit of their positions. One with
 * neither was withdrawn by the router. */
struct txn_share {
    uint16_t member;
    uint16_t positions, guard_positions; /* of those among the member's */
    struct slice request_id;             /* only in the range of the member's anchor */
    uint64_t fingerprint;
};

struct txn_member_verdict {
    uint16_t member;
    bool follows;       /* it holds only if all earlier members that were DONE here commit */
    uint16_t positions; /* of the operations that have a result */
    struct txn_outcome outcome;
};

struct txn_decision {
    uint32_t members, count; /* of the group, and of `outcomes` */
    struct txn_outcome *outcomes;
    uint16_t *excerpt; /* whose they are, in order; NULL: everybody's */
};

/* Whether a write may be a member, or why not. */
enum txn_member_fit {
    TXN_MEMBER_FITS,
    TXN_MEMBER_TOO_MANY_STEPS, /* operations, or guards */
    TXN_MEMBER_TOO_MANY_BYTES,
    TXN_MEMBER_UNFIT_GUARD,
    TXN_MEMBER_UNFIT_OPERATION,
};

static inline bool txn_group_is_large(uint32_t members) {
    return members > TXN_PART_MEMBERS_MAX;
}

#define TXN_EXCERPT_TAG 0xffU /* no outcome begins so */

static inline bool txn_decision_is_excerpt(struct slice bytes) {
    return bytes.len > 0 && bytes.data[0] == TXN_EXCERPT_TAG;
}

static inline uint32_t txn_share_op_count(const struct txn_share *share) {
    return (uint32_t)__builtin_popcount(share->positions);
}

static inline uint32_t txn_share_guard_count(const struct txn_share *share) {
    return (uint32_t)__builtin_popcount(share->guard_positions);
}

/* From a varint. A failure is the decoder's. */
static inline uint16_t txn_positions_decode(struct decoder *in) {
    uint64_t positions = decode_varint(in);
    if (positions >> TXN_MEMBER_OPS_MAX) in->failed = true;
    return (uint16_t)positions;
}

/* Whether it attaches a key with a ttl to its lease (leases/rows.h), which no command does before
 * cluster version 10. Other attachments are empty, or have the 16 bytes of a lock's waiter. */
static inline bool txn_op_attaches_ttl(const struct txn_op *op) {
    return op->value.len > 0 && op->value.len < 16 && txn_key_is_reserved(op->key) &&
           txn_reserved_name(op->key).data[0] == 'a';
}

/* Whether groups take turns at the operation's key. A reserved row belongs to one hold or request,
 * so it is seldom locked, and must not keep a member from the lane of its hot key. But the
 * attachment of a key with a ttl is as hot as that key. */
static inline bool txn_group_op_takes_turns(const struct txn_op *op) {
    return txn_op_overwrites(op) && (!txn_key_is_reserved(op->key) || txn_op_attaches_ttl(op));
}

static inline bool txn_member_is_left_out(const struct txn_outcome *outcome) {
    return !txn_result_is_verdict(outcome->result);
}

/* Of a write, or a share of one. `small`: by the rules before cluster version 8. */
enum txn_member_fit txn_member_fit_of(const struct txn_command *command, bool small);
/* Whether it has a guard that only a member which is an attempt brings into a group. */
bool txn_guards_are_of_attempts(const struct txn_command *command);
/* The operation on the guard's key; op_count: there is none. */
uint32_t txn_group_guarded_op(const struct txn_command *command, const struct txn_guard *guard);

void txn_member_count_encode(struct buf *out, uint32_t members);
uint16_t txn_member_count_decode(struct decoder *in); /* a failure is the decoder's */

/* `members` are those of the whole group. */
void txn_share_encode(struct buf *out, const struct txn_share *share, uint32_t members);
/* False: there is no more, or `in` has failed. */
bool txn_share_next(struct decoder *in, uint32_t members, struct txn_share *ret_share);
/* Whether the shares of a prewrite are in order, and have all of its operations and guards. */
bool txn_shares_are_sound(const struct txn_command *command);
/* Whether one of them has this request id. */
bool txn_shares_have_request(const struct txn_part *part, struct slice request_id);

void txn_member_verdict_encode(struct buf *out, const struct txn_member_verdict *verdict);
/* False: there is no more, or `in` has failed. */
bool txn_member_verdict_next(struct decoder *in, struct arena *arena,
                             struct txn_member_verdict *ret_verdict);

/* Appends the decision. `verdicts` are those of all parts, the anchor's first. CORRUPTION. */
enum status txn_group_decide(uint32_t members, const struct slice *verdicts, uint32_t parts,
                             struct arena *arena, struct buf *out) MUST_CHECK;
/* Of a whole decision, for the members of these shares. */
void txn_excerpt_encode(struct buf *out, const struct txn_decision *decision,
                        const struct txn_share *shares, uint32_t share_count);
/* Or an excerpt. DONE outcomes get their timestamps, from the group's `commit_ts`. CORRUPTION. */
enum status txn_decision_decode(struct slice bytes, uint64_t commit_ts, struct arena *arena,
                                struct txn_decision *ret_decision) MUST_CHECK;
/* NULL: it does not speak of that member. */
const struct txn_outcome *txn_decision_on(const struct txn_decision *decision, uint32_t member);

#endif
