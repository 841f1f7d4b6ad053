/* The sockets are the core's, which closes them without notice. So a descriptor is believed only
 * while it has the socket's inode, and a connection is disconnected, never closed. */
#include "rpc/replaced_functions/recvmsg.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/codec.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/prng.h"
#include "base/resources/descriptors.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/log_throttle.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"
#include "rpc/replaced_functions/pacing.h"

#define HOST_BUCKETS 4096u
#define TLS_HEADER_BYTES 5 /* type, version and length (RFC 8446, 5.1) */
#define IPV6_NETWORK_BYTES 8u

struct endpoint {
    char host[INET6_ADDRSTRLEN]; /* an IPv4 address as such, also on an IPv6 socket */
    uint16_t port;
};

struct connection {
    struct list_node in_set;
    struct idmap_node by_inode;
    int fd;
    struct endpoint peer;
    uint32_t host_bucket;
    uint32_t calls;      /* begun so far */
    size_t budget_bytes; /* that may still be read */
    size_t record_bytes; /* left of the TLS record at hand, where reads stop at records */
    bool exhausted;      /* at the last sweep: a large first call has had its time since */
};

struct rpc_unauthenticated {
    struct list_node in_sets;
    uint16_t port;
    struct list_node connections; /* the oldest first */
    uint32_t count;
    uint32_t count_by_host[HOST_BUCKETS]; /* hosts share buckets by a seeded hash */
    uint64_t seed;
    struct rpc_log_throttle throttle;
};

/* Global, because accept4 and recvmsg have no context. The lock guards all that is in them. */
static struct list_node sets = {&sets, &sets};
static struct idmap connections;     /* of all sets, by inode */
static _Atomic bool any_connections; /* read without the lock */
static pthread_mutex_t sets_lock = PTHREAD_MUTEX_INITIALIZER;
static _Thread_local ino_t last_read; /* 0: that socket was none of `connections` */

static void unlock(void) {
    atomic_store(&any_connections, connections.count > 0);
    mutex_unlock(&sets_lock);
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

/* An IPv6 /64 is one host. */
static struct slice host_of(const union socket_address *address) {
    const struct in6_addr *v6 = &address->v6.sin6_addr;
    if (address->any.sa_family != AF_INET6)
        return slice_make(&address->v4.sin_addr, sizeof(address->v4.sin_addr));
    return slice_make(v6, IN6_IS_ADDR_V4MAPPED(v6) ? sizeof(*v6) : IPV6_NETWORK_BYTES);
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

/* 0: it is no socket. The descriptor may be another thread's by now. That is harmless, but the
 * thread sanitizer would report it of fstat(). */
static ino_t inode_of(int fd) {
    struct stat about;
    return fstatat(fd, "", &about, AT_EMPTY_PATH) == 0 && S_ISSOCK(about.st_mode) ? about.st_ino
                                                                                  : 0;
}

/* Acts on a duplicate, which cannot become another socket after it was looked at. Returns what
 * `act` does; false when the socket is gone. */
static bool with_socket(const struct connection *connection, bool (*act)(int fd)) {
    /* Closing the duplicate of a file would release the process's locks on that file. */
    if (inode_of(connection->fd) != connection->by_inode.id) return false;
    int fd = fcntl(connection->fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) return false;
    bool done = inode_of(fd) == connection->by_inode.id && act(fd);
    (void)close(fd); /* Nothing was written to it. */
    return done;
}

/* Unlike shutdown(2), it also drops what has not been read. */
static bool disconnect(int fd) {
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    return connect(fd, &nowhere, sizeof(nowhere)) == 0 || shutdown(fd, SHUT_RDWR) == 0;
}

/* The core polls by edges. Setting the low-water mark makes Linux report waiting bytes anew. */
static bool wake_reader(int fd) {
    const int one = 1;
    return setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &one, sizeof(one)) == 0;
}

/* ---- the set ---- */

static struct connection *connection_of(struct list_node *node) {
    return CONTAINER_OF(node, struct connection, in_set);
}

static void forget(struct rpc_unauthenticated *set, struct connection *connection) {
    list_remove(&connection->in_set);
    (void)idmap_remove(&connections, connection->by_inode.id); /* It is `connection`. */
    set->count--;
    set->count_by_host[connection->host_bucket]--;
    memory_free(connection);
}

static void evict(struct rpc_unauthenticated *set, struct connection *connection, const char *why) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    bool ended = with_socket(connection, disconnect);
    if (ended) metric_add(&metric_rpc_unauthenticated_closed_total, 1);
    if (ended && rpc_log_throttle_admits(&set->throttle, now_us))
        log_warn("rpc_unauthenticated_closed", "peer=%s reason=\"%s\"", connection->peer.host, why);
    forget(set, connection);
}

struct rpc_unauthenticated *rpc_unauthenticated_new(uint16_t port) {
    struct rpc_unauthenticated *set = MEMORY_NEW(struct rpc_unauthenticated);
    set->port = port;
    set->seed = prng_seed_from_system();
    list_init(&set->connections);
    mutex_lock(&sets_lock);
    list_push_back(&sets, &set->in_sets);
    unlock();
    return set;
}

void rpc_unauthenticated_free(struct rpc_unauthenticated *set) {
    if (!set) return;
    mutex_lock(&sets_lock);
    list_remove(&set->in_sets);
    for (struct list_node *at; (at = list_pop_front(&set->connections));)
        forget(set, connection_of(at));
    if (list_empty(&sets)) idmap_done(&connections);
    unlock();
    memory_free(set);
}

/* Not simply the oldest: one host could then end everybody's handshakes and logins. */
static struct connection *oldest_of_busiest_host(struct rpc_unauthenticated *set) {
    struct connection *chosen = connection_of(set->connections.next);
    LIST_FOR_EACH (at, &set->connections) {
        struct connection *other = connection_of(at);
        if (set->count_by_host[other->host_bucket] > set->count_by_host[chosen->host_bucket])
            chosen = other;
    }
    return chosen;
}

static void add_if_at_port(struct rpc_unauthenticated *set, int fd) {
    union socket_address local = {.v6 = {0}}, peer = {.v6 = {0}};
    socklen_t local_len = sizeof(local), peer_len = sizeof(peer);
    if (getsockname(fd, &local.any, &local_len) != 0 || endpoint_of(&local).port != set->port ||
        getpeername(fd, &peer.any, &peer_len) != 0 || idmap_get(&connections, inode_of(fd)))
        return;
    struct connection *connection = MEMORY_NEW(struct connection);
    *connection = (struct connection){
        .fd = fd, .peer = endpoint_of(&peer), .budget_bytes = RPC_UNAUTHENTICATED_BYTES_MAX};
    connection->host_bucket =
        (uint32_t)(checksum64_seeded(host_of(&peer), set->seed) % HOST_BUCKETS);
    set->count_by_host[connection->host_bucket]++;
    idmap_put(&connections, &connection->by_inode, inode_of(fd));
    list_push_back(&set->connections, &connection->in_set);
    set->count++;
    if (set->count > RPC_UNAUTHENTICATED_CONNECTIONS_MAX ||
        set->count > descriptors_for_connections() / 2)
        evict(set, oldest_of_busiest_host(set), "too many have not authenticated");
}

void rpc_unauthenticated_add(int fd) {
    mutex_lock(&sets_lock);
    LIST_FOR_EACH (at, &sets)
        add_if_at_port(CONTAINER_OF(at, struct rpc_unauthenticated, in_sets), fd);
    unlock();
}

void rpc_unauthenticated_remove(struct rpc_unauthenticated *set, const char *peer) {
    struct endpoint wanted = endpoint_parse(peer);
    mutex_lock(&sets_lock);
    for (struct list_node *at = set->connections.next; at != &set->connections;) {
        struct connection *connection = connection_of(at);
        at = at->next;
        if (connection->peer.port != wanted.port || strcmp(connection->peer.host, wanted.host) != 0)
            continue;
        /* Should it fail, the next bytes that come wake it. */
        if (connection->budget_bytes == 0) (void)with_socket(connection, wake_reader);
        forget(set, connection);
    }
    unlock();
}

uint32_t rpc_unauthenticated_count_calls(uint32_t calls) {
    if (!last_read) return 0;
    mutex_lock(&sets_lock);
    struct idmap_node *found = idmap_get(&connections, last_read);
    uint32_t total = 0;
    if (found) total = CONTAINER_OF(found, struct connection, by_inode)->calls += calls;
    unlock();
    return total;
}

static uint32_t calls_allowed_each(struct rpc_unauthenticated *set) {
    uint64_t calls = 0;
    LIST_FOR_EACH (at, &set->connections)
        calls += connection_of(at)->calls;
    if (calls <= RPC_UNAUTHENTICATED_CALLS_MAX) return UINT32_MAX;
    return RPC_UNAUTHENTICATED_CALLS_MAX / set->count;
}

void rpc_unauthenticated_sweep(struct rpc_unauthenticated *set) {
    mutex_lock(&sets_lock);
    uint32_t calls_max = calls_allowed_each(set);
    for (struct list_node *at = set->connections.next; at != &set->connections;) {
        struct connection *connection = connection_of(at);
        at = at->next;
        if (inode_of(connection->fd) != connection->by_inode.id)
            forget(set, connection);
        else if (connection->exhausted)
            evict(set, connection, "it has sent too much without authenticating");
        else
            connection->exhausted = connection->budget_bytes == 0 || connection->calls > calls_max;
    }
    unlock();
}

/* ---- reading ---- */

/* Calls that a newer core reads together with the end of a handshake are decrypted on another
 * thread, and would be counted for the wrong connection. So each read of that core ends with a TLS
 * record. This notes the length of the next one, and answers as recvmsg does without data. */
static ssize_t stop_before_record(struct connection *connection) {
    uint8_t header[TLS_HEADER_BYTES];
    struct pollfd peer = {.fd = connection->fd, .events = POLLRDHUP};
    bool has_ended = poll(&peer, 1, 0) > 0; /* before the peek, which then sees all that comes */
    ssize_t len = recv(connection->fd, header, sizeof(header), MSG_PEEK | MSG_DONTWAIT);
    if (len <= 0) return len;
    if (len < TLS_HEADER_BYTES && has_ended) return 0;
    if (len == TLS_HEADER_BYTES) {
        connection->record_bytes = TLS_HEADER_BYTES + (size_t)(header[3] << 8 | header[4]);
        if (!wake_reader(connection->fd)) return -1;
    }
    errno = EAGAIN;
    return -1;
}

static ssize_t receive_within_budget(struct connection *connection, struct msghdr *message,
                                     int flags) {
    const bool by_records = rpc_core_moves_handshakes() && rpc_pacing_is_enabled();
    if (by_records && connection->record_bytes == 0) return stop_before_record(connection);
    if (connection->budget_bytes == 0 || rpc_pacing_defers_read(connection->fd)) {
        errno = EAGAIN;
        return -1;
    }
    const struct msghdr whole = *message;
    struct iovec first = whole.msg_iov[0];
    if (first.iov_len > connection->budget_bytes) first.iov_len = connection->budget_bytes;
    if (by_records && first.iov_len > connection->record_bytes)
        first.iov_len = connection->record_bytes;
    message->msg_iov = &first;
    message->msg_iovlen = 1;
    ssize_t len = rpc_pacing_receive(connection->fd, message, flags | MSG_DONTWAIT,
                                     RPC_PACING_STRANGER_BYTES);
    message->msg_iov = whole.msg_iov;
    message->msg_iovlen = whole.msg_iovlen;
    if (len > 0) connection->budget_bytes -= (size_t)len;
    if (len > 0 && by_records) connection->record_bytes -= (size_t)len;
    return len;
}

__attribute__((used)) ssize_t recvmsg(int fd, struct msghdr *message, int flags) {
    last_read = 0;
    if (!atomic_load(&any_connections) || message->msg_iovlen == 0)
        return rpc_pacing_receive(fd, message, flags, RPC_PACING_USER_BYTES);
    ino_t inode = inode_of(fd);
    mutex_lock(&sets_lock);
    struct idmap_node *found = idmap_get(&connections, inode);
    ssize_t len = 0;
    if (found) last_read = inode;
    if (found)
        len =
            receive_within_budget(CONTAINER_OF(found, struct connection, by_inode), message, flags);
    unlock();
    return found ? len : rpc_pacing_receive(fd, message, flags, RPC_PACING_USER_BYTES);
}
