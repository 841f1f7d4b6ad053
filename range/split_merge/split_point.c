/* The search holds two keys that have rows, with the middle of the bytes between them. It asks the
 * engine how many bytes lie before a key in between, and moves one of the two to the nearest row
 * from there. What the remaining rows share at their beginning is skipped so, however long it is.
 */
#include "range/split_merge/internal.h"

#include "storage/engine_impl.h"
#include "storage/mvcc.h"

/* Each costs a seek and an estimate. Evenly spread keys need about ten. */
#define STEPS_MAX 256u
/* The search ends when it is within this part of all bytes from the middle. */
#define NEAR_DIVISOR 64u

struct search {
    struct storage_engine *engine;
    const struct range_descriptor *descriptor;
    struct storage_iterator *rows;
    uint64_t bytes; /* of the whole range */
};

static enum status take_key(const struct search *search, struct buf *ret_key) {
    uint64_t commit_ts;
    if (storage_iterator_valid(search->rows))
        return mvcc_decode_version_key(storage_iterator_key(search->rows), ret_key, &commit_ts);
    enum status status = storage_iterator_status(search->rows);
    return status == STATUS_OK ? STATUS_NOT_FOUND : status;
}

/* The first key with a row at or behind `from`. */
static enum status first_from(const struct search *search, struct slice from, struct buf *ret_key) {
    struct buf encoded = {0};
    mvcc_encode_key(&encoded, from);
    storage_iterator_seek(search->rows, slice_from_buf(&encoded));
    buf_done(&encoded);
    return take_key(search, ret_key);
}

/* The last key with a row before `bound`. No row's key equals the encoded bound: it has no version.
 */
static enum status last_before(const struct search *search, struct slice bound,
                               struct buf *ret_key) {
    struct buf encoded = {0};
    mvcc_encode_key(&encoded, bound);
    storage_iterator_seek_for_prev(search->rows, slice_from_buf(&encoded));
    buf_done(&encoded);
    return take_key(search, ret_key);
}

static enum status last_key(const struct search *search, struct buf *ret_key) {
    storage_iterator_seek_last(search->rows);
    return take_key(search, ret_key);
}

static uint64_t bytes_before(const struct search *search, struct slice key) {
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(STORAGE_DATA, slice_from_buf(&search->descriptor->start), key, &begin, &end);
    struct storage_span span = {
        .family = STORAGE_DATA, .begin = slice_from_buf(&begin), .end = slice_from_buf(&end)};
    uint64_t bytes = storage_approximate_bytes(search->engine, &span);
    buf_done(&begin);
    buf_done(&end);
    return bytes;
}

/* A key behind `low`, and at or before `high`, which is greater. */
static void key_between(struct slice low, struct slice high, struct buf *ret_key) {
    size_t at = 0;
    while (at < low.len && low.data[at] == high.data[at])
        at++;
    unsigned least = at < low.len ? low.data[at] + 1u : 0;
    buf_assign(ret_key, slice_make(high.data, at));
    buf_append_byte(ret_key, (uint8_t)((least + high.data[at]) / 2));
}

/* Moves `low` from the first key to the one in the middle, or as near as the steps allow. */
static enum status approach_middle(const struct search *search, struct buf *low) {
    const uint64_t half = search->bytes / 2, near = search->bytes / NEAR_DIVISOR;
    struct buf high = {0}, between = {0};
    enum status status = last_key(search, &high);
    for (uint32_t step = 0; status == STATUS_OK && step < STEPS_MAX; step++) {
        if (slice_compare(slice_from_buf(low), slice_from_buf(&high)) >= 0) break;
        key_between(slice_from_buf(low), slice_from_buf(&high), &between);
        uint64_t bytes = bytes_before(search, slice_from_buf(&between));
        if (bytes > half + near) {
            status = last_before(search, slice_from_buf(&between), &high);
            continue;
        }
        status = first_from(search, slice_from_buf(&between), low);
        if (bytes + near >= half) break;
    }
    buf_done(&high);
    buf_done(&between);
    return status;
}

/* The beginning of the first group behind that of `key`. NOT_FOUND: there is none. */
static enum status next_group(const struct search *search, struct slice key,
                              struct buf *ret_group) {
    struct buf behind = buf_from_slice(range_key_group(key));
    if (range_key_group_len(key) > 0)
        behind.data[behind.len - 1]++; /* the slash */
    else
        buf_append_byte(&behind, 0);
    enum status status = first_from(search, slice_from_buf(&behind), ret_group);
    if (status == STATUS_OK) ret_group->len = range_key_group(slice_from_buf(ret_group)).len;
    buf_done(&behind);
    return status;
}

static uint64_t smaller_part_bytes(const struct search *search, struct slice cut) {
    uint64_t left = bytes_before(search, cut);
    uint64_t right = left < search->bytes ? search->bytes - left : 0;
    return left < right ? left : right;
}

/* The better of the two borders of the group of `middle` that have rows on both sides. */
static enum status choose_border(const struct search *search, struct slice first,
                                 struct slice middle, struct buf *ret_key) {
    struct slice group = range_key_group(middle);
    enum status status = next_group(search, middle, ret_key);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
    if (slice_compare(group, first) <= 0) return status;
    if (status == STATUS_NOT_FOUND ||
        smaller_part_bytes(search, group) >= smaller_part_bytes(search, slice_from_buf(ret_key)))
        buf_assign(ret_key, group);
    return STATUS_OK;
}

static bool is_lopsided(const struct search *search, struct slice cut, uint64_t bytes_max) {
    uint64_t whole = search->bytes < bytes_max ? search->bytes : bytes_max;
    return smaller_part_bytes(search, cut) < whole / RANGE_SPLIT_PART_DIVISOR;
}

static enum status find(const struct search *search, uint64_t bytes_max, struct buf *ret_key) {
    struct buf first = {0}, middle = {0}, cut = {0};
    enum status status = first_from(search, slice_from_buf(&search->descriptor->start), &first);
    if (status == STATUS_OK) {
        buf_assign(&middle, slice_from_buf(&first));
        status = approach_middle(search, &middle);
    }
    if (status == STATUS_OK)
        status = choose_border(search, slice_from_buf(&first), slice_from_buf(&middle), &cut);
    if (status == STATUS_OK && is_lopsided(search, slice_from_buf(&cut), bytes_max))
        status = STATUS_NOT_FOUND;
    if (status == STATUS_OK) buf_assign(ret_key, slice_from_buf(&cut));
    buf_done(&first);
    buf_done(&middle);
    buf_done(&cut);
    return status;
}

enum status range_split_point(struct storage_engine *engine,
                              const struct range_descriptor *descriptor, struct buf *ret_key) {
    return range_split_point_by_size(engine, descriptor, 0, ret_key);
}

enum status range_split_point_by_size(struct storage_engine *engine,
                                      const struct range_descriptor *descriptor, uint64_t bytes_max,
                                      struct buf *ret_key) {
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(STORAGE_DATA, slice_from_buf(&descriptor->start),
                     slice_from_buf(&descriptor->end), &begin, &end);
    struct search search = {.engine = engine,
                            .descriptor = descriptor,
                            .rows =
                                storage_iterator_new(engine, NULL, STORAGE_DATA,
                                                     slice_from_buf(&begin), slice_from_buf(&end))};
    search.bytes = bytes_before(&search, slice_from_buf(&descriptor->end));
    enum status status = find(&search, bytes_max, ret_key);
    storage_iterator_free(search.rows);
    buf_done(&begin);
    buf_done(&end);
    return status;
}
