/* Output that may hold keys, names or a server's words. */
#ifndef FLOTILLA_CMD_ADMIN_PRINT_H
#define FLOTILLA_CMD_ADMIN_PRINT_H

#include <stdio.h>

#include "base/slice.h"

/* Both escape what a terminal would obey, except line feeds and tabs (base/printable.h). */
void admin_write(FILE *stream, struct slice lines);
void admin_printf(FILE *stream, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
