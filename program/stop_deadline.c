#include "program/stop_deadline.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mutex.h"
#include "base/telemetry/process.h"

/* Time is counted in pauses, so that a stall of the whole machine is only one of them. */
#define PAUSE_US 250000U
#define DEADLINE_US 1750000U
#define MESSAGE_US 100000
#define MESSAGE_BYTES_MAX 256
#define EXIT_CODE_OF_SIGNAL 128

_Static_assert(STOP_DEADLINE_PATIENCE_US % PAUSE_US == 0, "the patience ends with a pause");
_Static_assert(STOP_DEADLINE_PATIENCE_US < DEADLINE_US, "there is time for last words");

static struct {
    const char *command;      /* NULL: it was not started */
    int pending_fd, taken_fd; /* readable: SIGTERM is pending; another thread has taken it */
    atomic_bool is_running, is_suspended, is_renewed;
    _Atomic uint32_t extra_us;
    pthread_mutex_t mutex; /* of the next two */
    void (*give_up)(void *ctx);
    void *ctx;
} deadline = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static sigset_t only_sigterm(void) {
    sigset_t set;
    ASSERT(sigemptyset(&set) == 0 && sigaddset(&set, SIGTERM) == 0);
    return set;
}

/* It reads neither descriptor, so the signal stays for whoever takes it. */
static void await_signal(void) {
    struct pollfd both[] = {{.fd = deadline.pending_fd, .events = POLLIN},
                            {.fd = deadline.taken_fd, .events = POLLIN}};
    while (poll(both, 2, -1) < 0)
        ASSERT_CMP(errno, ==, EINTR);
    atomic_store(&deadline.is_running, true);
}

static void end_patience(void) {
    mutex_lock(&deadline.mutex);
    if (deadline.give_up) deadline.give_up(deadline.ctx);
    mutex_unlock(&deadline.mutex);
}

static void await_deadline(void) {
    for (uint32_t waited_us = 0; waited_us < DEADLINE_US + atomic_load(&deadline.extra_us);) {
        (void)usleep(PAUSE_US); /* no signal reaches this thread */
        if (atomic_exchange(&deadline.is_renewed, false)) waited_us = 0;
        waited_us = atomic_load(&deadline.is_suspended) ? 0 : waited_us + PAUSE_US;
        if (waited_us == STOP_DEADLINE_PATIENCE_US) end_patience();
    }
}

/* By the signal itself, so that no exit code claims an outcome. The first process of a container
 * survives its own signals. */
static _Noreturn void end_process(void) {
    const sigset_t set = only_sigterm();
    ASSERT(signal(SIGTERM, SIG_DFL) != SIG_ERR);
    ASSERT(pthread_sigmask(SIG_UNBLOCK, &set, NULL) == 0 && raise(SIGTERM) == 0);
    _exit(EXIT_CODE_OF_SIGNAL + SIGTERM);
}

static void on_alarm(int number) {
    end_process();
}

/* Standard error may be the full pipe, and a blocked thread may hold the lock of stdio. If another
 * writer fills the pipe after the poll, or the write is slow, the handler of SIGALRM ends the
 * process. */
static void say_why(void) {
    char line[MESSAGE_BYTES_MAX];
    const int len = snprintf(line, sizeof(line),
                             "flotilla %s: stopped by SIGTERM while it was still waiting; its work "
                             "may be incomplete, as after a kill\n",
                             deadline.command);
    ASSERT(len > 0 && (size_t)len < sizeof(line));
    struct pollfd error = {.fd = STDERR_FILENO, .events = POLLOUT};
    const struct itimerval soon = {.it_value.tv_usec = MESSAGE_US};
    const struct sigaction action = {.sa_handler = on_alarm};
    ASSERT(sigaction(SIGALRM, &action, NULL) == 0);
    if (poll(&error, 1, 0) != 1 || setitimer(ITIMER_REAL, &soon, NULL) != 0) return;
    if (write(STDERR_FILENO, line, (size_t)len) < 0) return; /* nobody is there to tell */
}

static void *keep_deadline(void *ctx) {
    process_name_thread("stop-deadline");
    await_signal();
    await_deadline();
    say_why();
    end_process();
}

/* A standard stream that is closed must stay so. The result is closed by exec. */
static int move_up(int fd) {
    const int moved = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    ASSERT(moved >= 0 && close(fd) == 0);
    return moved;
}

void stop_deadline_start(const char *command) {
    if (deadline.command) return;
    const sigset_t set = only_sigterm();
    deadline.command = command;
    deadline.pending_fd = move_up(signalfd(-1, &set, 0));
    deadline.taken_fd = move_up(eventfd(0, 0));
    sigset_t all, before;
    pthread_t thread;
    ASSERT(sigfillset(&all) == 0 && pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    ASSERT(pthread_create(&thread, NULL, keep_deadline, NULL) == 0 && pthread_detach(thread) == 0);
    ASSERT(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
}

void stop_deadline_note_signal(void) {
    if (!deadline.command) return;
    atomic_store(&deadline.is_running, true);
    ASSERT(eventfd_write(deadline.taken_fd, 1) == 0);
}

bool stop_deadline_is_running(void) {
    return atomic_load(&deadline.is_running);
}

void stop_deadline_suspend(bool is_suspended) {
    atomic_store(&deadline.is_suspended, is_suspended);
}

void stop_deadline_renew(uint32_t extra_us) {
    atomic_store(&deadline.is_renewed, true);
    atomic_store(&deadline.extra_us, extra_us);
}

void stop_deadline_on_patience_over(void (*give_up)(void *ctx), void *ctx) {
    mutex_lock(&deadline.mutex);
    deadline.give_up = give_up;
    deadline.ctx = ctx;
    mutex_unlock(&deadline.mutex);
}
