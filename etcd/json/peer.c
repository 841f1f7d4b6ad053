#include "etcd/json/peer.h"

#include "rpc/http/limits.h"
#include "rpc/security/proxy.h"

void etcd_json_peer_attach(struct etcd_json_peer *peer, struct MHD_Connection *mhd) {
    if (!peer->tls.source) return;
    http_peer_locate(&peer->known,
                     MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
    peer->session = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
    peer->credentials = http_tls_attach(&peer->tls, peer->session);
    peer->transport.fd =
        MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    peer->transport.moved_bytes = &peer->moved_bytes;
    etcd_json_peer_progress(peer);
    http_transport_attach(&peer->transport, peer->session);
}

void etcd_json_peer_progress(struct etcd_json_peer *peer) {
    peer->transport.readable_bytes = HTTP_TLS_BYTES_PER_REQUEST_MAX;
}

static void begin_proxy(struct etcd_json_peer *peer) {
    struct buf address = {0};
    http_tls_identify(peer->credentials, peer->session, &peer->known);
    buf_printf(&address, "%s:%u", peer->known.host, peer->known.port);
    peer->proxy = rpc_proxy_new(buf_text(&address), &peer->known.certificate);
    buf_done(&address);
}

void etcd_json_peer_identify(struct etcd_json_peer *peer, struct MHD_Connection *mhd,
                             struct etcd_json_call *call) {
    if (!peer->credentials) return;
    if (!peer->proxy) begin_proxy(peer);
    const char *token = MHD_lookup_connection_value(mhd, MHD_HEADER_KIND, "Authorization");
    struct buf error = {0};
    if (peer->known.problem)
        buf_printf(&error, "the caller's certificate %s; connect with another one",
                   peer->known.problem);
    else if (!rpc_proxy_set_token(peer->proxy, slice_from_text(token ? token : "")))
        buf_printf(&error, "etcdserver: invalid auth token");
    if (error.len > 0) etcd_json_call_fail(call, RPC_UNAUTHENTICATED, slice_from_buf(&error));
    buf_done(&error);
}

void etcd_json_peer_done(struct etcd_json_peer *peer) {
    rpc_proxy_free(peer->proxy);
    http_tls_release(peer->credentials);
    http_tls_done(&peer->tls);
}
