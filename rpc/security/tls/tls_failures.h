/* A server counts and logs the TLS handshakes that fail, accepted or dialled. The gRPC core reports
 * them only in its log, and without the peer's address.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_SECURITY_TLS_FAILURES_H
#define FLOTILLA_RPC_SECURITY_TLS_FAILURES_H

void tls_failures_enable(void);              /* a mere client learns of them from its calls */
void tls_failures_note(const char *message); /* each line of the core's log */

#endif
