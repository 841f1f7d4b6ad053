/* The parts of a status that other answers show too. */
#ifndef FLOTILLA_PLACEMENT_REPORT_STATUS_PRINT_H
#define FLOTILLA_PLACEMENT_REPORT_STATUS_PRINT_H

#include "base/json.h"
#include "placement/messages.h"
#include "placement/report/holds.h"

/* The status for programs. The caller deletes it. */
cJSON *placement_status_json(const struct placement_status *status);

/* The nodes of a status as a table, and what stands in their way. */
void placement_status_print_nodes(const struct placement_status *status, struct buf *out);
void placement_status_add_node(const struct placement_status *status,
                               const struct placement_node_status *node, cJSON *nodes);

struct placement_holds placement_status_holds(const struct placement_status *status);

/* up, draining, removing, forgotten */
const char *placement_node_state_name(enum placement_node_state state);

#endif
