/* What the files of `flotilla new-identity` share. */
#ifndef FLOTILLA_SERVER_NEW_IDENTITY_H
#define FLOTILLA_SERVER_NEW_IDENTITY_H

#include "placement/state/state.h"

/* Fills `batch` with a stopped member's state and log under another cluster id, and without the
 * addresses of the original's servers and feeds. `state` is the engine's, and changes likewise.
 * Errors are those of reading the log. */
enum status new_identity_put_placement(struct storage_engine *engine, struct placement_state *state,
                                       uint64_t cluster_id, struct storage_batch *batch) MUST_CHECK;

#endif
