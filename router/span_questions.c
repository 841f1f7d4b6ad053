#include "router/span_questions.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "txn/reserved.h"

/* A count that worked until its deadline would look overdue to its client. */
#define COUNT_PAGE_US 200000U
#define GRAINS_PER_PART 16U
#define MARKS_PER_PART (4 * GRAINS_PER_PART) /* the first pass may have found too little */
#define MARKS_BYTES_MAX (8U << 20)

_Static_assert(ROUTER_SAMPLE_PARTS_MAX *(TXN_KEY_BYTES_MAX + RANGE_ROW_BYTES) <=
                   RANGE_REPLY_BYTES_MAX,
               "the cuts fit into one answer");

struct router_sample_mark {
    struct buf key;
    uint64_t bytes_before;
};

struct router_request router_count_request(struct slice start, struct slice end, uint64_t at) {
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = at > 0 ? at : RANGE_AT_NOW,
                                   .start = start,
                                   .end = end,
                                   .keys_only = true,
                                   .count_only = true,
                                   .page_us = COUNT_PAGE_US};
}

/* The scan ends before the least key, so no key's lock holds it up. */
struct router_request router_current_version_request(void) {
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .end = RANGE_LEAST_KEY,
                                   .keys_only = true};
}

bool router_check_parts(uint32_t parts, struct buf *error) {
    if (parts >= 1 && parts <= ROUTER_SAMPLE_PARTS_MAX) return true;
    buf_printf(error,
               "a span is divided into 1 to %u parts, not %u; for more, divide each part again",
               ROUTER_SAMPLE_PARTS_MAX, parts);
    return false;
}

void router_span_sample_init(struct router_span_sample *sample, struct slice start,
                             struct slice end, uint32_t parts) {
    ASSERT(parts >= 1 && parts <= ROUTER_SAMPLE_PARTS_MAX);
    *sample = (struct router_span_sample){.start = buf_from_slice(start),
                                          .end = buf_from_slice(end),
                                          .next = buf_from_slice(start),
                                          .parts = parts,
                                          .grain_bytes = RANGE_SAMPLE_WHOLE};
}

void router_span_sample_done(struct router_span_sample *sample) {
    for (uint32_t i = 0; i < sample->mark_count; i++)
        buf_done(&sample->marks[i].key);
    memory_free(sample->marks);
    memory_free(sample->cuts);
    buf_done(&sample->start);
    buf_done(&sample->end);
    buf_done(&sample->next);
}

struct router_request router_span_sample_next(const struct router_span_sample *sample) {
    ASSERT(!sample->finished);
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .start = slice_from_buf(&sample->next),
                                   .end = slice_from_buf(&sample->end),
                                   .keys_only = true,
                                   .sample_bytes = sample->grain_bytes};
}

static size_t bytes_of(const struct router_sample_mark *mark) {
    return sizeof(*mark) + mark->key.len;
}

/* Drops every other mark. */
static void thin_out(struct router_span_sample *sample) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < sample->mark_count; i++) {
        struct router_sample_mark *mark = &sample->marks[i];
        if (i % 2 == 1) {
            sample->marks[kept++] = *mark;
        } else {
            sample->held_bytes -= bytes_of(mark);
            buf_done(&mark->key);
        }
    }
    sample->mark_count = kept;
    sample->stride_bytes = sample->size.bytes / (kept + 1) + 1;
}

static void mark(struct router_span_sample *sample, struct slice key) {
    const uint32_t count = sample->mark_count;
    const uint64_t last_bytes = count > 0 ? sample->marks[count - 1].bytes_before : 0;
    if (sample->size.bytes - last_bytes < sample->stride_bytes) return;
    if (count == MARKS_PER_PART * sample->parts || sample->held_bytes >= MARKS_BYTES_MAX)
        thin_out(sample);
    struct router_sample_mark *added = &sample->marks[sample->mark_count++];
    *added = (struct router_sample_mark){buf_from_slice(key), sample->size.bytes};
    sample->held_bytes += bytes_of(added);
}

/* Each cut is the mark nearest to an even share of what the cut before it has left. */
static void choose_cuts(struct router_span_sample *sample) {
    const struct router_sample_mark *marks = sample->marks;
    if (!marks) return;
    uint64_t cut_bytes = 0;
    sample->cuts = memory_alloc(sample->parts * sizeof(*sample->cuts));
    for (uint32_t i = 0; i < sample->mark_count && sample->cut_count + 1 < sample->parts; i++) {
        const uint32_t parts_left = sample->parts - sample->cut_count;
        const uint64_t goal_bytes = cut_bytes + (sample->size.bytes - cut_bytes) / parts_left;
        if (i + 1 < sample->mark_count &&
            marks[i].bytes_before / 2 + marks[i + 1].bytes_before / 2 < goal_bytes)
            continue;
        sample->cuts[sample->cut_count++] = slice_from_buf(&marks[i].key);
        cut_bytes = marks[i].bytes_before;
    }
}

static void begin_second_pass(struct router_span_sample *sample) {
    sample->grain_bytes = sample->size.bytes / GRAINS_PER_PART / sample->parts + 1;
    sample->stride_bytes = sample->grain_bytes / 2 + 1;
    sample->size = (struct range_sample_row){0};
    sample->marks = memory_alloc(sizeof(*sample->marks) * MARKS_PER_PART * sample->parts);
    buf_assign(&sample->next, slice_from_buf(&sample->start));
}

void router_span_sample_take(struct router_span_sample *sample, const struct router_reply *page) {
    ASSERT(page->code == ROUTER_OK && !sample->finished);
    for (uint32_t i = 0; i < page->row_count; i++) {
        struct range_sample_row row;
        const bool is_sound = range_sample_row_decode(page->rows[i].value, &row);
        ASSERT(is_sound); /* the router has checked it */
        if (sample->marks) mark(sample, page->rows[i].key);
        sample->size.rows += row.rows;
        sample->size.bytes += row.bytes;
    }
    if (page->more) {
        buf_assign(&sample->next, page->resume);
    } else if (!sample->marks && sample->parts > 1 && sample->size.rows > 0) {
        begin_second_pass(sample);
    } else {
        choose_cuts(sample);
        sample->finished = true;
    }
}

void router_span_sample_cut_at_ranges(struct router_span_sample *sample,
                                      const struct router *router, uint32_t parts) {
    ASSERT(sample->finished && !sample->cuts);
    const struct slice end = slice_from_buf(&sample->end);
    struct slice key = slice_from_buf(&sample->start);
    sample->cuts = memory_alloc(parts * sizeof(*sample->cuts));
    while (sample->cut_count + 1 < parts) {
        uint64_t leader_node;
        const struct range_descriptor *range = router_range_of(router, key, &leader_node);
        if (!range) break;
        key = slice_from_buf(&range->end);
        if (key.len == 0 || txn_key_is_reserved(key)) break;
        if (end.len > 0 && slice_compare(key, end) >= 0) break;
        sample->cuts[sample->cut_count++] = key;
    }
}
