#include "cmd/cli/terminal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

size_t terminal_columns(int fd) {
    struct winsize size;
    if (ioctl(fd, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return TERMINAL_COLUMNS_MAX;
    if (size.ws_col < TERMINAL_COLUMNS_MIN) return TERMINAL_COLUMNS_MIN;
    return size.ws_col < TERMINAL_COLUMNS_MAX ? size.ws_col : TERMINAL_COLUMNS_MAX;
}

bool terminal_is_capable(int fd) {
    const char *kind = getenv("TERM");
    return isatty(fd) && kind && kind[0] && strcmp(kind, "dumb") != 0;
}

bool terminal_takes_colour(int fd) {
    const char *no_colour = getenv("NO_COLOR");
    return terminal_is_capable(fd) && !(no_colour && no_colour[0]);
}
