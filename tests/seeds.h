/* How much of a long test this build runs.
 *
 * The build of gcc runs all. The sanitizers take five to ten times as long for a case, and what
 * they look for depends on the code that is reached, which a few cases settle. The build defines
 * TESTS_SANITIZED as 0 or 1. */
#ifndef FLOTILLA_TESTS_SEEDS_H
#define FLOTILLA_TESTS_SEEDS_H

#include <stdint.h>

/* For a sweep over instants or sizes, and for checks of invariants after each turn: every one, or
 * every fifth. Five shares no factor with 2, 3 and 4, by which sweeps vary other things. */
#define SWEEP_STRIDE (TESTS_SANITIZED ? 5u : 1u)

/* Of seeds or rounds: all, or a fifth and at least one. */
static inline uint64_t seeds_of(uint64_t all) {
    return (all + SWEEP_STRIDE - 1) / SWEEP_STRIDE;
}

#endif
