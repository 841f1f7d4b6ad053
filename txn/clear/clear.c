#include "txn/clear/clear.h"

#include <stdlib.h>

#include "base/numbers.h"
#include "storage/clears/clears.h"

/* A clear that covers fewer keys than this share of a command's steps is told key by key. */
#define TOLD_KEYS_SHARE 128U

/* ---- staging ---- */

void txn_clear_stage(struct txn_evaluation *eval, uint32_t index) {
    const struct txn_op *op = &eval->command->ops[index];
    if (eval->protected_key.len > 0 && eval->protected_index == index) {
        *eval->outcome = (struct txn_outcome){
            .result = TXN_REFUSED_PROTECTED, .index = index, .detail = eval->protected_key};
        return;
    }
    txn_overlay_unstage(&eval->apply->overlay, op->key, op->value);
    if (!eval->clears)
        eval->clears = ARENA_NEW_ARRAY(eval->arena, uint32_t, eval->command->op_count - index);
    eval->clears[eval->clear_count++] = index;
}

bool txn_clear_is_staged(const struct txn_evaluation *eval, struct slice key) {
    for (uint32_t i = 0; i < eval->clear_count; i++)
        if (txn_op_writes(&eval->command->ops[eval->clears[i]], key)) return true;
    return false;
}

/* ---- locks ---- */

static int compare_starts(const void *a, const void *b) {
    return slice_compare(((const struct txn_lock *)a)->key, ((const struct txn_lock *)b)->key);
}

/* An add may write its entry behind a key that lies before the span. */
static bool writes_in(const struct txn_evaluation *eval, const struct txn_lock *lock) {
    for (const struct txn_overlay_key *key = eval->apply->overlay.staged_first; key;
         key = key->next_staged)
        if (txn_lock_covers(lock, key->node.key)) return true;
    for (uint32_t i = 0; i < eval->command->op_count; i++)
        if (eval->command->ops[i].journal) return true;
    return false;
}

uint32_t txn_clear_locks(const struct txn_evaluation *eval, struct txn_lock model,
                         struct txn_lock **ret_locks) {
    if (eval->clear_count == 0) return 0;
    struct txn_lock *locks = ARENA_NEW_ARRAY(eval->arena, struct txn_lock, eval->clear_count);
    model.kind = TXN_LOCK_CLEAR;
    model.request = 0;
    for (uint32_t i = 0; i < eval->clear_count; i++) {
        const struct txn_op *op = &eval->command->ops[eval->clears[i]];
        locks[i] = model;
        locks[i].key = op->key;
        locks[i].end = op->value;
        locks[i].as_of = op->as_of < eval->span->last_commit_ts ? op->as_of : 0;
    }
    qsort(locks, eval->clear_count, sizeof(*locks), compare_starts);
    uint32_t count = 1;
    for (uint32_t i = 1; i < eval->clear_count; i++) {
        struct txn_lock *last = &locks[count - 1];
        if (slice_compare(locks[i].key, last->end) > 0)
            locks[count++] = locks[i];
        else if (slice_compare(locks[i].end, last->end) > 0)
            last->end = locks[i].end;
    }
    for (uint32_t i = 0; i < count; i++)
        locks[i].is_vacant = locks[i].as_of == 0 && !writes_in(eval, &locks[i]);
    *ret_locks = locks;
    return count;
}

/* ---- the commit ---- */

struct listing {
    struct arena *arena;
    uint64_t as_of;
    struct slice *keys; /* that the clear deletes */
    uint32_t count;
    uint64_t steps_left;
};

static bool list_key(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct listing *listing = ctx;
    if (newest->kind == MVCC_PUT && newest->commit_ts <= listing->as_of)
        listing->keys[listing->count++] = arena_copy(listing->arena, key);
    listing->steps_left -= min_u64(listing->steps_left, 1 + newest->value.len / TXN_STEP_BYTES);
    return listing->steps_left > 0;
}

/* BUSY: the keys are many, or need the disk. Replicas may differ in that. */
static enum status list_deleted(const struct txn_evaluation *eval, const struct txn_lock *lock,
                                struct listing *listing) {
    struct txn_apply *apply = eval->apply;
    struct storage_engine *engine = apply->overlay.reader.engine;
    const uint64_t steps_max = apply->steps_max / TOLD_KEYS_SHARE + 2;
    uint32_t sorted = 0;
    listing->steps_left = steps_max;
    listing->keys = ARENA_NEW_ARRAY(listing->arena, struct slice, steps_max);
    if (eval->span->cached) apply->overlay.reader.engine = eval->span->cached;
    const enum status status =
        txn_overlay_each_newest(&apply->overlay, lock->key, lock->end, list_key, listing, &sorted);
    apply->overlay.reader.engine = engine;
    apply->round_steps += sorted + MVCC_SEEK_STEPS * (1 + steps_max - listing->steps_left);
    return status == STATUS_OK && listing->steps_left == 0 ? STATUS_BUSY : status;
}

/* Caches and observers hear of a few deletions as of any others. After more, they start over. */
enum status txn_clear_commit(const struct txn_evaluation *eval, const struct txn_lock *lock,
                             uint64_t commit_ts) {
    struct txn_apply *apply = eval->apply;
    struct txn_overlay *overlay = &apply->overlay;
    struct listing listing = {.arena = eval->arena,
                              .as_of = lock->as_of > 0 ? lock->as_of : commit_ts - 1};
    const enum status status =
        apply->is_outdated ? STATUS_BUSY : list_deleted(eval, lock, &listing);
    if (status != STATUS_OK && status != STATUS_BUSY) return status;
    struct buf begin = {0};
    struct buf end = {0};
    mvcc_span_bounds(STORAGE_DATA, lock->key, lock->end, &begin, &end);
    const struct storage_clear clear = {.begin = slice_from_buf(&begin),
                                        .end = slice_from_buf(&end),
                                        .ts = commit_ts,
                                        .as_of = listing.as_of,
                                        .is_vacant = lock->is_vacant};
    storage_clear_put(overlay->reader.engine, apply->batch, &clear);
    buf_done(&begin);
    buf_done(&end);
    if (status == STATUS_BUSY) txn_apply_outdate(apply, lock->key, lock->end, commit_ts);
    for (uint32_t i = 0; status == STATUS_OK && i < listing.count; i++)
        txn_overlay_know_cleared(overlay, txn_overlay_key(overlay, listing.keys[i]), commit_ts);
    return STATUS_OK;
}
