/* Rows that an open transaction has written and will read back a few rounds later: those of a large
 * part's locks, and a record in `meta`. One cache holds rows of one family. Folder-private.
 *
 * Invariant: it equals the engine. It hears of every change that its overlay makes to these
 * rows, and is cleared when they were written otherwise. */
#ifndef FLOTILLA_TXN_ROW_CACHE_H
#define FLOTILLA_TXN_ROW_CACHE_H

#include "base/containers/hashmap.h"

#define TXN_ROW_CACHE_ROWS_MAX 8192u      /* one more empties it: some may never be removed */
#define TXN_ROW_CACHE_ROW_BYTES_MAX 1024u /* of key and value; larger ones are not kept */

struct txn_row_cache {
    struct bytesmap rows;
};

/* Frees all memory; the cache can be used on. */
void txn_row_cache_clear(struct txn_row_cache *cache);
/* False: not known here. The value is borrowed until the cache changes. */
bool txn_row_cache_get(const struct txn_row_cache *cache, struct slice key,
                       struct slice *ret_value);
void txn_row_cache_put(struct txn_row_cache *cache, struct slice key, struct slice value);
void txn_row_cache_remove(struct txn_row_cache *cache, struct slice key);

#endif
