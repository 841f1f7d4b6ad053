#include <editline/readline.h>
#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "cmd/shell/shell.h"
#include "program/common.h"
#include "program/signals.h"

/* libedit's callbacks have no context. */
static struct {
    const char *router;
    struct buf history_path; /* empty: none */
    const struct command *root;
} editor;

/* ---- history ---- */

static void give_up_history(const char *why) {
    common_complain_text("shell", "the history is not kept: %s: %s; choose another --history-file",
                         (const char *)editor.history_path.data, why);
    buf_done(&editor.history_path);
}

/* Lines hold keys and values, so the file is its owner's alone. A file that holds something else
 * is left as it is. */
static void load_history(void) {
    const char *path = (const char *)editor.history_path.data;
    struct stat file;
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0 || fstat(fd, &file) != 0)
        give_up_history(strerror(errno));
    else if (!S_ISREG(file.st_mode) || (file.st_size > 0 && read_history(path) != 0))
        give_up_history("it is not a history file");
    else if (fchmod(fd, S_IRUSR | S_IWUSR) != 0)
        give_up_history("it cannot be made private");
    if (fd >= 0) (void)close(fd); /* nothing was written */
}

static void remember(const char *line) {
    if (line[0] == 0 || line[0] == ' ') return;
    add_history(line);
    if (editor.history_path.len == 0) return;
    int error = write_history((const char *)editor.history_path.data);
    if (error != 0) give_up_history(strerror(error));
}

/* ---- completion ---- */

/* libedit frees with free(3). */
static char *join(const char *typed, const struct buf *rest) {
    char *joined;
    if (asprintf(&joined, "%s%s", typed, (const char *)rest->data) < 0) fatal("out of memory");
    return joined;
}

/* What replaces `typed`, then the alternatives if there are several, then NULL. */
static char **make_matches(const char *typed, const struct shell_completion *completion) {
    char **matches = calloc(completion->count + 2, sizeof(matches[0]));
    if (!matches) fatal("out of memory");
    bool several = completion->count > 1;
    matches[0] = join(typed, several ? &completion->shared : &completion->each[0]);
    for (size_t i = 0; several && i < completion->count; i++)
        matches[1 + i] = join(typed, &completion->each[i]);
    return matches;
}

/* During a completion libedit counts rl_point in characters. */
static struct slice line_before_cursor(void) {
    size_t len = 0;
    int step;
    for (int i = 0; i < rl_point && (step = mblen(rl_line_buffer + len, MB_CUR_MAX)) > 0; i++)
        len += (size_t)step;
    return slice_make(rl_line_buffer, len);
}

static char **on_tab(const char *typed, int start, int end) {
    struct shell_completion completion = {0};
    signals_block(); /* the threads that gRPC starts must not take Ctrl-C */
    shell_complete(editor.root, line_before_cursor(), editor.router, &completion);
    signals_unblock();
    char **matches = completion.count > 0 ? make_matches(typed, &completion) : NULL;
    rl_attempted_completion_over = !completion.wants_file;
    shell_completion_done(&completion);
    return matches;
}

/* ---- the editor ---- */

void shell_editor_choose_locale(void) {
    if (!setlocale(LC_CTYPE, "") || MB_CUR_MAX == 1)
        (void)setlocale(LC_CTYPE, "C.UTF-8"); /* without it, \xHH still gives any byte */
}

void shell_editor_open(const struct shell_editor_config *config) {
    static char blank[] = " ";
    editor.root = config->root;
    editor.router = config->router;
    rl_readline_name = "flotilla"; /* for ~/.editrc */
    rl_basic_word_break_characters = rl_completer_word_break_characters = blank;
    rl_attempted_completion_function = on_tab;
    rl_completion_query_items = SHELL_COMPLETE_KEYS_MAX + 1;
    using_history();
    stifle_history(SHELL_EDITOR_HISTORY_LINES);
    const char *path = config->history_path, *home = getenv("HOME");
    bool at_home = home && strncmp(path, "~/", 2) == 0;
    buf_printf(&editor.history_path, "%s%s", at_home ? home : "", at_home ? path + 1 : path);
    if (editor.history_path.len > 0) load_history();
}

char *shell_editor_read(const char *prompt) {
    char *line = readline(prompt);
    if (line) remember(line);
    return line;
}

void shell_editor_close(void) {
    clear_history();
    buf_done(&editor.history_path);
}
