/* For tests that go through tables of inputs. */
#ifndef FLOTILLA_TESTS_PLACEMENT_TABLES_H
#define FLOTILLA_TESTS_PLACEMENT_TABLES_H

#include <criterion/criterion.h>

#include "base/slice.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define TEXT SLICE_LITERAL

/* So many letters, for limits of length. */
static inline struct slice letters(size_t len) {
    static char bytes[8192];
    cr_assert_leq(len, sizeof(bytes));
    return slice_make(memset(bytes, 'x', len), len);
}

static inline bool reads(struct slice bytes, const char *text) {
    return slice_equal(bytes, slice_from_text(text));
}

#endif
