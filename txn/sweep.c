#include "txn/sweep.h"

#include "storage/short_keys.h"
#include "txn/request_record.h"

/* Rows of one key that are deleted one by one; more are deleted as a span. A replica that has
 * compacted has few. */
#define ROWS_BY_THEMSELVES_MAX 64u
/* Stepping from row to row is cheaper than a seek for about this many. */
#define STEPS_BEFORE_SEEK 8u

struct sweeper {
    const struct storage_engine *engine;
    struct storage_iterator *iterator;
    struct storage_batch *batch; /* NULL: it only searches */
    const struct txn_span *span;
    struct buf prefix; /* enc(user key) of the key that it is at */
    struct buf behind; /* scratch */
    struct txn_sweep *sweep;
};

void txn_sweep_done(struct txn_sweep *sweep) {
    buf_done(&sweep->first);
    buf_done(&sweep->last);
    buf_done(&sweep->next);
}

static bool on_same_key(const struct sweeper *sweeper) {
    if (!storage_iterator_valid(sweeper->iterator)) return false;
    struct slice key = storage_iterator_key(sweeper->iterator);
    return key.len == sweeper->prefix.len + MVCC_VERSION_BYTES &&
           slice_has_prefix(key, slice_from_buf(&sweeper->prefix));
}

static struct slice behind_key(struct sweeper *sweeper) {
    buf_assign(&sweeper->behind, slice_from_buf(&sweeper->prefix));
    mvcc_behind_key(&sweeper->behind);
    return slice_from_buf(&sweeper->behind);
}

static void pass_key(struct sweeper *sweeper) {
    for (uint32_t steps = 0; on_same_key(sweeper); steps++) {
        if (steps == STEPS_BEFORE_SEEK) {
            storage_iterator_seek(sweeper->iterator, behind_key(sweeper));
            return;
        }
        storage_iterator_next(sweeper->iterator);
    }
}

/* Only a key's oldest version has a note, so it is at most one. */
enum status txn_sweep_save_record(const struct storage_iterator *row, const struct txn_span *span,
                                  struct storage_batch *batch) {
    const struct slice note = mvcc_row_note(storage_iterator_value(row));
    const struct slice row_key = storage_iterator_key(row);
    if (note.len == 0 ||
        mvcc_version_of(row_key) < txn_expiry_after(span->expiry, span->safe_point).requests)
        return STATUS_OK;
    struct buf key = {0}, value = {0};
    enum status status = txn_request_record_from_note(
        slice_make(row_key.data, row_key.len - MVCC_VERSION_BYTES), note, &key, &value);
    if (status == STATUS_OK)
        storage_batch_put(batch, STORAGE_META, slice_from_buf(&key), slice_from_buf(&value));
    buf_done(&key);
    buf_done(&value);
    return status;
}

static enum status save_record(const struct sweeper *sweeper) {
    return txn_sweep_save_record(sweeper->iterator, sweeper->span, sweeper->batch);
}

/* From the newest row of the key to behind the oldest one. */
static enum status remove_key(struct sweeper *sweeper) {
    enum status status = STATUS_OK;
    uint32_t rows = 0;
    for (; on_same_key(sweeper) && status == STATUS_OK && rows < ROWS_BY_THEMSELVES_MAX; rows++) {
        struct slice key = storage_iterator_key(sweeper->iterator);
        storage_batch_delete(sweeper->batch, STORAGE_DATA, key);
        sweeper->sweep->removed_bytes +=
            storage_key_counted_bytes(sweeper->engine, STORAGE_DATA, key) +
            storage_iterator_value(sweeper->iterator).len;
        status = save_record(sweeper);
        storage_iterator_next(sweeper->iterator);
    }
    if (status != STATUS_OK || !on_same_key(sweeper)) return status;
    storage_batch_delete_range(sweeper->batch, STORAGE_DATA, slice_from_buf(&sweeper->prefix),
                               behind_key(sweeper));
    storage_iterator_seek_for_prev(sweeper->iterator, behind_key(sweeper));
    /* The next seek would clear an error. */
    status =
        on_same_key(sweeper) ? save_record(sweeper) : storage_iterator_status(sweeper->iterator);
    storage_iterator_seek(sweeper->iterator, behind_key(sweeper));
    return status;
}

static enum status decode_key(const struct sweeper *sweeper, struct buf *ret_key) {
    struct slice prefix = slice_from_buf(&sweeper->prefix);
    enum status status = mvcc_decode_key(&prefix, ret_key);
    return status == STATUS_OK && prefix.len > 0 ? STATUS_CORRUPTION : status;
}

static enum status note_found(struct sweeper *sweeper) {
    struct txn_sweep *sweep = sweeper->sweep;
    enum status status = decode_key(sweeper, &sweep->last);
    if (sweep->found++ == 0) buf_assign(&sweep->first, slice_from_buf(&sweep->last));
    if (status == STATUS_OK && sweep->on_found)
        sweep->on_found(sweep->ctx, slice_from_buf(&sweep->last),
                        mvcc_version_of(storage_iterator_key(sweeper->iterator)));
    return status;
}

static enum status look_at_key(struct sweeper *sweeper) {
    struct slice key = storage_iterator_key(sweeper->iterator);
    bool gone = mvcc_row_is_deletion(storage_iterator_value(sweeper->iterator)) &&
                mvcc_version_of(key) <= sweeper->span->safe_point;
    enum status status = gone ? note_found(sweeper) : STATUS_OK;
    if (status != STATUS_OK) return status;
    if (gone && sweeper->batch) return remove_key(sweeper);
    pass_key(sweeper);
    return STATUS_OK;
}

/* Onto the key of the row that the iterator stands on. False: there is none, or it is damaged. */
static bool enter_key(struct sweeper *sweeper, enum status *ret_status) {
    *ret_status = storage_iterator_status(sweeper->iterator);
    if (*ret_status != STATUS_OK || !storage_iterator_valid(sweeper->iterator)) return false;
    struct slice key = storage_iterator_key(sweeper->iterator);
    if (key.len <= MVCC_VERSION_BYTES) {
        *ret_status = STATUS_CORRUPTION;
        return false;
    }
    buf_assign(&sweeper->prefix, slice_make(key.data, key.len - MVCC_VERSION_BYTES));
    return true;
}

enum status txn_sweep(struct storage_engine *engine, const struct txn_span *span, uint32_t keys_max,
                      struct storage_batch *batch, struct txn_sweep *ret_sweep) {
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(STORAGE_DATA, span->start, span->end, &begin, &end);
    struct sweeper sweeper = {
        .engine = engine,
        .iterator = storage_iterator_new(engine, NULL, STORAGE_DATA, slice_from_buf(&begin),
                                         slice_from_buf(&end)),
        .batch = batch,
        .span = span,
        .sweep = ret_sweep,
    };
    ret_sweep->looked_at = ret_sweep->found = 0;
    ret_sweep->removed_bytes = 0;
    buf_clear(&ret_sweep->next);
    storage_iterator_seek_first(sweeper.iterator);
    enum status status;
    while (enter_key(&sweeper, &status)) {
        if (ret_sweep->looked_at == keys_max) {
            status = decode_key(&sweeper, &ret_sweep->next);
            break;
        }
        ret_sweep->looked_at++;
        status = look_at_key(&sweeper);
        if (status != STATUS_OK) break;
    }
    storage_iterator_free(sweeper.iterator);
    buf_done(&begin);
    buf_done(&end);
    buf_done(&sweeper.prefix);
    buf_done(&sweeper.behind);
    return status;
}
