/* The client of one HTTPS connection: its TLS session, and the proxy that speaks for it at the
 * gateway. Threads: the connection's. */
#ifndef FLOTILLA_ETCD_JSON_PEER_H
#define FLOTILLA_ETCD_JSON_PEER_H

#include <microhttpd.h>

#include "etcd/json/call.h"
#include "rpc/http/tls.h"
#include "rpc/http/transport.h"

/* Zeroed, apart from `tls`, is ready for use. Without TLS none of these does anything. */
struct etcd_json_peer {
    struct http_tls tls;
    struct http_tls_credentials *credentials; /* NULL: plaintext */
    gnutls_session_t session;                 /* libmicrohttpd's */
    struct http_transport transport;
    uint64_t moved_bytes;    /* through the transport, ever */
    struct http_peer known;  /* its certificate: from the first request on */
    struct rpc_proxy *proxy; /* likewise */
};

/* Before the handshake. */
void etcd_json_peer_attach(struct etcd_json_peer *peer, struct MHD_Connection *mhd);
/* A part of a request has arrived, so the client may send more. */
void etcd_json_peer_progress(struct etcd_json_peer *peer);
/* At the head of each request. Fails `call` if the certificate or the token cannot be valid. */
void etcd_json_peer_identify(struct etcd_json_peer *peer, struct MHD_Connection *mhd,
                             struct etcd_json_call *call);
/* After the session has ended. */
void etcd_json_peer_done(struct etcd_json_peer *peer);

#endif
