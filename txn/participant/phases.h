/* The phases of transaction.h, and what they share. Each sets eval->outcome; any status but OK is a
 * failure of the engine or of what it holds. Folder-private. */
#ifndef FLOTILLA_TXN_PHASES_H
#define FLOTILLA_TXN_PHASES_H

#include "txn/evaluation.h"
#include "txn/locks/lock_rows.h"
#include "txn/locks/part_rows.h"
#include "txn/locks/span_locks.h"
#include "txn/participant/transaction.h"
#include "txn/wants.h"

enum part_state {
    NO_RECORD = 0,
    PREWRITTEN = 1,
    COMMITTED = 2,
    ENDED = MVCC_TRANSACTION_ENDED,
    RELEASED_EARLY = 4, /* it is read as PREWRITTEN, with `released_early` */
};

struct part_record {
    enum part_state state;
    uint64_t ts;
    struct slice detail;
    bool released_early;
};

enum status txn_prewrite(struct txn_evaluation *eval) MUST_CHECK;
enum status txn_check(struct txn_evaluation *eval) MUST_CHECK;
enum status txn_heartbeat(struct txn_evaluation *eval) MUST_CHECK;
enum status txn_push(struct txn_evaluation *eval) MUST_CHECK;
enum status txn_finish(struct txn_evaluation *eval) MUST_CHECK;
enum status txn_release(struct txn_evaluation *eval) MUST_CHECK;
enum status txn_forget(struct txn_evaluation *eval) MUST_CHECK;

/* ---- release.c ---- */
enum status txn_remove_locks(struct txn_evaluation *eval, uint64_t commit_ts) MUST_CHECK;

/* ---- part_wants.c ---- */
struct txn_wants {
    const struct txn_evaluation *eval; /* without an outcome */
    txn_want_fn *each;
    void *ctx;
    bool is_ahead; /* others may be applied before the command is */
};
/* Its records, and what its locks need to become versions. False: no more are asked for. */
bool txn_part_wants(const struct txn_wants *wants);

/* ---- part_record.c: of the command's own part ---- */
/* Keys of `meta`, valid until the next call of this file. */
struct slice txn_record_key(const struct txn_evaluation *eval);
struct slice txn_heartbeat_key(const struct txn_evaluation *eval);
bool txn_record_is_open(const struct txn_evaluation *eval); /* it lies in its part's row */
enum status txn_record_read(const struct txn_evaluation *eval,
                            struct part_record *ret_record) MUST_CHECK;
enum status txn_heartbeat_read(const struct txn_evaluation *eval,
                               struct part_record *ret_record) MUST_CHECK;
void txn_record_write(const struct txn_evaluation *eval, enum part_state state, uint64_t ts,
                      struct slice detail);
void txn_record_end(const struct txn_evaluation *eval);
void txn_prewritten_encode(struct buf *out, const struct txn_command *command,
                           const struct txn_outcome *outcome);
void txn_answer(const struct txn_evaluation *eval, enum txn_result result, uint64_t commit_ts);
void txn_answer_span(const struct txn_evaluation *eval); /* adds it as the detail */

#endif
