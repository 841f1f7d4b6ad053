/* The ranges that have lost their majority, and the nodes that a recovery would give up. */
#ifndef FLOTILLA_PLACEMENT_REPORT_MAJORITY_H
#define FLOTILLA_PLACEMENT_REPORT_MAJORITY_H

#include "base/json.h"
#include "placement/messages.h"

/* `live` has a flag for each replica. A joint configuration needs a majority of both halves. */
bool placement_has_majority(const struct placement_descriptor *descriptor, const bool *live);

/* Adds to `object`:
 *
 *   ranges_without_majority   of those with a replica on `node_id`; of all if that is 0
 *   missing_nodes: [id]       what `unsafe-recover` must be given: every node that is down, and
 *                             the forgotten ones that those ranges still list
 *
 * Only the leading member knows; another reports 0 and no node. */
void placement_majority_add_json(const struct placement_status *status, uint64_t node_id,
                                 cJSON *object);

#endif
