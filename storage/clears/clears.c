#include "storage/clears/clears.h"

#include "base/mutex.h"
#include "storage/engine_impl.h"
#include "storage/mvcc.h"

#define ROW_TAG 0xc1U
#define ROW_VERSION 1U
#define KEY_SUFFIX_BYTES 9U

/* ---- in memory ---- */

static void change(struct storage_engine *engine, const struct storage_clear *clear, bool stays) {
    engine = storage_engine_owner(engine);
    mutex_lock(&engine->clears_lock);
    struct storage_clears *before = atomic_load(&engine->clears);
    atomic_store(&engine->clears, stays ? storage_clears_with(before, clear)
                                        : storage_clears_without(before, clear));
    mutex_unlock(&engine->clears_lock);
    storage_clears_unref(before);
}

void storage_clear_recall(struct storage_engine *engine, const struct storage_clear *clear) {
    change(engine, clear, true);
}

/* A search among the latest clears. */
struct search {
    struct storage_clears *clears;
    struct buf begin, end;
};

static struct search search_begin(struct storage_engine *engine, struct slice start,
                                  struct slice end) {
    struct search search = {.clears = storage_clears_of(engine, NULL)};
    if (search.clears) mvcc_span_bounds(STORAGE_DATA, start, end, &search.begin, &search.end);
    return search;
}

static const struct storage_clear *search_first(const struct search *search, uint64_t ts) {
    return storage_clears_first(search->clears, slice_from_buf(&search->begin),
                                slice_from_buf(&search->end), ts);
}

/* It will not find that clear again, which is gone afterwards. */
static void search_pass(struct search *search, const struct storage_clear *clear) {
    struct storage_clears *before = search->clears;
    search->clears = storage_clears_without(before, clear);
    storage_clears_unref(before);
}

static void search_end(struct search *search) {
    storage_clears_unref(search->clears);
    buf_done(&search->begin);
    buf_done(&search->end);
}

bool storage_has_clears(struct storage_engine *engine, struct slice start, struct slice end,
                        uint64_t ts) {
    struct search search = search_begin(engine, start, end);
    const bool has_any = search_first(&search, ts) != NULL;
    search_end(&search);
    return has_any;
}

void storage_clears_forget(struct storage_engine *engine, struct slice start, struct slice end) {
    struct search search = search_begin(engine, start, end);
    for (const struct storage_clear *clear; (clear = search_first(&search, MVCC_TS_MAX));) {
        change(engine, clear, false);
        search_pass(&search, clear);
    }
    search_end(&search);
}

/* ---- rows ---- */

static void encode_key(struct buf *out, const struct storage_clear *clear) {
    buf_append(out, clear->begin);
    encode_u64(out, clear->ts);
    encode_u8(out, ROW_TAG);
}

bool storage_clear_decode(struct slice key, struct slice value, struct storage_clear *ret_clear) {
    struct slice suffix = key;
    struct buf start = {0};
    const bool is_clear = mvcc_decode_key(&suffix, &start) == STATUS_OK &&
                          suffix.len == KEY_SUFFIX_BYTES && suffix.data[suffix.len - 1] == ROW_TAG;
    buf_done(&start);
    if (!is_clear) return false;
    struct decoder ts = decoder_make(suffix);
    struct decoder in = decoder_make(value);
    struct storage_clear clear = {.begin = slice_make(key.data, key.len - suffix.len),
                                  .ts = decode_u64(&ts)};
    const uint8_t version = decode_u8(&in);
    const uint8_t is_vacant = decode_u8(&in);
    clear.is_vacant = is_vacant;
    clear.as_of = decode_u64(&in);
    clear.end = decode_fixed(&in, decoder_left(&in));
    const bool is_sound = !in.failed && version == ROW_VERSION && is_vacant <= 1 &&
                          clear.as_of < clear.ts && slice_compare(clear.begin, clear.end) < 0;
    *ret_clear = is_sound ? clear : (struct storage_clear){0};
    return true;
}

void storage_clear_put(struct storage_engine *engine, struct storage_batch *batch,
                       const struct storage_clear *clear) {
    struct buf key = {0};
    struct buf value = {0};
    encode_key(&key, clear);
    encode_u8(&value, ROW_VERSION);
    encode_u8(&value, clear->is_vacant);
    encode_u64(&value, clear->as_of);
    buf_append(&value, clear->end);
    storage_batch_put(batch, STORAGE_LOCK, slice_from_buf(&key), slice_from_buf(&value));
    change(engine, clear, true);
    buf_done(&key);
    buf_done(&value);
}

void storage_clear_delete(struct storage_engine *engine, struct storage_batch *batch,
                          const struct storage_clear *clear) {
    struct buf key = {0};
    encode_key(&key, clear);
    storage_batch_delete(batch, STORAGE_LOCK, slice_from_buf(&key));
    change(engine, clear, false);
    buf_done(&key);
}

/* ---- what happens to their keys ---- */

static void end_vacancy(struct storage_engine *engine, struct storage_batch *batch,
                        struct storage_clear clear) {
    if (!clear.is_vacant) return;
    clear.is_vacant = false;
    storage_clear_put(engine, batch, &clear);
}

void storage_clears_written(struct storage_engine *engine, struct storage_batch *batch,
                            struct slice key) {
    struct search search = search_begin(engine, key, SLICE_EMPTY);
    const struct storage_clear *clear;
    while ((clear =
                storage_clears_vacant(search.clears, slice_from_buf(&search.begin), MVCC_TS_MAX))) {
        end_vacancy(engine, batch, *clear);
        search_pass(&search, clear);
    }
    search_end(&search);
}

void storage_clears_written_in(struct storage_engine *engine, struct storage_batch *batch,
                               struct slice start, struct slice end) {
    struct search search = search_begin(engine, start, end);
    for (const struct storage_clear *clear; (clear = search_first(&search, MVCC_TS_MAX));) {
        end_vacancy(engine, batch, *clear);
        search_pass(&search, clear);
    }
    search_end(&search);
}

/* Nothing overlaps the empty span at a key but what crosses it. */
void storage_clears_split(struct storage_engine *engine, struct storage_batch *batch,
                          struct slice key) {
    struct search search = search_begin(engine, key, key);
    for (const struct storage_clear *clear; (clear = search_first(&search, MVCC_TS_MAX));) {
        struct storage_clear left = *clear;
        struct storage_clear right = *clear;
        left.end = right.begin = slice_from_buf(&search.begin);
        storage_clear_put(engine, batch, &left);
        storage_clear_put(engine, batch, &right);
        search_pass(&search, clear);
    }
    search_end(&search);
}
