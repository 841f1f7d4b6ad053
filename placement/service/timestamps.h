/* Serving timestamps: from memory while the bound and the lease allow, else from a bounded queue in
 * the order of arrival. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_TIMESTAMPS_H
#define FLOTILLA_PLACEMENT_SERVICE_TIMESTAMPS_H

#include "placement/driver.h"

void placement_driver_extend_bound(struct placement_driver *driver);
void placement_driver_serve_timestamps(struct placement_driver *driver);
void placement_driver_fail_timestamps(struct placement_driver *driver, enum status status);

#endif
