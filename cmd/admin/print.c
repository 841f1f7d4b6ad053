#include "cmd/admin/print.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/printable.h"

void admin_write(FILE *stream, struct slice lines) {
    struct buf out = {0};
    printable_append_lines(&out, lines);
    (void)fputs(buf_text(&out), stream); /* the stream remembers its error */
    buf_done(&out);
}

void admin_printf(FILE *stream, const char *format, ...) {
    char *text = NULL;
    va_list arguments;
    va_start(arguments, format);
    int len = vasprintf(&text, format, arguments);
    va_end(arguments);
    if (len < 0) fatal("out of memory");
    admin_write(stream, slice_make(text, (size_t)len));
    free(text);
}
