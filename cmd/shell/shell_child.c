#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/config/config_names.h"
#include "base/containers/arena.h"
#include "cmd/cli/cli.h"
#include "cmd/shell/shell.h"
#include "program/common.h"
#include "program/signals.h"

#define EXIT_CODE_OF_SIGNAL 128
#define EXIT_CODE_NOT_STARTED 127

struct launch {
    const struct shell_child *child;
    struct arena arena;
    char **argv;
    size_t argc;
    int password_fd; /* -1: none */
};

static void add_argument(struct launch *launch, const char *text) {
    launch->argv[launch->argc++] = arena_copy_text(&launch->arena, slice_from_text(text));
}

static void add_option(struct launch *launch, const char *name, const char *value) {
    struct buf flag = {0};
    buf_printf(&flag, "--%s=%s", name, value);
    add_argument(launch, (const char *)flag.data);
    buf_done(&flag);
}

static bool shares_option(const struct shell_child *child, const struct command *command,
                          const char *name) {
    if (!command->table) return false;
    const struct config_option *own = config_find_option(child->shell_table, slice_from_text(name));
    const struct config_option *other = config_find_option(command->table, slice_from_text(name));
    /* What the shell may have from its environment must not change a command that ignores that. */
    if (other && other->flag_only && !own->flag_only) return false;
    return other && other->default_text && strcmp(other->default_text, own->default_text) == 0;
}

/* Then the shell's password is not the one that is wanted. */
static bool names_a_user(const struct shell_child *child) {
    for (size_t i = 0; i < child->word_count; i++)
        if (strcmp(child->words[i], "--user") == 0 ||
            strstr(child->words[i], "--user=") == child->words[i])
            return true;
    return false;
}

/* False with errno. */
static bool add_password(struct launch *launch) {
    struct slice password = launch->child->password;
    int ends[2];
    char path[32];
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return false;
    launch->password_fd = ends[0];
    bool written = write(ends[1], password.data, password.len) == (ssize_t)password.len;
    snprintf(path, sizeof(path), "/dev/fd/%d", ends[0]);
    add_option(launch, "password-file", path);
    return close(ends[1]) == 0 && written;
}

/* flotilla, the command's name, the settings, the rest of what was typed. False with errno. */
static bool build_arguments(struct launch *launch) {
    const struct shell_child *child = launch->child;
    size_t named, most = child->word_count + child->setting_count + 3;
    const struct command *command =
        command_tree_find(child->root, child->words, child->word_count, &named);
    launch->argv = ARENA_NEW_ARRAY(&launch->arena, char *, most);
    add_argument(launch, "flotilla");
    for (size_t i = 0; i < named; i++)
        add_argument(launch, child->words[i]);
    for (size_t i = 0; i < child->setting_count; i++)
        if (shares_option(child, command, child->settings[i].name))
            add_option(launch, child->settings[i].name, child->settings[i].value);
    if (child->password.len > 0 && shares_option(child, command, "password-file") &&
        !names_a_user(child) && !add_password(launch))
        return false;
    for (size_t i = named; i < child->word_count; i++)
        add_argument(launch, child->words[i]);
    launch->argv[launch->argc] = NULL;
    return true;
}

/* Only async-signal-safe calls. An input that is empty would pass for an empty value, so it is one
 * that cannot be read. */
static _Noreturn void become(const struct launch *launch, pid_t parent) {
    bool ready = signal(SIGINT, SIG_DFL) != SIG_ERR && prctl(PR_SET_PDEATHSIG, SIGTERM) == 0;
    signals_restore_in_child();
    if (launch->password_fd >= 0) ready = ready && fcntl(launch->password_fd, F_SETFD, 0) == 0;
    if (!launch->child->has_input)
        ready = ready && dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDIN_FILENO) >= 0;
    if (ready && getppid() == parent) execv("/proc/self/exe", launch->argv);
    _exit(EXIT_CODE_NOT_STARTED);
}

static int wait_for(pid_t pid) {
    int status;
    while (waitpid(pid, &status, 0) != pid)
        ASSERT(errno == EINTR);
    if (WIFEXITED(status)) return WEXITSTATUS(status);
    if (WTERMSIG(status) != SIGINT)
        common_complain_text("shell", "the command was killed: %s", strsignal(WTERMSIG(status)));
    return EXIT_CODE_OF_SIGNAL + WTERMSIG(status);
}

int shell_child_run(const struct shell_child *child) {
    struct launch launch = {.child = child, .password_fd = -1};
    pid_t parent = getpid(), pid = build_arguments(&launch) ? fork() : -1;
    if (pid == 0) become(&launch, parent);
    if (pid < 0) common_complain_text("shell", "cannot start the command: %m");
    if (launch.password_fd >= 0) (void)close(launch.password_fd); /* the reading end */
    arena_done(&launch.arena);
    int exit_code = pid < 0 ? CMD_FAILED : wait_for(pid);
    if (exit_code == EXIT_CODE_NOT_STARTED)
        common_complain_text("shell", "cannot run the command; an argument may be too long for the "
                                      "system: pass a large value with --value-file");
    return exit_code;
}
