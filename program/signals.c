#include "program/signals.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/telemetry/process.h"
#include "program/stop_deadline.h"

/* Ends the waiting thread; never sent from outside. */
#define SIGNAL_END SIGUSR1
#define SIGNALS_TO_INSIST 3u

struct signals {
    struct rpc_loop *loop;
    signals_fn *caught; /* NULL: nobody watches any more */
    void *ctx;
    pthread_t thread;
    atomic_bool ending;
    _Atomic uint32_t count;
    struct rpc_task task;
};

static void (*tell_of_hangup)(void); /* NULL: SIGHUP ends the process */

static sigset_t watched_set(void) {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGNAL_END);
    if (tell_of_hangup) sigaddset(&set, SIGHUP);
    return set;
}

void signals_block(void) {
    sigset_t set = watched_set();
    ASSERT(pthread_sigmask(SIG_BLOCK, &set, NULL) == 0);
    ASSERT(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
}

void signals_ignore_hangups(void (*tell)(void)) {
    if (isatty(STDERR_FILENO)) return;
    tell_of_hangup = tell;
    signals_block();
}

void signals_unblock(void) {
    sigset_t none;
    sigemptyset(&none);
    ASSERT(pthread_sigmask(SIG_SETMASK, &none, NULL) == 0);
}

bool signals_pending(void) {
    sigset_t pending;
    ASSERT(sigpending(&pending) == 0);
    return sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
}

void signals_restore_in_child(void) {
    sigset_t none;
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL); /* cannot fail with these arguments */
    (void)signal(SIGPIPE, SIG_DFL);              /* likewise */
}

static void run_on_loop(struct rpc_task *task) {
    struct signals *signals = CONTAINER_OF(task, struct signals, task);
    if (signals->caught) signals->caught(signals->ctx, atomic_load(&signals->count));
}

static void *wait_for_signals(void *ctx) {
    struct signals *signals = ctx;
    process_name_thread("signals");
    sigset_t set = watched_set();
    for (;;) {
        int number = 0;
        ASSERT(sigwait(&set, &number) == 0);
        if (number == SIGNAL_END) {
            if (atomic_load(&signals->ending)) return NULL;
            continue;
        }
        if (number == SIGHUP) {
            tell_of_hangup();
            continue;
        }
        if (number == SIGTERM) stop_deadline_note_signal();
        if (atomic_fetch_add(&signals->count, 1) + 1 >= SIGNALS_TO_INSIST) _exit(128 + number);
        rpc_loop_post(signals->loop, &signals->task);
    }
}

static void start_thread(struct signals *signals) {
    atomic_store(&signals->ending, false);
    ASSERT(pthread_create(&signals->thread, NULL, wait_for_signals, signals) == 0);
}

static void stop_thread(struct signals *signals) {
    atomic_store(&signals->ending, true);
    ASSERT(pthread_kill(signals->thread, SIGNAL_END) == 0);
    ASSERT(pthread_join(signals->thread, NULL) == 0);
}

struct signals *signals_watch(struct rpc_loop *loop, signals_fn *caught, void *ctx) {
    struct signals *signals = MEMORY_NEW(struct signals);
    signals->loop = loop;
    signals->caught = caught;
    signals->ctx = ctx;
    signals->task.run = run_on_loop;
    start_thread(signals);
    return signals;
}

bool signals_counted(const struct signals *signals) {
    return atomic_load(&signals->count) > 0;
}

/* While the thread runs, it may have taken a signal that it has not counted yet. */
bool signals_came(struct signals *signals) {
    stop_thread(signals);
    bool came = signals_counted(signals) || signals_pending();
    start_thread(signals);
    return came;
}

void signals_free(struct signals *signals) {
    if (!signals) return;
    stop_thread(signals);
    signals->caught = NULL;
    /* The task may be queued, and tasks run in order. */
    rpc_loop_call(signals->loop, memory_free, signals);
}
