#include "storage/erase.h"

#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/numbers.h"
#include "storage/clears/clears.h"
#include "storage/engine_impl.h"
#include "storage/mvcc.h"

#define KEY_END_BYTES 2U /* that close enc(user key) */

struct search {
    struct storage_engine *engine;
    struct storage_forget_map *map;
    const struct storage_erasure *erasure;
    const _Atomic bool *stopping;
    struct storage_erase_result *result;
    struct buf escaped; /* the prefix as it stands in the keys of rows */
    struct buf decoded; /* room for a user key */
    bool reserved;      /* the span that is being read is that of the reserved keys */
    struct storage_forget_judge judge;
    struct storage_clears *clears;
    /* Of the user key whose versions are being read, newest first. */
    struct buf key;
    uint64_t newest_ts, previous_ts;
    bool deleted;
};

typedef void row_fn(struct search *search, struct slice key, struct slice value);

enum status storage_erase_begin(struct storage_engine *engine,
                                const struct storage_erasure *erasure) {
    ASSERT(erasure->id != 0 && erasure->prefix.len > 0);
    if (!engine->ops->erase_begin) return STATUS_UNSUPPORTED;
    return engine->ops->erase_begin(engine, erasure);
}

struct storage_erase_result storage_erase_result(struct storage_engine *engine, uint64_t id) {
    struct storage_erase_result result = {.phase = STORAGE_ERASE_UNKNOWN};
    if (engine->ops->erase_result) engine->ops->erase_result(engine, id, &result);
    return result;
}

void storage_erase_bounds(enum storage_family family, struct slice prefix, struct buf *ret_begin,
                          struct buf *ret_end) {
    mvcc_span_bounds(family, prefix, SLICE_EMPTY, ret_begin, ret_end);
    ret_begin->len -= KEY_END_BYTES;
    if (!buf_assign_prefix_end(ret_end, slice_from_buf(ret_begin))) buf_clear(ret_end);
}

static bool contains(struct slice bytes, struct slice part) {
    return bytes.len >= part.len && memmem(bytes.data, bytes.len, part.data, part.len) != NULL;
}

static bool has_prefix_anywhere(const struct search *search, struct slice key, struct slice value) {
    return contains(key, slice_from_buf(&search->escaped)) ||
           contains(value, search->erasure->prefix);
}

/* `ended_ts`: when the row was deleted or overwritten. */
static enum storage_erase_count judge_history(struct search *search, uint64_t ended_ts) {
    if (ended_ts > search->erasure->ts) return STORAGE_ERASE_LATER;
    search->result->newest_ts = max_u64(search->result->newest_ts, ended_ts);
    return STORAGE_ERASE_HISTORY;
}

/* Of a reserved row. One whose key has the prefix is counted for that, since its sweep names it. */
static bool is_opaque(struct search *search, struct slice key, struct slice row) {
    const struct storage_erasure *erasure = search->erasure;
    if (!erasure->is_opaque || mvcc_version_of(key) > erasure->ts || mvcc_row_is_deletion(row) ||
        contains(key, slice_from_buf(&search->escaped)))
        return false;
    struct decoder in = decoder_make(row);
    (void)decode_u8(&in);                                /* the kind */
    if (mvcc_row_has_note(row)) (void)decode_bytes(&in); /* which is no part of the value */
    return mvcc_decode_key(&key, &search->decoded) == STATUS_OK &&
           erasure->is_opaque(slice_from_buf(&search->decoded),
                              decode_fixed(&in, decoder_left(&in)));
}

static void count_version(struct search *search, struct slice key, struct slice value) {
    if (key.len <= MVCC_VERSION_BYTES) return; /* damage is for readers to find */
    const struct slice user_key = slice_make(key.data, key.len - MVCC_VERSION_BYTES);
    const bool forgettable = storage_forget_judge_drops(&search->judge, key, value);
    const bool newest = !slice_equal(user_key, slice_from_buf(&search->key));
    const uint64_t replaced_ts = search->previous_ts;
    search->previous_ts = mvcc_version_of(key);
    if (newest) {
        buf_assign(&search->key, user_key);
        const uint64_t cleared_ts = mvcc_row_is_deletion(value)
                                        ? 0
                                        : storage_clears_deletion(search->clears, user_key,
                                                                  search->previous_ts, MVCC_TS_MAX);
        search->newest_ts = max_u64(search->previous_ts, cleared_ts);
        search->deleted = mvcc_row_is_deletion(value) || cleared_ts > 0;
    }
    const bool opaque = search->reserved && is_opaque(search, key, value);
    if (search->reserved && !opaque && !has_prefix_anywhere(search, key, value)) return;
    enum storage_erase_count count;
    if (forgettable)
        count = STORAGE_ERASE_FORGETTABLE;
    else if (opaque)
        count = STORAGE_ERASE_RECORDS;
    else if (search->deleted)
        count = judge_history(search, search->newest_ts);
    else if (newest)
        count = search->reserved ? STORAGE_ERASE_RESERVED : STORAGE_ERASE_LIVE;
    else if (replaced_ts <= search->judge.point.versions)
        count = STORAGE_ERASE_NOTED;
    else
        count = judge_history(search, replaced_ts);
    search->result->counts[count]++;
}

/* A transaction writes its last records after its commit. So a later record tells of a later write
 * only if some version does too. */
static void count_record(struct search *search, struct slice key, struct slice value) {
    const uint64_t *counts = search->result->counts;
    const bool in_use = counts[STORAGE_ERASE_LIVE] + counts[STORAGE_ERASE_LATER] > 0;
    struct mvcc_record record;
    if (search->reserved && !has_prefix_anywhere(search, key, value)) return;
    enum storage_erase_count count = STORAGE_ERASE_RECORDS;
    if (storage_forget_judge_drops(&search->judge, key, value))
        count = STORAGE_ERASE_FORGETTABLE;
    else if (in_use && mvcc_expiring_record(key, value, &record) &&
             record.commit_ts > search->erasure->ts)
        count = STORAGE_ERASE_LATER;
    search->result->counts[count]++;
}

/* The row of a transaction's part also holds other keys than its own, and their values. */
static void count_lock(struct search *search, struct slice key, struct slice value) {
    struct storage_clear clear;
    if (!storage_clear_decode(key, value, &clear))
        search->result->counts[STORAGE_ERASE_LOCKS] += has_prefix_anywhere(search, key, value);
    else if (contains(key, slice_from_buf(&search->escaped)) ||
             contains(value, slice_from_buf(&search->escaped)))
        search->result->counts[judge_history(search, clear.ts)]++;
}

static enum status read_span(struct search *search, const struct storage_span *span, row_fn *row) {
    struct storage_iterator *iterator = storage_iterator_new_uncached(search->engine, span);
    storage_forget_judge_init(&search->judge, search->map, span->family);
    buf_clear(&search->key);
    storage_iterator_seek_first(iterator);
    while (storage_iterator_valid(iterator) && !atomic_load(search->stopping)) {
        row(search, storage_iterator_key(iterator), storage_iterator_value(iterator));
        storage_iterator_next(iterator);
    }
    enum status status = storage_iterator_status(iterator);
    storage_forget_judge_done(&search->judge);
    storage_iterator_free(iterator);
    return atomic_load(search->stopping) ? STATUS_SHUTDOWN : status;
}

static enum status read_family(struct search *search, enum storage_family family, row_fn *row) {
    struct buf begin = {0}, end = {0};
    storage_erase_bounds(family, search->erasure->prefix, &begin, &end);
    search->reserved = false;
    enum status status = read_span(
        search, &(struct storage_span){family, slice_from_buf(&begin), slice_from_buf(&end)}, row);
    mvcc_span_bounds(family, search->erasure->reserved_start, SLICE_EMPTY, &begin, &end);
    search->reserved = true;
    if (status == STATUS_OK)
        status = read_span(
            search, &(struct storage_span){family, slice_from_buf(&begin), slice_from_buf(&end)},
            row);
    buf_done(&begin);
    buf_done(&end);
    return status;
}

static enum status count_rows(const struct storage_erase_host *host,
                              const struct storage_erasure *erasure,
                              struct storage_erase_result *result) {
    struct search search = {.engine = host->engine,
                            .map = host->map,
                            .erasure = erasure,
                            .stopping = host->stopping,
                            .result = result,
                            .clears = storage_clears_of(host->engine, NULL)};
    mvcc_encode_key(&search.escaped, erasure->prefix);
    search.escaped.len -= KEY_END_BYTES;
    /* In the order in which data moves: from a lock to a version, and from its note to a record. */
    enum status status =
        read_span(&search, &(struct storage_span){.family = STORAGE_LOCK}, count_lock);
    if (status == STATUS_OK) status = read_family(&search, STORAGE_DATA, count_version);
    if (status == STATUS_OK) status = read_family(&search, STORAGE_META, count_record);
    storage_clears_unref(search.clears);
    buf_done(&search.escaped);
    buf_done(&search.decoded);
    buf_done(&search.key);
    return status;
}

/* A row that became forgettable during the purge may have left a deletion with its key. So the
 * first search counts, and the second only shows what the compactions have missed. */
static enum status purge(const struct storage_erase_host *host,
                         const struct storage_erasure *erasure,
                         struct storage_erase_result *result) {
    struct storage_erase_result after = {0};
    enum status status = host->purge(host->engine, erasure);
    if (status == STATUS_OK) status = count_rows(host, erasure, &after);
    result->counts[STORAGE_ERASE_FORGETTABLE] = 0;
    for (unsigned i = 0; i < STORAGE_ERASE_COUNTS; i++)
        result->counts[i] = max_u64(result->counts[i], after.counts[i]);
    return status;
}

enum status storage_erase_run(const struct storage_erase_host *host,
                              const struct storage_erasure *erasure,
                              struct storage_erase_result *result) {
    *result = (struct storage_erase_result){.phase = STORAGE_ERASE_FAILED};
    enum status status = count_rows(host, erasure, result);
    if (status == STATUS_OK && erasure->purges) status = purge(host, erasure, result);
    if (status == STATUS_OK) result->phase = STORAGE_ERASE_DONE;
    if (status == STATUS_NO_SPACE) result->phase = STORAGE_ERASE_NO_ROOM;
    return status;
}
