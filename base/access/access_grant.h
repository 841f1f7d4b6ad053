/* The byte in which a grant, or a change of one, stores its permissions.
 *
 * A released router would refuse a whole policy for a wider grant, and so miss revocations. So on a
 * ledger's prefix, LEDGER_FORCE takes the bit of MONITOR. Every release grants and honors MONITOR
 * only on the empty prefix, so at a released router the bit allows nothing. Threads: any. */
#ifndef FLOTILLA_BASE_ACCESS_GRANT_H
#define FLOTILLA_BASE_ACCESS_GRANT_H

#include "base/access/access_rows.h"

/* Of permissions that access_change_check allows on their prefix. */
static inline uint8_t access_permissions_encode(uint32_t permissions) {
    return (uint8_t)(permissions & ACCESS_LEDGER_FORCE ? permissions | ACCESS_MONITOR
                                                       : permissions);
}

static inline uint32_t access_permissions_decode(uint8_t byte, struct slice prefix) {
    if (!(byte & ACCESS_MONITOR) || !slice_has_prefix(prefix, SLICE_LITERAL(ACCESS_LEDGER_PREFIX)))
        return byte;
    return (byte & ~(uint32_t)ACCESS_MONITOR) | ACCESS_LEDGER_FORCE;
}

static inline uint32_t access_grant_permissions(const struct access_row *grant) {
    return access_permissions_decode(grant->value.data[0], grant->item);
}

#endif
