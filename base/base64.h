/* Base64 with padding (RFC 4648, section 4), by OpenSSL. Threads: any. */
#ifndef FLOTILLA_BASE_BASE64_H
#define FLOTILLA_BASE_BASE64_H

#include "base/slice.h"

void base64_append(struct buf *out, struct slice bytes); /* of less than 1 GiB */
/* Appends the bytes. False, with nothing appended: the text has blanks, or is no base64 at all. */
bool base64_parse(struct slice text, struct buf *out);

#endif
