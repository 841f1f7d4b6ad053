/* SSL_read() for the gRPC core: checks what clients send, after TLS has decrypted it and before the
 * core parses it. It ends a connection that breaks rpc/security/header_limit.h or begins too many
 * anonymous calls. It counts calls for recvmsg.h, and tells pacing.h which peers are servers. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_SSL_READ_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_SSL_READ_H

/* Before the first TLS connection is accepted. It holds for the whole process, and has d2i_x509.h
 * watch every handshake. Any thread. */
void rpc_ssl_read_enable_checks(void);

#endif
