/* The core polls by edges, so a deferred socket needs a new edge. Two calls make one and change
 * nothing: SHUT_WR on a listener (inet_shutdown), and setting SO_RCVLOWAT to its default
 * (tcp_set_rcvlowat, since Linux 4.18). The socket goes to the end of epoll's ready list. When the
 * first deferred socket comes back, everybody else has had a turn, and the next slice begins. */
#include "rpc/security/pacing.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/utsname.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"

#define SLICE_US 5000u
#define ROUND_US_MAX 100000u /* the first deferred socket may be closed and never come back */

static _Atomic bool enabled;

static struct {
    pthread_mutex_t mutex;
    uint64_t began_us;
    int first_deferred; /* -1: none yet */
    int last_served;    /* it has used the slice up, and must not get the next one too; -1: none */
} current = {.mutex = PTHREAD_MUTEX_INITIALIZER, .first_deferred = -1, .last_served = -1};

void rpc_pacing_enable(void) {
    struct utsname kernel;
    ASSERT(uname(&kernel) == 0);
    if (strverscmp(kernel.release, "4.18") >= 0)
        atomic_store(&enabled, true);
    else
        log_warn("handshakes_not_paced", "kernel=%s way_out=\"use Linux 4.18 or later\"",
                 kernel.release);
}

/* Only for a socket that is ready: another would not come back. */
static bool must_wait(int fd) {
    ASSERT(pthread_mutex_lock(&current.mutex) == 0);
    uint64_t now_us = clock_monotonic_us(clock_system());
    if (fd == current.first_deferred || now_us - current.began_us > ROUND_US_MAX) {
        current.began_us = now_us;
        current.first_deferred = -1;
    }
    bool waits = now_us - current.began_us > SLICE_US;
    if (waits && current.first_deferred < 0 && fd != current.last_served)
        current.first_deferred = fd;
    current.last_served = waits ? -1 : fd;
    ASSERT(pthread_mutex_unlock(&current.mutex) == 0);
    return waits;
}

bool rpc_pacing_defers_accept(int listener) {
    struct pollfd arrival = {.fd = listener, .events = POLLIN};
    if (!atomic_load(&enabled) || poll(&arrival, 1, 0) != 1) return false;
    return must_wait(listener) && shutdown(listener, SHUT_WR) == 0;
}

bool rpc_pacing_defers_read(int fd) {
    const int one_byte = 1;
    int unread = 0;
    if (!atomic_load(&enabled) || ioctl(fd, FIONREAD, &unread) != 0 || unread == 0) return false;
    return must_wait(fd) &&
           setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &one_byte, sizeof(one_byte)) == 0;
}
