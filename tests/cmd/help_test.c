#include "cmd/help.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "cmd/terminal.h"

static void check_width(void *ctx, const char *path, const struct command *command) {
    char *text, *rest;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    if (command)
        help_print_command(out, command);
    else
        help_print_overview(out);
    cr_assert_eq(fclose(out), 0);
    cr_expect_gt(len, 0, "%s", path);
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        cr_expect_leq(strlen(line), TERMINAL_COLUMNS_MAX, "%s: %s", path, line);
    free(text);
}

/* Examples are not wrapped: whoever writes one breaks its lines. */
Test(help, no_line_of_any_command_is_too_wide) {
    check_width(NULL, "help", NULL);
    commands_walk(commands, "", check_width, NULL);
}
