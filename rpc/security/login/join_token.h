/* A join token as people pass it on. With the secret a new node proves to placement that it was
 * invited. With the fingerprint it knows the cluster's authority before it gives the secret away.
 *
 * Text: the secret and the fingerprint, in hexadecimal, with nothing between.
 * Threads: plain values. */
#ifndef FLOTILLA_RPC_SECURITY_JOIN_TOKEN_H
#define FLOTILLA_RPC_SECURITY_JOIN_TOKEN_H

#include "rpc/security/tls/certificate.h"

#define JOIN_TOKEN_LIFETIME_S_MAX 86400u

struct join_token {
    uint8_t secret[16];
    uint8_t fingerprint[CERTIFICATE_FINGERPRINT_BYTES];
};

#define JOIN_TOKEN_TEXT_BYTES (2 * sizeof(struct join_token) + 1)

#endif
