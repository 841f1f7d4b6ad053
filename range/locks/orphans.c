#include "range/locks/internal.h"

#include <stdlib.h>

#include "range/node/node.h"
#include "range/orphans.h"
#include "storage/mvcc.h"
#include "txn/locks/locks.h"

struct span {
    struct slice start, end;
};

struct pass {
    struct range_store *store;
    uint64_t old_ts, newest_ts;
    struct arena keys, scratch; /* of the spans; of one look-up */
    struct buf spans;           /* struct span: the ranges that are led here and have old locks */
    uint32_t lookups;
};

uint64_t range_locks_oracle_ms(const struct range_worker *worker) {
    if (worker->oracle.newest_ts == 0) return 0;
    return (worker->oracle.newest_ts >> MVCC_TS_COUNTER_BITS) +
           (worker->now_us - worker->oracle.newest_us) / 1000;
}

static void name_orphan(void *ctx, const struct txn_lock *lock) {
    struct buf *text = ctx;
    if (text->len < RANGE_ORPHANS_BYTES_MAX) txn_lock_encode(text, lock);
}

void range_orphans_append(struct range_worker *worker, const struct range_descriptor *range,
                          uint64_t old_ts, struct buf *out) {
    struct slice start = slice_from_buf(&range->start), end = slice_from_buf(&range->end);
    if (out->len < RANGE_ORPHANS_BYTES_MAX &&
        txn_locks_any_since(worker->locks, start, end, old_ts))
        txn_locks_each_holder(worker->locks, start, end, old_ts, name_orphan, out);
}

static void visit(void *ctx, const struct range_status *status) {
    struct pass *pass = ctx;
    if (status->last_commit_ts > pass->newest_ts) pass->newest_ts = status->last_commit_ts;
    struct slice start = slice_from_buf(&status->descriptor->start);
    struct slice end = slice_from_buf(&status->descriptor->end);
    if (!status->leads) return;
    uint32_t owner = range_owners_get(pass->store->owners, status->descriptor->range_id);
    if (!txn_locks_any_since(pass->store->workers[owner]->locks, start, end, pass->old_ts)) return;
    const struct span span = {arena_copy(&pass->keys, start), arena_copy(&pass->keys, end)};
    buf_append(&pass->spans, slice_make(&span, sizeof(span)));
}

static int by_start(const void *a, const void *b) {
    return slice_compare(((const struct span *)a)->start, ((const struct span *)b)->start);
}

/* The first of [first, behind) that ends behind the key, or `behind`. */
static const struct span *seek(const struct span *first, const struct span *behind,
                               struct slice key) {
    while (first < behind) {
        const struct span *middle = first + (behind - first) / 2;
        if (middle->end.len > 0 && slice_compare(middle->end, key) <= 0)
            first = middle + 1;
        else
            behind = middle;
    }
    return first;
}

/* One for each span: the anchor of a decided transaction no longer knows its parts. It skips the
 * spans in which the transaction has no lock. */
static void name_old_locks(struct pass *pass, struct txn_locks *locks, const struct txn_id *id,
                           struct buf *out) {
    const struct span *span = (const void *)pass->spans.data;
    const struct span *behind = span + pass->spans.len / sizeof(*span);
    struct txn_lock lock;
    while (span < behind) {
        pass->lookups++;
        arena_reset(&pass->scratch);
        if (!txn_locks_first_of(locks, span->start, SLICE_EMPTY, id, &pass->scratch, &lock)) break;
        span = seek(span, behind, lock.key);
        if (span == behind || slice_compare(lock.key, span->start) < 0) continue;
        if (lock.ts <= pass->old_ts) name_orphan(out, &lock);
        span++;
    }
}

/* The next transaction in one worker's table. */
struct cursor {
    struct txn_locks *locks;
    struct txn_id holder;
    bool has_holder;
};

/* NULL: all have come to their ends. */
static const struct txn_id *first_holder(const struct cursor *cursors, uint32_t count) {
    const struct txn_id *first = NULL;
    for (const struct cursor *at = cursors; at < cursors + count; at++)
        if (at->has_holder && (!first || memcmp(&at->holder, first, sizeof(*first)) < 0))
            first = &at->holder;
    return first;
}

/* The tables are walked side by side, so that a transaction costs look-ups only where it has locks.
 */
static void name_holders(struct pass *pass, struct range_orphan_sweep *sweep, struct buf *out) {
    struct cursor cursors[RANGE_WORKERS_MAX];
    const uint32_t count = pass->store->worker_count;
    const struct txn_id *after = sweep->resumes ? &sweep->last : NULL;
    for (uint32_t i = 0; i < count; i++) {
        cursors[i].locks = pass->store->workers[i]->locks;
        cursors[i].has_holder = txn_locks_next_holder(cursors[i].locks, after, &cursors[i].holder);
    }
    qsort(pass->spans.data, pass->spans.len / sizeof(struct span), sizeof(struct span), by_start);
    while (out->len < RANGE_ORPHANS_BYTES_MAX && pass->lookups < RANGE_ORPHAN_SWEEP_LOOKUPS_MAX) {
        const struct txn_id *holder = first_holder(cursors, count);
        sweep->resumes = holder != NULL;
        if (!holder) return;
        sweep->last = *holder;
        for (struct cursor *at = cursors; at < cursors + count; at++) {
            if (!at->has_holder || !txn_id_equal(&at->holder, &sweep->last)) continue;
            name_old_locks(pass, at->locks, &sweep->last, out);
            at->has_holder = txn_locks_next_holder(at->locks, &sweep->last, &at->holder);
        }
    }
}

void range_orphans_sweep(struct range_store *store, struct range_orphan_sweep *sweep,
                         struct buf *out) {
    struct pass pass = {.store = store, .old_ts = sweep->seen_ts};
    if (range_locks_count(store) == 0) return;
    range_store_status(store, visit, &pass);
    sweep->seen_ts = pass.newest_ts;
    if (pass.spans.len > 0) name_holders(&pass, sweep, out);
    buf_done(&pass.spans);
    arena_done(&pass.keys);
    arena_done(&pass.scratch);
}

void range_orphans_each_key(struct range_store *store, const struct range_locked_keys *keys,
                            void (*each)(void *ctx, struct slice key), void *ctx) {
    if (range_locks_count(store) == 0 ||
        !range_locks_any_since(store, keys->start, keys->end, keys->old_ts))
        return;
    const struct txn_lock_filter filter = {.writes_only = true, .at = keys->old_ts};
    struct buf start = buf_from_slice(keys->start);
    struct arena arena = {0};
    struct txn_lock lock;
    for (uint32_t i = 0; i < keys->most; i++) {
        arena_reset(&arena);
        if (!range_locks_first(store, slice_from_buf(&start), keys->end, &filter, &arena, &lock))
            break;
        each(ctx, lock.key);
        buf_assign(&start, lock.key);
        encode_u8(&start, 0);
    }
    arena_done(&arena);
    buf_done(&start);
}
