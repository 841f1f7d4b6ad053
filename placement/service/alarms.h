/* Since when something is wrong, for status. Volatile: a new leader counts from its own beginning.
 * The driver's thread. */
#ifndef FLOTILLA_PLACEMENT_ALARMS_H
#define FLOTILLA_PLACEMENT_ALARMS_H

#include <stdint.h>

struct placement_driver;

/* After each round of planning, whose survey it reads. */
void placement_alarms_follow(struct placement_driver *driver);
/* For how long an alarm has held that began at `since_us`; 0 when no round has seen it. */
uint64_t placement_alarm_ms(const struct placement_driver *driver, uint64_t since_us);

#endif
