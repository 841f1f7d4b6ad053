#include "rpc/http/listener.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/resources/descriptors.h"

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

enum status http_listener_open(const char *listen, struct buf *error,
                               struct http_listener *ret_listener) {
    struct rpc_listen_addresses addresses;
    enum status status = rpc_listen_resolve(listen, error, &addresses);
    if (status != STATUS_OK) return status;
    struct http_listener listener = {.fd = epoll_create1(EPOLL_CLOEXEC)};
    if (listener.fd < 0) {
        buf_printf(error, "cannot listen on %s: %s", listen, strerror(errno));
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
    (void)close(listener->fd);
}

enum status http_listener_accept(const struct http_listener *listener,
                                 struct http_arrival *ret_arrival) {
    struct http_arrival arrival = {.address_len = sizeof(arrival.address)};
    struct epoll_event ready; /* epoll names those that are ready in turn */
    if (epoll_wait(listener->fd, &ready, 1, 0) != 1) return STATUS_NOT_FOUND;
    arrival.fd = (int)syscall(SYS_accept4, ready.data.fd, &arrival.address, &arrival.address_len,
                              SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (arrival.fd < 0)
        return errno == EAGAIN || errno == ECONNABORTED ? STATUS_NOT_FOUND : STATUS_BUSY;
    if ((uint32_t)arrival.fd >= descriptors_connection_end()) {
        (void)close(arrival.fd); /* Nothing was written to it. */
        return STATUS_BUSY;
    }
    *ret_arrival = arrival;
    return STATUS_OK;
}
