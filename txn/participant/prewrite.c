/* PREWRITE: a part is evaluated, and its keys are locked instead of written. */
#include <stdlib.h>

#include "txn/clear/clear.h"
#include "txn/group/members.h"
#include "txn/journal/journal.h"
#include "txn/locks/escrow.h"
#include "txn/locks/fence.h"
#include "txn/locks/lock_rows.h"
#include "txn/participant/phases.h"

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
                             .short_row = eval->command->short_keys,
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
    if (!txn_command_raises_fence(eval->command)) lock_points(eval, sorted);
    lock_intervals(eval, sorted);
}

/* Other attempts look for the anchor's own lock, which its operation may not have left. */
static bool lacks_anchor_lock(const struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    const struct slice anchor = command->part->anchor;
    if (!txn_clear_is_staged(eval, anchor) ||
        txn_overlay_key(&eval->apply->overlay, anchor)->staged)
        return false;
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (slice_equal(command->guards[i].key, anchor)) return false;
    return true;
}

static void lock_clears(const struct txn_evaluation *eval) {
    const struct txn_lock anchor = make_lock(eval, TXN_LOCK_READ, eval->command->part->anchor);
    struct txn_lock *locks = NULL;
    const uint32_t count = txn_clear_locks(eval, anchor, &locks);
    for (uint32_t i = 0; i < count; i++)
        txn_lock_put(eval->apply, &locks[i]);
    if (lacks_anchor_lock(eval)) txn_lock_put(eval->apply, &anchor);
}

/* A row is rewritten when a lock leaves it, so a large part keeps its locks apart. One guard may
 * take two locks (lock_points). */
static bool packs_locks(const struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    const struct txn_open_part *part = txn_own_part(eval);
    uint32_t count_max =
        command->short_keys ? TXN_PART_ROW_SHORT_LOCKS_MAX : TXN_PART_ROW_LOCKS_MAX;
    uint32_t bytes_max =
        command->short_keys ? TXN_PART_ROW_SHORT_COMMAND_BYTES_MAX : TXN_PART_ROW_COMMAND_BYTES_MAX;
    bool small = command->guard_count + command->op_count < count_max &&
                 txn_command_encoded_bytes(command) <= bytes_max;
    return command->marks_plain && small && eval->clear_count == 0 &&
           (!part || part->lock_count == 0);
}

/* What the command has staged is locked with its new value, and what it only looked at as it is. */
static void lock_keys(struct txn_evaluation *eval) {
    struct txn_overlay *overlay = &eval->apply->overlay;
    if (packs_locks(eval)) txn_packing_begin(eval);
    for (struct txn_overlay_key *key = overlay->staged_first; key; key = key->next_staged) {
        bool puts = key->staged_kind == MVCC_PUT;
        struct txn_lock lock =
            make_lock(eval, puts ? TXN_LOCK_PUT : TXN_LOCK_DELETE, key->node.key);
        lock.value = key->staged_value;
        lock.meta = key->staged_meta;
        lock.lifetime = key->staged_lifetime;
        lock.entries = txn_journal_pack(eval->apply, key);
        lock.journals = lock.entries.len > 0;
        if (!puts && eval->command->short_keys) txn_overlay_cache(overlay, key); /* for RELEASE */
        txn_lock_put(eval->apply, &lock);
    }
    txn_escrow_take(eval, make_lock(eval, TXN_LOCK_ESCROW, SLICE_EMPTY));
    lock_guards(eval);
    lock_clears(eval);
    txn_packing_end(eval->apply);
    txn_overlay_drop(overlay);
}

/* The answer that the first one got, which may be lost. */
static enum status tell_prewritten(struct txn_evaluation *eval, const struct part_record *record) {
    struct txn_prewritten prewritten;
    enum status status =
        txn_prewritten_decode(arena_copy(eval->arena, record->detail), eval->arena, &prewritten);
    if (status == STATUS_OK) *eval->outcome = prewritten.outcome;
    return status;
}

static void record_prewritten(const struct txn_evaluation *eval) {
    struct buf detail = {0};
    eval->outcome->commit_ts = eval->command->commit_ts;
    txn_prewritten_encode(&detail, eval->command, eval->outcome);
    txn_record_write(eval, PREWRITTEN, eval->command->commit_ts, slice_from_buf(&detail));
    buf_done(&detail);
}

static enum status prewrite_group(struct txn_evaluation *eval) {
    const struct txn_group_keys keys = txn_group_find_keys(eval);
    if (eval->outcome->result == TXN_LOCKED) return STATUS_OK;
    enum status status = txn_group_judge(eval, &keys);
    if (status != STATUS_OK) return status;
    txn_packing_begin(eval);
    txn_group_lock_keys(eval, &keys, make_lock(eval, TXN_LOCK_PUT, SLICE_EMPTY));
    txn_packing_end(eval->apply);
    record_prewritten(eval);
    return STATUS_OK;
}

static enum status raise_fence(struct txn_evaluation *eval) {
    lock_guards(eval);
    record_prewritten(eval);
    return STATUS_OK;
}

enum status txn_prewrite(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct txn_outcome *outcome = eval->outcome;
    struct part_record record;
    enum status status = txn_record_read(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == PREWRITTEN) return tell_prewritten(eval, &record);
    if (record.state != NO_RECORD) {
        txn_answer(eval, TXN_ENDED, 0);
        return STATUS_OK;
    }
    if (txn_id_expired(&command->part->id, eval->span->expiry)) { /* its mark may be gone */
        txn_answer(eval, TXN_ENDED, command->commit_ts); /* the next attempt gets a better date */
        return STATUS_OK;
    }
    bool replayed = false;
    if (command->request_id.len > 0) status = txn_evaluation_replay(eval, &replayed);
    if (status == STATUS_OK && replayed) txn_record_end(eval);
    if (status != STATUS_OK || replayed) return status;
    if (!txn_command_within(command, eval->span->start, eval->span->end)) {
        txn_answer(eval, TXN_REFUSED_WRONG_RANGE, 0);
        return STATUS_OK;
    }
    if (command->part->members > 0) return prewrite_group(eval);
    if (txn_command_raises_fence(command)) return raise_fence(eval);
    txn_evaluation_meet_locks(eval);
    if (outcome->result == TXN_LOCKED) return STATUS_OK;
    status = txn_evaluation_stage(eval);
    if (status != STATUS_OK) return status;
    if (outcome->result != TXN_DONE) {
        txn_evaluation_drop(eval);
        if (outcome->result != TXN_LOCKED) txn_record_end(eval);
        return STATUS_OK;
    }
    lock_keys(eval);
    record_prewritten(eval);
    return STATUS_OK;
}
