/* Commits that their owners have announced with an early FINISH or RELEASE.
 *
 * The next holder of a lock for update reads such a transaction's values from its locks. So nobody
 * needs that command in the log before the holder's prewrite, and the two share an entry.
 *
 * An announcement is true for ever, whoever leads. One that is forgotten costs a reader a wait. */
#include "range/locks/internal.h"

#include "range/requests/requests.h"

void range_announced_note(struct range_replica *replica, const struct txn_part *part,
                          bool is_watched) {
    struct range_worker_lock_waits *waits = replica->worker->lock_waits;
    waits->announced[waits->announced_total++ % RANGE_ANNOUNCED_MAX] =
        (struct range_announced){.id = part->id, .commit_ts = part->commit_ts};
    if (!is_watched && list_empty(&replica->lock_waits->behind_locks.requests))
        range_delay_for_successor(replica, DELAY_HAND_OVER);
}

/* 0: not known. */
static uint64_t commit_ts_of(const struct range_worker_lock_waits *waits, const struct txn_id *id) {
    for (uint32_t back = 1; back <= RANGE_ANNOUNCED_MAX; back++) {
        const struct range_announced *one =
            &waits->announced[(waits->announced_total - back) % RANGE_ANNOUNCED_MAX];
        if (txn_id_equal(&one->id, id)) return one->commit_ts;
    }
    return 0;
}

/* Only a PUT or a DELETE has its key to itself. NULL: the read has to wait. */
static const struct range_row *read_lock(const struct range_replica *replica, struct txn_lock *lock,
                                         uint64_t at) {
    struct range_worker *worker = replica->worker;
    uint64_t commit_ts = commit_ts_of(worker->lock_waits, &lock->id);
    bool puts = lock->kind == TXN_LOCK_PUT;
    if (commit_ts < lock->ts || commit_ts > at) return NULL;
    if (lock->lifetime.deadline_ms > 0) return NULL; /* only the release settles it */
    if (puts ? !txn_locks_fetch_value(worker->locks, &worker->arena, lock)
             : lock->kind != TXN_LOCK_DELETE)
        return NULL;
    struct range_row *row = arena_alloc(&worker->arena, sizeof(*row));
    *row = (struct range_row){.version = puts ? commit_ts : 0, .value = lock->value};
    if (puts) row->meta = mvcc_meta_resolve(lock->meta, commit_ts);
    return row;
}

const struct range_row **range_announced_read(const struct range_replica *replica,
                                              const struct range_request *request) {
    struct range_worker *worker = replica->worker;
    if (request->kind != RANGE_GET || request->read_mode != RANGE_READ_AT ||
        request->key_count > RANGE_ANNOUNCED_KEYS_MAX)
        return NULL;
    const struct txn_lock_filter filter = {.writes_only = true, .at = request->at};
    const struct range_row **rows =
        ARENA_NEW_ARRAY(&worker->arena, const struct range_row *, request->key_count);
    for (uint32_t i = 0; i < request->key_count; i++) {
        struct txn_lock lock;
        bool locked =
            txn_locks_meet(worker->locks, request->keys[i], &filter, &worker->arena, &lock);
        if (locked && lock.key.len != request->keys[i].len)
            return NULL; /* an entry of its journal */
        rows[i] = locked ? read_lock(replica, &lock, request->at) : NULL;
        if (locked && !rows[i]) return NULL;
    }
    return rows;
}
