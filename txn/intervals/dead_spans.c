/* Spans that touch each other form a *chain*. */
#include "txn/intervals/dead_spans.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

/* A chain tells its deletions of the last second apart, by quarters of a second. */
#define RECENT_TS (UINT64_C(1000) << MVCC_TS_COUNTER_BITS)
#define PERIOD_TS (RECENT_TS / 4)
#define CHAIN_SPANS_MAX 8U

struct span {
    struct tree_node node;
    struct list_node in_use;
    struct slice start, end; /* [start, end), in `keys` */
    uint64_t newest_ts;      /* no version in it is newer */
    uint8_t keys[];
};

static struct span *span_of(const struct tree_node *node) {
    return CONTAINER_OF(node, struct span, node);
}

static int compare(const struct tree_node *a, const struct tree_node *b) {
    return slice_compare(span_of(a)->start, span_of(b)->start);
}

static size_t bytes_of(const struct span *span) {
    return sizeof(*span) + span->start.len + span->end.len;
}

static struct span *span_new(struct slice start, struct slice end, uint64_t newest_ts) {
    ASSERT(slice_compare(start, end) < 0);
    struct span *span = memory_alloc(sizeof(*span) + start.len + end.len);
    *span = (struct span){.start = slice_make(span->keys, start.len),
                          .end = slice_make(span->keys + start.len, end.len),
                          .newest_ts = newest_ts};
    if (start.len > 0) memcpy(span->keys, start.data, start.len);
    memcpy(span->keys + start.len, end.data, end.len);
    list_init(&span->in_use);
    return span;
}

static void insert_take(struct txn_dead_spans *dead, struct span *span) {
    if (dead->count++ == 0) {
        dead->by_key.compare = compare;
        list_init(&dead->by_use);
    }
    dead->bytes += bytes_of(span);
    tree_insert(&dead->by_key, &span->node);
    list_push_back(&dead->by_use, &span->in_use);
}

static void remove_span(struct txn_dead_spans *dead, struct span *span) {
    dead->count--;
    dead->bytes -= bytes_of(span);
    tree_remove(&dead->by_key, &span->node);
    list_remove(&span->in_use);
    memory_free(span);
}

static void shrink_to(struct txn_dead_spans *dead, size_t bytes) {
    while (dead->bytes > bytes)
        remove_span(dead, CONTAINER_OF(list_pop_front(&dead->by_use), struct span, in_use));
}

void txn_dead_spans_clear(struct txn_dead_spans *dead) {
    shrink_to(dead, 0);
    dead->clears++;
}

/* ---- searching; NULL: there is none ---- */

static struct span *first_ending_behind(const struct txn_dead_spans *dead, struct slice key) {
    struct span *found = NULL;
    for (const struct tree_node *node = dead->by_key.root; node;) {
        const bool fits = slice_compare(span_of(node)->end, key) > 0;
        if (fits) found = span_of(node);
        node = fits ? node->left : node->right;
    }
    return found;
}

/* An empty `end` is behind all keys. */
static struct span *last_beginning_before(const struct txn_dead_spans *dead, struct slice end) {
    struct span *found = NULL;
    for (const struct tree_node *node = dead->by_key.root; node;) {
        const bool fits = end.len == 0 || slice_compare(span_of(node)->start, end) < 0;
        if (fits) found = span_of(node);
        node = fits ? node->right : node->left;
    }
    return found;
}

static struct span *containing(const struct txn_dead_spans *dead, struct slice key) {
    struct span *span = first_ending_behind(dead, key);
    return span && slice_compare(span->start, key) <= 0 ? span : NULL;
}

/* The span that has the keys just before `key`. */
static struct span *reaching(const struct txn_dead_spans *dead, struct slice key) {
    struct span *span = key.len > 0 ? last_beginning_before(dead, key) : NULL;
    return span && slice_compare(span->end, key) >= 0 ? span : NULL;
}

static bool try_pass(struct txn_dead_spans *dead, struct span *span, uint64_t ts) {
    if (!span || span->newest_ts > ts) return false;
    list_remove(&span->in_use);
    list_push_back(&dead->by_use, &span->in_use);
    return true;
}

struct slice txn_dead_spans_skip(struct txn_dead_spans *dead, struct slice start, uint64_t ts) {
    for (struct span *span = containing(dead, start); try_pass(dead, span, ts);
         span = containing(dead, start))
        start = span->end;
    return start;
}

struct slice txn_dead_spans_skip_back(struct txn_dead_spans *dead, struct slice end, uint64_t ts) {
    for (struct span *span = reaching(dead, end); try_pass(dead, span, ts);
         span = reaching(dead, end))
        end = span->start;
    return end;
}

struct slice txn_dead_spans_next_start(const struct txn_dead_spans *dead, struct slice key) {
    const struct span *span = first_ending_behind(dead, key);
    if (span && slice_compare(span->start, key) <= 0) span = first_ending_behind(dead, span->end);
    return span ? span->start : SLICE_EMPTY;
}

struct slice txn_dead_spans_previous_end(const struct txn_dead_spans *dead, struct slice key) {
    const struct span *span = last_beginning_before(dead, key);
    if (span && key.len > 0 && slice_compare(span->end, key) >= 0)
        span = span->start.len > 0 ? last_beginning_before(dead, span->start) : NULL;
    return span ? span->end : SLICE_EMPTY;
}

/* ---- changing ---- */

/* Afterwards no span has a key of [start, end). The bounds are not borrowed from a span. */
static void cut_out(struct txn_dead_spans *dead, struct slice start, struct slice end) {
    for (struct span *span = first_ending_behind(dead, start);
         span && slice_compare(span->start, end) < 0; span = first_ending_behind(dead, start)) {
        struct span *front = NULL, *back = NULL;
        if (slice_compare(span->start, start) < 0)
            front = span_new(span->start, start, span->newest_ts);
        if (slice_compare(end, span->end) < 0) back = span_new(end, span->end, span->newest_ts);
        remove_span(dead, span);
        if (front) insert_take(dead, front);
        if (back) insert_take(dead, back);
    }
}

static struct span *join(struct txn_dead_spans *dead, struct span *left, struct span *right) {
    struct span *both =
        span_new(left->start, right->end, max_u64(left->newest_ts, right->newest_ts));
    remove_span(dead, left);
    remove_span(dead, right);
    insert_take(dead, both);
    return both;
}

static bool are_of_one_age(const struct span *a, const struct span *b, uint64_t now_ts) {
    const uint64_t newest_ts = max_u64(a->newest_ts, b->newest_ts);
    return a->newest_ts / PERIOD_TS == b->newest_ts / PERIOD_TS ||
           (newest_ts < now_ts && now_ts - newest_ts >= RECENT_TS);
}

/* Joins the neighbours in a new span's chain that are of one age, and those that are too many. */
static void shorten_chain(struct txn_dead_spans *dead, struct span *span) {
    const uint64_t now_ts = span->newest_ts;
    for (struct span *left = span; left; left = reaching(dead, left->start))
        span = left;
    uint32_t length = 1;
    for (struct span *right = containing(dead, span->end); right;
         right = containing(dead, span->end)) {
        if (length == CHAIN_SPANS_MAX || are_of_one_age(span, right, now_ts)) {
            span = join(dead, span, right);
        } else {
            span = right;
            length++;
        }
    }
}

void txn_dead_spans_add(struct txn_dead_spans *dead, const struct mvcc_dead_span *found,
                        uint64_t keys_min) {
    if (found->keys < keys_min && !reaching(dead, found->start) && !containing(dead, found->end))
        return;
    struct span *span = span_new(found->start, found->end, found->newest_ts);
    cut_out(dead, span->start, span->end);
    insert_take(dead, span);
    shorten_chain(dead, span);
    shrink_to(dead, TXN_DEAD_SPANS_BYTES_MAX);
}

void txn_dead_spans_note(struct txn_dead_spans *dead, struct slice start,
                         const struct mvcc_dead_run *run) {
    if (run->keys == 0) return;
    struct buf end = buf_from_slice(slice_from_buf(&run->last));
    buf_append_byte(&end, 0);
    const struct mvcc_dead_span found = {.start = start,
                                         .end = slice_from_buf(&end),
                                         .newest_ts = run->newest_ts,
                                         .keys = run->keys};
    txn_dead_spans_add(dead, &found, TXN_DEAD_SPAN_KEYS_MIN);
    buf_done(&end);
}

void txn_dead_spans_written_in(struct txn_dead_spans *dead, struct slice start, struct slice end) {
    if (dead->count == 0) return;
    cut_out(dead, start, end);
    shrink_to(dead, TXN_DEAD_SPANS_BYTES_MAX);
}

void txn_dead_spans_written(struct txn_dead_spans *dead, struct slice key) {
    if (!containing(dead, key)) return;
    struct buf end = buf_from_slice(key);
    buf_append_byte(&end, 0);
    txn_dead_spans_written_in(dead, key, slice_from_buf(&end));
    buf_done(&end);
}
