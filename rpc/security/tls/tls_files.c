/* Whoever replaces certificates writes several files, and none of them at once. So what is read
 * is checked as a whole before the gRPC core sees it. */
#include "rpc/security/tls/tls_files.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/access/file_advice.h"
#include "base/memory.h"
#include "rpc/security/tls/pem.h"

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
    trust_store_free(files->trust);
    revocation_list_free(files->revocations);
    memory_free(files);
}

struct refusal {
    struct buf *text;
    bool may_pass; /* the cause is the clock or a failing file system, not what the files hold */
};

/* Always false. */
static bool refuse(struct refusal *error, const char *name, const char *why) {
    buf_printf(error->text, "%s: %s", name, why);
    return false;
}

/* ---- reading ---- */

/* Whoever may change ca.crt can add an authority of its own. */
static const char open_to_all[] = "every user may write to it; take that away with chmod o-w";

/* In a sticky directory nobody can replace another's file. */
static bool check_directory(const char *directory, struct refusal *error) {
    struct stat found;
    if (stat(directory, &found) != 0) return true; /* reading says what is missing */
    return (found.st_mode & (S_IWOTH | S_ISVTX)) != S_IWOTH ||
           refuse(error, "the directory", open_to_all);
}

/* Returns what is wrong, or NULL. */
static const char *read_text(int fd, struct buf *text) {
    struct stat found;
    ssize_t got;
    if (fstat(fd, &found) != 0) return strerror(errno);
    if (found.st_mode & S_IWOTH) return open_to_all;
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
                      struct refusal *error) {
    struct buf path = {0};
    buf_printf(&path, "%s/%s", directory, name);
    errno = 0;
    int fd = open((const char *)path.data, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool denied = fd < 0 && errno == EACCES;
    const char *wrong = fd >= 0 ? read_text(fd, text) : errno == ENOENT ? NULL : strerror(errno);
    if (wrong) error->may_pass = file_failure_may_pass(errno);
    if (fd >= 0) (void)close(fd); /* only read from */
    if (wrong) refuse(error, name, wrong);
    if (denied) file_advice_append(error->text, (const char *)path.data, FILE_ADVICE_PUBLIC);
    buf_done(&path);
    return !wrong;
}

static bool read_pair(const char *directory, struct tls_files *files, struct refusal *error) {
    if (!read_file(directory, CERTIFICATE_FILE_OWN, &files->chain, error)) return false;
    if (files->chain.len == 0) return true;
    struct buf path = {0};
    buf_printf(&path, "%s/%s", directory, CERTIFICATE_FILE_KEY);
    enum status status = secret_read_file((const char *)path.data, error->text, &files->key);
    error->may_pass = status == STATUS_UNAVAILABLE;
    buf_done(&path);
    return status == STATUS_OK;
}

static void copy_pair(struct tls_files *files, const struct tls_files *from) {
    if (from->chain.len == 0) return;
    buf_printf(&files->chain, "%s", (const char *)from->chain.data);
    files->key = secret_from_slice(slice_from_secret(&from->key));
    files->own = from->own;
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

static bool check_key(const struct tls_files *files, struct refusal *error) {
    STACK_OF(X509_INFO) *chain = pem_parse(slice_from_buf(&files->chain));
    const X509 *own = sk_X509_INFO_num(chain) > 0 ? sk_X509_INFO_value(chain, 0)->x509 : NULL;
    BIO *input = BIO_new_mem_buf(files->key.data, (int)files->key.len);
    EVP_PKEY *key = input && own ? PEM_read_bio_PrivateKey(input, NULL, NULL, no_passphrase) : NULL;
    bool matches = key && X509_check_private_key(own, key) == 1;
    EVP_PKEY_free(key);
    BIO_free(input);
    pem_items_free(chain);
    return matches || refuse(error, CERTIFICATE_FILE_KEY,
                             "it is not the unencrypted key of " CERTIFICATE_FILE_OWN);
}

static bool check_pair(struct tls_files *files, struct refusal *error) {
    const struct slice chain = slice_from_buf(&files->chain);
    if (chain.len == 0) return true;
    /* The pair in use may have expired. A thief would not mind, so revocations are still taken. */
    if (trust_root_expiry_s(files->trust, &files->own) > 0) return true;
    const char *wrong = trust_verify(files->trust, chain, chain, &files->own);
    if (wrong) {
        buf_printf(error->text,
                   CERTIFICATE_FILE_OWN ": it is not valid under " CERTIFICATE_FILE_CA " (%s)",
                   wrong);
        error->may_pass = trust_holds_at_another_time(files->trust, chain);
        return false;
    }
    if (files->own.principal.kind == PRINCIPAL_ANONYMOUS)
        return refuse(error, CERTIFICATE_FILE_OWN,
                      "it needs one URI among its subject alternative names that is node:N, "
                      "placement:, router: or user:NAME");
    return check_key(files, error);
}

static bool check(struct tls_files *files, struct refusal *error) {
    files->trust = trust_store_new(slice_from_buf(&files->ca));
    if (!files->trust)
        return refuse(error, CERTIFICATE_FILE_CA, "it is missing, or not certificates in PEM");
    bool good = check_pair(files, error);
    files->expiry_s = trust_expiry_s(files->trust, &files->own);
    if (good && files->crl.len > 0)
        good = revocation_list_parse(slice_from_buf(&files->crl), slice_from_buf(&files->ca),
                                     &files->revocations, error->text) == STATUS_OK;
    ERR_clear_error(); /* The core would take what is left for an error of a connection. */
    return good;
}

static bool check_same_principal(const struct tls_files *files, const struct tls_files *present,
                                 struct refusal *error) {
    const struct principal *a = &files->own.principal, *b = &present->own.principal;
    return (a->kind == b->kind && strcmp(a->name, b->name) == 0) ||
           refuse(error, CERTIFICATE_FILE_OWN,
                  "it is missing or names another principal, which needs a restart");
}

/* ---- both ---- */

enum pair_source { PAIR_OF_DIRECTORY, PAIR_OF_PRESENT };

/* NULL with a sentence. */
static struct tls_files *load(const char *directory, struct tls_files *present,
                              enum pair_source source, struct refusal *error) {
    struct tls_files *files = MEMORY_NEW(struct tls_files), *result = NULL;
    atomic_init(&files->refs, 1);
    if (!check_directory(directory, error)) goto out;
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

enum status tls_files_open(const char *directory, struct buf *problem,
                           struct tls_files **ret_files) {
    struct refusal refusal = {problem};
    struct tls_files *files = load(directory, NULL, PAIR_OF_DIRECTORY, &refusal);
    if (!files) return refusal.may_pass ? STATUS_BUSY : STATUS_INVALID;
    *ret_files = files;
    return STATUS_OK;
}

struct tls_files *tls_files_read(const char *directory, struct tls_files *present,
                                 struct buf *problem) {
    struct tls_files *files =
        load(directory, present, PAIR_OF_DIRECTORY, &(struct refusal){problem});
    if (files || !present) return files;
    struct buf second_problem = {0}; /* it is told once the first is mended */
    files = load(directory, present, PAIR_OF_PRESENT, &(struct refusal){&second_problem});
    buf_done(&second_problem);
    return files ? files : tls_files_ref(present);
}
