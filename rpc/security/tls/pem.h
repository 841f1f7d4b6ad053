/* PEM text (RFC 7468) and the files that hold it, to and from OpenSSL's objects.
 *
 * Nothing here leaves an entry in OpenSSL's error queue: the next TLS read of the same thread would
 * take it for its own. Errors come with a sentence. Threads: any. */
#ifndef FLOTILLA_RPC_SECURITY_PEM_H
#define FLOTILLA_RPC_SECURITY_PEM_H

#include <openssl/pem.h>

#include "base/slice.h"
#include "base/status.h"

#define PEM_BYTES_MAX (4u << 20)

/* Every certificate (`x509`) and revocation list (`crl`) of the text, in its order; either field of
 * an item may be NULL. Returns NULL when any is unreadable, which OpenSSL counts as -1 items. */
STACK_OF(X509_INFO) * pem_parse(struct slice text);
void pem_items_free(STACK_OF(X509_INFO) * items); /* NULL is fine */

/* For PEM_write_bio_*; pem_append_take frees it. */
BIO *pem_writer_new(void);
void pem_append_take(struct buf *out, BIO *writer);

bool pem_file_exists(const char *directory, const char *name);
/* Appends the file to `text`. NOT_FOUND, IO, TOO_LARGE. */
enum status pem_file_read(const char *directory, const char *name, struct buf *text,
                          struct buf *error) MUST_CHECK;
/* Replaces it atomically and durably, mode 0600. Makes the directory, mode 0700. IO. */
enum status pem_file_write(const char *directory, const char *name, struct slice text,
                           struct buf *error) MUST_CHECK;

/* The caller frees keys by EVP_PKEY_free. Their text is wiped from memory. */
EVP_PKEY *pem_key_new(void); /* ECDSA on P-256 */
/* Also INVALID: it is unreadable, has a passphrase, or is open to others than its owner. */
enum status pem_key_read(const char *directory, const char *name, struct buf *error,
                         EVP_PKEY **ret_key) MUST_CHECK;
enum status pem_key_write(const char *directory, const char *name, const EVP_PKEY *key,
                          struct buf *error) MUST_CHECK;

/* A signing request (RFC 2986) that asks for nothing but a certificate for this key. */
void pem_request_append(struct buf *out, EVP_PKEY *key);
/* Its public key. NULL: it is unreadable, not signed by that key, or the key is not on P-256. */
EVP_PKEY *pem_request_key(struct slice text);

#endif
