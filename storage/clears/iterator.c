/* An iterator over `data` that shows clears as the rows of deletions.
 *
 * Such a row is *made up*. It belongs to the stored put that it deletes, and comes directly before
 * that. It exists if a clear lies between that put and the key's next newer stored version. */
#include "storage/clears/clears.h"

#include "base/containers/list.h"
#include "base/memory.h"
#include "storage/engine_impl.h"
#include "storage/mvcc_format.h"

enum place {
    ON_STORED,     /* where `rows` is */
    BEFORE_STORED, /* on a made-up row, whose put `rows` is on */
    BEHIND_STORED, /* on a made-up row; `rows` is on the one before it, or has ended */
};

struct clearing {
    struct storage_iterator base;
    struct storage_iterator *rows;
    struct storage_clears *clears;
    enum place place;
    struct buf key; /* of the made-up row; or of the stored one that it is leaving */
};

static struct clearing *clearing_of(const struct storage_iterator *base) {
    return CONTAINER_OF(base, struct clearing, base);
}

static struct slice user_key_of(struct slice key) {
    return slice_make(key.data, key.len - MVCC_VERSION_BYTES);
}

/* Readers find the damage. */
static bool is_version(struct slice key) {
    return key.len > MVCC_VERSION_BYTES;
}

static bool is_same_key(struct slice a, struct slice b) {
    return is_version(a) && a.len == b.len && slice_equal(user_key_of(a), user_key_of(b));
}

/* When the stored row was cleared, if that was before `below`; else 0. */
static uint64_t deletion_of_stored(const struct clearing *clearing, uint64_t below) {
    const struct slice key = storage_iterator_key(clearing->rows);
    if (!is_version(key) || mvcc_row_is_deletion(storage_iterator_value(clearing->rows))) return 0;
    return storage_clears_deletion(clearing->clears, user_key_of(key), mvcc_version_of(key), below);
}

static void make_up(struct clearing *clearing, uint64_t ts) {
    buf_assign(&clearing->key, storage_iterator_key(clearing->rows));
    encode_version(clearing->key.data + clearing->key.len - MVCC_VERSION_BYTES, ts);
}

/* `rows` has moved forward: from `bound`, or to the first row at or behind that. */
static void arrive(struct clearing *clearing, struct slice bound, bool may_equal) {
    uint64_t below = MVCC_TS_MAX;
    clearing->place = ON_STORED;
    if (!storage_iterator_valid(clearing->rows)) return;
    if (is_same_key(bound, storage_iterator_key(clearing->rows)))
        below = mvcc_version_of(bound) + (may_equal && mvcc_version_of(bound) < MVCC_TS_MAX);
    const uint64_t ts = deletion_of_stored(clearing, below);
    if (ts == 0) return;
    make_up(clearing, ts);
    clearing->place = BEFORE_STORED;
}

static void seek_first(struct storage_iterator *base) {
    storage_iterator_seek_first(clearing_of(base)->rows);
    arrive(clearing_of(base), SLICE_EMPTY, true);
}

static void seek_last(struct storage_iterator *base) {
    storage_iterator_seek_last(clearing_of(base)->rows);
    clearing_of(base)->place = ON_STORED;
}

static void seek(struct storage_iterator *base, struct slice target) {
    storage_iterator_seek(clearing_of(base)->rows, target);
    arrive(clearing_of(base), target, true);
}

static void next(struct storage_iterator *base) {
    struct clearing *clearing = clearing_of(base);
    if (clearing->place == BEHIND_STORED)
        storage_iterator_seek(clearing->rows, slice_from_buf(&clearing->key));
    if (clearing->place != ON_STORED) {
        clearing->place = ON_STORED;
        return;
    }
    buf_assign(&clearing->key, storage_iterator_key(clearing->rows));
    storage_iterator_next(clearing->rows);
    arrive(clearing, slice_from_buf(&clearing->key), false);
}

static void prev(struct storage_iterator *base) {
    struct clearing *clearing = clearing_of(base);
    struct storage_iterator *rows = clearing->rows;
    const enum place from = clearing->place;
    clearing->place = ON_STORED;
    if (from == BEHIND_STORED) return;
    const uint64_t ts = from == ON_STORED ? deletion_of_stored(clearing, MVCC_TS_MAX) : 0;
    if (ts > 0) make_up(clearing, ts);
    storage_iterator_prev(rows);
    if (ts == 0 || storage_iterator_status(rows) != STATUS_OK) return;
    const bool was_overwritten =
        storage_iterator_valid(rows) &&
        is_same_key(storage_iterator_key(rows), slice_from_buf(&clearing->key)) &&
        mvcc_version_of(storage_iterator_key(rows)) <= ts;
    if (!was_overwritten) clearing->place = BEHIND_STORED;
}

static bool valid(const struct storage_iterator *base) {
    const struct clearing *clearing = clearing_of(base);
    return clearing->place != ON_STORED || storage_iterator_valid(clearing->rows);
}

static struct slice key_of(const struct storage_iterator *base) {
    const struct clearing *clearing = clearing_of(base);
    return clearing->place == ON_STORED ? storage_iterator_key(clearing->rows)
                                        : slice_from_buf(&clearing->key);
}

static struct slice value_of(const struct storage_iterator *base) {
    static const uint8_t deletion = MVCC_DELETE;
    const struct clearing *clearing = clearing_of(base);
    return clearing->place == ON_STORED ? storage_iterator_value(clearing->rows)
                                        : slice_make(&deletion, sizeof(deletion));
}

static enum status status_of(const struct storage_iterator *base) {
    return storage_iterator_status(clearing_of(base)->rows);
}

/* The row that is sought may be made up for a put behind the target. */
static void seek_for_prev(struct storage_iterator *base, struct slice target) {
    seek(base, target);
    if (!valid(base)) {
        if (status_of(base) == STATUS_OK)
            storage_iterator_seek_for_prev(clearing_of(base)->rows, target);
    } else if (!slice_equal(key_of(base), target)) {
        prev(base);
    }
}

static void free_clearing(struct storage_iterator *base) {
    struct clearing *clearing = clearing_of(base);
    storage_iterator_free(clearing->rows);
    storage_clears_unref(clearing->clears);
    buf_done(&clearing->key);
    memory_free(clearing);
}

static const struct storage_ops ops = {.iterator_free = free_clearing,
                                       .iterator_seek_first = seek_first,
                                       .iterator_seek_last = seek_last,
                                       .iterator_seek = seek,
                                       .iterator_seek_for_prev = seek_for_prev,
                                       .iterator_next = next,
                                       .iterator_prev = prev,
                                       .iterator_valid = valid,
                                       .iterator_key = key_of,
                                       .iterator_value = value_of,
                                       .iterator_status = status_of};

struct storage_iterator *storage_iterator_with_clears(struct storage_iterator *rows,
                                                      const struct storage_span *span,
                                                      struct storage_clears *clears,
                                                      uint64_t until_ts) {
    if (!storage_clears_first(clears, span->begin, span->end, until_ts)) {
        storage_clears_unref(clears);
        return rows;
    }
    struct clearing *clearing = MEMORY_NEW(struct clearing);
    *clearing = (struct clearing){.base.ops = &ops, .rows = rows, .clears = clears};
    return &clearing->base;
}

const struct storage_clear *storage_iterator_vacant(const struct storage_iterator *iterator,
                                                    struct slice key, uint64_t ts) {
    if (iterator->ops != &ops) return NULL;
    return storage_clears_vacant(clearing_of(iterator)->clears, key, ts);
}
