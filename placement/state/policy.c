#include "placement/state/policy.h"

#include <inttypes.h>

#include "base/assert.h"
#include "placement/state/settings.h"

bool placement_policy_may_be_large(const struct placement_state *state) {
    struct placement_settings settings;
    placement_settings_read(&state->options, &(struct cluster_settings){0}, &settings);
    return settings.values.large_policy && placement_policy_is_in_parts(state);
}

struct placement_policy_size placement_policy_size(const struct placement_state *state) {
    const struct access_summary summary = access_policy_summary(state->policy);
    if (placement_policy_may_be_large(state))
        return (struct placement_policy_size){summary.parts_bytes, ACCESS_PARTS_BYTES_MAX};
    return (struct placement_policy_size){access_policy_whole_bytes(state->policy),
                                          ACCESS_POLICY_BYTES_MAX};
}

const char *placement_policy_way_out(uint64_t bytes_max) {
    if (bytes_max == ACCESS_PARTS_BYTES_MAX) return "remove users or roles that are not needed";
    return "remove some, or allow more with `flotilla admin settings set " SETTING_LARGE_POLICY
           " on`";
}

struct access_policy *placement_state_policy(const struct placement_state *state) {
    return state->policy ? access_policy_ref(state->policy) : access_policy_new();
}

void placement_apply_access(struct placement_state *state, const struct access_change *change,
                            struct placement_outcome *outcome) {
    struct buf unwanted = {0};
    struct buf *text = outcome->text ? outcome->text : &unwanted;
    struct placement_state changed = *state;
    changed.policy = placement_state_policy(state);
    outcome->status = access_policy_change(&changed.policy, change, text);
    const struct placement_policy_size size = placement_policy_size(&changed);
    if (size.bytes > size.bytes_max && size.bytes > placement_policy_size(state).bytes) {
        buf_printf(text, "users and roles together may have at most %" PRIu64 " bytes: %s",
                   size.bytes_max, placement_policy_way_out(size.bytes_max));
        outcome->status = STATUS_TOO_LARGE;
    }
    if (outcome->status == STATUS_OK) {
        access_policy_unref(state->policy);
        state->policy = access_policy_ref(changed.policy);
    }
    access_policy_unref(changed.policy);
    buf_done(&unwanted);
}

void placement_renumber_policy(struct placement_state *state) {
    struct buf whole = {0};
    access_policy_encode_whole(&whole, state->policy);
    access_policy_unref(state->policy);
    ASSERT(access_policy_decode(slice_from_buf(&whole), &state->policy) == STATUS_OK);
    buf_done(&whole);
}
