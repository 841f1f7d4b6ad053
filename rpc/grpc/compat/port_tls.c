#include "rpc/grpc/compat/port_tls.h"

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/grpc/compat/core_features.h"
#include "rpc/security/tls/tls_internal.h"

#if CORE_HAS_MEMORY_PROVIDER

/* Such a core begins handshakes on several threads. If it fetched the certificates, one thread
 * could free the old ones while another uses them. It takes those of a provider under a lock. */

struct rpc_port_tls {
    struct rpc_tls_observer observer;
    grpc_tls_certificate_provider *provider;
};

static void provide(struct rpc_tls_observer *observer, const struct tls_files *files) {
    grpc_tls_certificate_provider *provider =
        CONTAINER_OF(observer, struct rpc_port_tls, observer)->provider;
    const char *ca_pem = (const char *)files->ca.data;
    grpc_tls_identity_pairs *identity = grpc_tls_identity_pairs_create();
    grpc_tls_identity_pairs_add_pair(identity, (const char *)files->key.data,
                                     (const char *)files->chain.data);
    ASSERT(grpc_tls_certificate_provider_in_memory_set_root_certificate(provider, ca_pem));
    ASSERT(grpc_tls_certificate_provider_in_memory_set_identity_certificate(provider, identity));
}

struct rpc_port_tls *rpc_port_tls_new(struct rpc_tls *tls,
                                      grpc_server_credentials **ret_credentials) {
    struct rpc_port_tls *port = MEMORY_NEW(struct rpc_port_tls);
    port->provider = grpc_tls_certificate_provider_in_memory_create();
    port->observer.on_files = provide;
    rpc_tls_observe(tls, &port->observer);
    grpc_tls_credentials_options *options = grpc_tls_credentials_options_create();
    grpc_tls_credentials_options_set_root_certificate_provider(options, port->provider);
    grpc_tls_credentials_options_set_identity_certificate_provider(options, port->provider);
    grpc_tls_credentials_options_set_cert_request_type(
        options, GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY);
    /* As 1.51 does: a client with several certificates chooses by these names. */
    grpc_tls_credentials_options_set_send_client_ca_list(options, true);
    *ret_credentials = grpc_tls_server_credentials_create(options); /* takes them */
    ASSERT(*ret_credentials);
    return port;
}

void rpc_port_tls_free(struct rpc_port_tls *port) {
    if (!port) return;
    list_remove(&port->observer.node);
    grpc_tls_certificate_provider_release(port->provider);
    memory_free(port);
}

#else

struct rpc_port_tls {
    struct rpc_tls *tls;
    struct tls_files *files; /* that the core has; counted, written under a lock of the core */
};

/* The core asks before every handshake, on any thread. */
static grpc_ssl_certificate_config_reload_status
fetch_certificates(void *ctx, grpc_ssl_server_certificate_config **ret_config) {
    struct rpc_port_tls *port = ctx;
    struct tls_files *files = rpc_tls_files(port->tls);
    bool unchanged = files == port->files;
    tls_files_unref(port->files);
    port->files = files;
    if (unchanged) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair = {.private_key = (const char *)files->key.data,
                                             .cert_chain = (const char *)files->chain.data};
    *ret_config = grpc_ssl_server_certificate_config_create((const char *)files->ca.data, &pair, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
}

struct rpc_port_tls *rpc_port_tls_new(struct rpc_tls *tls,
                                      grpc_server_credentials **ret_credentials) {
    struct rpc_port_tls *port = MEMORY_NEW(struct rpc_port_tls);
    port->tls = tls;
    *ret_credentials = grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY, fetch_certificates, port));
    return port;
}

void rpc_port_tls_free(struct rpc_port_tls *port) {
    if (port) tls_files_unref(port->files);
    memory_free(port);
}

#endif
