#include "txn/participant/transaction.h"

#include "base/assert.h"
#include "txn/participant/phases.h"

/* The commit timestamp is that of a prewrite, so that every later command has a greater one. What
 * says otherwise comes from no router of ours, and changes nothing. */
static bool is_of_the_past(const struct txn_command *command) {
    return command->part->commit_ts < command->commit_ts;
}

enum status txn_transaction_evaluate(struct txn_evaluation *eval) {
    if (!is_of_the_past(eval->command)) {
        txn_answer(eval, TXN_REFUSED_WRONG_RANGE, 0);
        return STATUS_OK;
    }
    switch (eval->command->part->phase) {
    case TXN_PREWRITE:
        return txn_prewrite(eval);
    case TXN_CHECK:
        return txn_check(eval);
    case TXN_FINISH:
        return txn_finish(eval);
    case TXN_RELEASE:
        return txn_release(eval);
    case TXN_FORGET:
        return txn_forget(eval);
    case TXN_HEARTBEAT:
    case TXN_HEARTBEATS:
        return txn_heartbeat(eval);
    case TXN_PUSH:
        return txn_push(eval);
    }
    ASSERT(!"a phase"); /* the decoder lets no other through */
    return STATUS_CORRUPTION;
}
