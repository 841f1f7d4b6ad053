#include "txn/request_query.h"

#include "txn/evaluation.h"
#include "txn/request_record.h"
#include "txn/status_probe.h"

bool txn_request_query_meets_lock(struct txn_locks *locks, struct slice anchor,
                                  struct slice request_id, uint64_t at, struct arena *arena,
                                  struct txn_lock *ret_lock) {
    const struct txn_lock_filter filter = {
        .writes_only = true, .at = at, .request = txn_request_hash(request_id)};
    return txn_locks_find(locks, anchor, &filter, arena, ret_lock);
}

enum status txn_request_query_read(const struct txn_request_query *query,
                                   const struct mvcc_reader *reader, struct slice anchor,
                                   struct buf *record, uint64_t *ret_ts) {
    struct txn_status_probe probe; /* it has the same record */
    struct txn_request_record decoded = {0};
    struct arena arena = {0};
    struct buf key = {0};
    txn_status_probe_init(&probe, query->request_id, anchor, false);
    txn_request_record_key(&key, &probe.command);
    buf_clear(record);
    enum status status =
        storage_get(reader->engine, reader->snapshot, STORAGE_META, slice_from_buf(&key), record);
    if (status == STATUS_OK)
        status = txn_request_record_decode(slice_from_buf(record), &arena, &decoded);
    if (status == STATUS_OK && (decoded.commit_ts < query->expired_ts ||
                                txn_request_record_effective_ts(&decoded) > query->at))
        status = STATUS_NOT_FOUND;
    if (status == STATUS_OK) *ret_ts = decoded.commit_ts;
    arena_done(&arena);
    buf_done(&key);
    return status;
}
