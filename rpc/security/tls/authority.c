/* What OpenSSL can only refuse for lack of memory is asserted, as base/memory.h does. */
#include "rpc/security/tls/authority.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/security/tls/pem.h"

#define BACKDATED_S 3600
#define SERIAL_BITS 127
#define HOST_BYTES_MAX 253

struct authority {
    char *directory;
    struct buf trusted; /* the text of ca.crt */
    X509 *certificate;  /* the one of those that has the key */
    EVP_PKEY *key;
};

/* ---- certificates ---- */

static X509 *x509_new(const char *common_name, EVP_PKEY *key,
                      const struct authority_profile *profile) {
    X509 *x509 = X509_new();
    BIGNUM *serial = BN_new();
    ASSERT(x509 && X509_set_version(x509, X509_VERSION_3) && X509_set_pubkey(x509, key));
    ASSERT(serial && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY));
    if (profile->serial) ASSERT(BN_hex2bn(&serial, profile->serial));
    ASSERT(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x509)));
    ASSERT(X509_gmtime_adj(X509_getm_notBefore(x509), -BACKDATED_S));
    ASSERT(X509_gmtime_adj(X509_getm_notAfter(x509), profile->lifetime_s));
    ASSERT(X509_NAME_add_entry_by_NID(X509_get_subject_name(x509), NID_commonName, MBSTRING_ASC,
                                      (const unsigned char *)common_name,
                                      (int)strnlen(common_name, ub_common_name), -1, 0));
    BN_free(serial);
    return x509;
}

/* `value`: in the syntax of x509v3_config(5). */
static void add_extension(X509 *x509, X509 *issuer, int nid, const char *value) {
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, x509, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    ASSERT(extension && X509_add_ext(x509, extension, -1));
    X509_EXTENSION_free(extension);
}

static void sign_take(X509 *x509, X509 *issuer, EVP_PKEY *issuer_key, struct buf *pem) {
    BIO *writer = pem_writer_new();
    add_extension(x509, issuer, NID_subject_key_identifier, "hash");
    ASSERT(X509_set_issuer_name(x509, X509_get_subject_name(issuer)));
    ASSERT(X509_sign(x509, issuer_key, NULL) > 0 && PEM_write_bio_X509(writer, x509));
    pem_append_take(pem, writer);
    X509_free(x509);
}

/* False: it is neither an IP address nor a DNS name. So no host can bring a URI of its own. */
static bool append_host(struct buf *names, struct slice host) {
    char text[HOST_BYTES_MAX + 1] = {0};
    struct in6_addr address;
    if (host.len == 0 || host.len > HOST_BYTES_MAX) return false;
    memcpy(text, host.data, host.len);
    bool is_ip =
        inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
    for (size_t i = 0; !is_ip && i < host.len; i++)
        if (!isalnum(host.data[i]) && !strchr(".-_", text[i])) return false;
    buf_printf(names, ",%s:%s", is_ip ? "IP" : "DNS", text);
    return true;
}

static enum status append_hosts(struct buf *names, const char *hosts, struct buf *error) {
    for (struct slice rest = slice_from_text(hosts ? hosts : ""); rest.len;) {
        if (!append_host(names, slice_next_item(&rest))) {
            buf_printf(error, "each host must be a DNS name or an IP address, without a port");
            return STATUS_INVALID;
        }
    }
    return STATUS_OK;
}

static enum status certify(const struct authority *authority,
                           const struct authority_profile *profile, EVP_PKEY *key, struct buf *pem,
                           struct buf *error) {
    X509 *ca = authority->certificate;
    char name[PRINCIPAL_TEXT_BYTES];
    struct principal principal;
    struct buf names = {0};
    principal_format(&profile->principal, name);
    ASSERT(principal_parse(slice_from_text(name), &principal));
    buf_printf(&names, "URI:%s%s", name, principal.name[0] ? "" : ":");
    enum status status = append_hosts(&names, profile->hosts, error);
    if (!status) {
        X509 *x509 = x509_new(name, key, profile);
        if (ASN1_TIME_compare(X509_get0_notAfter(x509), X509_get0_notAfter(ca)) > 0)
            ASSERT(X509_set1_notAfter(x509, X509_get0_notAfter(ca)));
        add_extension(x509, ca, NID_basic_constraints, "critical,CA:FALSE");
        add_extension(x509, ca, NID_key_usage, "critical,digitalSignature");
        add_extension(x509, ca, NID_ext_key_usage,
                      principal.kind == PRINCIPAL_USER ? "clientAuth" : "clientAuth,serverAuth");
        add_extension(x509, ca, NID_subject_alt_name, (const char *)names.data);
        add_extension(x509, ca, NID_authority_key_identifier, "keyid,issuer");
        sign_take(x509, ca, authority->key, pem);
    }
    buf_done(&names);
    return status;
}

/* ---- the authority ---- */

enum status authority_create(const char *ca_dir, int64_t lifetime_s, struct buf *error) {
    if (pem_file_exists(ca_dir, AUTHORITY_FILE_KEY) ||
        pem_file_exists(ca_dir, CERTIFICATE_FILE_CA)) {
        buf_printf(error, "%s already holds an authority: use it, or name a new directory", ca_dir);
        return STATUS_EXISTS;
    }
    /* Issuers are looked up by name, and two are trusted while one replaces the other. */
    unsigned long long unique;
    struct buf name = {0}, pem = {0};
    ASSERT(RAND_bytes((unsigned char *)&unique, sizeof(unique)) == 1);
    buf_printf(&name, "Flotilla CA %016llx", unique);
    EVP_PKEY *key = pem_key_new();
    X509 *x509 = x509_new((const char *)name.data, key,
                          &(struct authority_profile){.lifetime_s = lifetime_s});
    add_extension(x509, x509, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    add_extension(x509, x509, NID_key_usage, "critical,keyCertSign,cRLSign");
    sign_take(x509, x509, key, &pem);
    enum status status = pem_key_write(ca_dir, AUTHORITY_FILE_KEY, key, error);
    if (!status) status = pem_file_write(ca_dir, CERTIFICATE_FILE_CA, slice_from_buf(&pem), error);
    EVP_PKEY_free(key);
    buf_done(&name);
    buf_done(&pem);
    return status;
}

/* The unexpired CA certificate of this key, for the caller to free. NULL: there is none. */
static X509 *find_certificate(struct slice trusted, const EVP_PKEY *key) {
    STACK_OF(X509_INFO) *items = pem_parse(trusted);
    X509 *found = NULL;
    for (int i = 0; i < sk_X509_INFO_num(items) && !found; i++) {
        X509 *x509 = sk_X509_INFO_value(items, i)->x509;
        if (x509 && X509_check_private_key(x509, key) && X509_check_ca(x509) &&
            X509_cmp_current_time(X509_get0_notAfter(x509)) > 0 && X509_up_ref(x509))
            found = x509;
    }
    pem_items_free(items);
    ERR_clear_error();
    return found;
}

enum status authority_load(const char *ca_dir, struct buf *error,
                           struct authority **ret_authority) {
    struct authority *authority = MEMORY_NEW(struct authority);
    authority->directory = memory_copy_text(ca_dir);
    enum status status = pem_key_read(ca_dir, AUTHORITY_FILE_KEY, error, &authority->key);
    if (status == STATUS_NOT_FOUND) buf_printf(error, "; `flotilla cert create-ca` makes it");
    if (!status) status = pem_file_read(ca_dir, CERTIFICATE_FILE_CA, &authority->trusted, error);
    if (!status)
        authority->certificate =
            find_certificate(slice_from_buf(&authority->trusted), authority->key);
    if (!status && !authority->certificate) {
        buf_printf(error,
                   "%s/" CERTIFICATE_FILE_CA " has no unexpired CA certificate for the key beside "
                   "it: put that back, or make a new authority",
                   ca_dir);
        status = STATUS_INVALID;
    }
    if (status)
        authority_free(authority);
    else
        *ret_authority = authority;
    return status;
}

void authority_free(struct authority *authority) {
    if (!authority) return;
    memory_free(authority->directory);
    buf_done(&authority->trusted);
    X509_free(authority->certificate);
    EVP_PKEY_free(authority->key);
    memory_free(authority);
}

void authority_fingerprint(const struct authority *authority,
                           uint8_t fingerprint[CERTIFICATE_FINGERPRINT_BYTES]) {
    ASSERT(X509_digest(authority->certificate, EVP_sha256(), fingerprint, NULL));
}

/* ---- issuing ---- */

static enum status copy_if_missing(const struct authority *authority, const char *name,
                                   const char *certs_dir, struct buf *error) {
    if (pem_file_exists(certs_dir, name) || !pem_file_exists(authority->directory, name))
        return STATUS_OK;
    struct buf text = {0};
    enum status status = pem_file_read(authority->directory, name, &text, error);
    if (!status) status = pem_file_write(certs_dir, name, slice_from_buf(&text), error);
    buf_done(&text);
    return status;
}

static enum status check_trusted(const struct authority *authority, const char *certs_dir,
                                 struct buf *error) {
    struct buf trusted = {0};
    enum status status = pem_file_read(certs_dir, CERTIFICATE_FILE_CA, &trusted, error);
    X509 *found = find_certificate(slice_from_buf(&trusted), authority->key);
    if (!status && !found) {
        buf_printf(error,
                   "%s trusts another authority: first append %s/" CERTIFICATE_FILE_CA
                   " to " CERTIFICATE_FILE_CA " of every server and client",
                   certs_dir, authority->directory);
        status = STATUS_INVALID;
    }
    X509_free(found);
    buf_done(&trusted);
    return status;
}

enum status authority_issue(const struct authority *authority,
                            const struct authority_profile *profile, const char *certs_dir,
                            struct buf *error) {
    EVP_PKEY *key = pem_key_new();
    struct buf pem = {0};
    enum status status = certify(authority, profile, key, &pem, error);
    if (!status) status = copy_if_missing(authority, CERTIFICATE_FILE_CA, certs_dir, error);
    if (!status) status = check_trusted(authority, certs_dir, error);
    if (!status) status = copy_if_missing(authority, CERTIFICATE_FILE_CRL, certs_dir, error);
    if (!status) status = pem_key_write(certs_dir, CERTIFICATE_FILE_KEY, key, error);
    if (!status)
        status = pem_file_write(certs_dir, CERTIFICATE_FILE_OWN, slice_from_buf(&pem), error);
    buf_done(&pem);
    EVP_PKEY_free(key);
    return status;
}

enum status authority_sign(const struct authority *authority,
                           const struct authority_profile *profile, struct slice request_pem,
                           struct buf *certificate_pem, struct buf *error) {
    EVP_PKEY *key = pem_request_key(request_pem);
    if (!key) {
        buf_printf(error, "a signing request must be PEM, and signed by its own P-256 key");
        return STATUS_INVALID;
    }
    enum status status = certify(authority, profile, key, certificate_pem, error);
    EVP_PKEY_free(key);
    return status;
}

/* ---- revoking ---- */

bool authority_is_issuer(const struct authority *authority, const struct certificate *certificate) {
    return X509_subject_name_hash(authority->certificate) == certificate->issuer;
}

/* Takes colons between bytes too, as `openssl x509 -text` prints them. NULL: it is none. */
static ASN1_INTEGER *parse_serial(const char *serial) {
    uint8_t bytes[CERTIFICATE_SERIAL_BYTES_MAX];
    size_t len = 0;
    if (!OPENSSL_hexstr2buf_ex(bytes, sizeof(bytes), &len, serial, ':') || !len) return NULL;
    BIGNUM *number = BN_bin2bn(bytes, (int)len, NULL);
    ASN1_INTEGER *integer = number ? BN_to_ASN1_INTEGER(number, NULL) : NULL;
    BN_free(number);
    return integer;
}

/* The authority's list so far, for the caller to free; an empty one before the first revocation. */
static enum status read_list(const struct authority *authority, struct buf *error,
                             X509_CRL **ret_crl) {
    if (!pem_file_exists(authority->directory, CERTIFICATE_FILE_CRL)) {
        *ret_crl = X509_CRL_new();
        return STATUS_OK;
    }
    struct buf text = {0};
    enum status status = pem_file_read(authority->directory, CERTIFICATE_FILE_CRL, &text, error);
    STACK_OF(X509_INFO) *items = pem_parse(slice_from_buf(&text));
    X509_CRL *crl = sk_X509_INFO_num(items) == 1 ? sk_X509_INFO_value(items, 0)->crl : NULL;
    if (!status && (!crl || X509_CRL_verify(crl, authority->key) != 1)) {
        buf_printf(error,
                   "%s/" CERTIFICATE_FILE_CRL " must hold this authority's list and no other: put "
                   "a copy of that back",
                   authority->directory);
        status = STATUS_INVALID;
    }
    if (!status) *ret_crl = X509_CRL_dup(crl);
    pem_items_free(items);
    buf_done(&text);
    return status;
}

static void add_and_sign(const struct authority *authority, X509_CRL *crl, ASN1_INTEGER *serial) {
    ASN1_TIME *now = ASN1_TIME_set(NULL, time(NULL));
    X509_REVOKED *entry = NULL;
    ASSERT(crl && now && X509_CRL_set_version(crl, X509_CRL_VERSION_2));
    if (!X509_CRL_get0_by_serial(crl, &entry, serial)) {
        entry = X509_REVOKED_new();
        ASSERT(entry && X509_REVOKED_set_serialNumber(entry, serial));
        ASSERT(X509_REVOKED_set_revocationDate(entry, now) && X509_CRL_add0_revoked(crl, entry));
    }
    ASSERT(X509_CRL_set_issuer_name(crl, X509_get_subject_name(authority->certificate)));
    ASSERT(X509_CRL_set1_lastUpdate(crl, now));
    ASSERT(X509_CRL_set1_nextUpdate(crl, X509_get0_notAfter(authority->certificate)));
    ASSERT(X509_CRL_sort(crl) && X509_CRL_sign(crl, authority->key, NULL) > 0);
    ASN1_TIME_free(now);
}

static enum status extend_list(const struct authority *authority, ASN1_INTEGER *serial,
                               struct buf *error) {
    X509_CRL *crl = NULL;
    enum status status = read_list(authority, error, &crl);
    if (status) return status;
    struct buf pem = {0};
    BIO *writer = pem_writer_new();
    add_and_sign(authority, crl, serial);
    ASSERT(PEM_write_bio_X509_CRL(writer, crl));
    pem_append_take(&pem, writer);
    status =
        pem_file_write(authority->directory, CERTIFICATE_FILE_CRL, slice_from_buf(&pem), error);
    buf_done(&pem);
    X509_CRL_free(crl);
    return status;
}

enum status authority_revoke(const struct authority *authority, const char *serial,
                             struct buf *error) {
    ASN1_INTEGER *number = parse_serial(serial);
    /* Of two revocations at a time, neither may be lost. */
    int lock = open(authority->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum status status = number ? STATUS_IO : STATUS_INVALID;
    if (!number)
        buf_printf(error, "'%s' is not a serial number: `flotilla cert show` prints it", serial);
    else if (lock < 0 || flock(lock, LOCK_EX) != 0)
        buf_printf(error, "cannot lock %s: %s", authority->directory, strerror(errno));
    else
        status = extend_list(authority, number, error);
    if (lock >= 0) (void)close(lock); /* only read from */
    ASN1_INTEGER_free(number);
    ERR_clear_error();
    return status;
}
