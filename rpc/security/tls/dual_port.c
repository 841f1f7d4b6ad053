/* The core listens for TLS. Our accept4 (rpc/replaced_functions/accept4.c) shows each connection
 * here first, and its first byte tells: a TLS handshake record begins with 22 (RFC 8446, 5.1),
 * HTTP/2 with "PRI". The latter is given to the same server as a ready connection. With
 * TCP_DEFER_ACCEPT the kernel keeps a connection until that byte is there, so that nothing waits
 * here. */
#include "rpc/security/tls/dual_port.h"

#include <dirent.h>
#include <grpc/grpc_posix.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/mutex.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"

#define TLS_HANDSHAKE_RECORD 22

struct dual_port {
    struct list_node node; /* in `ports` */
    struct rpc_loop *loop;
    grpc_server *core;
    uint16_t port;
};

/* A plaintext connection on its way to the loop thread. Descriptors bound their number. */
struct arrival {
    struct rpc_loop *loop;
    int fd;
};

/* Of the process, since accept4 has no context. */
static struct list_node ports = {&ports, &ports};
static pthread_mutex_t ports_lock = PTHREAD_MUTEX_INITIALIZER;

/* 0: it has none. */
static uint16_t local_port(int fd) {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address = {0};
    socklen_t len = sizeof(address);
    if (getsockname(fd, &address.any, &len) != 0) return 0;
    if (address.any.sa_family == AF_INET) return ntohs(address.v4.sin_port);
    return address.any.sa_family == AF_INET6 ? ntohs(address.v6.sin6_port) : 0;
}

/* The core does not tell which sockets it listens on. False: none was found. */
static bool defer_accepts(uint16_t port) {
    const int wait_s = RPC_SERVER_HANDSHAKE_TIMEOUT_MS / 1000;
    DIR *directory = opendir("/proc/self/fd");
    if (!directory) return false;
    bool found = false;
    const struct dirent *entry;
    while ((entry = readdir(directory))) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (local_port(fd) == port)
            found |= setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &wait_s, sizeof(wait_s)) == 0;
    }
    (void)closedir(directory); /* it was only read */
    return found;
}

enum status dual_port_new(struct rpc_loop *loop, grpc_server *core, uint16_t port,
                          struct buf *error, struct dual_port **ret_dual) {
    if (!defer_accepts(port)) {
        buf_printf(error,
                   "cannot take both plaintext and TLS on port %u: its socket is not in "
                   "/proc/self/fd; mount /proc",
                   port);
        return STATUS_IO;
    }
    struct dual_port *dual = MEMORY_NEW(struct dual_port);
    *dual = (struct dual_port){.loop = loop, .core = core, .port = port};
    mutex_lock(&ports_lock);
    list_push_back(&ports, &dual->node);
    mutex_unlock(&ports_lock);
    *ret_dual = dual;
    return STATUS_OK;
}

void dual_port_free(struct dual_port *dual) {
    if (!dual) return;
    mutex_lock(&ports_lock);
    list_remove(&dual->node);
    mutex_unlock(&ports_lock);
    memory_free(dual);
}

static const struct dual_port *find_locked(int fd) {
    for (struct list_node *node = ports.next; node != &ports; node = node->next) {
        const struct dual_port *dual = CONTAINER_OF(node, struct dual_port, node);
        if (dual->port == local_port(fd)) return dual;
    }
    return NULL;
}

static void serve_plaintext(void *ctx) {
    struct arrival *arrival = ctx;
    mutex_lock(&ports_lock);
    const struct dual_port *dual = find_locked(arrival->fd);
    grpc_server *core = dual && dual->loop == arrival->loop ? dual->core : NULL;
    mutex_unlock(&ports_lock);
    if (core) {
        grpc_server_credentials *insecure = grpc_insecure_server_credentials_create();
        grpc_server_add_channel_from_fd(core, arrival->fd, insecure);
        grpc_server_credentials_release(insecure);
        metric_add(&metric_rpc_tls_plaintext_connections_total, 1);
    } else {
        (void)close(arrival->fd); /* The server has gone meanwhile; nothing was written. */
    }
    memory_free(arrival);
}

/* One that has said nothing is left to the handshake, which has a time limit. */
static bool begins_in_plaintext(int fd) {
    uint8_t first;
    return recv(fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 1 && first != TLS_HANDSHAKE_RECORD;
}

bool dual_port_divert(int fd) {
    mutex_lock(&ports_lock);
    const struct dual_port *dual = find_locked(fd);
    bool diverted = dual && begins_in_plaintext(fd);
    if (diverted) {
        struct arrival *arrival = MEMORY_NEW(struct arrival);
        *arrival = (struct arrival){.loop = dual->loop, .fd = fd};
        rpc_loop_call(dual->loop, serve_plaintext, arrival);
    }
    mutex_unlock(&ports_lock);
    return diverted;
}
