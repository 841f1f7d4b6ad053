#include "txn/evaluation.h"

#include "base/assert.h"
#include "storage/forget.h"
#include "txn/attempt.h"
#include "txn/clear/clear.h"
#include "txn/compare.h"
#include "txn/journal/journal.h"
#include "txn/locks/escrow.h"
#include "txn/locks/fence.h"
#include "txn/locks/span_locks.h"
#include "txn/status_probe.h"
#include "txn/ttl/overdue.h"
#include "txn/version_guards.h"

static void refuse(struct txn_evaluation *eval, enum txn_result result, uint32_t index) {
    eval->outcome->result = result;
    eval->outcome->index = index;
}

static void refuse_locked(struct txn_evaluation *eval, const struct txn_lock *lock) {
    struct buf detail = {0};
    txn_lock_encode(&detail, lock);
    *eval->outcome = (struct txn_outcome){
        .result = TXN_LOCKED, .detail = arena_copy(eval->arena, slice_from_buf(&detail))};
    buf_done(&detail);
}

/* True: the key has such a lock, and the outcome says so. */
static bool meet_key(struct txn_evaluation *eval, struct slice key,
                     const struct txn_lock_filter *filter) {
    struct txn_lock lock;
    if (!txn_span_locks_meet(eval, key, filter, &lock)) return false;
    refuse_locked(eval, &lock);
    return true;
}

/* False: that is more than the command may take; it is refused. */
static bool spend(struct txn_evaluation *eval, uint64_t steps, uint32_t index) {
    eval->steps += steps;
    if (eval->steps <= eval->apply->steps_max || eval->command->unbounded) return true;
    refuse(eval, TXN_REFUSED_WORK, index);
    return false;
}

/* Makes the newest version of a key known, at the price of its value. Every replica has the same
 * newest version, wherever it finds it; false when that was too much. */
static bool look_at(struct txn_evaluation *eval, struct txn_overlay_key *key, uint32_t index,
                    enum status *ret_status) {
    *ret_status = txn_overlay_load(&eval->apply->overlay, key);
    if (*ret_status != STATUS_OK) return false;
    size_t len = key->newest.value.len;
    return len < TXN_STEP_BYTES || spend(eval, len / TXN_STEP_BYTES, index);
}

/* Of a guard on one key, which is known. */
static enum txn_result guard_result(const struct txn_evaluation *eval,
                                    const struct txn_guard *guard,
                                    const struct txn_overlay_key *key) {
    struct slice value;
    const bool exists = txn_overlay_value(key, &value);
    bool holds = false;
    switch (guard->kind) {
    case TXN_GUARD_ANCHOR:
        return TXN_DONE;
    case TXN_GUARD_VERSION:
    case TXN_GUARD_UNCHANGED:
        return txn_version_guard_result(eval->span, guard, &key->newest);
    case TXN_GUARD_EXISTS:
        holds = exists;
        break;
    case TXN_GUARD_ABSENT:
        holds = !exists;
        break;
    case TXN_GUARD_EQUALS:
        holds = exists && slice_equal(value, guard->value);
        break;
    case TXN_GUARD_COMPARE:
        holds = txn_compare_holds(guard, exists ? &key->newest : NULL);
        break;
    default: /* The decoder lets no other kind through; guessing would fork history. */
        ASSERT(!"unknown guard kind");
    }
    return holds ? TXN_DONE : TXN_REFUSED_GUARD;
}

static enum status guard_by_value(struct txn_evaluation *eval, uint32_t index) {
    const struct txn_guard *guard = &eval->command->guards[index];
    if (guard->kind == TXN_GUARD_ANCHOR && !eval->span->rules.charges_guards) return STATUS_OK;
    struct txn_overlay_key *key = txn_overlay_key(&eval->apply->overlay, guard->key);
    enum status status;
    if (!look_at(eval, key, index, &status)) return status;
    if (guard->kind != TXN_GUARD_ANCHOR) txn_overlay_cache(&eval->apply->overlay, key);
    const enum txn_result result = guard_result(eval, guard, key);
    if (result == TXN_DONE) return STATUS_OK;
    refuse(eval, result, index);
    if (guard->kind == TXN_GUARD_COMPARE) eval->outcome->commit_ts = eval->command->commit_ts;
    return STATUS_OK;
}

static void guard_by_verdict(struct txn_evaluation *eval, uint32_t index,
                             const struct txn_guards_judged *judged) {
    const struct txn_verdict *verdict = &judged->verdict;
    const bool is_refused = verdict->index == index && verdict->result != TXN_REFUSED_PROTECTED;
    const enum txn_result result = is_refused ? verdict->result : TXN_DONE;
    if (eval->span->rules.charges_guards && result != TXN_REFUSED_TOO_OLD &&
        !spend(eval, TXN_INTERVAL_STEPS + (judged->steps ? judged->steps[index] : 0), index))
        return;
    if (result == TXN_DONE) return;
    refuse(eval, result, index);
    eval->outcome->detail = verdict->key;
}

static enum status evaluate_guards(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct txn_guards_judged judged = {0};
    bool is_judged = false;
    for (uint32_t i = 0; i < command->guard_count && eval->outcome->result == TXN_DONE; i++) {
        enum status status = STATUS_OK;
        const bool is_on_versions = txn_is_version_guard(eval->span, &command->guards[i]);
        if (!is_on_versions)
            status = guard_by_value(eval, i);
        else if (!is_judged)
            status = txn_judge_version_guards(eval, &judged);
        if (status != STATUS_OK) return status;
        is_judged |= is_on_versions;
        if (is_on_versions) guard_by_verdict(eval, i, &judged);
    }
    enum status status = STATUS_OK;
    if (!is_judged && eval->outcome->result == TXN_DONE &&
        txn_ops_have_clear(command->ops, command->op_count))
        status = txn_judge_version_guards(eval, &judged);
    const bool is_protected = judged.verdict.result == TXN_REFUSED_PROTECTED;
    eval->protected_key = is_protected ? judged.verdict.key : SLICE_EMPTY;
    eval->protected_index = judged.verdict.index;
    return status;
}

static __attribute__((noinline)) enum txn_result
add_in_escrow(const struct txn_evaluation *eval, const struct txn_op *op, struct txn_value *value) {
    const struct txn_adds open = txn_span_locks_sum_adds(eval, op->key);
    return txn_escrow_judge(eval->span, &open, op, value);
}

static struct txn_lifetime lifetime_of(const struct txn_evaluation *eval, const struct txn_op *op) {
    return txn_lifetime_of(op, eval->span->clock, eval->command->commit_ts);
}

/* `keeps`: the key has a value, and the operation keeps what ends that. */
static void stage_value(struct txn_evaluation *eval, uint32_t index, struct txn_overlay_key *key,
                        const struct txn_value *value, bool keeps) {
    const struct txn_op *op = &eval->command->ops[index];
    struct txn_overlay *overlay = &eval->apply->overlay;
    struct txn_outcome *outcome = eval->outcome;
    const struct txn_lifetime lifetime = keeps ? txn_overlay_lifetime(key) : lifetime_of(eval, op);
    const int64_t kept_lease = keeps ? txn_overlay_lease(key) : 0;
    if (value->is_number)
        txn_overlay_stage_number(overlay, key, value->number);
    else
        txn_overlay_stage(overlay, key, value->exists ? MVCC_PUT : MVCC_DELETE, value->bytes);
    if (op->tracked || kept_lease != 0)
        txn_overlay_stage_tracked(overlay, key, key->staged_value, keeps ? kept_lease : op->lease);
    key->staged_lifetime = lifetime;
    if (op->journal) txn_journal_stage(overlay, key, op->delta, value->number, op->value);
    if (!txn_op_has_result(op)) return;
    if (!outcome->numbers) /* with room for whatever follows */
        outcome->numbers =
            ARENA_NEW_ARRAY(eval->arena, txn_amount, eval->command->op_count - index);
    outcome->numbers[outcome->number_count++] = value->number;
}

/* All but a blind put or deletion look at what is there. */
static inline __attribute__((always_inline)) enum status evaluate_op(struct txn_evaluation *eval,
                                                                     uint32_t index) {
    const struct txn_op *op = &eval->command->ops[index];
    struct txn_overlay *overlay = &eval->apply->overlay;
    if (op->kind == TXN_OP_CLEAR) {
        txn_clear_stage(eval, index);
        return STATUS_OK;
    }
    struct txn_overlay_key *key = txn_overlay_key(overlay, op->key);
    const bool is_cleared =
        eval->clear_count > 0 && !key->staged && txn_clear_is_staged(eval, op->key);
    if (is_cleared && op->kind == TXN_OP_DELETE) return STATUS_OK;
    if (txn_op_is_blind_put(op)) {
        txn_overlay_stage(overlay, key, MVCC_PUT, op->value);
        key->staged_lifetime = lifetime_of(eval, op);
        return STATUS_OK;
    }
    if (txn_deletes_blind(eval->command, op)) {
        txn_overlay_stage_blind_delete(overlay, key);
        return STATUS_OK;
    }
    enum status status;
    if (!look_at(eval, key, eval->command->guard_count + index, &status)) return status;
    struct txn_value value = {0};
    if (!is_cleared) value.exists = txn_overlay_value(key, &value.bytes);
    const bool keeps = op->keeps_ttl && value.exists;
    bool in_escrow = eval->escrows && eval->escrows[index];
    enum txn_result result = TXN_DONE;
    if (op->journal) status = txn_journal_judge(eval, key, &result);
    if (status != STATUS_OK) return status;
    if (result == TXN_DONE)
        result = in_escrow ? add_in_escrow(eval, op, &value) : txn_op_apply(op, &value);
    if (result == TXN_LOCKED)
        ASSERT(meet_key(eval, op->key, &(struct txn_lock_filter){0}));
    else if (result != TXN_DONE)
        refuse(eval, txn_evaluation_result(eval, result, &value), index);
    else if (!in_escrow)
        stage_value(eval, index, key, &value, keeps);
    if (op->kind == TXN_OP_ADD && !key->staged) txn_overlay_cache(overlay, key);
    if (result == TXN_REFUSED_BOUND) eval->outcome->number = value.number;
    return STATUS_OK;
}

static enum status evaluate_ops(struct txn_evaluation *eval) {
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < eval->command->op_count; i++) {
        status = evaluate_op(eval, i);
        if (status != STATUS_OK || eval->outcome->result != TXN_DONE) break;
    }
    return status;
}

/* An attempt pays once for a guard and an operation, or the largest could not be done. Its
 * parts without the ANCHOR guard are known by their size alone, and pay as much as the largest. */
static uint32_t base_steps(const struct txn_command *command) {
    uint32_t guards = command->guard_count, ops = command->op_count;
    if (command->part && !txn_command_is_attempt(command) && guards + ops > TXN_COMMAND_PARTS_MAX)
        return TXN_COMMAND_PARTS_MAX;
    if (!txn_command_is_attempt(command)) return guards + ops;
    return guards > ops ? guards : ops;
}

enum status txn_evaluation_stage(struct txn_evaluation *eval) {
    enum status status = txn_overdue_meet(eval);
    if (status != STATUS_OK || eval->outcome->is_overdue) return status;
    /* Guards and operations are paid for at once: what costs more, costs it on top. */
    if (spend(eval, base_steps(eval->command), 0)) status = evaluate_guards(eval);
    if (status == STATUS_OK && eval->outcome->result == TXN_DONE) status = evaluate_ops(eval);
    eval->apply->round_steps += eval->steps;
    return status;
}

void txn_apply_outdate(struct txn_apply *apply, struct slice start, struct slice end, uint64_t ts) {
    const struct txn_overlay *overlay = &apply->overlay;
    apply->is_outdated = true;
    if (overlay->observer) overlay->observer->span_changed(overlay->observer_ctx, start, end, ts);
}

void txn_evaluation_drop(struct txn_evaluation *eval) {
    txn_overlay_drop(&eval->apply->overlay);
    eval->outcome->number_count = 0;
    eval->outcome->numbers = NULL;
}

/* Takes the record out of `bytes`, unless there is none or it has expired. */
static enum status take_live(const struct txn_evaluation *eval, struct slice bytes,
                             struct txn_request_record *ret_record, bool *ret_live) {
    if (bytes.len == 0) return STATUS_OK;
    enum status status = txn_request_record_decode(bytes, eval->arena, ret_record);
    if (status == STATUS_OK)
        *ret_live = ret_record->commit_ts >=
                    txn_expiry_after(eval->span->expiry, eval->command->commit_ts).requests;
    if (status == STATUS_OK && ret_record->short_lived &&
        ret_record->commit_ts < storage_short_records_end(eval->span->expiry.attempts))
        *ret_live = false;
    return status;
}

/* The record of the request in either of its places (request_record.h). An expired one in `meta`
 * may stand beside a live one in the row, not the other way round: a row is born once. Leaves the
 * record's key in apply->record_key. */
static enum status find_record(struct txn_evaluation *eval, struct txn_request_record *ret_record,
                               bool *ret_live) {
    struct txn_overlay *overlay = &eval->apply->overlay;
    struct buf *key = &eval->apply->record_key;
    struct slice bytes;
    ASSERT(txn_overlay_reaches(overlay, txn_command_anchor(eval->command)));
    buf_clear(key);
    txn_request_record_key(key, eval->command);
    enum status status = txn_overlay_read_record(overlay, slice_from_buf(key), &bytes);
    if (status == STATUS_OK) status = take_live(eval, bytes, ret_record, ret_live);
    if (status != STATUS_OK || *ret_live || !txn_command_inserts(eval->command)) return status;
    struct txn_overlay_key *anchor = txn_overlay_key(overlay, txn_command_anchor(eval->command));
    bool known = anchor->known;
    size_t oldest_bytes;
    status = txn_overlay_read_noted_record(overlay, anchor, eval->command->request_id, &bytes,
                                           &oldest_bytes);
    /* The command is not charged for it, and the round has it to do: the newest version, if it was
     * not known, and the oldest one. */
    if (!known) eval->apply->round_steps += anchor->newest.value.len / TXN_STEP_BYTES;
    eval->apply->round_steps += oldest_bytes / TXN_STEP_BYTES;
    if (status == STATUS_OK) status = take_live(eval, bytes, ret_record, ret_live);
    return status;
}

enum status txn_evaluation_replay(struct txn_evaluation *eval, bool *ret_found) {
    struct txn_request_record record;
    *ret_found = false;
    enum status status = find_record(eval, &record, ret_found);
    if (*ret_found && txn_attempt_supersedes(eval->command, &record)) *ret_found = false;
    if (status != STATUS_OK || !*ret_found) return status;
    if (record.fingerprint == eval->fingerprint || txn_is_status_probe(eval->command)) {
        *eval->outcome = record.outcome;
        eval->outcome->replayed = true;
    } else if (txn_attempt_shares(eval->command, &record)) {
        *eval->outcome = record.outcome;
        eval->outcome->replayed = eval->outcome->other_attempt = true;
    } else {
        refuse(eval, TXN_REFUSED_REQUEST_ID_REUSED, 0);
    }
    return STATUS_OK;
}

void txn_evaluation_stage_record(struct txn_evaluation *eval) {
    struct txn_apply *apply = eval->apply;
    struct txn_overlay_key *anchor =
        txn_overlay_key(&apply->overlay, txn_command_anchor(eval->command));
    if (!txn_overlay_is_birth(anchor)) return;
    struct txn_request_record record = txn_evaluation_record(eval);
    buf_clear(&apply->note);
    txn_request_record_encode_note(&apply->note, eval->command->request_id, &record);
    txn_overlay_stage_note(anchor, slice_from_buf(&apply->note));
    eval->record_staged = true;
}

static void tell_observer(const struct txn_evaluation *eval, struct slice record_key, uint64_t ts) {
    const struct txn_overlay *overlay = &eval->apply->overlay;
    if (!overlay->observer) return;
    size_t id_len = 1 + eval->command->request_id.len;
    overlay->observer->recorded(overlay->observer_ctx, txn_command_anchor(eval->command),
                                slice_make(record_key.data + record_key.len - id_len, id_len), ts);
}

void txn_evaluation_remember(struct txn_evaluation *eval, bool plain) {
    struct txn_apply *apply = eval->apply;
    struct txn_request_record record = txn_evaluation_record(eval);
    record.plain = plain;
    record.short_lived = plain && eval->command->short_lived;
    if (txn_command_is_attempt(eval->command)) txn_attempt_mark(&record);
    buf_clear(&apply->record_value);
    txn_request_record_encode(&apply->record_value, &record);
    struct slice key = slice_from_buf(&apply->record_key);
    struct slice value = slice_from_buf(&apply->record_value);
    if (eval->record_staged)
        txn_overlay_know_record(&apply->overlay, key, value);
    else
        txn_overlay_write_record(&apply->overlay, apply->batch, key, value);
    tell_observer(eval, key, txn_request_record_effective_ts(&record));
}

/* ---- locks ---- */

uint64_t txn_evaluation_request(const struct txn_evaluation *eval) {
    return txn_is_idempotent(eval->command) ? txn_request_hash(eval->command->request_id) : 0;
}

bool txn_evaluation_meet_attempt(struct txn_evaluation *eval) {
    const struct txn_lock_filter same = {.request = txn_evaluation_request(eval)};
    return same.request != 0 && meet_key(eval, txn_command_anchor(eval->command), &same);
}

bool txn_evaluation_meet_for_guard(struct txn_evaluation *eval, const struct txn_guard *guard) {
    const struct txn_lock_filter writes = {.writes_only = true};
    struct txn_lock lock;
    if (guard->end.len == 0) return meet_key(eval, guard->key, &writes);
    if (!txn_span_locks_first(eval, guard->key, guard->end, &writes, &lock)) return false;
    refuse_locked(eval, &lock);
    return true;
}

bool txn_evaluation_meet_for_write(struct txn_evaluation *eval, struct slice key, bool escrow) {
    const struct txn_lock_filter filter = {.but_adds = escrow};
    struct txn_lock lock;
    if (meet_key(eval, key, &filter)) return true;
    if (!txn_span_locks_covering(eval, key, &lock)) return false;
    lock.key = key; /* that is what it waits for */
    refuse_locked(eval, &lock);
    return true;
}

bool txn_evaluation_meet_in_head(struct txn_evaluation *eval, struct slice counter) {
    struct txn_lock lock;
    if (!txn_span_locks_in_head(eval, counter, &lock)) return false;
    refuse_locked(eval, &lock);
    return true;
}

static bool meet_for_clear(struct txn_evaluation *eval, const struct txn_op *clear) {
    struct txn_lock lock;
    if (!txn_span_locks_first(eval, clear->key, clear->value, &(struct txn_lock_filter){0},
                              &lock) &&
        !txn_span_locks_overlapping(eval, clear->key, clear->value, &lock))
        return false;
    refuse_locked(eval, &lock);
    return true;
}

/* Guards share a key with guards, and escrows with escrows. */
void txn_evaluation_meet_locks(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    eval->passes_fences = txn_command_passes_fences(command);
    txn_escrow_choose(eval);
    bool met = txn_evaluation_meet_attempt(eval);
    for (uint32_t i = 0; i < command->guard_count && !met; i++)
        met = txn_evaluation_meet_for_guard(eval, &command->guards[i]);
    for (uint32_t i = 0; i < command->op_count && !met; i++) {
        const struct txn_op *op = &command->ops[i];
        if (op->kind == TXN_OP_CLEAR)
            met = meet_for_clear(eval, op);
        else
            met = txn_evaluation_meet_for_write(eval, op->key, eval->escrows && eval->escrows[i]) ||
                  (op->journal && txn_evaluation_meet_in_head(eval, op->key));
    }
}
