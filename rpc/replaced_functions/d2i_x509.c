#include "rpc/replaced_functions/d2i_x509.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/assert.h"
#include "rpc/security/tls/certificate.h"

/* Of one handshake: the peer's own, the intermediates and the root. */
#define CHAIN_CERTIFICATES_MAX (CERTIFICATE_INTERMEDIATES_MAX + 2)
#define DIST_POINT_NAME_RELATIVE 1 /* OpenSSL has no name for it */

static _Thread_local bool chain_too_long; /* in the message that OpenSSL is about to decode */

/* Skips a length of `width` bytes and what it counts (RFC 8446, 3.4), as far as there are bytes. */
static size_t skip_vector(struct slice message, size_t at, size_t width) {
    size_t len = 0;
    for (; width > 0 && at < message.len; width--)
        len = len << 8 | message.data[at++];
    return at + len;
}

/* Of a Certificate message (RFC 8446, 4.4.2; RFC 5246, 7.4.2). */
static size_t count_certificates(struct slice message, bool tls_1_3) {
    size_t at = SSL3_HM_HEADER_LENGTH, count = 0;
    if (tls_1_3) at = skip_vector(message, at, 1); /* the request's context */
    for (at += 3; at < message.len; count++) {     /* past the length of the list */
        at = skip_vector(message, at, 3);
        if (tls_1_3) at = skip_vector(message, at, 2); /* extensions */
    }
    return count;
}

/* It cannot refuse a message, so d2i_X509 does. If OpenSSL refuses it first, its alert comes here
 * too and clears the mark. */
static void watch_message(int sent, int version, int type, const void *bytes, size_t len, SSL *ssl,
                          void *ctx) {
    const struct slice message = slice_make(bytes, len);
    chain_too_long =
        !sent && type == SSL3_RT_HANDSHAKE && len > 0 && message.data[0] == SSL3_MT_CERTIFICATE &&
        count_certificates(message, version >= TLS1_3_VERSION) > CHAIN_CERTIFICATES_MAX;
}

#if OPENSSL_VERSION_PREREQ(3, 2)

/* These versions show a connection before it can take a callback, so it inherits the callback from
 * its context. A compressed chain (RFC 8879) could not be counted. */
static void watch_context(void *context, void *data, CRYPTO_EX_DATA *all, int idx, long number,
                          void *ctx) {
    SSL_CTX_set_msg_callback(context, watch_message);
    SSL_CTX_set_options(context, SSL_OP_NO_RX_CERTIFICATE_COMPRESSION);
}

/* A server may make contexts before it listens. This may be the first call of OpenSSL, so it
 * repeats the option of rpc/security/tls/tls.c. */
__attribute__((constructor)) static void watch_contexts(void) {
    ASSERT(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL));
    int idx = SSL_CTX_get_ex_new_index(0, NULL, watch_context, NULL, NULL);
    ASSERT_CMP(idx, >=, 0);
}

void rpc_d2i_x509_watch(SSL *ssl) {}

#else

void rpc_d2i_x509_watch(SSL *ssl) {
    SSL_set_msg_callback(ssl, watch_message);
}

#endif

/* OpenSSL decodes the key of each certificate that a peer sends, before it verifies any. A
 * compressed point takes a square root, which lasts 0.3 s modulo a prime of the peer's choice. */
static bool has_costly_curve(struct slice der) {
    /* Contents of object identifiers, which have only one encoding. */
    const struct slice costly[] = {
        SLICE_LITERAL("\x2a\x86\x48\xce\x3d\x01"), /* explicit parameters; RFC 5480 forbids them */
        SLICE_LITERAL("\x2b\x81\x04\x00\x21"),     /* P-224, whose prime is of that kind */
        SLICE_LITERAL("\x67\x2b\x01\x04\x0c"),     /* the same curve in WTLS */
    };
    for (size_t i = 0; i < sizeof(costly) / sizeof(costly[0]); i++)
        if (memmem(der.data, der.len, costly[i].data, costly[i].len)) return true;
    return false;
}

/* For each of these OpenSSL copies the issuer's name, also before it verifies: 1.5 s for one
 * certificate. RFC 5280, 4.2.1.13, advises against them. */
static bool has_relative_distribution_point(const X509 *x509) {
    CRL_DIST_POINTS *points = X509_get_ext_d2i(x509, NID_crl_distribution_points, NULL, NULL);
    bool found = false;
    for (int i = 0; i < sk_DIST_POINT_num(points) && !found; i++) {
        const DIST_POINT_NAME *name = sk_DIST_POINT_value(points, i)->distpoint;
        found = name && name->type == DIST_POINT_NAME_RELATIVE;
    }
    CRL_DIST_POINTS_free(points);
    return found;
}

__attribute__((used)) X509 *d2i_X509(X509 **a, const unsigned char **in, long len) {
    if (chain_too_long) {
        chain_too_long = false;
        ERR_raise(ERR_LIB_SSL, SSL_R_EXCESSIVE_MESSAGE_SIZE);
        return NULL;
    }
    if (len > 0 && has_costly_curve(slice_make(*in, (size_t)len))) {
        ERR_raise(ERR_LIB_SSL, SSL_R_UNSUPPORTED_ELLIPTIC_CURVE);
        return NULL;
    }
    X509 *x509 = (X509 *)ASN1_item_d2i((ASN1_VALUE **)a, in, len, ASN1_ITEM_rptr(X509));
    if (!x509 || !has_relative_distribution_point(x509)) return x509;
    ERR_raise(ERR_LIB_X509V3, X509V3_R_UNSUPPORTED_TYPE);
    X509_free(x509);
    if (a) *a = NULL;
    return NULL;
}
