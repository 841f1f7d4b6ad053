/* The role of the cluster (base/control/role.h), and the requests that change it:
 *
 *   a closed new cluster  --FOLLOW-->  standby  --PROMOTE-->  closed  --RESTORE_FINISH-->  primary
 *   primary  --DEMOTE-->  demoted  --REINSTATE-->  primary
 *
 * Invariants:
 * 1. A standby's moment and `begun_ts` only grow, and only by requests of its highest owner.
 * 2. Neither changes once the promotion has closed the cluster.
 * 3. Each change of the role or the successor raises the phase, so that no late answer can undo it
 *    at a node.
 * 4. Only a demoted cluster has a successor.
 * 5. No promotion that a reopening has overridden closes the cluster again.
 * 6. A drill never takes over from a real promotion, which may have closed the backup.
 * 7. From cluster version 9 on, the role has a `backup_id` once the cluster has had a continuous
 *    backup. Routers tell such a primary from an emptied one by that, whatever becomes of holds. */
#ifndef FLOTILLA_PLACEMENT_STATE_ROLES_H
#define FLOTILLA_PLACEMENT_STATE_ROLES_H

#include "placement/state/state.h"

/* Applies FOLLOW, PROMOTE, DEMOTE or REINSTATE, as placement_apply_restore does its requests. */
enum status placement_apply_role(struct placement_state *state,
                                 const struct placement_control *control,
                                 struct buf *why) MUST_CHECK;

/* The hold of a continuous backup, in any state; NULL: there is none. */
const struct history_hold *placement_role_backup_hold(const struct placement_history *history);
/* Keeps invariant 7. Call it when holds have changed, and store the history. */
void placement_role_note_backup(struct placement_state *state);
/* Likewise when the cluster version has risen. A closing from before version 9 may have been by
 * hand although it names a backup, so it no longer does. */
void placement_role_upgrade(struct placement_state *state, uint32_t old_version);

#endif
