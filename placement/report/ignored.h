/* Flags of a member that have no effect, because the cluster's replicated state decides. */
#ifndef FLOTILLA_PLACEMENT_REPORT_IGNORED_H
#define FLOTILLA_PLACEMENT_REPORT_IGNORED_H

#include "placement/placement.h"

/* Which flags the operator gave. The driver's configuration has their values. */
struct placement_given {
    bool replication_factor, birth_nodes, ranges, replace_after, paused;
};

/* Logs each such flag with the command to use instead. False: the member does not know its cluster
 * yet, so call it again. */
bool placement_log_ignored(const struct placement_driver *driver, struct placement_given given);

#endif
