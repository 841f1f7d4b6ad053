/* What every service needs of Raft: the lease, a way into the log, and a leader hint. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_LEADERSHIP_H
#define FLOTILLA_PLACEMENT_SERVICE_LEADERSHIP_H

#include "placement/driver.h"

/* Sets the time of an input. Raft must know it before anything is answered under the lease. */
void placement_driver_set_now(struct placement_driver *driver, uint64_t now_us);
/* This member serves and holds its lease. */
bool placement_driver_may_answer(const struct placement_driver *driver);
/* Fails as raft_propose does. `ret_id` may be NULL. */
enum status placement_driver_propose(struct placement_driver *driver,
                                     const struct placement_command *command,
                                     struct raft_log_id *ret_id) MUST_CHECK;

#endif
