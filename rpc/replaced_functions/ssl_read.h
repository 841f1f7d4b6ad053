/* Checks what clients send, after TLS has decrypted it and before the core parses it.
 *
 * The core has no hook there, so SSL_read() is the program's own, as accept4() is
 * (rpc/replaced_functions/accept4.c). It ends a connection that breaks header_limit.h or begins too
 * many anonymous calls. It also counts calls for unauthenticated.h, and tells pacing.h which peers
 * are servers.
 *
 * d2i_X509() is ours too. It always refuses certificates that are costly to decode, also a
 * server's. Once checks are enabled it refuses a handshake's chain of more than six, too. */
#ifndef FLOTILLA_RPC_SECURITY_TLS_READ_H
#define FLOTILLA_RPC_SECURITY_TLS_READ_H

/* Before the first TLS connection is accepted. It holds for the whole process. Any thread. */
void tls_read_enable_checks(void);

#endif
