/* Knows of many keys that they are absent, without asking RocksDB.
 *
 * An insert looks for its key and for its request record, and finds neither. RocksDB takes
 * microseconds to say so, because it asks every memtable and level. This is one Bloom filter for
 * all of them. It speaks only for the spans that were scanned into it. It grows by layers, so that
 * a small store takes little memory, and begins a new generation when the last layer is full.
 *
 * Invariant: every key of a covered span that the engine holds, or is writing, is in the filter.
 * 1. A write enters its keys before they can be read.
 * 2. A scan begins only when the writes of earlier generations have ended, and so sees their keys.
 * 3. A scan covers its span only in the generation in which it began.
 *
 * The entries of journals are an exception. They can be two thirds of all keys, and no write
 * asks for them, so the filter neither holds nor excludes them.
 *
 * Keys are given by their stem: in STORAGE_DATA without the version, elsewhere whole. Any thread
 * may call any function. */
#ifndef FLOTILLA_STORAGE_ROCKSDB_KEY_FILTER_H
#define FLOTILLA_STORAGE_ROCKSDB_KEY_FILTER_H

#include "storage/engine.h"

#define STORAGE_KEY_FILTER_SPANS_MAX 4096U
#define STORAGE_KEY_FILTER_BOUND_BYTES_MAX 256U /* of a span's begin and end */

struct storage_key_filter;

/* Keys on their way into a filter. Zeroed: none. */
struct storage_key_hashes {
    uint64_t *items; /* owned */
    size_t count, cap;
};

struct slice storage_key_stem(enum storage_family family, struct slice key);
bool storage_key_is_journal_entry(enum storage_family family, struct slice stem);
void storage_key_hashes_add(struct storage_key_hashes *hashes, enum storage_family family,
                            struct slice stem);

/* Grows up to `bytes_max`, which is 8 or more. A key takes two bytes. */
struct storage_key_filter *storage_key_filter_new(size_t bytes_max);
void storage_key_filter_free(struct storage_key_filter *filter);

/* True: the engine's latest state has no key with this stem. False says nothing. */
bool storage_key_filter_excludes(struct storage_key_filter *filter, enum storage_family family,
                                 struct slice stem);

/* The first key of the family from which on a scan is missing, which replaces `ret_key`. False: the
 * whole family is covered. */
bool storage_key_filter_first_gap(struct storage_key_filter *filter, enum storage_family family,
                                  struct buf *ret_key);

/* Around each write. NULL `keys`: they are not known. Returns the generation. */
uint64_t storage_key_filter_begin_write(struct storage_key_filter *filter,
                                        const struct storage_key_hashes *keys);
void storage_key_filter_end_write(struct storage_key_filter *filter, uint64_t generation);

/* Before an iterator is made. Returns the generation; 0: no scan can begin yet. */
uint64_t storage_key_filter_begin_scan(struct storage_key_filter *filter);
/* That iterator has found no other `keys` in the span. A scan that failed needs no call. */
void storage_key_filter_cover(struct storage_key_filter *filter, uint64_t generation,
                              const struct storage_span *span,
                              const struct storage_key_hashes *keys);

#endif
