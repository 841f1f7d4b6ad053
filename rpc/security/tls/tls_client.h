/* The credentials of one channel: the files of one moment, and the check of who answers.
 *
 * Threads: the loop's. */
#ifndef FLOTILLA_RPC_SECURITY_TLS_CLIENT_H
#define FLOTILLA_RPC_SECURITY_TLS_CLIENT_H

#include "rpc/grpc/compat/compat.h"
#include "rpc/security/tls/tls.h"

struct tls_client;

/* Its handshakes fail with a server whose principal is not of the kind that serves `method`. */
struct tls_client *tls_client_new(struct rpc_tls *tls, const char *method);
void tls_client_free(struct tls_client *client); /* NULL is fine */
grpc_channel_credentials *tls_client_credentials(const struct tls_client *client); /* borrowed */
/* Every server that it accepts may be asked for `method`. */
bool tls_client_covers(const struct tls_client *client, const char *method);
/* The certificate that it shows has been replaced. */
bool tls_client_renewed(const struct tls_client *client);
/* The files have changed, or the certificate that its server has shown has expired. */
bool tls_client_outdated(const struct tls_client *client);

#endif
