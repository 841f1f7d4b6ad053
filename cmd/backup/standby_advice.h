/* What `flotilla standby` tells an operator to do next. Each advice leads to an open cluster, and
 * none empties a cluster that may be the better copy. */
#ifndef FLOTILLA_CMD_BACKUP_STANDBY_ADVICE_H
#define FLOTILLA_CMD_BACKUP_STANDBY_ADVICE_H

#include "layers/backup/standby/standby.h"

#define STANDBY_FORCE_ADVICE                                                                    \
    "If the primary is lost, and the backup is lost or damaged for good, let `standby follow` " \
    "apply what it can, and then promote with --force instead of --from"

#define STANDBY_LOST_WRITES_ADVICE                                                             \
    "Before you empty the old primary, list the writes that the new one lacks with `flotilla " \
    "standby lost-writes --after VERSION`, where VERSION is the one that the promotion printed."

/* Appends to the reason of a failure. */
void standby_advise(enum backup_task task, bool is_planned, bool is_forced,
                    const struct backup_standby_report *report, struct buf *out);
/* The same for a drill. */
void standby_advise_drill(bool has_target, const struct backup_standby_report *report,
                          struct buf *out);
/* Appends sentences on a primary that is closed, and has a successor. */
void standby_advise_replaced(const struct backup_standby_report *report, struct buf *out);

#endif
