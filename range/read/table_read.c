/* Gets and scans of a range's table (table.h). */
#include "range/read/table.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/read/page.h"

#define KEYS_AT_ONCE 16U
/* Of a value that is about to be copied. The processor itself fetches the rest ahead. */
#define PREFETCHED_BYTES_MAX 1024U

/* One step towards the key. NULL: the search is over. */
static const struct tree_node *descend(const struct tree_node *node, struct slice key,
                                       struct range_table_entry **floor) {
    struct range_table_entry *entry = range_table_entry_of(node);
    const int order = slice_compare(range_table_key(entry), key);
    if (order <= 0) *floor = entry;
    if (order == 0) return NULL;
    return order < 0 ? node->right : node->left;
}

struct range_table_entry *range_table_floor(const struct range_table *table, struct slice key) {
    struct range_table_entry *floor = NULL;
    for (const struct tree_node *node = table->entries.root; node;)
        node = descend(node, key, &floor);
    return floor;
}

/* Each step of one search waits for memory. Several searches wait together. */
static void find_floors(const struct range_table *table, const struct slice *keys, uint32_t count,
                        struct range_table_entry **ret_floors) {
    const struct tree_node *nodes[KEYS_AT_ONCE];
    ASSERT_CMP(count, <=, KEYS_AT_ONCE);
    for (uint32_t i = 0; i < count; i++) {
        nodes[i] = table->entries.root;
        ret_floors[i] = NULL;
    }
    for (bool goes_on = true; goes_on;) {
        goes_on = false;
        for (uint32_t i = 0; i < count; i++) {
            if (!nodes[i]) continue;
            nodes[i] = descend(nodes[i], keys[i], &ret_floors[i]);
            if (nodes[i]) memory_prefetch(nodes[i], sizeof(struct range_table_entry) + keys[i].len);
            goes_on |= nodes[i] != NULL;
        }
    }
}

/* Readers on other processors share the cache line for as long as nobody stores into it. */
static void mark_read(struct range_table_entry *entry) {
    if (!atomic_load_explicit(&entry->was_read, memory_order_relaxed))
        atomic_store_explicit(&entry->was_read, true, memory_order_relaxed);
}

static bool knows_key(const struct range_table_entry *entry, uint64_t at) {
    return entry->kind != RANGE_TABLE_BOUND && entry->ts <= at;
}

static bool knows_gap(const struct range_table_entry *entry, uint64_t at) {
    return entry->gap_ts > 0 && entry->gap_ts <= at;
}

static struct range_row row_of(const struct range_table_entry *entry) {
    if (entry->kind == RANGE_TABLE_ABSENT) return (struct range_row){.absent_ts = entry->ts};
    memory_prefetch(entry->bytes + entry->key_len, min_u64(entry->value_len, PREFETCHED_BYTES_MAX));
    return (struct range_row){.key = range_table_key(entry),
                              .value = slice_make(entry->bytes + entry->key_len, entry->value_len),
                              .version = entry->ts,
                              .meta = entry->meta};
}

static bool read_key(struct range_table_entry *floor, struct slice key, uint64_t at,
                     struct range_row *ret_row) {
    if (!floor) return false;
    const bool exists = slice_equal(range_table_key(floor), key);
    if (exists ? !knows_key(floor, at) : !knows_gap(floor, at)) return false;
    mark_read(floor);
    if (!exists) mark_read(range_table_entry_of(tree_next(&floor->node)));
    *ret_row = exists ? row_of(floor) : (struct range_row){.absent_ts = floor->gap_ts};
    return true;
}

bool range_table_get(const struct range_table *table, const struct slice *keys, uint32_t count,
                     uint64_t at, struct range_row *ret_rows) {
    struct range_table_entry *floors[KEYS_AT_ONCE];
    for (uint32_t done = 0; done < count;) {
        const uint32_t share = (uint32_t)min_u64(count - done, KEYS_AT_ONCE);
        find_floors(table, keys + done, share, floors);
        for (uint32_t i = 0; i < share; i++, done++)
            if (!read_key(floors[i], keys[done], at, &ret_rows[done])) return false;
    }
    return true;
}

/* ---- scans ---- */

struct walk {
    const struct range_scan *scan;
    struct range_page page;
    uint64_t steps;
};

/* False: the page has ended before this entry. */
static bool take(struct walk *walk, const struct range_table_entry *entry) {
    walk->steps += 1 + entry->value_len / MVCC_STEP_BYTES;
    if (entry->kind != RANGE_TABLE_VALUE) return true;
    const struct range_row row = row_of(entry);
    return range_page_add(&walk->page, &row);
}

/* It stands on an entry whose key, if that is in the span, is the next to be looked at. A full page
 * needs to know no more than that the span goes on. */
static bool walk_forward(struct walk *walk, struct range_table_entry *entry) {
    const struct range_scan *scan = walk->scan;
    struct range_reply *reply = walk->page.reply;
    bool is_inside = slice_equal(range_table_key(entry), scan->start);
    for (;;) {
        mark_read(entry);
        if (is_inside) {
            const bool is_full = reply->row_count == scan->row_limit;
            if (walk->steps >= scan->steps_max || (is_full && entry->kind != RANGE_TABLE_ABSENT)) {
                reply->resume = range_table_key(entry);
                return true;
            }
            if (!knows_key(entry, scan->at)) return false;
            if (!take(walk, entry)) return true;
        }
        if (!knows_gap(entry, scan->at)) return false;
        entry = range_table_entry_of(tree_next(&entry->node));
        ASSERT(entry != NULL);
        is_inside = slice_compare(range_table_key(entry), scan->end) < 0;
        if (!is_inside) break;
    }
    mark_read(entry);
    return true;
}

/* It stands on the entry before the keys that it has looked at, which begin at `reached`. */
static bool walk_backward(struct walk *walk, struct range_table_entry *entry) {
    const struct range_scan *scan = walk->scan;
    struct range_reply *reply = walk->page.reply;
    for (struct slice reached = scan->end; slice_compare(reached, scan->start) > 0;) {
        const bool is_known = entry && knows_gap(entry, scan->at);
        const bool is_full = reply->row_count == scan->row_limit;
        if (walk->steps >= scan->steps_max || (is_full && !is_known)) {
            reply->resume = reached;
            return true;
        }
        if (!is_known) return false;
        mark_read(entry);
        reached = range_table_key(entry);
        if (slice_compare(reached, scan->start) < 0) break;
        if (!knows_key(entry, scan->at)) return false;
        if (!take(walk, entry)) break;
        entry = range_table_entry_of(tree_previous(&entry->node));
    }
    return true;
}

static struct range_table_entry *last_before(const struct range_table *table, struct slice end) {
    struct range_table_entry *entry = range_table_floor(table, end);
    if (!entry || !slice_equal(range_table_key(entry), end)) return entry;
    mark_read(entry);
    return range_table_entry_of(tree_previous(&entry->node));
}

bool range_table_scan(const struct range_table *table, const struct range_scan *scan,
                      struct arena *arena, struct range_reply *reply, uint64_t *ret_steps) {
    ASSERT(slice_compare(scan->start, scan->end) < 0 && !reply->count_only);
    struct range_table_entry *first =
        scan->reverse ? last_before(table, scan->end) : range_table_floor(table, scan->start);
    if (!first) return false;
    struct range_reply filled = *reply;
    struct walk walk = {.scan = scan, .page = {.scan = scan, .arena = arena, .reply = &filled}};
    if (!(scan->reverse ? walk_backward(&walk, first) : walk_forward(&walk, first))) return false;
    range_page_end(&walk.page);
    *reply = filled;
    *ret_steps = walk.steps;
    return true;
}
