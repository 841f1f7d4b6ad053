/* Bytes from pairs of hexadecimal digits. */
#ifndef FLOTILLA_PROGRAM_HEX_H
#define FLOTILLA_PROGRAM_HEX_H

#include "base/slice.h"

bool kv_parse_hex(struct slice text, struct buf *ret_bytes); /* false: it is none */

#endif
