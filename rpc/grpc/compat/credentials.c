/* How each version of the core takes a client's certificates from memory. */
#include "base/assert.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/compat/core_features.h"

static grpc_tls_certificate_provider *new_provider_take(const char *ca_pem,
                                                        grpc_tls_identity_pairs *identity) {
#if CORE_HAS_STATIC_PROVIDER
    return grpc_tls_certificate_provider_static_data_create(ca_pem, identity);
#else
    /* These only store the texts, which tls_files.c has checked. */
    grpc_tls_certificate_provider *provider = grpc_tls_certificate_provider_in_memory_create();
    ASSERT(grpc_tls_certificate_provider_in_memory_set_root_certificate(provider, ca_pem));
    if (identity)
        ASSERT(
            grpc_tls_certificate_provider_in_memory_set_identity_certificate(provider, identity));
    return provider;
#endif
}

void rpc_core_set_certificates_take(grpc_tls_credentials_options *options, const char *ca_pem,
                                    grpc_tls_identity_pairs *identity) {
    const bool has_identity = identity != NULL;
    grpc_tls_certificate_provider *provider = new_provider_take(ca_pem, identity);
#if CORE_HAS_SEPARATE_PROVIDERS
    grpc_tls_credentials_options_set_root_certificate_provider(options, provider);
    if (has_identity)
        grpc_tls_credentials_options_set_identity_certificate_provider(options, provider);
#else
    grpc_tls_credentials_options_set_certificate_provider(options, provider);
    grpc_tls_credentials_options_watch_root_certs(options);
    if (has_identity) grpc_tls_credentials_options_watch_identity_key_cert_pairs(options);
#endif
    grpc_tls_certificate_provider_release(provider);
}
