/* The socket below a TLS session. GnuTLS reads and writes through here for two reasons. It gathers
 * a handshake message of up to 16 MiB before it looks at the size, so the bound has to be below it.
 * And the HTTP thread has to know whether a turn has achieved anything (thread.c).
 *
 * Threads: the HTTP thread. */
#ifndef FLOTILLA_RPC_HTTP_TRANSPORT_H
#define FLOTILLA_RPC_HTTP_TRANSPORT_H

#include <gnutls/gnutls.h>
#include <stdint.h>

struct http_transport {
    int fd;                /* borrowed */
    size_t readable_bytes; /* what the client may still send; then the session fails */
    uint64_t *moved_bytes; /* borrowed: what is read or written is added to it */
};

/* Before the handshake. `transport` must outlive the session's last read and write. */
void http_transport_attach(struct http_transport *transport, gnutls_session_t session);

#endif
