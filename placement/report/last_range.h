/* Whether the last range stands out. Placement does not know how much of it the reserved rows are,
 * so it compares the range with the mean of the others.
 *
 * In JSON: spread_leases (the setting), last_range: null or {id, large, busy}. */
#ifndef FLOTILLA_PLACEMENT_REPORT_LAST_RANGE_H
#define FLOTILLA_PLACEMENT_REPORT_LAST_RANGE_H

#include "base/json.h"
#include "placement/messages.h"

void placement_last_range_add_json(const struct placement_status *status, cJSON *object);

#endif
