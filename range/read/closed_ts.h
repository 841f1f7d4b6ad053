/* The closed timestamp of the keys that one request reads. Locks of other keys do not hold it back,
 * so it is at least that of the whole range (range_closed_ts), which bounds the safe point. */
#ifndef FLOTILLA_RANGE_CLOSED_TS_H
#define FLOTILLA_RANGE_CLOSED_TS_H

#include "range/request.h"
#include "txn/locks/locks.h"

struct range_replica;

/* Every version of the keys of a GET, SCAN or WATCH at or below this is there, and none will come:
 * the timestamp of the range's last command, or below the lowest lock on those keys. Like the next
 * function, it uses the worker's arena. */
uint64_t range_closed_ts_of(const struct range_replica *replica,
                            const struct range_request *request);
/* The lock that holds back the closed timestamp of a SCAN or WATCH. False: there is none. */
bool range_closed_ts_obstacle(const struct range_replica *replica,
                              const struct range_request *request, struct txn_lock *ret_lock);

#endif
