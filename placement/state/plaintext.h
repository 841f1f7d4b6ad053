/* The replicated part of what placement knows of plaintext: `plaintext_expiry_ms` of its state.
 *
 *   0      servers may accept plaintext. So it is with every cluster before cluster version 8.
 *   other  none does. From this time of the oracle on, no record of a keyed write that was made in
 *          plaintext is within the window of request ids.
 *
 * service/plaintext.c has the protocol. */
#ifndef FLOTILLA_PLACEMENT_STATE_PLAINTEXT_H
#define FLOTILLA_PLACEMENT_STATE_PLAINTEXT_H

#include "base/control/settings.h"
#include "placement/state/state.h"

/* The expiry of a cluster that has never taken plaintext. */
#define PLACEMENT_PLAINTEXT_NEVER 1U

/* From the last word with a server that accepts plaintext to the expiry: its permit, as much again
 * for the writes under way, and the longest window that can be set. */
#define PLACEMENT_PLAINTEXT_EXPIRY_MS \
    ((2 * (uint64_t)PLACEMENT_PLAINTEXT_PERMIT_MS) + SETTING_REQUEST_WINDOW_MS_MAX)

/* The cluster may have got records of plaintext writes, up to this timestamp, without placement's
 * knowledge: from a backup, or from a primary. */
void placement_plaintext_postpone(struct placement_state *state, uint64_t now_ts);
/* For a state from a backup of this age, whose timestamp bound has been raised to the present. */
void placement_plaintext_restore(struct placement_state *state, uint64_t age_ms);

#endif
