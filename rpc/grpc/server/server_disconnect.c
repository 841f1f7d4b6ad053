/* Closing connections under the core, which has no function for it. */
#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "rpc/grpc/server/server_internal.h"

#define PEER_BYTES_MAX 96U
#define MAPPED_IPV4_OFFSET 12U

/* As the core writes it. An IPv4 address has its port in the same place as an IPv6 one. */
static struct slice format_peer(const struct sockaddr_in6 *address, char text[PEER_BYTES_MAX]) {
    char host[INET6_ADDRSTRLEN];
    const void *bytes = &address->sin6_addr;
    int family = AF_INET;
    if (address->sin6_family == AF_INET)
        bytes = &((const struct sockaddr_in *)(const void *)address)->sin_addr;
    else if (IN6_IS_ADDR_V4MAPPED(&address->sin6_addr))
        bytes = &address->sin6_addr.s6_addr[MAPPED_IPV4_OFFSET];
    else
        family = AF_INET6;
    if (!inet_ntop(family, bytes, host, sizeof(host))) return SLICE_EMPTY;
    (void)snprintf(text, PEER_BYTES_MAX, family == AF_INET ? "ipv4:%s:%u" : "ipv6:%%5B%s%%5D:%u",
                   host, ntohs(address->sin6_port)); /* It fits. */
    return slice_from_text(text);
}

/* False: it is no connection at `port`. */
static bool read_peer(int fd, struct sockaddr_in6 *ret_peer, uint16_t port) {
    struct sockaddr_in6 local = {0};
    socklen_t local_len = sizeof(local);
    socklen_t peer_len = sizeof(*ret_peer);
    return getpeername(fd, (struct sockaddr *)ret_peer, &peer_len) == 0 &&
           getsockname(fd, (struct sockaddr *)&local, &local_len) == 0 &&
           (local.sin6_family == AF_INET || local.sin6_family == AF_INET6) &&
           ntohs(local.sin6_port) == port;
}

static bool is_meant(int fd, const struct bytesmap *peers, uint16_t port) {
    struct sockaddr_in6 peer = {0};
    char text[PEER_BYTES_MAX];
    return read_peer(fd, &peer, port) && (!peers || bytesmap_get(peers, format_peer(&peer, text)));
}

bool rpc_server_socket_is_from(int fd, uint16_t port, const char *peer) {
    struct sockaddr_in6 address = {0};
    char text[PEER_BYTES_MAX];
    return read_peer(fd, &address, port) &&
           slice_equal(format_peer(&address, text), slice_from_text(peer));
}

void rpc_server_disconnect(uint16_t port, const struct bytesmap *peers) {
    DIR *directory = opendir("/proc/self/fd");
    if (!directory) return;
    for (const struct dirent *entry; (entry = readdir(directory));) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (!is_meant(fd, peers, port)) continue;
        /* A duplicate cannot become another socket after it has been looked at. */
        int duplicate = fcntl(fd, F_DUPFD_CLOEXEC, 0);
        if (duplicate < 0) {
            if (!peers) (void)shutdown(fd, SHUT_RDWR); /* A stop must not need a descriptor. */
            continue;
        }
        if (is_meant(duplicate, peers, port))
            (void)shutdown(duplicate, SHUT_RDWR); /* Or it has just ended. */
        (void)close(duplicate);                   /* Nothing was written to it. */
    }
    (void)closedir(directory); /* It was only read. */
}
