#include "placement/view/spans.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"

static struct slice start_of(const struct placement_piece *piece) {
    return slice_from_buf(&piece->descriptor.start);
}

static struct slice end_of(const struct placement_piece *piece) {
    return slice_from_buf(&piece->descriptor.end);
}

/* An empty end is that of the key space. */
static bool ends_after(struct slice end, struct slice key) {
    return end.len == 0 || slice_compare(end, key) > 0;
}

static bool ends_after_end(struct slice end, struct slice other_end) {
    return other_end.len > 0 && ends_after(end, other_end);
}

static void piece_free(struct placement_piece *piece) {
    placement_descriptor_done(&piece->descriptor);
    memory_free(piece);
}

void placement_spans_done(struct placement_spans *spans) {
    for (uint32_t i = 0; i < spans->count; i++)
        piece_free(spans->pieces[i]);
    memory_free(spans->pieces);
    buf_done(&spans->made);
    buf_done(&spans->lost);
    *spans = (struct placement_spans){0};
}

uint32_t placement_spans_at(const struct placement_spans *spans, struct slice key) {
    uint32_t low = 0, high = spans->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (ends_after(end_of(spans->pieces[middle]), key))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

struct placement_slice placement_spans_slice(const struct placement_spans *spans,
                                             struct buf *cursor, uint32_t count) {
    uint32_t first = placement_spans_at(spans, slice_from_buf(cursor));
    if (spans->count - first <= count) return (struct placement_slice){first, spans->count};
    buf_assign(cursor, start_of(spans->pieces[first + count]));
    return (struct placement_slice){first, first + count};
}

/* ---- learning ---- */

/* What takes the place of the pieces that a new descriptor touches, in key order. */
struct fitting {
    const struct placement_descriptor *descriptor;
    uint64_t version;
    struct placement_piece **pieces;
    uint32_t count, placed;
    struct buf *made;
};

static void add(struct fitting *fitting, const struct placement_descriptor *descriptor,
                uint64_t version, struct slice start, struct slice end) {
    struct placement_piece *piece = MEMORY_NEW(struct placement_piece);
    placement_descriptor_copy(&piece->descriptor, descriptor);
    buf_assign(&piece->descriptor.start, start);
    buf_assign(&piece->descriptor.end, end);
    piece->changed = version;
    encode_u64(fitting->made, descriptor->range_id);
    fitting->pieces[fitting->count++] = piece;
}

static void add_new(struct fitting *fitting, struct slice start, struct slice end) {
    add(fitting, fitting->descriptor, fitting->version, start, end);
    fitting->placed++;
}

static bool is_newer(const struct placement_descriptor *descriptor,
                     const struct placement_piece *piece) {
    if (piece->descriptor.range_id == descriptor->range_id)
        return placement_epoch_newer(descriptor->epoch, piece->descriptor.epoch);
    return descriptor->epoch.span_version > piece->descriptor.epoch.span_version;
}

/* The piece makes room; what it has outside of the descriptor's span stays. */
static void cut_out(struct placement_spans *spans, struct fitting *fitting,
                    struct placement_piece *piece, struct placement_piece **ret_rest) {
    struct slice start = slice_from_buf(&fitting->descriptor->start),
                 end = slice_from_buf(&fitting->descriptor->end);
    bool before = slice_compare(start_of(piece), start) < 0;
    if (ends_after_end(end_of(piece), end)) {
        if (before) add(fitting, &piece->descriptor, piece->changed, start_of(piece), start);
        buf_assign(&piece->descriptor.start, end);
        *ret_rest = piece;
    } else if (before) {
        buf_assign(&piece->descriptor.end, start);
        fitting->pieces[fitting->count++] = piece;
    } else {
        encode_u64(&spans->lost, piece->descriptor.range_id);
        piece_free(piece);
    }
}

static void fit(struct placement_spans *spans, struct fitting *fitting, uint32_t first,
                uint32_t last) {
    struct slice end = slice_from_buf(&fitting->descriptor->end);
    struct buf open = buf_from_slice(slice_from_buf(&fitting->descriptor->start));
    struct placement_piece *rest = NULL;
    bool full = false; /* nothing is open behind the last piece that stays */
    for (uint32_t i = first; i < last; i++) {
        struct placement_piece *piece = spans->pieces[i];
        if (is_newer(fitting->descriptor, piece)) {
            cut_out(spans, fitting, piece, &rest);
            continue;
        }
        if (slice_compare(slice_from_buf(&open), start_of(piece)) < 0)
            add_new(fitting, slice_from_buf(&open), start_of(piece));
        full = !ends_after_end(end, end_of(piece));
        buf_assign(&open, end_of(piece));
        fitting->pieces[fitting->count++] = piece;
    }
    if (!full) add_new(fitting, slice_from_buf(&open), end);
    if (rest) fitting->pieces[fitting->count++] = rest;
    buf_done(&open);
}

static void replace(struct placement_spans *spans, uint32_t first, uint32_t last,
                    const struct fitting *fitting) {
    uint32_t count = spans->count - (last - first) + fitting->count;
    MEMORY_RESERVE(spans->pieces, spans->cap, count);
    memmove(&spans->pieces[first + fitting->count], &spans->pieces[last],
            (spans->count - last) * sizeof(spans->pieces[0]));
    memcpy(&spans->pieces[first], fitting->pieces, fitting->count * sizeof(spans->pieces[0]));
    spans->count = count;
}

uint32_t placement_spans_learn(struct placement_spans *spans,
                               const struct placement_descriptor *descriptor, uint64_t version) {
    struct slice end = slice_from_buf(&descriptor->end);
    uint32_t first = placement_spans_at(spans, slice_from_buf(&descriptor->start)), last = first;
    buf_clear(&spans->made);
    buf_clear(&spans->lost);
    while (last < spans->count &&
           (end.len == 0 || slice_compare(start_of(spans->pieces[last]), end) < 0))
        last++;
    struct fitting fitting = {.descriptor = descriptor, .version = version, .made = &spans->made};
    /* One in front of each piece that stays, and what two cut ones leave over. */
    fitting.pieces = memory_alloc((2 * (size_t)(last - first) + 3) * sizeof(fitting.pieces[0]));
    fit(spans, &fitting, first, last);
    replace(spans, first, last, &fitting);
    memory_free(fitting.pieces);
    return fitting.placed;
}

void placement_spans_check(const struct placement_spans *spans) {
    for (uint32_t i = 0; i < spans->count; i++) {
        ASSERT(placement_descriptor_valid(&spans->pieces[i]->descriptor));
        if (i == 0) continue;
        struct slice end = end_of(spans->pieces[i - 1]);
        ASSERT(end.len > 0 && slice_compare(end, start_of(spans->pieces[i])) <= 0);
    }
}
