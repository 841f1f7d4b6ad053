/* Fingerprints of what an admin command replaces. The command sends the one of what it has read, so
 * that it does not undo a change that came in between (`if_unchanged` in placement/admin.h).
 * Commands and members of different releases must compute the same. None is 0. */
#ifndef FLOTILLA_PLACEMENT_STATE_FINGERPRINT_H
#define FLOTILLA_PLACEMENT_STATE_FINGERPRINT_H

#include "base/access/access_limits.h"
#include "placement/state/options.h"

/* Of a node's labels, or of a setting's value. */
uint64_t placement_fingerprint_text(struct slice text);
/* NULL: no rule begins at the key. */
uint64_t placement_fingerprint_rule(const struct placement_rule *rule);
uint64_t placement_fingerprint_limits(struct access_limits limits);

#endif
