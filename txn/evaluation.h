/* The steps of evaluating one command, which plain commands (evaluate.c) and the phases of a
 * transaction (participant/) put together. Private to txn/. */
#ifndef FLOTILLA_TXN_EVALUATION_H
#define FLOTILLA_TXN_EVALUATION_H

#include "txn/evaluate.h"
#include "txn/group/group.h"
#include "txn/locks/locks.h"
#include "txn/overlay.h"
#include "txn/request_record.h"

struct txn_apply {
    struct txn_overlay overlay;
    /* Of all ranges of the worker; NULL: there are none. Evaluation asks it through
     * locks/span_locks.h and changes it through locks/lock_rows.h, which keep to the span. */
    struct txn_locks *all_locks;
    struct storage_batch *batch; /* of the round; NULL between rounds */
    struct txn_table *table;     /* that goes with it (load.h); or NULL */
    uint64_t steps_max;          /* of one command */
    uint64_t round_steps;
    uint32_t round_locks;
    bool is_outdated; /* txn_apply_is_outdated */
    struct buf record_key, record_value, note;
    struct buf part_key, part_value;                    /* transaction.c */
    struct buf lock_key, lock_row, part_row, whole_key; /* lock_rows.c */
    /* Those that the batch has not heard of yet: */
    struct txn_lock_change *lock_changes;
    size_t lock_change_count, lock_change_cap;
    struct txn_open_part *changed_parts;
    struct txn_open_part *packing; /* takes the locks of the prewrite at hand; NULL: none does */
    size_t packed_before;          /* the locks that it had */
    struct buf members;            /* group/ */
    struct buf entry;              /* journal/ */
    /* A walk over locks keeps only the one at hand, since each may have 12 KiB of reserved keys. */
    struct arena walked_lock;
    struct buf walked_key;
};

/* The command at hand and its verdict so far. `result` other than DONE ends the evaluation. */
struct txn_evaluation {
    struct txn_apply *apply;
    const struct txn_span *span;
    const struct txn_command *command;
    struct arena *arena; /* of the outcome's numbers and detail, and of records */
    struct txn_outcome *outcome;
    uint64_t fingerprint;      /* of a command with a request id */
    uint32_t ops_behind_heads; /* so many are known to take no name of an entry (journal/) */
    uint64_t steps;            /* spent so far */
    struct slice unreleased;   /* the first lock that the budget has left; empty: none */
    uint64_t noted_ts;         /* FINISH: its record goes into the anchor's version of this time */
    bool record_staged;        /* its record goes with the anchor's row */
    bool passes_fences;        /* locks/fence.h */
    bool *escrows; /* by operation: it is judged by escrow.c and not staged; NULL: none is */
    uint32_t *clears, clear_count; /* the operations of that kind so far (clear/clear.h) */
    uint32_t protected_index;      /* of the first clear that the safeguards refuse, for this key */
    struct slice protected_key;    /* empty: they refuse none */
    struct txn_decision decision;  /* FINISH and RELEASE of a group; no members: none */
};

static inline bool txn_is_idempotent(const struct txn_command *command) {
    return command->request_id.len > 0;
}

/* A part of a transaction reads the key all the same. */
static inline bool txn_deletes_blind(const struct txn_command *command, const struct txn_op *op) {
    return op->kind == TXN_OP_DELETE && op->has_value && !command->part;
}

/* The result of an operation on that value, as the command's format has it. */
static inline enum txn_result txn_evaluation_result(const struct txn_evaluation *eval,
                                                    enum txn_result result,
                                                    const struct txn_value *value) {
    bool is_unread = result == TXN_REFUSED_OVERFLOW && !eval->command->knows_wide &&
                     txn_amount_is_wide(value->number);
    return is_unread ? TXN_REFUSED_NOT_A_NUMBER : result;
}

/* Of a lock that the command turns into a version of `commit_ts`. */
static inline uint64_t txn_evaluation_deadline(const struct txn_evaluation *eval,
                                               struct txn_lifetime lifetime, uint64_t commit_ts) {
    return txn_deadline_at_release(
        lifetime,
        (struct txn_release_time){commit_ts, eval->command->commit_ts, eval->span->clock});
}

/* What a lock has as `request`. */
static inline uint64_t txn_request_hash(struct slice request_id) {
    return checksum64(request_id) | 1;
}

static inline struct txn_request_record txn_evaluation_record(const struct txn_evaluation *eval) {
    struct txn_request_record record = {.commit_ts = eval->noted_ts > 0 ? eval->noted_ts
                                                                        : eval->command->commit_ts,
                                        .fingerprint = eval->fingerprint,
                                        .outcome = *eval->outcome};
    /* The written key would outlive its own erasure there. */
    if (record.outcome.result == TXN_REFUSED_GUARD) record.outcome.detail = SLICE_EMPTY;
    return record;
}

/* Any key of [start, end) may have got a version at `ts`, of which the caches have not heard. */
void txn_apply_outdate(struct txn_apply *apply, struct slice start, struct slice end, uint64_t ts);

/* Answers from a live record of the request id. *ret_found stays false when there is none. */
enum status txn_evaluation_replay(struct txn_evaluation *eval, bool *ret_found) MUST_CHECK;
/* Writes the record of the request id with eval->outcome. Its key is that of the last replay. */
void txn_evaluation_remember(struct txn_evaluation *eval, bool plain);
/* Stages that record as the note of the anchor, if this is the birth of that key. */
void txn_evaluation_stage_record(struct txn_evaluation *eval);
/* Guards and operations: what they write is staged in the overlay unless the outcome is a refusal.
 */
enum status txn_evaluation_stage(struct txn_evaluation *eval) MUST_CHECK;
/* Drops what is staged, and the results. */
void txn_evaluation_drop(struct txn_evaluation *eval);
/* LOCKED when a transaction has locked what the command writes, or writes what it looks at. */
void txn_evaluation_meet_locks(struct txn_evaluation *eval);
/* The same for one key, which is written or has an `escrow` add. True: it is locked. */
bool txn_evaluation_meet_for_write(struct txn_evaluation *eval, struct slice key, bool escrow);
/* The same for what one guard looks at. */
bool txn_evaluation_meet_for_guard(struct txn_evaluation *eval, const struct txn_guard *guard);
/* The same for the head of a journal that the command adds to. */
bool txn_evaluation_meet_in_head(struct txn_evaluation *eval, struct slice counter);
/* LOCKED, and true, when another attempt of the same request is open at the anchor. */
bool txn_evaluation_meet_attempt(struct txn_evaluation *eval);
/* What the command's locks have as `request`. */
uint64_t txn_evaluation_request(const struct txn_evaluation *eval);

/* transaction.c: a part of a transaction over several ranges. */
enum status txn_transaction_evaluate(struct txn_evaluation *eval) MUST_CHECK;

#endif
