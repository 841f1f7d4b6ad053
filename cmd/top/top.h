/* The parts of `flotilla top`, file by file. */
#ifndef FLOTILLA_CMD_TOP_TOP_H
#define FLOTILLA_CMD_TOP_TOP_H

#include <termios.h>

#include "base/json.h"
#include "base/slice.h"

/* screen.c: the terminal as a whole screen that is drawn again and again, and put back as it was.
 * Standard output must be a terminal; keys are read when standard input is one, too. */

struct screen {
    bool reads_keys;
    struct termios saved;
    struct screen_size {
        uint32_t lines, columns;
    } size;
};

void screen_enter(struct screen *screen);
void screen_leave(const struct screen *screen);
/* Renews `size`. True: it has changed. */
bool screen_resized(struct screen *screen);
/* Lines that end with a newline; what does not fit is cut off. */
void screen_draw(const struct screen *screen, struct slice lines);
/* The next key that was typed; 0: none. Does not wait. */
char screen_key(const struct screen *screen);

/* top_frame.c: one frame of `flotilla top`, as lines of text. */

struct top_style {
    bool colour;
    uint32_t nodes_max; /* that are listed */
};

/* `figures` has answers of the console (docs/console.md) as overview, nodes, ranges and heat_map.
 * All but the first may be missing. */
void top_print_frame(const cJSON *figures, struct top_style style, struct buf *out);

#endif
