/* How each version of the core takes a client's certificates from memory. */
#include "base/assert.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/compat/core_features.h"

void rpc_core_set_certificates_take(grpc_tls_credentials_options *options, const char *ca_pem,
                                    grpc_tls_identity_pairs *identity) {
#if CORE_HAS_MEMORY_PROVIDER
    /* The provider only stores the texts, which tls_files.c has checked. */
    grpc_tls_certificate_provider *provider = grpc_tls_certificate_provider_in_memory_create();
    ASSERT(grpc_tls_certificate_provider_in_memory_set_root_certificate(provider, ca_pem));
    grpc_tls_credentials_options_set_root_certificate_provider(options, provider);
    if (identity) {
        ASSERT(
            grpc_tls_certificate_provider_in_memory_set_identity_certificate(provider, identity));
        grpc_tls_credentials_options_set_identity_certificate_provider(options, provider);
    }
#else
    if (identity) grpc_tls_credentials_options_watch_identity_key_cert_pairs(options);
    grpc_tls_credentials_options_watch_root_certs(options);
    grpc_tls_certificate_provider *provider =
        grpc_tls_certificate_provider_static_data_create(ca_pem, identity);
    grpc_tls_credentials_options_set_certificate_provider(options, provider);
#endif
    grpc_tls_certificate_provider_release(provider);
}
