/* Placement's side of `flotilla restore`: closing the cluster, and opening it with the lost one's
 * configuration (configuration.h). BEGIN checks the first page of that. Each page is adopted by a
 * FINISH of its own, and only the last of them opens the cluster. */
#ifndef FLOTILLA_PLACEMENT_STATE_RESTORING_H
#define FLOTILLA_PLACEMENT_STATE_RESTORING_H

#include "placement/state/state.h"

/* Applies RESTORE_BEGIN, RESTORE_FINISH or RESTORE_CANCEL. In the log, a request's `backup` is only
 * the configuration, and its `above_ts` includes the margin. A refusal appends a sentence and
 * changes nothing. The caller writes the records. */
enum status placement_apply_restore(struct placement_state *state,
                                    const struct placement_control *control,
                                    struct buf *why) MUST_CHECK;

/* The effects of BEGIN and of the last FINISH, without their checks. */
void placement_restore_close(struct placement_state *state,
                             const struct placement_control *control);
void placement_restore_open(struct placement_state *state, uint64_t now_ts);

#endif
