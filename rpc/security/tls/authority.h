/* A certificate authority for those without a PKI: ECDSA on P-256 with SHA-256.
 *
 * Its directory (mode 0700) holds ca.key, ca.crt and, after the first revocation, ca.crl. That
 * ca.crt may hold other authorities too, in any order: all of it is what holders are given to
 * trust.
 *
 * Errors come with a sentence. IO, NOT_FOUND: a file. INVALID: an argument, or what a file holds.
 * Threads: any; an authority never changes once it is loaded. */
#ifndef FLOTILLA_RPC_SECURITY_AUTHORITY_H
#define FLOTILLA_RPC_SECURITY_AUTHORITY_H

#include "rpc/security/tls/certificate.h"

#define AUTHORITY_FILE_KEY "ca.key"
#define AUTHORITY_HOSTS_LOOPBACK "localhost,127.0.0.1,::1"

/* What a certificate will say. It is valid from an hour ago, for clocks that are behind. */
struct authority_profile {
    struct principal principal; /* a user's certificate is for clients only */
    const char *hosts;          /* DNS names and IP addresses, comma-separated; NULL or "": none */
    int64_t lifetime_s;         /* from now, but never beyond the authority's own end */
    const char *serial;         /* hexadecimal; NULL: a random one */
};

struct authority;

/* Makes the directory (not its parents), a key and a self-signed certificate. EXISTS: it has a key
 * or a certificate, which are never replaced. */
enum status authority_create(const char *ca_dir, int64_t lifetime_s, struct buf *error) MUST_CHECK;
enum status authority_load(const char *ca_dir, struct buf *error,
                           struct authority **ret_authority) MUST_CHECK;
void authority_free(struct authority *authority); /* NULL is fine */
void authority_fingerprint(const struct authority *authority,
                           uint8_t fingerprint[CERTIFICATE_FINGERPRINT_BYTES]);

/* Makes or renews a certificate directory (not its parents): a new key and its certificate. ca.crt
 * and ca.crl are copied where they are missing; a ca.crt that lacks this authority is INVALID. */
enum status authority_issue(const struct authority *authority,
                            const struct authority_profile *profile, const char *certs_dir,
                            struct buf *error) MUST_CHECK;

/* Appends to `certificate_pem` a certificate for the key of a signing request (RFC 2986). All else
 * that the request asks for is ignored. */
enum status authority_sign(const struct authority *authority,
                           const struct authority_profile *profile, struct slice request_pem,
                           struct buf *certificate_pem, struct buf *error) MUST_CHECK;

/* By the issuer's name; the signature is not verified. */
bool authority_is_issuer(const struct authority *authority, const struct certificate *certificate);
/* Adds a serial number (hexadecimal) to ca.crl in the authority's directory. It takes effect where
 * that file is copied to. */
enum status authority_revoke(const struct authority *authority, const char *serial,
                             struct buf *error) MUST_CHECK;

#endif
