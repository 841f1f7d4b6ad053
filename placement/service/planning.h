/* The leading member plans: rounds of the planner over a fresh survey, orders for the leaders of
 * ranges in the answers to heartbeats, and what comes of them.
 *
 * Nothing of it is replicated. A new leader of placement plans anew from where the ranges stand. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_PLANNING_H
#define FLOTILLA_PLACEMENT_SERVICE_PLANNING_H

#include "placement/driver.h"

void placement_driver_begin_planning(struct placement_driver *driver);
void placement_driver_end_planning(struct placement_driver *driver);
/* A round, when it is time for one. */
void placement_driver_plan(struct placement_driver *driver);
/* What the node is to do with the ranges that it leads, in the memory of the answer under way. */
void placement_driver_add_orders(struct placement_driver *driver, uint64_t node_id,
                                 struct placement_heartbeat_reply *reply);
void placement_driver_take_refusals(struct placement_driver *driver,
                                    const struct placement_heartbeat_request *request);

#endif
