/* The questions that the table of locks answers. */
#include "base/assert.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "txn/locks/fence.h"
#include "txn/locks/lock_table.h"

static const uint64_t any_ts = UINT64_MAX;

/* The place behind all locks of the key. */
static struct txn_lock behind_key(struct slice key) {
    struct txn_lock place = place_of(key);
    place.ts = UINT64_MAX;
    place.kind = TXN_LOCK_CLEAR + 1;
    return place;
}

static void copy_whole(const struct txn_lock *lock, struct arena *arena,
                       struct txn_lock *ret_lock) {
    *ret_lock = *lock;
    ret_lock->key_prefixed = ret_lock->anchor_prefixed = ret_lock->part_prefixed = false;
    ret_lock->key = txn_key_lengthen(arena, key_of(lock));
    ret_lock->anchor =
        txn_key_lengthen(arena, (struct txn_short_key){lock->anchor, lock->anchor_prefixed});
    ret_lock->part =
        txn_key_lengthen(arena, (struct txn_short_key){lock->part, lock->part_prefixed});
    ret_lock->value = SLICE_EMPTY;
    if (lock->members.len > 0) ret_lock->members = arena_copy(arena, lock->members);
    bool has_note = lock->entries.len > 0 && txn_lock_is_add(lock);
    ret_lock->entries = has_note ? arena_copy(arena, lock->entries) : SLICE_EMPTY;
    ret_lock->end = lock->end.len > 0 ? arena_copy(arena, lock->end) : SLICE_EMPTY;
}

/* ---- looking by key ---- */

static bool category_matters(enum lock_category category, const struct txn_lock_filter *filter) {
    return category == EXCLUSIVE || category == CLEARS ||
           (category == READS && !filter->writes_only) || (category == ADDS && !filter->but_adds);
}

static uint64_t highest_ts(const struct txn_lock_filter *filter) {
    return filter->at > 0 ? filter->at : any_ts;
}

static bool matters(const struct txn_lock *lock, const struct txn_lock_filter *filter) {
    return category_matters(category_of(lock->kind), filter) && lock->ts <= highest_ts(filter) &&
           (filter->request == 0 || lock->request == filter->request);
}

bool txn_locks_hand_out(struct txn_locks *locks, const struct txn_lock *found, struct arena *arena,
                        struct txn_lock *ret_lock) {
    if (found) copy_whole(found, arena, ret_lock);
    mutex_unlock(&locks->mutex);
    return found != NULL;
}

/* The last CLEAR that begins before `behind`, if that reaches beyond the key. They do not overlap.
 */
static const struct txn_lock *clear_over(const struct txn_locks *locks,
                                         const struct txn_lock *behind, struct slice key,
                                         uint64_t ts) {
    const struct txn_lock *last =
        txn_lock_index_last(&locks->by_key[CLEARS], behind, txn_lock_test_since(&ts));
    return last && slice_compare(key, last->end) < 0 ? last : NULL;
}

static const struct txn_lock *clear_on(const struct txn_locks *locks, struct slice key,
                                       uint64_t ts) {
    if (!locks->by_key[CLEARS].root) return NULL;
    const struct txn_lock behind = behind_key(key);
    return clear_over(locks, &behind, key, ts);
}

/* As txn_locks_hand_out, without the part of an interval before `start`. */
static bool hand_out_from(struct txn_locks *locks, const struct txn_lock *found, struct slice start,
                          struct arena *arena, struct txn_lock *ret_lock) {
    if (!txn_locks_hand_out(locks, found, arena, ret_lock)) return false;
    if (ret_lock->end.len > 0 && slice_compare(ret_lock->key, start) < 0)
        ret_lock->key = arena_copy(arena, start);
    return true;
}

/* The first lock at or behind the key that matters. */
static const struct txn_lock *search_from(const struct txn_locks *locks, struct txn_short_key key,
                                          const struct txn_lock_filter *filter) {
    const struct txn_lock from = {.key = key.rest, .key_prefixed = key.prefixed}, *first = NULL;
    struct txn_lock_test test = txn_lock_test_since(filter->at > 0 ? &filter->at : &any_ts);
    for (int category = 0; category < CATEGORIES; category++) {
        if (!category_matters(category, filter)) continue;
        const struct txn_lock *lock = txn_lock_index_first(&locks->by_key[category], &from, test);
        if (lock && (!first || txn_lock_compare(lock, first) < 0)) first = lock;
    }
    return first;
}

/* The last lock below `end` that matters. */
static const struct txn_lock *search_below(const struct txn_locks *locks, struct slice end,
                                           const struct txn_lock_filter *filter) {
    const struct txn_lock behind = place_of(end), *last = NULL;
    struct txn_lock_test test = txn_lock_test_since(filter->at > 0 ? &filter->at : &any_ts);
    for (int category = 0; category < CATEGORIES; category++) {
        if (!category_matters(category, filter)) continue;
        const struct txn_lock *lock =
            txn_lock_index_last(&locks->by_key[category], end.len > 0 ? &behind : NULL, test);
        if (lock && (!last || txn_lock_compare(lock, last) > 0)) last = lock;
    }
    return last;
}

bool txn_locks_first(struct txn_locks *locks, struct slice start, struct slice end,
                     const struct txn_lock_filter *filter, struct arena *arena,
                     struct txn_lock *ret_lock) {
    ASSERT_CMP(filter->request, ==, 0);
    if (txn_locks_count(locks) == 0) return false;
    if (txn_locks_heading(locks, start, filter, arena, ret_lock)) return true;
    mutex_lock(&locks->mutex);
    txn_locks_sort_span(locks, start, end, highest_ts(filter));
    const struct txn_lock *first = clear_on(locks, start, highest_ts(filter));
    if (!first) first = search_from(locks, txn_key_shorten(start), filter);
    return hand_out_from(locks, is_below(first, end) ? first : NULL, start, arena, ret_lock);
}

bool txn_locks_last(struct txn_locks *locks, struct slice start, struct slice end,
                    const struct txn_lock_filter *filter, struct arena *arena,
                    struct txn_lock *ret_lock) {
    ASSERT_CMP(filter->request, ==, 0);
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    txn_locks_sort_span(locks, start, end, highest_ts(filter));
    const struct txn_lock *last = search_below(locks, end, filter);
    const struct txn_lock behind = place_of(end);
    const struct txn_lock *clear =
        clear_over(locks, end.len > 0 ? &behind : NULL, start, highest_ts(filter));
    if (clear && (!last || compare_key(key_of(last), clear->end) < 0))
        return hand_out_from(locks, clear, start, arena, ret_lock);
    bool found = last && compare_key(key_of(last), start) >= 0;
    return txn_locks_hand_out(locks, found ? search_from(locks, key_of(last), filter) : NULL, arena,
                              ret_lock);
}

/* It walks the locks of one key: those of one request's attempts, or its only exclusive one. */
static const struct txn_lock *search_request_in(const struct tree *index, struct txn_short_key key,
                                                const struct txn_lock_filter *filter) {
    const struct txn_lock from = {
        .key = key.rest, .key_prefixed = key.prefixed, .request = filter->request};
    const struct txn_lock_node probe = {.lock = &from};
    const struct tree_node *node = tree_lower_bound(index, &probe.node);
    for (; node; node = tree_next(node)) {
        const struct txn_lock *lock = lock_of(node);
        bool same = lock->request == filter->request;
        if (txn_short_key_compare(key_of(lock), key) != 0 || (!same && is_indexed_by_request(lock)))
            break;
        if (matters(lock, filter)) return lock;
    }
    return NULL;
}

static const struct txn_lock *search_request(const struct txn_locks *locks,
                                             struct txn_short_key key,
                                             const struct txn_lock_filter *filter) {
    const struct txn_lock *shared = search_request_in(&locks->by_request, key, filter);
    const struct txn_lock *exclusive = search_request_in(&locks->by_key[EXCLUSIVE], key, filter);
    return !shared || (exclusive && txn_lock_compare(exclusive, shared) < 0) ? exclusive : shared;
}

static bool may_be_sorted(const struct txn_locks *locks, uint64_t hash) {
    return locks->sorted_by_hash[hash % SORTED_COUNTERS] > 0;
}

static const struct txn_lock *search_sorted(const struct txn_locks *locks, struct txn_short_key key,
                                            const struct txn_lock_filter *filter) {
    const struct txn_lock *first =
        filter->request != 0 ? search_request(locks, key, filter) : search_from(locks, key, filter);
    return first && txn_short_key_compare(key_of(first), key) == 0 ? first : NULL;
}

bool txn_locks_find(struct txn_locks *locks, struct slice key, const struct txn_lock_filter *filter,
                    struct arena *arena, struct txn_lock *ret_lock) {
    if (txn_locks_count(locks) == 0) return false;
    const struct txn_short_key sought = txn_key_shorten(key);
    uint64_t hash = hash_of_key(sought);
    mutex_lock(&locks->mutex);
    const struct txn_lock *first =
        may_be_sorted(locks, hash) ? search_sorted(locks, sought, filter) : NULL;
    for (struct lock_entry *at = txn_hashed_on(locks, sought, hash); at; at = txn_hashed_next(at))
        if (matters(&at->lock, filter) && (!first || txn_lock_compare(&at->lock, first) < 0))
            first = &at->lock;
    if (!first && filter->request == 0) first = clear_on(locks, key, highest_ts(filter));
    return hand_out_from(locks, first, key, arena, ret_lock);
}

bool txn_locks_fetch_value(struct txn_locks *locks, struct arena *arena, struct txn_lock *lock) {
    mutex_lock(&locks->mutex);
    const struct lock_entry *entry = txn_lock_entry_find(locks, lock);
    bool is_known = entry->part != NULL;
    if (is_known) lock->value = arena_copy(arena, entry->lock.value);
    if (lock->journals) lock->entries = arena_copy(arena, entry->lock.entries);
    mutex_unlock(&locks->mutex);
    return is_known;
}

bool txn_lock_ends_after(const struct txn_lock_node *node, bool subtree, const void *key) {
    struct slice end = subtree ? entry_of(node->lock)->reach : node->lock->end;
    return slice_compare(end, *(const struct slice *)key) > 0;
}

bool txn_locks_covering(struct txn_locks *locks, struct slice start, struct slice key, bool cut,
                        struct arena *arena, struct txn_lock *ret_lock) {
    const struct txn_lock behind = cut ? place_of(key) : behind_key(key);
    const struct txn_lock_test test = {.passes = txn_lock_ends_after, .ctx = &key};
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    const struct txn_lock *last = txn_lock_index_last(&locks->by_key[INTERVALS], &behind, test);
    bool found = last && compare_key(key_of(last), start) >= 0;
    return txn_locks_hand_out(locks, found ? last : NULL, arena, ret_lock);
}

bool txn_locks_covering_but_fences(struct txn_locks *locks, struct slice start, struct slice key,
                                   struct arena *arena, struct txn_lock *ret_lock) {
    const struct txn_lock behind = behind_key(key), *last = &behind;
    const struct txn_lock_test test = {.passes = txn_lock_ends_after, .ctx = &key};
    mutex_lock(&locks->mutex);
    do
        last = txn_lock_index_last(&locks->by_key[INTERVALS], last, test);
    while (last && txn_id_is_fence(&last->id));
    return txn_locks_hand_out(locks, last && compare_key(key_of(last), start) >= 0 ? last : NULL,
                              arena, ret_lock);
}

/* The empty interval of a group guards nothing. */
bool txn_locks_overlapping(struct txn_locks *locks, struct slice start, struct slice end,
                           bool passes_fences, struct arena *arena, struct txn_lock *ret_lock) {
    const struct txn_lock behind = place_of(end), *last = &behind;
    const struct txn_lock_test test = {.passes = txn_lock_ends_after, .ctx = &start};
    mutex_lock(&locks->mutex);
    do
        last = txn_lock_index_last(&locks->by_key[INTERVALS], last, test);
    while (last && ((passes_fences && txn_id_is_fence(&last->id)) ||
                    compare_key(key_of(last), last->end) >= 0));
    return hand_out_from(locks, last, start, arena, ret_lock);
}

bool txn_locks_clear_across(struct txn_locks *locks, struct slice key, struct arena *arena,
                            struct txn_lock *ret_lock) {
    const struct txn_lock behind = place_of(key);
    mutex_lock(&locks->mutex);
    return txn_locks_hand_out(locks, clear_over(locks, &behind, key, any_ts), arena, ret_lock);
}

/* A hashed part of at most that timestamp that lies in the span; NULL: none does. Those that reach
 * out of it are sorted on the way. */
static struct txn_open_part *hashed_within(struct txn_locks *locks, struct slice start,
                                           struct slice end, uint64_t ts) {
    for (struct txn_open_part *part; (part = txn_hashed_overlapping(locks, start, end, ts));) {
        if (compare_key(part->hashed.first, start) >= 0 &&
            (end.len == 0 || compare_key(part->hashed.last, end) < 0))
            return part;
        txn_locks_sort_part(locks, part);
    }
    return NULL;
}

bool txn_locks_any_since(struct txn_locks *locks, struct slice start, struct slice end,
                         uint64_t ts) {
    const struct txn_lock from = place_of(start);
    struct txn_lock_test test = txn_lock_test_since(&ts);
    if (ts == 0) return false;
    mutex_lock(&locks->mutex);
    bool found = hashed_within(locks, start, end, ts) != NULL;
    for (int category = 0; category < CATEGORIES && !found; category++)
        found = is_below(txn_lock_index_first(&locks->by_key[category], &from, test), end);
    mutex_unlock(&locks->mutex);
    return found;
}

static void fold_lowest(void *ctx, const struct txn_lock_node *node, bool subtree) {
    uint64_t *lowest = ctx;
    *lowest = min_u64(*lowest, subtree ? node->lowest_ts : node->lock->ts);
}

uint64_t txn_locks_lowest(struct txn_locks *locks, struct slice start, struct slice end) {
    const struct txn_lock from = place_of(start), at_end = place_of(end);
    const struct txn_lock *behind = end.len > 0 ? &at_end : NULL;
    uint64_t lowest = UINT64_MAX;
    if (txn_locks_count(locks) == 0) return lowest;
    mutex_lock(&locks->mutex);
    lowest = txn_locks_lowest_heading(locks, start);
    for (struct txn_open_part *part;
         lowest > 0 && (part = hashed_within(locks, start, end, lowest - 1));) {
        if (part->hashed.writers > 0)
            lowest = part->hashed.ts;
        else /* a release has left only its locks for reading */
            txn_locks_sort_part(locks, part);
    }
    txn_lock_index_fold(&locks->by_key[EXCLUSIVE], &from, behind, fold_lowest, &lowest);
    txn_lock_index_fold(&locks->by_key[ADDS], &from, behind, fold_lowest, &lowest);
    txn_lock_index_fold(&locks->by_key[CLEARS], &from, behind, fold_lowest, &lowest);
    const struct txn_lock *clear = clear_on(locks, start, any_ts);
    if (clear) lowest = min_u64(lowest, clear->ts);
    mutex_unlock(&locks->mutex);
    return lowest;
}

uint64_t txn_locks_lowest_read(struct txn_locks *locks, struct slice start, struct slice end) {
    const struct txn_lock from = place_of(start), at_end = place_of(end);
    uint64_t lowest = UINT64_MAX;
    mutex_lock(&locks->mutex);
    txn_lock_index_fold(&locks->by_key[READS], &from, end.len > 0 ? &at_end : NULL, fold_lowest,
                        &lowest);
    mutex_unlock(&locks->mutex);
    return lowest;
}

static void fold_sums(void *ctx, const struct txn_lock_node *node, bool subtree) {
    const struct txn_adds more = subtree ? *entry_of(node->lock)->sums : txn_lock_adds(node->lock);
    txn_adds_merge(ctx, &more);
}

struct txn_adds txn_locks_sum_adds(struct txn_locks *locks, struct slice key) {
    const struct txn_short_key sought = txn_key_shorten(key);
    uint64_t hash = hash_of_key(sought);
    struct txn_adds sums = TXN_NO_ADDS;
    mutex_lock(&locks->mutex);
    if (may_be_sorted(locks, hash)) {
        const struct txn_lock from = place_of(key), behind = behind_key(key);
        txn_lock_index_fold(&locks->by_key[ADDS], &from, &behind, fold_sums, &sums);
    }
    for (struct lock_entry *at = txn_hashed_on(locks, sought, hash); at; at = txn_hashed_next(at)) {
        if (category_of(at->lock.kind) != ADDS) continue;
        const struct txn_adds more = txn_lock_adds(&at->lock);
        txn_adds_merge(&sums, &more);
    }
    mutex_unlock(&locks->mutex);
    return sums;
}

/* ---- looking by holder ---- */

/* The holder's first hashed lock from that place on. A part that has locks before it is sorted. */
static const struct txn_lock *first_hashed_of(struct txn_locks *locks,
                                              const struct txn_lock *from) {
    for (;;) {
        struct txn_open_part *part = txn_hashed_of_holder(locks, &from->id, key_of(from));
        if (!part || !txn_id_equal(&part->id, &from->id)) return NULL;
        const struct txn_lock *first = &part->hashed.locks->lock;
        if (txn_short_key_compare(key_of(first), key_of(from)) >= 0) return first;
        txn_locks_sort_part(locks, part);
    }
}

static const struct txn_lock *first_sorted_of(const struct txn_locks *locks,
                                              const struct txn_lock *from) {
    const struct txn_lock *next = txn_lock_index_from(&locks->by_holder, from);
    return next && txn_id_equal(&next->id, &from->id) ? next : NULL;
}

bool txn_locks_first_of(struct txn_locks *locks, struct slice start, struct slice end,
                        const struct txn_id *id, struct arena *arena, struct txn_lock *ret_lock) {
    struct txn_lock from = place_of(start);
    from.id = *id;
    mutex_lock(&locks->mutex);
    const struct txn_lock *hashed = first_hashed_of(locks, &from);
    const struct txn_lock *next = first_sorted_of(locks, &from);
    if (hashed && (!next || txn_lock_compare(hashed, next) < 0)) next = hashed;
    return txn_locks_hand_out(locks, is_below(next, end) ? next : NULL, arena, ret_lock);
}

/* Merges bring the parts of a transaction together. */
static void sort_other_parts(struct txn_locks *locks, const struct txn_lock *from, struct slice end,
                             const struct txn_open_part *own) {
    struct txn_open_part *part = txn_hashed_of_holder(locks, &from->id, key_of(from));
    while (part && txn_id_equal(&part->id, &from->id) &&
           (end.len == 0 || compare_key(part->hashed.first, end) < 0)) {
        struct txn_open_part *next = txn_hashed_next_by_holder(part);
        if (part != own) txn_locks_sort_part(locks, part);
        part = next;
    }
}

bool txn_locks_first_beside(struct txn_locks *locks, struct slice start, struct slice end,
                            const struct txn_id *id, const struct txn_open_part *group,
                            struct arena *arena, struct txn_lock *ret_lock) {
    struct txn_lock from = place_of(start);
    from.id = *id;
    mutex_lock(&locks->mutex);
    sort_other_parts(locks, &from, end, group);
    const struct txn_lock *next = first_sorted_of(locks, &from);
    while (next && group && entry_of(next)->part == group) {
        const struct tree_node *node = tree_next(&entry_of(next)->by_holder.node);
        next = node ? lock_of(node) : NULL;
    }
    bool found = is_below(next, end) && txn_id_equal(&next->id, id);
    return txn_locks_hand_out(locks, found ? next : NULL, arena, ret_lock);
}

/* False: it was the greatest. */
static bool increment(struct txn_id *id) {
    for (size_t i = sizeof(id->bytes); i-- > 0;)
        if (++id->bytes[i] != 0) return true;
    return false;
}

bool txn_locks_next_holder(struct txn_locks *locks, const struct txn_id *after,
                           struct txn_id *ret_id) {
    struct txn_lock from = {0};
    if (after) from.id = *after;
    if (after && !increment(&from.id)) return false;
    mutex_lock(&locks->mutex);
    const struct txn_lock *next = txn_lock_index_from(&locks->by_holder, &from);
    const struct txn_open_part *part = txn_hashed_of_holder(locks, &from.id, key_of(&from));
    if (next) *ret_id = next->id;
    if (part && (!next || memcmp(&part->id, ret_id, sizeof(*ret_id)) < 0)) *ret_id = part->id;
    mutex_unlock(&locks->mutex);
    return next || part;
}

static void show(const struct txn_lock *lock, txn_lock_fn *each, void *ctx) {
    if (!lock->key_prefixed && !lock->anchor_prefixed && !lock->part_prefixed) {
        each(ctx, lock);
        return;
    }
    struct arena arena = {0};
    struct txn_lock whole;
    copy_whole(lock, &arena, &whole);
    each(ctx, &whole);
    arena_done(&arena);
}

/* Each transaction that has a lock of that age anywhere takes one search or two. */
void txn_locks_each_holder(struct txn_locks *locks, struct slice start, struct slice end,
                           uint64_t ts, txn_lock_fn *each, void *ctx) {
    struct txn_lock from = place_of(start);
    for (bool more = true; more;) {
        mutex_lock(&locks->mutex);
        txn_locks_sort_span(locks, start, end, ts);
        const struct txn_lock *lock =
            txn_lock_index_first(&locks->by_holder, &from, txn_lock_test_since(&ts));
        more = lock != NULL;
        if (lock) from.id = lock->id;
        if (lock && compare_key(key_of(lock), start) >= 0) {
            if (is_below(lock, end)) show(lock, each, ctx);
            more = increment(&from.id);
        }
        mutex_unlock(&locks->mutex);
    }
}
