/* Ready work whose promises wait for the disk (ready.h). */
#ifndef FLOTILLA_RANGE_WORK_H
#define FLOTILLA_RANGE_WORK_H

#include "range/worker/ready.h"

/* Keeps a copy until the log batch of the turn is durable. */
void range_work_wait_for_sync(struct range_worker *worker, const struct range_work *work);
/* Everything that the work promises is durable. */
void range_work_release(const struct range_work *work);
/* The replica's works promise nothing any more. */
void range_work_detach(struct range_replica *replica);

#endif
