#include "rpc/security/tls/loopback.h"

#include <arpa/inet.h>

#include "base/address.h"

static bool is_loopback(struct slice text) {
    struct address address;
    char host[ADDRESS_BYTES_MAX + 1] = {0};
    struct in_addr v4;
    struct in6_addr v6;
    if (address_parse(text, ADDRESS_TO_LISTEN, &address)) return false;
    memcpy(host, address.host.data, address.host.len);
    if (inet_pton(AF_INET, host, &v4) == 1) return ntohl(v4.s_addr) >> 24 == IN_LOOPBACKNET;
    if (inet_pton(AF_INET6, host, &v6) == 1) return IN6_IS_ADDR_LOOPBACK(&v6);
    return strcmp(host, "localhost") == 0;
}

bool rpc_all_loopback(const char *addresses) {
    for (struct slice rest = slice_from_text(addresses); rest.len;) {
        if (!is_loopback(slice_next_item(&rest))) return false;
    }
    return true;
}

bool rpc_host_is_loopback(const char *host) {
    struct buf with_port = {0};
    buf_printf(&with_port, "%s:80", host);
    bool loopback = is_loopback(slice_from_text(host)) || is_loopback(slice_from_buf(&with_port));
    buf_done(&with_port);
    return loopback;
}

void rpc_peer_host(const char *peer, struct buf *out) {
    if (strncmp(peer, "ipv4:", 5) == 0) {
        buf_append(out, slice_make(peer + 5, strcspn(peer + 5, ":")));
    } else if (strncmp(peer, "ipv6:[", 6) == 0 || strncmp(peer, "ipv6:%5B", 8) == 0) {
        const char *host = peer + (peer[5] == '[' ? 6 : 8);
        buf_printf(out, "[%.*s]", (int)strcspn(host, "%]"), host);
    }
}
