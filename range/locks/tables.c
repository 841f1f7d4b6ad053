/* The tables of locks (txn/locks/locks.h) of a node.
 *
 * Each worker has its own, so that no worker waits for another's mutex. The locks of a key are in
 * the table of the worker that has the key's replica, and in no other. */
#include "range/locks/internal.h"

#include "storage/clears/clears.h"
#include "txn/locks/locks.h"

/* ---- keys that change hands ---- */

void range_lock_reload(struct range_worker *worker, const struct range_descriptor *descriptor) {
    enum status status =
        txn_locks_load(worker->locks, worker->store->engine, slice_from_buf(&descriptor->start),
                       slice_from_buf(&descriptor->end));
    if (status != STATUS_OK)
        range_worker_fatal(worker, "read of the locks", descriptor->range_id, status);
}

void range_locks_move(const struct range_replica *replica, struct range_worker *to) {
    if (replica->worker == to) return;
    txn_locks_move(replica->worker->locks, slice_from_buf(&replica->descriptor.start),
                   slice_from_buf(&replica->descriptor.end), to->locks);
}

void range_locks_forget(const struct range_replica *replica) {
    storage_clears_forget(replica->worker->store->engine,
                          slice_from_buf(&replica->descriptor.start),
                          slice_from_buf(&replica->descriptor.end));
    txn_locks_clear(replica->worker->locks, slice_from_buf(&replica->descriptor.start),
                    slice_from_buf(&replica->descriptor.end));
}

/* ---- questions about the whole node ---- */

uint64_t range_locks_count(const struct range_store *store) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < store->worker_count; i++)
        count += txn_locks_count(store->workers[i]->locks);
    return count;
}

uint64_t range_locks_bytes(const struct range_store *store) {
    uint64_t bytes = atomic_load(&store->reserved_lock_bytes);
    for (uint32_t i = 0; i < store->worker_count; i++)
        bytes += txn_locks_bytes(store->workers[i]->locks);
    return bytes;
}

bool range_locks_first(const struct range_store *store, struct slice start, struct slice end,
                       const struct txn_lock_filter *filter, struct arena *arena,
                       struct txn_lock *ret_lock) {
    bool found = false;
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct txn_lock lock;
        if (!txn_locks_first(store->workers[i]->locks, start, end, filter, arena, &lock)) continue;
        if (!found || slice_compare(lock.key, ret_lock->key) < 0) *ret_lock = lock;
        found = true;
    }
    return found;
}

bool range_locks_any_since(const struct range_store *store, struct slice start, struct slice end,
                           uint64_t ts) {
    for (uint32_t i = 0; i < store->worker_count; i++)
        if (txn_locks_any_since(store->workers[i]->locks, start, end, ts)) return true;
    return false;
}
