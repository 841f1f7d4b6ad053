/* The leader's wall clock, and who bears it out (wall_clock.h).
 *
 * Within a life the steady clock tells how much time has passed. At a start, or a change of the
 * lead, it cannot: after a weekend without placement the wall clock is ahead of the timestamps'
 * bound and right. Then the clocks of the other members and of the nodes that hold replicas decide:
 * a majority of all of them, this member's own included, whether they have been heard or not. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_CLOCK_H
#define FLOTILLA_PLACEMENT_SERVICE_CLOCK_H

#include "placement/driver.h"

/* The time of the next timestamp: what is believed of the wall clock. */
uint64_t placement_driver_wall_ms(struct placement_driver *driver);
void placement_driver_begin_clock(struct placement_driver *driver);
void placement_driver_follow_clock(struct placement_driver *driver);

#endif
