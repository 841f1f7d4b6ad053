/* The thread on which a member of placement runs its rounds of planning. */
#ifndef FLOTILLA_RPC_PLACEMENT_PLANNER_THREAD_H
#define FLOTILLA_RPC_PLACEMENT_PLANNER_THREAD_H

#include "placement/placement.h"

struct placement_planner_thread;

/* On the driver's thread, as is freeing. */
struct placement_planner_thread *placement_planner_thread_new(struct placement_driver *driver);
/* Waits for the round that is running. The driver must be freed next, without another turn. */
void placement_planner_thread_free(struct placement_planner_thread *thread);

#endif
