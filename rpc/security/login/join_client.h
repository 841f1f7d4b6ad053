/* The two who call rpc/security/login/join_service.h: an administrator, and a new node.
 *
 * Errors come with a sentence. Threads: both block, and are for a thread that is in no turn. */
#ifndef FLOTILLA_RPC_SECURITY_JOIN_CLIENT_H
#define FLOTILLA_RPC_SECURITY_JOIN_CLIENT_H

#include "base/json.h"
#include "rpc/placement/placement_client.h"

/* Adds `token`, and the `principal` and `serial` of its certificate, to `object`. */
enum status join_create_token(struct placement_client *client, uint32_t lifetime_s, cJSON *object,
                              struct buf *error) MUST_CHECK;

struct join_config {
    const char *token;
    const char *placement; /* addresses, comma-separated */
    const char *address;   /* of the node: its host goes into the certificate */
    const char *certs_dir; /* made when missing, but not its parents */
    bool (*interrupted)(void);
};

/* Fills the certificate directory, unless it has a certificate. The key is made here and never
 * leaves. Waits for placement as long as it takes. SHUTDOWN: interrupted. INVALID: it is no token.
 * MISMATCH: the token is another cluster's, and was not sent. NOT_FOUND: it was refused. IO. */
enum status join_obtain_certificate(const struct join_config *config, struct buf *error) MUST_CHECK;

#endif
