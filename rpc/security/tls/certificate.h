/* X.509 certificates and revocation lists (RFC 5280), read by OpenSSL.
 *
 * Threads: any; a list never changes once it is read. */
#ifndef FLOTILLA_RPC_SECURITY_CERTIFICATE_H
#define FLOTILLA_RPC_SECURITY_CERTIFICATE_H

#include "rpc/security/principal.h"

/* A certificate directory holds one identity. All files are PEM. */
#define CERTIFICATE_FILE_CA "ca.crt"   /* those that are trusted: several while the CA changes */
#define CERTIFICATE_FILE_CRL "ca.crl"  /* optional */
#define CERTIFICATE_FILE_OWN "tls.crt" /* with its chain; absent where a password is used */
#define CERTIFICATE_FILE_KEY "tls.key" /* mode 0600 */

#define CERTIFICATE_SERIAL_BYTES_MAX 20
#define CERTIFICATE_FINGERPRINT_BYTES 32 /* SHA-256 of its DER */
#define CERTIFICATE_INTERMEDIATES_MAX 4

struct x509_st; /* OpenSSL's X509 */

/* How a revocation list names a certificate. */
struct certificate_id {
    uint64_t issuer;
    char serial[2 * CERTIFICATE_SERIAL_BYTES_MAX + 1];
};

/* The authorities above a certificate. Zeroed: it has not been verified (trust.h). */
struct certificate_path {
    uint64_t root_key_digest;
    uint32_t intermediate_count;
    struct certificate_id intermediates[CERTIFICATE_INTERMEDIATES_MAX];
};

struct certificate {
    struct principal principal;        /* anonymous: it names none, or more than one */
    int64_t not_before_s, not_after_s; /* Unix time */
    char serial[2 * CERTIFICATE_SERIAL_BYTES_MAX + 1]; /* hexadecimal */
    uint64_t issuer; /* a hash of its name: serial numbers are unique per issuer only */
    uint64_t digest; /* the first bytes of its fingerprint */
    struct certificate_path path;
};

/* The first one in `pem`. It is not verified here. INVALID: unreadable. */
enum status certificate_parse(struct slice pem, struct certificate *ret_certificate) MUST_CHECK;
/* The same, of one that OpenSSL has parsed. It may leave entries in OpenSSL's error queue. */
enum status certificate_from_x509(const struct x509_st *x509,
                                  struct certificate *ret_certificate) MUST_CHECK;
struct certificate_id certificate_id_of(const struct certificate *certificate);

struct revocation_list;

/* One list or several. Their dates are ignored: what was revoked stays so. INVALID, with a
 * sentence: one is unreadable, or signed by none of `ca_pem`. */
enum status revocation_list_parse(struct slice pem, struct slice ca_pem,
                                  struct revocation_list **ret_list, struct buf *error) MUST_CHECK;
void revocation_list_free(struct revocation_list *list); /* NULL is fine */
/* The certificate, or an intermediate of its path. `list` NULL: nothing is revoked. */
bool revocation_list_has(const struct revocation_list *list, const struct certificate *certificate);

#endif
