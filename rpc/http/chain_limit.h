/* Bounds on the certificates that a client shows (limits.h). GnuTLS computes with the client's key
 * in the handshake, before anybody has vouched for it, and an RSA key can be made to take minutes.
 *
 * Threads: the HTTP thread. */
#ifndef FLOTILLA_RPC_HTTP_CHAIN_LIMIT_H
#define FLOTILLA_RPC_HTTP_CHAIN_LIMIT_H

#include <gnutls/gnutls.h>

/* Before the handshake, which then fails with a chain beyond the bounds. */
void http_chain_limit_attach(gnutls_session_t session);

#endif
