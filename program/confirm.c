#include "program/confirm.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "base/printable.h"
#include "program/common.h"

bool confirm(const char *command, bool yes, const char *format, ...) {
    char sentence[768], answer[16];
    if (yes) return true;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof(sentence), format, arguments); /* cut is better than none */
    va_end(arguments);
    (void)fflush(stdout); /* what the question is about comes before it */
    if (!isatty(STDIN_FILENO)) {
        common_complain_text(command, "%s; nothing was changed: add --yes to proceed", sentence);
        return false;
    }
    struct buf question = {0};
    printable_append_lines(&question, slice_from_text(sentence));
    (void)fprintf(stderr, "%s. Proceed? [y/N] ", buf_text(&question)); /* nobody else to tell */
    buf_done(&question);
    if (fgets(answer, sizeof(answer), stdin) &&
        (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0))
        return true;
    common_complain_text(command, "nothing was changed");
    return false;
}
