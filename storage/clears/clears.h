/* An engine's clears (set.h). Each is a row of `lock`, the one family that a node reads whole when
 * it starts. So snapshots, merges and checksums carry clears as they do locks.
 *
 *   key    begin ‖ ts u64 ‖ 0xc1
 *   value  version u8 (1) ‖ is_vacant u8 ‖ as_of u64 ‖ end
 *
 * The engine also has them in memory, where each of its snapshots keeps those of its moment. The
 * reads of mvcc.h show a clear as a deletion of each key that it found alive.
 *
 *  C1  A clear lies in one range, and only that range's worker changes it.
 *  C2  A change shows at once, though its row is written with its batch. Meanwhile, only the worker
 *      may read those keys.
 *
 * Threads: any. */
#ifndef FLOTILLA_STORAGE_CLEARS_CLEARS_H
#define FLOTILLA_STORAGE_CLEARS_CLEARS_H

#include "storage/clears/set.h"
#include "storage/engine.h"

/* ---- engine.c ---- */

/* A reference to those of the snapshot; NULL: to the latest. It is cheap if there are none. */
struct storage_clears *storage_clears_of(struct storage_engine *engine,
                                         const struct storage_snapshot *snapshot);

/* ---- clears.c ---- */

/* Whether one up to `ts` overlaps the user keys [start, end); empty end: no end. */
bool storage_has_clears(struct storage_engine *engine, struct slice start, struct slice end,
                        uint64_t ts);

/* Adds one, or replaces the one with its `begin` and `ts`. */
void storage_clear_put(struct storage_engine *engine, struct storage_batch *batch,
                       const struct storage_clear *clear);
void storage_clear_delete(struct storage_engine *engine, struct storage_batch *batch,
                          const struct storage_clear *clear);
/* The user key is getting a version, so the clears that have it are not vacant any more. */
void storage_clears_written(struct storage_engine *engine, struct storage_batch *batch,
                            struct slice key);
/* Likewise for all of [start, end). */
void storage_clears_written_in(struct storage_engine *engine, struct storage_batch *batch,
                               struct slice start, struct slice end);
/* Cuts those that cross the user key in two. */
void storage_clears_split(struct storage_engine *engine, struct storage_batch *batch,
                          struct slice key);

/* For who replaces rows otherwise: drops from memory those that overlap the user keys. */
void storage_clears_forget(struct storage_engine *engine, struct slice start, struct slice end);
/* Of a row of `lock`. False: it is no clear's. Otherwise `ret_clear` borrows from the row, or has
 * the timestamp 0 if that is damaged. */
bool storage_clear_decode(struct slice key, struct slice value, struct storage_clear *ret_clear);
/* Takes a clear that has its row into memory. */
void storage_clear_recall(struct storage_engine *engine, const struct storage_clear *clear);

/* ---- iterator.c ---- */

/* Takes an iterator over `span` of `data`, which must be cut between keys, and a reference to its
 * clears. Returns one that also has the rows of their deletions, at least up to `until_ts`. */
struct storage_iterator *storage_iterator_with_clears(struct storage_iterator *rows,
                                                      const struct storage_span *span,
                                                      struct storage_clears *clears,
                                                      uint64_t until_ts);
/* As storage_clears_vacant, for any iterator. The result lives as long as that. */
const struct storage_clear *storage_iterator_vacant(const struct storage_iterator *iterator,
                                                    struct slice key, uint64_t ts);

#endif
