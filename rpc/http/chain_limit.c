#include <gnutls/abstract.h>
#include <stdbool.h>

#include "base/assert.h"
#include "rpc/http/limits.h"
#include "rpc/http/tls.h"

static bool exponent_is_small(gnutls_pubkey_t key) {
    gnutls_datum_t exponent;
    if (gnutls_pubkey_export_rsa_raw2(key, NULL, &exponent, GNUTLS_EXPORT_FLAG_NO_LZ) < 0)
        return false;
    gnutls_free(exponent.data);
    return exponent.size <= HTTP_RSA_EXPONENT_BYTES_MAX;
}

/* GnuTLS knows only named curves, and none of them is slow. */
static bool key_is_cheap(gnutls_pubkey_t key) {
    unsigned bits = 0;
    switch (gnutls_pubkey_get_pk_algorithm(key, &bits)) {
    case GNUTLS_PK_RSA:
    case GNUTLS_PK_RSA_PSS:
        return bits <= HTTP_RSA_BITS_MAX && exponent_is_small(key);
    case GNUTLS_PK_ECDSA:
    case GNUTLS_PK_EDDSA_ED25519:
    case GNUTLS_PK_EDDSA_ED448:
        return true;
    default:
        return false;
    }
}

static bool certificate_is_cheap(const gnutls_datum_t *der) {
    if (der->size > HTTP_CERTIFICATE_BYTES_MAX) return false;
    gnutls_pubkey_t key;
    ASSERT(gnutls_pubkey_init(&key) == 0);
    bool cheap =
        gnutls_pubkey_import_x509_raw(key, der, GNUTLS_X509_FMT_DER, 0) == 0 && key_is_cheap(key);
    gnutls_pubkey_deinit(key);
    return cheap;
}

static int check_chain(gnutls_session_t session, unsigned type, unsigned when, unsigned incoming,
                       const gnutls_datum_t *message) {
    if (!incoming) return 0;
    unsigned count = 0;
    const gnutls_datum_t *shown = gnutls_certificate_get_peers(session, &count);
    if (count > HTTP_CERTIFICATES_MAX) return GNUTLS_E_CERTIFICATE_ERROR;
    for (unsigned i = 0; i < count; i++)
        if (!certificate_is_cheap(&shown[i])) return GNUTLS_E_CERTIFICATE_ERROR;
    return 0;
}

/* When the client's signature arrives, its certificates are stored but not yet decoded. */
void http_chain_limit_attach(gnutls_session_t session) {
    gnutls_handshake_set_hook_function(session, GNUTLS_HANDSHAKE_CERTIFICATE_VERIFY,
                                       GNUTLS_HOOK_PRE, check_chain);
}
