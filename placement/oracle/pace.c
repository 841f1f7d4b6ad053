#include "placement/oracle/pace.h"

#include <stdbool.h>

#include "base/numbers.h"

#define STEP_US 1000U
/* A greater lead is not of demand alone. A busy oracle then gives up a ninth of its rate. */
#define LEAD_MS_MAX 50U
#define CATCHING_UP_STEP_US 1125U
_Static_assert(PLACEMENT_PACE_BURST_US + (2 * STEP_US) < LEAD_MS_MAX * 1000,
               "demand alone gets the full rate");

uint64_t placement_pace_next_us(const struct placement_pace *pace) {
    return pace->paid_us - min_u64(pace->paid_us, PLACEMENT_PACE_BURST_US);
}

void placement_pace_charge(struct placement_pace *pace, uint64_t now_us,
                           struct placement_pace_answer answer) {
    const uint64_t unforced_ms = max_u64(answer.before_ms, answer.wall_ms);
    if (answer.after_ms <= unforced_ms) return;
    const bool catches_up = answer.after_ms - answer.wall_ms > LEAD_MS_MAX;
    const uint64_t step_us = catches_up ? CATCHING_UP_STEP_US : STEP_US;
    pace->paid_us = max_u64(pace->paid_us, now_us) + ((answer.after_ms - unforced_ms) * step_us);
}
