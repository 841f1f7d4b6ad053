#include "rpc/grpc/server/silence.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>

#include "rpc/grpc/server/server_internal.h"

#define DESCRIPTORS_MAX (1 << 20)

/* The peer's port by descriptor, which saves a system call for each socket in a search. The core
 * closes sockets without notice, so an entry is only a hint. Global, because accept4 has no
 * context. Only the pages of descriptors in use take memory. */
static _Atomic uint16_t peer_ports[DESCRIPTORS_MAX];
static _Atomic int descriptors_end;

void rpc_silence_accepted(int fd, const struct sockaddr *peer) {
    if (fd >= DESCRIPTORS_MAX || !peer) return;
    if (peer->sa_family != AF_INET && peer->sa_family != AF_INET6) return;
    /* The port is in the same place in both families. */
    atomic_store(&peer_ports[fd],
                 ntohs(((const struct sockaddr_in *)(const void *)peer)->sin_port));
    int end = atomic_load(&descriptors_end);
    while (end <= fd && !atomic_compare_exchange_weak(&descriptors_end, &end, fd + 1)) {
    }
}

/* -1: there is none. */
static int find_socket(uint16_t port, const char *peer) {
    const char *colon = strrchr(peer, ':');
    unsigned long peer_port = colon ? strtoul(colon + 1, NULL, 10) : 0;
    int end = peer_port > 0 ? atomic_load(&descriptors_end) : 0;
    for (int fd = 0; fd < end; fd++)
        if (atomic_load_explicit(&peer_ports[fd], memory_order_relaxed) == peer_port &&
            rpc_server_socket_is_from(fd, port, peer))
            return fd;
    return -1;
}

uint64_t rpc_silence_us(struct rpc_silence *silence, const struct rpc_server *server,
                        const struct rpc_stream *stream) {
    uint16_t port = server->first->port;
    if (!stream->peer) return 0;
    if (!rpc_server_socket_is_from(silence->fd, port, stream->peer))
        silence->fd = find_socket(port, stream->peer);
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);
    /* If the descriptor has just become another socket's, the stream is over anyway. */
    if (silence->fd < 0 || getsockopt(silence->fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
        return 0;
    return info.tcpi_last_data_recv * UINT64_C(1000);
}
