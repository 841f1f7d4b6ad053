/* Numbers as text. printf would be most of what a workload spends on a request, on processors that
 * it may share with the servers. */
#ifndef FLOTILLA_BENCH_DIGITS_H
#define FLOTILLA_BENCH_DIGITS_H

#include "base/slice.h"

#define BENCH_DIGITS_MAX 20u /* of a decimal uint64_t */
#define BENCH_RUN_DIGITS 16u

/* Pads with zeros to `width` digits, at most BENCH_DIGITS_MAX. */
static inline void bench_append_decimal(struct buf *out, uint64_t number, size_t width) {
    char digits[BENCH_DIGITS_MAX];
    size_t at = sizeof(digits);
    do {
        digits[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (at > 0 && (number > 0 || sizeof(digits) - at < width));
    buf_append(out, slice_make(digits + at, sizeof(digits) - at));
}

/* <run, in hexadecimal>-<n>: the name of operation n of a run. */
static inline void bench_append_id(struct buf *out, uint64_t run, uint64_t n) {
    for (unsigned i = BENCH_RUN_DIGITS; i > 0; i--)
        buf_append_byte(out, (uint8_t) "0123456789abcdef"[run >> (4 * (i - 1)) & 15]);
    buf_append_byte(out, '-');
    bench_append_decimal(out, n, 1);
}

#endif
