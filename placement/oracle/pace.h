/* Keeps demand from driving the oracle's time ahead of the clock.
 *
 * A millisecond has PLACEMENT_TIMESTAMPS_PER_MS timestamps, and a request that finds it used up
 * moves the oracle on to the next one. Each such step is paid for with a millisecond of the steady
 * clock, and requests wait while more than PLACEMENT_PACE_BURST_US is unpaid (a leaky bucket).
 *
 * So demand adds no more than that to the lead over the wall clock. A lead from another cause, such
 * as an election or a clock that was set back, makes nobody wait. It only makes each step a little
 * dearer, so that the clock catches up under any load. Volatile; pure arithmetic. */
#ifndef FLOTILLA_PLACEMENT_ORACLE_PACE_H
#define FLOTILLA_PLACEMENT_ORACLE_PACE_H

#include <stdint.h>

#define PLACEMENT_PACE_BURST_US 30000U

/* Zeroed: nothing is unpaid. */
struct placement_pace {
    uint64_t paid_us; /* by the steady clock: when all steps so far are paid for */
};

/* An answer of the oracle, in the milliseconds that timestamps are made of. */
struct placement_pace_answer {
    uint64_t wall_ms;
    uint64_t before_ms, after_ms; /* of the oracle's next timestamp */
};

/* From when on the oracle may answer again. */
uint64_t placement_pace_next_us(const struct placement_pace *pace);
void placement_pace_charge(struct placement_pace *pace, uint64_t now_us,
                           struct placement_pace_answer answer);

#endif
