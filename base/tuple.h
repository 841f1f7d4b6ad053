/* Keys that are tuples, as design/tuple.md of FoundationDB defines them, and as the clients pack
 * them. Each element is a code and a body:
 *
 *   00            null; in a nested tuple 00 ff
 *   01, 02        bytes, text: each 00 becomes 00 ff, and 00 ends them
 *   05            a nested tuple, which 00 ends
 *   14 + n        an integer of n bytes, up to 8, big-endian; 1d n: of more
 *   14 - n        a negative one, with the bits of its magnitude flipped; 0b ~n: of more
 *   20, 21        float, double: big-endian, the sign flipped, or all bits if it was set
 *   26, 27, 30    false, true, the 16 bytes of a UUID
 *
 * Every function takes any bytes, on any thread. Reading allocates nothing. */
#ifndef FLOTILLA_BASE_TUPLE_H
#define FLOTILLA_BASE_TUPLE_H

#include "base/slice.h"

enum {
    TUPLE_CODE_NULL = 0x00,
    TUPLE_CODE_BYTES = 0x01,
    TUPLE_CODE_TEXT = 0x02,
    TUPLE_CODE_NESTED = 0x05,
    TUPLE_CODE_LONG_NEGATIVE = 0x0b,
    TUPLE_CODE_ZERO = 0x14,
    TUPLE_CODE_LONG_POSITIVE = 0x1d,
    TUPLE_CODE_FLOAT = 0x20,
    TUPLE_CODE_DOUBLE = 0x21,
    TUPLE_CODE_FALSE = 0x26,
    TUPLE_CODE_TRUE = 0x27,
    TUPLE_CODE_UUID = 0x30,
    TUPLE_CODE_ESCAPE = 0xff,
};

#define TUPLE_UUID_BYTES 16U
#define TUPLE_WORD_BYTES 8U /* of the longest integer whose code says its length */

enum tuple_type {
    TUPLE_NULL,
    TUPLE_BYTES,
    TUPLE_TEXT, /* valid UTF-8 */
    TUPLE_OPEN, /* the elements up to the matching CLOSE are a nested tuple */
    TUPLE_CLOSE,
    TUPLE_POSITIVE, /* an integer, 0 too */
    TUPLE_NEGATIVE,
    TUPLE_FLOAT,
    TUPLE_DOUBLE,
    TUPLE_FALSE,
    TUPLE_TRUE,
    TUPLE_UUID,
};

struct tuple_element {
    enum tuple_type type;
    struct slice body; /* as it is packed, without its code, length and end; borrows from the key */
};

/* Begin with {.rest = key}. The key was a whole tuple if both fields end at zero. */
struct tuple_reader {
    struct slice rest;
    size_t depth; /* nested tuples that are open */
};

/* False: no whole element follows, and the reader stays where it is. */
bool tuple_next(struct tuple_reader *reader, struct tuple_element *ret_element);

/* Appends a string without its escapes, the big-endian magnitude of an integer without leading
 * zeros, or the bytes of a UUID. Other elements add nothing. */
void tuple_element_append(struct buf *out, struct tuple_element element);
float tuple_element_float(struct tuple_element element);
double tuple_element_double(struct tuple_element element);

/* The length in bytes of the key's first `count` elements, of which a nested tuple is one. 0: it
 * does not begin with so many whole ones. */
size_t tuple_prefix_len(struct slice key, size_t count);

/* Whether a person would want to see the key as a tuple. This is a guess: it leaves out tuples
 * that are also plain text, such as "&" for (false), and those that begin with null, as big-endian
 * numbers do. It takes in a tuple that is cut short or has other bytes behind it. */
bool tuple_is_likely(struct slice key);

/* Appends any key on one line that is safe for a terminal:
 *
 *   ("issuer", "MUNI-77", 17)
 *   (null, true, b"\x00raw", -1.5, 2.0f, inf, nan, ("nested"))
 *   (123e4567-e89b-12d3-a456-426614174000)
 *   ("issuer", "MUN"...)            the key ends inside a string
 *   ("tenant", "eu") + b"\xff"      other bytes follow the whole elements
 *
 * In a string, \xHH stands for a byte that is not printable, and for a quote or a backslash. A
 * double has a point or an exponent, and a float ends with f besides. Both read back exactly. */
void tuple_format(struct buf *out, struct slice key);

#endif
