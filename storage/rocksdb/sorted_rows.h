/* Puts and deletions that go into RocksDB's batch in the order of their keys.
 *
 * A memtable inserts a row in constant time if it belongs right behind the one before, and searches
 * from the top otherwise. Commands alternate between places, such as a sum and its reservations,
 * and a key's newer version sorts before the older. Sorting a batch costs less than those searches.
 */
#ifndef FLOTILLA_STORAGE_ROCKSDB_SORTED_ROWS_H
#define FLOTILLA_STORAGE_ROCKSDB_SORTED_ROWS_H

#include <rocksdb/c.h>

#include "base/slice.h"

/* Of one family. Zeroed: none. */
struct storage_sorted_rows {
    struct buf bytes; /* key and value of each */
    struct storage_sorted_row *rows;
    size_t count, cap;
};

/* Copies the row. NULL `value`: a deletion. False: it is too large, or too many are waiting. */
bool storage_sorted_rows_add(struct storage_sorted_rows *sorted, struct slice key,
                             const struct slice *value);
/* Moves them to the end of the batch. Of several with one key, only the last goes there. */
void storage_sorted_rows_move(struct storage_sorted_rows *sorted, rocksdb_writebatch_t *batch,
                              rocksdb_column_family_handle_t *family);
void storage_sorted_rows_clear(struct storage_sorted_rows *sorted);
void storage_sorted_rows_done(struct storage_sorted_rows *sorted);

#endif
