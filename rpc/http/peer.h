/* Who is at the other end of a connection, as far as the connection itself tells. A plain value. */
#ifndef FLOTILLA_RPC_HTTP_PEER_H
#define FLOTILLA_RPC_HTTP_PEER_H

#include <netinet/in.h>

#include "rpc/security/tls/certificate.h"

#define HTTP_HOST_BYTES (sizeof("ipv6:[]") + INET6_ADDRSTRLEN)

struct http_peer {
    char host[HTTP_HOST_BYTES]; /* "ipv4:127.0.0.1", as gRPC writes it */
    uint16_t port;
    /* Verified; anonymous without one. Of plaintext: only its principal, PRINCIPAL_INSECURE. */
    struct certificate certificate;
    const char *problem; /* static: why the certificate that it showed is not taken; else NULL */
};

/* Sets the host and the port. An IPv4 client of an IPv6 socket is written as IPv4. */
void http_peer_locate(struct http_peer *peer, const struct sockaddr *address);

#endif
