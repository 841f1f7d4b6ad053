/* The rules and bytes of a comparison of replicas (compare.h). Pure.
 *
 *   answer  := index varint ‖ state u8 ‖ hash u64              in a Raft frame (raft_frame.h)
 *   VERDICT := index varint ‖ span_version varint ‖ outcome u8 ‖ time in ms varint ‖
 *              unreadable node varint ‖ [odd node varint]      the body of a log entry
 *
 * The index is that of the CHECKSUM entry. Both exist from cluster version 5 on. The odd node
 * is written from version 11 on, unless it is 0. */
#ifndef FLOTILLA_RANGE_VERDICT_H
#define FLOTILLA_RANGE_VERDICT_H

#include "range/compared.h"
#include "range/maintenance.h"

/* How far one replica is with its hash. */
struct range_answer {
    uint64_t index;
    enum range_checksum_state state; /* UNKNOWN: it has no hash, and will have none */
    uint64_t hash;                   /* DONE */
};

/* Never renumbered: they are in logs. */
enum range_verdict_outcome {
    RANGE_VERDICT_AGREE = 1,  /* every replica has given the same hash */
    RANGE_VERDICT_DIFFER,     /* two hashes differ */
    RANGE_VERDICT_UNREADABLE, /* no two differ, but a replica cannot read its data */
    RANGE_VERDICT_INCOMPLETE, /* nothing was found, but a replica has given no hash */
};

struct range_verdict {
    uint64_t index;
    uint64_t span_version; /* of the keys that were hashed */
    enum range_verdict_outcome outcome;
    uint64_t at_ms;           /* positive */
    uint64_t unreadable_node; /* UNREADABLE; else 0 */
    uint64_t odd_node;        /* DIFFER, if range_verdict_find_odd finds one; else 0 */
};

/* `ret_unreadable` is set with UNREADABLE: the place of such a replica in `answers`. */
enum range_verdict_outcome range_verdict_judge(const struct range_answer *answers, uint32_t count,
                                               uint32_t *ret_unreadable);
/* Whether one hash differs, and all others are equal and a majority of `count`. */
bool range_verdict_find_odd(const struct range_answer *answers, uint32_t count, uint32_t *ret_odd);
/* Whether the replicas are known to differ. */
bool range_compared_differ(const struct range_compared *compared);
/* Only an agreement of all replicas clears damage. */
void range_verdict_note(const struct range_verdict *verdict, struct range_compared *compared);
/* A merge: the result is as old as the older half, and damaged if either half is. */
void range_compared_join(struct range_compared *left, const struct range_compared *right);

/* The only error is CORRUPTION. */
void range_answer_encode(struct buf *out, const struct range_answer *answer);
enum status range_answer_decode(struct slice bytes, struct range_answer *ret_answer) MUST_CHECK;
void range_verdict_encode(struct buf *out, const struct range_verdict *verdict);
enum status range_verdict_decode(struct slice body, struct range_verdict *ret_verdict) MUST_CHECK;
/* struct range_entry_type */
enum status range_verdict_check(struct slice body, struct buf *why) MUST_CHECK;

#endif
