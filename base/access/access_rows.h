/* The contents of a policy (base/access/access.h), for those who change, store or list it: rows,
 * ascending by kind, name and item.
 *
 *   kind    name  item    value
 *   USER    user          nothing, a verifier, or a verifier's public key alone
 *   MEMBER  user  role
 *   ROLE    role
 *   GRANT   role  prefix  permissions u8
 *   LIMITS  user          see access_limits.h
 *   AUDIT   audit prefix  (a rule of the audit log)
 *   REMOVED user          (its certificates may still be valid); since cluster version 11
 *
 * REMOVED rows stay in placement: routers of release 0.7.0 would refuse the whole policy for one.
 *
 * Encoded whole: version u8 = 1 ‖ (kind u8 ‖ name, item, value: varint length ‖ bytes, each)*
 * Placement stored this form before cluster version 7. Now it has parts (access_parts.h).
 *
 * Threads: any. Rows and bytes live as long as their policy. */
#ifndef FLOTILLA_BASE_ACCESS_ROWS_H
#define FLOTILLA_BASE_ACCESS_ROWS_H

#include "base/access/access.h"
#include "base/codec.h"

#define ACCESS_POLICY_VERSION 1u
#define ACCESS_POLICY_BYTES_MAX (512u * 1024u) /* encoded whole */
#define ACCESS_PREFIX_BYTES_MAX 256u
/* These two bound the work of one check. */
#define ACCESS_USER_ROLES_MAX 16u
#define ACCESS_ROLE_GRANTS_MAX 64u

#define ACCESS_AUDIT_NAME "audit" /* of all AUDIT rows, which are bounded like a role's grants */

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
    ACCESS_ROW_LIMITS,
    ACCESS_ROW_AUDIT,
    ACCESS_ROW_REMOVED
};

static inline bool access_row_is_of_user(enum access_row_kind kind) {
    return kind <= ACCESS_ROW_MEMBER || kind == ACCESS_ROW_LIMITS || kind == ACCESS_ROW_REMOVED;
}

struct access_row {
    enum access_row_kind kind;
    struct slice name, item, value;
};

struct access_rows {
    const struct access_row *items;
    size_t count;
};

static inline struct access_row access_row_without_salt(struct access_row row) {
    if (row.kind == ACCESS_ROW_USER && row.value.len > ACCESS_PUBLIC_KEY_BYTES)
        row.value.len = ACCESS_PUBLIC_KEY_BYTES;
    return row;
}

/* The rows of that kind (0: any) whose names sort after `after`, ascending. It reads the whole
 * policy. The caller frees the array. */
struct access_row *access_rows_list(const struct access_policy *policy, enum access_row_kind kind,
                                    struct slice after, size_t *ret_count);
/* `policy` NULL: none. */
struct access_rows access_rows_of(const struct access_policy *policy, enum access_row_kind kind,
                                  struct slice name);
/* `policy` NULL: none. Without a rule it takes one comparison. */
struct access_rows access_audit_rules(const struct access_policy *policy);
/* `rank`: how many rows of its kind and name come before it. */
bool access_row_valid(const struct access_row *row, size_t rank);
void access_row_encode(struct buf *out, const struct access_row *row);
struct access_row access_row_decode(struct decoder *in); /* borrows, and checks nothing */

/* The value of the user's row. Empty: no such user, or no password. */
struct slice access_verifier_of(const struct access_policy *policy, struct slice user);

/* For access_policy_decode, which takes at most ACCESS_POLICY_BYTES_MAX in this form. */
void access_policy_encode_whole(struct buf *out, const struct access_policy *policy);
size_t access_policy_whole_bytes(const struct access_policy *policy);

#endif
