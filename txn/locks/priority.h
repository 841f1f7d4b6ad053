/* Which of two transactions gives way (wait-die): the one of lower priority, else the younger one.
 * Both are in one number, the `age` of parts and locks. The smaller one counts as older.
 *
 *   bits 63, 62   0 high, 1 normal, 2 low
 *   bits 61 .. 0  when the request began, on the scale of the oracle's timestamps
 *
 * Threads: any. */
#ifndef FLOTILLA_TXN_PRIORITY_H
#define FLOTILLA_TXN_PRIORITY_H

#include <stdint.h>

#define TXN_AGE_TS_BITS 62u

/* The numbers are those of the public protocol. */
enum txn_priority { TXN_PRIORITY_NORMAL = 0, TXN_PRIORITY_LOW = 1, TXN_PRIORITY_HIGH = 2 };

static inline uint64_t txn_age(enum txn_priority priority, uint64_t begun_ts) {
    uint64_t rank = priority == TXN_PRIORITY_HIGH ? 0 : priority == TXN_PRIORITY_LOW ? 2 : 1;
    return rank << TXN_AGE_TS_BITS | (begun_ts & ((UINT64_C(1) << TXN_AGE_TS_BITS) - 1));
}

#endif
