/* d2i_X509() for OpenSSL. It refuses certificates that are costly to decode, a server's too. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_D2I_X509_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_D2I_X509_H

#include <openssl/ssl.h>

/* Also refuses a chain of more than six certificates in the handshake of `ssl`. From OpenSSL 3.2
 * on, that holds for every handshake of the program, without this call. */
void rpc_d2i_x509_watch(SSL *ssl);

#endif
