/* The rows of a shared lease, as routers write them. leases/rows.h lays out the rows of all leases,
 * and leases/ reads and ends them. Threads: any. */
#ifndef FLOTILLA_ROUTER_EXPIRING_ROWS_H
#define FLOTILLA_ROUTER_EXPIRING_ROWS_H

#include "txn/command.h"

#define ROUTER_SHARED_TIMER_FORMAT 5U

struct router_shared_lease {
    int64_t id;
    uint64_t ttl_ms;
    struct slice owner;
};

/* It is not the key that a put with a lease guards, so no caller can attach a key. */
struct slice router_shared_marker_key(struct arena *arena, int64_t id);
/* Creates the lease, unless its id is taken. The command has no request id yet. */
struct txn_command router_shared_grant(struct arena *arena,
                                       const struct router_shared_lease *lease);
/* Holds while the lease is open. Its failure leaves no record, and it never holds again. */
struct txn_guard router_shared_guard(struct arena *arena, int64_t id);
/* Moves the operation from its ttl to the lease, and returns the put of its attachment. */
struct txn_op router_shared_attach(struct arena *arena, struct txn_op *op, int64_t id);

/* The fingerprint that a lone put would have with this ordinary lease in place of its ttl. Stored
 * records have it, so it must stay that of lease_attach in release 0.6.0. */
uint64_t router_leased_put_fingerprint(struct arena *arena, const struct txn_command *put,
                                       int64_t id);

#endif
