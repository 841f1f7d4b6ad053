/* Keys from the text that tuple_format (base/tuple.h) prints, or from a JSON array.
 *
 *   key       tuple | tuple + b"bytes"
 *   tuple     (element, ...) | [element, ...]; a comma may follow the last element
 *   element   "text" | b"bytes" | 17 | 1.5 | 1.5f | inf | nan | true | false | null | tuple
 *             | 123e4567-e89b-12d3-a456-426614174000
 *
 * Strings have JSON's escapes, and \xHH for a byte. Three dots behind the key's last string leave
 * it open: ("issuer", "MUN"...). Threads: any. */
#ifndef FLOTILLA_PROGRAM_TUPLE_PARSE_H
#define FLOTILLA_PROGRAM_TUPLE_PARSE_H

#include "base/slice.h"
#include "base/status.h"

/* Appends the key with which `*text` begins, and takes it off. Returns NULL, or what is wrong; then
 * `*text` begins at the mistake, and `key` is as it was. */
const char *tuple_parse(struct slice *text, struct buf *key) MUST_CHECK;

#endif
