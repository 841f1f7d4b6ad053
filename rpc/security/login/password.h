/* Passwords. Argon2id (RFC 9106) makes an Ed25519 private key of a password and a random salt.
 * Only the salt and the public key are kept, as in MariaDB's PARSEC. A login derives the private
 * key again and signs a token with it. So no server and no backup holds a key that makes tokens,
 * and a new password voids the old ones.
 *
 * Threads: any but a server's loop. Each call takes 19 MiB and some 40 ms. */
#ifndef FLOTILLA_RPC_SECURITY_PASSWORD_H
#define FLOTILLA_RPC_SECURITY_PASSWORD_H

#include "base/access/access_rows.h"
#include "base/access/secret.h"

#define PASSWORD_BYTES_MIN 8u
#define PASSWORD_BYTES_MAX 1024u

struct access_verifier password_verifier_new(struct slice password);

/* A token (token.h) that ends at `not_after_s`, Unix time; the caller owns it. Empty: the password
 * is wrong. No password fits a zeroed verifier, and finding that out takes as long. */
struct secret password_login(struct slice user, struct slice password,
                             const struct access_verifier *verifier, int64_t not_after_s);

#endif
