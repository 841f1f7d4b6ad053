#include "rpc/security/login/token.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include "base/access/access_rows.h"
#include "base/assert.h"
#include "base/codec.h"

#define KEY_ID_BYTES 8u
#define SIGNATURE_BYTES 64u
#define TOKEN_BYTES_MAX (KEY_ID_BYTES + 8u + 1u + ACCESS_NAME_BYTES_MAX + SIGNATURE_BYTES)
#define CACHE_ENTRIES 4096u /* direct-mapped */

struct cache_entry {
    struct rpc_token_claims claims;
    size_t len;
    uint8_t text[2 * TOKEN_BYTES_MAX];
};

void token_cache_init(struct token_cache *cache) {
    cache->entries = secret_make(CACHE_ENTRIES * sizeof(struct cache_entry));
}

void token_cache_done(struct token_cache *cache) {
    secret_done(&cache->entries);
}

struct secret token_sign(EVP_PKEY *key, struct slice user, int64_t not_after_s) {
    uint8_t public_key[ACCESS_PUBLIC_KEY_BYTES];
    size_t key_len = sizeof(public_key), signature_len = SIGNATURE_BYTES;
    struct buf bytes = {0};
    ASSERT(EVP_PKEY_get_raw_public_key(key, public_key, &key_len) == 1);
    buf_append(&bytes, slice_make(public_key, KEY_ID_BYTES));
    encode_u64(&bytes, (uint64_t)not_after_s);
    encode_bytes(&bytes, user);
    buf_reserve(&bytes, SIGNATURE_BYTES);

    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    ASSERT(ctx && EVP_DigestSignInit(ctx, NULL, NULL, NULL, key) == 1);
    ASSERT(EVP_DigestSign(ctx, bytes.data + bytes.len, &signature_len, bytes.data, bytes.len) == 1);
    EVP_MD_CTX_free(ctx);
    bytes.len += signature_len;

    struct secret token = secret_make(2 * bytes.len);
    ASSERT(OPENSSL_buf2hexstr_ex((char *)token.data, token.len + 1, NULL, bytes.data, bytes.len,
                                 '\0') == 1);
    OPENSSL_cleanse(bytes.data, bytes.len);
    buf_done(&bytes);
    return token;
}

bool token_holds(const struct access_policy *policy, const struct rpc_token_claims *claims) {
    struct decoder key =
        decoder_make(access_verifier_of(policy, slice_from_text(claims->principal.name)));
    return decode_u64(&key) == claims->generation && !key.failed;
}

/* `bytes` end with the signature. */
static bool is_signed_by(struct slice bytes, const uint8_t *public_key) {
    size_t len = bytes.len - SIGNATURE_BYTES;
    EVP_PKEY *key =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, public_key, ACCESS_PUBLIC_KEY_BYTES);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool good = key && ctx && EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, key) == 1 &&
                EVP_DigestVerify(ctx, bytes.data + len, SIGNATURE_BYTES, bytes.data, len) == 1;
    EVP_MD_CTX_free(ctx);
    EVP_PKEY_free(key);
    return good;
}

static bool verify_bytes(const struct access_policy *policy, struct slice bytes,
                         struct rpc_token_claims *claims) {
    struct decoder in = decoder_make(bytes);
    claims->generation = decode_u64(&in);
    claims->not_after_s = (int64_t)decode_u64(&in);
    struct slice user = decode_bytes(&in);
    if (decoder_left(&in) != SIGNATURE_BYTES || !access_name_valid(user)) return false;
    claims->principal = (struct principal){.kind = PRINCIPAL_USER};
    memcpy(claims->principal.name, user.data, user.len);
    return token_holds(policy, claims) &&
           is_signed_by(bytes, access_verifier_of(policy, user).data);
}

static bool verify_text(const struct access_policy *policy, struct slice token,
                        struct rpc_token_claims *claims) {
    char text[2 * TOKEN_BYTES_MAX + 1] = {0};
    uint8_t bytes[TOKEN_BYTES_MAX];
    size_t len = 0;
    memcpy(text, token.data, token.len);
    bool good = OPENSSL_hexstr2buf_ex(bytes, sizeof(bytes), &len, text, '\0') == 1 &&
                verify_bytes(policy, slice_make(bytes, len), claims);
    ERR_clear_error(); /* or this thread's next TLS read takes the errors for its own */
    OPENSSL_cleanse(text, sizeof(text));
    OPENSSL_cleanse(bytes, sizeof(bytes));
    return good;
}

bool token_verify(struct token_cache *cache, const struct access_policy *policy, struct slice token,
                  struct rpc_token_claims *ret_claims) {
    struct cache_entry *entries = (void *)cache->entries.data;
    if (token.len == 0 || token.len > sizeof(entries->text)) return false;
    struct cache_entry *entry = &entries[checksum64(token) % CACHE_ENTRIES];
    if (entry->len != token.len || CRYPTO_memcmp(entry->text, token.data, token.len) != 0) {
        struct rpc_token_claims claims;
        if (!verify_text(policy, token, &claims)) return false;
        entry->claims = claims;
        entry->len = token.len;
        memcpy(entry->text, token.data, token.len);
    }
    if (!token_holds(policy, &entry->claims)) return false;
    *ret_claims = entry->claims;
    return true;
}
