/* The process's certificates for GnuTLS, which libmicrohttpd speaks. Each connection gets the files
 * that are in use when it arrives (rpc/security/tls/tls.h), so a reload needs no restart.
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_RPC_HTTP_TLS_H
#define FLOTILLA_RPC_HTTP_TLS_H

#include <gnutls/gnutls.h>
#include <microhttpd.h>

#include "rpc/http/peer.h"
#include "rpc/security/tls/tls_files.h"

#define HTTP_TLS_PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3"

struct rpc_tls;
struct http_tls_credentials; /* counted */

struct http_tls {
    struct rpc_tls *source;                   /* NULL: plaintext */
    struct tls_files *files;                  /* that were looked at last; counted */
    struct http_tls_credentials *credentials; /* of the last files that GnuTLS took */
};

/* `source` NULL: plaintext. INVALID with a sentence: GnuTLS cannot use the files. */
enum status http_tls_init(struct http_tls *tls, struct rpc_tls *source,
                          struct buf *error) MUST_CHECK;
void http_tls_done(struct http_tls *tls);

/* What libmicrohttpd needs to start. It insists on a certificate of its own, which each connection
 * replaces. */
struct http_tls_options {
    unsigned flags;
    struct MHD_OptionItem items[4]; /* for MHD_OPTION_ARRAY */
};

struct http_tls_options http_tls_options(const struct http_tls *tls);

/* Before the handshake. The result is to be released after the session's end. */
struct http_tls_credentials *http_tls_attach(struct http_tls *tls, gnutls_session_t session);
void http_tls_release(struct http_tls_credentials *credentials); /* NULL is fine */

/* After the handshake: sets the peer's certificate, or its problem, if it showed one. */
void http_tls_identify(const struct http_tls_credentials *credentials, gnutls_session_t session,
                       struct http_peer *peer);

/* chain_limit.c: bounds on the certificates that a client shows (limits.h). GnuTLS computes with
 * the client's key in the handshake, before anybody has vouched for it, and an RSA key can be made
 * to take minutes.
 *
 * Threads: the HTTP thread. */

/* Before the handshake, which then fails with a chain beyond the bounds. */
void http_chain_limit_attach(gnutls_session_t session);

#endif
