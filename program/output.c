#include "program/output.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/printable.h"
#include "base/telemetry/log_output.h"

static bool write_all(struct slice data) {
    return data.len == 0 || fwrite(data.data, 1, data.len, stdout) == data.len;
}

bool output_data(struct slice data, enum output_form form) {
    if (!isatty(STDOUT_FILENO)) return write_all(data);
    struct buf shown = {0};
    if (form == OUTPUT_JSON)
        printable_append_json(&shown, data);
    else
        printable_append_lines(&shown, data);
    bool written = write_all(slice_from_buf(&shown));
    buf_done(&shown);
    return written;
}

void output_append_id(struct buf *line, const char *id) {
    if (isatty(STDOUT_FILENO))
        printable_append(line, slice_from_text(id));
    else
        buf_append(line, slice_from_text(id));
}

void output_message_at(enum log_level level, const char *format, ...) {
    char *text = NULL;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&text, format, arguments) < 0) text = NULL;
    va_end(arguments);
    struct buf shown = {0};
    buf_append(&shown, slice_from_text(log_output_priority(level)));
    printable_append(&shown, slice_from_text(text ? text : format));
    buf_append_byte(&shown, '\n');
    log_output_line(slice_from_buf(&shown));
    buf_done(&shown);
    free(text);
}
