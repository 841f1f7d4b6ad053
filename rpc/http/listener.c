#include "rpc/http/listener.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/descriptors.h"

/* Returns NULL, or what is wrong. */
static const char *resolve(const struct address *address, struct addrinfo **ret_found) {
    char host[ADDRESS_BYTES_MAX + 1] = {0}, port[sizeof("65535")];
    memcpy(host, address->host.data, address->host.len);
    (void)snprintf(port, sizeof(port), "%u", address->port); /* It fits. */
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    int code = getaddrinfo(host, port, &hints, ret_found);
    return code == 0 ? NULL : gai_strerror(code);
}

/* Returns the socket, or a negative errno. */
static int listen_at(const struct addrinfo *at) {
    const int on = 1;
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -errno;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
        bind(fd, at->ai_addr, at->ai_addrlen) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    int cause = errno;
    (void)close(fd); /* Nothing was written to it. */
    return -cause;
}

static uint16_t port_of(int fd) {
    struct sockaddr_in6 address = {0}; /* an IPv4 one has its port in the same place */
    socklen_t len = sizeof(address);
    ASSERT(getsockname(fd, (struct sockaddr *)&address, &len) == 0);
    return ntohs(address.sin6_port);
}

enum status http_listener_open(const char *listen, struct buf *error,
                               struct http_listener *ret_listener) {
    struct address address;
    struct addrinfo *found = NULL;
    const char *problem = address_parse(slice_from_text(listen), ADDRESS_TO_LISTEN, &address);
    if (!problem) problem = resolve(&address, &found);
    if (problem) {
        buf_printf(error, "cannot listen on '%s': %s; an address looks like 127.0.0.1:7051", listen,
                   problem);
        return STATUS_INVALID;
    }
    int fd = listen_at(found);
    freeaddrinfo(found);
    if (fd < 0) {
        buf_printf(error, "cannot listen on %s: %s; choose another address or port", listen,
                   strerror(-fd));
        return fd == -EADDRINUSE ? STATUS_LOCKED : STATUS_IO;
    }
    *ret_listener = (struct http_listener){fd, port_of(fd)};
    return STATUS_OK;
}

void http_listener_close(struct http_listener *listener) {
    (void)close(listener->fd); /* It holds no data. */
}

enum status http_listener_accept(const struct http_listener *listener,
                                 struct http_arrival *ret_arrival) {
    struct http_arrival arrival = {.address_len = sizeof(arrival.address)};
    arrival.fd = (int)syscall(SYS_accept4, listener->fd, &arrival.address, &arrival.address_len,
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
