/* What a router's owner knows of the oracle's time. Threads: the router's. */
#ifndef FLOTILLA_ROUTER_TIME_OF_DAY_H
#define FLOTILLA_ROUTER_TIME_OF_DAY_H

#include "router/router.h"

/* Once, for a new router. It dates its attempts (txn/expiry.h) by this clock until the answer to a
 * prewrite tells the oracle's time. Without a date, their marks would stay for a day. */
void router_assume_time_of_day(struct router *router, uint64_t wall_ms, uint64_t now_us);

#endif
