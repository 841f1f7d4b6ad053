/* Ranges that have too much to do. A leader looks once a second how much it did (rates.h); if that
 * stays above what its operator says (split_operations_per_s), samples of the keys tell where the
 * load is cut in two. A key that has most of it is cut off from the others. Then no split helps any
 * more: it is named in the log, and placement gives its leader room. */
#ifndef FLOTILLA_RANGE_SPLIT_LOAD_H
#define FLOTILLA_RANGE_SPLIT_LOAD_H

#include "base/slice.h"
#include <stdbool.h>
#include <stdint.h>

struct range_replica;

/* Of a replica. */
struct range_replica_heat {
    struct range_heat_log *hot; /* NULL: it has little to do */
    uint64_t logged_us;         /* when it last said that no split helps; 0: never */
    bool single;                /* it is hot, and one group of keys has nearly all of it */
};

void range_split_load_look(struct range_replica *replica); /* behind range_rates_look */
/* Where its load is cut in two. False: it has little to do, or nobody knows. */
bool range_split_load_point(struct range_replica *replica, struct buf *ret_key);
void range_split_load_read(struct range_replica *replica, struct slice key);
void range_split_load_forget(struct range_replica *replica);

#endif
