/* How much a user may ask of each server (base/resources/tenants.h).
 *
 * Encoded: requests_per_s u64 ‖ bytes_per_s u64. Threads: any. */
#ifndef FLOTILLA_BASE_ACCESS_LIMITS_H
#define FLOTILLA_BASE_ACCESS_LIMITS_H

#include "base/access/access.h"

#define ACCESS_LIMITS_BYTES 16U

struct access_limits {
    uint64_t requests_per_s, bytes_per_s; /* 0: no limit */
};

void access_limits_encode(struct buf *out, struct access_limits limits);
/* Bytes of another length than ACCESS_LIMITS_BYTES mean no limits. */
struct access_limits access_limits_decode(struct slice bytes);
/* `policy` NULL: none is known yet, so there are no limits. */
struct access_limits access_limits_of(const struct access_policy *policy, struct slice user);

#endif
