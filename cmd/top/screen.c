#include "cmd/top/top.h"

#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* The alternate screen, no cursor, and no wrapping of long lines; and back. */
#define ENTER "\033[?1049h\033[?25l\033[?7l"
#define LEAVE "\033[0m\033[?7h\033[?25h\033[?1049l"
#define CLEAR_LINE "\033[0m\033[2K"
#define CLEAR_BELOW "\033[J"

static void flush(void) {
    (void)fflush(stdout); /* nobody to tell when the terminal is gone */
}

void screen_enter(struct screen *screen) {
    *screen = (struct screen){.size = {.lines = 24, .columns = 80}};
    if (tcgetattr(STDIN_FILENO, &screen->saved) == 0) {
        struct termios keys = screen->saved;
        keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
        keys.c_cc[VMIN] = keys.c_cc[VTIME] = 0;
        /* Their signals would leave the terminal as it is now. */
        keys.c_cc[VSUSP] = keys.c_cc[VQUIT] = _POSIX_VDISABLE;
        screen->reads_keys = tcsetattr(STDIN_FILENO, TCSANOW, &keys) == 0;
    }
    (void)screen_resized(screen); /* there is nothing to draw again yet */
    printf(ENTER);
    flush();
}

void screen_leave(const struct screen *screen) {
    printf(LEAVE);
    flush();
    if (screen->reads_keys)
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &screen->saved); /* else the terminal is gone */
}

bool screen_resized(struct screen *screen) {
    struct winsize now;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &now) != 0 || now.ws_row == 0) return false;
    bool changed = now.ws_row != screen->size.lines || now.ws_col != screen->size.columns;
    screen->size = (struct screen_size){.lines = now.ws_row, .columns = now.ws_col};
    return changed;
}

void screen_draw(const struct screen *screen, struct slice lines) {
    const char *at = (const char *)lines.data, *end = at + lines.len;
    uint32_t line = 1;
    for (; at < end && line <= screen->size.lines; line++) {
        const char *line_end = memchr(at, '\n', (size_t)(end - at));
        int len =
            (int)top_fitting_bytes(slice_make(at, (size_t)(line_end - at)), screen->size.columns);
        printf("\033[%u;1H" CLEAR_LINE "%.*s", line, len, at);
        at = line_end + 1;
    }
    if (line <= screen->size.lines) printf("\033[%u;1H" CLEAR_BELOW, line);
    flush();
}

char screen_key(const struct screen *screen) {
    char key = 0;
    if (!screen->reads_keys || read(STDIN_FILENO, &key, 1) != 1) return 0;
    return key;
}
