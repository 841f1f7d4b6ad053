/* What an output can show. Reads the environment. */
#ifndef FLOTILLA_CMD_TERMINAL_H
#define FLOTILLA_CMD_TERMINAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TERMINAL_COLUMNS_MIN 40u
#define TERMINAL_COLUMNS_MAX 100u

/* The width to wrap prose at: that of the terminal, within the two bounds. Elsewhere the most. */
size_t terminal_columns(int fd);
/* It is a terminal that knows escape sequences. */
bool terminal_is_capable(int fd);
/* It is capable, and NO_COLOR is not set (https://no-color.org). */
bool terminal_takes_colour(int fd);

/* progress.c: how far a long command is, on standard error: at a terminal one line that is
 * rewritten, elsewhere a line now and then. A command that ends soon shows none. */

struct progress {
    const char *verb; /* "imported" */
    /* Kept by the owner. */
    uint64_t rows, bytes;
    uint64_t total_bytes; /* 0: unknown */

    uint64_t began_us, shown_us;
    bool in_place;
};

struct size_text {
    char text[32];
};

/* "512 B", "3.4 KiB" or "1200.0 MiB". */
struct size_text size_format(uint64_t bytes);

void progress_init(struct progress *progress, const char *verb);
void progress_show(struct progress *progress); /* if it is time to */
/* The sum, always: "imported 7 rows, 1.5 KiB in 0.2 s". */
void progress_finish(const struct progress *progress);

#endif
