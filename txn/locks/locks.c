#include "txn/locks/locks.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "storage/mvcc.h"
#include "txn/locks/fence.h"
#include "txn/locks/lock_index.h"
#include "txn/locks/member_writes.h"
#include "txn/locks/part_rows.h"

#define ROW_FORMAT_VERSION 2u
#define ROW_FORMAT_GROUP 4u
#define ROW_FORMAT_TRACKED 5u
#define ROW_FLAG_SHORT 0x80U

/* Each category of kinds has an index by key, so that a search never passes locks that do not
 * matter to it. */
enum lock_category { EXCLUSIVE, READS, ADDS, INTERVALS, CATEGORIES };

/* The bytes that the lock's slices point to follow it. */
struct entry {
    struct txn_lock lock;
    struct txn_lock_node by_key, by_holder, by_request;
    struct slice reach;     /* INTERVALS: the greatest end in the subtree of `by_key` */
    struct txn_adds sums[]; /* ADDS: one, of that subtree */
};

struct txn_locks {
    pthread_mutex_t mutex; /* held for one search or one change */
    _Atomic uint64_t count, bytes;
    _Atomic uint64_t last_reserver; /* the hash of its id */
    struct tree by_key[CATEGORIES]; /* every entry is owned by one of them */
    struct tree by_holder;          /* all but ADDED ones */
    struct tree by_request;         /* shared ones of single keys that name a request */
};

static const uint64_t any_ts = UINT64_MAX;

/* ---- keys without their prefix ---- */

static struct txn_short_key key_of(const struct txn_lock *lock) {
    return (struct txn_short_key){lock->key, lock->key_prefixed};
}

static struct txn_short_key anchor_of(const struct txn_lock *lock) {
    return (struct txn_short_key){lock->anchor, lock->anchor_prefixed};
}

static struct txn_short_key part_of(const struct txn_lock *lock) {
    return (struct txn_short_key){lock->part, lock->part_prefixed};
}

static void strip(struct slice *key, bool *prefixed) {
    if (*prefixed) return;
    struct txn_short_key stripped = txn_key_shorten(*key);
    *key = stripped.rest;
    *prefixed = stripped.prefixed;
}

/* A lock, or a place among locks, as the table has it. */
static inline struct txn_lock shorten(struct txn_lock lock) {
    strip(&lock.key, &lock.key_prefixed);
    strip(&lock.anchor, &lock.anchor_prefixed);
    strip(&lock.part, &lock.part_prefixed);
    return lock;
}

/* The place before all locks of the key. */
static struct txn_lock place_of(struct slice key) {
    struct txn_short_key stripped = txn_key_shorten(key);
    return (struct txn_lock){.key = stripped.rest, .key_prefixed = stripped.prefixed};
}

static void copy_whole(const struct txn_lock *lock, struct arena *arena,
                       struct txn_lock *ret_lock) {
    *ret_lock = *lock;
    ret_lock->key_prefixed = ret_lock->anchor_prefixed = ret_lock->part_prefixed = false;
    ret_lock->key = txn_key_lengthen(arena, key_of(lock));
    ret_lock->anchor = txn_key_lengthen(arena, anchor_of(lock));
    ret_lock->part = txn_key_lengthen(arena, part_of(lock));
    if (lock->members.len > 0) ret_lock->members = arena_copy(arena, lock->members);
    ret_lock->end = lock->end.len > 0 ? arena_copy(arena, lock->end) : SLICE_EMPTY;
}

/* Of a lock in the table, and a whole key. */
static int compare_key(const struct txn_lock *lock, struct slice key) {
    return txn_short_key_compare(key_of(lock), txn_key_shorten(key));
}

/* ---- orders ---- */

static int compare_u64(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static int compare_locks(const struct txn_lock *a, const struct txn_lock *b) {
    int order = txn_short_key_compare(key_of(a), key_of(b));
    if (order != 0) return order;
    if (a->ts != b->ts) return compare_u64(a->ts, b->ts);
    if (a->kind != b->kind) return compare_u64(a->kind, b->kind);
    return compare_u64(a->locked_ts, b->locked_ts);
}

static const struct txn_lock *lock_of(const struct tree_node *node) {
    return txn_lock_node_of(node)->lock;
}

static int order_by_key(const struct tree_node *a, const struct tree_node *b) {
    return compare_locks(lock_of(a), lock_of(b));
}

static int order_by_holder(const struct tree_node *a, const struct tree_node *b) {
    int order = memcmp(&lock_of(a)->id, &lock_of(b)->id, sizeof(struct txn_id));
    return order != 0 ? order : order_by_key(a, b);
}

static int order_by_request(const struct tree_node *a, const struct tree_node *b) {
    int order = compare_u64(lock_of(a)->request, lock_of(b)->request);
    return order != 0 ? order : order_by_key(a, b);
}

/* The place behind all locks of the key. */
static struct txn_lock behind_key(struct slice key) {
    struct txn_lock place = place_of(key);
    place.ts = UINT64_MAX;
    place.kind = TXN_LOCK_ADDED + 1;
    return place;
}

static bool is_below(const struct txn_lock *lock, struct slice end) {
    return lock && (end.len == 0 || compare_key(lock, end) < 0);
}

/* ---- summaries ---- */

static struct entry *entry_of(const struct txn_lock *lock) {
    return CONTAINER_OF(lock, struct entry, lock);
}

static void extend_reach(struct entry *entry, const struct tree_node *child) {
    if (child && slice_compare(entry_of(lock_of(child))->reach, entry->reach) > 0)
        entry->reach = entry_of(lock_of(child))->reach;
}

static bool summarize_intervals(struct tree_node *node) {
    struct entry *entry = entry_of(lock_of(node));
    txn_lock_node_summarize(node);
    entry->reach = entry->lock.end;
    extend_reach(entry, node->left);
    extend_reach(entry, node->right);
    return true;
}

struct txn_adds txn_adds_of_open(int64_t delta, int64_t minimum, int64_t maximum) {
    struct txn_adds sums = {.count = 1, .up = delta > 0 ? delta : 0};
    sums.down = delta - sums.up;
    sums.ceiling = maximum - sums.down;
    sums.floor = minimum - sums.up;
    return sums;
}

static struct txn_adds sums_of(const struct txn_lock *lock) {
    struct txn_adds sums = TXN_NO_ADDS;
    if (lock->kind == TXN_LOCK_ADDED)
        sums.committed = lock->delta;
    else if (lock->members.len == 0)
        sums = txn_adds_of_open(lock->delta, lock->minimum, lock->maximum);
    else
        sums = (struct txn_adds){.up = lock->delta,
                                 .down = lock->down,
                                 .ceiling = lock->maximum,
                                 .floor = lock->minimum};
    sums.count = 1 + lock->members.len / TXN_ESCROW_MEMBER_BYTES;
    return sums;
}

void txn_adds_merge(struct txn_adds *sums, const struct txn_adds *more) {
    sums->count += more->count;
    sums->committed += more->committed;
    sums->up += more->up;
    sums->down += more->down;
    if (more->ceiling < sums->ceiling) sums->ceiling = more->ceiling;
    if (more->floor > sums->floor) sums->floor = more->floor;
}

static bool summarize_adds(struct tree_node *node) {
    struct txn_adds *sums = entry_of(lock_of(node))->sums;
    txn_lock_node_summarize(node);
    *sums = sums_of(lock_of(node));
    if (node->left) txn_adds_merge(sums, entry_of(lock_of(node->left))->sums);
    if (node->right) txn_adds_merge(sums, entry_of(lock_of(node->right))->sums);
    return true;
}

/* ---- changing ---- */

static enum lock_category category_of(enum txn_lock_kind kind) {
    if (kind >= TXN_LOCK_ESCROW) return ADDS;
    if (kind == TXN_LOCK_INTERVAL) return INTERVALS;
    return kind == TXN_LOCK_READ ? READS : EXCLUSIVE;
}

static bool is_indexed_by_request(const struct txn_lock *lock) {
    return lock->request != 0 && lock->kind >= TXN_LOCK_READ && lock->kind != TXN_LOCK_INTERVAL;
}

static size_t head_bytes(enum txn_lock_kind kind) {
    return sizeof(struct entry) + (category_of(kind) == ADDS ? sizeof(struct txn_adds) : 0);
}

static size_t entry_bytes(const struct txn_lock *lock) {
    return head_bytes(lock->kind) + lock->key.len + lock->anchor.len + lock->part.len +
           lock->end.len + lock->members.len;
}

static struct slice keep(uint8_t **next, struct slice bytes) {
    struct slice kept = slice_make(*next, bytes.len);
    if (bytes.len > 0) memcpy(*next, bytes.data, bytes.len);
    *next += bytes.len;
    return kept;
}

void txn_locks_add(struct txn_locks *locks, const struct txn_lock *added) {
    const struct txn_lock shortened = shorten(*added), *lock = &shortened;
    struct entry *entry = memory_alloc(entry_bytes(lock));
    uint8_t *next = (uint8_t *)entry + head_bytes(lock->kind);
    entry->lock = *lock;
    entry->lock.key = keep(&next, lock->key);
    entry->lock.anchor = keep(&next, lock->anchor);
    entry->lock.part = keep(&next, lock->part);
    entry->lock.end = keep(&next, lock->end);
    entry->lock.members = keep(&next, lock->members);
    entry->lock.value = SLICE_EMPTY;
    entry->by_key = entry->by_holder = entry->by_request =
        (struct txn_lock_node){.lock = &entry->lock};
    mutex_lock(&locks->mutex);
    tree_insert(&locks->by_key[category_of(lock->kind)], &entry->by_key.node);
    if (lock->kind != TXN_LOCK_ADDED) tree_insert(&locks->by_holder, &entry->by_holder.node);
    if (is_indexed_by_request(lock)) tree_insert(&locks->by_request, &entry->by_request.node);
    atomic_fetch_add(&locks->count, 1);
    atomic_fetch_add(&locks->bytes, entry_bytes(lock));
    mutex_unlock(&locks->mutex);
}

static void remove_entry(struct txn_locks *locks, struct entry *entry) {
    const struct txn_lock *lock = &entry->lock;
    tree_remove(&locks->by_key[category_of(lock->kind)], &entry->by_key.node);
    if (lock->kind != TXN_LOCK_ADDED) tree_remove(&locks->by_holder, &entry->by_holder.node);
    if (is_indexed_by_request(lock)) tree_remove(&locks->by_request, &entry->by_request.node);
    atomic_fetch_sub(&locks->count, 1);
    atomic_fetch_sub(&locks->bytes, entry_bytes(lock));
    memory_free(entry);
}

static const struct txn_lock *first_from(const struct tree *index, const struct txn_lock *from) {
    const struct txn_lock_node probe = {.lock = from};
    const struct tree_node *node = tree_lower_bound(index, &probe.node);
    return node ? lock_of(node) : NULL;
}

void txn_locks_remove(struct txn_locks *locks, const struct txn_lock *lock) {
    struct txn_lock place = *lock;
    strip(&place.key, &place.key_prefixed);
    mutex_lock(&locks->mutex);
    const struct txn_lock *found = first_from(&locks->by_key[category_of(lock->kind)], &place);
    ASSERT(found && compare_locks(found, &place) == 0);
    remove_entry(locks, entry_of(found));
    mutex_unlock(&locks->mutex);
}

static void remove_span(struct txn_locks *locks, struct slice start, struct slice end) {
    const struct txn_lock from = place_of(start);
    for (int category = 0; category < CATEGORIES;) {
        mutex_lock(&locks->mutex);
        const struct txn_lock *lock = first_from(&locks->by_key[category], &from);
        if (is_below(lock, end))
            remove_entry(locks, entry_of(lock));
        else
            category++;
        mutex_unlock(&locks->mutex);
    }
}

/* ---- the table ---- */

struct txn_locks *txn_locks_new(void) {
    struct txn_locks *locks = MEMORY_NEW(struct txn_locks);
    const struct tree by_key = {.compare = order_by_key, .summarize = txn_lock_node_summarize};
    for (int category = 0; category < CATEGORIES; category++)
        locks->by_key[category] = by_key;
    locks->by_key[ADDS].summarize = summarize_adds;
    locks->by_key[INTERVALS].summarize = summarize_intervals;
    locks->by_holder =
        (struct tree){.compare = order_by_holder, .summarize = txn_lock_node_summarize};
    locks->by_request = (struct tree){.compare = order_by_request};
    ASSERT(pthread_mutex_init(&locks->mutex, NULL) == 0);
    return locks;
}

void txn_locks_free(struct txn_locks *locks) {
    if (!locks) return;
    remove_span(locks, SLICE_EMPTY, SLICE_EMPTY);
    ASSERT(pthread_mutex_destroy(&locks->mutex) == 0);
    memory_free(locks);
}

uint64_t txn_locks_count(const struct txn_locks *locks) {
    return atomic_load_explicit(&locks->count, memory_order_relaxed);
}

uint64_t txn_locks_bytes(const struct txn_locks *locks) {
    return atomic_load_explicit(&locks->bytes, memory_order_relaxed);
}

static uint64_t hash_of(const struct txn_id *id) {
    return checksum64(slice_make(id->bytes, sizeof(id->bytes)));
}

void txn_locks_reserve(struct txn_locks *locks, const struct txn_id *id, uint64_t bytes) {
    atomic_store(&locks->last_reserver, hash_of(id));
    atomic_fetch_add(&locks->bytes, bytes);
}

bool txn_locks_reserved_last(const struct txn_locks *locks, const struct txn_id *id) {
    return atomic_load(&locks->last_reserver) == hash_of(id);
}

void txn_locks_unreserve(struct txn_locks *locks, uint64_t bytes) {
    uint64_t before = atomic_fetch_sub(&locks->bytes, bytes);
    ASSERT_CMP(before, >=, bytes);
}

/* An anchor that begins an interval has a lock of its own. */
uint64_t txn_locks_bytes_of_prewrite(const struct txn_command *command) {
    struct txn_lock lock = shorten((struct txn_lock){.key = command->part->anchor,
                                                     .kind = TXN_LOCK_READ,
                                                     .anchor = command->part->anchor,
                                                     .part = command->part->key});
    uint64_t bytes = entry_bytes(&lock) + command->part->shares.len;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        lock.key = txn_key_shorten(command->guards[i].key).rest;
        bytes += entry_bytes(&lock) + command->guards[i].end.len;
    }
    for (uint32_t i = 0; i < command->op_count; i++) {
        lock.key = txn_key_shorten(command->ops[i].key).rest;
        lock.kind = command->ops[i].escrow ? TXN_LOCK_ESCROW : TXN_LOCK_PUT;
        bytes += entry_bytes(&lock);
        if (command->part->members == 0) continue;
        lock.kind = TXN_LOCK_ESCROW; /* a request may take one of its own */
        bytes += entry_bytes(&lock) + command->ops[i].value.len;
    }
    return bytes;
}

/* ---- looking by key ---- */

static bool category_matters(enum lock_category category, const struct txn_lock_filter *filter) {
    return category == EXCLUSIVE || (category == READS && !filter->writes_only) ||
           (category == ADDS && !filter->but_adds);
}

/* Ends a search: releases the table, and says whether something was found. */
static bool hand_out(struct txn_locks *locks, const struct txn_lock *found, struct arena *arena,
                     struct txn_lock *ret_lock) {
    if (found) copy_whole(found, arena, ret_lock);
    mutex_unlock(&locks->mutex);
    return found != NULL;
}

/* The first lock at or behind the key that matters. */
static const struct txn_lock *search_from(const struct txn_locks *locks, struct txn_short_key key,
                                          const struct txn_lock_filter *filter) {
    const struct txn_lock from = {.key = key.rest, .key_prefixed = key.prefixed}, *first = NULL;
    struct txn_lock_test test = txn_lock_test_since(filter->at > 0 ? &filter->at : &any_ts);
    for (int category = 0; category < CATEGORIES; category++) {
        if (!category_matters(category, filter)) continue;
        const struct txn_lock *lock = txn_lock_index_first(&locks->by_key[category], &from, test);
        if (lock && (!first || compare_locks(lock, first) < 0)) first = lock;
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
        if (lock && (!last || compare_locks(lock, last) > 0)) last = lock;
    }
    return last;
}

bool txn_locks_first(struct txn_locks *locks, struct slice start, struct slice end,
                     const struct txn_lock_filter *filter, struct arena *arena,
                     struct txn_lock *ret_lock) {
    ASSERT_CMP(filter->request, ==, 0);
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    const struct txn_lock *first = search_from(locks, txn_key_shorten(start), filter);
    return hand_out(locks, is_below(first, end) ? first : NULL, arena, ret_lock);
}

bool txn_locks_last(struct txn_locks *locks, struct slice start, struct slice end,
                    const struct txn_lock_filter *filter, struct arena *arena,
                    struct txn_lock *ret_lock) {
    ASSERT_CMP(filter->request, ==, 0);
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    const struct txn_lock *last = search_below(locks, end, filter);
    bool found = last && compare_key(last, start) >= 0;
    return hand_out(locks, found ? search_from(locks, key_of(last), filter) : NULL, arena,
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
        if (same && category_matters(category_of(lock->kind), filter) &&
            (filter->at == 0 || lock->ts <= filter->at))
            return lock;
    }
    return NULL;
}

static const struct txn_lock *search_request(const struct txn_locks *locks,
                                             struct txn_short_key key,
                                             const struct txn_lock_filter *filter) {
    const struct txn_lock *shared = search_request_in(&locks->by_request, key, filter);
    const struct txn_lock *exclusive = search_request_in(&locks->by_key[EXCLUSIVE], key, filter);
    return !shared || (exclusive && compare_locks(exclusive, shared) < 0) ? exclusive : shared;
}

bool txn_locks_find(struct txn_locks *locks, struct slice key, const struct txn_lock_filter *filter,
                    struct arena *arena, struct txn_lock *ret_lock) {
    if (txn_locks_count(locks) == 0) return false;
    const struct txn_short_key sought = txn_key_shorten(key);
    mutex_lock(&locks->mutex);
    const struct txn_lock *first = filter->request != 0 ? search_request(locks, sought, filter)
                                                        : search_from(locks, sought, filter);
    bool found = first && txn_short_key_compare(key_of(first), sought) == 0;
    return hand_out(locks, found ? first : NULL, arena, ret_lock);
}

static bool ends_after(const struct txn_lock_node *node, bool subtree, const void *key) {
    struct slice end = subtree ? entry_of(node->lock)->reach : node->lock->end;
    return slice_compare(end, *(const struct slice *)key) > 0;
}

bool txn_locks_covering(struct txn_locks *locks, struct slice start, struct slice key, bool cut,
                        struct arena *arena, struct txn_lock *ret_lock) {
    const struct txn_lock behind = cut ? place_of(key) : behind_key(key);
    const struct txn_lock_test test = {.passes = ends_after, .ctx = &key};
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    const struct txn_lock *last = txn_lock_index_last(&locks->by_key[INTERVALS], &behind, test);
    bool found = last && compare_key(last, start) >= 0;
    return hand_out(locks, found ? last : NULL, arena, ret_lock);
}

bool txn_locks_covering_but_fences(struct txn_locks *locks, struct slice start, struct slice key,
                                   struct arena *arena, struct txn_lock *ret_lock) {
    const struct txn_lock behind = behind_key(key), *last = &behind;
    const struct txn_lock_test test = {.passes = ends_after, .ctx = &key};
    mutex_lock(&locks->mutex);
    do
        last = txn_lock_index_last(&locks->by_key[INTERVALS], last, test);
    while (last && txn_id_is_fence(&last->id));
    return hand_out(locks, last && compare_key(last, start) >= 0 ? last : NULL, arena, ret_lock);
}

bool txn_locks_any_since(struct txn_locks *locks, struct slice start, struct slice end,
                         uint64_t ts) {
    const struct txn_lock from = place_of(start);
    struct txn_lock_test test = txn_lock_test_since(&ts);
    bool found = false;
    if (ts == 0) return false;
    mutex_lock(&locks->mutex);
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
    txn_lock_index_fold(&locks->by_key[EXCLUSIVE], &from, behind, fold_lowest, &lowest);
    txn_lock_index_fold(&locks->by_key[ADDS], &from, behind, fold_lowest, &lowest);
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
    const struct txn_adds more = subtree ? *entry_of(node->lock)->sums : sums_of(node->lock);
    txn_adds_merge(ctx, &more);
}

struct txn_adds txn_locks_sum_adds(struct txn_locks *locks, struct slice key) {
    const struct txn_lock from = place_of(key), behind = behind_key(key);
    struct txn_adds sums = TXN_NO_ADDS;
    mutex_lock(&locks->mutex);
    txn_lock_index_fold(&locks->by_key[ADDS], &from, &behind, fold_sums, &sums);
    mutex_unlock(&locks->mutex);
    return sums;
}

/* ---- looking by holder ---- */

bool txn_locks_first_of(struct txn_locks *locks, struct slice start, struct slice end,
                        const struct txn_id *id, struct arena *arena, struct txn_lock *ret_lock) {
    struct txn_lock from = place_of(start);
    from.id = *id;
    mutex_lock(&locks->mutex);
    const struct txn_lock *next = first_from(&locks->by_holder, &from);
    bool found = is_below(next, end) && txn_id_equal(&next->id, id);
    return hand_out(locks, found ? next : NULL, arena, ret_lock);
}

bool txn_locks_first_unread_of(struct txn_locks *locks, struct slice start, struct slice end,
                               const struct txn_part *part, struct arena *arena,
                               struct txn_lock *ret_lock) {
    const struct txn_short_key part_key = txn_key_shorten(part->key);
    struct txn_lock from = place_of(start);
    from.id = part->id;
    mutex_lock(&locks->mutex);
    const struct txn_lock *next = first_from(&locks->by_holder, &from);
    while (next && txn_id_equal(&next->id, &part->id) && txn_members_only_put(next) &&
           txn_short_key_compare(part_of(next), part_key) == 0) {
        const struct tree_node *node = tree_next(&entry_of(next)->by_holder.node);
        next = node ? lock_of(node) : NULL;
    }
    bool found = is_below(next, end) && txn_id_equal(&next->id, &part->id);
    return hand_out(locks, found ? next : NULL, arena, ret_lock);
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
    const struct txn_lock *next = first_from(&locks->by_holder, &from);
    if (next) *ret_id = next->id;
    mutex_unlock(&locks->mutex);
    return next != NULL;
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
        const struct txn_lock *lock =
            txn_lock_index_first(&locks->by_holder, &from, txn_lock_test_since(&ts));
        more = lock != NULL;
        if (lock) from.id = lock->id;
        if (lock && compare_key(lock, start) >= 0) {
            if (is_below(lock, end)) show(lock, each, ctx);
            more = increment(&from.id);
        }
        mutex_unlock(&locks->mutex);
    }
}

/* ---- rows ---- */

bool txn_id_equal(const struct txn_id *a, const struct txn_id *b) {
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

void txn_lock_encode_row_key(struct buf *out, const struct txn_lock *lock) {
    mvcc_encode_key(out, lock->key);
    encode_u64(out, lock->locked_ts);
    encode_u8(out, (uint8_t)lock->kind);
}

static uint8_t row_format_of(const struct txn_lock *lock) {
    if (lock->members.len > 0) return ROW_FORMAT_GROUP;
    return mvcc_meta_is_set(&lock->meta) ? ROW_FORMAT_TRACKED : ROW_FORMAT_VERSION;
}

static void encode_owner_key(struct buf *out, struct txn_short_key key, bool short_row) {
    strip(&key.rest, &key.prefixed);
    if (short_row)
        txn_short_key_encode(out, key);
    else
        txn_short_key_encode_long(out, key);
}

/* Anchor and part. False: one of them is empty. */
static bool decode_owner(struct decoder *in, struct txn_lock *lock) {
    struct txn_short_key keys[2];
    for (int i = 0; i < 2; i++)
        keys[i] = lock->short_row ? txn_short_key_decode(in) : txn_key_shorten(decode_bytes(in));
    lock->anchor = keys[0].rest;
    lock->anchor_prefixed = keys[0].prefixed;
    lock->part = keys[1].rest;
    lock->part_prefixed = keys[1].prefixed;
    return (lock->anchor_prefixed || lock->anchor.len > 0) &&
           (lock->part_prefixed || lock->part.len > 0);
}

void txn_lock_encode_row(struct buf *out, const struct txn_lock *lock) {
    uint8_t version = row_format_of(lock);
    encode_u8(out, version | (lock->short_row ? ROW_FLAG_SHORT : 0));
    encode_u8(out, (uint8_t)lock->kind);
    encode_u64(out, lock->ts);
    encode_u64(out, lock->locked_ts);
    buf_append(out, slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    encode_varint(out, lock->age);
    encode_varint(out, lock->request);
    encode_owner_key(out, anchor_of(lock), lock->short_row);
    encode_owner_key(out, part_of(lock), lock->short_row);
    if (lock->members.len > 0) {
        encode_bytes(out, lock->members);
        encode_zigzag(out, lock->down);
    }
    if (version == ROW_FORMAT_TRACKED) mvcc_meta_encode(out, &lock->meta);
    if (lock->kind == TXN_LOCK_PUT) buf_append(out, lock->value);
    if (lock->kind == TXN_LOCK_INTERVAL) buf_append(out, lock->end);
    if (lock->kind < TXN_LOCK_ESCROW) return;
    encode_zigzag(out, lock->delta);
    encode_zigzag(out, lock->minimum);
    encode_zigzag(out, lock->maximum);
}

enum status txn_lock_decode_row(struct slice row, struct txn_lock *ret_lock) {
    struct decoder in = decoder_make(row);
    uint8_t first = decode_u8(&in), version = first & (uint8_t)~ROW_FLAG_SHORT;
    if (in.failed) return STATUS_CORRUPTION;
    if (version != ROW_FORMAT_VERSION && version != ROW_FORMAT_GROUP &&
        version != ROW_FORMAT_TRACKED)
        return STATUS_UNSUPPORTED;
    struct txn_lock lock = {.kind = (enum txn_lock_kind)decode_u8(&in)};
    lock.short_row = first & ROW_FLAG_SHORT;
    lock.ts = decode_u64(&in);
    lock.locked_ts = decode_u64(&in);
    struct slice id = decode_fixed(&in, sizeof(lock.id.bytes));
    lock.age = decode_varint(&in);
    lock.request = decode_varint(&in);
    if (!decode_owner(&in, &lock)) return STATUS_CORRUPTION;
    if (version == ROW_FORMAT_GROUP) {
        lock.members = decode_bytes(&in);
        lock.down = decode_zigzag(&in);
        if (!txn_member_writes_are_sound(&lock)) return STATUS_CORRUPTION;
    }
    if (version == ROW_FORMAT_TRACKED) {
        if (lock.kind != TXN_LOCK_PUT) return STATUS_CORRUPTION;
        lock.meta = mvcc_meta_decode(&in);
    }
    if (lock.kind == TXN_LOCK_PUT) lock.value = decode_fixed(&in, decoder_left(&in));
    if (lock.kind == TXN_LOCK_INTERVAL) lock.end = decode_fixed(&in, decoder_left(&in));
    if (lock.kind >= TXN_LOCK_ESCROW) {
        lock.delta = decode_zigzag(&in);
        lock.minimum = decode_zigzag(&in);
        lock.maximum = decode_zigzag(&in);
    }
    if (!decoder_finished(&in) || lock.kind < TXN_LOCK_PUT || lock.kind > TXN_LOCK_ADDED)
        return STATUS_CORRUPTION;
    memcpy(lock.id.bytes, id.data, id.len);
    *ret_lock = lock;
    return STATUS_OK;
}

void txn_lock_encode(struct buf *out, const struct txn_lock *lock) {
    encode_bytes(out, lock->key);
    encode_varint(out, lock->ts);
    buf_append(out, slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    encode_varint(out, lock->age);
    encode_bytes(out, lock->anchor);
    encode_bytes(out, lock->part);
}

enum status txn_lock_decode(struct slice bytes, struct txn_lock *ret_lock) {
    struct decoder in = decoder_make(bytes);
    return txn_lock_decode_next(&in, ret_lock);
}

enum status txn_lock_decode_next(struct decoder *in, struct txn_lock *ret_lock) {
    struct txn_lock lock = {.key = decode_bytes(in)};
    lock.ts = decode_varint(in);
    struct slice id = decode_fixed(in, sizeof(lock.id.bytes));
    lock.age = decode_varint(in);
    lock.anchor = decode_bytes(in);
    lock.part = decode_bytes(in);
    if (in->failed || lock.key.len == 0 || lock.anchor.len == 0 || lock.part.len == 0)
        return STATUS_CORRUPTION;
    memcpy(lock.id.bytes, id.data, id.len);
    *ret_lock = lock;
    return STATUS_OK;
}

static enum status load_lock(struct txn_locks *locks, struct txn_lock_row row, struct buf *key) {
    struct txn_lock lock;
    enum status status = mvcc_decode_key(&row.key, key);
    if (status == STATUS_OK) status = txn_lock_decode_row(row.value, &lock);
    if (status != STATUS_OK) return status;
    lock.key = slice_from_buf(key);
    txn_locks_add(locks, &lock);
    return STATUS_OK;
}

static enum status load_row(struct txn_locks *locks, const struct storage_iterator *iterator,
                            struct buf *key) {
    const struct txn_lock_row row = {storage_iterator_key(iterator),
                                     storage_iterator_value(iterator)};
    struct slice suffix = row.key;
    struct txn_part_row part_row;
    struct txn_id id;
    enum status status = mvcc_decode_key(&suffix, key);
    if (status != STATUS_OK) return status;
    if (!txn_part_row_decode_id(suffix, &id)) return load_lock(locks, row, key);
    struct arena arena = {0};
    status = txn_part_row_decode(row.value, &arena, &part_row);
    for (uint32_t i = 0; status == STATUS_OK && i < part_row.lock_count; i++) {
        const struct txn_lock_row packed = {txn_key_lengthen(&arena, part_row.locks[i].key),
                                            part_row.locks[i].value};
        status = load_lock(locks, packed, key);
    }
    arena_done(&arena);
    return status;
}

enum status txn_locks_load(struct txn_locks *locks, struct storage_engine *engine,
                           struct slice start, struct slice end) {
    struct buf begin = {0}, limit = {0}, key = {0};
    mvcc_span_bounds(STORAGE_LOCK, start, end, &begin, &limit);
    struct storage_iterator *iterator = storage_iterator_new(
        engine, NULL, STORAGE_LOCK, slice_from_buf(&begin), slice_from_buf(&limit));
    enum status status = STATUS_OK;
    remove_span(locks, start, end);
    storage_iterator_seek_first(iterator);
    while (status == STATUS_OK && storage_iterator_valid(iterator)) {
        status = load_row(locks, iterator, &key);
        storage_iterator_next(iterator);
    }
    if (status == STATUS_OK) status = storage_iterator_status(iterator);
    storage_iterator_free(iterator);
    buf_done(&begin);
    buf_done(&limit);
    buf_done(&key);
    return status;
}
