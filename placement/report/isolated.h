/* How far each isolated prefix has come. Inside placement/ only, on the leading member.
 *
 *   isolated: [{prefix, state, range (its first; 0: not known), node (the dedicated one; 0: none),
 *               text (the state in words)}]
 *
 * `state` is isolated, pending (placement is working on it), or unmet (it cannot go on). */
#ifndef FLOTILLA_PLACEMENT_REPORT_ISOLATED_H
#define FLOTILLA_PLACEMENT_REPORT_ISOLATED_H

#include "placement/report/admin_print.h"

/* Adds `isolated`, and a line for each prefix. */
void placement_answer_isolated(const struct placement_driver *driver,
                               struct placement_answer *answer);
/* Whether the key has an isolated prefix whose ranges have a node to themselves now. */
bool placement_is_dedicated(const struct placement_driver *driver, struct slice key);
/* Adds a note, as in advice.h, for each prefix that has no node to itself now. */
void placement_advise_on_isolated(const struct placement_driver *driver, cJSON *list);

#endif
