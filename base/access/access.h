/* Role-based access control: which user may do what to which keys (Sandhu et al., 1996).
 *
 * A user has roles; a role has grants; a grant is a set of permissions on a key prefix. Nothing is
 * allowed that no grant allows. Placement keeps the policy; every server holds a copy.
 * base/access/access_change.h makes one.
 *
 * Threads: a policy never changes once it is shared, and is counted: any thread may ask it. */
#ifndef FLOTILLA_BASE_ACCESS_H
#define FLOTILLA_BASE_ACCESS_H

#include <stdbool.h>

#include "base/slice.h"
#include "base/status.h"

#define ACCESS_NAME_BYTES_MAX 64 /* of users and roles */
#define ACCESS_ROOT "root"       /* built in: the user, and the role, that may do everything */

enum access_permission {
    ACCESS_READ = 1,
    ACCESS_WRITE = 2,
    ACCESS_ADMIN = 4,
    ACCESS_BACKUP = 8,
    ACCESS_MONITOR = 16, /* status, metrics, health */
    ACCESS_APPEND = 32,  /* the part of WRITE that range/permissions.h names */
    /* Only on ledgers. Each implies READ. */
    ACCESS_LEDGER = 64,        /* their calls, but for those that could make money */
    ACCESS_LEDGER_ADMIN = 128, /* all of them */
    ACCESS_LEDGER_FORCE = 256, /* LEDGER, and forced transfers */
};
#define ACCESS_ALL 31u /* root's; they imply the others */
/* WRITE implies them. */
#define ACCESS_OF_LEDGERS (ACCESS_LEDGER | ACCESS_LEDGER_ADMIN | ACCESS_LEDGER_FORCE)
#define ACCESS_KNOWN (ACCESS_ALL | ACCESS_APPEND | ACCESS_OF_LEDGERS)
/* The keys of all ledgers begin with the first, and lie before the second. */
#define ACCESS_LEDGER_PREFIX "@ledger:"
#define ACCESS_LEDGER_END "@ledger;"

struct access_policy;

/* CORRUPTION: the bytes are no policy. The caller owns one reference. */
enum status access_policy_decode(struct slice bytes, struct access_policy **ret_policy) MUST_CHECK;
struct access_policy *access_policy_ref(struct access_policy *policy); /* NULL is fine */
void access_policy_unref(struct access_policy *policy);                /* NULL is fine */

/* `policy` NULL: none is known yet, and only root may do anything. */
bool access_allows_key(const struct access_policy *policy, struct slice user,
                       enum access_permission permission, struct slice key);
/* On every key of [start, end); an empty `end`: no end. Both empty: on the whole cluster. */
bool access_allows_span(const struct access_policy *policy, struct slice user,
                        enum access_permission permission, struct slice start, struct slice end);
bool access_allows_some_key(const struct access_policy *policy, struct slice user,
                            enum access_permission permission);
/* The prefix of one grant by which the user has the permission on the key; borrowed from the
 * policy. False: there is no such grant. */
bool access_granted_prefix(const struct access_policy *policy, struct slice user,
                           enum access_permission permission, struct slice key,
                           struct slice *ret_prefix);
bool access_has_user(const struct access_policy *policy, struct slice user);

const char *access_permission_name(enum access_permission permission); /* "read" */
void access_permissions_print(struct buf *out, uint32_t permissions);  /* "read,write" */
/* Of a user or role: letters, digits and . - _ @ */
bool access_name_valid(struct slice name);

#endif
