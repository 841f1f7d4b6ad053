/* The files of web/, which console/web/embed.sh puts into the binary. */
#ifndef FLOTILLA_CONSOLE_FILES_H
#define FLOTILLA_CONSOLE_FILES_H

#include <stddef.h>
#include <stdint.h>

struct console_file {
    const char *path; /* "/" for index.html, else "/NAME" */
    const char *content_type;
    const uint8_t *bytes;
    size_t len;
};

extern const struct console_file console_files[];
extern const size_t console_file_count;

#endif
