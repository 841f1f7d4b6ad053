#include "rpc/security/tls/certificate.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <time.h>

#include "base/memory.h"
#include "rpc/security/tls/pem.h"

#define SERIAL_TEXT_BYTES (2 * CERTIFICATE_SERIAL_BYTES_MAX + 1)

struct revocation_list {
    size_t count;
    struct certificate_id *entries; /* by compare_revoked */
};

static struct slice bytes_of(const ASN1_STRING *string) {
    return slice_make(ASN1_STRING_get0_data(string), (size_t)ASN1_STRING_length(string));
}

/* As `openssl x509 -serial` prints it. */
static bool read_serial(const ASN1_INTEGER *number, char serial[SERIAL_TEXT_BYTES]) {
    struct slice bytes = bytes_of(number);
    return bytes.len > 0 &&
           OPENSSL_buf2hexstr_ex(serial, SERIAL_TEXT_BYTES, NULL, bytes.data, bytes.len, '\0');
}

/* Of the canonical form: a list and a certificate may encode one name differently. */
static uint64_t hash_name(const X509_NAME *name) {
    return X509_NAME_hash_ex(name, NULL, NULL, NULL);
}

/* ---- certificates ---- */

static bool read_time(const ASN1_TIME *time, int64_t *ret_s) {
    struct tm parts;
    if (!ASN1_TIME_to_tm(time, &parts)) return false;
    *ret_s = timegm(&parts);
    return true;
}

static struct principal read_principal(const X509 *x509) {
    GENERAL_NAMES *names = X509_get_ext_d2i(x509, NID_subject_alt_name, NULL, NULL);
    struct principal principal = {0};
    unsigned count = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_URI && principal_parse(bytes_of(name->d.ia5), &principal)) count++;
    }
    GENERAL_NAMES_free(names);
    return count == 1 ? principal : (struct principal){.kind = PRINCIPAL_ANONYMOUS};
}

enum status certificate_from_x509(const X509 *x509, struct certificate *ret_certificate) {
    struct certificate certificate = {0};
    uint8_t fingerprint[CERTIFICATE_FINGERPRINT_BYTES];
    bool readable = x509 && read_serial(X509_get0_serialNumber(x509), certificate.serial) &&
                    read_time(X509_get0_notBefore(x509), &certificate.not_before_s) &&
                    read_time(X509_get0_notAfter(x509), &certificate.not_after_s) &&
                    X509_digest(x509, EVP_sha256(), fingerprint, NULL);
    if (!readable) return STATUS_INVALID;
    certificate.principal = read_principal(x509);
    certificate.issuer = hash_name(X509_get_issuer_name(x509));
    for (size_t i = 0; i < sizeof(certificate.digest); i++)
        certificate.digest = certificate.digest << 8 | fingerprint[i];
    *ret_certificate = certificate;
    return STATUS_OK;
}

enum status certificate_parse(struct slice pem, struct certificate *ret_certificate) {
    STACK_OF(X509_INFO) *items = pem_parse(pem);
    const X509 *x509 = sk_X509_INFO_num(items) > 0 ? sk_X509_INFO_value(items, 0)->x509 : NULL;
    enum status status = certificate_from_x509(x509, ret_certificate);
    pem_items_free(items);
    ERR_clear_error();
    return status;
}

struct certificate_id certificate_id_of(const struct certificate *certificate) {
    struct certificate_id id = {.issuer = certificate->issuer};
    memcpy(id.serial, certificate->serial, sizeof(id.serial));
    return id;
}

/* ---- revocation lists ---- */

static int compare_revoked(const void *left, const void *right) {
    const struct certificate_id *a = left, *b = right;
    if (a->issuer != b->issuer) return a->issuer < b->issuer ? -1 : 1;
    return strcmp(a->serial, b->serial);
}

static bool is_signed_by_one_of(X509_CRL *crl, const STACK_OF(X509_INFO) * authorities) {
    for (int i = 0; i < sk_X509_INFO_num(authorities); i++) {
        const X509 *ca = sk_X509_INFO_value(authorities, i)->x509;
        if (ca && X509_NAME_cmp(X509_CRL_get_issuer(crl), X509_get_subject_name(ca)) == 0 &&
            X509_CRL_verify(crl, X509_get0_pubkey(ca)) == 1)
            return true;
    }
    return false;
}

static void add_entries(struct revocation_list *list, X509_CRL *crl) {
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    struct certificate_id entry = {.issuer = hash_name(X509_CRL_get_issuer(crl))};
    int count = sk_X509_REVOKED_num(entries);
    if (count <= 0) return;
    list->entries = memory_realloc(list->entries, (list->count + (size_t)count) * sizeof(entry));
    for (int i = 0; i < count; i++) {
        const X509_REVOKED *revoked = sk_X509_REVOKED_value(entries, i);
        /* A certificate with any other serial number is unreadable, and so refused anyway. */
        if (read_serial(X509_REVOKED_get0_serialNumber(revoked), entry.serial))
            list->entries[list->count++] = entry;
    }
}

/* Returns NULL, or what is wrong. */
static const char *add_lists(struct revocation_list *list, const STACK_OF(X509_INFO) * items,
                             const STACK_OF(X509_INFO) * authorities) {
    const char *unreadable = "is unreadable: it must hold revocation lists in PEM";
    if (sk_X509_INFO_num(items) <= 0) return unreadable;
    for (int i = 0; i < sk_X509_INFO_num(items); i++) {
        X509_CRL *crl = sk_X509_INFO_value(items, i)->crl;
        if (!crl) return unreadable;
        if (!is_signed_by_one_of(crl, authorities))
            return "holds a list that no authority of " CERTIFICATE_FILE_CA
                   " has signed: add its authority, or take the list out";
        add_entries(list, crl);
    }
    if (list->count) qsort(list->entries, list->count, sizeof(*list->entries), compare_revoked);
    return NULL;
}

enum status revocation_list_parse(struct slice pem, struct slice ca_pem,
                                  struct revocation_list **ret_list, struct buf *error) {
    STACK_OF(X509_INFO) *items = pem_parse(pem), *authorities = pem_parse(ca_pem);
    struct revocation_list *list = MEMORY_NEW(struct revocation_list);
    const char *problem = add_lists(list, items, authorities);
    pem_items_free(items);
    pem_items_free(authorities);
    ERR_clear_error();
    if (problem) {
        buf_printf(error, CERTIFICATE_FILE_CRL " %s", problem);
        revocation_list_free(list);
        return STATUS_INVALID;
    }
    *ret_list = list;
    return STATUS_OK;
}

void revocation_list_free(struct revocation_list *list) {
    if (!list) return;
    memory_free(list->entries);
    memory_free(list);
}

static bool is_listed(const struct revocation_list *list, struct certificate_id id) {
    return bsearch(&id, list->entries, list->count, sizeof(id), compare_revoked) != NULL;
}

bool revocation_list_has(const struct revocation_list *list,
                         const struct certificate *certificate) {
    if (!list || !list->count) return false;
    for (uint32_t i = 0; i < certificate->path.intermediate_count; i++)
        if (is_listed(list, certificate->path.intermediates[i])) return true;
    return is_listed(list, certificate_id_of(certificate));
}
