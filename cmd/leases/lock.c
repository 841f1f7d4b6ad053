/* `flotilla lock`: runs a command while it holds a key under a lease. If a renewal fails, the
 * command gets SIGTERM, and SIGKILL after 7/8 of the time to live. If the key is gone, SIGKILL
 * follows within GRACE_US. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/numbers.h"
#include "base/printable.h"
#include "cmd/leases/holder.h"
#include "program/signals.h"
#include "program/stop_deadline.h"

#define EXIT_NOT_RUN 127
#define GRACE_US 1000000U
#define TOKEN_VARIABLE "LOCK_TOKEN="

struct lock_options {
    struct kv_options kv;
    char *ttl, *value;
    bool wait;
};

struct lock {
    const struct lock_options *options;
    struct holder holder;
    pid_t child;
    bool own_group; /* not at a terminal, which only the foreground group may read */
};

static char **environment_with_token(struct arena *arena, uint64_t token) {
    size_t count = 0;
    while (environ[count])
        count++;
    char **variables = ARENA_NEW_ARRAY(arena, char *, count + 2), **next = variables;
    for (size_t i = 0; i < count; i++)
        if (strncmp(environ[i], TOKEN_VARIABLE, strlen(TOKEN_VARIABLE)) != 0) *next++ = environ[i];
    struct buf text = {0};
    buf_printf(&text, TOKEN_VARIABLE "%" PRIu64, token);
    *next++ = arena_copy_text(arena, slice_from_buf(&text));
    *next = NULL;
    buf_done(&text);
    return variables;
}

/* The child of a threaded process may neither allocate nor lock, so it only writes. */
static void say_not_run(const char *program) {
    const char *why = errno == ENOENT ? ": no such command\n" : ": cannot be run\n";
    const char *const parts[] = {"flotilla lock: ", program, why};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        if (write(STDERR_FILENO, parts[i], strlen(parts[i])) < 0) return;
}

static bool start_child(struct lock *lock) {
    const struct config_list *operands = &lock->options->kv.operands;
    struct arena arena = {0};
    char **variables = environment_with_token(&arena, lock->holder.token);
    char **words = ARENA_NEW_ARRAY(&arena, char *, operands->count);
    for (size_t i = 1; i < operands->count; i++)
        words[i - 1] = arena_copy_text(&arena, slice_from_text(operands->items[i].text));
    words[operands->count - 1] = NULL;
    lock->own_group = !isatty(STDIN_FILENO);
    struct buf shown = {0};
    printable_append(&shown, slice_from_text(words[0]));
    const char *program = buf_text(&shown);
    pid_t parent = getpid();
    lock->child = fork();
    if (lock->child == 0) {
        signals_restore_in_child();
        if ((!lock->own_group || setpgid(0, 0) == 0) && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
            getppid() == parent)
            execvpe(words[0], words, variables);
        say_not_run(program);
        _exit(EXIT_NOT_RUN);
    }
    if (lock->child < 0)
        common_complain_text("lock", "cannot start the command: %m");
    else if (lock->own_group)
        (void)setpgid(lock->child, lock->child); /* fails if the child was first */
    buf_done(&shown);
    arena_done(&arena);
    return lock->child > 0;
}

static void signal_child(const struct lock *lock, int number) {
    (void)kill(lock->own_group ? -lock->child : lock->child, number); /* it may have ended */
}

/* Leaves it unreaped, so that its id stays ours. */
static bool child_runs(const struct lock *lock) {
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)lock->child, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           info.si_pid == 0;
}

static void stop_child(struct lock *lock) {
    struct holder *holder = &lock->holder;
    uint64_t kill_us = holder->renewed_us + holder->ttl_us / 8 * 7;
    signal_child(lock, SIGTERM);
    while (child_runs(lock) && lease_now_us() < kill_us) {
        if (holder->gone) kill_us = min_u64(kill_us, lease_now_us() + GRACE_US);
        lease_pause(&holder->asker, HOLDER_LOOK_US);
    }
    signal_child(lock, SIGKILL);
    const char *why = holder->gone ? "was deleted or replaced" : "could not be renewed";
    if (holder->was_ended) why = "has lost its watch, which an operator has ended";
    common_complain_text("lock", "the lock %s, so the command was stopped", why);
}

/* While a renewal waited in vain, but before the lease could expire. */
static bool ended_in_time(const struct lock *lock) {
    return !lock->holder.gone && !child_runs(lock) &&
           lease_now_us() < lock->holder.renewed_us + lock->holder.ttl_us;
}

static int supervise(struct lock *lock) {
    bool lost = false, passed_on = false;
    while (!lost && child_runs(lock)) {
        if (!passed_on && kv_signalled(lock->holder.asker.session)) {
            signal_child(lock, SIGTERM);
            passed_on = true;
        }
        lease_pause(&lock->holder.asker, HOLDER_LOOK_US);
        lost = holder_keep(&lock->holder) != CMD_OK && !ended_in_time(lock);
    }
    if (lost) stop_child(lock);
    int status = 0;
    if (waitpid(lock->child, &status, 0) < 0) {
        common_complain_text("lock", "cannot learn how the command ended: %m");
        return CMD_UNKNOWN;
    }
    if (lost) return HOLDER_EXIT_LOST;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static int run_locked(struct kv_session *session, const struct lock_options *options,
                      struct slice key) {
    struct lock lock = {.options = options,
                        .holder = {.asker = lease_asker_make(session, "lock"),
                                   .key = key,
                                   .value = slice_from_text(options->value)}};
    int exit_code = holder_acquire(&lock.holder, options->ttl, options->wait);
    /* The command decides how long it takes to stop, and needs the lock until then. */
    stop_deadline_suspend(exit_code == CMD_OK);
    if (exit_code == CMD_OK) exit_code = start_child(&lock) ? supervise(&lock) : EXIT_NOT_RUN;
    stop_deadline_suspend(false);
    holder_end(&lock.holder);
    return exit_code;
}

static int run(struct kv_session *session, void *target) {
    const struct lock_options *options = target;
    struct buf key = {0};
    int exit_code = CMD_USAGE;
    if (kv_bytes(session, "the key", options->kv.operands.items[0].text, &key))
        exit_code = run_locked(session, options, slice_from_buf(&key));
    buf_done(&key);
    return exit_code;
}

#define OPTION(...) OPTION_OF(struct lock_options, __VA_ARGS__)

static const struct config_option lock_option_table[] = {
    OPTION("ttl", CONFIG_DURATION, ttl, "10s", "", 0, 0,
           "how long the lock outlives a holder that has died"),
    OPTION("value", CONFIG_TEXT, value, "", "", 0, 0, "the key's value, such as the holder's name"),
    OPTION("wait", CONFIG_BOOL, wait, "true", "", 0, 0,
           "wait while the lock is held; otherwise exit with 1"),
    KEY_FORM_OPTIONS(struct lock_options, kv),
    KV_CONNECTION(struct lock_options),
};

static const struct config_table lock_table = {
    .command = "lock",
    .synopsis = "Waits until KEY is absent, creates it under a lease, runs COMMAND and deletes "
                "KEY. COMMAND finds a fencing token in LOCK_TOKEN: a write with the guard 'version "
                "KEY TOKEN' succeeds only while the lock is held. Exits with COMMAND's exit code, "
                "or with 75 if the lock was lost and COMMAND was stopped.",
    .examples = "  flotilla lock locks/report -- make report\n"
                "  flotilla lock leader --value host-a -- ./scheduler\n",
    TABLE_OPTIONS(lock_option_table),
    .operands = "KEY -- COMMAND...",
    .operands_offset = offsetof(struct lock_options, kv.operands),
    .operands_min = 2,
    .operands_max = 10000,
};

static int cmd_lock(const struct command_args *args) {
    struct lock_options options = {0};
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_lock = {.name = "lock",
                                     .help = "run a command while holding a lock",
                                     .run = cmd_lock,
                                     .table = &lock_table};
