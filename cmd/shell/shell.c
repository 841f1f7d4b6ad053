/* `flotilla shell`: the commands of the binary, a line each, with the connection's options given
 * once.
 *
 *   at a terminal   prompt, run, prompt again, whatever became of the command. Ctrl-C reaches the
 *                   command, or drops the line that is being typed.
 *   a script        line by line, up to the first command that fails, or Ctrl-C. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/text/line_reader.h"
#include "cmd/admin/admin.h"
#include "cmd/commands.h"
#include "cmd/shell/shell.h"
#include "program/common.h"
#include "program/key_form.h"
#include "program/signals.h"

#define PROMPT "flotilla> "
#define SCRIPT_LINE_BYTES_MAX (1024u * 1024u)

struct shell_options {
    struct common_options common;
    char *router, *placement, *history_file;
    struct key_form form;
    bool json;
};

#define SHELL_OPTION(name, kind, field, fallback, help) \
    { name, kind, offsetof(struct shell_options, field), fallback, "", 0, 0, help }

static const struct config_option shell_option_table[] = {
    SHELL_OPTION(
        "history-file", CONFIG_PATH, history_file, "~/.flotilla_history",
        "file for the command history, which omits lines that begin with a space; '': no file"),
    SHELL_OPTION("hex", CONFIG_BOOL, form.hex, "false",
                 "read and print keys and values in hexadecimal"),
    KEY_FORM_OPTIONS(struct shell_options, form),
    SHELL_OPTION("json", CONFIG_BOOL, json, "false", "make the commands print JSON"),
    CLIENT_ROUTER_OPTION(offsetof(struct shell_options, router)),
    ADMIN_PLACEMENT(struct shell_options),
    SECURITY_OPTIONS(offsetof(struct shell_options, common.security)),
    LOG_LEVEL_OPTION(offsetof(struct shell_options, common.log_level), "error",
                     "the lowest level that the shell itself logs"),
};

static const struct config_table shell_table = {
    .command = "shell",
    .synopsis = "Runs flotilla commands, one per line, with these options; a password is asked for "
                "only once. Words are quoted as in sh, \\xHH is a byte, and # begins a comment. At "
                "a terminal, Tab completes commands, options and keys, Ctrl-C interrupts the "
                "running command, and `exit` or Ctrl-D exits. Any other input runs as a script, "
                "which stops at the first command that fails and exits with its code.",
    .examples = "  flotilla shell\n"
                "  flotilla shell --router db1:7000 --certs-dir certs --user alice\n"
                "  printf 'put a 1\\nget a\\n' | flotilla shell\n",
    TABLE_OPTIONS(shell_option_table),
};

struct shell {
    const struct command *root;
    const struct shell_options *options;
    bool interactive;
    bool ended; /* by `exit` */
    struct buf error;
};

static volatile sig_atomic_t interrupted;

static void note_interrupt(int number) {
    interrupted = true;
}

/* Without SA_RESTART: a read of the terminal is to return. */
static void catch_interrupts(void) {
    const struct sigaction action = {.sa_handler = note_interrupt};
    ASSERT(sigaction(SIGINT, &action, NULL) == 0);
    signals_unblock();
}

/* ---- a line ---- */

static const char *truth(bool value) {
    return value ? "true" : "false";
}

/* Completion offers keys only as they are. */
static bool encodes_keys(struct key_form form) {
    return form.hex || form.tuple || form.escaped;
}

static int run_command(const struct shell *shell, char *const *words, size_t word_count) {
    const struct shell_options *options = shell->options;
    const struct security_options *security = &options->common.security;
    const struct shell_setting settings[] = {{"router", options->router},
                                             {"placement", options->placement},
                                             {"hex", truth(options->form.hex)},
                                             {"tuple", truth(options->form.tuple)},
                                             {"escaped", truth(options->form.escaped)},
                                             {"json", truth(options->json)},
                                             {"certs-dir", security->certs_dir},
                                             {"user", security->user},
                                             {"insecure", truth(security->insecure)}};
    const struct shell_child child = {.root = shell->root,
                                      .words = words,
                                      .word_count = word_count,
                                      .shell_table = &shell_table,
                                      .settings = settings,
                                      .setting_count = OPTION_COUNT(settings),
                                      .password = security_password(),
                                      .has_input = shell->interactive};
    return shell_child_run(&child);
}

static bool is(const char *word, const char *name) {
    return strcmp(word, name) == 0;
}

/* A mistake of the line itself leaves a sentence in `error`. */
static int run_words(struct shell *shell, const struct shell_words *words) {
    if (words->open_quote) {
        buf_printf(&shell->error, "a %c is not closed; close it on the same line",
                   words->open_quote);
        return CMD_USAGE;
    }
    if (words->count == 0) return CMD_OK;
    const bool is_exit = is(words->words[0], "exit") || is(words->words[0], "quit");
    if (is_exit && words->count > 1 && !is(words->words[1], "0")) {
        buf_printf(&shell->error, "%s takes no exit code", words->words[0]);
        return CMD_USAGE;
    }
    shell->ended = is_exit;
    if (shell->ended) return CMD_OK;
    size_t first = words->count > 1 && is(words->words[0], "flotilla") ? 1 : 0; /* as pasted */
    return run_command(shell, words->words + first, words->count - first);
}

static int run_line(struct shell *shell, struct slice line) {
    struct shell_words words = {0};
    bool sound = shell_words_split(line, &words, &shell->error) == STATUS_OK;
    int exit_code = sound ? run_words(shell, &words) : CMD_USAGE;
    shell_words_done(&words);
    return exit_code;
}

/* ---- where lines come from ---- */

static int converse(struct shell *shell) {
    const struct shell_options *options = shell->options;
    const struct shell_editor_config config = {
        .root = shell->root,
        .history_path = options->history_file,
        .router = encodes_keys(options->form) ? NULL : options->router};
    printf("flotilla %s at %s. `help` lists the commands, Tab completes, Ctrl-D exits.\n",
           common_version(), options->router);
    shell_editor_open(&config);
    while (!shell->ended) {
        interrupted = false;
        char *line = shell_editor_read(PROMPT);
        if (line && !interrupted)
            (void)run_line(shell, slice_from_text(line)); /* a command tells its failure */
        if (shell->error.len > 0) common_complain("shell", &shell->error);
        if (interrupted || !line) putchar('\n');
        if (!interrupted && !line) shell->ended = true;
        buf_clear(&shell->error);
        free(line);
    }
    shell_editor_close();
    return CMD_OK;
}

static int run_script(struct shell *shell) {
    struct line_reader reader = {.fd = STDIN_FILENO, .line_bytes_max = SCRIPT_LINE_BYTES_MAX};
    int exit_code = CMD_OK;
    uint64_t number = 0;
    while (exit_code == CMD_OK && !shell->ended && !interrupted) {
        struct slice line;
        number = reader.number + 1;
        enum status status = line_reader_next(&reader, &shell->error, &line);
        if (interrupted) break; /* so was its writer, perhaps in the middle of this line */
        if (status == STATUS_OK)
            exit_code = run_line(shell, line);
        else if (status == STATUS_NOT_FOUND)
            shell->ended = true;
        else if (status != STATUS_BUSY)
            exit_code = CMD_USAGE;
    }
    line_reader_done(&reader);
    if (exit_code == CMD_OK && !interrupted) return CMD_OK;
    if (shell->error.len == 0)
        buf_printf(&shell->error, "%s", interrupted ? "interrupted" : "the command failed");
    common_complain_text("shell", "line %" PRIu64 ": %s; the lines after it were not run", number,
                         (const char *)shell->error.data);
    return exit_code == CMD_OK ? CMD_FAILED : exit_code;
}

static int cmd_shell(const struct command_args *args) {
    struct shell_options options = {0};
    shell_editor_choose_locale();
    int exit_code = common_load(&shell_table, args, &options, &options.common);
    if (exit_code != COMMON_GO_ON) return exit_code;
    struct shell shell = {
        .root = args->root, .options = &options, .interactive = isatty(STDIN_FILENO)};
    catch_interrupts();
    exit_code = shell.interactive ? converse(&shell) : run_script(&shell);
    buf_done(&shell.error);
    config_free_values(&shell_table, &options);
    return exit_code;
}

const struct command command_shell = {
    .name = "shell",
    .help = "run commands at a prompt, with history and completion",
    .run = cmd_shell,
    .table = &shell_table,
};
