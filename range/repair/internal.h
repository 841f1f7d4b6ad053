/* The state of repair/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_REPAIR_INTERNAL_H
#define FLOTILLA_RANGE_REPAIR_INTERNAL_H

#include "range/maintenance.h"
#include "range/repair/repair.h"

/* ---- unsafe_recovery.c ---- */

/* Does what is next, if that can be done now. To be repeated until no replica is a lost one. */
void range_unsafe_recovery_step(struct range_replica *replica,
                                const struct range_maintenance *request);
/* Removes a replica that the plan has found obsolete, unless it has changed since. */
void range_unsafe_recovery_discard(struct range_replica *replica,
                                   const struct range_maintenance *request);

#endif
