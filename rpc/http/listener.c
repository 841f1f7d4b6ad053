#include "rpc/http/listener.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/resources/descriptors.h"
#include "rpc/http/limits.h"
#include "rpc/http/metrics.h"

static uint16_t port_of(int fd) {
    struct sockaddr_in6 address = {0}; /* an IPv4 one has its port in the same place */
    socklen_t len = sizeof(address);
    ASSERT(getsockname(fd, (struct sockaddr *)&address, &len) == 0);
    return ntohs(address.sin6_port);
}

/* Returns 0, or an errno. */
static int add_socket(struct http_listener *listener, const union rpc_socket_address *address) {
    int fd = rpc_listen_bind(address);
    if (fd < 0) return -fd;
    listener->sockets[listener->socket_count++] = fd;
    listener->port = port_of(fd);
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    if (listen(fd, SOMAXCONN) != 0) return errno;
    return epoll_ctl(listener->fd, EPOLL_CTL_ADD, fd, &event) == 0 ? 0 : errno;
}

static bool add_pipe(struct http_listener *listener) {
    if (pipe2(listener->adopted, O_CLOEXEC | O_NONBLOCK) != 0) return false;
    struct epoll_event event = {.events = EPOLLIN, .data.fd = listener->adopted[0]};
    return epoll_ctl(listener->fd, EPOLL_CTL_ADD, listener->adopted[0], &event) == 0;
}

enum status http_listener_open(const char *listen, bool adopts, struct buf *error,
                               struct http_listener *ret_listener) {
    struct rpc_listen_addresses addresses = {0};
    enum status status = listen ? rpc_listen_resolve(listen, error, &addresses) : STATUS_OK;
    if (status != STATUS_OK) return status;
    struct http_listener listener = {.fd = epoll_create1(EPOLL_CLOEXEC), .adopted = {-1, -1}};
    if (listener.fd < 0 || (adopts && !add_pipe(&listener))) {
        buf_printf(error, "cannot serve HTTP: %s; raise the limit of open files (ulimit -n)",
                   strerror(errno));
        http_listener_close(&listener);
        return STATUS_IO;
    }
    for (uint32_t i = 0; i < addresses.count; i++) {
        int cause = add_socket(&listener, &addresses.items[i]);
        if (cause != 0) {
            http_listener_close(&listener);
            status = rpc_listen_explain(listen, &addresses.items[i], cause, error);
            return status == STATUS_LOCKED ? status : STATUS_IO;
        }
        rpc_listen_set_port(&addresses, listener.port);
    }
    *ret_listener = listener;
    return STATUS_OK;
}

/* None of them holds data. */
void http_listener_close(struct http_listener *listener) {
    for (uint32_t i = 0; i < listener->socket_count; i++)
        (void)close(listener->sockets[i]);
    if (listener->adopted[0] >= 0) {
        for (int fd; read(listener->adopted[0], &fd, sizeof(fd)) == sizeof(fd);)
            (void)close(fd);
        (void)close(listener->adopted[0]);
        (void)close(listener->adopted[1]);
    }
    if (listener->fd >= 0) (void)close(listener->fd);
}

void http_listener_adopt(const struct http_listener *listener, int fd) {
    uint64_t count_max =
        min_u64(HTTP_API_ADOPTED_MAX, descriptors_for_connections() / HTTP_DESCRIPTORS_DIVISOR);
    int queued_bytes = 0;
    ASSERT(ioctl(listener->adopted[1], FIONREAD, &queued_bytes) == 0);
    if ((size_t)queued_bytes / sizeof(fd) < count_max &&
        write(listener->adopted[1], &fd, sizeof(fd)) == sizeof(fd))
        return;
    (void)close(fd); /* Nothing was written to it. */
    metric_add(&metric_http_connections_cut_total, 1);
}

static enum status take_adopted(const struct http_listener *listener,
                                struct http_arrival *ret_arrival) {
    struct http_arrival arrival = {.address_len = sizeof(arrival.address)};
    ASSERT(read(listener->adopted[0], &arrival.fd, sizeof(arrival.fd)) == sizeof(arrival.fd));
    if (getpeername(arrival.fd, (struct sockaddr *)&arrival.address, &arrival.address_len) != 0) {
        (void)close(arrival.fd); /* Its client has left. */
        return STATUS_NOT_FOUND;
    }
    *ret_arrival = arrival;
    return STATUS_OK;
}

enum status http_listener_accept(const struct http_listener *listener,
                                 struct http_arrival *ret_arrival) {
    struct http_arrival arrival = {.address_len = sizeof(arrival.address)};
    struct epoll_event ready; /* epoll names those that are ready in turn */
    if (epoll_wait(listener->fd, &ready, 1, 0) != 1) return STATUS_NOT_FOUND;
    if (ready.data.fd == listener->adopted[0]) return take_adopted(listener, ret_arrival);
    arrival.fd = (int)syscall(SYS_accept4, ready.data.fd, &arrival.address, &arrival.address_len,
                              SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (arrival.fd < 0)
        return errno == EAGAIN || errno == ECONNABORTED ? STATUS_NOT_FOUND : STATUS_BUSY;
    arrival.fd = descriptors_take_connection(arrival.fd);
    if (arrival.fd < 0) return STATUS_BUSY;
    *ret_arrival = arrival;
    return STATUS_OK;
}
