#include "rpc/security/tls/pem.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/access/secret.h"
#include "base/assert.h"
#include "base/resources/whole_file.h"

#define READ_BYTES 16384u

/* ---- text ---- */

/* Without it OpenSSL would ask the terminal, also for text from the network. */
static int no_passphrase(char *passphrase, int size, int writing, void *ctx) {
    return -1;
}

static BIO *reader_new(struct slice text) {
    if (text.len == 0 || text.len > PEM_BYTES_MAX) text = SLICE_LITERAL("");
    BIO *reader = BIO_new_mem_buf(text.data, (int)text.len);
    ASSERT(reader);
    return reader;
}

static void reader_free(BIO *reader) {
    BIO_free(reader);
    ERR_clear_error();
}

STACK_OF(X509_INFO) * pem_parse(struct slice text) {
    BIO *reader = reader_new(text);
    STACK_OF(X509_INFO) *items = PEM_X509_INFO_read_bio(reader, NULL, no_passphrase, NULL);
    reader_free(reader);
    return items;
}

void pem_items_free(STACK_OF(X509_INFO) * items) {
    sk_X509_INFO_pop_free(items, X509_INFO_free);
}

BIO *pem_writer_new(void) {
    BIO *writer = BIO_new(BIO_s_mem()); /* wipes what it frees */
    ASSERT(writer);
    return writer;
}

static struct slice written(BIO *writer) {
    char *data = NULL;
    long len = BIO_get_mem_data(writer, &data);
    return slice_make(data, (size_t)len);
}

void pem_append_take(struct buf *out, BIO *writer) {
    buf_append(out, written(writer));
    BIO_free(writer);
}

/* ---- files ---- */

static char *path_new(const char *directory, const char *name) {
    char *path;
    ASSERT(asprintf(&path, "%s/%s", directory, name) > 0);
    return path;
}

static enum status describe_errno(struct buf *error, const char *doing, const char *path) {
    enum status status = errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    buf_printf(error, "cannot %s %s: %s", doing, path, strerror(errno));
    return status;
}

bool pem_file_exists(const char *directory, const char *name) {
    char *path = path_new(directory, name);
    bool exists = access(path, F_OK) == 0 || errno != ENOENT; /* in doubt nothing is replaced */
    free(path);
    return exists;
}

static enum status read_all(int fd, const char *path, struct buf *text, struct buf *error) {
    while (text->len <= PEM_BYTES_MAX) {
        if (text->len == text->cap) buf_reserve(text, READ_BYTES);
        ssize_t got = read(fd, text->data + text->len, text->cap - text->len);
        if (got <= 0) return got == 0 ? STATUS_OK : describe_errno(error, "read", path);
        text->len += (size_t)got;
    }
    buf_printf(error, "%s has more than %u bytes: is it the right file?", path, PEM_BYTES_MAX);
    return STATUS_TOO_LARGE;
}

enum status pem_file_read(const char *directory, const char *name, struct buf *text,
                          struct buf *error) {
    char *path = path_new(directory, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    enum status status =
        fd < 0 ? describe_errno(error, "read", path) : read_all(fd, path, text, error);
    if (fd >= 0) (void)close(fd); /* only read from */
    free(path);
    return status;
}

enum status pem_file_write(const char *directory, const char *name, struct slice text,
                           struct buf *error) {
    char *path = path_new(directory, name);
    bool done = mkdir(directory, 0700) == 0 || errno == EEXIST;
    if (done)
        done = whole_file_write(path, WHOLE_FILE_PRIVATE, text, error) == STATUS_OK;
    else
        buf_printf(error, "cannot write %s: %s", path, strerror(errno));
    free(path);
    return done ? STATUS_OK : STATUS_IO;
}

/* ---- keys ---- */

EVP_PKEY *pem_key_new(void) {
    EVP_PKEY *key = EVP_EC_gen(SN_X9_62_prime256v1);
    ASSERT(key);
    return key;
}

static enum status parse_key(const char *path, struct slice text, struct buf *error,
                             EVP_PKEY **ret_key) {
    BIO *reader = reader_new(text);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(reader, NULL, no_passphrase, NULL);
    reader_free(reader);
    if (!key) {
        buf_printf(error, "%s must hold a private key in PEM, without a passphrase", path);
        return STATUS_INVALID;
    }
    *ret_key = key;
    return STATUS_OK;
}

enum status pem_key_read(const char *directory, const char *name, struct buf *error,
                         EVP_PKEY **ret_key) {
    char *path = path_new(directory, name);
    struct secret text = {0};
    enum status status = secret_read_file(path, error, &text);
    if (!status) status = parse_key(path, slice_from_secret(&text), error, ret_key);
    secret_done(&text);
    free(path);
    return status;
}

enum status pem_key_write(const char *directory, const char *name, const EVP_PKEY *key,
                          struct buf *error) {
    BIO *writer = pem_writer_new();
    ASSERT(PEM_write_bio_PrivateKey(writer, key, NULL, NULL, 0, NULL, NULL));
    enum status status = pem_file_write(directory, name, written(writer), error);
    BIO_free(writer);
    return status;
}

/* ---- signing requests ---- */

void pem_request_append(struct buf *out, EVP_PKEY *key) {
    X509_REQ *request = X509_REQ_new();
    BIO *writer = pem_writer_new();
    ASSERT(request && X509_REQ_set_pubkey(request, key) && X509_REQ_sign(request, key, NULL) > 0);
    ASSERT(PEM_write_bio_X509_REQ(writer, request));
    pem_append_take(out, writer);
    X509_REQ_free(request);
}

static bool is_p256(const EVP_PKEY *key) {
    char group[32];
    return EVP_PKEY_get_group_name(key, group, sizeof(group), NULL) &&
           strcmp(group, SN_X9_62_prime256v1) == 0;
}

EVP_PKEY *pem_request_key(struct slice text) {
    BIO *reader = reader_new(text);
    X509_REQ *request = PEM_read_bio_X509_REQ(reader, NULL, no_passphrase, NULL);
    EVP_PKEY *key = request ? X509_REQ_get_pubkey(request) : NULL;
    if (key && !(is_p256(key) && X509_REQ_verify(request, key) == 1)) {
        EVP_PKEY_free(key);
        key = NULL;
    }
    X509_REQ_free(request);
    reader_free(reader);
    return key;
}
