/* Removes the rows that clears at or below the safe point hide, and then those clears.
 *
 * Of each key it looks at the newest version at or below the safe point, which every replica still
 * has. If a clear deletes that, it goes with all older ones. Otherwise nobody can read what the
 * clear hides of the key. Each sweep goes on from the first clear, and moves the clears' starts up
 * to where it has come. */
#include "txn/sweep.h"

#include "base/assert.h"
#include "storage/clears/clears.h"
#include "storage/short_keys.h"

/* So many neighbouring rows are deleted as a span, as are the rows of a key with more versions. */
#define RUN_ROWS_MIN 64U

struct sweeper {
    struct storage_engine *engine;
    struct storage_iterator *rows;
    struct storage_batch *batch;
    struct storage_clears *clears;
    const struct txn_span *span;
    struct txn_sweep *sweep;
    struct buf key; /* enc(user key) of the key at hand */
    struct buf target;
    uint64_t steps;
    /* The neighbouring rows that are to go: the first, the key of the last, and the first few. */
    struct buf run_begin, run_last, run_keys;
    uint64_t run_rows;
};

static bool is_on_key(const struct sweeper *sweeper) {
    if (!storage_iterator_valid(sweeper->rows)) return false;
    const struct slice key = storage_iterator_key(sweeper->rows);
    return key.len == sweeper->key.len + MVCC_VERSION_BYTES &&
           slice_has_prefix(key, slice_from_buf(&sweeper->key));
}

static struct slice behind(struct sweeper *sweeper, const struct buf *key) {
    buf_assign(&sweeper->target, slice_from_buf(key));
    mvcc_behind_key(&sweeper->target);
    return slice_from_buf(&sweeper->target);
}

/* ---- runs of rows ---- */

static void end_run(struct sweeper *sweeper) {
    struct decoder keys = decoder_make(slice_from_buf(&sweeper->run_keys));
    if (sweeper->run_rows >= RUN_ROWS_MIN)
        storage_batch_delete_range(sweeper->batch, STORAGE_DATA,
                                   slice_from_buf(&sweeper->run_begin),
                                   behind(sweeper, &sweeper->run_last));
    while (sweeper->run_rows < RUN_ROWS_MIN && decoder_left(&keys) > 0)
        storage_batch_delete(sweeper->batch, STORAGE_DATA, decode_bytes(&keys));
    buf_clear(&sweeper->run_keys);
    sweeper->run_rows = 0;
}

static enum status remove_row(struct sweeper *sweeper) {
    const struct slice key = storage_iterator_key(sweeper->rows);
    if (sweeper->run_rows++ == 0) buf_assign(&sweeper->run_begin, key);
    if (sweeper->run_rows < RUN_ROWS_MIN) encode_bytes(&sweeper->run_keys, key);
    sweeper->sweep->removed_bytes += storage_key_counted_bytes(sweeper->engine, STORAGE_DATA, key) +
                                     storage_iterator_value(sweeper->rows).len;
    return txn_sweep_save_record(sweeper->rows, sweeper->span, sweeper->batch);
}

/* From the row at hand to behind the key's oldest one, which may have a note. */
static enum status remove_rest_of_key(struct sweeper *sweeper) {
    enum status status = STATUS_OK;
    buf_assign(&sweeper->run_last, slice_from_buf(&sweeper->key));
    for (uint32_t rows = 0; status == STATUS_OK && is_on_key(sweeper); rows++) {
        if (rows == RUN_ROWS_MIN)
            storage_iterator_seek_for_prev(sweeper->rows, behind(sweeper, &sweeper->key));
        if (!is_on_key(sweeper)) break;
        status = remove_row(sweeper);
        storage_iterator_next(sweeper->rows);
    }
    return status;
}

/* ---- keys ---- */

static enum status tell_gone(struct sweeper *sweeper, uint64_t cleared_ts) {
    struct txn_sweep *sweep = sweeper->sweep;
    struct slice key = slice_from_buf(&sweeper->key);
    const enum status status = mvcc_decode_key(&key, &sweep->last);
    sweep->found++;
    if (status == STATUS_OK && sweep->on_found)
        sweep->on_found(sweep->ctx, slice_from_buf(&sweep->last), cleared_ts);
    return status;
}

/* Moves to the key's newest version at or below the safe point. */
static void pass_later_versions(struct sweeper *sweeper) {
    end_run(sweeper);
    buf_assign(&sweeper->target, slice_from_buf(&sweeper->key));
    mvcc_append_version(&sweeper->target, sweeper->span->safe_point);
    storage_iterator_seek(sweeper->rows, slice_from_buf(&sweeper->target));
    sweeper->steps += MVCC_SEEK_STEPS;
}

static enum status sweep_key(struct sweeper *sweeper) {
    const uint64_t safe_point = sweeper->span->safe_point;
    const bool stays = mvcc_version_of(storage_iterator_key(sweeper->rows)) > safe_point;
    if (stays) pass_later_versions(sweeper);
    if (!is_on_key(sweeper)) return STATUS_OK;
    const struct slice row = storage_iterator_value(sweeper->rows);
    const uint64_t version = mvcc_version_of(storage_iterator_key(sweeper->rows));
    const uint64_t cleared_ts =
        mvcc_row_is_deletion(row)
            ? 0
            : storage_clears_deletion(sweeper->clears, slice_from_buf(&sweeper->key), version,
                                      safe_point + 1);
    sweeper->steps += 1 + row.len / MVCC_STEP_BYTES;
    ASSERT_CMP(version, <=, safe_point);
    if (cleared_ts > 0) {
        ASSERT(version < cleared_ts && cleared_ts <= safe_point);
        /* No row tells of this deletion any more, even if the key stays. */
        const enum status status = tell_gone(sweeper, cleared_ts);
        return status == STATUS_OK ? remove_rest_of_key(sweeper) : status;
    }
    end_run(sweeper);
    storage_iterator_seek(sweeper->rows, behind(sweeper, &sweeper->key));
    sweeper->steps += MVCC_SEEK_STEPS;
    return STATUS_OK;
}

/* Leaves in `key` where it has stopped; empty: behind all clears. */
static enum status sweep_keys(struct sweeper *sweeper, struct slice end, uint64_t steps_max) {
    const struct storage_clear *clear = NULL;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && storage_iterator_valid(sweeper->rows)) {
        const struct slice row_key = storage_iterator_key(sweeper->rows);
        if (row_key.len <= MVCC_VERSION_BYTES) return STATUS_CORRUPTION;
        const struct slice key = slice_make(row_key.data, row_key.len - MVCC_VERSION_BYTES);
        buf_assign(&sweeper->key, key);
        if (sweeper->steps >= steps_max) return STATUS_OK;
        if (!clear || slice_compare(key, clear->end) >= 0)
            clear = storage_clears_first(sweeper->clears, key, end, sweeper->span->safe_point);
        if (!clear) break;
        if (slice_compare(key, clear->begin) >= 0) {
            status = sweep_key(sweeper);
            continue;
        }
        end_run(sweeper);
        storage_iterator_seek(sweeper->rows, clear->begin);
        sweeper->steps += MVCC_SEEK_STEPS;
    }
    buf_clear(&sweeper->key);
    return status == STATUS_OK ? storage_iterator_status(sweeper->rows) : status;
}

/* ---- clears ---- */

/* The next sweep reads again where it leaves some. */
static void shorten_clears(struct sweeper *sweeper, const struct storage_span *span,
                           uint64_t most) {
    const struct slice reached = sweeper->key.len > 0 ? slice_from_buf(&sweeper->key) : span->end;
    for (uint64_t i = 0; i < most; i++) {
        struct storage_clears *before = sweeper->clears;
        const struct storage_clear *clear =
            storage_clears_first(before, span->begin, reached, sweeper->span->safe_point);
        if (!clear) return;
        struct storage_clear rest = *clear;
        rest.begin = reached;
        if (reached.len > 0 && slice_compare(reached, clear->end) < 0)
            storage_clear_put(sweeper->engine, sweeper->batch, &rest);
        storage_clear_delete(sweeper->engine, sweeper->batch, clear);
        sweeper->clears = storage_clears_without(before, clear);
        storage_clears_unref(before);
    }
}

enum status txn_sweep_clears(struct storage_engine *engine, const struct txn_span *span,
                             struct txn_sweep_work work, struct txn_sweep *ret_sweep) {
    struct buf begin = {0};
    struct buf end = {0};
    mvcc_span_bounds(STORAGE_DATA, span->start, span->end, &begin, &end);
    const struct storage_span all = {STORAGE_DATA, slice_from_buf(&begin), slice_from_buf(&end)};
    struct sweeper sweeper = {
        .engine = engine,
        .rows = storage_iterator_new(engine, NULL, STORAGE_DATA, all.begin, all.end),
        .batch = work.batch,
        .clears = storage_clears_of(engine, NULL),
        .span = span,
        .sweep = ret_sweep};
    const struct storage_clear *first =
        storage_clears_first(sweeper.clears, all.begin, all.end, span->safe_point);
    if (first) storage_iterator_seek(sweeper.rows, first->begin);
    const enum status status = first ? sweep_keys(&sweeper, all.end, work.steps_max) : STATUS_OK;
    if (status == STATUS_OK && !work.is_rehearsal) {
        end_run(&sweeper);
        shorten_clears(&sweeper, &all, work.steps_max);
    }
    storage_iterator_free(sweeper.rows);
    storage_clears_unref(sweeper.clears);
    struct buf *owned[] = {&begin,
                           &end,
                           &sweeper.key,
                           &sweeper.target,
                           &sweeper.run_begin,
                           &sweeper.run_last,
                           &sweeper.run_keys};
    for (size_t i = 0; i < sizeof(owned) / sizeof(*owned); i++)
        buf_done(owned[i]);
    return status;
}
