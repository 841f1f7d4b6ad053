/* Reports: the range map for routers, the status for the operator. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_STATUS_H
#define FLOTILLA_PLACEMENT_SERVICE_STATUS_H

#include "placement/driver.h"

/* Every node that is not gone, in the memory of the answer under way. */
const struct placement_node_address *placement_driver_addresses(struct placement_driver *driver,
                                                                uint32_t *ret_count);
/* The time that a timestamp would have now. */
uint64_t placement_driver_timestamp_ms(const struct placement_driver *driver);

#endif
