/* What an operator, a drain or a removal waits for. Unlike a problem of the planner, a wait does
 * not count against health. On the leading member. */
#ifndef FLOTILLA_PLACEMENT_REPORT_WAITS_H
#define FLOTILLA_PLACEMENT_REPORT_WAITS_H

#include "base/json.h"
#include "placement/driver.h"

/* Appends what follows "waits for". True: that is an obstacle, and not the step's own work. */
bool placement_say_operator_wait(const struct placement_driver *driver,
                                 const struct plan_operator *operator_, struct buf *text);

/* Adds `waits: [{range (0: none in particular), text}]` for a node that is drained or removed.
 * `status` has all ranges. */
void placement_add_node_waits(const struct placement_driver *driver,
                              const struct placement_status *status,
                              const struct placement_node *node, cJSON *json);

#endif
