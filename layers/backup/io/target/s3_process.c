#include "layers/backup/io/target/s3_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"

#define RUN_US_MAX 30000000u
#define POLL_US 10000u

struct child {
    pid_t pid;
    int output_fd;
    int wait_status;
    bool ended;
    struct secret output;
};

/* The child gets ordinary signal handling, and a process group that can be ended as a whole. */
static void init_attributes(posix_spawnattr_t *attributes) {
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    ASSERT(posix_spawnattr_init(attributes) == 0);
    ASSERT(posix_spawnattr_setsigmask(attributes, &none) == 0);
    ASSERT(posix_spawnattr_setsigdefault(attributes, &all) == 0);
    ASSERT(posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                                    POSIX_SPAWN_SETSID) == 0);
}

/* Returns an errno, or 0. */
static int spawn(struct child *child, const char *command) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return errno;
    child->output_fd = ends[0];
    ASSERT(fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0);
    posix_spawnattr_t attributes;
    init_attributes(&attributes);
    posix_spawn_file_actions_t actions;
    ASSERT(posix_spawn_file_actions_init(&actions) == 0);
    ASSERT(posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO) == 0);
    ASSERT(posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0) == 0);
    ASSERT(posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1) == 0);
    char shell[] = "/bin/sh", option[] = "-c";
    char *const arguments[] = {shell, option, (char *)command, NULL};
    const int cause = posix_spawn(&child->pid, shell, &actions, &attributes, arguments, environ);
    ASSERT(posix_spawn_file_actions_destroy(&actions) == 0);
    ASSERT(posix_spawnattr_destroy(&attributes) == 0);
    (void)close(ends[1]); /* never written to */
    return cause;
}

/* Waits for the command, not for the end of its output, which a daemon of its may keep open.
 * Returns what went wrong, or NULL. */
static const char *collect(struct child *child, const _Atomic bool *cancelled) {
    const uint64_t deadline_us = clock_monotonic_us(clock_system()) + RUN_US_MAX;
    struct secret *output = &child->output;
    for (output->len = 0; !child->ended;) {
        if (*cancelled || clock_monotonic_us(clock_system()) > deadline_us)
            return "did not finish in time";
        usleep(POLL_US);
        /* This fails only if SIGCHLD is ignored and the child is gone. Its output decides then. */
        child->ended = waitpid(child->pid, &child->wait_status, WNOHANG) != 0;
        const ssize_t len =
            read(child->output_fd, output->data + output->len, output->cap - output->len);
        if (len < 0 && errno != EAGAIN) return "could not be read";
        if (len > 0) output->len += (size_t)len;
        if (output->len == output->cap) return "printed too much";
    }
    return WIFSIGNALED(child->wait_status) ? "was killed" : NULL;
}

static bool run(struct child *child, const char *command, const _Atomic bool *cancelled,
                struct buf *error) {
    const int cause = spawn(child, command);
    if (cause != 0) {
        buf_printf(error, "cannot start credential_process: %s", strerror(cause));
        return false;
    }
    const char *problem = collect(child, cancelled);
    if (!child->ended && kill(-child->pid, SIGKILL) == 0)
        (void)TEMP_FAILURE_RETRY(waitpid(child->pid, NULL, 0)); /* only reaps it */
    if (!problem && child->wait_status == 0) return true;
    if (problem)
        buf_printf(error, "credential_process %s", problem);
    else
        buf_printf(error, "credential_process exited with %d", WEXITSTATUS(child->wait_status));
    buf_printf(error, "; try its command in a shell");
    return false;
}

enum status backup_s3_process_run(const char *command, const _Atomic bool *cancelled,
                                  struct buf *error,
                                  struct backup_s3_credentials *ret_credentials) {
    struct child child = {.output_fd = -1, .output = secret_make(SECRET_FILE_BYTES_MAX)};
    enum status status = STATUS_IO;
    if (run(&child, command, cancelled, error)) {
        status = backup_s3_credentials_from_json(slice_from_secret(&child.output), error,
                                                 ret_credentials);
        if (status != STATUS_OK) buf_printf(error, " in the output of credential_process");
    }
    if (child.output_fd >= 0) (void)close(child.output_fd); /* only read from */
    secret_done(&child.output);
    return status;
}
