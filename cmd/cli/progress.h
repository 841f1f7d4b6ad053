/* How far a long command is, on standard error: at a terminal one line that is rewritten, elsewhere
 * a line now and then. A command that ends soon shows none.
 *
 *   copied 90000 rows, 24.0 MiB in 2.0 s (12 %), 12.0 MiB/s, 15 s left */
#ifndef FLOTILLA_CMD_CLI_PROGRESS_H
#define FLOTILLA_CMD_CLI_PROGRESS_H

#include "base/slice.h"

/* What the command had done at some time. */
struct progress_mark {
    uint64_t at_us, bytes, done;
};

struct progress {
    const char *verb; /* "imported" */
    const char *noun; /* "row", unless the owner changes it */
    /* Kept by the owner. They may begin with what an earlier run has done. */
    uint64_t rows, bytes;
    uint64_t total_bytes;        /* 0: unknown */
    uint64_t parts, total_parts; /* any other measure, if the bytes are unknown; 0: none */

    uint64_t began_us, shown_us;
    struct progress_mark first; /* the rate counts from here; zeroed until something is done */
    bool in_place;
};

struct size_text {
    char text[32];
};

/* "512 B", "3.4 KiB" or "1200.0 MiB". */
struct size_text size_format(uint64_t bytes);

void progress_init(struct progress *progress, const char *verb);
/* For a command that learns only how many parts are left. 0: unknown at the moment. */
void progress_note_left(struct progress *progress, uint64_t parts_left);
void progress_show(struct progress *progress); /* if it is time to; call it at every step */
/* The sum, always: "imported 7 rows, 1.5 KiB in 0.2 s". */
void progress_finish(const struct progress *progress);
void progress_erase(const struct progress *progress); /* for a command that ends without a sum */

/* Appends what follows the counts while the command runs: its share, rate and time left. */
void progress_append_outlook(struct buf *line, const struct progress *progress, uint64_t now_us);

#endif
