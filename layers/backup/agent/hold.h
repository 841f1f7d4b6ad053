/* What a backup's history hold says about continuing the backup. */
#ifndef FLOTILLA_BACKUP_AGENT_HOLD_H
#define FLOTILLA_BACKUP_AGENT_HOLD_H

#include "layers/backup/archive/catalog.h"
#include "layers/backup/control.h"

struct backup_hold_name {
    char text[24];
};

struct backup_hold_name backup_hold_name(const struct backup_catalog *catalog);

/* In a reply to CONTROL_LIST. NULL: the cluster has no hold of this backup. */
const struct history_hold *backup_hold_find(const struct backup_catalog *catalog,
                                            const struct control_reply *list);

/* False if the cluster was set back to a state from before the newest manifest. */
bool backup_hold_knows(const struct history_hold *hold, const struct backup_catalog *catalog);

/* Tells a backup of a break in the cluster's history, by releasing its hold at a new timestamp.
 * An agent of any release then lists nothing more, and its next run copies all keys. */
struct control_request backup_hold_break(const struct history_hold *hold, uint64_t now_ts);
bool backup_hold_is_broken(const struct history_hold *hold); /* NULL is not */

/* Chains that reach this far can be continued. Those below the hold were given up earlier. */
uint64_t backup_hold_continuable_ts(const struct backup_catalog *catalog,
                                    const struct control_reply *list);

/* Whether the moment would be restorable after one more run against the cluster that replied. */
bool backup_hold_would_cover(const struct backup_catalog *catalog, const struct control_reply *list,
                             uint64_t ts);

#endif
