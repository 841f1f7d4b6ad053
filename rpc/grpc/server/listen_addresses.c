#include "rpc/grpc/server/listen_addresses.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <unistd.h>

#include "base/address.h"
#include "base/assert.h"

static socklen_t size_of(const union rpc_socket_address *address) {
    return address->any.sa_family == AF_INET ? sizeof(address->v4) : sizeof(address->v6);
}

int rpc_listen_bind(const union rpc_socket_address *address) {
    const int on = 1, off = 0;
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -errno;
    if ((address->any.sa_family == AF_INET ||
         setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) == 0) &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
        bind(fd, &address->any, size_of(address)) == 0)
        return fd;
    int cause = errno;
    (void)close(fd); /* Nothing was written to it. */
    return -cause;
}

bool rpc_listen_has_family(sa_family_t family) {
    union rpc_socket_address loopback = {.v6 = {.sin6_family = family}};
    if (family == AF_INET)
        loopback.v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    else
        loopback.v6.sin6_addr = in6addr_loopback;
    int fd = rpc_listen_bind(&loopback);
    if (fd >= 0) (void)close(fd); /* Nothing was written to it. */
    return fd != -EAFNOSUPPORT && fd != -EADDRNOTAVAIL;
}

bool rpc_listen_is_wildcard(const union rpc_socket_address *address) {
    if (address->any.sa_family == AF_INET) return address->v4.sin_addr.s_addr == INADDR_ANY;
    return IN6_IS_ADDR_UNSPECIFIED(&address->v6.sin6_addr);
}

/* Both families have their port in the same place. */
void rpc_listen_set_port(struct rpc_listen_addresses *addresses, uint16_t port) {
    for (uint32_t i = 0; i < addresses->count; i++)
        addresses->items[i].v4.sin_port = htons(port);
}

void rpc_listen_format(const union rpc_socket_address *address, struct buf *out) {
    char host[INET6_ADDRSTRLEN];
    if (address->any.sa_family == AF_INET) {
        ASSERT(inet_ntop(AF_INET, &address->v4.sin_addr, host, sizeof(host)));
        buf_printf(out, "%s", host);
    } else {
        ASSERT(inet_ntop(AF_INET6, &address->v6.sin6_addr, host, sizeof(host)));
        buf_printf(out, "[%s", host);
        if (address->v6.sin6_scope_id) buf_printf(out, "%%25%u", address->v6.sin6_scope_id);
        buf_printf(out, "]");
    }
    buf_printf(out, ":%u", ntohs(address->v4.sin_port));
}

enum status rpc_listen_explain(const char *listen, const union rpc_socket_address *address,
                               int cause, struct buf *error) {
    struct buf numeric = {0};
    rpc_listen_format(address, &numeric);
    buf_printf(error, "cannot listen on %s", listen);
    if (strcmp((const char *)numeric.data, listen) != 0)
        buf_printf(error, ", which includes %s", (const char *)numeric.data);
    buf_done(&numeric);
    if (cause == EADDRINUSE) {
        buf_printf(error, ": another process listens there; stop it, or choose another port (port "
                          "0 picks a free one)");
        return STATUS_LOCKED;
    }
    buf_printf(error, ": %s; choose %s", strerror(cause),
               cause == EADDRNOTAVAIL
                   ? "an address of this machine, or a name that resolves only to such addresses"
                   : "another address or port");
    const bool is_wrong =
        cause == EACCES || cause == EPERM || cause == EAFNOSUPPORT || cause == EINVAL;
    return is_wrong ? STATUS_INVALID : STATUS_UNAVAILABLE;
}

/* ---- resolving ---- */

/* False: there is no room for it. A hosts file may name an address twice. */
static bool add(struct rpc_listen_addresses *addresses, const struct addrinfo *found) {
    ASSERT_CMP(found->ai_addrlen, <=, sizeof(addresses->items[0]));
    for (uint32_t i = 0; i < addresses->count; i++)
        if (memcmp(&addresses->items[i], found->ai_addr, found->ai_addrlen) == 0) return true;
    if (addresses->count == RPC_LISTEN_ADDRESSES_MAX) return false;
    memcpy(&addresses->items[addresses->count++], found->ai_addr, found->ai_addrlen);
    return true;
}

static void drop_family_if_lacking(struct rpc_listen_addresses *addresses, sa_family_t family) {
    struct rpc_listen_addresses others = {0};
    for (uint32_t i = 0; i < addresses->count; i++)
        if (addresses->items[i].any.sa_family != family)
            others.items[others.count++] = addresses->items[i];
    if (others.count > 0 && others.count < addresses->count && !rpc_listen_has_family(family))
        *addresses = others;
}

/* A resolver that is not ready can give any error, even that the name does not exist. */
static enum status look_up(struct slice name, struct rpc_listen_addresses *addresses,
                           const char **ret_problem) {
    struct addrinfo *found = NULL;
    char host[ADDRESS_BYTES_MAX + 1] = {0};
    memcpy(host, name.data, name.len);
    const bool is_numeric = strspn(host, "0123456789.") == name.len; /* so it cannot be a name */
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                   .ai_flags = is_numeric ? AI_NUMERICHOST : 0};
    char *zone = strstr(host, "%25"); /* as in a URI */
    if (zone && zone[3]) memmove(zone + 1, zone + 3, strlen(zone + 3) + 1);
    int code = getaddrinfo(host, NULL, &hints, &found);
    if (code != 0) {
        *ret_problem = is_numeric ? "that is not an IP address" : gai_strerror(code);
        return is_numeric ? STATUS_INVALID : STATUS_UNAVAILABLE;
    }
    bool fits = true;
    for (const struct addrinfo *at = found; at && fits; at = at->ai_next)
        fits = add(addresses, at);
    freeaddrinfo(found);
    if (fits) return STATUS_OK;
    *ret_problem = "the name has too many addresses";
    return STATUS_INVALID;
}

enum status rpc_listen_resolve(const char *listen, struct buf *error,
                               struct rpc_listen_addresses *ret_addresses) {
    struct rpc_listen_addresses addresses = {0};
    struct address address;
    const char *problem = address_parse(slice_from_text(listen), ADDRESS_TO_LISTEN, &address);
    if (problem) {
        buf_printf(error, "cannot listen on '%s': it %s", listen, problem);
        return STATUS_INVALID;
    }
    const enum status status = look_up(address.host, &addresses, &problem);
    if (status != STATUS_OK) {
        buf_printf(error, "cannot listen on '%s': %s; is the host name correct?", listen, problem);
        return status;
    }
    drop_family_if_lacking(&addresses, AF_INET6);
    drop_family_if_lacking(&addresses, AF_INET);
    rpc_listen_set_port(&addresses, address.port);
    *ret_addresses = addresses;
    return STATUS_OK;
}
