/* Why a node cannot be removed now, and what to do instead. Each function reads placement's JSON,
 * and finds no obstacle in that of a release which does not report it. */
#ifndef FLOTILLA_CMD_ADMIN_REMOVAL_H
#define FLOTILLA_CMD_ADMIN_REMOVAL_H

#include "base/json.h"

/* Appends the way out of a lost majority. `answer` is a status, or the answer about one node. */
void admin_advise_on_majority(const cJSON *answer, struct buf *out);

/* These take the answer about one node. If they return true, they have appended a sentence. */
bool admin_removal_lacks_majority(const cJSON *answer, struct buf *why);
bool admin_removal_lacks_nodes(const cJSON *answer, struct buf *why);
bool admin_removal_crowds(const cJSON *answer, struct buf *why);

#endif
