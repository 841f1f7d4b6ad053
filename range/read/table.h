/* The *table* of a range: the newest rows of some of its keys, in order, and the gaps between them
 * in which it knows that there is no row. Folder-private.
 *
 *  T1  A VALUE entry is the key's newest version, which `ts` dates.
 *  T2  The key of an ABSENT entry has had no value since `ts`.
 *  T3  A BOUND says nothing about its key. It only ends a gap.
 *  T4  If `gap_ts` is not 0, a next entry exists, and no key between the two has had a value since
 *      that timestamp.
 *
 * So the table answers a read at any timestamp that is not below those of the entries and gaps that
 * the read passes. It knows nothing of locks, leases or writes in flight (permit.h).
 *
 * Threads: any number of readers, or one writer. */
#ifndef FLOTILLA_RANGE_READ_TABLE_H
#define FLOTILLA_RANGE_READ_TABLE_H

#include "base/containers/tree.h"
#include "range/read/internal.h"
#include "storage/mvcc.h"

enum range_table_kind { RANGE_TABLE_VALUE, RANGE_TABLE_ABSENT, RANGE_TABLE_BOUND };

struct range_table_entry {
    struct tree_node node;
    uint64_t ts, gap_ts;
    struct mvcc_meta meta; /* resolved */
    uint32_t value_len;
    uint16_t key_len;
    uint8_t kind;          /* enum range_table_kind */
    _Atomic bool was_read; /* since the hand has last passed it; readers set it */
    uint8_t bytes[];       /* the key, then the value */
};

struct range_table {
    struct tree entries;
    struct range_table_entry *hand; /* of the clock that evicts; NULL: before the first entry */
    uint64_t count, bytes;
};

static inline struct slice range_table_key(const struct range_table_entry *entry) {
    return slice_make(entry->bytes, entry->key_len);
}

static inline struct range_table_entry *range_table_entry_of(const struct tree_node *node) {
    return node ? CONTAINER_OF(node, struct range_table_entry, node) : NULL;
}

/* ---- table_read.c. Rows borrow from the table. ---- */

/* The last entry at or before the key; NULL: there is none. */
struct range_table_entry *range_table_floor(const struct range_table *table, struct slice key);
/* A row for each key. False: the table does not know all of them at that timestamp. */
bool range_table_get(const struct range_table *table, const struct slice *keys, uint32_t count,
                     uint64_t at, struct range_row *ret_rows);
/* Fills the reply's rows, `more` and `resume`, as range_page_read would. The scan has an end.
 * False: the table does not know all of that page, and the reply is unchanged. */
bool range_table_scan(const struct range_table *table, const struct range_scan *scan,
                      struct arena *arena, struct range_reply *reply, uint64_t *ret_steps);

/* ---- table.c ---- */

/* All rows of [start, end), none of which has been written after `ts`. */
struct range_table_page {
    struct slice start, end;
    const struct range_row *rows;
    uint32_t count;
    bool reverse; /* the order of the rows */
    uint64_t ts;
};

void range_table_init(struct range_table *table);
/* What an entry is charged, with the allocator's rounding. */
uint64_t range_table_entry_bytes(size_t key_len, size_t value_len);
/* The row is the key's newest. */
void range_table_fill_key(struct range_table *table, struct slice key, const struct range_row *row);
void range_table_fill_page(struct range_table *table, const struct range_table_page *page);
/* Must hear of every new version of the range. Unless it `keeps` that, it forgets the key. False:
 * it knew nothing of the key, and still does. */
bool range_table_write(struct range_table *table, struct slice key,
                       const struct mvcc_version *version, bool keeps);
/* Moves the hand over up to `steps` entries, and evicts those that were not read since its last
 * visit, or `all`. Returns the steps that are left when it has passed the last entry, or else 0. */
uint64_t range_table_sweep(struct range_table *table, uint64_t steps, bool all);

#endif
