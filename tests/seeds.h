/* How many seeds of a long random test this build runs.
 *
 * The build of gcc runs all. The sanitizers take five to ten times as long for a seed,
 * and what they look for depends on the code that is reached, which a few seeds settle. */
#ifndef FLOTILLA_TESTS_SEEDS_H
#define FLOTILLA_TESTS_SEEDS_H

#include <stdint.h>

/* A fifth under a sanitizer, and at least one. The build defines TESTS_SANITIZED as 0 or 1. */
static inline uint64_t seeds_of(uint64_t all) {
    return TESTS_SANITIZED ? (all + 4) / 5 : all;
}

#endif
