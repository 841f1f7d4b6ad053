#include "range/formats/forgotten.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

/* Of an edit, after each change. It bounds the work for one key. */
#define STEPS_MAX 96U
/* A step is stale when the newest one is a day ahead of it. */
#define STALE_TS (UINT64_C(86400000) << MVCC_TS_COUNTER_BITS)
#define EDIT_BLOCK_BYTES 8192U

struct step {
    struct slice key;
    size_t shared; /* bytes, with the key of the step before */
    uint64_t ts;
};

struct range_forgotten_edit {
    struct range_forgotten *summary;
    struct arena arena; /* of the keys */
    uint32_t count;     /* never 0 */
    struct step steps[STEPS_MAX + 2];
};

static size_t shared_bytes(struct slice a, struct slice b) {
    size_t len = 0;
    while (len < a.len && len < b.len && a.data[len] == b.data[len])
        len++;
    return len;
}

static bool is_before_end(struct slice key, struct slice end) {
    return end.len == 0 || slice_compare(key, end) < 0;
}

static bool overlap(struct range_forgotten_keys a, struct range_forgotten_keys b) {
    return is_before_end(a.start, b.end) && is_before_end(b.start, a.end);
}

/* ---- reading ---- */

/* Stands on one step at a time. */
struct reader {
    struct decoder in;
    struct range_forgotten_keys keys; /* of the step; they borrow from `bytes` */
    uint64_t ts, next_ts;
    uint32_t count; /* of the keys that were read */
    bool last;
    uint8_t bytes[2][RANGE_FORGOTTEN_KEY_BYTES_MAX];
};

/* Reads the key at which the step ends, and the timestamp from there on. */
static void read_end(struct reader *reader) {
    struct decoder *in = &reader->in;
    struct slice before = reader->keys.start;
    uint64_t shared = decode_varint(in);
    struct slice rest = decode_bytes(in);
    reader->next_ts = decode_varint(in);
    if (shared > before.len || rest.len > RANGE_FORGOTTEN_KEY_BYTES_MAX - shared) in->failed = true;
    if (in->failed) return;
    uint8_t *key = reader->bytes[reader->count % 2];
    if (shared > 0) memcpy(key, before.data, shared);
    if (rest.len > 0) memcpy(key + shared, rest.data, rest.len);
    reader->keys.end = slice_make(key, shared + rest.len);
    bool first = reader->count++ == 0;
    if (first ? rest.len > 0 : slice_compare(before, reader->keys.end) >= 0) in->failed = true;
}

/* It stands before the first step. */
static void reader_init(struct reader *reader, struct slice steps) {
    *reader = (struct reader){.in = decoder_make(steps), .last = steps.len == 0};
    if (steps.len > 0) read_end(reader);
}

/* False: there is no further step, or the decoder has failed. */
static bool reader_next(struct reader *reader) {
    if (reader->last || reader->in.failed) return false;
    reader->keys = (struct range_forgotten_keys){.start = reader->keys.end};
    reader->ts = reader->next_ts;
    reader->last = decoder_left(&reader->in) == 0;
    if (!reader->last) read_end(reader);
    return !reader->in.failed;
}

static struct slice steps_of(const struct range_forgotten *summary) {
    return slice_make(summary->steps, summary->len);
}

uint64_t range_forgotten_newest(const struct range_forgotten *summary,
                                struct range_forgotten_keys keys) {
    if (!summary->kept || !slice_equal(txn_users_end(keys.end), keys.end)) return UINT64_MAX;
    uint64_t newest = 0;
    struct reader reader;
    reader_init(&reader, steps_of(summary));
    while (reader_next(&reader))
        if (overlap(reader.keys, keys)) newest = max_u64(newest, reader.ts);
    ASSERT(!reader.in.failed);
    return newest;
}

void range_forgotten_encode(struct buf *out, const struct range_forgotten *summary) {
    ASSERT(summary->kept);
    encode_varint(out, summary->floor);
    encode_bytes(out, steps_of(summary));
}

static void set_steps(struct range_forgotten *summary, struct slice steps) {
    ASSERT_CMP(steps.len, <=, sizeof(summary->steps));
    memset(summary->steps, 0, sizeof(summary->steps));
    if (steps.len > 0) memcpy(summary->steps, steps.data, steps.len);
    summary->len = (uint16_t)steps.len;
}

void range_forgotten_decode(struct decoder *in, struct range_forgotten *ret_summary) {
    uint64_t floor = decode_varint(in);
    struct slice steps = decode_bytes(in);
    if (steps.len > RANGE_FORGOTTEN_BYTES_MAX) in->failed = true;
    if (in->failed) return;
    struct reader reader;
    reader_init(&reader, steps);
    while (reader_next(&reader))
        continue;
    in->failed = reader.in.failed;
    if (in->failed) return;
    *ret_summary = (struct range_forgotten){.floor = floor, .kept = true};
    set_steps(ret_summary, steps);
}

bool range_forgotten_names(const struct range_forgotten *summary, struct slice prefix) {
    struct reader reader;
    prefix.len = min_u64(prefix.len, RANGE_FORGOTTEN_KEY_BYTES_MAX);
    reader_init(&reader, steps_of(summary));
    while (reader_next(&reader))
        if (slice_has_prefix(reader.keys.start, prefix)) return true;
    ASSERT(!reader.in.failed);
    return false;
}

void range_forgotten_flatten(struct range_forgotten *summary) {
    struct reader reader;
    reader_init(&reader, steps_of(summary));
    while (reader_next(&reader))
        summary->floor = max_u64(summary->floor, reader.ts);
    ASSERT(!reader.in.failed);
    set_steps(summary, SLICE_EMPTY);
}

/* ---- making room ---- */

static void follow_previous(struct range_forgotten_edit *edit, uint32_t at) {
    if (at < edit->count)
        edit->steps[at].shared = shared_bytes(edit->steps[at - 1].key, edit->steps[at].key);
}

/* Neighbours with the same timestamp become one step. */
static void join_equal(struct range_forgotten_edit *edit) {
    for (uint32_t at = edit->count - 1; at > 0; at--) {
        struct step *step = &edit->steps[at];
        if (step->ts != edit->steps[at - 1].ts) continue;
        memmove(step, step + 1, (--edit->count - at) * sizeof(*step));
        follow_previous(edit, at);
    }
}

/* The lower one of the neighbours that are above the step; 0: neither is. */
static uint64_t next_higher(const struct range_forgotten_edit *edit, uint32_t at) {
    uint64_t own = edit->steps[at].ts;
    uint64_t left = at > 0 ? edit->steps[at - 1].ts : 0;
    uint64_t right = at + 1 < edit->count ? edit->steps[at + 1].ts : 0;
    if (left > own && right > own) return min_u64(left, right);
    return max_u64(left, right) > own ? max_u64(left, right) : 0;
}

/* The timestamp below which steps give way first; 0: none do. Stale steps may keep half of the
 * room. With all of it, fresh deletions would be merged over their quiet neighbours for ever. */
static uint64_t crowding_ts(const struct range_forgotten_edit *edit) {
    uint64_t newest = 0;
    uint32_t stale = 0, fresh = 0;
    for (uint32_t i = 0; i < edit->count; i++)
        newest = max_u64(newest, edit->steps[i].ts);
    uint64_t bound = newest - min_u64(newest, STALE_TS);
    for (uint32_t i = 0; i < edit->count; i++) {
        stale += edit->steps[i].ts > 0 && edit->steps[i].ts < bound;
        fresh += edit->steps[i].ts >= bound;
    }
    return stale > fresh ? bound : 0;
}

/* Raises the narrowest step to a neighbour. That is the one whose bounds share the most bytes, so
 * the keys of one directory are merged before any gap between directories is. */
static void coarsen(struct range_forgotten_edit *edit) {
    uint64_t crowding = crowding_ts(edit), best_ts = 0;
    size_t best_score = 0;
    uint32_t best = 0;
    for (uint32_t at = 0; at < edit->count; at++) {
        uint64_t ts = next_higher(edit, at);
        if (ts == 0) continue;
        size_t score = at + 1 < edit->count ? edit->steps[at + 1].shared : 0;
        if (ts < crowding) score += RANGE_FORGOTTEN_KEY_BYTES_MAX;
        if (best_ts > 0 && (score < best_score || (score == best_score && ts >= best_ts))) continue;
        best = at;
        best_score = score;
        best_ts = ts;
    }
    ASSERT_CMP(best_ts, >, edit->steps[best].ts); /* F1 */
    edit->steps[best].ts = best_ts;
    join_equal(edit);
}

/* ---- changing ---- */

/* Returns the step that begins at the key, which it makes if there is none. */
static uint32_t cut_at(struct range_forgotten_edit *edit, struct slice key) {
    uint32_t at = 0, end = edit->count;
    while (at < end) {
        uint32_t middle = (at + end) / 2;
        if (slice_compare(edit->steps[middle].key, key) < 0)
            at = middle + 1;
        else
            end = middle;
    }
    struct step *step = &edit->steps[at];
    if (at < edit->count && slice_equal(step->key, key)) return at;
    ASSERT(at > 0 && edit->count < STEPS_MAX + 2);
    memmove(step + 1, step, (edit->count++ - at) * sizeof(*step));
    *step = (struct step){.key = arena_copy(&edit->arena, key), .ts = edit->steps[at - 1].ts};
    follow_previous(edit, at);
    follow_previous(edit, at + 1);
    return at;
}

static void raise_keys(struct range_forgotten_edit *edit, struct range_forgotten_keys keys,
                       uint64_t ts) {
    uint32_t first = cut_at(edit, keys.start);
    uint32_t end = keys.end.len > 0 ? cut_at(edit, keys.end) : edit->count;
    for (uint32_t at = first; at < end; at++)
        edit->steps[at].ts = max_u64(edit->steps[at].ts, ts);
    join_equal(edit);
    while (edit->count > STEPS_MAX)
        coarsen(edit);
}

static void add_within(struct range_forgotten_edit *edit, const struct range_forgotten *summary,
                       struct range_forgotten_keys keys) {
    ASSERT(summary->kept);
    struct reader reader;
    reader_init(&reader, steps_of(summary));
    while (reader_next(&reader))
        if (reader.ts > 0 && overlap(reader.keys, keys)) raise_keys(edit, reader.keys, reader.ts);
    ASSERT(!reader.in.failed);
}

void range_forgotten_keep(struct range_forgotten *summary, uint64_t floor) {
    summary->kept = true;
    summary->floor = max_u64(summary->floor, floor);
}

struct range_forgotten_edit *range_forgotten_edit_begin(struct range_forgotten *summary,
                                                        struct range_forgotten_keys own) {
    struct range_forgotten_edit *edit = MEMORY_NEW(struct range_forgotten_edit);
    edit->summary = summary;
    edit->count = 1;
    arena_init(&edit->arena, EDIT_BLOCK_BYTES);
    add_within(edit, summary, own);
    return edit;
}

void range_forgotten_note(struct range_forgotten_edit *edit, struct slice key,
                          uint64_t deleted_ts) {
    if (txn_key_is_reserved(key)) return;
    struct buf end = {0};
    if (key.len < RANGE_FORGOTTEN_KEY_BYTES_MAX) {
        buf_assign(&end, key);
        buf_append_byte(&end, 0);
    } else {
        key.len = RANGE_FORGOTTEN_KEY_BYTES_MAX;
        if (!buf_assign_prefix_end(&end, key)) buf_clear(&end);
    }
    raise_keys(edit, (struct range_forgotten_keys){key, slice_from_buf(&end)}, deleted_ts);
    buf_done(&end);
}

void range_forgotten_add(struct range_forgotten_edit *edit, const struct range_forgotten *other) {
    range_forgotten_keep(edit->summary, other->floor);
    add_within(edit, other, (struct range_forgotten_keys){0});
}

static void encode_steps(struct buf *out, const struct range_forgotten_edit *edit) {
    buf_clear(out);
    if (edit->count == 1 && edit->steps[0].ts == 0) return;
    for (uint32_t i = 0; i < edit->count; i++) {
        const struct step *step = &edit->steps[i];
        encode_varint(out, step->shared);
        encode_bytes(out,
                     i > 0 ? slice_make(step->key.data + step->shared, step->key.len - step->shared)
                           : SLICE_EMPTY);
        encode_varint(out, step->ts);
    }
}

void range_forgotten_edit_end(struct range_forgotten_edit *edit) {
    struct buf steps = {0};
    encode_steps(&steps, edit);
    while (steps.len > RANGE_FORGOTTEN_BYTES_MAX) {
        coarsen(edit);
        encode_steps(&steps, edit);
    }
    set_steps(edit->summary, slice_from_buf(&steps));
    buf_done(&steps);
    arena_done(&edit->arena);
    memory_free(edit);
}
