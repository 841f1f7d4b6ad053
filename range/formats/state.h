/* What a range's log has made of it beside its data, its descriptor and its position: little, and
 * the same on every replica. It is kept in the replica record, travels in the header of snapshots,
 * and a split hands it to both halves. An entry changes it in its apply round
 * (apply.record_changed).
 *
 *   state := mask varint ‖ the fields whose bits are set, in order
 *     bit 0   safe point u64
 *     bit 1   merge with the right neighbour: id varint ‖ over u8 ‖ right range id varint ‖ its
 *             span_version varint ‖ its conf_version varint
 *     bit 2   frozen by the left neighbour: left range id varint ‖ merge id varint ‖ log index
 *             varint ‖ term varint; the last three are 0 in the tombstone of a replica that was
 *             never frozen here
 *     bit 3   swept u64
 *     bit 4   compared (from cluster version 5 on): at, damaged, unreadable node varints
 *     bit 5   expiry (likewise): requests, attempts, marks varints
 *     bit 6   what was forgotten (forgotten.h; from cluster version 6 on)
 *     bit 7   history_ts u64 (from cluster version 7 on)
 *     bit 8   cohesive; no bytes (from cluster version 9 on)
 *     bit 9   the odd node of `compared` varint (from cluster version 11 on)
 *     bit 10  has_deadlines; no bytes (likewise)
 *
 * A field that is zero has no bit and costs nothing; a state without any is not written at all. */
#ifndef FLOTILLA_RANGE_STATE_H
#define FLOTILLA_RANGE_STATE_H

#include "base/codec.h"
#include "base/status.h"
#include "raft/raft.h"
#include "range/compared.h"
#include "range/formats/forgotten.h"
#include "range/protocol/descriptor.h"
#include "txn/expiry.h"

/* The last merge that a range has begun with its right neighbour, unless it has absorbed it
 * (merge.c). */
struct range_merge {
    uint64_t id;                    /* log index of its beginning; 0: none */
    bool over;                      /* rolled back */
    uint64_t right_id;              /* the neighbour, ... */
    struct range_epoch right_epoch; /* ... as it was when the merge began */
};

/* The merge that a range stands still for. */
struct range_freeze {
    uint64_t left_id; /* who is about to absorb it; 0: it does not stand still */
    uint64_t merge_id;
    struct raft_log_id at; /* the entry that froze it: the last one that matters */
};

struct range_state {
    /* History below this commit timestamp may be gone on some replicas and not on others: nothing
     * that is decided or read depends on it any more. */
    uint64_t safe_point;
    /* No key that was deleted up to this commit timestamp is left. Never above the safe point. (Who
     * joins two ranges keeps the greater safe point and the lower one of these.) */
    uint64_t swept;
    /* Names the range's history by the timestamp at which a restore or an unsafe recovery began it;
     * 0: the first one. Every timestamp of an earlier history is lower. A read, watch or guard with
     * such a timestamp may have seen writes that this history lacks, and is refused. A merge keeps
     * the greater one. */
    uint64_t history_ts;
    struct txn_expiry expiry; /* who joins two ranges keeps the greater bounds */
    /* A split would part most of its writes (cohesion.c). A merge keeps it if either has it. */
    bool cohesive;
    bool has_deadlines; /* false: none of its keys has one (expiring/mark.c) */
    struct range_merge merge;
    struct range_freeze freeze;
    struct range_compared compared;
    struct range_forgotten forgotten; /* the last field, since it is large and seldom read */
};

/* Neither its span nor its replicas may change now. */
static inline bool range_state_binds(const struct range_state *state) {
    return state->freeze.left_id != 0 || (state->merge.id != 0 && !state->merge.over);
}
/* The lowest timestamp at which the range can be read. */
static inline uint64_t range_state_oldest_ts(const struct range_state *state) {
    return state->history_ts > state->safe_point ? state->history_ts : state->safe_point;
}
/* What the engine may forget of the range's keys. */
static inline struct storage_safe_point range_state_forgettable(const struct range_state *state) {
    return txn_safe_point(state->safe_point, state->expiry);
}
/* What a right half that is split off inherits: what it concerns, too. */
struct range_state range_state_inherited(const struct range_state *state);
/* Joins the summaries of two ranges that are merged. Call it before their safe points are joined.
 */
void range_state_join_forgotten(struct range_state *left, const struct range_state *right);

bool range_state_is_empty(const struct range_state *state);
void range_state_encode(struct buf *out, const struct range_state *state);
/* CORRUPTION; also for fields of a newer version, which comes behind a cluster version. */
enum status range_state_decode(struct decoder *in, struct range_state *ret_state) MUST_CHECK;

#endif
