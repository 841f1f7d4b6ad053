#include "placement/state/plaintext.h"

#include "base/numbers.h"
#include "placement/state/versions.h"
#include "storage/mvcc.h"

void placement_plaintext_postpone(struct placement_state *state, uint64_t now_ts) {
    if (state->plaintext_expiry_ms == 0) return;
    const uint64_t now_ms = now_ts >> MVCC_TS_COUNTER_BITS;
    state->plaintext_expiry_ms =
        max_u64(state->plaintext_expiry_ms, now_ms + PLACEMENT_PLAINTEXT_EXPIRY_MS);
}

/* The lost placement may have admitted plaintext since the backup. If the backup is old enough, it
 * may also have granted leases, which a leader reckons with only if there is an expiry. */
void placement_plaintext_restore(struct placement_state *state, uint64_t age_ms) {
    if (state->plaintext_expiry_ms == 0 && age_ms >= PLACEMENT_PLAINTEXT_EXPIRY_MS &&
        state->range_version >= PLACEMENT_SINCE_PLAINTEXT_REPORTS)
        state->plaintext_expiry_ms = PLACEMENT_PLAINTEXT_NEVER;
    placement_plaintext_postpone(state, state->timestamp_bound);
}
