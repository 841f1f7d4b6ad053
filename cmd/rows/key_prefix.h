/* `import --prefix`: what stands before the key of each row. */
#ifndef FLOTILLA_CMD_ROWS_KEY_PREFIX_H
#define FLOTILLA_CMD_ROWS_KEY_PREFIX_H

#include "cmd/rows/json_row.h"

struct key_prefix {
    struct slice bytes;
    bool is_tuple; /* then each part of a row's key becomes an element, of the type that it had */
    bool keeps_tuples; /* but a key that is a tuple already brings its own elements */
};

/* Changes the row's key. INVALID with a sentence. */
enum status key_prefix_apply(const struct key_prefix *prefix, struct json_row *row,
                             struct buf *error) MUST_CHECK;

#endif
