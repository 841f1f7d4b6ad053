#include "txn/transaction.h"

#include <stdlib.h>

#include "base/assert.h"
#include "txn/escrow.h"
#include "txn/lock_rows.h"
#include "txn/request_record.h"

#define RECORD_FORMAT_VERSION 1u
#define HEARTBEAT_SUFFIX 'h'

enum part_state { NO_RECORD = 0, PREWRITTEN = 1, COMMITTED = 2, ENDED = MVCC_TRANSACTION_ENDED };

struct part_record {
    enum part_state state;
    uint64_t ts;
    struct slice detail;
};

/* ---- records ---- */

static void encode_prewritten(struct buf *out, const struct txn_command *command,
                              const struct txn_outcome *outcome) {
    const struct txn_part *part = command->part;
    struct slice first, last;
    txn_command_span(command, &first, &last);
    encode_bytes(out, first);
    encode_bytes(out, last);
    txn_outcome_encode(out, outcome);
    encode_u8(out, part->other_count > 0);
    if (part->other_count == 0) return;
    encode_bytes(out, command->request_id);
    encode_u8(out, txn_command_inserts(command));
    encode_u64(out, part->fingerprint);
    encode_varint(out, part->other_count);
    encode_bytes(out, part->others);
    encode_varint(out, part->number_count);
    encode_bytes(out, part->numbers);
}

enum status txn_prewritten_decode(struct slice bytes, struct arena *arena,
                                  struct txn_prewritten *ret_prewritten) {
    struct decoder in = decoder_make(bytes);
    struct txn_prewritten prewritten = {.first = decode_bytes(&in), .last = decode_bytes(&in)};
    enum status status = txn_outcome_decode(&in, arena, &prewritten.outcome);
    if (status != STATUS_OK) return status;
    if (decode_u8(&in) == 1) {
        prewritten.request_id = decode_bytes(&in);
        prewritten.inserts = decode_u8(&in) == 1;
        prewritten.fingerprint = decode_u64(&in);
        prewritten.other_count = (uint32_t)decode_varint(&in);
        prewritten.others = decode_bytes(&in);
        prewritten.number_count = (uint32_t)decode_varint(&in);
        prewritten.numbers = decode_bytes(&in);
    }
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_prewritten = prewritten;
    return STATUS_OK;
}

enum status txn_answered_span_decode(struct slice bytes, struct slice *ret_start,
                                     struct slice *ret_end) {
    struct decoder in = decoder_make(bytes);
    *ret_start = decode_bytes(&in);
    *ret_end = decode_bytes(&in);
    return decoder_finished(&in) ? STATUS_OK : STATUS_CORRUPTION;
}

static struct slice record_key(const struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct buf *key = &eval->apply->part_key;
    buf_clear(key);
    encode_u8(key, MVCC_META_USER_KEYED);
    mvcc_encode_key(key, part->key);
    encode_u8(key, MVCC_TAG_TRANSACTION);
    buf_append(key, slice_make(part->id.bytes, sizeof(part->id.bytes)));
    return slice_from_buf(key);
}

static struct slice heartbeat_key(const struct txn_evaluation *eval) {
    (void)record_key(eval); /* it is in part_key */
    encode_u8(&eval->apply->part_key, HEARTBEAT_SUFFIX);
    return slice_from_buf(&eval->apply->part_key);
}

static enum status read_row(const struct txn_evaluation *eval, struct slice key,
                            struct part_record *ret_record) {
    struct slice bytes;
    *ret_record = (struct part_record){0};
    enum status status = txn_overlay_read_part(&eval->apply->overlay, key, &bytes);
    if (status != STATUS_OK || bytes.len == 0) return status;
    struct decoder in = decoder_make(bytes);
    uint8_t version = decode_u8(&in);
    ret_record->ts = decode_u64(&in);
    ret_record->state = (enum part_state)decode_u8(&in);
    ret_record->detail = decode_fixed(&in, decoder_left(&in));
    if (in.failed) return STATUS_CORRUPTION;
    /* An expired mark may be dropped on one replica and still be there on another. */
    if (ret_record->state == ENDED &&
        ret_record->ts < txn_request_records_end(eval->command->commit_ts))
        *ret_record = (struct part_record){0};
    return version == RECORD_FORMAT_VERSION ? STATUS_OK : STATUS_UNSUPPORTED;
}

static enum status read_record(const struct txn_evaluation *eval, struct part_record *ret_record) {
    return read_row(eval, record_key(eval), ret_record);
}

static void write_row(const struct txn_evaluation *eval, struct slice key,
                      struct part_record record) {
    struct txn_apply *apply = eval->apply;
    struct buf *value = &apply->part_value;
    buf_clear(value);
    encode_u8(value, RECORD_FORMAT_VERSION);
    encode_u64(value, record.ts);
    encode_u8(value, (uint8_t)record.state);
    buf_append(value, record.detail);
    const struct txn_part *part = eval->command->part;
    bool open = record.state != ENDED && slice_equal(part->key, part->anchor);
    txn_overlay_write_part(&apply->overlay, apply->batch, key, slice_from_buf(value), open);
}

static void write_record(const struct txn_evaluation *eval, enum part_state state, uint64_t ts,
                         struct slice detail) {
    write_row(eval, record_key(eval), (struct part_record){state, ts, detail});
}

/* From now on the attempt locks nothing here, whatever is still on its way. */
static void end(const struct txn_evaluation *eval) {
    write_record(eval, ENDED, eval->command->commit_ts, SLICE_EMPTY);
}

static void tell(const struct txn_evaluation *eval, enum txn_result result, uint64_t commit_ts) {
    *eval->outcome = (struct txn_outcome){.result = result, .commit_ts = commit_ts};
}

static void tell_span(const struct txn_evaluation *eval) {
    struct buf detail = {0};
    encode_bytes(&detail, eval->span->start);
    encode_bytes(&detail, eval->unreleased.len > 0 ? eval->unreleased : eval->span->end);
    eval->outcome->index = eval->unreleased.len > 0;
    eval->outcome->detail = arena_copy(eval->arena, slice_from_buf(&detail));
    buf_done(&detail);
}

/* ---- locks ---- */

static struct txn_lock make_lock(const struct txn_evaluation *eval, enum txn_lock_kind kind,
                                 struct slice key) {
    const struct txn_part *part = eval->command->part;
    return (struct txn_lock){.key = key,
                             .kind = kind,
                             .ts = eval->command->commit_ts,
                             .locked_ts = eval->command->commit_ts,
                             .id = part->id,
                             .age = part->age,
                             .request = txn_evaluation_request(eval),
                             .anchor = part->anchor,
                             .part = part->key};
}

static int compare_guards(const void *a, const void *b) {
    const struct txn_guard *left = a, *right = b;
    return slice_compare(left->key, right->key);
}

/* Each key once, unless it is locked for writing. An anchor that begins an interval is locked by
 * itself, too: other attempts look for it there. */
static void lock_points(const struct txn_evaluation *eval, const struct txn_guard *sorted) {
    struct txn_lock lock = make_lock(eval, TXN_LOCK_READ, SLICE_EMPTY);
    for (uint32_t i = 0; i < eval->command->guard_count; i++) {
        struct slice key = sorted[i].key;
        if (sorted[i].end.len > 0 && !slice_equal(key, lock.anchor)) continue;
        if (slice_equal(key, lock.key) || txn_overlay_key(&eval->apply->overlay, key)->staged)
            continue;
        lock.key = key;
        txn_lock_put(eval->apply, &lock);
    }
}

/* Those that overlap become one, so that no two begin at one key, wherever a split cuts them. */
static void lock_intervals(const struct txn_evaluation *eval, const struct txn_guard *sorted) {
    struct txn_lock lock = make_lock(eval, TXN_LOCK_INTERVAL, SLICE_EMPTY);
    for (uint32_t i = 0; i < eval->command->guard_count; i++) {
        if (sorted[i].end.len == 0) continue;
        if (slice_compare(sorted[i].key, lock.end) > 0) {
            if (lock.end.len > 0) txn_lock_put(eval->apply, &lock);
            lock.key = sorted[i].key;
        }
        if (slice_compare(sorted[i].end, lock.end) > 0) lock.end = sorted[i].end;
    }
    if (lock.end.len > 0) txn_lock_put(eval->apply, &lock);
}

static void lock_guards(const struct txn_evaluation *eval) {
    uint32_t count = eval->command->guard_count;
    if (count == 0) return;
    struct txn_guard *sorted = ARENA_NEW_ARRAY(eval->arena, struct txn_guard, count);
    memcpy(sorted, eval->command->guards, count * sizeof(*sorted));
    qsort(sorted, count, sizeof(*sorted), compare_guards);
    lock_points(eval, sorted);
    lock_intervals(eval, sorted);
}

/* What the command has staged is locked with its new value, and what it only looked at as it is. */
static void lock_keys(struct txn_evaluation *eval) {
    struct txn_overlay *overlay = &eval->apply->overlay;
    for (struct txn_overlay_key *key = overlay->staged_first; key; key = key->next_staged) {
        bool puts = key->staged_kind == MVCC_PUT;
        struct txn_lock lock =
            make_lock(eval, puts ? TXN_LOCK_PUT : TXN_LOCK_DELETE, key->node.key);
        lock.value = key->staged_value;
        txn_lock_put(eval->apply, &lock);
    }
    txn_escrow_take(eval, make_lock(eval, TXN_LOCK_ESCROW, SLICE_EMPTY));
    lock_guards(eval);
    txn_overlay_drop(overlay);
}

static enum status write_version(struct txn_apply *apply, struct txn_lock *lock,
                                 uint64_t commit_ts) {
    struct txn_overlay *overlay = &apply->overlay;
    struct txn_overlay_key *key = txn_overlay_key(overlay, lock->key);
    bool puts = lock->kind == TXN_LOCK_PUT;
    /* Deleting what is not there leaves no trace, on every replica alike. */
    enum status status = puts ? txn_lock_read_value(apply, lock) : txn_overlay_load(overlay, key);
    if (status != STATUS_OK) return status;
    txn_overlay_stage(overlay, key, puts ? MVCC_PUT : MVCC_DELETE, lock->value);
    txn_overlay_commit(overlay, apply->batch, commit_ts);
    return STATUS_OK;
}

static enum status remove_lock(struct txn_evaluation *eval, struct txn_lock *lock,
                               uint64_t commit_ts) {
    if (lock->kind == TXN_LOCK_ESCROW) return txn_escrow_end(eval, *lock, commit_ts);
    bool writes = commit_ts > 0 && lock->kind < TXN_LOCK_READ;
    enum status status = writes ? write_version(eval->apply, lock, commit_ts) : STATUS_OK;
    txn_lock_delete(eval->apply, lock);
    return status;
}

/* Whatever the budget says: from now on the request's record speaks for the attempt. */
static enum status unlock_anchor(struct txn_evaluation *eval, uint64_t commit_ts) {
    const struct txn_part *part = eval->command->part;
    struct txn_lock lock;
    enum status status = STATUS_OK;
    while (status == STATUS_OK &&
           txn_locks_first_of(eval->apply->locks, part->anchor, eval->span->end, &part->id,
                              eval->arena, &lock) &&
           slice_equal(lock.key, part->anchor) && (commit_ts == 0 || commit_ts >= lock.ts))
        status = remove_lock(eval, &lock, commit_ts);
    return status;
}

static bool is_budget_spent(const struct txn_evaluation *eval) {
    return eval->command->part->budgeted &&
           eval->steps > eval->apply->steps_max / TXN_RELEASE_SHARE;
}

/* The locks that the transaction has in this range become versions of `commit_ts`; 0: they go. In
 * key order, as far as the budget goes. */
static enum status remove_locks(struct txn_evaluation *eval, uint64_t commit_ts) {
    const struct txn_span *span = eval->span;
    struct txn_lock lock;
    enum status status = STATUS_OK;
    while (status == STATUS_OK &&
           txn_locks_first_of(eval->apply->locks, span->start, span->end, &eval->command->part->id,
                              eval->arena, &lock)) {
        if (commit_ts > 0 && commit_ts < lock.ts) break; /* no router of ours says so */
        if (is_budget_spent(eval)) {
            eval->unreleased = lock.key;
            return eval->command->part->phase == TXN_FINISH ? unlock_anchor(eval, commit_ts)
                                                            : STATUS_OK;
        }
        status = remove_lock(eval, &lock, commit_ts);
        eval->steps += 1 + lock.value.len / TXN_STEP_BYTES;
    }
    return status;
}

/* ---- phases ---- */

/* The answer that the first one got, which may be lost. */
static enum status tell_prewritten(struct txn_evaluation *eval, const struct part_record *record) {
    struct txn_prewritten prewritten;
    enum status status = txn_prewritten_decode(record->detail, eval->arena, &prewritten);
    if (status == STATUS_OK) *eval->outcome = prewritten.outcome;
    return status;
}

static enum status prewrite(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct txn_outcome *outcome = eval->outcome;
    struct part_record record;
    enum status status = read_record(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == PREWRITTEN) return tell_prewritten(eval, &record);
    if (record.state != NO_RECORD) {
        tell(eval, TXN_ENDED, 0);
        return STATUS_OK;
    }
    bool replayed = false;
    if (command->request_id.len > 0) status = txn_evaluation_replay(eval, &replayed);
    if (status == STATUS_OK && replayed) end(eval);
    if (status != STATUS_OK || replayed) return status;
    if (!txn_command_within(command, eval->span->start, eval->span->end)) {
        tell(eval, TXN_REFUSED_WRONG_RANGE, 0);
        return STATUS_OK;
    }
    txn_evaluation_meet_locks(eval);
    if (outcome->result == TXN_LOCKED) return STATUS_OK;
    status = txn_evaluation_stage(eval);
    if (status != STATUS_OK) return status;
    if (outcome->result != TXN_DONE) {
        txn_evaluation_drop(eval);
        if (outcome->result != TXN_LOCKED) end(eval);
        return STATUS_OK;
    }
    outcome->commit_ts = command->commit_ts;
    lock_keys(eval);
    struct buf detail = {0};
    encode_prewritten(&detail, command, outcome);
    write_record(eval, PREWRITTEN, command->commit_ts, slice_from_buf(&detail));
    buf_done(&detail);
    return STATUS_OK;
}

static enum status check(struct txn_evaluation *eval) {
    struct part_record record;
    enum status status = read_record(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == PREWRITTEN) {
        tell(eval, TXN_DONE, record.ts);
        eval->outcome->detail = arena_copy(eval->arena, record.detail);
        return STATUS_OK;
    }
    if (record.state == NO_RECORD) end(eval);
    tell(eval, record.state == COMMITTED ? TXN_COMMITTED : TXN_ENDED, record.ts);
    return STATUS_OK;
}

static enum status heartbeat(struct txn_evaluation *eval) {
    uint64_t now_ts = eval->command->commit_ts;
    write_row(eval, heartbeat_key(eval), (struct part_record){.state = ENDED, .ts = now_ts});
    tell(eval, TXN_DONE, now_ts);
    return STATUS_OK;
}

/* The oracle's time stands still while its clock is behind, so the sender's clock counts, too. */
static enum status push(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct part_record record, beat;
    enum status status = read_row(eval, heartbeat_key(eval), &beat);
    if (status == STATUS_OK) status = read_record(eval, &record);
    if (status != STATUS_OK) return status;
    bool renewed = beat.ts > part->alive_ts;
    uint64_t alive_ts = renewed ? beat.ts : part->alive_ts;
    uint64_t silent_ms = (eval->command->commit_ts - alive_ts) >> MVCC_TS_COUNTER_BITS;
    bool expired = silent_ms >= TXN_LOCK_TTL_MS || (part->expired && !renewed);
    if (expired || record.state == COMMITTED || record.state == ENDED) return check(eval);
    tell(eval, TXN_ALIVE, alive_ts);
    eval->outcome->number = (int64_t)(TXN_LOCK_TTL_MS - silent_ms);
    return STATUS_OK;
}

/* Writes what the retries of the request shall hear. */
static enum status remember(struct txn_evaluation *eval) {
    struct decoder in = decoder_make(eval->command->part->outcome);
    enum status status = txn_outcome_decode(&in, eval->arena, eval->outcome);
    if (status == STATUS_OK) txn_evaluation_remember(eval);
    return status;
}

/* A refusal is told only once it is kept: an earlier attempt that is late must not be done after
 * that. While one has locked the anchor, its outcome is the request's. */
static enum status keep_refusal(struct txn_evaluation *eval, bool *ret_kept) {
    bool replayed = false;
    *ret_kept = false;
    enum status status = txn_evaluation_replay(eval, &replayed);
    if (status != STATUS_OK || replayed) return status;
    if (txn_evaluation_meet_attempt(eval)) return STATUS_OK;
    *ret_kept = true;
    return remember(eval);
}

static enum status roll_back(struct txn_evaluation *eval, enum part_state state) {
    const struct txn_command *command = eval->command;
    enum status status = STATUS_OK;
    if (state == PREWRITTEN || command->part->budgeted) status = remove_locks(eval, 0);
    if (status == STATUS_OK && state != ENDED) end(eval);
    bool kept = true;
    if (status == STATUS_OK && command->part->outcome.len > 0 && command->request_id.len > 0)
        status = keep_refusal(eval, &kept);
    if (status == STATUS_OK && kept) tell(eval, TXN_ENDED, 0);
    return status;
}

static enum status commit(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    bool replayed = false;
    enum status status = STATUS_OK;
    /* Before the locks go: an anchor without versions has no note to be searched for. */
    if (eval->command->request_id.len > 0 && part->outcome.len > 0) {
        status = txn_evaluation_replay(eval, &replayed);
        if (status == STATUS_OK && !replayed) status = remember(eval);
    }
    if (status == STATUS_OK) status = remove_locks(eval, part->commit_ts);
    if (status != STATUS_OK) return status;
    write_record(eval, COMMITTED, part->commit_ts, SLICE_EMPTY);
    tell(eval, TXN_COMMITTED, part->commit_ts);
    return STATUS_OK;
}

static enum status decide(struct txn_evaluation *eval) {
    struct part_record record;
    enum status status = read_record(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == COMMITTED) {
        tell(eval, TXN_COMMITTED, record.ts);
        /* The answer says that the span is free of them; a merge may have brought some since. */
        return remove_locks(eval, record.ts);
    }
    bool commits = eval->command->part->commit_ts > 0;
    if (commits && record.state == PREWRITTEN) return commit(eval);
    if (!commits) return roll_back(eval, record.state);
    if (record.state == NO_RECORD) end(eval);
    tell(eval, TXN_ENDED, 0); /* somebody was quicker, and found a part missing */
    return STATUS_OK;
}

static enum status finish(struct txn_evaluation *eval) {
    enum status status = decide(eval);
    enum txn_result result = eval->outcome->result;
    if (status == STATUS_OK && (result == TXN_COMMITTED || result == TXN_ENDED)) tell_span(eval);
    return status;
}

static enum status release(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct slice end_key = eval->span->end;
    enum status status = remove_locks(eval, part->commit_ts);
    if (status != STATUS_OK) return status;
    /* The record at the anchor is FINISH's and FORGET's. */
    bool has_record = !slice_equal(part->key, part->anchor) &&
                      slice_compare(part->key, eval->span->start) >= 0 &&
                      (end_key.len == 0 || slice_compare(part->key, end_key) < 0);
    if (has_record) end(eval);
    tell(eval, TXN_DONE, part->commit_ts);
    tell_span(eval);
    return STATUS_OK;
}

static enum status forget(struct txn_evaluation *eval) {
    struct part_record record;
    enum status status = read_record(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == COMMITTED) end(eval);
    tell(eval, TXN_DONE, 0);
    return STATUS_OK;
}

/* The commit timestamp is that of a prewrite, so that every later command has a greater one. What
 * says otherwise comes from no router of ours, and changes nothing. */
static bool is_of_the_past(const struct txn_command *command) {
    return command->part->commit_ts < command->commit_ts;
}

enum status txn_transaction_evaluate(struct txn_evaluation *eval) {
    ASSERT(eval->apply->locks);
    if (!is_of_the_past(eval->command)) {
        tell(eval, TXN_REFUSED_WRONG_RANGE, 0);
        return STATUS_OK;
    }
    switch (eval->command->part->phase) {
    case TXN_PREWRITE:
        return prewrite(eval);
    case TXN_CHECK:
        return check(eval);
    case TXN_FINISH:
        return finish(eval);
    case TXN_RELEASE:
        return release(eval);
    case TXN_FORGET:
        return forget(eval);
    case TXN_HEARTBEAT:
        return heartbeat(eval);
    case TXN_PUSH:
        return push(eval);
    }
    ASSERT(!"a phase"); /* the decoder lets no other through */
    return STATUS_CORRUPTION;
}
