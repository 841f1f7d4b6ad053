/* The leader's check of a request's `if_unchanged` (placement/admin.h). */
#ifndef FLOTILLA_PLACEMENT_DRIVER_UNCHANGED_H
#define FLOTILLA_PLACEMENT_DRIVER_UNCHANGED_H

#include "placement/admin.h"

/* For a member that may answer. OK: the request may be proposed in this turn. EXISTS: its subject
 * has changed. BUSY: an entry that may change it is not applied yet. `driver->text` says which. */
enum status
placement_driver_check_unchanged(struct placement_driver *driver,
                                 const struct placement_admin_request *request) MUST_CHECK;

#endif
