/* The core polls by edges, so a deferred socket needs a new edge. Two calls make one and change
 * nothing: SHUT_WR on a listener (inet_shutdown), and setting SO_RCVLOWAT to its default
 * (tcp_set_rcvlowat, since Linux 4.18). The socket goes to the end of epoll's ready list. When the
 * first deferred socket comes back, everybody else has had a turn, and the next slice begins. */
#include "rpc/replaced_functions/pacing.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mutex.h"

#define SLICE_US 5000u
#define ROUND_US_MAX 100000u /* the first deferred socket may be closed and never come back */
/* After an EAGAIN in the middle of its buffer, the core asks once more before it polls. */
#define DEFERRALS_PER_BURST 2u

static _Atomic bool enabled;

static struct {
    pthread_mutex_t mutex;
    uint64_t began_us;
    uint64_t deferred_us; /* when first_deferred was set */
    int first_deferred;   /* -1: none yet */
    int last_served; /* it has used the slice up, and must not get the next one too; -1: none */
} current = {.mutex = PTHREAD_MUTEX_INITIALIZER, .first_deferred = -1, .last_served = -1};

/* What this thread has read from one socket in a row. */
static _Thread_local struct burst {
    int fd;
    size_t bytes;
    bool extended; /* the socket's peer is a server */
    unsigned deferrals;
} burst;

void rpc_pacing_enable(void) {
    struct utsname kernel;
    ASSERT(uname(&kernel) == 0);
    if (strverscmp(kernel.release, "4.18") >= 0)
        atomic_store(&enabled, true);
    else
        log_warn("handshakes_not_paced", "kernel=%s way_out=\"use Linux 4.18 or later\"",
                 kernel.release);
}

bool rpc_pacing_is_enabled(void) {
    return atomic_load(&enabled);
}

/* Only for a socket that is ready: another would not come back. */
static bool must_wait(int fd) {
    mutex_lock(&current.mutex);
    uint64_t now_us = clock_monotonic_us(clock_system());
    /* Not from the slice's beginning: one read may take that long, and all would follow it. */
    bool overdue = current.first_deferred >= 0 && now_us - current.deferred_us > ROUND_US_MAX;
    if (fd == current.first_deferred || overdue) {
        current.began_us = now_us;
        current.first_deferred = -1;
    }
    bool waits = now_us - current.began_us > SLICE_US;
    if (waits && current.first_deferred < 0 && fd != current.last_served) {
        current.first_deferred = fd;
        current.deferred_us = now_us;
    }
    current.last_served = waits ? -1 : fd;
    mutex_unlock(&current.mutex);
    return waits;
}

bool rpc_pacing_defers_accept(int listener) {
    struct pollfd arrival = {.fd = listener, .events = POLLIN};
    if (!atomic_load(&enabled) || poll(&arrival, 1, 0) != 1) return false;
    return must_wait(listener) && shutdown(listener, SHUT_WR) == 0;
}

static bool has_unread(int fd) {
    int unread = 0;
    return ioctl(fd, FIONREAD, &unread) == 0 && unread > 0;
}

static bool renew_edge(int fd) {
    const int one_byte = 1;
    return setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &one_byte, sizeof(one_byte)) == 0;
}

bool rpc_pacing_defers_read(int fd) {
    return atomic_load(&enabled) && has_unread(fd) && must_wait(fd) && renew_edge(fd);
}

/* The core offers up to 4 MiB, in buffers of 8 or 64 KiB. */
static ssize_t receive_at_most(int fd, struct msghdr *message, int flags, size_t bytes_max) {
    const size_t offered = message->msg_iovlen;
    struct iovec *last = message->msg_iov;
    for (; last < message->msg_iov + offered - 1 && last->iov_len < bytes_max; last++)
        bytes_max -= last->iov_len;
    const size_t last_len = last->iov_len;
    if (last_len > bytes_max) last->iov_len = bytes_max;
    message->msg_iovlen = (size_t)(last - message->msg_iov) + 1;
    ssize_t len = syscall(SYS_recvmsg, fd, message, flags);
    message->msg_iovlen = offered;
    last->iov_len = last_len;
    return len;
}

ssize_t rpc_pacing_receive(int fd, struct msghdr *message, int flags, size_t burst_bytes) {
    if (!atomic_load(&enabled) || message->msg_iovlen == 0)
        return syscall(SYS_recvmsg, fd, message, flags);
    if (fd != burst.fd || burst.deferrals == DEFERRALS_PER_BURST) burst = (struct burst){.fd = fd};
    if (burst.extended) burst_bytes = RPC_PACING_SERVER_BYTES;
    if (burst.bytes < burst_bytes) {
        burst_bytes -= burst.bytes;
    } else if (has_unread(fd) && renew_edge(fd)) {
        burst.deferrals++;
        errno = EAGAIN;
        return -1;
    }
    ssize_t len = receive_at_most(fd, message, flags, burst_bytes);
    if (len > 0) burst.bytes += (size_t)len;
    return len;
}

void rpc_pacing_extend_burst(void) {
    if (!burst.extended) burst.deferrals = 0;
    burst.extended = true;
}
