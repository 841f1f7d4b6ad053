#include "rpc/security/tls/trust.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/security/tls/pem.h"

/* A root is known by its key, so that it stays the same when its certificate is renewed. */
struct root {
    uint64_t key_digest;
    int64_t not_after_s;
};

struct trust_store {
    STACK_OF(X509) * authorities;
    struct root *roots; /* those of them that are self-signed */
    size_t root_count;
};

/* Empty when one is damaged. */
static STACK_OF(X509) * parse_certificates(struct slice pem) {
    STACK_OF(X509_INFO) *items = pem_parse(pem);
    STACK_OF(X509) *all = sk_X509_new_null();
    ASSERT(all);
    for (int i = 0; i < sk_X509_INFO_num(items); i++) {
        X509 *x509 = sk_X509_INFO_value(items, i)->x509;
        if (x509) ASSERT(X509_add_cert(all, x509, X509_ADD_FLAG_UP_REF));
    }
    pem_items_free(items);
    return all;
}

static uint64_t key_digest_of(const X509 *x509) {
    uint8_t bytes[EVP_MAX_MD_SIZE];
    uint64_t digest;
    ASSERT(X509_pubkey_digest(x509, EVP_sha256(), bytes, NULL));
    memcpy(&digest, bytes, sizeof(digest));
    return digest;
}

struct trust_store *trust_store_new(struct slice pem) {
    struct trust_store *store = MEMORY_NEW(struct trust_store);
    store->authorities = parse_certificates(pem);
    int count = sk_X509_num(store->authorities);
    if (count == 0) {
        trust_store_free(store);
        return NULL;
    }
    store->roots = memory_alloc((size_t)count * sizeof(*store->roots));
    for (int i = 0; i < count; i++) {
        X509 *x509 = sk_X509_value(store->authorities, i);
        struct certificate root;
        if (X509_self_signed(x509, false) == 1 && certificate_from_x509(x509, &root) == STATUS_OK)
            store->roots[store->root_count++] =
                (struct root){key_digest_of(x509), root.not_after_s};
    }
    ERR_clear_error();
    return store;
}

void trust_store_free(struct trust_store *store) {
    if (!store) return;
    sk_X509_pop_free(store->authorities, X509_free);
    memory_free(store->roots);
    memory_free(store);
}

static const char *record_path(const STACK_OF(X509) * chain, struct certificate *certificate) {
    int root_idx = sk_X509_num(chain) - 1;
    struct certificate_path path = {key_digest_of(sk_X509_value(chain, root_idx))};
    if (root_idx - 1 > CERTIFICATE_INTERMEDIATES_MAX) return "too many intermediate authorities";
    for (int i = 1; i < root_idx; i++) {
        struct certificate intermediate;
        if (certificate_from_x509(sk_X509_value(chain, i), &intermediate) != STATUS_OK)
            return "an intermediate authority is unreadable";
        path.intermediates[path.intermediate_count++] = certificate_id_of(&intermediate);
        if (intermediate.not_after_s < certificate->not_after_s)
            certificate->not_after_s = intermediate.not_after_s;
    }
    certificate->path = path;
    return NULL;
}

static const char *build_path(const struct trust_store *store, X509 *leaf, struct slice chain_pem,
                              struct certificate *certificate) {
    STACK_OF(X509) *offered = parse_certificates(chain_pem);
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    ASSERT(context && X509_STORE_CTX_init(context, NULL, leaf, offered));
    X509_STORE_CTX_set0_trusted_stack(context, store->authorities);
    const char *wrong = X509_verify_cert(context) == 1
                            ? record_path(X509_STORE_CTX_get0_chain(context), certificate)
                            : X509_verify_cert_error_string(X509_STORE_CTX_get_error(context));
    X509_STORE_CTX_free(context);
    sk_X509_pop_free(offered, X509_free);
    return wrong;
}

const char *trust_verify(const struct trust_store *store, struct slice pem, struct slice chain_pem,
                         struct certificate *certificate) {
    STACK_OF(X509) *parsed = parse_certificates(pem);
    X509 *leaf = sk_X509_value(parsed, 0);
    const char *wrong = "not a certificate in PEM";
    *certificate = (struct certificate){0};
    if (certificate_from_x509(leaf, certificate) == STATUS_OK) {
        /* Most chains only repeat the root, and parsing costs more than verifying. */
        wrong = build_path(store, leaf, SLICE_EMPTY, certificate);
        if (wrong) wrong = build_path(store, leaf, chain_pem, certificate);
    }
    sk_X509_pop_free(parsed, X509_free);
    ERR_clear_error();
    return wrong;
}

bool trust_holds_at_another_time(const struct trust_store *store, struct slice chain_pem) {
    STACK_OF(X509) *chain = parse_certificates(chain_pem);
    X509 *leaf = sk_X509_value(chain, 0);
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    ASSERT(context && X509_STORE_CTX_init(context, NULL, leaf, chain));
    X509_STORE_CTX_set0_trusted_stack(context, store->authorities);
    X509_STORE_CTX_set_flags(context, X509_V_FLAG_NO_CHECK_TIME);
    const bool holds = leaf && X509_verify_cert(context) == 1;
    X509_STORE_CTX_free(context);
    sk_X509_pop_free(chain, X509_free);
    ERR_clear_error();
    return holds;
}

int64_t trust_root_expiry_s(const struct trust_store *store,
                            const struct certificate *certificate) {
    int64_t latest_s = 0;
    for (size_t i = 0; i < store->root_count; i++) {
        const struct root *root = &store->roots[i];
        if (root->key_digest != certificate->path.root_key_digest) continue;
        if (root->not_after_s > latest_s) latest_s = root->not_after_s;
    }
    return latest_s;
}

int64_t trust_expiry_s(const struct trust_store *store, const struct certificate *certificate) {
    int64_t root_s = trust_root_expiry_s(store, certificate);
    return root_s < certificate->not_after_s ? root_s : certificate->not_after_s;
}
