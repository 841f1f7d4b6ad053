/* Whoever replaces certificates writes several files, and none of them at once. So what is read
 * is checked as a whole before the gRPC core sees it. */
#include "rpc/security/tls_files.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"

#define FILE_BYTES_MAX (1024u * 1024u)
#define READ_BYTES 4096u

struct tls_files *tls_files_ref(struct tls_files *files) {
    if (files) atomic_fetch_add(&files->refs, 1);
    return files;
}

void tls_files_unref(struct tls_files *files) {
    if (!files || atomic_fetch_sub(&files->refs, 1) > 1) return;
    buf_done(&files->ca);
    buf_done(&files->crl);
    buf_done(&files->chain);
    secret_done(&files->key);
    revocation_list_free(files->revocations);
    memory_free(files);
}

/* Always false. */
static bool refuse(struct buf *error, const char *name, const char *why) {
    buf_printf(error, "%s: %s", name, why);
    return false;
}

/* ---- reading ---- */

/* Returns what is wrong, or NULL. */
static const char *read_text(int fd, struct buf *text) {
    ssize_t got;
    do {
        buf_reserve(text, READ_BYTES);
        got = read(fd, text->data + text->len, READ_BYTES);
        if (got < 0) return strerror(errno);
        text->len += (size_t)got;
        if (text->len > FILE_BYTES_MAX) return "it is larger than 1 MiB";
    } while (got > 0);
    text->data[text->len] = 0;
    return text->len > 0 ? NULL : "it is empty";
}

/* A file that is not there leaves `text` empty. */
static bool read_file(const char *directory, const char *name, struct buf *text,
                      struct buf *error) {
    struct buf path = {0};
    buf_printf(&path, "%s/%s", directory, name);
    int fd = open((const char *)path.data, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const char *wrong = fd >= 0 ? read_text(fd, text) : errno == ENOENT ? NULL : strerror(errno);
    if (fd >= 0) (void)close(fd); /* only read from */
    buf_done(&path);
    return !wrong || refuse(error, name, wrong);
}

static bool read_pair(const char *directory, struct tls_files *files, struct buf *error) {
    if (!read_file(directory, CERTIFICATE_FILE_OWN, &files->chain, error)) return false;
    if (files->chain.len == 0) return true;
    struct buf path = {0};
    buf_printf(&path, "%s/%s", directory, CERTIFICATE_FILE_KEY);
    enum status status = secret_read_file((const char *)path.data, error, &files->key);
    buf_done(&path);
    return status == STATUS_OK;
}

static void copy_pair(struct tls_files *files, const struct tls_files *from) {
    if (from->chain.len == 0) return;
    buf_printf(&files->chain, "%s", (const char *)from->chain.data);
    files->key = secret_from_slice(slice_from_secret(&from->key));
}

static bool same_bytes(const struct tls_files *a, const struct tls_files *b) {
    return slice_equal(slice_from_buf(&a->ca), slice_from_buf(&b->ca)) &&
           slice_equal(slice_from_buf(&a->crl), slice_from_buf(&b->crl)) &&
           slice_equal(slice_from_buf(&a->chain), slice_from_buf(&b->chain)) &&
           slice_equal(slice_from_secret(&a->key), slice_from_secret(&b->key));
}

/* ---- checking ---- */

/* Given as the passphrase, so that OpenSSL asks for none at the terminal. */
static char no_passphrase[] = "";

/* NULL: there is none, or one is damaged. */
static STACK_OF(X509) * parse_certificates(const struct buf *pem) {
    if (pem->len == 0) return NULL;
    BIO *input = BIO_new_mem_buf(pem->data, (int)pem->len);
    STACK_OF(X509) *all = sk_X509_new_null();
    if (!input || !all) fatal("out of memory");
    X509 *one;
    while ((one = PEM_read_bio_X509(input, NULL, NULL, no_passphrase)))
        if (!sk_X509_push(all, one)) fatal("out of memory");
    bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    BIO_free(input);
    if (at_end && sk_X509_num(all) > 0) return all;
    sk_X509_pop_free(all, X509_free);
    return NULL;
}

static bool check_key(const struct secret *pem, const X509 *own, struct buf *error) {
    BIO *input = BIO_new_mem_buf(pem->data, (int)pem->len);
    EVP_PKEY *key = input ? PEM_read_bio_PrivateKey(input, NULL, NULL, no_passphrase) : NULL;
    bool matches = key && X509_check_private_key(own, key) == 1;
    EVP_PKEY_free(key);
    BIO_free(input);
    return matches || refuse(error, CERTIFICATE_FILE_KEY,
                             "it is not the unencrypted key of " CERTIFICATE_FILE_OWN);
}

static int64_t earliest_end_s(const STACK_OF(X509) * chain) {
    int64_t earliest_s = INT64_MAX;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        struct tm end;
        bool readable = ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &end);
        int64_t end_s = readable ? timegm(&end) : 0;
        if (end_s < earliest_s) earliest_s = end_s;
    }
    return earliest_s;
}

static bool check_chain(STACK_OF(X509) * chain, STACK_OF(X509) * trusted, struct buf *error,
                        int64_t *ret_expiry_s) {
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    if (!context || !X509_STORE_CTX_init(context, NULL, sk_X509_value(chain, 0), chain))
        fatal("out of memory");
    X509_STORE_CTX_set0_trusted_stack(context, trusted);
    bool valid = X509_verify_cert(context) == 1;
    if (valid)
        *ret_expiry_s = earliest_end_s(X509_STORE_CTX_get0_chain(context));
    else
        buf_printf(error,
                   CERTIFICATE_FILE_OWN ": it is not valid under " CERTIFICATE_FILE_CA " (%s)",
                   X509_verify_cert_error_string(X509_STORE_CTX_get_error(context)));
    X509_STORE_CTX_free(context);
    return valid;
}

static bool check_pair(struct tls_files *files, STACK_OF(X509) * trusted, struct buf *error) {
    if (files->chain.len == 0) return true;
    STACK_OF(X509) *chain = parse_certificates(&files->chain);
    bool good;
    if (!chain || certificate_parse(slice_from_buf(&files->chain), &files->own) != STATUS_OK)
        good = refuse(error, CERTIFICATE_FILE_OWN, "it is not a certificate in PEM");
    else if (files->own.principal.kind == PRINCIPAL_ANONYMOUS)
        good = refuse(error, CERTIFICATE_FILE_OWN,
                      "it needs one URI among its subject alternative names that is node:N, "
                      "placement:, router: or user:NAME");
    else
        good = check_key(&files->key, sk_X509_value(chain, 0), error) &&
               check_chain(chain, trusted, error, &files->expiry_s);
    sk_X509_pop_free(chain, X509_free);
    return good;
}

static bool check(struct tls_files *files, struct buf *error) {
    STACK_OF(X509) *trusted = parse_certificates(&files->ca);
    bool good =
        trusted ? check_pair(files, trusted, error)
                : refuse(error, CERTIFICATE_FILE_CA, "it is missing, or not certificates in PEM");
    if (good && files->crl.len > 0)
        good = revocation_list_parse(slice_from_buf(&files->crl), slice_from_buf(&files->ca),
                                     &files->revocations, error) == STATUS_OK;
    sk_X509_pop_free(trusted, X509_free);
    ERR_clear_error(); /* The core would take what is left for an error of a connection. */
    return good;
}

static bool check_same_principal(const struct tls_files *files, const struct tls_files *present,
                                 struct buf *error) {
    const struct principal *a = &files->own.principal, *b = &present->own.principal;
    return (a->kind == b->kind && strcmp(a->name, b->name) == 0) ||
           refuse(error, CERTIFICATE_FILE_OWN,
                  "it is missing or names another principal, which takes a restart");
}

/* ---- both ---- */

enum pair_source { PAIR_OF_DIRECTORY, PAIR_OF_PRESENT };

/* NULL with a sentence. */
static struct tls_files *load(const char *directory, struct tls_files *present,
                              enum pair_source source, struct buf *error) {
    struct tls_files *files = MEMORY_NEW(struct tls_files), *result = NULL;
    atomic_init(&files->refs, 1);
    if (!read_file(directory, CERTIFICATE_FILE_CA, &files->ca, error)) goto out;
    if (!read_file(directory, CERTIFICATE_FILE_CRL, &files->crl, error)) goto out;
    if (source == PAIR_OF_PRESENT)
        copy_pair(files, present);
    else if (!read_pair(directory, files, error))
        goto out;
    if (present && same_bytes(files, present))
        result = tls_files_ref(present);
    else if (check(files, error) && (!present || check_same_principal(files, present, error)))
        result = tls_files_ref(files);
out:
    tls_files_unref(files);
    return result;
}

struct tls_files *tls_files_read(const char *directory, struct tls_files *present,
                                 struct buf *problem) {
    struct tls_files *files = load(directory, present, PAIR_OF_DIRECTORY, problem);
    if (files || !present) return files;
    struct buf second_problem = {0}; /* it is told once the first is mended */
    files = load(directory, present, PAIR_OF_PRESENT, &second_problem);
    buf_done(&second_problem);
    return files ? files : tls_files_ref(present);
}
