/* A node that is drained or being removed may be stopped at any moment, so it counts as gone when
 * another node is to leave. For the leading member. */
#ifndef FLOTILLA_PLACEMENT_DRIVER_DRAINS_H
#define FLOTILLA_PLACEMENT_DRIVER_DRAINS_H

#include "placement/plan/plan.h"

struct placement_driver;

/* OK: a drain of the node may be proposed in this turn. INVALID: ranges would lose their majority
 * if it stopped together with the nodes that are leaving already. BUSY, UNAVAILABLE: that is not
 * known yet. `driver->text` says which. */
enum status placement_driver_check_drain(struct placement_driver *driver,
                                         uint64_t node_id) MUST_CHECK;

/* Likewise OK or INVALID, for taking the node's replica from the range without a replacement. */
enum status placement_driver_check_shrinking(struct placement_driver *driver,
                                             const struct plan_view *view,
                                             const struct plan_range *range,
                                             uint64_t node_id) MUST_CHECK;

#endif
