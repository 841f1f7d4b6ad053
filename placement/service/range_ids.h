/* Ids for the ranges that nodes split off. Each is taken through the log before anybody hears of
 * it: a later leader, or this member after a restart, goes on above it. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_RANGE_IDS_H
#define FLOTILLA_PLACEMENT_SERVICE_RANGE_IDS_H

#include "placement/driver.h"

/* Gives `wanted` ids, or what is there. False: none, but more are on their way. */
bool placement_driver_give_range_ids(struct placement_driver *driver, uint32_t wanted,
                                     struct placement_heartbeat_reply *reply);
void placement_driver_range_ids_taken(struct placement_driver *driver, uint64_t first,
                                      uint32_t count);

#endif
