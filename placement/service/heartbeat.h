/* Heartbeats: merging what a node reports, and telling it what it lacks. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_HEARTBEAT_H
#define FLOTILLA_PLACEMENT_SERVICE_HEARTBEAT_H

#include "placement/driver.h"

/* Proposes SYNCED when it is due. In every turn of a member that serves. */
void placement_driver_note_synced(struct placement_driver *driver);

#endif
