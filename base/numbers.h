/* The smaller and the greater of two numbers. */
#ifndef FLOTILLA_BASE_NUMBERS_H
#define FLOTILLA_BASE_NUMBERS_H

#include <stdint.h>

static inline uint64_t min_u64(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* A limit that a request asks for, where 0 asks for as much as is allowed. */
static inline uint32_t limit_or_max(uint32_t limit, uint32_t max) {
    return limit == 0 || limit > max ? max : limit;
}

#endif
