/* The authorities of a ca.crt, and certification paths to them (RFC 5280, section 6).
 *
 * The gRPC core verifies a peer once, and does not tell by which path. So the path is built again
 * here. It stays with the certificate, and is held against later files without any cryptography.
 *
 * Threads: any; a store never changes. */
#ifndef FLOTILLA_RPC_SECURITY_TRUST_H
#define FLOTILLA_RPC_SECURITY_TRUST_H

#include "rpc/security/tls/certificate.h"

struct trust_store;

/* NULL: the PEM text has no certificate, or a damaged one. */
struct trust_store *trust_store_new(struct slice pem);
void trust_store_free(struct trust_store *store); /* NULL is fine */

/* Reads the first certificate of `pem`, and verifies it as of now; `chain_pem` offers
 * intermediates. Returns NULL, or static text that says what is wrong. A verified certificate has
 * its path, and ends no later than its intermediates. An unreadable one is zeroed. */
const char *trust_verify(const struct trust_store *store, struct slice pem, struct slice chain_pem,
                         struct certificate *certificate);
/* Whether the first certificate of the chain has a path if all periods of validity are ignored.
 * This only explains a refusal by trust_verify, and must admit nobody. */
bool trust_holds_at_another_time(const struct trust_store *store, struct slice chain_pem);
/* When the root of the certificate's path expires, in Unix time. 0: the store does not have it. */
int64_t trust_root_expiry_s(const struct trust_store *store, const struct certificate *certificate);
/* The earlier of that and the certificate's own end. */
int64_t trust_expiry_s(const struct trust_store *store, const struct certificate *certificate);

#endif
