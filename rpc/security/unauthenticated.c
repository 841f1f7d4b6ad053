/* The sockets are the core's, which closes them without notice. So a descriptor is believed only
 * while it has the socket's inode, and a connection is ended by shutdown(2), never closed. */
#include "rpc/security/unauthenticated.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/tcp.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/list.h"
#include "base/log.h"
#include "base/memory.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"

struct endpoint {
    char host[INET6_ADDRSTRLEN]; /* an IPv4 address as such, also on an IPv6 socket */
    uint16_t port;
};

struct connection {
    struct list_node in_set;
    int fd;
    ino_t inode;
    struct endpoint peer;
    bool over_budget; /* at the last sweep: a large first call has had its time since */
};

struct rpc_unauthenticated {
    struct list_node in_sets;
    uint16_t port;
    struct list_node connections; /* the oldest first */
    uint32_t count;
    uint64_t log_next_us;
};

/* Global, because accept4 (rpc/accept.c) has no context. The lock guards all that is in them. */
static struct list_node sets = {&sets, &sets};
static pthread_mutex_t sets_lock = PTHREAD_MUTEX_INITIALIZER;

static void lock(void) {
    int error = pthread_mutex_lock(&sets_lock);
    ASSERT_CMP(error, ==, 0);
}

static void unlock(void) {
    int error = pthread_mutex_unlock(&sets_lock);
    ASSERT_CMP(error, ==, 0);
}

/* ---- sockets ---- */

union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Zeroed: it is no Internet address. */
static struct endpoint endpoint_of(const union socket_address *address) {
    struct endpoint endpoint = {0};
    int family = address->any.sa_family;
    const void *host = &address->v4.sin_addr;
    if (family == AF_INET6) host = &address->v6.sin6_addr;
    if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&address->v6.sin6_addr)) {
        family = AF_INET;
        host = &address->v6.sin6_addr.s6_addr[12];
    }
    if (inet_ntop(family, host, endpoint.host, sizeof(endpoint.host)))
        endpoint.port = ntohs(address->v4.sin_port); /* in the same place in both families */
    return endpoint;
}

/* "ipv4:HOST:PORT" or "ipv6:[HOST%ZONE]:PORT", with or without percent-encoding. */
static struct endpoint endpoint_parse(const char *uri) {
    struct endpoint endpoint = {0};
    const char *host = strchr(uri, ':'), *port = strrchr(uri, ':');
    if (!host || !port) return endpoint;
    host++;
    size_t bracket = host[0] == '[' ? 1 : strncmp(host, "%5B", 3) == 0 ? 3 : 0;
    size_t len = strcspn(host + bracket, bracket ? "]%" : ":");
    if (len < sizeof(endpoint.host)) memcpy(endpoint.host, host + bracket, len);
    endpoint.port = (uint16_t)strtoul(port + 1, NULL, 10);
    return endpoint;
}

/* 0: it is no socket. */
static ino_t inode_of(int fd) {
    struct stat about;
    return fstat(fd, &about) == 0 && S_ISSOCK(about.st_mode) ? about.st_ino : 0;
}

/* By what the core has read: what waits in the kernel may begin with a valid call. */
static bool is_over_budget(int fd) {
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);
    int unread = 0;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           ioctl(fd, FIONREAD, &unread) == 0 &&
           info.tcpi_bytes_received > RPC_UNAUTHENTICATED_BYTES_MAX + (uint64_t)unread;
}

/* False: it is gone already. A duplicate cannot become another socket after it was looked at. */
static bool shut_down(const struct connection *connection) {
    /* Closing the duplicate of a file would release the process's locks on that file. */
    if (inode_of(connection->fd) != connection->inode) return false;
    int fd = fcntl(connection->fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) return false;
    bool ended = inode_of(fd) == connection->inode && shutdown(fd, SHUT_RDWR) == 0;
    (void)close(fd); /* Nothing was written to it. */
    return ended;
}

/* ---- the set ---- */

static struct connection *connection_of(struct list_node *node) {
    return CONTAINER_OF(node, struct connection, in_set);
}

static void forget(struct rpc_unauthenticated *set, struct connection *connection) {
    list_remove(&connection->in_set);
    set->count--;
    memory_free(connection);
}

static void evict(struct rpc_unauthenticated *set, struct connection *connection, const char *why) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    bool ended = shut_down(connection);
    if (ended) metric_add(&metric_rpc_unauthenticated_closed_total, 1);
    if (ended && now_us >= set->log_next_us) {
        set->log_next_us = now_us + RPC_REFUSALS_LOG_INTERVAL_US;
        log_warn("rpc_unauthenticated_closed", "peer=%s reason=\"%s\"", connection->peer.host, why);
    }
    forget(set, connection);
}

struct rpc_unauthenticated *rpc_unauthenticated_new(uint16_t port) {
    struct rpc_unauthenticated *set = MEMORY_NEW(struct rpc_unauthenticated);
    set->port = port;
    list_init(&set->connections);
    lock();
    list_push_back(&sets, &set->in_sets);
    unlock();
    return set;
}

void rpc_unauthenticated_free(struct rpc_unauthenticated *set) {
    if (!set) return;
    lock();
    list_remove(&set->in_sets);
    unlock();
    for (struct list_node *at; (at = list_pop_front(&set->connections));)
        memory_free(connection_of(at));
    memory_free(set);
}

static void add_if_at_port(struct rpc_unauthenticated *set, int fd) {
    union socket_address local = {.v6 = {0}}, peer = {.v6 = {0}};
    socklen_t local_len = sizeof(local), peer_len = sizeof(peer);
    if (getsockname(fd, &local.any, &local_len) != 0 || endpoint_of(&local).port != set->port ||
        getpeername(fd, &peer.any, &peer_len) != 0)
        return;
    struct connection *connection = MEMORY_NEW(struct connection);
    *connection = (struct connection){.fd = fd, .inode = inode_of(fd), .peer = endpoint_of(&peer)};
    list_push_back(&set->connections, &connection->in_set);
    set->count++;
    if (set->count > RPC_UNAUTHENTICATED_CONNECTIONS_MAX ||
        set->count > descriptors_connection_end() / 2)
        evict(set, connection_of(set->connections.next), "too many have not authenticated");
}

void rpc_unauthenticated_add(int fd) {
    lock();
    LIST_FOR_EACH (at, &sets)
        add_if_at_port(CONTAINER_OF(at, struct rpc_unauthenticated, in_sets), fd);
    unlock();
}

void rpc_unauthenticated_remove(struct rpc_unauthenticated *set, const char *peer) {
    struct endpoint wanted = endpoint_parse(peer);
    lock();
    for (struct list_node *at = set->connections.next; at != &set->connections;) {
        struct connection *connection = connection_of(at);
        at = at->next;
        if (connection->peer.port == wanted.port && strcmp(connection->peer.host, wanted.host) == 0)
            forget(set, connection);
    }
    unlock();
}

void rpc_unauthenticated_sweep(struct rpc_unauthenticated *set) {
    lock();
    for (struct list_node *at = set->connections.next; at != &set->connections;) {
        struct connection *connection = connection_of(at);
        at = at->next;
        if (inode_of(connection->fd) != connection->inode)
            forget(set, connection);
        else if (connection->over_budget)
            evict(set, connection, "it has sent too much without authenticating");
        else
            connection->over_budget = is_over_budget(connection->fd);
    }
    unlock();
}
