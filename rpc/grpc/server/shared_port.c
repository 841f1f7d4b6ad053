/* With TCP_DEFER_ACCEPT the kernel keeps a connection until its first bytes are there, so most are
 * sorted at once. Those that wait are silent, or have a ClientHello that comes in several packets.
 *
 * The core offers TLS only on sockets that it gets from accept4, and calls that only while its
 * listener has a connection. So to return a socket, the thread knocks: it connects to the port and
 * hangs up. */
#include "rpc/grpc/server/shared_port.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/codec.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "base/resources/descriptors.h"
#include "base/telemetry/process.h"
#include "rpc/grpc/server/first_bytes.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"

enum {
    WAITERS_MAX = 512,
    DESCRIPTORS_DIVISOR = 8, /* waiters take at most one in so many of those for connections */
    HOST_BUCKETS = 1024,
    EVENTS_MAX = 64,
    SWEEP_MS = 100, /* between looks at the deadlines, and between knocks that had no effect */
    DEFER_S = 1,
    MAPPED_IPV4_OFFSET = 12,
};

struct waiter {
    struct list_node node;
    int fd;
    uint32_t host_bucket;
    uint64_t deadline_us; /* monotonic */
    bool for_core;        /* it is sorted, and waits for the core's next accept4 */
};

struct rpc_shared_port {
    struct list_node node; /* in `ports` */
    struct rpc_shared_port_config config;
    struct rpc_listen_addresses addresses;
    uint64_t seed; /* so that nobody can choose a host's bucket */
    int epoll_fd;  /* has `stop_fd`, and by edges the waiters that are not sorted */
    int stop_fd;   /* an eventfd */
    pthread_t thread;
    /* ---- under `ports_lock` ---- */
    struct list_node waiters; /* in order of arrival */
    uint32_t count;
    uint32_t count_by_host[HOST_BUCKETS];
    uint64_t knock_us; /* the earliest time of the next knock */
};

/* Of the process, since accept4 has no context. */
static struct list_node ports = {&ports, &ports};
static pthread_mutex_t ports_lock = PTHREAD_MUTEX_INITIALIZER;

/* ---- addresses ---- */

/* The core binds IPv4 addresses as mapped ones. */
static struct slice host_of(const union rpc_socket_address *address) {
    if (address->any.sa_family == AF_INET)
        return slice_make(&address->v4.sin_addr, sizeof(address->v4.sin_addr));
    size_t skipped = IN6_IS_ADDR_V4MAPPED(&address->v6.sin6_addr) ? MAPPED_IPV4_OFFSET : 0;
    return slice_make(address->v6.sin6_addr.s6_addr + skipped, sizeof(struct in6_addr) - skipped);
}

static bool read_local_address(int fd, union rpc_socket_address *ret_address) {
    socklen_t len = sizeof(*ret_address);
    return getsockname(fd, &ret_address->any, &len) == 0 &&
           (ret_address->any.sa_family == AF_INET || ret_address->any.sa_family == AF_INET6);
}

/* Not by the number alone: another of the process's servers may have it at another address. */
static struct rpc_shared_port *find_port(int listener) {
    union rpc_socket_address bound = {0};
    if (list_empty(&ports) || !read_local_address(listener, &bound)) return NULL;
    LIST_FOR_EACH (at, &ports) {
        struct rpc_shared_port *port = CONTAINER_OF(at, struct rpc_shared_port, node);
        for (uint32_t i = 0; i < port->addresses.count; i++) {
            const union rpc_socket_address *own = &port->addresses.items[i];
            if (own->v4.sin_port == bound.v4.sin_port &&
                (rpc_listen_is_wildcard(own) || slice_equal(host_of(own), host_of(&bound))))
                return port;
        }
    }
    return NULL;
}

/* ---- sorting ---- */

/* An ended connection has too few bytes as well. */
static enum rpc_first_bytes peek(int fd) {
    uint8_t bytes[RPC_FIRST_BYTES_MAX];
    ssize_t len = recv(fd, bytes, sizeof(bytes), MSG_PEEK | MSG_DONTWAIT);
    return rpc_first_bytes_classify(slice_make(bytes, len > 0 ? (size_t)len : 0));
}

static bool has_ended(int fd) {
    struct pollfd client = {.fd = fd, .events = POLLRDHUP};
    return poll(&client, 1, 0) > 0;
}

static bool is_taken(const struct rpc_shared_port *port, int fd, enum rpc_first_bytes kind) {
    return kind != RPC_FIRST_BYTES_GRPC &&
           port->config.offer(port->config.ctx, fd, kind == RPC_FIRST_BYTES_HTTPS);
}

/* ---- waiters ---- */

static struct waiter *waiter_of(struct list_node *node) {
    return CONTAINER_OF(node, struct waiter, node);
}

/* Returns its socket. */
static int remove_waiter(struct rpc_shared_port *port, struct waiter *waiter) {
    int fd = waiter->fd;
    port->count--;
    port->count_by_host[waiter->host_bucket]--;
    list_remove(&waiter->node);
    memory_free(waiter);
    return fd;
}

static void evict(struct rpc_shared_port *port, struct waiter *waiter) {
    (void)close(remove_waiter(port, waiter)); /* Nothing was written to it. */
    metric_add(&metric_rpc_unauthenticated_closed_total, 1);
}

static struct waiter *oldest_of_busiest_host(struct rpc_shared_port *port) {
    struct waiter *chosen = waiter_of(port->waiters.next);
    LIST_FOR_EACH (at, &port->waiters) {
        struct waiter *other = waiter_of(at);
        if (port->count_by_host[other->host_bucket] > port->count_by_host[chosen->host_bucket])
            chosen = other;
    }
    return chosen;
}

/* With EPOLLOUT there is one event at once, after which the thread minds the deadline. */
static bool watch(const struct rpc_shared_port *port, int fd) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.fd = fd};
    return epoll_ctl(port->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* False: the client has left, or the system has no room. */
static bool add_waiter(struct rpc_shared_port *port, int fd) {
    union rpc_socket_address peer = {0};
    socklen_t len = sizeof(peer);
    if (getpeername(fd, &peer.any, &len) != 0 || !watch(port, fd)) return false;
    struct waiter *waiter = MEMORY_NEW(struct waiter);
    waiter->fd = fd;
    waiter->host_bucket = (uint32_t)(checksum64_seeded(host_of(&peer), port->seed) % HOST_BUCKETS);
    waiter->deadline_us =
        clock_monotonic_us(clock_system()) + RPC_SERVER_HANDSHAKE_TIMEOUT_MS * UINT64_C(1000);
    list_push_back(&port->waiters, &waiter->node);
    port->count_by_host[waiter->host_bucket]++;
    if (++port->count > min_u64(WAITERS_MAX, descriptors_for_connections() / DESCRIPTORS_DIVISOR))
        evict(port, oldest_of_busiest_host(port));
    return true;
}

static struct waiter *first_for_core(struct rpc_shared_port *port) {
    LIST_FOR_EACH (at, &port->waiters)
        if (waiter_of(at)->for_core) return waiter_of(at);
    return NULL;
}

/* ---- accept4 ---- */

bool rpc_shared_port_divert(struct rpc_accepted accepted) {
    const int defer_s = DEFER_S;
    mutex_lock(&ports_lock);
    struct rpc_shared_port *port = find_port(accepted.listener);
    enum rpc_first_bytes kind = port ? peek(accepted.fd) : RPC_FIRST_BYTES_GRPC;
    bool undecided = kind == RPC_FIRST_BYTES_TOO_FEW;
    if (undecided) {
        /* The core shows its listeners only here. Without the option, more connections wait. */
        (void)setsockopt(accepted.listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, &defer_s,
                         sizeof(defer_s));
        if (!add_waiter(port, accepted.fd)) (void)close(accepted.fd); /* Nothing was written. */
    }
    bool taken = undecided || is_taken(port, accepted.fd, kind);
    mutex_unlock(&ports_lock);
    return taken;
}

int rpc_shared_port_accept(int listener, struct sockaddr *address, socklen_t *address_len) {
    int fd = -1;
    mutex_lock(&ports_lock);
    struct rpc_shared_port *port = find_port(listener);
    for (struct waiter *waiter; fd < 0 && port && (waiter = first_for_core(port));) {
        fd = remove_waiter(port, waiter);
        if (!address || getpeername(fd, address, address_len) == 0) break;
        (void)close(fd); /* Its client has left. */
        fd = -1;
    }
    mutex_unlock(&ports_lock);
    return fd;
}

/* ---- the thread ---- */

/* NULL: it was evicted after the event. */
static struct waiter *find_unsorted(struct rpc_shared_port *port, int fd) {
    LIST_FOR_EACH (at, &port->waiters)
        if (waiter_of(at)->fd == fd && !waiter_of(at)->for_core) return waiter_of(at);
    return NULL;
}

/* A socket leaves the epoll set before it is offered, since its new owner may close it at once.
 * The event may be that of an evicted socket with the same number, so it only prompts a look. */
static void look_again(struct rpc_shared_port *port, int fd) {
    struct waiter *waiter = find_unsorted(port, fd);
    if (!waiter) return;
    bool is_complete = has_ended(fd); /* before the peek, which then sees all that will come */
    enum rpc_first_bytes kind = peek(fd);
    if (kind == RPC_FIRST_BYTES_TOO_FEW && !is_complete) return;
    ASSERT(epoll_ctl(port->epoll_fd, EPOLL_CTL_DEL, fd, NULL) == 0);
    if (kind == RPC_FIRST_BYTES_TOO_FEW) {
        (void)close(remove_waiter(port, waiter)); /* Nothing was written to it. */
    } else if (is_taken(port, fd, kind)) {
        remove_waiter(port, waiter);
    } else {
        waiter->for_core = true;
        port->knock_us = 0;
    }
}

/* The end of the stream gets the connection past TCP_DEFER_ACCEPT, and the reset spares it
 * TIME_WAIT. A knock that fails is repeated, and any other arrival does as well. */
static void knock(const union rpc_socket_address *address) {
    const struct timeval patience = {.tv_usec = SWEEP_MS * 1000L};
    const struct linger reset = {.l_onoff = 1};
    const int off = 0;
    bool is_v4 = address->any.sa_family == AF_INET;
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return;
    if ((is_v4 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) == 0) &&
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) == 0 &&
        connect(fd, &address->any, is_v4 ? sizeof(address->v4) : sizeof(address->v6)) == 0)
        (void)shutdown(fd, SHUT_WR);
    (void)close(fd); /* Nothing was written to it. */
}

/* Evicts those whose time is up, and knocks if need be. Returns whether any still wait. */
static bool sweep(struct rpc_shared_port *port) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    union rpc_socket_address address = {0};
    mutex_lock(&ports_lock);
    while (port->count > 0 && waiter_of(port->waiters.next)->deadline_us <= now_us)
        evict(port, waiter_of(port->waiters.next));
    const struct waiter *sorted = now_us >= port->knock_us ? first_for_core(port) : NULL;
    bool knocks = sorted && read_local_address(sorted->fd, &address);
    if (knocks) port->knock_us = now_us + SWEEP_MS * UINT64_C(1000);
    bool any = port->count > 0;
    mutex_unlock(&ports_lock);
    if (knocks) knock(&address);
    return any;
}

static void *run(void *ctx) {
    struct rpc_shared_port *port = ctx;
    process_name_thread("shared-port");
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        int count = epoll_wait(port->epoll_fd, events, EVENTS_MAX, sweep(port) ? SWEEP_MS : -1);
        ASSERT(count >= 0 || errno == EINTR);
        for (int i = 0; i < count; i++) {
            if (events[i].data.fd == port->stop_fd) return NULL;
            mutex_lock(&ports_lock);
            look_again(port, events[i].data.fd);
            mutex_unlock(&ports_lock);
        }
    }
}

/* ---- start and stop ---- */

/* None of its descriptors holds data. */
static void release(struct rpc_shared_port *port) {
    while (port->count > 0)
        (void)close(remove_waiter(port, waiter_of(port->waiters.next)));
    if (port->epoll_fd >= 0) (void)close(port->epoll_fd);
    if (port->stop_fd >= 0) (void)close(port->stop_fd);
    memory_free(port);
}

enum status rpc_shared_port_new(const struct rpc_shared_port_config *config, struct buf *error,
                                struct rpc_shared_port **ret_port) {
    struct rpc_listen_addresses addresses;
    enum status status = rpc_listen_resolve(config->listen, error, &addresses);
    if (status != STATUS_OK) return status;
    struct rpc_shared_port *port = MEMORY_NEW(struct rpc_shared_port);
    port->config = (struct rpc_shared_port_config){.offer = config->offer, .ctx = config->ctx};
    port->addresses = addresses;
    port->seed = prng_seed_from_system();
    list_init(&port->waiters);
    port->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    port->stop_fd = eventfd(0, EFD_CLOEXEC);
    struct epoll_event stop = {.events = EPOLLIN, .data.fd = port->stop_fd};
    if (epoll_ctl(port->epoll_fd, EPOLL_CTL_ADD, port->stop_fd, &stop) != 0 ||
        pthread_create(&port->thread, NULL, run, port) != 0) {
        buf_printf(error,
                   "cannot serve HTTP at %s; raise the limits on open files and threads (ulimit "
                   "-n, ulimit -u)",
                   config->listen);
        release(port);
        return STATUS_IO;
    }
    mutex_lock(&ports_lock);
    list_push_back(&ports, &port->node);
    mutex_unlock(&ports_lock);
    *ret_port = port;
    return STATUS_OK;
}

void rpc_shared_port_free(struct rpc_shared_port *port) {
    if (!port) return;
    mutex_lock(&ports_lock);
    list_remove(&port->node);
    mutex_unlock(&ports_lock);
    ASSERT(eventfd_write(port->stop_fd, 1) == 0);
    ASSERT(pthread_join(port->thread, NULL) == 0);
    release(port);
}
