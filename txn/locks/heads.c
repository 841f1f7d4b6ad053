/* The table's answers about the heads of journals (txn/journal/journal.h). A lock that `journals`
 * stands for its key's head at its timestamp.
 *
 * A lock whose key has the mark of a journal is never hashed. So the trees alone say whether a head
 * is locked, and an add sorts no group. */
#include "base/mutex.h"
#include "base/numbers.h"
#include "txn/journal/entry.h"
#include "txn/locks/fence.h"
#include "txn/locks/lock_table.h"

/* ---- who stands for a head ---- */

static uint64_t lowest_sorted(const struct tree *index, const struct txn_lock *place) {
    const struct txn_lock_node probe = {.lock = place};
    for (const struct tree_node *node = tree_lower_bound(index, &probe.node);
         node && txn_short_key_compare(key_of(lock_of(node)), key_of(place)) == 0;
         node = tree_next(node))
        if (lock_of(node)->journals) return lock_of(node)->ts;
    return UINT64_MAX;
}

static bool may_journal(const struct txn_locks *locks, struct slice counter) {
    const struct txn_lock place = place_of(counter);
    return atomic_load(&locks->journals_by_len[len_slot_of(&place)]) > 0;
}

/* Of the locks on the counter that stand for the key. */
static uint64_t lowest_on(const struct txn_locks *locks, struct slice counter, struct slice key) {
    const struct txn_lock place = place_of(counter);
    uint64_t lowest = min_u64(lowest_sorted(&locks->by_key[EXCLUSIVE], &place),
                              lowest_sorted(&locks->by_key[ADDS], &place));
    for (struct lock_entry *at = txn_hashed_on(locks, key_of(&place), hash_of_key(key_of(&place)));
         at; at = txn_hashed_next(at))
        if (at->lock.journals) lowest = min_u64(lowest, at->lock.ts);
    return txn_journal_is_cut(key, counter, lowest) ? lowest : UINT64_MAX;
}

uint64_t txn_locks_lowest_heading(const struct txn_locks *locks, struct slice key) {
    uint64_t lowest = UINT64_MAX;
    for (struct slice counter = SLICE_EMPTY; txn_journal_next_counter(key, 0, &counter);)
        if (may_journal(locks, counter)) lowest = min_u64(lowest, lowest_on(locks, counter, key));
    return lowest;
}

static bool meet_counter(struct txn_locks *locks, struct slice counter, struct slice key,
                         const struct txn_lock_filter *filter, struct arena *arena,
                         struct txn_lock *ret_lock) {
    const struct txn_lock_filter writes = {.writes_only = true};
    if (!may_journal(locks, counter) || slice_compare(counter, filter->counters_from) < 0)
        return false;
    mutex_lock(&locks->mutex);
    uint64_t ts = lowest_on(locks, counter, key);
    mutex_unlock(&locks->mutex);
    return ts < UINT64_MAX && (filter->at == 0 || ts <= filter->at) &&
           txn_locks_find(locks, counter, &writes, arena, ret_lock);
}

bool txn_locks_heading(struct txn_locks *locks, struct slice key,
                       const struct txn_lock_filter *filter, struct arena *arena,
                       struct txn_lock *ret_lock) {
    for (struct slice counter = SLICE_EMPTY; txn_journal_next_counter(key, 0, &counter);)
        if (meet_counter(locks, counter, key, filter, arena, ret_lock)) return true;
    return false;
}

/* Only its own counter can write an entry under the key. */
bool txn_locks_meet(struct txn_locks *locks, struct slice key, const struct txn_lock_filter *filter,
                    struct arena *arena, struct txn_lock *ret_lock) {
    if (txn_locks_find(locks, key, filter, arena, ret_lock)) return true;
    const struct slice counter = txn_journal_counter_of(key);
    return filter->request == 0 && counter.len < key.len &&
           meet_counter(locks, counter, key, filter, arena, ret_lock);
}

/* ---- who has locked a part of one ---- */

/* A fence guards nothing, and neither does the empty interval of a group. */
static const struct txn_lock *interval_in(const struct txn_locks *locks,
                                          const struct txn_journal_head *head) {
    const struct txn_lock_test test = {.passes = txn_lock_ends_after, .ctx = &head->names};
    const struct txn_lock behind = place_of(head->end);
    const struct txn_lock *lock = &behind;
    while ((lock = txn_lock_index_last(&locks->by_key[INTERVALS], lock, test)) &&
           compare_key(key_of(lock), head->start) >= 0)
        if (!txn_id_is_fence(&lock->id) && compare_key(key_of(lock), lock->end) < 0) return lock;
    return NULL;
}

bool txn_locks_in_head(struct txn_locks *locks, struct slice counter, uint64_t ts,
                       struct arena *arena, struct txn_lock *ret_lock) {
    if (txn_locks_count(locks) == 0) return false;
    const struct txn_journal_head head = txn_journal_head(arena, counter, ts);
    const struct txn_lock from = place_of(head.names);
    mutex_lock(&locks->mutex);
    const struct txn_lock *found = interval_in(locks, &head);
    const struct txn_lock *clear = txn_lock_index_last(
        &locks->by_key[CLEARS], &from, txn_lock_test_since(&(uint64_t){UINT64_MAX}));
    if (!found && clear && slice_compare(head.names, clear->end) < 0) found = clear;
    for (int category = 0; category < INTERVALS && !found; category++) {
        const struct txn_lock *next = txn_lock_index_from(&locks->by_key[category], &from);
        if (is_below(next, head.end)) found = next;
    }
    return txn_locks_hand_out(locks, found, arena, ret_lock);
}
