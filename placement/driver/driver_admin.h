/* What people ask of the leading member. Questions are answered at once; what changes something
 * goes through the log, and is answered when it is applied. */
#ifndef FLOTILLA_PLACEMENT_DRIVER_DRIVER_ADMIN_H
#define FLOTILLA_PLACEMENT_DRIVER_DRIVER_ADMIN_H

#include "placement/driver.h"

void placement_driver_answer_admin(struct placement_driver *driver, struct raft_log_id applied,
                                   const struct placement_command *command,
                                   const struct placement_outcome *outcome);
void placement_driver_fail_admin(struct placement_driver *driver, enum status status);

#endif
