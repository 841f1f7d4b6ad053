/* What an output can show. Reads the environment. */
#ifndef FLOTILLA_CMD_TERMINAL_H
#define FLOTILLA_CMD_TERMINAL_H

#include <stdbool.h>
#include <stddef.h>

#define TERMINAL_COLUMNS_MIN 40u
#define TERMINAL_COLUMNS_MAX 100u

/* The width to wrap prose at: that of the terminal, within the two bounds. Elsewhere the most. */
size_t terminal_columns(int fd);
/* It is a terminal that knows escape sequences. */
bool terminal_is_capable(int fd);
/* It is capable, and NO_COLOR is not set (https://no-color.org). */
bool terminal_takes_colour(int fd);

#endif
