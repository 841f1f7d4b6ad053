#include "txn/locks/span_locks.h"

#include "base/assert.h"
#include "txn/journal/entry.h"
#include "txn/locks/fence.h"

static bool reaches(const struct txn_evaluation *eval, struct slice key) {
    return txn_overlay_reaches(&eval->apply->overlay, key);
}

/* The table, for a question about one key. */
static struct txn_locks *table_for_key(const struct txn_evaluation *eval, struct slice key) {
    ASSERT(reaches(eval, key));
    return eval->apply->all_locks;
}

static struct txn_locks *table_for_span(const struct txn_evaluation *eval, struct slice start,
                                        struct slice end) {
    ASSERT(txn_overlay_reaches_all(&eval->apply->overlay, start, end));
    return eval->apply->all_locks;
}

/* Passes on the answer of a search. */
static bool checked(const struct txn_evaluation *eval, bool found, const struct txn_lock *lock) {
    ASSERT(!found || reaches(eval, lock->key));
    return found;
}

/* After an unsafe recovery, the lock of a counter in an earlier range may stand for keys here. */
static struct txn_lock_filter confine(const struct txn_span *span, struct txn_lock_filter filter) {
    if (!span->rules.unconfined) filter.counters_from = span->start;
    return filter;
}

bool txn_span_locks_find(const struct txn_evaluation *eval, struct slice key,
                         const struct txn_lock_filter *filter, struct txn_lock *ret_lock) {
    return txn_locks_find(table_for_key(eval, key), key, filter, eval->arena, ret_lock);
}

bool txn_span_locks_meet(const struct txn_evaluation *eval, struct slice key,
                         const struct txn_lock_filter *filter, struct txn_lock *ret_lock) {
    const struct txn_lock_filter own = confine(eval->span, *filter);
    bool found = txn_locks_meet(table_for_key(eval, key), key, &own, eval->arena, ret_lock);
    return checked(eval, found, ret_lock);
}

bool txn_span_locks_first(const struct txn_evaluation *eval, struct slice start, struct slice end,
                          const struct txn_lock_filter *filter, struct txn_lock *ret_lock) {
    const struct txn_lock_filter own = confine(eval->span, *filter);
    struct txn_locks *table = table_for_span(eval, start, end);
    bool found = txn_locks_first(table, start, end, &own, eval->arena, ret_lock);
    return checked(eval, found, ret_lock);
}

bool txn_span_locks_covering(const struct txn_evaluation *eval, struct slice key,
                             struct txn_lock *ret_lock) {
    struct txn_locks *table = table_for_key(eval, key);
    const struct slice start = eval->span->start;
    bool found = txn_locks_covering(table, start, key, false, eval->arena, ret_lock);
    if (found && eval->passes_fences && txn_id_is_fence(&ret_lock->id))
        found = txn_locks_covering_but_fences(table, start, key, eval->arena, ret_lock);
    return checked(eval, found, ret_lock);
}

bool txn_span_locks_have(const struct txn_evaluation *eval, struct slice key) {
    if (eval->span->unlocked || !eval->apply->all_locks) return false;
    struct txn_evaluation writer = *eval;
    struct txn_lock lock;
    writer.passes_fences = false;
    return txn_span_locks_find(&writer, key, &(struct txn_lock_filter){0}, &lock) ||
           txn_span_locks_covering(&writer, key, &lock);
}

bool txn_span_locks_overlapping(const struct txn_evaluation *eval, struct slice start,
                                struct slice end, struct txn_lock *ret_lock) {
    return txn_locks_overlapping(table_for_span(eval, start, end), start, end, eval->passes_fences,
                                 eval->arena, ret_lock);
}

bool txn_span_locks_in_head(const struct txn_evaluation *eval, struct slice counter,
                            struct txn_lock *ret_lock) {
    const uint64_t ts = txn_command_first_ts(eval->command);
    if (!eval->span->rules.unconfined && txn_journal_is_cut(eval->span->end, counter, ts))
        return false;
    bool found =
        txn_locks_in_head(table_for_key(eval, counter), counter, ts, eval->arena, ret_lock);
    return checked(eval, found, ret_lock);
}

struct txn_adds txn_span_locks_sum_adds(const struct txn_evaluation *eval, struct slice key) {
    return txn_locks_sum_adds(table_for_key(eval, key), key);
}

bool txn_span_locks_first_of(const struct txn_evaluation *eval, struct slice start,
                             struct arena *arena, struct txn_lock *ret_lock) {
    const struct slice end = eval->span->end;
    bool found = txn_locks_first_of(table_for_span(eval, start, end), start, end,
                                    &eval->command->part->id, arena, ret_lock);
    return checked(eval, found, ret_lock);
}

bool txn_span_locks_first_beside(const struct txn_evaluation *eval, struct slice start,
                                 const struct txn_open_part *group, struct arena *arena,
                                 struct txn_lock *ret_lock) {
    const struct slice end = eval->span->end;
    bool found = txn_locks_first_beside(table_for_span(eval, start, end), start, end,
                                        &eval->command->part->id, group, arena, ret_lock);
    return checked(eval, found, ret_lock);
}

bool txn_span_locks_fetch_value(const struct txn_evaluation *eval, struct arena *arena,
                                struct txn_lock *lock) {
    return txn_locks_fetch_value(table_for_key(eval, lock->key), arena, lock);
}

bool txn_apply_split_cuts_journal(struct txn_apply *apply, const struct txn_span *span,
                                  struct slice key) {
    const struct txn_lock_filter own = confine(span, (struct txn_lock_filter){0});
    struct arena arena = {0};
    struct txn_lock lock;
    bool cuts = txn_locks_heading(apply->all_locks, key, &own, &arena, &lock);
    ASSERT(!cuts || span->rules.unconfined || txn_span_contains(span, lock.key));
    arena_done(&arena);
    return cuts;
}
