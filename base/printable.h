/* Any bytes, in a form that a terminal only shows.
 *
 * UTF-8 stays text, in every script. Escaped are bytes that are not UTF-8, control characters (C0,
 * DEL and C1), line separators, bidirectional controls, and invisible marks that no script needs.
 * A backslash stays, so a second pass changes nothing. The result does not depend on the locale.
 *
 * Text that must align, or a key that must be unambiguous, goes through base/table.h instead. */
#ifndef FLOTILLA_BASE_PRINTABLE_H
#define FLOTILLA_BASE_PRINTABLE_H

#include "base/slice.h"

/* The length in bytes of the first character; 0 if it must be escaped, or if there is none. */
size_t printable_character_len(struct slice bytes);

/* Appends a key, an id or a sentence, on one line. An escaped byte appears as \xHH. */
void printable_append(struct buf *out, struct slice bytes);
/* The same, but line feeds and tabs stay. */
void printable_append_lines(struct buf *out, struct slice bytes);
/* Appends lines of JSON with the same meaning. An escaped character appears as \uHHHH, and a byte
 * that is not UTF-8 as the replacement character. */
void printable_append_json(struct buf *out, struct slice json);

#endif
