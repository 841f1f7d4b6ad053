#include "range/orphans.h"

#include "range/worker.h"

struct pass {
    struct range_store *store;
    uint64_t old_ts, newest_ts;
    struct buf *out;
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
    if (status->leads)
        range_orphans_append(pass->store, status->descriptor, pass->old_ts, pass->out);
}

void range_orphans_sweep(struct range_store *store, struct range_orphan_sweep *sweep,
                         struct buf *out) {
    struct pass pass = {.store = store, .old_ts = sweep->seen_ts, .out = out};
    if (txn_locks_count(store->locks) == 0) return;
    range_store_status(store, visit, &pass);
    sweep->seen_ts = pass.newest_ts;
}
