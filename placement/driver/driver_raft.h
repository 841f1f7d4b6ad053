/* The Raft side of the driver: recovery, the log as the core sees it, and what becomes of a ready
 * work.
 *
 * Order within a turn, and why nothing is promised too early:
 *   collect  sends messages that promise nothing, puts entries, hard state and an arriving snapshot
 *            into `batch`
 *   sync     by the owner of the driver
 *   finish   tells the core what is durable, sends the promises, applies what is committed: effects
 *            and applied index go into one buffered write, after the synced log they came from; so
 *            after a crash the effects are a prefix and the log re-makes the rest */
#ifndef FLOTILLA_PLACEMENT_DRIVER_DRIVER_RAFT_H
#define FLOTILLA_PLACEMENT_DRIVER_DRIVER_RAFT_H

#include "placement/driver.h"

enum status placement_driver_recover(struct placement_driver *driver,
                                     struct raft_hard_state *ret_hard_state,
                                     struct buf *error) MUST_CHECK;
/* The log as the Raft core sees it. */
struct raft_storage placement_driver_storage(struct placement_driver *driver);
/* Takes the ready works, and sets sync_needed if one of them promises something. */
void placement_driver_collect(struct placement_driver *driver);
/* Once `batch` is as durable as it has to be. */
void placement_driver_finish_works(struct placement_driver *driver);

#endif
