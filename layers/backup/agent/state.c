#include "layers/backup/agent/state.h"

#include "base/numbers.h"

#define REST_CUTS_MAX 20U /* the longest pause, in usual ones */

uint64_t agent_longest_pause_us(const struct agent_state *state) {
    const uint64_t usual_us = state->config.cut_us;
    return max_u64(usual_us, min_u64(REST_CUTS_MAX * usual_us, BACKUP_AGENT_REST_US_MAX));
}

void agent_wake_at(struct agent_state *state, uint64_t at_us) {
    state->due_us = min_u64(state->due_us, max_u64(at_us, state->now_us));
}

bool agent_is_due(struct agent_state *state, uint64_t at_us) {
    if (state->now_us >= at_us) return true;
    agent_wake_at(state, at_us);
    return false;
}

void agent_fail(struct agent_state *state, enum status status, struct slice why) {
    if (state->report.over) return;
    buf_assign(&state->error, why);
    state->report.over = true;
    state->report.status = status;
    state->report.error = buf_text(&state->error);
}

void agent_lose_history(struct agent_state *state, const char *cause) {
    struct buf why = {0};
    buf_printf(&why,
               "%s. The moments that were restorable stay so; run the backup again, and it copies "
               "what is missing",
               cause);
    agent_fail(state, STATUS_COMPACTED, slice_from_buf(&why));
    buf_done(&why);
}
