#include "range/locks/internal.h"

#include <stdlib.h>

#include "range/orphans.h"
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

static void name_orphan(void *ctx, const struct txn_lock *lock) {
    struct buf *text = ctx;
    if (text->len < RANGE_ORPHANS_BYTES_MAX) txn_lock_encode(text, lock);
}

void range_orphans_append(struct range_store *store, const struct range_descriptor *range,
                          uint64_t old_ts, struct buf *out) {
    struct slice start = slice_from_buf(&range->start), end = slice_from_buf(&range->end);
    if (out->len < RANGE_ORPHANS_BYTES_MAX && txn_locks_any_since(store->locks, start, end, old_ts))
        txn_locks_each_holder(store->locks, start, end, old_ts, name_orphan, out);
}

static void visit(void *ctx, const struct range_status *status) {
    struct pass *pass = ctx;
    if (status->last_commit_ts > pass->newest_ts) pass->newest_ts = status->last_commit_ts;
    struct slice start = slice_from_buf(&status->descriptor->start);
    struct slice end = slice_from_buf(&status->descriptor->end);
    if (!status->leads || !txn_locks_any_since(pass->store->locks, start, end, pass->old_ts))
        return;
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
static void name_old_locks(struct pass *pass, const struct txn_id *id, struct buf *out) {
    const struct span *span = (const void *)pass->spans.data;
    const struct span *behind = span + pass->spans.len / sizeof(*span);
    struct txn_lock lock;
    while (span < behind) {
        pass->lookups++;
        arena_reset(&pass->scratch);
        if (!txn_locks_first_of(pass->store->locks, span->start, SLICE_EMPTY, id, &pass->scratch,
                                &lock))
            break;
        span = seek(span, behind, lock.key);
        if (span == behind || slice_compare(lock.key, span->start) < 0) continue;
        if (lock.ts <= pass->old_ts) name_orphan(out, &lock);
        span++;
    }
}

static void name_holders(struct pass *pass, struct range_orphan_sweep *sweep, struct buf *out) {
    qsort(pass->spans.data, pass->spans.len / sizeof(struct span), sizeof(struct span), by_start);
    while (out->len < RANGE_ORPHANS_BYTES_MAX && pass->lookups < RANGE_ORPHAN_SWEEP_LOOKUPS_MAX) {
        const struct txn_id *after = sweep->resumes ? &sweep->last : NULL;
        sweep->resumes = txn_locks_next_holder(pass->store->locks, after, &sweep->last);
        if (!sweep->resumes) return;
        name_old_locks(pass, &sweep->last, out);
    }
}

void range_orphans_sweep(struct range_store *store, struct range_orphan_sweep *sweep,
                         struct buf *out) {
    struct pass pass = {.store = store, .old_ts = sweep->seen_ts};
    if (txn_locks_count(store->locks) == 0) return;
    range_store_status(store, visit, &pass);
    sweep->seen_ts = pass.newest_ts;
    if (pass.spans.len > 0) name_holders(&pass, sweep, out);
    buf_done(&pass.spans);
    arena_done(&pass.keys);
    arena_done(&pass.scratch);
}

void range_orphans_each_key(struct range_store *store, const struct range_locked_keys *keys,
                            void (*each)(void *ctx, struct slice key), void *ctx) {
    if (txn_locks_count(store->locks) == 0 ||
        !txn_locks_any_since(store->locks, keys->start, keys->end, keys->old_ts))
        return;
    const struct txn_lock_filter filter = {.writes_only = true, .at = keys->old_ts};
    struct buf start = buf_from_slice(keys->start);
    struct arena arena = {0};
    struct txn_lock lock;
    for (uint32_t i = 0; i < keys->most; i++) {
        arena_reset(&arena);
        if (!txn_locks_first(store->locks, slice_from_buf(&start), keys->end, &filter, &arena,
                             &lock))
            break;
        each(ctx, lock.key);
        buf_assign(&start, lock.key);
        encode_u8(&start, 0);
    }
    arena_done(&arena);
    buf_done(&start);
}
