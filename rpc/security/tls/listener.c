#include "rpc/security/tls/listener.h"

#include <errno.h>
#include <unistd.h>

#include "base/log.h"
#include "rpc/grpc/compat/port_tls.h"
#include "rpc/grpc/server/listen_addresses.h"
#include "rpc/metrics.h"
#include "rpc/replaced_functions/pacing.h"
#include "rpc/replaced_functions/replaced.h"
#include "rpc/security/tls/dual_port.h"
#include "rpc/security/tls/tls_internal.h"

static grpc_server_credentials *new_credentials(struct rpc_listener *listener, uint32_t idx) {
    if (!listener->tls) return grpc_insecure_server_credentials_create();
    grpc_server_credentials *credentials = NULL;
    listener->certificates[idx] = rpc_port_tls_new(listener->tls, &credentials);
    return credentials;
}

/* For either wildcard the core binds [::] with IPv4 included. It settles for 0.0.0.0 if that fails,
 * for whatever reason. */
static union rpc_socket_address as_the_core_binds(const union rpc_socket_address *address) {
    if (!rpc_listen_is_wildcard(address)) return *address;
    sa_family_t family = rpc_listen_has_family(AF_INET6) ? AF_INET6 : AF_INET;
    return (union rpc_socket_address){
        .v6 = {.sin6_family = family, .sin6_port = address->v4.sin_port}};
}

/* Returns 0, or an errno. The core does not say why it cannot bind; a socket of our own does. */
static int probe(const union rpc_socket_address *address) {
    int fd = rpc_listen_bind(address);
    if (fd < 0) return -fd;
    (void)close(fd); /* Nothing was written to it. */
    return address->any.sa_family == AF_INET || rpc_listen_has_family(AF_INET6) ? 0 : EAFNOSUPPORT;
}

/* Returns the port; 0: it could not be bound. */
static uint16_t add_port_take(grpc_server_credentials *credentials, grpc_server *core,
                              const union rpc_socket_address *address) {
    struct buf text = {0};
    rpc_listen_format(address, &text);
    int port = grpc_server_add_http2_port(core, (const char *)text.data, credentials);
    grpc_server_credentials_release(credentials);
    if (port > 0 && rpc_listen_is_wildcard(address))
        log_info("rpc_listening_everywhere", "port=%d families=%s", port,
                 rpc_listen_has_family(AF_INET6) ? "IPv4,IPv6" : "IPv4");
    buf_done(&text);
    return port > 0 ? (uint16_t)port : 0;
}

/* One at a time: given a name, the core is content with any one of its addresses. */
static enum status add_ports(struct rpc_listener *listener, grpc_server *core, const char *listen,
                             struct buf *error, uint16_t *ret_port) {
    struct rpc_listen_addresses addresses;
    enum status status = rpc_listen_resolve(listen, error, &addresses);
    if (status != STATUS_OK) return status;
    for (uint32_t i = 0; i < addresses.count; i++) {
        const union rpc_socket_address address = as_the_core_binds(&addresses.items[i]);
        int cause = probe(&address);
        if (cause != 0) return rpc_listen_explain(listen, &address, cause, error);
    }
    uint16_t port = 0;
    for (uint32_t i = 0; i < addresses.count; i++) {
        port = add_port_take(new_credentials(listener, i), core, &addresses.items[i]);
        if (port == 0) /* Another process has come since the probe. */
            return rpc_listen_explain(listen, &addresses.items[i], EADDRINUSE, error);
        rpc_listen_set_port(&addresses, port);
    }
    *ret_port = port;
    return STATUS_OK;
}

enum status rpc_listener_bind(struct rpc_listener *listener, struct rpc_loop *loop,
                              grpc_server *core, const char *address, struct buf *error,
                              uint16_t *ret_port) {
    listener->tls = rpc_loop_tls(loop);
    if (listener->tls && !rpc_tls_certificate(listener->tls)) {
        buf_printf(error, "cannot serve TLS without %s; `flotilla cert create-node` makes one",
                   CERTIFICATE_FILE_OWN);
        return STATUS_INVALID;
    }
    if (listener->tls) {
        rpc_pacing_enable();
        tls_failures_enable();
        rpc_ssl_read_enable_checks();
    }
    metric_set(&metric_rpc_insecure, rpc_tls_accepts_plaintext(listener->tls));
    uint16_t port = 0;
    enum status status = add_ports(listener, core, address, error, &port);
    if (status == STATUS_OK && listener->tls && rpc_tls_accepts_plaintext(listener->tls))
        status = dual_port_new(loop, core, port, error, &listener->dual_port);
    if (status == STATUS_OK) *ret_port = port;
    return status;
}

void rpc_listener_stop(struct rpc_listener *listener) {
    dual_port_free(listener->dual_port);
    listener->dual_port = NULL;
}

void rpc_listener_done(struct rpc_listener *listener) {
    for (uint32_t i = 0; i < RPC_LISTEN_ADDRESSES_MAX; i++)
        rpc_port_tls_free(listener->certificates[i]);
}
