#include "rpc/http/peer.h"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <stdio.h>

#include "base/assert.h"

void http_peer_locate(struct http_peer *peer, struct MHD_Connection *mhd) {
    const void *address =
        MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    const struct sockaddr_in *v4 = address;
    const struct sockaddr_in6 *v6 = address;
    bool is_v4 = v4->sin_family == AF_INET;
    char host[INET6_ADDRSTRLEN];
    ASSERT(inet_ntop(v4->sin_family, is_v4 ? (const void *)&v4->sin_addr : &v6->sin6_addr, host,
                     sizeof(host)));
    (void)snprintf(peer->host, sizeof(peer->host), is_v4 ? "ipv4:%s" : "ipv6:[%s]",
                   host); /* fits */
    peer->port = ntohs(is_v4 ? v4->sin_port : v6->sin6_port);
}
