/* Any bytes as a principal, a certificate, a signing request, and as a revocation list followed by
 * a NUL and its authorities. OpenSSL's error queue stays empty, and a principal that was accepted
 * reads the same after it has been written. */
#include <openssl/err.h>

#include "base/assert.h"
#include "rpc/security/tls/certificate.h"
#include "rpc/security/tls/pem.h"
#include "rpc/security/tls/trust.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_principal(const struct principal *principal) {
    char text[PRINCIPAL_TEXT_BYTES];
    struct principal again;
    ASSERT(principal->kind != PRINCIPAL_INSECURE);
    if (principal->kind == PRINCIPAL_ANONYMOUS) return;
    ASSERT(principal_parse(slice_from_text(principal_format(principal, text)), &again));
    ASSERT(again.kind == principal->kind && strcmp(again.name, principal->name) == 0);
}

static void read_list(struct slice input) {
    const uint8_t *end = input.len ? memchr(input.data, 0, input.len) : NULL;
    if (!end) return;
    struct slice crl = slice_make(input.data, (size_t)(end - input.data));
    struct revocation_list *list = NULL;
    struct buf error = {0};
    enum status status =
        revocation_list_parse(crl, slice_make(end + 1, input.len - crl.len - 1), &list, &error);
    ASSERT(status ? error.len > 0 : list != NULL);
    revocation_list_free(list);
    buf_done(&error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct slice input = slice_make(data, size);
    struct certificate certificate;
    if (principal_parse(input, &certificate.principal)) check_principal(&certificate.principal);
    if (!certificate_parse(input, &certificate)) check_principal(&certificate.principal);
    ASSERT(!ERR_peek_error());
    EVP_PKEY_free(pem_request_key(input));
    ASSERT(!ERR_peek_error());
    struct trust_store *store = trust_store_new(input);
    if (store && !trust_verify(store, input, input, &certificate))
        check_principal(&certificate.principal);
    trust_store_free(store);
    ASSERT(!ERR_peek_error());
    read_list(input);
    ASSERT(!ERR_peek_error());
    return 0;
}
