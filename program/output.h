/* Output that may hold a user's or a server's bytes. A terminal gets them as base/printable.h
 * escapes them. A pipe or a file gets data unchanged. */
#ifndef FLOTILLA_PROGRAM_OUTPUT_H
#define FLOTILLA_PROGRAM_OUTPUT_H

#include "base/log.h"
#include "base/slice.h"

enum output_form {
    OUTPUT_LINES,
    OUTPUT_JSON,
};

/* Writes to standard output, without a flush. False with errno. */
bool output_data(struct slice data, enum output_form form);
/* Appends an id to a line that is meant for standard output. */
void output_append_id(struct buf *line, const char *id);
/* Writes one line to standard error, and ends it. It is escaped in a file too, since people read
 * that file at a terminal later. The level is only its priority in systemd's journal. */
void output_message_at(enum log_level level, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The same for a warning. */
#define output_message(...) output_message_at(LOG_WARN, __VA_ARGS__)

#endif
