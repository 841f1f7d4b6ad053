/* What nodes report of writes that do not go through (base/control/stall.h), in words. */
#ifndef FLOTILLA_PLACEMENT_REPORT_STALLS_H
#define FLOTILLA_PLACEMENT_REPORT_STALLS_H

#include "base/json.h"
#include "placement/messages.h"

/* NULL: the node reports none with this cause, or its report is out of date. */
const struct stall *placement_stall_of(const struct placement_node_status *node,
                                       enum stall_cause cause);
/* Adds stalls: [{cause, range (0: none in particular), count, since_ms_ago, unhealthy, what,
 * advice}]. `what` follows the node's name in a sentence. */
void placement_stalls_add_json(const struct placement_node_status *node, cJSON *object);

#endif
