#include "rpc/security/login/password.h"

#include <argon2.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "base/assert.h"
#include "rpc/security/login/token.h"

/* What OWASP recommends. Stored verifiers depend on these: others need a new policy version. */
#define ARGON2_PASSES 2u
#define ARGON2_MEMORY_KIB (19u * 1024u)
#define ARGON2_LANES 1u
#define SEED_BYTES 32u

/* From the verifier's salt; fills in its public key. */
static EVP_PKEY *derive_key(struct slice password, struct access_verifier *verifier) {
    struct secret seed = secret_make(SEED_BYTES);
    size_t len = sizeof(verifier->public_key);
    int result = argon2id_hash_raw(ARGON2_PASSES, ARGON2_MEMORY_KIB, ARGON2_LANES, password.data,
                                   password.len, verifier->salt, sizeof(verifier->salt), seed.data,
                                   seed.len);
    if (result != ARGON2_OK) fatal("cannot hash a password: %s", argon2_error_message(result));
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed.data, seed.len);
    secret_done(&seed);
    ASSERT(key && EVP_PKEY_get_raw_public_key(key, verifier->public_key, &len) == 1);
    return key;
}

struct access_verifier password_verifier_new(struct slice password) {
    struct access_verifier verifier;
    ASSERT(RAND_bytes(verifier.salt, sizeof(verifier.salt)) == 1);
    EVP_PKEY_free(derive_key(password, &verifier));
    return verifier;
}

struct secret password_login(struct slice user, struct slice password,
                             const struct access_verifier *verifier, int64_t not_after_s) {
    struct access_verifier derived = *verifier;
    struct secret token = {0};
    EVP_PKEY *key = derive_key(password, &derived);
    if (CRYPTO_memcmp(&derived, verifier, sizeof(derived)) == 0)
        token = token_sign(key, user, not_after_s);
    EVP_PKEY_free(key);
    return token;
}
