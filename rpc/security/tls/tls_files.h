/* What a certificate directory held at one moment, checked. It never changes, and is counted.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_SECURITY_TLS_FILES_H
#define FLOTILLA_RPC_SECURITY_TLS_FILES_H

#include <stdatomic.h>

#include "base/access/secret.h"
#include "rpc/security/tls/trust.h"

struct tls_files {
    _Atomic uint32_t refs;
    struct buf ca, crl, chain;           /* PEM, followed by a NUL; empty: there is no such file */
    struct secret key;                   /* likewise */
    struct trust_store *trust;           /* of `ca` */
    struct revocation_list *revocations; /* NULL without `crl` */
    struct certificate own;              /* zeroed without `chain` */
    int64_t expiry_s;                    /* Unix time: the earliest end of `own` and its issuers */
};

/* The first reading. It fails as rpc_tls_new does. */
enum status tls_files_open(const char *directory, struct buf *problem,
                           struct tls_files **ret_files) MUST_CHECK;
/* Returns a reference to the files to use: `present` (may be NULL) unless the directory has others
 * that pass the checks. `problem` gets a sentence about what was not taken. A bad certificate or
 * key does not hold back a new ca.crt or ca.crl. */
struct tls_files *tls_files_read(const char *directory, struct tls_files *present,
                                 struct buf *problem);
struct tls_files *tls_files_ref(struct tls_files *files); /* NULL is fine, for both */
void tls_files_unref(struct tls_files *files);

#endif
