#include "txn/locks/locks.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "storage/mvcc.h"

#define ROW_FORMAT_VERSION 2u

struct entry {
    struct txn_lock lock;
    struct slice reach; /* INTERVAL: the greatest end of this one and all before it */
    uint8_t bytes[];    /* what the lock's slices point to */
};

/* A sorted array. */
struct index {
    int (*compare)(const struct txn_lock *a, const struct txn_lock *b);
    struct entry **entries;
    size_t count, cap;
};

struct txn_locks {
    pthread_mutex_t mutex;
    _Atomic uint64_t count;
    struct index points, intervals; /* by key; every entry is owned by one of them */
    struct index held;              /* all but ADDED ones, by transaction */
    size_t reach_count;             /* intervals, from the first on, whose `reach` is up to date */
};

static int by_key(const struct txn_lock *a, const struct txn_lock *b) {
    int order = slice_compare(a->key, b->key);
    if (order != 0) return order;
    if (a->ts != b->ts) return a->ts < b->ts ? -1 : 1;
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    return (a->locked_ts > b->locked_ts) - (a->locked_ts < b->locked_ts);
}

static int by_transaction(const struct txn_lock *a, const struct txn_lock *b) {
    int order = memcmp(a->id.bytes, b->id.bytes, sizeof(a->id.bytes));
    return order != 0 ? order : by_key(a, b);
}

struct txn_locks *txn_locks_new(void) {
    struct txn_locks *locks = MEMORY_NEW(struct txn_locks);
    locks->points.compare = locks->intervals.compare = by_key;
    locks->held.compare = by_transaction;
    ASSERT(pthread_mutex_init(&locks->mutex, NULL) == 0);
    return locks;
}

static void free_entries(struct index *index) {
    for (size_t i = 0; i < index->count; i++)
        memory_free(index->entries[i]);
    memory_free(index->entries);
}

void txn_locks_free(struct txn_locks *locks) {
    if (!locks) return;
    free_entries(&locks->points);
    free_entries(&locks->intervals);
    memory_free(locks->held.entries);
    ASSERT(pthread_mutex_destroy(&locks->mutex) == 0);
    memory_free(locks);
}

uint64_t txn_locks_count(const struct txn_locks *locks) {
    return atomic_load_explicit(&locks->count, memory_order_relaxed);
}

/* ---- indexes ---- */

static const struct txn_lock *lock_at(const struct index *index, size_t at) {
    return &index->entries[at]->lock;
}

static size_t lower_bound(const struct index *index, const struct txn_lock *lock) {
    size_t low = 0, high = index->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (index->compare(lock_at(index, middle), lock) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The first entry at or behind the key. */
static size_t first_from(const struct index *index, struct slice key) {
    return lower_bound(index, &(struct txn_lock){.key = key});
}

static size_t first_after(const struct index *index, struct slice key) {
    return lower_bound(
        index, &(struct txn_lock){.key = key, .ts = UINT64_MAX, .kind = TXN_LOCK_ADDED + 1});
}

static size_t first_behind(const struct index *index, struct slice end) {
    return end.len > 0 ? first_from(index, end) : index->count;
}

static void insert(struct index *index, struct entry *entry) {
    size_t at = lower_bound(index, &entry->lock);
    ASSERT(at == index->count || index->compare(lock_at(index, at), &entry->lock) != 0);
    MEMORY_RESERVE(index->entries, index->cap, index->count + 1);
    memmove(&index->entries[at + 1], &index->entries[at],
            (index->count++ - at) * sizeof(struct entry *));
    index->entries[at] = entry;
}

static struct entry *extract(struct index *index, const struct txn_lock *lock) {
    size_t at = lower_bound(index, lock);
    ASSERT(at < index->count && index->compare(lock_at(index, at), lock) == 0);
    struct entry *entry = index->entries[at];
    memmove(&index->entries[at], &index->entries[at + 1],
            (--index->count - at) * sizeof(struct entry *));
    return entry;
}

/* ---- changing ---- */

/* The index that is about to gain or lose the lock. */
static struct index *index_to_change(struct txn_locks *locks, const struct txn_lock *lock) {
    if (lock->kind != TXN_LOCK_INTERVAL) return &locks->points;
    size_t at = lower_bound(&locks->intervals, lock);
    if (at < locks->reach_count) locks->reach_count = at;
    return &locks->intervals;
}

static struct slice keep(uint8_t **next, struct slice bytes) {
    struct slice kept = slice_make(*next, bytes.len);
    if (bytes.len > 0) memcpy(*next, bytes.data, bytes.len);
    *next += bytes.len;
    return kept;
}

void txn_locks_add(struct txn_locks *locks, const struct txn_lock *lock) {
    struct entry *entry = memory_alloc(sizeof(*entry) + lock->key.len + lock->anchor.len +
                                       lock->part.len + lock->end.len);
    uint8_t *next = entry->bytes;
    entry->lock = *lock;
    entry->lock.key = keep(&next, lock->key);
    entry->lock.anchor = keep(&next, lock->anchor);
    entry->lock.part = keep(&next, lock->part);
    entry->lock.end = keep(&next, lock->end);
    entry->lock.value = SLICE_EMPTY;
    mutex_lock(&locks->mutex);
    insert(index_to_change(locks, lock), entry);
    if (lock->kind != TXN_LOCK_ADDED) insert(&locks->held, entry);
    atomic_fetch_add(&locks->count, 1);
    mutex_unlock(&locks->mutex);
}

static void remove_entry(struct txn_locks *locks, const struct txn_lock *lock) {
    struct entry *entry = extract(index_to_change(locks, lock), lock);
    if (lock->kind != TXN_LOCK_ADDED) ASSERT(extract(&locks->held, &entry->lock) == entry);
    atomic_fetch_sub(&locks->count, 1);
    memory_free(entry);
}

void txn_locks_remove(struct txn_locks *locks, const struct txn_lock *lock) {
    mutex_lock(&locks->mutex);
    remove_entry(locks, lock);
    mutex_unlock(&locks->mutex);
}

static void remove_span(struct txn_locks *locks, const struct index *index, struct slice start,
                        struct slice end) {
    size_t first = first_from(index, start);
    for (size_t behind = first_behind(index, end); behind > first; behind--)
        remove_entry(locks, lock_at(index, behind - 1));
}

/* ---- looking ---- */

static bool matters(const struct txn_lock *lock, const struct txn_lock_filter *filter) {
    return (!filter->writes_only || lock->kind != TXN_LOCK_READ) &&
           (!filter->but_adds || lock->kind < TXN_LOCK_ESCROW) &&
           (filter->at == 0 || lock->ts <= filter->at) &&
           (filter->request == 0 || lock->request == filter->request);
}

/* Ends a search: releases the table, and says whether something was found. */
static bool hand_out(struct txn_locks *locks, const struct txn_lock *found, struct arena *arena,
                     struct txn_lock *ret_lock) {
    if (found) {
        *ret_lock = *found;
        ret_lock->key = arena_copy(arena, found->key);
        ret_lock->anchor = arena_copy(arena, found->anchor);
        ret_lock->part = arena_copy(arena, found->part);
        ret_lock->end = found->end.len > 0 ? arena_copy(arena, found->end) : SLICE_EMPTY;
    }
    mutex_unlock(&locks->mutex);
    return found != NULL;
}

static const struct txn_lock *search(const struct index *points, size_t at, size_t behind,
                                     const struct txn_lock_filter *filter) {
    for (; at < behind; at++)
        if (matters(lock_at(points, at), filter)) return lock_at(points, at);
    return NULL;
}

static const struct txn_lock *search_key(const struct index *points, struct slice key,
                                         const struct txn_lock_filter *filter) {
    size_t at = first_from(points, key);
    if (at == points->count || !slice_equal(lock_at(points, at)->key, key)) return NULL;
    return search(points, at, first_after(points, key), filter);
}

bool txn_locks_first(struct txn_locks *locks, struct slice start, struct slice end,
                     const struct txn_lock_filter *filter, struct arena *arena,
                     struct txn_lock *ret_lock) {
    const struct index *points = &locks->points;
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    size_t first = first_from(points, start), behind = first_behind(points, end);
    return hand_out(locks, search(points, first, behind, filter), arena, ret_lock);
}

bool txn_locks_last(struct txn_locks *locks, struct slice start, struct slice end,
                    const struct txn_lock_filter *filter, struct arena *arena,
                    struct txn_lock *ret_lock) {
    const struct index *points = &locks->points;
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    size_t first = first_from(points, start), behind = first_behind(points, end);
    while (behind > first && !matters(lock_at(points, behind - 1), filter))
        behind--;
    const struct txn_lock *found =
        behind > first ? search_key(points, lock_at(points, behind - 1)->key, filter) : NULL;
    return hand_out(locks, found, arena, ret_lock);
}

bool txn_locks_find(struct txn_locks *locks, struct slice key, const struct txn_lock_filter *filter,
                    struct arena *arena, struct txn_lock *ret_lock) {
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    return hand_out(locks, search_key(&locks->points, key, filter), arena, ret_lock);
}

static void update_reach(struct txn_locks *locks, size_t count) {
    struct entry **entries = locks->intervals.entries;
    for (; locks->reach_count < count; locks->reach_count++) {
        size_t at = locks->reach_count;
        struct slice own = entries[at]->lock.end, before = at > 0 ? entries[at - 1]->reach : own;
        entries[at]->reach = slice_compare(before, own) > 0 ? before : own;
    }
}

bool txn_locks_covering(struct txn_locks *locks, struct slice start, struct slice key, bool cut,
                        struct arena *arena, struct txn_lock *ret_lock) {
    const struct index *intervals = &locks->intervals;
    const struct txn_lock *found = NULL;
    if (txn_locks_count(locks) == 0) return false;
    mutex_lock(&locks->mutex);
    size_t first = first_from(intervals, start);
    size_t behind = cut ? first_from(intervals, key) : first_after(intervals, key);
    update_reach(locks, behind);
    for (; behind > first && !found; behind--) {
        const struct entry *entry = intervals->entries[behind - 1];
        if (slice_compare(entry->reach, key) <= 0) break;
        if (slice_compare(entry->lock.end, key) > 0) found = &entry->lock;
    }
    return hand_out(locks, found, arena, ret_lock);
}

bool txn_locks_first_of(struct txn_locks *locks, struct slice start, struct slice end,
                        const struct txn_id *id, struct arena *arena, struct txn_lock *ret_lock) {
    mutex_lock(&locks->mutex);
    size_t at = lower_bound(&locks->held, &(struct txn_lock){.id = *id, .key = start});
    const struct txn_lock *next = at < locks->held.count ? lock_at(&locks->held, at) : NULL;
    bool found =
        next && txn_id_equal(&next->id, id) && (end.len == 0 || slice_compare(next->key, end) < 0);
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
    size_t at = lower_bound(&locks->held, &from);
    bool found = at < locks->held.count;
    if (found) *ret_id = lock_at(&locks->held, at)->id;
    mutex_unlock(&locks->mutex);
    return found;
}

void txn_locks_each(struct txn_locks *locks, struct slice key, txn_lock_fn *each, void *ctx) {
    mutex_lock(&locks->mutex);
    size_t behind = first_after(&locks->points, key);
    for (size_t at = first_from(&locks->points, key); at < behind; at++)
        each(ctx, lock_at(&locks->points, at));
    mutex_unlock(&locks->mutex);
}

void txn_locks_each_holder(struct txn_locks *locks, struct slice start, struct slice end,
                           uint64_t ts, txn_lock_fn *each, void *ctx) {
    const struct txn_lock *last = NULL;
    mutex_lock(&locks->mutex);
    for (size_t at = 0; at < locks->held.count; at++) {
        const struct txn_lock *lock = lock_at(&locks->held, at);
        if (lock->ts > ts || (last && txn_id_equal(&last->id, &lock->id))) continue;
        if (slice_compare(lock->key, start) < 0) continue;
        if (end.len > 0 && slice_compare(lock->key, end) >= 0) continue;
        each(ctx, lock);
        last = lock;
    }
    mutex_unlock(&locks->mutex);
}

bool txn_locks_any_since(struct txn_locks *locks, struct slice start, struct slice end,
                         uint64_t ts) {
    const struct txn_lock_filter old = {.at = ts};
    const struct index *points = &locks->points, *intervals = &locks->intervals;
    if (ts == 0) return false;
    mutex_lock(&locks->mutex);
    bool found =
        search(points, first_from(points, start), first_behind(points, end), &old) ||
        search(intervals, first_from(intervals, start), first_behind(intervals, end), &old);
    mutex_unlock(&locks->mutex);
    return found;
}

uint64_t txn_locks_lowest(struct txn_locks *locks, struct slice start, struct slice end) {
    uint64_t lowest = UINT64_MAX;
    if (txn_locks_count(locks) == 0) return lowest;
    mutex_lock(&locks->mutex);
    size_t behind = first_behind(&locks->points, end);
    for (size_t at = first_from(&locks->points, start); at < behind; at++) {
        const struct txn_lock *lock = lock_at(&locks->points, at);
        if (lock->kind != TXN_LOCK_READ && lock->ts < lowest) lowest = lock->ts;
    }
    mutex_unlock(&locks->mutex);
    return lowest;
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

void txn_lock_encode_row(struct buf *out, const struct txn_lock *lock) {
    encode_u8(out, ROW_FORMAT_VERSION);
    encode_u8(out, (uint8_t)lock->kind);
    encode_u64(out, lock->ts);
    encode_u64(out, lock->locked_ts);
    buf_append(out, slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    encode_varint(out, lock->age);
    encode_varint(out, lock->request);
    encode_bytes(out, lock->anchor);
    encode_bytes(out, lock->part);
    if (lock->kind == TXN_LOCK_PUT) buf_append(out, lock->value);
    if (lock->kind == TXN_LOCK_INTERVAL) buf_append(out, lock->end);
    if (lock->kind < TXN_LOCK_ESCROW) return;
    encode_zigzag(out, lock->delta);
    encode_zigzag(out, lock->minimum);
    encode_zigzag(out, lock->maximum);
}

enum status txn_lock_decode_row(struct slice row, struct txn_lock *ret_lock) {
    struct decoder in = decoder_make(row);
    uint8_t version = decode_u8(&in);
    if (in.failed) return STATUS_CORRUPTION;
    if (version != ROW_FORMAT_VERSION) return STATUS_UNSUPPORTED;
    struct txn_lock lock = {.kind = (enum txn_lock_kind)decode_u8(&in)};
    lock.ts = decode_u64(&in);
    lock.locked_ts = decode_u64(&in);
    struct slice id = decode_fixed(&in, sizeof(lock.id.bytes));
    lock.age = decode_varint(&in);
    lock.request = decode_varint(&in);
    lock.anchor = decode_bytes(&in);
    lock.part = decode_bytes(&in);
    if (lock.kind == TXN_LOCK_PUT) lock.value = decode_fixed(&in, decoder_left(&in));
    if (lock.kind == TXN_LOCK_INTERVAL) lock.end = decode_fixed(&in, decoder_left(&in));
    if (lock.kind >= TXN_LOCK_ESCROW) {
        lock.delta = decode_zigzag(&in);
        lock.minimum = decode_zigzag(&in);
        lock.maximum = decode_zigzag(&in);
    }
    if (!decoder_finished(&in) || lock.kind < TXN_LOCK_PUT || lock.kind > TXN_LOCK_ADDED ||
        lock.anchor.len == 0 || lock.part.len == 0)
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

static enum status load_row(struct txn_locks *locks, const struct storage_iterator *iterator,
                            struct buf *key) {
    struct slice encoded_key = storage_iterator_key(iterator);
    struct txn_lock lock;
    enum status status = mvcc_decode_key(&encoded_key, key);
    if (status == STATUS_OK) status = txn_lock_decode_row(storage_iterator_value(iterator), &lock);
    if (status != STATUS_OK) return status;
    lock.key = slice_from_buf(key);
    txn_locks_add(locks, &lock);
    return STATUS_OK;
}

enum status txn_locks_load(struct txn_locks *locks, struct storage_engine *engine,
                           struct slice start, struct slice end) {
    struct buf begin = {0}, limit = {0}, key = {0};
    mvcc_span_bounds(STORAGE_LOCK, start, end, &begin, &limit);
    struct storage_iterator *iterator = storage_iterator_new(
        engine, NULL, STORAGE_LOCK, slice_from_buf(&begin), slice_from_buf(&limit));
    enum status status = STATUS_OK;
    mutex_lock(&locks->mutex);
    remove_span(locks, &locks->points, start, end);
    remove_span(locks, &locks->intervals, start, end);
    mutex_unlock(&locks->mutex);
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
