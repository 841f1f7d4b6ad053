/* Renews many leases of one user together. As with leases.h, it runs on the router's thread, and
 * the owner flushes the router. */
#ifndef FLOTILLA_LEASES_RENEW_H
#define FLOTILLA_LEASES_RENEW_H

#include "leases/leases.h"

struct lease_renewal {
    int64_t id; /* first, for lease_compare_ids */
    void *ctx;
};

/* `request` is a KEEP_ALIVE, whose id is ignored. `done` comes exactly once for each renewal, with
 * its `ctx`, in any order and possibly before this returns. It sorts the array, and keeps none of
 * it. */
void lease_renew(const struct lease_env *env, const struct lease_request *request,
                 struct lease_renewal *renewals, uint32_t count, lease_done_fn *done);

#endif
