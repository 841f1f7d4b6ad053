#include "rpc/security/listener.h"

#include <grpc/grpc_security.h>

#include "rpc/metrics.h"
#include "rpc/security/dual_port.h"
#include "rpc/security/pacing.h"
#include "rpc/security/tls_failures.h"
#include "rpc/security/tls_internal.h"
#include "rpc/security/tls_read.h"

/* The core asks before every handshake, on any thread. */
static grpc_ssl_certificate_config_reload_status
fetch_certificates(void *ctx, grpc_ssl_server_certificate_config **ret_config) {
    struct rpc_listener *listener = ctx;
    struct tls_files *files = rpc_tls_files(listener->tls);
    bool unchanged = files == listener->files;
    tls_files_unref(listener->files);
    listener->files = files;
    if (unchanged) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair = {.private_key = (const char *)files->key.data,
                                             .cert_chain = (const char *)files->chain.data};
    *ret_config = grpc_ssl_server_certificate_config_create((const char *)files->ca.data, &pair, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
}

static grpc_server_credentials *new_credentials(struct rpc_listener *listener) {
    if (!listener->tls) return grpc_insecure_server_credentials_create();
    return grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY, fetch_certificates, listener));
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
        tls_read_enable_checks();
    }
    metric_set(&metric_rpc_insecure, rpc_tls_accepts_plaintext(listener->tls));
    grpc_server_credentials *credentials = new_credentials(listener);
    int port = grpc_server_add_http2_port(core, address, credentials);
    grpc_server_credentials_release(credentials);
    if (port <= 0) return STATUS_UNAVAILABLE;
    enum status status = STATUS_OK;
    if (listener->tls && rpc_tls_accepts_plaintext(listener->tls))
        status = dual_port_new(loop, core, (uint16_t)port, error, &listener->dual_port);
    if (status == STATUS_OK) *ret_port = (uint16_t)port;
    return status;
}

void rpc_listener_stop(struct rpc_listener *listener) {
    dual_port_free(listener->dual_port);
    listener->dual_port = NULL;
}

void rpc_listener_done(struct rpc_listener *listener) {
    tls_files_unref(listener->files);
}
