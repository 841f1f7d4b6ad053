/* The byte order mark of UTF-8, which some editors put at the start of a file. */
#ifndef FLOTILLA_BASE_TEXT_BYTE_ORDER_MARK_H
#define FLOTILLA_BASE_TEXT_BYTE_ORDER_MARK_H

#include "base/slice.h"

static inline struct slice line_without_mark(struct slice line) {
    const struct slice mark = SLICE_LITERAL("\xef\xbb\xbf");
    while (slice_has_prefix(line, mark))
        line = slice_make(line.data + mark.len, line.len - mark.len);
    return line;
}

#endif
