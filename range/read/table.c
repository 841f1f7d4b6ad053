/* How entries enter and leave a range's table (table.h). */
#include "range/read/table.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

#define ROUNDING_SHARE 8U /* jemalloc's size classes waste an eighth on average */

static int compare_entries(const struct tree_node *a, const struct tree_node *b) {
    return slice_compare(range_table_key(range_table_entry_of(a)),
                         range_table_key(range_table_entry_of(b)));
}

void range_table_init(struct range_table *table) {
    *table = (struct range_table){.entries.compare = compare_entries};
}

uint64_t range_table_entry_bytes(size_t key_len, size_t value_len) {
    const uint64_t bytes = sizeof(struct range_table_entry) + key_len + value_len;
    return bytes + bytes / ROUNDING_SHARE;
}

/* ---- single entries ---- */

static struct range_table_entry *next_of(const struct range_table_entry *entry) {
    return range_table_entry_of(tree_next(&entry->node));
}

static struct range_table_entry *previous_of(const struct range_table_entry *entry) {
    return range_table_entry_of(tree_previous(&entry->node));
}

static bool is_at(const struct range_table_entry *entry, struct slice key) {
    return entry && slice_equal(range_table_key(entry), key);
}

/* The caller sees to the gaps on both sides. */
static void unlink_entry(struct range_table *table, struct range_table_entry *entry) {
    if (table->hand == entry) table->hand = previous_of(entry);
    tree_remove(&table->entries, &entry->node);
    table->count--;
    table->bytes -= range_table_entry_bytes(entry->key_len, entry->value_len);
    memory_free(entry);
}

static void forget(struct range_table *table, struct range_table_entry *entry) {
    struct range_table_entry *previous = previous_of(entry);
    if (previous) previous->gap_ts = 0;
    unlink_entry(table, entry);
}

/* Returns the key's entry, with room for such a value. `floor` is that of the key. A new entry is a
 * BOUND, and cuts the gap in which it lies in two. */
static struct range_table_entry *make_entry(struct range_table *table,
                                            struct range_table_entry *floor, struct slice key,
                                            size_t value_len) {
    const bool exists = is_at(floor, key);
    if (exists && floor->value_len == value_len) return floor;
    ASSERT_CMP(key.len, <=, UINT16_MAX);
    struct range_table_entry *entry = memory_alloc(sizeof(*entry) + key.len + value_len);
    *entry = (struct range_table_entry){.gap_ts = floor ? floor->gap_ts : 0,
                                        .value_len = (uint32_t)value_len,
                                        .key_len = (uint16_t)key.len,
                                        .kind = RANGE_TABLE_BOUND,
                                        .was_read = !exists || floor->was_read};
    if (key.len > 0) memcpy(entry->bytes, key.data, key.len);
    const bool had_hand = exists && table->hand == floor;
    if (exists) unlink_entry(table, floor);
    tree_insert(&table->entries, &entry->node);
    if (had_hand) table->hand = entry;
    table->count++;
    table->bytes += range_table_entry_bytes(key.len, value_len);
    return entry;
}

static struct range_table_entry *put_row(struct range_table *table, struct range_table_entry *floor,
                                         struct slice key, const struct range_row *row) {
    struct range_table_entry *entry = make_entry(table, floor, key, row->value.len);
    entry->kind = row->version > 0 ? RANGE_TABLE_VALUE : RANGE_TABLE_ABSENT;
    entry->ts = row->version > 0 ? row->version : row->absent_ts;
    entry->meta = row->meta;
    if (row->value.len > 0) memcpy(entry->bytes + key.len, row->value.data, row->value.len);
    return entry;
}

/* ---- what reads have found ---- */

void range_table_fill_key(struct range_table *table, struct slice key,
                          const struct range_row *row) {
    (void)put_row(table, range_table_floor(table, key), key, row); /* no gap becomes known */
}

/* Behind `last`, removes the entries before `key`, which have no value. Returns the key's floor. */
static struct range_table_entry *clear_until(struct range_table *table,
                                             struct range_table_entry *last, struct slice key) {
    for (struct range_table_entry *next; (next = next_of(last)) != NULL;) {
        const int order = slice_compare(range_table_key(next), key);
        if (order >= 0) return order == 0 ? next : last;
        ASSERT(next->kind != RANGE_TABLE_VALUE);
        last->gap_ts = next->gap_ts; /* which a new entry at `key` inherits */
        unlink_entry(table, next);
    }
    return last;
}

void range_table_fill_page(struct range_table *table, const struct range_table_page *page) {
    ASSERT(page->ts > 0 && slice_compare(page->start, page->end) < 0);
    const struct range_row absent = {.absent_ts = page->ts};
    const struct range_row *first = NULL;
    if (page->count > 0) first = &page->rows[page->reverse ? page->count - 1 : 0];
    const bool begins_with_row = page->count > 0 && slice_equal(first->key, page->start);
    struct range_table_entry *last = put_row(table, range_table_floor(table, page->start),
                                             page->start, begins_with_row ? first : &absent);
    for (uint32_t i = begins_with_row; i < page->count; i++) {
        const struct range_row *row = &page->rows[page->reverse ? page->count - 1 - i : i];
        struct range_table_entry *entry =
            put_row(table, clear_until(table, last, row->key), row->key, row);
        last->gap_ts = page->ts;
        last = entry;
    }
    struct range_table_entry *floor = clear_until(table, last, page->end);
    if (floor == last) {
        struct range_table_entry *bound = make_entry(table, last, page->end, 0);
        if (bound->gap_ts > 0) bound->kind = RANGE_TABLE_ABSENT; /* a known gap had its key */
        bound->ts = bound->gap_ts;
    }
    last->gap_ts = page->ts;
}

/* ---- writes ---- */

/* Between two known gaps a deleted key needs no entry, so a queue leaves none behind. */
static void delete_key(struct range_table *table, struct range_table_entry *entry, struct slice key,
                       uint64_t commit_ts) {
    struct range_table_entry *previous = previous_of(entry);
    if (previous && previous->gap_ts > 0 && entry->gap_ts > 0) {
        previous->gap_ts = max_u64(max_u64(previous->gap_ts, entry->gap_ts), commit_ts);
        unlink_entry(table, entry);
    } else {
        (void)put_row(table, entry, key, &(struct range_row){.absent_ts = commit_ts});
    }
}

bool range_table_write(struct range_table *table, struct slice key,
                       const struct mvcc_version *version, bool keeps) {
    struct range_table_entry *floor = range_table_floor(table, key);
    const bool exists = is_at(floor, key);
    if (!exists && (!floor || floor->gap_ts == 0)) return false;
    if (exists && floor->kind == RANGE_TABLE_VALUE) ASSERT_CMP(version->commit_ts, >, floor->ts);
    if (version->kind != MVCC_PUT) {
        if (exists) delete_key(table, floor, key, version->commit_ts);
    } else if (keeps) {
        const struct range_row row = {.value = version->value,
                                      .version = version->commit_ts,
                                      .meta = mvcc_meta_resolve(version->meta, version->commit_ts)};
        (void)put_row(table, floor, key, &row); /* the gaps beside it stay as they are */
    } else if (exists) {
        forget(table, floor);
    } else {
        floor->gap_ts = 0;
    }
    return true;
}

/* ---- eviction ---- */

uint64_t range_table_sweep(struct range_table *table, uint64_t steps, bool all) {
    for (; steps > 0; steps--) {
        struct range_table_entry *entry =
            table->hand ? next_of(table->hand) : range_table_entry_of(tree_first(&table->entries));
        table->hand = entry;
        if (!entry) break;
        if (entry->was_read && !all)
            atomic_store_explicit(&entry->was_read, false, memory_order_relaxed);
        else
            forget(table, entry);
    }
    return steps;
}
