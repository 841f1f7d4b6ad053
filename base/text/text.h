/* Makes any input a file of UTF-8 that can be read more than once. */
#ifndef FLOTILLA_BASE_TEXT_TEXT_H
#define FLOTILLA_BASE_TEXT_TEXT_H

#include "base/slice.h"
#include "base/status.h"

struct text_file {
    /* Set by the owner. */
    int fd; /* owned; it is replaced by that of a temporary copy where one is needed */
    const char *encoding; /* iconv's name; NULL: the bytes show it, and it is set unless UTF-8 */
    bool (*is_interrupted)(void *ctx);
    void *ctx;
};

/* Text is UTF-16 if it begins like that, else UTF-8 if all of it is, else Windows-1252, which
 * includes Latin-1. INVALID and IO with a sentence; SHUTDOWN: it was interrupted. */
enum status text_file_prepare(struct text_file *text, struct buf *error) MUST_CHECK;

#endif
