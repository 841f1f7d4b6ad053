/* The contents of a policy (base/access/access.h), for those who change, store or list it: rows,
 * ascending by kind, name and item.
 *
 *   kind    name  item    value
 *   USER    user          nothing, a verifier, or a verifier's public key alone
 *   MEMBER  user  role
 *   ROLE    role
 *   GRANT   role  prefix  permissions u8
 *   LIMITS  user          see access_limits.h; since cluster version 6
 *
 * Encoded: version u8 = 1 ‖ (kind u8 ‖ name, item, value: varint length ‖ bytes, each)*
 *
 * Threads: any. Rows and bytes live as long as their policy. */
#ifndef FLOTILLA_BASE_ACCESS_ROWS_H
#define FLOTILLA_BASE_ACCESS_ROWS_H

#include "base/access/access.h"

#define ACCESS_POLICY_VERSION 1u
#define ACCESS_POLICY_BYTES_MAX (512u * 1024u) /* some 5,000 users with passwords */
#define ACCESS_PREFIX_BYTES_MAX 256u
/* These two bound the work of one check. */
#define ACCESS_USER_ROLES_MAX 16u
#define ACCESS_ROLE_GRANTS_MAX 64u

#define ACCESS_PUBLIC_KEY_BYTES 32u

/* What is kept of a password (rpc/security/login/password.h). */
struct access_verifier {
    uint8_t public_key[ACCESS_PUBLIC_KEY_BYTES];
    uint8_t salt[16]; /* stays in placement: without it no guess can be tested */
};

enum access_row_kind {
    ACCESS_ROW_USER = 1,
    ACCESS_ROW_MEMBER,
    ACCESS_ROW_ROLE,
    ACCESS_ROW_GRANT,
    ACCESS_ROW_LIMITS
};

static inline bool access_row_is_of_user(enum access_row_kind kind) {
    return kind <= ACCESS_ROW_MEMBER || kind == ACCESS_ROW_LIMITS;
}

struct access_row {
    enum access_row_kind kind;
    struct slice name, item, value;
};

struct access_rows {
    const struct access_row *items;
    size_t count;
};

struct access_rows access_rows_all(const struct access_policy *policy);
/* `policy` NULL: none. */
struct access_rows access_rows_of(const struct access_policy *policy, enum access_row_kind kind,
                                  struct slice name);
int access_row_compare(const struct access_row *a, const struct access_row *b);
void access_row_encode(struct buf *out, const struct access_row *row);

/* The value of the user's row. Empty: no such user, or no password. */
struct slice access_verifier_of(const struct access_policy *policy, struct slice user);

/* For access_policy_decode: all of it, and without the salts. */
struct slice access_policy_bytes(const struct access_policy *policy);
void access_policy_encode_public(struct buf *out, const struct access_policy *policy);
/* Without the limits too: release 0.2.0 would refuse the whole policy for them. */
void access_policy_encode_released(struct buf *out, const struct access_policy *policy);

#endif
