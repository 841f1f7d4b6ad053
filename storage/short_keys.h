/* The short form of keys that begin with a run of 0xff, as every reserved key does with 4,096
 * (txn/reserved.h). From cluster version 6, RocksDB and snapshots hold it in place of the long one.
 * The interface of the engine takes and gives only the long form.
 *
 *   long   head ‖ 0xff * run ‖ rest                              2 <= run; rest begins otherwise
 *   short  head ‖ 0xff 0xff 0x00 ‖ 0x200 + run (2, BE) ‖ rest
 *
 * The head is 0x01 in `meta`, and empty in `data` and `lock`. All other keys have one form only.
 *
 * 1. The short forms have the order of the long ones, among each other and among all other keys.
 * 2. No short form is the long form of a row, since enc (mvcc.h) follows 0x00 only by 0x01 or 0xff.
 *    So both can lie in one family while it is converted.
 *
 * Threads: any. */
#ifndef FLOTILLA_STORAGE_SHORT_KEYS_H
#define FLOTILLA_STORAGE_SHORT_KEYS_H

#include "storage/mvcc.h"

static inline bool storage_key_has_run(enum storage_family family, struct slice key) {
    if (family == STORAGE_META)
        return key.len >= 3 && key.data[1] == 0xff && key.data[2] == 0xff &&
               key.data[0] == MVCC_META_USER_KEYED;
    return (family == STORAGE_DATA || family == STORAGE_LOCK) && key.len >= 2 &&
           key.data[0] == 0xff && key.data[1] == 0xff;
}

/* Of a key that has a run. Replaces `ret_short`. */
void storage_key_shorten(enum storage_family family, struct slice key, struct buf *ret_short);
/* The inverse. False: no key within STORAGE_KEY_BYTES_MAX has this short form. */
bool storage_key_expand(enum storage_family family, struct slice short_key,
                        struct buf *ret_key) MUST_CHECK;

/* No older program will open this engine again, so it may store short keys. It does so at once if
 * it has not met a key with a run yet, and otherwise after its next open, which converts the rows.
 * Only the first call writes, and it does not sync. If that fails, the next write reports it. */
void storage_allow_short_keys(struct storage_engine *engine);

/* What a key counts as in the size of a range: its short form once that is allowed. So replicas
 * find the same size, whether their engines are converted or not. */
size_t storage_key_counted_bytes(const struct storage_engine *engine, enum storage_family family,
                                 struct slice key);
/* The length of the form that this engine stores. */
size_t storage_key_stored_bytes(const struct storage_engine *engine, enum storage_family family,
                                struct slice key);

#endif
