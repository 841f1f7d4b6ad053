/* `flotilla lock`: runs a command while it holds a key under a lease.
 *
 * The lease lasts for at least its time to live from when the last successful renewal was sent.
 * Of that time, the next renewal begins after 1/4 and may take until 3/4. If it fails, the command
 * gets SIGTERM, and SIGKILL at 7/8. */
#include <inttypes.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/leases/ask.h"
#include "cmd/signals.h"

#define LOOK_US 100000U
#define CHILD_LOOK_US 20000U
#define EXIT_LOST 75 /* EX_TEMPFAIL */
#define EXIT_NOT_RUN 127

struct lock_options {
    struct kv_options kv;
    char *ttl, *value;
    bool wait;
};

struct lock {
    const struct lock_options *options;
    struct lease_asker asker;
    struct slice key;
    int64_t lease;
    uint64_t ttl_us, renewed_us;
    uint64_t token; /* the key's version; 0: not held yet */
    pid_t child;
    bool own_group; /* not at a terminal, which only the foreground group may read */
};

static int renew_if_due(struct lock *lock) {
    uint64_t now_us = lease_now_us(), last_us = lock->renewed_us + lock->ttl_us / 4 * 3;
    if (now_us < lock->renewed_us + lock->ttl_us / 4) return CMD_OK;
    bool runs = lock->child > 0;
    if (runs && now_us >= last_us) return CMD_UNAVAILABLE;
    const struct lease_question question = {.method = LEASE_METHOD("RenewLease"),
                                            .id = lock->lease,
                                            .despite_signal = runs,
                                            .timeout_us = runs ? last_us - now_us : 0};
    int exit_code = lease_demand(&lock->asker, "lease", question);
    if (exit_code == CMD_OK) lock->renewed_us = now_us;
    return exit_code;
}

static void on_read(void *ctx, const struct router_reply *reply) {
    *(bool *)ctx = reply->row_count > 0 && reply->rows[0].version != 0;
}

/* Reads first, so that waiting writes nothing. */
static int try_to_take(struct lock *lock) {
    bool taken = false;
    struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &lock->key};
    int exit_code = kv_read(lock->asker.session, &get, on_read, &taken);
    if (exit_code != CMD_OK || taken) return exit_code;
    const struct library_request_id id = library_request_id_new();
    struct txn_guard guard = {.kind = TXN_GUARD_ABSENT, .key = lock->key};
    struct txn_op put = {
        .kind = TXN_OP_PUT, .key = lock->key, .value = slice_from_text(lock->options->value)};
    const struct txn_command command = {.request_id = slice_from_text(id.text),
                                        .guard_count = 1,
                                        .guards = &guard,
                                        .op_count = 1,
                                        .ops = &put};
    const struct lease_question question = {
        .method = LEASE_METHOD("WriteWithLease"), .id = lock->lease, .command = &command};
    exit_code = lease_ask(&lock->asker, question);
    const struct kv_lease_answer *answer = lock->asker.answer;
    if (exit_code == CMD_OK && answer->result == LEASE_DONE && answer->write)
        lock->token = answer->write->version;
    return exit_code;
}

static int acquire(struct lock *lock) {
    for (;;) {
        int exit_code = lock->token == 0 ? try_to_take(lock) : CMD_OK;
        if (exit_code == CMD_OK) exit_code = renew_if_due(lock);
        if (exit_code != CMD_OK) return exit_code;
        if (kv_signalled(lock->asker.session)) return CMD_UNAVAILABLE;
        if (lock->token != 0) { /* a slow renewal may be out of date when it is answered */
            if (lease_now_us() < lock->renewed_us + lock->ttl_us / 2) return CMD_OK;
        } else if (lock->options->wait) {
            lease_pause(&lock->asker, LOOK_US);
        } else {
            common_complain_text("lock", "the lock is held");
            return CMD_FAILED;
        }
    }
}

/* Through env(1), which sets the variable, searches PATH and explains a failure. A child of a
 * threaded process could do none of that safely. */
static bool start_child(struct lock *lock) {
    const struct config_list *operands = &lock->options->kv.operands;
    struct arena arena = {0};
    struct buf token = {0};
    buf_printf(&token, "LOCK_TOKEN=%" PRIu64, lock->token);
    char **words = ARENA_NEW_ARRAY(&arena, char *, operands->count + 2);
    words[0] = arena_copy_text(&arena, SLICE_LITERAL("/usr/bin/env"));
    words[1] = arena_copy_text(&arena, slice_from_buf(&token));
    for (size_t i = 1; i < operands->count; i++)
        words[i + 1] = arena_copy_text(&arena, slice_from_text(operands->items[i].text));
    words[operands->count + 1] = NULL;
    lock->own_group = !isatty(STDIN_FILENO);
    pid_t parent = getpid();
    lock->child = fork();
    if (lock->child == 0) {
        signals_restore_in_child();
        if ((!lock->own_group || setpgid(0, 0) == 0) && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
            getppid() == parent)
            execv(words[0], words);
        _exit(EXIT_NOT_RUN);
    }
    if (lock->child < 0)
        common_complain_text("lock", "cannot start the command: %m");
    else if (lock->own_group)
        (void)setpgid(lock->child, lock->child); /* fails if the child was first */
    buf_done(&token);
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
    signal_child(lock, SIGTERM);
    while (child_runs(lock) && lease_now_us() < lock->renewed_us + lock->ttl_us / 8 * 7)
        lease_pause(&lock->asker, CHILD_LOOK_US);
    signal_child(lock, SIGKILL);
    common_complain_text("lock", "the lock could not be renewed, so the command was stopped");
}

static int supervise(struct lock *lock) {
    bool lost = false, passed_on = false;
    while (!lost && child_runs(lock)) {
        if (!passed_on && kv_signalled(lock->asker.session)) {
            signal_child(lock, SIGTERM);
            passed_on = true;
        }
        lease_pause(&lock->asker, CHILD_LOOK_US);
        lost = renew_if_due(lock) != CMD_OK;
    }
    if (lost) stop_child(lock);
    int status = 0;
    if (waitpid(lock->child, &status, 0) < 0) {
        common_complain_text("lock", "cannot learn how the command ended: %m");
        return CMD_UNKNOWN;
    }
    if (lost) return EXIT_LOST;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static int run(struct kv_session *session, void *target) {
    const struct lock_options *options = target;
    struct lock lock = {.options = options,
                        .asker = lease_asker_make(session, "lock"),
                        .key = slice_from_text(options->kv.operands.items[0].text),
                        .renewed_us = lease_now_us()};
    struct lease_question grant = {.method = LEASE_METHOD("GrantLease")};
    int exit_code = lease_parse_ttl(&lock.asker, options->ttl, &grant.ttl_ms)
                        ? lease_demand(&lock.asker, "lease", grant)
                        : CMD_USAGE;
    if (exit_code == CMD_OK) {
        lock.lease = lock.asker.answer->lease.id;
        lock.ttl_us = grant.ttl_ms * 1000;
        exit_code = acquire(&lock);
        if (exit_code == CMD_OK) exit_code = start_child(&lock) ? supervise(&lock) : EXIT_NOT_RUN;
        const struct lease_question end = {
            .method = LEASE_METHOD("RevokeLease"), .id = lock.lease, .despite_signal = true};
        if (lease_ask(&lock.asker, end) != CMD_OK)
            common_complain_text("lock", "the lock is released when its lease expires");
    }
    lease_asker_done(&lock.asker);
    return exit_code;
}

#define OPTION(...) OPTION_OF(struct lock_options, __VA_ARGS__)

static const struct config_option lock_option_table[] = {
    OPTION("ttl", CONFIG_DURATION, ttl, "10s", "", 0, 0,
           "how long the lock outlives a holder that has died"),
    OPTION("value", CONFIG_TEXT, value, "", "", 0, 0, "the key's value, such as the holder's name"),
    OPTION("wait", CONFIG_BOOL, wait, "true", "", 0, 0,
           "wait while the lock is held; otherwise exit with 1"),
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
