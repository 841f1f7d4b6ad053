/* How far a long command is, on standard error: at a terminal one line that is rewritten, elsewhere
 * a line now and then. A command that ends soon shows none. */
#ifndef FLOTILLA_CMD_PROGRESS_H
#define FLOTILLA_CMD_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct progress {
    const char *verb; /* "imported" */
    /* Kept by the owner. */
    uint64_t rows, bytes;
    uint64_t total_bytes; /* 0: unknown */

    uint64_t began_us, shown_us;
    bool in_place;
};

void progress_init(struct progress *progress, const char *verb);
void progress_show(struct progress *progress); /* if it is time to */
/* The sum, always: "imported 7 rows, 0.1 MiB in 0.2 s". */
void progress_finish(const struct progress *progress);

#endif
