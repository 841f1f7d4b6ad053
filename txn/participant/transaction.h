/* Transactions over several ranges: two-phase commit with parallel commit
 * (docs/internals/transactions.md; its rules were searched in tests/models/transactions.pml).
 *
 * A request whose keys lie in several ranges is cut into parts, one a range. Each part is a command
 * of its range (txn_command.part), stamped and logged as any other:
 *
 *   PREWRITE  looks at guards and operations as if it were alone, and locks their keys instead of
 *             writing. When all parts are locked, the transaction is committed, at the greatest of
 *             their timestamps, whether anybody has noticed or not.
 *   CHECK     asks whether a part is locked. If it is not, it never will be.
 *   FINISH    at the anchor's range: says that it is committed, or rolled back. The first one
 *             counts. It is rolled back when a part is known never to be locked, or by the router
 *             that began it, unless that has told anybody "committed". So nobody else may act on a
 *             commit before FINISH has answered.
 *   RELEASE   in the other ranges: their locks become versions, or go. An `early` one comes from
 *             the owner, beside FINISH. Its part answers as locked until a plain RELEASE follows.
 *   FORGET    at the anchor's range, when all locks are gone. Since cluster version 4 it also ends
 *             the record of any other part whose locks are gone.
 *   HEARTBEAT at the anchor's range, before its prewrite too: renews the time to live.
 *             HEARTBEATS does so for many transactions, and skips anchors outside the range.
 *   PUSH      at the anchor's range, by who has met a lock: ALIVE while the transaction is
 *             undecided and has time to live, else as CHECK.
 *
 * The record of a part lies with its key, so that a split takes it along:
 *
 *   key    0x01 ‖ enc(the part's key) ‖ 't' ‖ transaction id (16)               in `meta`
 *   value  version u8 (1) ‖ timestamp u64 ‖ state u8 ‖ by state:
 *     PREWRITTEN  that of its locks; then struct txn_prewritten as bytes
 *     COMMITTED   that of the commit: until FORGET, in the anchor's range alone
 *     RELEASED_EARLY  as PREWRITTEN, with the anchor (varint length, bytes) before that struct
 *     ENDED       that of the end: a message that is late finds that nothing is to be locked. This
 *                 mark expires (txn/expiry.h). An `unmarked` RELEASE or FORGET leaves none
 *
 * A prewrite that was logged from cluster version 5 on keeps the same value in the `lock` family
 * until it ends, and a small part has its locks in that row too (txn/locks/part_rows.h). FINISH
 * then writes the request record of an insert as a note (txn/request_record.h).
 *
 * The last heartbeat is a row of its own: the key of the anchor's record ‖ 'h'. Its value is that
 * of ENDED, so it expires likewise. */
#ifndef FLOTILLA_TXN_TRANSACTION_H
#define FLOTILLA_TXN_TRANSACTION_H

#include "txn/command.h"

/* What a part's record says while it is locked: the detail of the answer to CHECK. Whoever asks can
 * finish the transaction from it. */
struct txn_prewritten {
    struct slice first, last; /* keys that are locked */
    struct txn_outcome outcome;
    /* ---- at the anchor ---- */
    struct slice request_id;
    bool inserts;
    bool plain; /* so is its request record (attempt.h) */
    uint64_t fingerprint;
    uint32_t other_count, number_count;
    struct slice others, numbers; /* as in struct txn_part */
    /* Of a group; the outcome's detail has the verdicts. It comes last, and a router that knows
     * no such groups refuses the record for it. */
    uint16_t members;
};

enum status txn_prewritten_decode(struct slice bytes, struct arena *arena,
                                  struct txn_prewritten *ret_prewritten) MUST_CHECK;

/* The span of the range that answered, which is the detail of answers to FINISH and RELEASE: a part
 * that was split since has locks beside it. Empty end: to the end. Borrows.
 *
 * When the budget of steps is spent, the span ends at the first lock that is left, and the
 * outcome's `index` is 1. */
enum status txn_answered_span_decode(struct slice bytes, struct slice *ret_start,
                                     struct slice *ret_end) MUST_CHECK;
/* The decision that follows the span when FINISH finds a group COMMITTED; empty: none. It is also
 * the detail of that record, and of its answer to CHECK. */
struct slice txn_answered_decision(struct slice bytes);

#endif
