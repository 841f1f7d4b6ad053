/* Registration: who gets an id, who gets it back, who is turned away.
 *
 * A registration passes four gates: the form of the request; the caller's certificate; who is alive
 * (volatile, judged here by the leader); who owns the id (replicated, judged here and again when
 * the command is applied). It is answered when it is applied, so an id that was told is durable.
 * Asking again with the same uuid gives the same id, so a lost answer costs nothing. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_REGISTER_H
#define FLOTILLA_PLACEMENT_SERVICE_REGISTER_H

#include "placement/driver.h"

/* The nodes that would be born with ranges now; their ids go to `node_ids` (may be NULL). */
uint32_t placement_driver_living(const struct placement_driver *driver, struct buf *node_ids);
void placement_driver_answer_waiter(struct placement_driver *driver, struct raft_log_id applied,
                                    const struct placement_outcome *outcome);
void placement_driver_fail_waiters(struct placement_driver *driver, enum status status);

#endif
