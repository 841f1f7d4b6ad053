/* Where a range is best cut. */
#ifndef FLOTILLA_RANGE_SPLIT_POINT_H
#define FLOTILLA_RANGE_SPLIT_POINT_H

#include "range/descriptor.h"
#include "storage/engine.h"

/* Keys that belong together: what a key has up to its second '/', that one included; a key with
 * fewer of them belongs to nobody. Ranges are not cut within a group of their own accord, since a
 * write has to find all its keys in one range: issuer/MUNI-77/exposure and
 * issuer/MUNI-77/reservation/R-1 stay neighbours. Borrows from the key. */
struct slice range_key_group(struct slice key);

/* The begin of the group near the middle of the range's bytes, with rows on both sides. NOT_FOUND:
 * all rows are of one group. Reads a bounded number of rows, and asks the engine for sizes. */
enum status range_split_point(struct storage_engine *engine,
                              const struct range_descriptor *descriptor,
                              struct buf *ret_key) MUST_CHECK;

#define RANGE_SPLIT_PART_DIVISOR 16u

/* The same for a range that has outgrown `bytes_max`. Also NOT_FOUND if the smaller part would get
 * less than 1/RANGE_SPLIT_PART_DIVISOR of that. Each split makes progress so, and the splits end.
 */
enum status range_split_point_by_size(struct storage_engine *engine,
                                      const struct range_descriptor *descriptor, uint64_t bytes_max,
                                      struct buf *ret_key) MUST_CHECK;

#endif
