/* The byte in which a grant, or a change of one, stores its permissions.
 *
 * The byte has no room for more. MONITOR is granted only on the empty prefix, so on a ledger's
 * prefix its bit is LEDGER_FORCE, and on any other it is ACCESS_OF_TUPLE. Threads: any. */
#ifndef FLOTILLA_BASE_ACCESS_GRANT_H
#define FLOTILLA_BASE_ACCESS_GRANT_H

#include "base/access/access_rows.h"

/* No permission, but it travels with them: the grant's prefix is one of tuples (base/prefix.h). */
#define ACCESS_OF_TUPLE 512U

/* Of permissions that access_change_check allows on their prefix. */
static inline uint8_t access_permissions_encode(uint32_t permissions) {
    return (uint8_t)(permissions & (ACCESS_LEDGER_FORCE | ACCESS_OF_TUPLE)
                         ? permissions | ACCESS_MONITOR
                         : permissions);
}

static inline uint32_t access_permissions_decode(uint8_t byte, struct slice prefix) {
    if (!(byte & ACCESS_MONITOR) || prefix.len == 0) return byte;
    const bool is_of_ledger = slice_has_prefix(prefix, SLICE_LITERAL(ACCESS_LEDGER_PREFIX));
    return (byte & ~(uint32_t)ACCESS_MONITOR) |
           (is_of_ledger ? ACCESS_LEDGER_FORCE : ACCESS_OF_TUPLE);
}

static inline uint32_t access_grant_permissions(const struct access_row *grant) {
    return access_permissions_decode(grant->value.data[0], grant->item);
}

static inline bool access_grant_is_of_tuple(const struct access_row *grant) {
    return (access_grant_permissions(grant) & ACCESS_OF_TUPLE) != 0;
}

#endif
