#include "txn/intervals/dead_spans.h"

#include "base/memory.h"

#define LAG_TS (UINT64_C(1000) << MVCC_TS_COUNTER_BITS)

static void remove_span(struct txn_dead_spans *dead, uint32_t at) {
    buf_done(&dead->spans[at].start);
    buf_done(&dead->spans[at].end);
    dead->count--;
    memmove(&dead->spans[at], &dead->spans[at + 1], (dead->count - at) * sizeof(*dead->spans));
}

/* Takes the span's buffers. When there is no room, the one that was not used for longest goes. */
static void insert_span(struct txn_dead_spans *dead, uint32_t at, struct txn_dead_span span) {
    if (!dead->spans) dead->spans = memory_alloc((TXN_DEAD_SPANS_MAX + 1) * sizeof(*dead->spans));
    memmove(&dead->spans[at + 1], &dead->spans[at], (dead->count - at) * sizeof(*dead->spans));
    dead->spans[at] = span;
    if (++dead->count <= TXN_DEAD_SPANS_MAX) return;
    uint32_t oldest = 0;
    for (uint32_t i = 1; i < dead->count; i++)
        if (dead->spans[i].used < dead->spans[oldest].used) oldest = i;
    remove_span(dead, oldest);
}

/* The first span that ends at `key` or behind it. */
static uint32_t first_reaching(const struct txn_dead_spans *dead, struct slice key) {
    uint32_t low = 0;
    for (uint32_t high = dead->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (slice_compare(slice_from_buf(&dead->spans[middle].end), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool begins_by(const struct txn_dead_spans *dead, uint32_t at, struct slice key) {
    return at < dead->count && slice_compare(slice_from_buf(&dead->spans[at].start), key) <= 0;
}

void txn_dead_spans_clear(struct txn_dead_spans *dead) {
    while (dead->count > 0)
        remove_span(dead, dead->count - 1);
    memory_free(dead->spans);
    *dead = (struct txn_dead_spans){0};
}

struct slice txn_dead_spans_skip(struct txn_dead_spans *dead, struct slice start, uint64_t ts) {
    uint32_t at = first_reaching(dead, start);
    if (!begins_by(dead, at, start) || dead->spans[at].newest_ts > ts) return start;
    dead->spans[at].used = ++dead->uses;
    return slice_from_buf(&dead->spans[at].end);
}

struct mvcc_dead_run txn_dead_run_for(uint64_t ts) {
    return (struct mvcc_dead_run){.until_ts = ts > LAG_TS ? ts - LAG_TS : 0};
}

void txn_dead_spans_note(struct txn_dead_spans *dead, struct slice start,
                         const struct mvcc_dead_run *run) {
    if (run->keys == 0) return;
    uint32_t at = first_reaching(dead, start);
    if (run->keys < TXN_DEAD_SPAN_KEYS_MIN && !begins_by(dead, at, start)) return;
    struct txn_dead_span span = {.start = buf_from_slice(start),
                                 .end = buf_from_slice(slice_from_buf(&run->last)),
                                 .newest_ts = run->newest_ts,
                                 .used = ++dead->uses};
    buf_append_byte(&span.end, 0);
    while (begins_by(dead, at, slice_from_buf(&span.end))) {
        const struct txn_dead_span *other = &dead->spans[at];
        if (slice_compare(slice_from_buf(&other->start), slice_from_buf(&span.start)) < 0)
            buf_assign(&span.start, slice_from_buf(&other->start));
        if (slice_compare(slice_from_buf(&other->end), slice_from_buf(&span.end)) > 0)
            buf_assign(&span.end, slice_from_buf(&other->end));
        if (other->newest_ts > span.newest_ts) span.newest_ts = other->newest_ts;
        remove_span(dead, at);
    }
    insert_span(dead, at, span);
}

void txn_dead_spans_written(struct txn_dead_spans *dead, struct slice key) {
    uint32_t at = first_reaching(dead, key);
    if (!begins_by(dead, at, key) || slice_equal(slice_from_buf(&dead->spans[at].end), key)) return;
    struct txn_dead_span *front = &dead->spans[at];
    struct txn_dead_span back = *front;
    back.start = buf_from_slice(key);
    buf_append_byte(&back.start, 0);
    front->end = buf_from_slice(key);
    if (slice_equal(slice_from_buf(&front->start), key))
        remove_span(dead, at);
    else
        at++;
    if (slice_compare(slice_from_buf(&back.start), slice_from_buf(&back.end)) < 0) {
        insert_span(dead, at, back);
        return;
    }
    buf_done(&back.start);
    buf_done(&back.end);
}
