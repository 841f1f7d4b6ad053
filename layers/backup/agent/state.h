/* What the parts of the agent share. */
#ifndef FLOTILLA_BACKUP_AGENT_STATE_H
#define FLOTILLA_BACKUP_AGENT_STATE_H

#include "layers/backup/agent/agent.h"

struct agent_state {
    struct backup_agent_config config; /* with the defaults filled in */
    struct backup_agent_report report;
    struct buf error;
    bool met_break;          /* a range has refused a timestamp of an earlier history */
    bool forgotten;          /* a single full run has found its history gone */
    uint64_t read_at_us;     /* by the rate limit */
    uint64_t now_us, due_us; /* of the present tick, and of the next */
};

static inline bool agent_is_single_full(const struct agent_state *state) {
    return state->config.full && !state->config.continuous;
}

uint64_t agent_longest_pause_us(const struct agent_state *state); /* between two cuts */
void agent_wake_at(struct agent_state *state, uint64_t at_us);
/* Whether `at_us` has come. If not, the next tick is due by then. */
bool agent_is_due(struct agent_state *state, uint64_t at_us);

/* These end the agent, unless it is over already. */
void agent_fail(struct agent_state *state, enum status status, struct slice why);
void agent_lose_history(struct agent_state *state, const char *cause);

#endif
