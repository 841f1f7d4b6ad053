/* The state of repair/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_REPAIR_INTERNAL_H
#define FLOTILLA_RANGE_REPAIR_INTERNAL_H

#include "range/maintenance.h"
#include "range/repair/repair.h"

/* ---- erase.c: the replies of range_store_maintain ---- */

enum status range_erase_list(struct range_store *store, struct slice prefix,
                             struct buf *reply) MUST_CHECK;
enum status range_erase_begin(struct range_store *store, const struct range_maintenance *request,
                              struct buf *reply) MUST_CHECK;
void range_erase_result(struct range_store *store, uint64_t id, struct buf *reply);

/* ---- unsafe_recovery.c ---- */

/* Does what is next, if that can be done now. To be repeated until no replica is a lost one. */
void range_unsafe_recovery_step(struct range_replica *replica,
                                const struct range_maintenance *request);
/* Removes a replica that the plan has found obsolete, unless it has changed since. */
void range_unsafe_recovery_discard(struct range_replica *replica,
                                   const struct range_maintenance *request);

#endif
