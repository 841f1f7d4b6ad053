/* Sizes and durations as people write them: 64MiB, 1.5 GB, 1h30m.
 *
 * Units may be in either case, but M is none. A blank may stand before them. A number has digits
 * and perhaps a decimal point. The parsers return NULL, or what is wrong: "has no unit", to be put
 * behind the text. */
#ifndef FLOTILLA_BASE_QUANTITY_H
#define FLOTILLA_BASE_QUANTITY_H

#include "base/slice.h"

/* KiB to TiB (also Ki to Ti) are powers of 1024, kB to TB powers of 1000. A fraction of a byte is
 * dropped. */
const char *quantity_parse_bytes(struct slice text, uint64_t *ret_bytes);
/* A sum of parts in d, h, m (also min), s (also sec) and ms, the largest unit first. */
const char *quantity_parse_ms(struct slice text, uint64_t *ret_ms);

/* Appends one whole number and one unit (m, s or ms; GiB, MiB, KiB or B). Every release reads this
 * form in the settings of a cluster. */
void quantity_append_ms(struct buf *out, uint64_t ms);
void quantity_append_bytes(struct buf *out, uint64_t bytes);

#endif
