/* A lock of a committed group becomes a version for each member that is DONE, and the record of its
 * request unless that is left out. No record can be there, but a provisional one that the member
 * supersedes: the lock has kept other attempts out. */
#include "base/assert.h"
#include "txn/group/members.h"
#include "txn/journal/journal.h"
#include "txn/locks/escrow.h"
#include "txn/locks/lock_rows.h"

/* The lock's request, as if it were a command of one range. */
struct request {
    struct txn_member_request named;
    struct txn_op op;
    struct txn_guard anchor; /* of an attempt */
    struct txn_command command;
    struct txn_outcome outcome;
    struct txn_evaluation eval;
};

void txn_group_take_decision(struct txn_evaluation *eval, struct slice bytes, uint64_t commit_ts) {
    if (bytes.len == 0 ||
        txn_decision_decode(bytes, commit_ts, eval->arena, &eval->decision) != STATUS_OK)
        eval->decision = (struct txn_decision){0};
}

static bool excerpt_covers(const struct txn_decision *excerpt, const struct txn_lock *lock) {
    struct txn_member_request request;
    struct txn_member_write write;
    struct decoder writes = txn_member_writes_open(lock, &request);
    while (txn_member_write_next(&writes, &write))
        if (!txn_decision_on(excerpt, write.member)) return false;
    return request.id.len == 0 || txn_decision_on(excerpt, request.member);
}

static bool is_decided(const struct txn_evaluation *eval, const struct txn_lock *lock,
                       uint64_t commit_ts) {
    return eval->decision.members > 0 && commit_ts - eval->decision.members + 1 >= lock->ts;
}

bool txn_group_can_commit(const struct txn_evaluation *eval, const struct txn_lock *lock,
                          uint64_t commit_ts) {
    return is_decided(eval, lock, commit_ts) &&
           (!eval->decision.excerpt || excerpt_covers(&eval->decision, lock));
}

static const struct txn_outcome *outcome_of(const struct txn_evaluation *eval, uint16_t member) {
    static const struct txn_outcome unknown = {.result = TXN_ENDED};
    const struct txn_outcome *outcome = txn_decision_on(&eval->decision, member);
    return outcome ? outcome : &unknown;
}

static void prepare_request(struct request *request, const struct txn_evaluation *eval,
                            struct slice key) {
    const struct txn_member_request *named = &request->named;
    request->op = (struct txn_op){.kind = named->inserts ? TXN_OP_INSERT : TXN_OP_PUT, .key = key};
    request->command = (struct txn_command){.request_id = named->id,
                                            .commit_ts = eval->command->commit_ts,
                                            .op_count = 1,
                                            .ops = &request->op};
    if (named->is_attempt) {
        request->anchor = (struct txn_guard){.kind = TXN_GUARD_ANCHOR, .key = key};
        request->command.guards = &request->anchor;
        request->command.guard_count = 1;
    }
    request->outcome = *outcome_of(eval, named->member);
    request->eval = (struct txn_evaluation){.apply = eval->apply,
                                            .command = &request->command,
                                            .outcome = &request->outcome,
                                            .fingerprint = named->fingerprint};
}

/* A member hears of its refusal before this release. The record therefore bears the group's
 * timestamp, so that a backup has it at every moment after that answer. */
static void record_request(struct request *request, uint64_t group_ts) {
    struct buf *key = &request->eval.apply->record_key;
    if (request->named.id.len == 0 || txn_member_is_left_out(&request->outcome)) return;
    if (request->outcome.result != TXN_DONE) request->command.commit_ts = group_ts;
    buf_clear(key);
    txn_request_record_key(key, &request->command);
    txn_evaluation_remember(&request->eval, !request->named.inserts && !request->named.is_attempt);
}

static enum status write_versions(struct txn_evaluation *eval, const struct txn_lock *lock,
                                  struct decoder *writes, struct request *request) {
    struct txn_overlay *overlay = &eval->apply->overlay;
    struct txn_overlay_key *key = txn_overlay_key(overlay, lock->key);
    struct txn_member_write write;
    uint64_t free_ts = lock->ts;
    if (request->named.born) txn_overlay_know_unborn(key);
    while (txn_member_write_next(writes, &write)) {
        const struct txn_outcome *outcome = outcome_of(eval, write.member);
        if (outcome->result != TXN_DONE) continue;
        ASSERT_CMP(outcome->commit_ts, >=, free_ts); /* no version is shared */
        free_ts = outcome->commit_ts + 1;
        bool puts = write.kind == TXN_WRITE_PUT;
        bool is_blind = puts && !write.journal && write.lease == 0;
        enum status status = is_blind ? STATUS_OK : txn_overlay_load(overlay, key);
        if (status != STATUS_OK) return status;
        if (write.lease != 0)
            txn_overlay_stage_tracked(overlay, key, write.value, write.lease);
        else
            txn_overlay_stage(overlay, key, puts ? MVCC_PUT : MVCC_DELETE, write.value);
        key->staged_lifetime.deadline_ms =
            txn_evaluation_deadline(eval, write.lifetime, outcome->commit_ts);
        if (write.journal) {
            txn_amount sum;
            if (!txn_amount_parse(write.value, &sum)) return STATUS_CORRUPTION;
            txn_journal_stage(overlay, key, write.delta, sum, write.note);
        }
        if (request->named.born && request->named.member == write.member) {
            request->eval.noted_ts = outcome->commit_ts;
            txn_evaluation_stage_record(&request->eval);
        }
        txn_journal_commit(eval->apply, outcome->commit_ts);
        eval->steps++;
    }
    return STATUS_OK;
}

/* The lock that is ADDED has the adds that are DONE, and the first timestamp of the block. */
static enum status commit_adds(struct txn_evaluation *eval, struct txn_lock lock,
                               struct decoder *writes, uint64_t first_ts) {
    struct buf *done = &eval->apply->members;
    struct txn_member_write write;
    bool any = false;
    buf_clear(done);
    txn_member_request_encode(done, &(struct txn_member_request){0});
    lock.delta = lock.down = 0;
    while (txn_member_write_next(writes, &write)) {
        if (outcome_of(eval, write.member)->result != TXN_DONE) continue;
        txn_member_write_encode(done, &write);
        lock.delta += write.delta;
        any = true;
    }
    lock.members = slice_from_buf(done);
    return txn_escrow_end(eval, lock, any ? first_ts : 0);
}

enum status txn_group_commit_lock(struct txn_evaluation *eval, const struct txn_lock *lock,
                                  uint64_t commit_ts) {
    ASSERT(is_decided(eval, lock, commit_ts)); /* no version without the decision */
    struct request request;
    struct decoder writes = txn_member_writes_open(lock, &request.named);
    enum status status;
    prepare_request(&request, eval, lock->key);
    if (lock->kind == TXN_LOCK_ESCROW) {
        status = commit_adds(eval, *lock, &writes, commit_ts - eval->decision.members + 1);
    } else {
        status = write_versions(eval, lock, &writes, &request);
        txn_lock_delete(eval->apply, lock);
    }
    if (status == STATUS_OK) record_request(&request, commit_ts);
    return status;
}
