#include "base/resources/descriptors.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/numbers.h"

/* A low limit gives the engine and the reserve a larger share, until they have so many. */
#define ENGINE_WANTED 4096u
/* Beside tables the engine has logs, manifests and directories open, and a moment's snapshot files;
 * the process has its queues, timers and own connections to others. */
#define RESERVE_WANTED 64u

void descriptors_raise(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0) return;
    rlim_t wanted = limit.rlim_max < DESCRIPTORS_MAX ? limit.rlim_max : DESCRIPTORS_MAX;
    if (limit.rlim_cur >= wanted) return;
    limit.rlim_cur = wanted;
    (void)setrlimit(RLIMIT_NOFILE, &limit); /* Refused: it stays as it is, which is no error. */
}

uint32_t descriptors_limit(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0) return 1024; /* what is usual */
    return limit.rlim_cur > INT32_MAX ? INT32_MAX : (uint32_t)limit.rlim_cur;
}

uint32_t descriptors_for_engine(void) {
    uint64_t limit = descriptors_limit();
    return (uint32_t)min_u64(max_u64(limit / 4, min_u64(limit / 2, ENGINE_WANTED)),
                             DESCRIPTORS_MAX);
}

static uint32_t first_of_connections(void) {
    uint64_t limit = min_u64(descriptors_limit(), DESCRIPTORS_MAX);
    uint64_t reserve = max_u64(limit / 8, min_u64(limit / 4, RESERVE_WANTED));
    return descriptors_for_engine() + (uint32_t)reserve;
}

uint32_t descriptors_for_connections(void) {
    return descriptors_limit() - first_of_connections();
}

int descriptors_take_connection(int fd) {
    int first = (int)first_of_connections();
    if (fd >= first) return fd;
    int moved = fcntl(fd, F_DUPFD_CLOEXEC, first);
    (void)close(fd); /* Nothing was written to it. */
    return moved;
}
