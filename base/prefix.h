/* The keys of a prefix: all that begin with its bytes, or only those of a tuple.
 *
 * Behind a packed string, ff is an escape that continues it. So the keys of ("ab") end at its bytes
 * and ff, where ("ab\x00c") begins. The clients' `prefix` has the same end. Threads: any. */
#ifndef FLOTILLA_BASE_PREFIX_H
#define FLOTILLA_BASE_PREFIX_H

#include "base/tuple.h"

/* Whether the bytes are a whole tuple, with one element at least. */
static inline bool prefix_is_tuple(struct slice prefix) {
    struct tuple_reader in = {.rest = prefix};
    struct tuple_element element;
    while (in.rest.len > 0)
        if (!tuple_next(&in, &element)) return false;
    return prefix.len > 0 && in.depth == 0;
}

/* Replaces `end` by the first key behind those of the prefix; empty: there is none. */
static inline void prefix_assign_end(struct buf *end, struct slice prefix, bool of_tuple) {
    if (of_tuple) {
        buf_assign(end, prefix);
        buf_append_byte(end, TUPLE_CODE_ESCAPE);
    } else if (!buf_assign_prefix_end(end, prefix)) {
        buf_clear(end);
    }
}

static inline bool prefix_covers(struct slice prefix, bool of_tuple, struct slice key) {
    return slice_has_prefix(key, prefix) &&
           !(of_tuple && key.len > prefix.len && key.data[prefix.len] == TUPLE_CODE_ESCAPE);
}

#endif
