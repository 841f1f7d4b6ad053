/* The state of renewals/. */
#ifndef FLOTILLA_RANGE_RENEWALS_INTERNAL_H
#define FLOTILLA_RANGE_RENEWALS_INTERNAL_H

#include "range/renewals/renewals.h"

/* Of a replica, while it leads. */
struct range_replica_renewals {
    uint64_t since_us;         /* every renewal that was sent later has been noted here */
    struct range_notes *notes; /* NULL until the first RENEW */
};

#endif
