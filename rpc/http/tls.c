#include "rpc/http/tls.h"

#include <gnutls/x509.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "rpc/http/limits.h"
#include "rpc/security/tls/tls_internal.h"

struct http_tls_credentials {
    uint32_t refs;
    struct tls_files *files; /* counted */
    gnutls_certificate_credentials_t gnutls;
};

static gnutls_datum_t datum_of(const uint8_t *pem) {
    /* GnuTLS only reads it. */
    return (gnutls_datum_t){(uint8_t *)pem, (unsigned)strlen((const char *)pem)};
}

/* Returns NULL, or what is wrong; then the former credentials stay. */
static const char *load(struct http_tls *tls) {
    const gnutls_datum_t ca = datum_of(tls->files->ca.data), key = datum_of(tls->files->key.data),
                         chain = datum_of(tls->files->chain.data);
    struct http_tls_credentials *fresh = MEMORY_NEW(struct http_tls_credentials);
    *fresh = (struct http_tls_credentials){.refs = 1, .files = tls_files_ref(tls->files)};
    ASSERT(gnutls_certificate_allocate_credentials(&fresh->gnutls) == 0);
    /* Revocation is checked at admission. GnuTLS would verify an OCSP response that the client has
     * stapled, with a key from that response, which chain_limit.c never sees. */
    gnutls_certificate_set_verify_flags(fresh->gnutls, GNUTLS_VERIFY_DISABLE_CRL_CHECKS);
    int code = gnutls_certificate_set_x509_trust_mem(fresh->gnutls, &ca, GNUTLS_X509_FMT_PEM);
    if (code >= 0)
        code =
            gnutls_certificate_set_x509_key_mem(fresh->gnutls, &chain, &key, GNUTLS_X509_FMT_PEM);
    http_tls_release(code < 0 ? fresh : tls->credentials);
    if (code < 0) return gnutls_strerror(code);
    tls->credentials = fresh;
    return NULL;
}

enum status http_tls_init(struct http_tls *tls, struct rpc_tls *source, struct buf *error) {
    *tls = (struct http_tls){.source = source};
    if (!source) return STATUS_OK;
    tls->files = rpc_tls_files(source);
    const char *problem = load(tls);
    if (!problem) return STATUS_OK;
    buf_printf(error, "GnuTLS cannot use the certificates (%s); see `flotilla cert --help`",
               problem);
    return STATUS_INVALID;
}

void http_tls_done(struct http_tls *tls) {
    http_tls_release(tls->credentials);
    tls_files_unref(tls->files);
}

struct http_tls_options http_tls_options(const struct http_tls *tls) {
    if (!tls->files) return (struct http_tls_options){.items = {{MHD_OPTION_END}}};
    return (struct http_tls_options){
        .flags = MHD_USE_TLS,
        .items = {{MHD_OPTION_HTTPS_MEM_CERT, 0, tls->files->chain.data},
                  {MHD_OPTION_HTTPS_MEM_KEY, 0, tls->files->key.data},
                  {MHD_OPTION_HTTPS_PRIORITIES, 0, HTTP_TLS_PRIORITIES},
                  {MHD_OPTION_END}}};
}

static void follow_reload(struct http_tls *tls) {
    struct tls_files *before = tls->files;
    tls->files = rpc_tls_files(tls->source);
    const char *problem = tls->files != before ? load(tls) : NULL;
    if (problem)
        log_warn("tls_reload_failed", "port=http problem=\"%s\" serial_in_use=%s", problem,
                 tls->credentials->files->own.serial);
    tls_files_unref(before);
}

struct http_tls_credentials *http_tls_attach(struct http_tls *tls, gnutls_session_t session) {
    follow_reload(tls);
    ASSERT(gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, tls->credentials->gnutls) == 0);
    gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
    gnutls_handshake_set_max_packet_length(session, HTTP_HANDSHAKE_BYTES_MAX);
    http_chain_limit_attach(session);
    tls->credentials->refs++;
    return tls->credentials;
}

void http_tls_release(struct http_tls_credentials *credentials) {
    if (!credentials || --credentials->refs > 0) return;
    gnutls_certificate_free_credentials(credentials->gnutls);
    tls_files_unref(credentials->files);
    memory_free(credentials);
}

/* ---- the peer ---- */

/* What OpenSSL checks in the handshakes of gRPC: the chain, and that it is meant for clients. */
static const char *verify_peer(gnutls_session_t session) {
    gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID,
                                     .data = (uint8_t *)GNUTLS_KP_TLS_WWW_CLIENT};
    unsigned flaws = 0;
    if (gnutls_certificate_verify_peers(session, &purpose, 1, &flaws) < 0) return "is unreadable";
    if (flaws & GNUTLS_CERT_EXPIRED) return "has expired";
    if (flaws & GNUTLS_CERT_PURPOSE_MISMATCH) return "is not meant for clients";
    return flaws ? "is not from a trusted authority" : NULL;
}

static void append_pem(struct buf *out, const gnutls_datum_t *der) {
    gnutls_datum_t pem;
    ASSERT(gnutls_pem_base64_encode2("CERTIFICATE", der, &pem) == 0);
    buf_append(out, slice_make(pem.data, pem.size));
    gnutls_free(pem.data);
}

/* The path is built again as for gRPC, since revocation and expiry are held against it later. */
void http_tls_identify(const struct http_tls_credentials *credentials, gnutls_session_t session,
                       struct http_peer *peer) {
    unsigned count = 0;
    const gnutls_datum_t *shown = gnutls_certificate_get_peers(session, &count);
    if (!shown || count == 0) return;
    peer->problem = verify_peer(session);
    if (peer->problem) return;
    struct buf own = {0}, chain = {0};
    struct certificate certificate;
    for (unsigned i = 0; i < count; i++)
        append_pem(i == 0 ? &own : &chain, &shown[i]);
    if (trust_verify(credentials->files->trust, slice_from_buf(&own), slice_from_buf(&chain),
                     &certificate))
        peer->problem = "is not from a trusted authority";
    else
        peer->certificate = certificate;
    buf_done(&own);
    buf_done(&chain);
}
