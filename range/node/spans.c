/* Who holds which keys on this node: one holder for each span, over all workers of a store.
 *
 *   taken     before a replica is created, and before a snapshot that gives birth to one is staged
 *   changed   with the descriptor: a split, a merge, a snapshot of another span
 *   released  when the data of a removed replica is deleted, durably; or a birth was given up
 *
 * So replicas on their way out still hold their keys: nothing is born over rows that are yet to be
 * deleted, and no deletion meets rows of somebody else. Any thread. */
#include "range/node/internal.h"

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/mutex.h"

struct range_span_hold {
    struct idmap_node by_range;
    struct buf start, end; /* empty end: no end */
};

void range_spans_init(struct range_spans *spans) {
    *spans = (struct range_spans){0};
    ASSERT(pthread_mutex_init(&spans->lock, NULL) == 0);
}

static void hold_free(struct range_span_hold *hold) {
    buf_done(&hold->start);
    buf_done(&hold->end);
    memory_free(hold);
}

void range_spans_done(struct range_spans *spans) {
    for (size_t i = 0; i < spans->count; i++)
        hold_free(spans->ordered[i]);
    memory_free(spans->ordered);
    idmap_done(&spans->by_range);
    ASSERT(pthread_mutex_destroy(&spans->lock) == 0);
}

/* How many start before `key`. */
static size_t count_before(const struct range_spans *spans, struct slice key) {
    size_t low = 0, high = spans->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(slice_from_buf(&spans->ordered[middle]->start), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool ends_before(const struct range_span_hold *hold, struct slice key) {
    return hold->end.len > 0 && slice_compare(slice_from_buf(&hold->end), key) <= 0;
}

/* Somebody else who holds a part of [start, end); NULL: nobody. */
static const struct range_span_hold *find_other(const struct range_spans *spans, uint64_t range_id,
                                                struct slice start, struct slice end) {
    size_t at = count_before(spans, start);
    if (at > 0) at--; /* the one that starts before may reach into it; others end before that */
    for (; at < spans->count; at++) {
        const struct range_span_hold *hold = spans->ordered[at];
        if (end.len > 0 && slice_compare(slice_from_buf(&hold->start), end) >= 0) return NULL;
        if (hold->by_range.id != range_id && !ends_before(hold, start)) return hold;
    }
    return NULL;
}

static void insert(struct range_spans *spans, uint64_t range_id, struct slice start,
                   struct slice end) {
    struct range_span_hold *hold = MEMORY_NEW(struct range_span_hold);
    hold->start = buf_from_slice(start);
    hold->end = buf_from_slice(end);
    idmap_put(&spans->by_range, &hold->by_range, range_id);
    MEMORY_RESERVE(spans->ordered, spans->cap, spans->count + 1);
    size_t at = count_before(spans, start);
    memmove(spans->ordered + at + 1, spans->ordered + at,
            (spans->count - at) * sizeof(*spans->ordered));
    spans->ordered[at] = hold;
    spans->count++;
}

static void release(struct range_spans *spans, uint64_t range_id) {
    struct idmap_node *node = idmap_remove(&spans->by_range, range_id);
    if (!node) return;
    struct range_span_hold *hold = CONTAINER_OF(node, struct range_span_hold, by_range);
    size_t at = count_before(spans, slice_from_buf(&hold->start));
    ASSERT(spans->ordered[at] == hold);
    spans->count--;
    memmove(spans->ordered + at, spans->ordered + at + 1,
            (spans->count - at) * sizeof(*spans->ordered));
    hold_free(hold);
}

bool range_spans_take(struct range_spans *spans, uint64_t range_id, struct slice start,
                      struct slice end, uint64_t *ret_holder) {
    mutex_lock(&spans->lock);
    const struct range_span_hold *other = find_other(spans, range_id, start, end);
    bool held = idmap_get(&spans->by_range, range_id) != NULL;
    if (held || other)
        *ret_holder = held ? range_id : other->by_range.id;
    else
        insert(spans, range_id, start, end);
    mutex_unlock(&spans->lock);
    return !held && !other;
}

bool range_spans_change(struct range_spans *spans, uint64_t range_id, struct slice start,
                        struct slice end, uint64_t *ret_holder) {
    mutex_lock(&spans->lock);
    const struct range_span_hold *other = find_other(spans, range_id, start, end);
    if (other) {
        *ret_holder = other->by_range.id;
    } else {
        release(spans, range_id);
        insert(spans, range_id, start, end);
    }
    mutex_unlock(&spans->lock);
    return !other;
}

void range_spans_release(struct range_spans *spans, uint64_t range_id) {
    mutex_lock(&spans->lock);
    release(spans, range_id);
    mutex_unlock(&spans->lock);
}

bool range_spans_holds(struct range_spans *spans, uint64_t range_id) {
    mutex_lock(&spans->lock);
    bool holds = idmap_get(&spans->by_range, range_id) != NULL;
    mutex_unlock(&spans->lock);
    return holds;
}

void range_spans_split(struct range_spans *spans, uint64_t range_id, struct slice key,
                       uint64_t right_id) {
    mutex_lock(&spans->lock);
    size_t at = count_before(spans, key);
    ASSERT_CMP(at, >, 0);
    struct range_span_hold *left = spans->ordered[at - 1];
    ASSERT_CMP(left->by_range.id, ==, range_id);
    ASSERT(!ends_before(left, key));
    insert(spans, right_id, key, slice_from_buf(&left->end));
    buf_assign(&left->end, key);
    mutex_unlock(&spans->lock);
}

uint64_t range_spans_holder(struct range_spans *spans, struct slice key) {
    mutex_lock(&spans->lock);
    const struct range_span_hold *next = find_other(spans, 0, key, SLICE_EMPTY);
    bool found = next && slice_compare(slice_from_buf(&next->start), key) <= 0;
    uint64_t range_id = found ? next->by_range.id : 0;
    mutex_unlock(&spans->lock);
    return range_id;
}

uint64_t range_spans_begin_at(struct range_spans *spans, struct slice key) {
    mutex_lock(&spans->lock);
    size_t at = count_before(spans, key);
    bool found = at < spans->count && slice_equal(slice_from_buf(&spans->ordered[at]->start), key);
    uint64_t range_id = found ? spans->ordered[at]->by_range.id : 0;
    mutex_unlock(&spans->lock);
    return range_id;
}

uint64_t range_spans_end_at(struct range_spans *spans, struct slice key) {
    mutex_lock(&spans->lock);
    size_t at = count_before(spans, key);
    bool found = at > 0 && slice_equal(slice_from_buf(&spans->ordered[at - 1]->end), key);
    uint64_t range_id = found ? spans->ordered[at - 1]->by_range.id : 0;
    mutex_unlock(&spans->lock);
    return range_id;
}

uint64_t range_spans_other(struct range_spans *spans, uint64_t range_id, struct slice start,
                           struct slice end, struct buf *ret_end) {
    mutex_lock(&spans->lock);
    const struct range_span_hold *other = find_other(spans, range_id, start, end);
    if (other) buf_assign(ret_end, slice_from_buf(&other->end));
    uint64_t holder = other ? other->by_range.id : 0;
    mutex_unlock(&spans->lock);
    return holder;
}

void range_spans_join(struct range_spans *spans, uint64_t range_id, uint64_t right_id) {
    mutex_lock(&spans->lock);
    struct idmap_node *left_node = idmap_get(&spans->by_range, range_id);
    struct idmap_node *right_node = idmap_get(&spans->by_range, right_id);
    ASSERT(left_node && right_node);
    struct range_span_hold *left = CONTAINER_OF(left_node, struct range_span_hold, by_range);
    struct range_span_hold *right = CONTAINER_OF(right_node, struct range_span_hold, by_range);
    ASSERT(slice_equal(slice_from_buf(&left->end), slice_from_buf(&right->start)));
    buf_assign(&left->end, slice_from_buf(&right->end));
    release(spans, right_id);
    mutex_unlock(&spans->lock);
}
