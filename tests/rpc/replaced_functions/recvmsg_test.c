/* The budget of a connection that has not authenticated, on a bare socket that is polled by edges
 * as the core's are. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "rpc/limits.h"
#include "rpc/replaced_functions/pacing.h"
#include "rpc/replaced_functions/recvmsg.h"
#include "tests/rpc/harness/unpaused_clock.h"

TestSuite(rpc_unauthenticated, .timeout = 60);

static uint16_t local_port(int fd, struct sockaddr_in6 *ret_address) {
    socklen_t len = sizeof(*ret_address);
    cr_assert_eq(getsockname(fd, (struct sockaddr *)ret_address, &len), 0);
    return ntohs(ret_address->sin6_port);
}

static void pause_and_resume(const char *host, const char *as_the_core_says) {
    static uint8_t bytes[RPC_UNAUTHENTICATED_BYTES_MAX + 1];
    struct sockaddr_in6 address = {.sin6_family = AF_INET6};
    int listener = socket(AF_INET6, SOCK_STREAM, 0), caller = socket(AF_INET6, SOCK_STREAM, 0);
    cr_assert_eq(inet_pton(AF_INET6, host, &address.sin6_addr), 1);
    if (bind(listener, (struct sockaddr *)&address, sizeof(address))) cr_skip_test("no IPv6 here");
    cr_assert_eq(listen(listener, 1), 0);
    struct rpc_unauthenticated *set = rpc_unauthenticated_new(local_port(listener, &address));
    cr_assert_eq(connect(caller, (struct sockaddr *)&address, sizeof(address)), 0);
    int fd = accept(listener, NULL, NULL), poller = epoll_create1(0);
    rpc_unauthenticated_add(fd);
    cr_assert_eq(write(caller, bytes, sizeof(bytes)), (ssize_t)sizeof(bytes));
    cr_assert_eq(recv(fd, bytes, sizeof(bytes), MSG_PEEK | MSG_WAITALL), (ssize_t)sizeof(bytes));

    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    struct iovec all = {bytes, sizeof(bytes)};
    struct msghdr message = {.msg_iov = &all, .msg_iovlen = 1};
    cr_assert_eq(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event), 0);
    cr_assert_eq(epoll_wait(poller, &event, 1, 0), 1);
    cr_assert_eq(recvmsg(fd, &message, 0), RPC_UNAUTHENTICATED_BYTES_MAX);
    cr_assert(recvmsg(fd, &message, 0) == -1 && errno == EAGAIN);

    char peer[64];
    (void)snprintf(peer, sizeof(peer), "%s:%u", as_the_core_says, local_port(caller, &address));
    rpc_unauthenticated_remove(set, peer);
    cr_assert_eq(epoll_wait(poller, &event, 1, 0), 1);
    cr_assert_eq(recvmsg(fd, &message, 0), 1);
    rpc_unauthenticated_free(set);
    cr_assert(!close(poller) && !close(fd) && !close(caller) && !close(listener));
}

Test(rpc_unauthenticated, reading_pauses_until_a_call_authenticates) {
    pause_and_resume("::ffff:127.0.0.1", "ipv4:127.0.0.1");
    pause_and_resume("::1", "ipv6:%5B::1%5D");
    pause_and_resume("::1", "ipv6:[::1]");
}

/* A user who never stops sending must not stop the loop. */
Test(rpc_unauthenticated, other_connections_yield_after_a_burst) {
    static uint8_t bytes[8192];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(address);
    int listener = socket(AF_INET, SOCK_STREAM, 0), caller = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert(!bind(listener, (struct sockaddr *)&address, len) && !listen(listener, 1));
    cr_assert_eq(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    cr_assert_eq(connect(caller, (struct sockaddr *)&address, len), 0);
    int fd = accept(listener, NULL, NULL), poller = epoll_create1(0);
    struct iovec all = {bytes, sizeof(bytes)};
    struct msghdr message = {.msg_iov = &all, .msg_iovlen = 1};
    rpc_pacing_enable();
    for (size_t sent = 0; sent < RPC_PACING_USER_BYTES; sent += sizeof(bytes)) {
        cr_assert_eq(write(caller, bytes, sizeof(bytes)), (ssize_t)sizeof(bytes));
        cr_assert_eq(recvmsg(fd, &message, MSG_WAITALL), (ssize_t)sizeof(bytes));
    }

    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    cr_assert_eq(write(caller, bytes, 1), 1);
    cr_assert_eq(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event), 0);
    cr_assert_eq(TEMP_FAILURE_RETRY(epoll_wait(poller, &event, 1, -1)), 1);
    for (int i = 0; i < 2; i++) {
        cr_assert(recvmsg(fd, &message, 0) == -1 && errno == EAGAIN);
        cr_assert_eq(epoll_wait(poller, &event, 1, 0), 1);
    }
    cr_assert_eq(recvmsg(fd, &message, 0), 1);
    cr_assert(!close(poller) && !close(fd) && !close(caller) && !close(listener));
}

/* One TLS record can begin 1,800 calls. */
Test(rpc_unauthenticated, a_slice_that_overruns_is_not_followed_by_another) {
    int fds[2];
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    cr_assert(write(fds[0], "x", 1) == 1 && write(fds[1], "x", 1) == 1);
    rpc_pacing_enable();
    if (rpc_pacing_defers_read(fds[0])) cr_assert_not(rpc_pacing_defers_read(fds[0]));
    unpaused_clock_sleep(150000); /* the core's work on what it has read */
    cr_assert(rpc_pacing_defers_read(fds[1]));
    cr_assert_not(rpc_pacing_defers_read(fds[1]));
    cr_assert(!close(fds[0]) && !close(fds[1]));
}
