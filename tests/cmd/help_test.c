#include "cmd/cli/cli.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdlib.h>

#include "cmd/cli/terminal.h"

static void check_width(void *ctx, const char *path, const struct command *command) {
    char *text, *rest;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    if (command)
        help_print_command(out, path, command);
    else
        help_print_overview(out, &command_flotilla);
    cr_assert_eq(fclose(out), 0);
    cr_expect_gt(len, 0, "%s", path);
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        cr_expect_leq(strlen(line), TERMINAL_COLUMNS_MAX, "%s: %s", path, line);
    free(text);
}

/* Examples are not wrapped: whoever writes one breaks its lines. */
Test(help, no_line_of_any_command_is_too_wide) {
    check_width(NULL, "help", NULL);
    command_tree_walk(&command_flotilla, "flotilla", COMMAND_TREE_ALL, check_width, NULL);
}

Test(terminal, colour_is_for_capable_terminals_unless_declined) {
    int terminal = posix_openpt(O_RDWR | O_NOCTTY), file = open("/dev/null", O_WRONLY);
    cr_assert(terminal >= 0 && file >= 0);
    setenv("TERM", "xterm", 1);
    setenv("NO_COLOR", "", 1);
    cr_expect(terminal_takes_colour(terminal));
    cr_expect_not(terminal_takes_colour(file));
    setenv("NO_COLOR", "1", 1);
    cr_expect_not(terminal_takes_colour(terminal));
    unsetenv("NO_COLOR");
    setenv("TERM", "dumb", 1);
    cr_expect_not(terminal_takes_colour(terminal));
}
