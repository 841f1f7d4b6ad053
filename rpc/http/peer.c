#include "rpc/http/peer.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "base/assert.h"

void http_peer_locate(struct http_peer *peer, const struct sockaddr *address) {
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;
    bool is_v4 = address->sa_family == AF_INET;
    const void *bytes = is_v4 ? (const void *)&v4->sin_addr : &v6->sin6_addr;
    if (!is_v4 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
        is_v4 = true;
        bytes = &v6->sin6_addr.s6_addr[12];
    }
    char host[INET6_ADDRSTRLEN];
    ASSERT(inet_ntop(is_v4 ? AF_INET : AF_INET6, bytes, host, sizeof(host)));
    (void)snprintf(peer->host, sizeof(peer->host), is_v4 ? "ipv4:%s" : "ipv6:[%s]",
                   host);             /* fits */
    peer->port = ntohs(v4->sin_port); /* in the same place in both families */
}
