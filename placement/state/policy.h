/* Users and roles in the replicated state: how large they may grow, and their changes.
 *
 * Without the setting large-policy, they must fit whole into ACCESS_POLICY_BYTES_MAX, as older
 * entries were judged. The caller writes the records. */
#ifndef FLOTILLA_PLACEMENT_STATE_POLICY_H
#define FLOTILLA_PLACEMENT_STATE_POLICY_H

#include "base/access/access_parts.h"
#include "placement/state/state.h"
#include "placement/state/versions.h"

struct placement_policy_size {
    uint64_t bytes, bytes_max; /* in the form that sets the limit */
};

static inline bool placement_policy_is_in_parts(const struct placement_state *state) {
    return state->range_version >= PLACEMENT_SINCE_POLICY_PARTS;
}

bool placement_policy_may_be_large(const struct placement_state *state);
struct placement_policy_size placement_policy_size(const struct placement_state *state);
/* A sentence on what to do at the limit `bytes_max`. */
const char *placement_policy_way_out(uint64_t bytes_max);

/* Never NULL. The caller owns one reference. */
struct access_policy *placement_state_policy(const struct placement_state *state);
/* What does not grow the policy is never refused for its size. */
void placement_apply_access(struct placement_state *state, const struct access_change *change,
                            struct placement_outcome *outcome);
/* Gives a policy that was stored whole the same revisions on every member. */
void placement_renumber_policy(struct placement_state *state);

#endif
