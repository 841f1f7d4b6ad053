/* The token of a login, signed with the key of the user's password (password.h). In hexadecimal:
 *
 *   key id 8 bytes ‖ end in Unix seconds u64 ‖ user varint length ‖ bytes ‖ Ed25519 signature
 *
 * The key id is the beginning of the public key. A stranger does not know it, so cannot make a
 * server verify a signature.
 *
 * Threads: any; a cache belongs to one. */
#ifndef FLOTILLA_RPC_SECURITY_TOKEN_H
#define FLOTILLA_RPC_SECURITY_TOKEN_H

#include <openssl/types.h>

#include "base/access/secret.h"
#include "rpc/grpc/server/server.h"

/* Tokens whose signature was verified, which costs more than a call does. */
struct token_cache {
    struct secret entries;
};

void token_cache_init(struct token_cache *cache);
void token_cache_done(struct token_cache *cache);

/* `user` is a valid name. The caller owns the token. */
struct secret token_sign(EVP_PKEY *key, struct slice user, int64_t not_after_s);
/* False: it is malformed, forged or void. The caller checks its end. */
bool token_verify(struct token_cache *cache, const struct access_policy *policy, struct slice token,
                  struct rpc_token_claims *ret_claims) MUST_CHECK;
/* The user still has the password that signed it. */
bool token_holds(const struct access_policy *policy, const struct rpc_token_claims *claims);

#endif
