/* Making a policy (base/access/access.h): it begins with what is built in, and each change makes a
 * new one. Deterministic, so placement replicates the changes.
 *
 * Threads: any. */
#ifndef FLOTILLA_BASE_ACCESS_CHANGE_H
#define FLOTILLA_BASE_ACCESS_CHANGE_H

#include "base/access/access.h"
#include "base/codec.h"

/* The numbers are stored and sent. */
enum access_change_kind {
    ACCESS_USER_ADD = 1,      /* user; refused if the name is retired */
    ACCESS_USER_REMOVE = 2,   /* user, or a retired name; the name is free afterwards */
    ACCESS_USER_PASSWORD = 3, /* user, verifier */
    ACCESS_USER_GRANT = 4,    /* user, role */
    ACCESS_USER_REVOKE = 5,   /* user, role */
    ACCESS_ROLE_ADD = 6,      /* role */
    ACCESS_ROLE_REMOVE = 7,   /* role; its users lose it */
    ACCESS_ROLE_GRANT = 8,    /* role, prefix, permissions */
    ACCESS_ROLE_REVOKE = 9,   /* role, prefix, permissions */
    ACCESS_USER_LIMIT = 10,   /* user, limits */
    ACCESS_AUDIT_ADD = 11,    /* prefix */
    ACCESS_AUDIT_REMOVE = 12, /* likewise */
    /* Since cluster version 11. Placement makes these of a request to remove or to add. */
    ACCESS_USER_RETIRE = 13, /* user; removes it, and keeps its name from a later one */
    ACCESS_USER_REUSE = 14,  /* user; adds it even if the name is retired */
};

struct access_change {
    enum access_change_kind kind;
    struct slice user, role;
    struct slice prefix;   /* empty: every key, and the cluster itself */
    uint32_t permissions;  /* of enum access_permission */
    struct slice verifier; /* a struct access_verifier; empty: no password */
    struct slice limits;   /* encoded (access_limits.h); empty: none */
};

static inline bool access_change_is_of_audit(const struct access_change *change) {
    return change->kind == ACCESS_AUDIT_ADD || change->kind == ACCESS_AUDIT_REMOVE;
}

/* With the built-in users and roles only. The caller owns one reference. */
struct access_policy *access_policy_new(void);

/* Replaces the caller's reference by one to the changed policy. INVALID, NOT_FOUND, EXISTS,
 * TOO_LARGE: `*policy` stays, and a sentence is appended to `error`. */
enum status access_policy_change(struct access_policy **policy, const struct access_change *change,
                                 struct buf *error) MUST_CHECK;
/* The checks that need no policy. INVALID, with a sentence. */
enum status access_change_check(const struct access_change *change, struct buf *error) MUST_CHECK;

/* kind u8 ‖ permissions u8 ‖ user, role, prefix, verifier: varint length ‖ bytes, each ‖
 * limits likewise, only of USER_LIMIT */
void access_change_encode(struct buf *out, const struct access_change *change);
/* Borrows. A failure sticks to the decoder. */
void access_change_decode(struct decoder *in, struct access_change *ret_change);

const char *access_change_name(enum access_change_kind kind); /* "user add" */

#endif
