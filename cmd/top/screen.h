/* The terminal as a whole screen that is drawn again and again, and put back as it was. Standard
 * output must be a terminal; keys are read when standard input is one, too. */
#ifndef FLOTILLA_CMD_SCREEN_H
#define FLOTILLA_CMD_SCREEN_H

#include <termios.h>

#include "base/slice.h"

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

#endif
