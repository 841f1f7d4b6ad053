#include "server/systemd.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"

/* Enough for an election, so that a start beside a working placement ends when the server serves.
 */
#define PATIENCE_US 5000000u

static uint64_t patience_ends_us; /* 0: the server has not waited */
static bool has_told_of_wait;

/* The variable may be inherited from a service that has ended, so a failure stops nothing. */
static void notify(struct slice state) {
    const char *name = getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t len = name ? strnlen(name, sizeof(to.sun_path)) : 0;
    if (len == 0) return;
    memcpy(to.sun_path, name, len);
    if (name[0] == '@') to.sun_path[0] = '\0'; /* an abstract socket */
    socklen_t to_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || sendto(fd, state.data, state.len, 0, (struct sockaddr *)&to, to_len) < 0)
        log_warn("systemd_not_notified", "socket=%s error=\"%s\"", name, strerror(errno));
    if (fd >= 0) (void)close(fd); /* a datagram has left or not */
}

void systemd_note_waiting(void) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    if (patience_ends_us == 0) patience_ends_us = now_us + PATIENCE_US;
    if (has_told_of_wait || now_us < patience_ends_us) return;
    has_told_of_wait = true;
    notify(SLICE_LITERAL("READY=1\nSTATUS=Not serving: waiting for placement; the log says why"));
}

void systemd_tell_ready(void) {
    notify(has_told_of_wait ? SLICE_LITERAL("READY=1\nSTATUS=") : SLICE_LITERAL("READY=1"));
}
