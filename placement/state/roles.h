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
 * 4. Only a demoted cluster has a successor. */
#ifndef FLOTILLA_PLACEMENT_STATE_ROLES_H
#define FLOTILLA_PLACEMENT_STATE_ROLES_H

#include "placement/state/state.h"

/* Applies FOLLOW, PROMOTE, DEMOTE or REINSTATE, as placement_apply_restore does its requests. */
enum status placement_apply_role(struct placement_state *state,
                                 const struct placement_control *control,
                                 struct buf *why) MUST_CHECK;

#endif
