/* Placement's side of `flotilla restore`: closing the cluster, and opening it with the users,
 * roles, rules and settings of the lost one. Together those are its configuration:
 *
 *   policy bytes (base/access/access_rows.h; empty: never changed) ‖ options (options.h) ‖
 *   for each feed, the name of its hold as bytes
 *
 * From cluster version 7 on the policy is PLACEMENT_CONFIGURATION_OF_PARTS u8 ‖ one page of parts
 * (access_parts.h). BEGIN checks the first page. Each page is adopted by a FINISH of its own, and
 * only the last of them opens the cluster. To adopt a page again changes nothing.
 *
 * What the new cluster already has stays, so that whoever restores is not locked out. */
#ifndef FLOTILLA_PLACEMENT_STATE_RESTORING_H
#define FLOTILLA_PLACEMENT_STATE_RESTORING_H

#include "placement/state/state.h"

#define PLACEMENT_CONFIGURATION_OF_PARTS 2U

/* With `policy` in place of the state's. */
void placement_configuration_encode(struct buf *out, const struct placement_state *state,
                                    struct slice policy);
/* Applies RESTORE_BEGIN, RESTORE_FINISH or RESTORE_CANCEL. In the log, a request's `backup` is only
 * the configuration, and its `above_ts` includes the margin. A refusal appends a sentence and
 * changes nothing. The caller writes the records. */
enum status placement_apply_restore(struct placement_state *state,
                                    const struct placement_control *control,
                                    struct buf *why) MUST_CHECK;

#endif
